//! Finds out whether an expression has a value by which a statement could be routed to a shard.
//!
//! In `WHERE key = expression`, the key selects one shard only if the expression has one value for
//! the whole execution. The analysis never evaluates the expression. It represents it by a term
//! (see the parent module), whose `Binding` says what is known about the value. For example, `$1`
//! is bound to that parameter, `$1 + 1` is a constant, and `price + 1` varies by row and is *free*.
//! A cast changes nothing unless it converts a column, so `$1::uuid` is still the parameter `$1`.
//!
//! The walk has two side effects. A subquery adds its accesses to the statement's shape, so
//! even an expression whose value is useless must be walked. A parameter is also *associated* with
//! the column that it is compared with, so that the simulation can invent fitting arguments.
//!
//! The crate root defines *access*.

use super::casts::{CastEffect, cast_effect, cast_type};
use super::classes::TermId;
use super::literals::value_of;
use super::rewrite::parameter_position;
use super::walker::{Parameters, Result, Walker};
use super::{Binding, SystemColumn};
use alloc::{vec, vec::Vec};
use shardlab_sql_syntax::ast::{
    ChainLink, CompositeExpr, Expr, ExprKind, FunctionCall, Query, Select, SelectItem, Subscript,
    WindowSpec,
};
use shardlab_sql_value::Type;
use shardlab_sql_value::Value;
use shardlab_sql_value::operator::BinaryOp;

/// Functions that return one of their arguments, or a variant of it. In `email = lower($1)`, the
/// parameter is therefore still an e-mail address.
const PASS_THROUGH_FUNCTIONS: [&str; 7] =
    ["coalesce", "greatest", "ifnull", "least", "lower", "nullif", "upper"];
/// Built-in functions that return another value for each row.
const VOLATILE_FUNCTIONS: [&str; 12] = [
    "clock_timestamp",
    "gen_random_uuid",
    "nextval",
    "rand",
    "random",
    "uuid",
    "uuid_generate_v1",
    "uuid_generate_v4",
    "uuid_generate_v7",
    "uuid_short",
    "uuidv4",
    "uuidv7",
];
/// Common built-in functions that a planner evaluates in advance if their arguments are constants.
/// Any other function is assumed to be evaluated later, as `now()` and a user's own functions are.
const IMMUTABLE_FUNCTIONS: [&str; 25] = [
    "abs",
    "btrim",
    "ceil",
    "coalesce",
    "decode",
    "encode",
    "floor",
    "greatest",
    "hashtext",
    "least",
    "left",
    "length",
    "lower",
    "lpad",
    "md5",
    "mod",
    "nullif",
    "replace",
    "round",
    "sha256",
    "split_part",
    "substr",
    "substring",
    "trim",
    "upper",
];
/// The common aggregate functions whose names do not end in `_agg`.
const AGGREGATE_FUNCTIONS: [&str; 8] =
    ["avg", "bool_and", "bool_or", "count", "every", "max", "min", "sum"];
/// Built-in functions that are known not to run statements on the user's tables.
const SESSION_FUNCTIONS: [&str; 8] = [
    "currval",
    "database",
    "found_rows",
    "last_insert_id",
    "lastval",
    "nextval",
    "setval",
    "version",
];

pub(super) fn is_immutable(function: &str) -> bool {
    IMMUTABLE_FUNCTIONS.contains(&function)
}

/// Whether a call is known to combine the rows of its query. A window function does not.
pub(super) fn is_aggregate(call: &FunctionCall) -> bool {
    let name = call.name.text.as_str();
    let has_aggregate_name = AGGREGATE_FUNCTIONS.contains(&name) || name.ends_with("_agg");
    (has_aggregate_name || call.within_group) && call.over.is_none()
}

/// Whether an output column makes a call for which `is_wanted` holds, outside any subquery.
pub(super) fn outputs_call(select: &Select, is_wanted: fn(&FunctionCall) -> bool) -> bool {
    let outputs = select.items.iter().filter_map(|item| match item {
        SelectItem::Expr(expr, _) => Some(expr),
        SelectItem::Star(..) => None,
    });
    calls(outputs, is_wanted)
}

/// Whether one of `exprs` makes a call for which `is_wanted` holds, outside any subquery.
pub(super) fn calls<'e>(
    exprs: impl IntoIterator<Item = &'e Expr>,
    is_wanted: fn(&FunctionCall) -> bool,
) -> bool {
    let mut pending = Vec::from_iter(exprs);
    while let Some(expr) = pending.pop() {
        match &expr.kind {
            ExprKind::Call(call) if is_wanted(call) => return true,
            ExprKind::Call(call) => pending.extend(&call.arguments),
            ExprKind::Cast(operand, _) => pending.push(operand),
            _ => pending.extend(operands(expr)),
        }
    }
    false
}

/// Whether an expression calls a volatile function, other than in a subquery.
pub(super) fn is_volatile(expr: &Expr) -> bool {
    calls([expr], |call| VOLATILE_FUNCTIONS.contains(&call.name.text.as_str()))
}

/// The direct subexpressions of an operator, from left to right except in a CASE.
pub(super) fn operands(expr: &Expr) -> Vec<&Expr> {
    match &expr.kind {
        ExprKind::Chain(first, rest) => {
            [&**first].into_iter().chain(rest.iter().map(|link| &link.operand)).collect()
        }
        ExprKind::And(all) | ExprKind::Or(all) | ExprKind::Row(all) => all.iter().collect(),
        ExprKind::Not(operand)
        | ExprKind::Negate(operand)
        | ExprKind::BitNot(operand)
        | ExprKind::IsNull { operand, .. }
        | ExprKind::IsTruth { operand, .. } => vec![operand],
        ExprKind::IsDistinct { left, right, .. } => vec![left, right],
        ExprKind::Between { operand, low, high, .. } => vec![operand, low, high],
        ExprKind::InList { operand, list, .. } => [&**operand].into_iter().chain(list).collect(),
        ExprKind::Like { text, pattern, escape, .. } => {
            [&**text, pattern].into_iter().chain(escape.as_deref()).collect()
        }
        ExprKind::Case { operand, arms, else_result } => {
            let arms = arms.iter().flat_map(|arm| [&arm.when, &arm.then]);
            arms.chain(operand.as_deref()).chain(else_result.as_deref()).collect()
        }
        ExprKind::Composite(composite) => match &**composite {
            CompositeExpr::Array(elements) => elements.iter().collect(),
            CompositeExpr::Quantified { left, right, .. } => vec![left, right],
            CompositeExpr::Field(value, _) => vec![value],
            CompositeExpr::Subscript(value, subscripts) => {
                [value].into_iter().chain(subscripts.iter().flat_map(bounds)).collect()
            }
            CompositeExpr::Assign { previous, subscripts, value, .. } => {
                previous.iter().chain(subscripts.iter().flat_map(bounds)).chain([value]).collect()
            }
            CompositeExpr::ArraySubquery(_) | CompositeExpr::WholeRow(_) => Vec::new(),
        },
        _ => Vec::new(),
    }
}

/// The expressions between one pair of square brackets.
fn bounds(subscript: &Subscript) -> Vec<&Expr> {
    match subscript {
        Subscript::Index(index) => vec![index],
        Subscript::Slice(lower, upper) => lower.iter().chain(upper).collect(),
    }
}

/// Whether the function is one of PostgreSQL's that return several rows.
pub(super) fn returns_set(call: &FunctionCall) -> bool {
    const ENDINGS: [&str; 6] = [
        "_array_elements",
        "_array_elements_text",
        "_each",
        "_each_text",
        "_object_keys",
        "_path_query",
    ];
    let name = call.name.text.as_str();
    matches!(
        name,
        "generate_series"
            | "generate_subscripts"
            | "regexp_matches"
            | "regexp_split_to_table"
            | "string_to_table"
            | "unnest"
    ) || (name.starts_with("json") && ENDINGS.iter().any(|ending| name.ends_with(ending)))
}

/// The expression as an operation on arrays or rows, if it is one.
pub(super) fn as_composite(expr: &Expr) -> Option<&CompositeExpr> {
    if let ExprKind::Composite(composite) = &expr.kind { Some(composite) } else { None }
}

impl Walker<'_> {
    /// The term of each expression, in order.
    pub(super) fn terms<'e>(
        &mut self,
        exprs: impl IntoIterator<Item = &'e Expr>,
    ) -> Result<Vec<TermId>> {
        exprs.into_iter().map(|expr| self.term(expr)).collect()
    }

    /// Walks expressions whose values cannot route the statement. They still matter, because their
    /// subqueries add accesses and their comparisons associate parameters with columns.
    pub(super) fn visit<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Expr>) -> Result<()> {
        let _unused_terms = self.terms(exprs)?;
        Ok(())
    }

    /// The term that stands for an expression. Subqueries in it add their accesses to the shape.
    pub(super) fn term(&mut self, expr: &Expr) -> Result<TermId> {
        self.nested(|walker| match &expr.kind {
            ExprKind::Literal(_) | ExprKind::Parameter(_) => {
                let value = walker.value(expr);
                walker.classes.fold(/* operands */ &[], value);
                Ok(value)
            }
            ExprKind::Column { table, name } => {
                walker.charge_lookups(1)?;
                let column = walker.resolve(table.as_ref(), &name.text);
                let term = column.unwrap_or_else(|| walker.unlisted_column(&name.text));
                walker.charge_use(term)?;
                Ok(term)
            }
            ExprKind::Cast(operand, type_name) => walker.cast(operand, type_name.builtin()),
            ExprKind::Call(call) => walker.call(call),
            ExprKind::Subquery(query) => walker.subquery(query),
            // One subquery may supply several columns, and must add its accesses only once.
            ExprKind::SubqueryColumn { query, position: 0, .. } => walker.subquery(query),
            ExprKind::Exists(query) => walker.subquery_test(query),
            ExprKind::InSubquery { operand, query, .. } => {
                walker.visit([&**operand])?;
                walker.subquery_test(query)
            }
            _ => walker.operator(expr),
        })
    }

    /// The term of a column that no source lists, which may be a system column.
    fn unlisted_column(&mut self, name: &str) -> TermId {
        let used = match name {
            "ctid" => SystemColumn::Address,
            "xmin" | "xmax" => SystemColumn::Version,
            _ => SystemColumn::None,
        };
        self.classes.shape.system_column = self.classes.shape.system_column.max(used);
        self.classes.add(Binding::Free)
    }

    /// The term of a literal or a parameter. A parameter's position is also its term ID.
    fn value(&mut self, expr: &Expr) -> TermId {
        if value_of(expr).is_some_and(Value::is_null) {
            return self.classes.add_null();
        }
        let parameter = match (self.parameters, &expr.kind) {
            (Parameters::Literals(literals), _) => literals.number(expr),
            (Parameters::Placeholders(count), ExprKind::Literal(Value::Text(text))) => {
                parameter_position(text).filter(|position| *position < count)
            }
            (Parameters::Placeholders(_), _) => None,
        };
        if let Some(parameter) = parameter {
            return parameter;
        }
        // A template keeps only TRUE and FALSE, which the rows of an INSERT often repeat. Any other
        // literal belongs to a view.
        let literal = self.classes.add(Binding::Constant);
        let is_boolean = matches!(value_of(expr), Some(Value::Boolean(_)));
        self.classes.terms[literal].is_distinctive = !is_boolean;
        literal
    }

    /// The term of a cast, which stands for its column unless it converts the values. For example,
    /// `created_at::date = $1` matches many values of `created_at`.
    fn cast(&mut self, operand: &Expr, target: Option<Type>) -> Result<TermId> {
        let term = self.term(operand)?;
        let effect = self.column_type(term).zip(target).map(|(from, to)| cast_effect(from, to));
        Ok(if effect == Some(CastEffect::Converts) {
            self.classes.add_conversion(term)
        } else {
            term
        })
    }

    /// The term of an output column. A condition on it no longer shows a cast that widens a column,
    /// so such a cast counts as a conversion.
    pub(super) fn output_term(&mut self, expr: &Expr) -> Result<TermId> {
        let term = self.term(expr)?;
        let types = self.column_type(term).zip(cast_type(expr));
        let is_widened =
            types.is_some_and(|(from, to)| cast_effect(from, to) == CastEffect::Widens);
        Ok(if is_widened { self.classes.add_conversion(term) } else { term })
    }

    /// Walks a window, and notes its partition keys unless it inherits those of a named window.
    pub(super) fn window(&mut self, window: &WindowSpec) -> Result<()> {
        let keys = self.terms(&window.partition_by)?;
        if window.base.is_none() {
            self.partitions.push(keys);
        }
        self.visit(window.order_by.iter().map(|key| &key.expr))
    }

    /// The term of a scalar subquery's result.
    fn subquery(&mut self, query: &Query) -> Result<TermId> {
        let columns = self.scalar_query(query)?;
        Ok(columns.first().map_or_else(|| self.classes.add(Binding::Free), |column| column.term))
    }

    /// The term of an EXISTS or IN test. The subquery adds its accesses, but the test's value is a
    /// boolean, and not the value of the subquery's column.
    fn subquery_test(&mut self, query: &Query) -> Result<TermId> {
        let _first_column = self.subquery(query)?;
        Ok(self.classes.add(Binding::Free))
    }

    /// The term of any expression that has no rule of its own.
    fn operator(&mut self, expr: &Expr) -> Result<TermId> {
        if let Some(CompositeExpr::ArraySubquery(query)) = as_composite(expr) {
            let _element = self.subquery(query)?;
            return Ok(self.classes.add(Binding::Free));
        }
        if let Some(CompositeExpr::WholeRow(_)) = as_composite(expr) {
            return Ok(self.classes.add(Binding::Free));
        }
        let terms = self.terms(operands(expr))?;
        // In a comparison or in arithmetic on a number, such as `balance + $1`, the parameters are
        // values of the same kind as the first operand's column.
        let operands_share_kind = match &expr.kind {
            ExprKind::Chain(_, rest) => {
                matches!(rest[..], [ChainLink { op: BinaryOp::Compare(_), .. }])
                    || self.is_number(terms[0])
            }
            ExprKind::IsDistinct { .. }
            | ExprKind::Between { .. }
            | ExprKind::InList { .. }
            | ExprKind::Like { .. } => true,
            _ => false,
        };
        if operands_share_kind {
            // The third operand of LIKE is its escape character, which is no such value.
            let count = if matches!(expr.kind, ExprKind::Like { .. }) { 2 } else { terms.len() };
            for &operand in terms.iter().take(count) {
                self.classes.associate(terms[0], operand);
            }
        }
        let result = self.computed(&terms);
        // An expression without operands, such as CURRENT_DATE, is evaluated later.
        if !terms.is_empty() {
            self.classes.fold(&terms, result);
        }
        Ok(result)
    }

    /// Whether the term is a column of a numeric type.
    fn is_number(&self, term: TermId) -> bool {
        self.column_type(term).is_some_and(Type::is_number)
    }

    pub(super) fn column_type(&self, term: TermId) -> Option<Type> {
        let origin = self.classes.origin(term)?;
        self.schema.tables()[origin.table].columns[origin.column].data_type
    }

    /// A term for the result of an operation: constant if each operand has one value, or else free.
    fn computed(&mut self, operands: &[TermId]) -> TermId {
        let is_constant =
            operands.iter().all(|&operand| self.classes.terms[operand].binding.is_one_value());
        let is_distinctive = operands.iter().any(|&operand| {
            let term = &self.classes.terms[operand];
            term.is_distinctive || !term.parameters.is_empty()
        });
        let result = self.classes.add(if is_constant { Binding::Constant } else { Binding::Free });
        self.classes.terms[result].is_distinctive = is_distinctive;
        result
    }

    /// The term of a function call.
    ///
    /// The function is not looked up, and is assumed to return one value for one set of arguments.
    /// The exceptions are `count`, WITHIN GROUP, window functions and the well-known functions that
    /// return sets or are volatile. An aggregate such as `sum(price)` needs no rule, since its
    /// argument is free.
    fn call(&mut self, call: &FunctionCall) -> Result<TermId> {
        let name = call.name.text.as_str();
        if let ("unnest", [array]) = (name, &call.arguments[..]) {
            // The elements arrive as rows, which a planner does not look at.
            return self.separately(|walker| walker.elements(array));
        }
        // Such a call needs exactly the rows of its own query, which therefore cannot be merged
        // into an enclosing one.
        if is_aggregate(call) || call.over.is_some() {
            self.classes.propagation.prevent_flattening();
        }
        let arguments = self.terms(call.arguments.iter().chain(&call.filter))?;
        self.visit(call.order_by.iter().map(|key| &key.expr))?;
        if let Some(window) = &call.over {
            self.window(window)?;
        }
        let depends_on_rows =
            name == "count" || call.star || call.within_group || call.over.is_some();
        // Without a FROM clause there is only one row, as in `VALUES (nextval('s'))`.
        let is_volatile = VOLATILE_FUNCTIONS.contains(&name);
        if depends_on_rows || (is_volatile && self.sees_tables()) || returns_set(call) {
            return Ok(self.classes.add(Binding::Free));
        }
        let result = self.computed(&arguments);
        self.classes.terms[result].is_distinctive |= is_volatile;
        if is_immutable(name) {
            self.classes.fold(&arguments, result);
        }
        if PASS_THROUGH_FUNCTIONS.contains(&name) {
            // The result takes over the arguments' parameters, so that a comparison with a column
            // associates them with it.
            let parameters = arguments
                .iter()
                .filter_map(|&argument| self.classes.terms[argument].parameters.first());
            self.classes.terms[result].parameters = parameters.copied().collect();
        } else if !name.starts_with("pg_") && !SESSION_FUNCTIONS.contains(&name) {
            // Any other function may be the user's own, and may run statements that are not seen.
            self.opaque_function.get_or_insert_with(|| name.into());
        }
        Ok(result)
    }

    /// A term that equals one of the elements of an array.
    pub(super) fn elements(&mut self, array: &Expr) -> Result<TermId> {
        match (&array.kind, as_composite(array)) {
            (ExprKind::Cast(operand, _), _) => self.elements(operand),
            (_, Some(CompositeExpr::ArraySubquery(query))) => self.subquery(query),
            (_, Some(CompositeExpr::Array(elements))) => {
                let elements = self.terms(elements)?;
                Ok(self.classes.add_elements(&elements))
            }
            _ => {
                let array = self.term(array)?;
                let binding = match self.classes.terms[array].binding {
                    Binding::Parameter(position) => Binding::Array(position),
                    // The length of a computed array is unknown, so two stand for several.
                    Binding::Constant => Binding::Computed(2),
                    _ => Binding::Free,
                };
                let element = self.classes.add(binding);
                self.classes.fold(&[array], element);
                Ok(element)
            }
        }
    }
}
