//! Evaluates an expression on one row, by walking its tree.
//!
//! There are two entry points, which call each other. `evaluate` returns a value.
//! `evaluate_predicate` returns a truth value of SQL's three-valued logic, in which `None` is
//! UNKNOWN. For example, `NULL = 1` is UNKNOWN, and so is `NULL = 1 AND true`, but
//! `NULL = 1 AND false` is false. A filter keeps a row only if its condition is true.
//!
//! A `Materialized` subquery was computed once by an earlier stage of the plan, whereas a
//! `Correlated` one runs for each outer row. The parent module explains what it means to *charge*
//! rows and memory.

use super::correlated_lookup::without_plain_select_list;
use super::{ColumnSlot, Executor, PhysicalExpr, ResourceMeter, RowFlow, SubPlan};
use crate::plan::unknown_value;
use crate::plan::{ChainStep, Expr, Function, WhenClause};
use alloc::format;
use shardlab_sql_syntax::ast::LikeOptions;
use shardlab_sql_value::memory::{MemoryBudget, value_bytes};
use shardlab_sql_value::operator::{BinaryOp, Comparison};
use shardlab_sql_value::{
    Dialect, SqlError, SqlResult, SqlState, Type, Value, apply_numeric_affinity, binary_op, cast,
    check_integer_range, checked_like, coerce_to_number, like, negate,
};

/// Matching a string of this length or more with LIKE is reported as progress, so that it can be
/// canceled.
pub(super) const LONG_STRING_BYTES: usize = 1024;
/// Bytes matched by LIKE that count as one row of work.
const LIKE_BYTES_PER_ROW: u64 = 16;
/// The bytes by which constant folding may enlarge a plan at one operator.
const MAX_FOLDING_GROWTH: u64 = 1024;
/// The memory for the intermediate values of a constant that is being folded.
const FOLDING_MEMORY: u64 = 1 << 20;
/// A cast may enlarge its operand by this factor, as when it parses the text of an array.
const MAX_CAST_EXPANSION: u64 = 64;

/// Evaluates an expression that reads no column and has no subquery, within the room that is left
/// in `memory`. A caller that keeps the value must charge it.
pub fn evaluate_constant(
    expr: &PhysicalExpr,
    dialect: Dialect,
    memory: &MemoryBudget,
) -> SqlResult<Value> {
    let meter = ResourceMeter::default().with_memory(memory.clone());
    Executor::scalar(dialect, &meter).evaluate(expr, &[])
}

/// Evaluates a constant that is to replace `expr` in a plan. A plan keeps its constants to the end,
/// so this fails if the value is much larger than the literals that it is computed from. The caller
/// then leaves `repeat('x', 1000000)`, for example, to the executor.
pub(crate) fn evaluate_for_folding(expr: &PhysicalExpr, dialect: Dialect) -> SqlResult<Value> {
    fn literal_bytes(expr: &PhysicalExpr) -> u64 {
        let mut bytes = expr.literal().map_or(0, value_bytes);
        expr.for_each_child(&mut |child| bytes += literal_bytes(child));
        bytes
    }
    let input_bytes = literal_bytes(expr);
    let working_memory = MemoryBudget::new(FOLDING_MEMORY + MAX_CAST_EXPANSION * input_bytes);
    let value = evaluate_constant(expr, dialect, &working_memory)?;
    // Casting a literal, as in `'{1,2,3}'::int[]`, is only a way to write a typed constant. It is
    // folded even though the parsed value is larger than its text.
    let is_cast = matches!(expr, Expr::Cast(operand, _) | Expr::Convert(operand, _)
        if operand.literal().is_some());
    let expansion = if is_cast { MAX_CAST_EXPANSION } else { 1 };
    let allowance = MemoryBudget::new(MAX_FOLDING_GROWTH + expansion * input_bytes);
    allowance.require(value_bytes(&value))?;
    Ok(value)
}

/// `None` (UNKNOWN) if either operand is NULL.
fn compare(op: Comparison, left: &Value, right: &Value) -> Option<bool> {
    (!left.is_null() && !right.is_null()).then(|| op.holds(left.cmp(right)))
}

/// The character of an ESCAPE clause. An empty string turns escaping off.
fn escape_character(text: &str) -> SqlResult<Option<char>> {
    if text.chars().nth(1).is_some() {
        let message = "escape string must be empty or one character";
        return Err(SqlError::new(SqlState::InvalidEscapeSequence, message));
    }
    Ok(text.chars().next())
}

/// One false operand makes the result false, even if the other is UNKNOWN.
fn three_valued_and(left: Option<bool>, right: Option<bool>) -> Option<bool> {
    if left == Some(false) || right == Some(false) { Some(false) } else { left.and(right) }
}

fn negate_if(truth: Option<bool>, negated: bool) -> Option<bool> {
    truth.map(|truth| truth != negated)
}

impl Executor<'_> {
    /// Borrows columns and literals; evaluates anything else into `scratch`.
    #[inline]
    fn evaluate_ref<'v>(
        &self,
        expr: &'v PhysicalExpr,
        row: &'v [Value],
        scratch: &'v mut Value,
    ) -> SqlResult<&'v Value> {
        match expr {
            Expr::Column(ColumnSlot::Local(pos)) if *pos < row.len() => return Ok(&row[*pos]),
            Expr::Literal(value) => return Ok(value),
            _ => {}
        }
        *scratch = self.evaluate(expr, row)?;
        Ok(scratch)
    }

    /// SQLite has no boolean type, and takes any nonzero number as true.
    fn truth_value_of(&self, value: &Value) -> SqlResult<Option<bool>> {
        match value {
            Value::Null => Ok(None),
            Value::Boolean(truth) => Ok(Some(*truth)),
            value if self.dialect.is_sqlite() => {
                Ok(Some(coerce_to_number(value).cmp(&Value::Integer(0)).is_ne()))
            }
            value => {
                let message = format!(
                    "condition must be type boolean, found \"{}\"",
                    value.to_text(self.dialect)
                );
                Err(SqlError::new(SqlState::DatatypeMismatch, message))
            }
        }
    }

    /// Three-valued logic: `None` is UNKNOWN.
    pub fn evaluate_predicate(
        &self,
        expr: &PhysicalExpr,
        row: &[Value],
    ) -> SqlResult<Option<bool>> {
        // Each operand that must be computed needs its own place to live while it is borrowed.
        let (mut scratch1, mut scratch2, mut scratch3) = (Value::Null, Value::Null, Value::Null);
        Ok(match expr {
            Expr::Compare(op, operands) => {
                let (left, right) = &**operands;
                let left = self.evaluate_ref(left, row, &mut scratch1)?;
                compare(*op, left, self.evaluate_ref(right, row, &mut scratch2)?)
            }
            Expr::And(terms) => return self.short_circuit(terms, row, /* decisive */ false),
            Expr::Or(terms) => return self.short_circuit(terms, row, /* decisive */ true),
            Expr::Not(operand) => self.evaluate_predicate(operand, row)?.map(|truth| !truth),
            Expr::IsNull { operand, negated } => {
                Some(self.evaluate_ref(operand, row, &mut scratch1)?.is_null() != *negated)
            }
            // `IS [NOT] TRUE` or `IS [NOT] FALSE`.
            Expr::IsTruth { operand, truth, negated } => {
                Some((self.evaluate_predicate(operand, row)? == Some(*truth)) != *negated)
            }
            Expr::IsDistinct { operands, negated } => {
                let (left, right) = &**operands;
                let left = self.evaluate_ref(left, row, &mut scratch1)?;
                let is_distinct = left != self.evaluate_ref(right, row, &mut scratch2)?;
                Some(is_distinct != *negated)
            }
            Expr::Between { operands, negated } => {
                let (tested, low, high) = &**operands;
                let value = self.evaluate_ref(tested, row, &mut scratch1)?;
                let low = self.evaluate_ref(low, row, &mut scratch2)?;
                let high = self.evaluate_ref(high, row, &mut scratch3)?;
                let meets_low = compare(Comparison::GreaterEqual, value, low);
                let meets_high = compare(Comparison::LessEqual, value, high);
                negate_if(three_valued_and(meets_low, meets_high), *negated)
            }
            Expr::In { operand, list, negated } => {
                negate_if(self.evaluate_in_list(operand, list, row)?, *negated)
            }
            Expr::InKeys(operands, keys) => return self.evaluate_in_keys(operands, keys, row),
            Expr::InSubquery { operand, query, negated } => {
                let value = self.evaluate_ref(operand, row, &mut scratch1)?;
                negate_if(self.evaluate_in_subquery(value, query, row)?, *negated)
            }
            Expr::Like(operands, options) => {
                let (text, pattern, escape) = &**operands;
                let text = self.evaluate_ref(text, row, &mut scratch1)?;
                let pattern = self.evaluate_ref(pattern, row, &mut scratch2)?;
                let escape = match escape {
                    Some(escape) => match self.evaluate_ref(escape, row, &mut scratch3)? {
                        Value::Null => return Ok(None),
                        escape => escape_character(&escape.to_text(self.dialect))?,
                    },
                    None => self.default_like_escape(),
                };
                negate_if(self.matches_like(text, pattern, escape, *options)?, options.negated)
            }
            Expr::Exists(query) => Some(self.has_rows(query, row)?),
            _ => {
                let value = self.evaluate_ref(expr, row, &mut scratch1)?;
                return self.truth_value_of(value);
            }
        })
    }

    /// The escape character of a LIKE without an ESCAPE clause.
    pub(super) fn default_like_escape(&self) -> Option<char> {
        (!self.dialect.is_sqlite()).then_some('\\')
    }

    /// Whether `text` matches `pattern`, before any negation; `None` if either is NULL.
    fn matches_like(
        &self,
        text: &Value,
        pattern: &Value,
        escape: Option<char>,
        options: LikeOptions,
    ) -> SqlResult<Option<bool>> {
        let matches = |text: &str, pattern: &str| match self.dialect {
            Dialect::Sqlite => like(text, pattern, escape, options.case_insensitive),
            Dialect::Postgres => checked_like(text, pattern, escape, options.case_insensitive),
        };
        match (text, pattern) {
            (Value::Null, _) | (_, Value::Null) => Ok(None),
            (Value::Text(text), Value::Text(pattern)) => {
                // Report a long string as several rows, so that `budget`, the wall-clock limit,
                // can cancel the statement.
                if text.len() >= LONG_STRING_BYTES {
                    let rows = text.len() as u64 / LIKE_BYTES_PER_ROW;
                    super::report_progress(self.meter.budget, rows)?;
                }
                matches(text, pattern).map(Some)
            }
            _ => matches(&text.to_text(self.dialect), &pattern.to_text(self.dialect)).map(Some),
        }
    }

    /// Stops at the first term that equals `decisive`: false for AND, true for OR.
    fn short_circuit(
        &self,
        terms: &[PhysicalExpr],
        row: &[Value],
        decisive: bool,
    ) -> SqlResult<Option<bool>> {
        let mut result = Some(!decisive);
        for term in terms {
            match self.evaluate_predicate(term, row)? {
                Some(truth) if truth == decisive => return Ok(Some(decisive)),
                Some(_) => {}
                None => result = None,
            }
        }
        Ok(result)
    }

    /// The truth of `operand IN (list)`. An empty list gives false, even if `operand` is NULL.
    fn evaluate_in_list(
        &self,
        operand: &PhysicalExpr,
        list: &[PhysicalExpr],
        row: &[Value],
    ) -> SqlResult<Option<bool>> {
        if list.is_empty() {
            return Ok(Some(false));
        }
        let (mut value_scratch, mut item_scratch) = (Value::Null, Value::Null);
        let value = self.evaluate_ref(operand, row, &mut value_scratch)?;
        if value.is_null() {
            return Ok(None);
        }
        // Without a match, a NULL item makes the result UNKNOWN.
        let mut found = Some(false);
        for item in list {
            let item = self.evaluate_ref(item, row, &mut item_scratch)?;
            if item.is_null() {
                found = None;
            } else if item == value {
                found = Some(true);
                break;
            }
        }
        Ok(found)
    }

    /// Whether `query` returns any row for the outer row `row`.
    fn has_rows(&self, query: &SubPlan, row: &[Value]) -> SqlResult<bool> {
        match query {
            SubPlan::Materialized(stage) => Ok(!self.stage_output(*stage)?.rows().is_empty()),
            SubPlan::Correlated { plan, .. } => {
                let mut found = false;
                self.run_correlated(without_plain_select_list(plan), row, &mut |_| {
                    found = true;
                    Ok(RowFlow::Stop)
                })?;
                Ok(found)
            }
        }
    }

    fn evaluate_in_keys(
        &self,
        operands: &[PhysicalExpr],
        keys: &super::KeyInterner,
        row: &[Value],
    ) -> SqlResult<Option<bool>> {
        let mut key = smallvec::SmallVec::<Value, 4>::new();
        for operand in operands {
            key.push(self.evaluate(operand, row)?);
        }
        Ok((!key.iter().any(Value::is_null)).then(|| keys.find(&key).is_some()))
    }

    fn evaluate_in_subquery(
        &self,
        value: &Value,
        query: &SubPlan,
        row: &[Value],
    ) -> SqlResult<Option<bool>> {
        let plan = match query {
            SubPlan::Materialized(stage) => {
                let membership = self.stage_output(*stage)?.contains(value);
                self.charge_rows(membership.compared_rows)?;
                return Ok(membership.truth);
            }
            SubPlan::Correlated { plan, .. } => plan,
        };
        let mut found = Some(false);
        self.run_correlated(plan, row, &mut |row| {
            let matches = super::stage_output::matches_in_row(value, row.values);
            if matches != Some(false) {
                found = matches;
            }
            Ok(if matches == Some(true) { RowFlow::Stop } else { RowFlow::Continue })
        })?;
        Ok(found)
    }

    /// The value of `expr` for the input row `row`.
    pub fn evaluate(&self, expr: &PhysicalExpr, row: &[Value]) -> SqlResult<Value> {
        match expr {
            Expr::Literal(value) => Ok(value.clone()),
            Expr::Parameter(_) => Err(unknown_value()),
            Expr::Column(ColumnSlot::Local(pos)) => {
                Ok(row.get(*pos).cloned().unwrap_or(Value::Null))
            }
            Expr::Column(ColumnSlot::Outer { depth, offset }) => self.outer_value(*depth, *offset),
            Expr::Chain { first, rest } => self.evaluate_chain(first, rest, row),
            Expr::Negate(operand) => negate(&self.evaluate(operand, row)?, self.dialect),
            Expr::BitNot(operand) => match self.evaluate(operand, row)? {
                Value::Null => Ok(Value::Null),
                value => match cast(&value, Type::BigInt, self.dialect)? {
                    Value::Integer(number) => Ok(Value::Integer(!number)),
                    other => Ok(other),
                },
            },
            Expr::Case { operand, arms, otherwise } => {
                let operand =
                    operand.as_ref().map(|operand| self.evaluate(operand, row)).transpose()?;
                let mut scratch = Value::Null;
                for WhenClause { when, then } in arms {
                    let is_match = match &operand {
                        Some(operand) => compare(
                            Comparison::Equal,
                            operand,
                            self.evaluate_ref(when, row, &mut scratch)?,
                        ),
                        None => self.evaluate_predicate(when, row)?,
                    };
                    if is_match == Some(true) {
                        return self.evaluate(then, row);
                    }
                }
                otherwise
                    .as_ref()
                    .map_or(Ok(Value::Null), |otherwise| self.evaluate(otherwise, row))
            }
            Expr::Cast(operand, data_type) => {
                let operand = self.evaluate(operand, row)?;
                self.require_working_memory([&operand])?;
                self.charge_value(cast(&operand, *data_type, self.dialect)?)
            }
            Expr::Convert(operand, target) => {
                let operand = self.evaluate(operand, row)?;
                self.require_working_memory([&operand])?;
                self.charge_value(target.cast(&operand, self.dialect, self.meter)?)
            }
            // `Coerce` is an integer overflow check in PostgreSQL, and type affinity in SQLite.
            Expr::Coerce(operand, data_type) if !self.dialect.is_sqlite() => {
                self.evaluate_range_checked(operand, *data_type, row)
            }
            Expr::Coerce(operand, data_type) => {
                let value = self.evaluate(operand, row)?;
                Ok(match (&value, *data_type) {
                    (Value::Integer(_) | Value::Real(_), Type::Text) => {
                        Value::Text(value.to_text(self.dialect).into())
                    }
                    (_, Type::Text) => value,
                    _ => apply_numeric_affinity(&value),
                })
            }
            Expr::Call(function, args) => self.evaluate_call(*function, args, row),
            Expr::ScalarSubquery(query) => self.scalar_subquery(query, row),
            // All remaining expressions are predicates.
            _ => Ok(match self.evaluate_predicate(expr, row)? {
                None => Value::Null,
                Some(truth) if self.dialect.is_sqlite() => Value::Integer(truth.into()),
                Some(truth) => Value::Boolean(truth),
            }),
        }
    }

    /// Applies a run of operators, such as `a + b - c`, from left to right.
    fn evaluate_chain(
        &self,
        first: &PhysicalExpr,
        rest: &[ChainStep<PhysicalExpr>],
        row: &[Value],
    ) -> SqlResult<Value> {
        let mut scratch = Value::Null;
        let mut value = self.evaluate(first, row)?;
        for ChainStep { op, operand } in rest {
            let next = self.evaluate_ref(operand, row, &mut scratch)?;
            if *op == BinaryOp::Concat {
                self.require_working_memory([&value, next])?;
            }
            value = self.charge_value(binary_op(*op, &value, next, self.dialect)?)?;
        }
        Ok(value)
    }

    fn evaluate_call(
        &self,
        function: Function,
        args: &[PhysicalExpr],
        row: &[Value],
    ) -> SqlResult<Value> {
        match function {
            Function::Sequence(function) => self.call_sequence(function, args, row),
            // COALESCE evaluates lazily, so that an unused argument cannot fail.
            Function::Coalesce => {
                for arg in args {
                    let value = self.evaluate(arg, row)?;
                    if !value.is_null() {
                        return Ok(value);
                    }
                }
                Ok(Value::Null)
            }
            _ => {
                let mut values = smallvec::SmallVec::<Value, 4>::new();
                for arg in args {
                    values.push(self.evaluate(arg, row)?);
                }
                self.apply_function(function, &values)
            }
        }
    }

    /// Calls `function` with its evaluated arguments, and charges what that takes.
    #[inline]
    pub(super) fn apply_function(&self, function: Function, args: &[Value]) -> SqlResult<Value> {
        self.charge_array_arguments(function, args)?;
        self.require_working_memory(args)?;
        self.charge_value(match function {
            Function::Builtin(builtin) => builtin.call_in(&self.meter.call_context, args)?,
            _ => super::function::call(function, args, self.dialect)?,
        })
    }

    /// A column of an enclosing query's current row. Depth 0 is the nearest query.
    fn outer_value(&self, depth: usize, offset: usize) -> SqlResult<Value> {
        let outer = core::iter::successors(self.outer, |outer| outer.parent).nth(depth);
        outer.and_then(|outer| outer.row.get(offset)).cloned().ok_or_else(|| {
            let message = "correlated subquery executed without an outer row";
            SqlError::new(SqlState::InternalError, message)
        })
    }

    /// Checks each intermediate integer against the range of `data_type`, which is SMALLINT or
    /// INTEGER. Their arithmetic runs in 64 bits and so does not detect overflow by itself.
    fn evaluate_range_checked(
        &self,
        expr: &PhysicalExpr,
        data_type: Type,
        row: &[Value],
    ) -> SqlResult<Value> {
        let Expr::Chain { first, rest } = expr else {
            return check_integer_range(self.evaluate(expr, row)?, data_type);
        };
        let mut scratch = Value::Null;
        let mut value = self.evaluate(first, row)?;
        for ChainStep { op, operand } in rest {
            let next = self.evaluate_ref(operand, row, &mut scratch)?;
            value = binary_op(*op, &value, next, self.dialect)?;
            value = check_integer_range(value, data_type)?;
        }
        Ok(value)
    }

    /// The only value of a query, or NULL if it has no row. Further rows are an error, except in
    /// SQLite, which ignores them.
    fn scalar_subquery(&self, query: &SubPlan, row: &[Value]) -> SqlResult<Value> {
        let mut value = None;
        let is_sqlite = self.dialect.is_sqlite();
        let mut accept_row = |row: &[Value]| {
            if value.is_some() {
                let message = "more than one row returned by a subquery used as an expression";
                return Err(SqlError::new(SqlState::CardinalityViolation, message)
                    .hint("add LIMIT 1 or use an aggregate"));
            }
            value = Some(row.first().cloned().unwrap_or(Value::Null));
            Ok(if is_sqlite { RowFlow::Stop } else { RowFlow::Continue })
        };
        match query {
            SubPlan::Materialized(stage) => {
                for row in self.stage_output(*stage)?.rows() {
                    if accept_row(row)? == RowFlow::Stop {
                        break;
                    }
                }
            }
            SubPlan::Correlated { plan, .. } => {
                self.run_correlated(plan, row, &mut |row| accept_row(row.values))?;
            }
        }
        Ok(value.unwrap_or(Value::Null))
    }
}
