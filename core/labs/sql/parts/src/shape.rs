//! Recognises the simple single-table statements that parts intercept, and renders values as SQL.
//!
//! A part can speed up a statement only if it knows which rows it concerns and what it does to
//! them. A `Shape` summarises that. For example, `update posts set likes = likes + 1 where id = 7`
//! is an increment of `likes` by 1 on the table `posts`, with the single equality `id = 7`. `usage`
//! covers the statements that have no shape.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_sql::operator::{BinaryOp, Comparison};
use shardlab_sql::parse::ast::{Expr, ExprKind, Ident, Query, QueryTerm, SelectItem, TableRefKind};
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::{Assignment, Insert, Statement, Update};
use shardlab_sql::{Dialect, Value, quote_literal};

pub use shardlab_sql::quote_identifier as identifier;

/// Constant values by column name.
pub type Equalities = BTreeMap<String, Value>;

/// A summary of a statement on one table: its operation, and the equalities that select its rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    /// The table that is written, or the only one in FROM.
    pub table: Ident,
    pub operation: Operation,
    /// The `column = constant` terms of WHERE, or the constants of a one-row INSERT with a column
    /// list.
    pub equalities: Equalities,
    /// Whether WHERE consists of the equalities alone, and no WITH clause does further work.
    pub is_point: bool,
    /// The byte offset of the condition after WHERE.
    pub filter_start: Option<usize>,
}

/// The kind of work that a statement does on its table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// A SELECT of plain columns, with no clause but WHERE. The list is empty for `*`.
    Select(Vec<String>),
    /// Any other SELECT from one table.
    Query,
    /// An UPDATE without RETURNING whose assignments are all `c = c + n` or `c = c - n`.
    Increment(Vec<ColumnIncrement>),
    /// Any other UPDATE, with the assigned columns.
    Update(Vec<String>),
    Insert,
    /// A DELETE or a TRUNCATE.
    Delete,
}

/// The assignment `column = column + amount`. A subtraction has a negative amount.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnIncrement {
    pub column: String,
    pub amount: i64,
}

impl Shape {
    /// Parses one statement and returns its shape. Joins, set operations, syntax errors,
    /// transaction control and DDL other than TRUNCATE have none.
    #[must_use]
    pub fn of(sql: &str) -> Option<Self> {
        match &parse(sql, Dialect::Postgres).ok()?[..] {
            [parsed] => Self::of_statement(&parsed.statement),
            _ => None,
        }
    }

    /// Like [`Self::of`], for a statement that has been parsed already.
    #[must_use]
    pub fn of_statement(statement: &Statement) -> Option<Self> {
        let shape = match statement {
            Statement::Query(query) => Self::of_query(query),
            Statement::Update(update) => Some(Self::of_update(update)),
            Statement::Delete(delete) => {
                // With USING, a column in the condition may belong to another table.
                let filter = if delete.using.is_empty() { delete.filter.as_ref() } else { None };
                Some(Self::new(&delete.table, Operation::Delete, filter))
            }
            Statement::Truncate(truncate) => {
                Some(Self::new(truncate.tables.first()?, Operation::Delete, /* filter */ None))
            }
            Statement::Insert(insert) => {
                let equalities = inserted_constants(insert).unwrap_or_default();
                let shape = Self::new(&insert.table, Operation::Insert, /* filter */ None);
                Some(Self { equalities, ..shape })
            }
            _ => None,
        }?;
        Some(Self { is_point: shape.is_point && statement.ctes().is_empty(), ..shape })
    }

    #[must_use]
    pub fn is_write(&self) -> bool {
        !matches!(self.operation, Operation::Select(_) | Operation::Query)
    }

    fn new(table: &Ident, operation: Operation, filter: Option<&Expr>) -> Self {
        let mut equalities = Equalities::new();
        let is_point = filter.is_some_and(|filter| collect_equalities(filter, &mut equalities));
        let filter_start = filter.map(|filter| filter.span.start as usize);
        Self { table: table.clone(), operation, equalities, is_point, filter_start }
    }

    fn of_query(query: &Query) -> Option<Self> {
        let QueryTerm::Select(select) = &query.first else { return None };
        let [from] = &select.from[..] else { return None };
        let TableRefKind::Named(table) = &from.first.kind else { return None };
        // Unless the rows come from this table alone and under its own column names, the
        // equalities might not refer to it, and the query has no shape.
        let is_single = query.with.is_empty()
            && query.set_operations.is_empty()
            && from.joins.is_empty()
            && from.first.column_aliases.is_empty();
        // A plain query returns each matching row as it is stored, and takes no locks.
        let is_plain = !select.distinct
            && select.distinct_on.is_empty()
            && select.group_by.is_empty()
            && select.having.is_none()
            && query.order_by.is_empty()
            && query.limit.is_none()
            && query.offset.is_none()
            && query.is_read_only();
        let operation = match selected_columns(&select.items) {
            Some(columns) if is_plain => Operation::Select(columns),
            _ => Operation::Query,
        };
        is_single.then(|| Self::new(table, operation, select.filter.as_ref()))
    }

    fn of_update(update: &Update) -> Self {
        let increments: Option<Vec<_>> = update.assignments.iter().map(increment).collect();
        let operation = match increments {
            Some(increments) if update.returning.is_empty() => Operation::Increment(increments),
            _ => {
                let columns =
                    update.assignments.iter().map(|assignment| assignment.column.text.clone());
                Operation::Update(columns.collect())
            }
        };
        // With FROM, a column in the condition may belong to another table.
        let filter = if update.from.is_empty() { update.filter.as_ref() } else { None };
        Self::new(&update.table, operation, filter)
    }
}

/// The name of the column, if `expr` is nothing but a column.
fn column(expr: &Expr) -> Option<&String> {
    if let ExprKind::Column { name, .. } = &expr.kind { Some(&name.text) } else { None }
}

/// The value of a literal other than NULL, which equals nothing.
fn constant(expr: &Expr) -> Option<&Value> {
    match &expr.kind {
        ExprKind::Literal(value) if !value.is_null() => Some(value),
        _ => None,
    }
}

/// An expression with exactly one operator, such as `likes + 1`.
struct Binary<'e> {
    left: &'e Expr,
    operator: BinaryOp,
    right: &'e Expr,
}

/// Whether `expr` adds a literal to `column`, or subtracts one from it.
pub(crate) fn is_increment_of(column: &Ident, expr: &Expr) -> bool {
    binary(expr).is_some_and(|Binary { left, operator, right }| {
        matches!(&left.kind, ExprKind::Column { name, .. } if name.text == column.text)
            && matches!(operator, BinaryOp::Add | BinaryOp::Subtract)
            && matches!(right.kind, ExprKind::Literal(_))
    })
}

fn binary(expr: &Expr) -> Option<Binary<'_>> {
    let ExprKind::Chain(left, rest) = &expr.kind else { return None };
    let [link] = &rest[..] else { return None };
    Some(Binary { left, operator: link.op, right: &link.operand })
}

/// Adds the `column = constant` terms of `filter`, and returns whether they express all of it.
fn collect_equalities(filter: &Expr, equalities: &mut Equalities) -> bool {
    if let ExprKind::And(terms) = &filter.kind {
        // Every term is visited, even after one that is no equality.
        let mut is_complete = true;
        for term in terms {
            is_complete &= collect_equalities(term, equalities);
        }
        return is_complete;
    }
    let Some(Binary { left, operator, right }) = binary(filter) else { return false };
    if !matches!(operator, BinaryOp::Compare(Comparison::Equal)) {
        return false;
    }
    let term = column(left).zip(constant(right)).or(column(right).zip(constant(left)));
    let Some((name, value)) = term else { return false };
    // The map cannot express two terms on one column, as in `id = 1 and id = 2`.
    equalities.insert(name.clone(), value.clone()).is_none()
}

/// The names in a select list of plain columns without aliases, which are none for `*`.
fn selected_columns(items: &[SelectItem]) -> Option<Vec<String>> {
    let name = |item: &SelectItem| match item {
        SelectItem::Expr(expr, None) => column(expr).cloned(),
        _ => None,
    };
    if let [SelectItem::Star(..)] = items {
        Some(Vec::new())
    } else {
        items.iter().map(name).collect()
    }
}

/// Recognises `c = c + n` and `c = c - n`, where `n` is an integer literal.
fn increment(Assignment { column: target, value }: &Assignment) -> Option<ColumnIncrement> {
    let Binary { left, operator, right } = binary(value)?;
    let amount = match (operator, constant(right)?) {
        (BinaryOp::Add, Value::Integer(amount)) => *amount,
        (BinaryOp::Subtract, Value::Integer(amount)) => amount.checked_neg()?,
        _ => return None,
    };
    (*column(left)? == target.text).then(|| ColumnIncrement { column: target.text.clone(), amount })
}

/// The columns that an INSERT of exactly one row sets to constants.
fn inserted_constants(insert: &Insert) -> Option<Equalities> {
    let query = insert.rows.as_ref().filter(|query| query.set_operations.is_empty())?;
    let QueryTerm::Values(rows, _) = &query.first else { return None };
    let [row] = &rows[..] else { return None };
    let mut constants = Equalities::new();
    for (name, expr) in insert.columns.iter().zip(row) {
        if let Some(value) = constant(expr) {
            constants.insert(name.text.clone(), value.clone());
        }
    }
    Some(constants)
}

/// Renders a value as SQL. Values without a literal syntax become strings, which take their type
/// from the context.
#[must_use]
pub fn literal(value: &Value) -> String {
    let text = value.to_text(Dialect::Postgres);
    match value {
        Value::Null => "null".into(),
        Value::Boolean(truth) => truth.to_string(),
        Value::Integer(_) | Value::Numeric(_) => text,
        Value::Real(number) if number.is_finite() => text,
        _ => quote_literal(&text),
    }
}

/// Renders `a = 1 and b = 'x' and c is null`.
#[must_use]
pub fn predicate(equalities: &Equalities) -> String {
    let terms = equalities.iter().map(|(name, value)| match value {
        Value::Null => format!("{} is null", identifier(name)),
        _ => format!("{} = {}", identifier(name), literal(value)),
    });
    Vec::from_iter(terms).join(" and ")
}
