//! Binds FOR UPDATE and FOR SHARE.
//!
//! The gateway first runs the query and then locks the table rows from which the result came, so
//! each result row must tell which rows those are. The binder therefore appends the shard key and
//! the row ID of each locked table to the output. For example, `SELECT name FROM users FOR UPDATE`
//! also reads `id`, the shard key, and the row ID. A [`LockingSelect`] says where to find them.
//!
//! This is possible only if each result row stems from single table rows, which rules out
//! aggregation, DISTINCT and the like. OFFSET and LIMIT are left out of the plan, because they
//! count only the rows that the gateway succeeds in locking.

use super::limit::RowLimit;
use super::subquery::select_columns;
use super::{Binder, BoundQuery, CteScope, Scope};
use crate::catalog::Table;
use crate::plan::{ColumnId, Expr, LogicalOp, LogicalPlan};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{
    Ident, LockStrength, LockWaitPolicy, LockingClause, Query, QueryTerm, TableRef, TableRefKind,
    TableWithJoins,
};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// A table whose rows are locked.
#[derive(Clone, Debug)]
pub struct RowLockTarget {
    pub table: Rc<Table>,
    /// Indexes of the shard key columns within each row that the statement read.
    pub key_positions: Vec<usize>,
    /// Index of this table's row ID within each row that the statement read.
    pub row_id_position: usize,
    pub strength: LockStrength,
}

/// A query with locking clauses. Its plan has the additional columns that `locking` refers to.
#[derive(Clone, Debug)]
pub struct LockingQuery {
    pub query: BoundQuery,
    pub locking: LockingSelect,
}

/// Tells the gateway what to lock for each row that a query has read, and what to return.
#[derive(Clone, Debug, Default)]
pub struct LockingSelect {
    pub targets: Vec<RowLockTarget>,
    /// The first column of each target's scan.
    pub locked_scans: Vec<ColumnId>,
    /// Indexes of the row IDs of the *partners*: the tables that are inner-joined but not locked.
    ///
    /// A row may change between the read and the lock. The gateway then checks the query again
    /// with the new version of that row, joined with the same partner rows as before.
    pub partner_positions: Vec<usize>,
    pub wait_policy: LockWaitPolicy,
    /// Output column names, without the appended columns.
    pub column_names: Vec<String>,
    /// OFFSET and LIMIT count only rows that were locked.
    pub offset: u64,
    pub limit: Option<u64>,
    /// Whether to lock the rows in the order of their IDs, which does not depend on their shards.
    /// False if the query, or a subquery around a locked table, has an ORDER BY.
    pub sort_by_row_id: bool,
}

/// A summary of the operators between a scan and the query's output.
#[derive(Clone, Copy, Default)]
struct ScanPath {
    /// Whether a sort lies on the path, as for an ORDER BY in a subquery.
    is_sorted: bool,
    /// Whether an outer join may replace the scan's row with NULLs.
    is_nullable: bool,
    /// A clause across which output rows cannot be traced to table rows.
    barrier: Option<&'static str>,
}

/// A table scan in the plan of a locking query. The last of its `columns` is the row ID.
struct Scan {
    table: Rc<Table>,
    columns: Vec<ColumnId>,
    path: ScanPath,
}

fn not_allowed_with(span: Span, clause: &str) -> SqlError {
    let message = format!("FOR UPDATE and FOR SHARE are not allowed with {clause}");
    SqlError::at(SqlState::FeatureNotSupported, span, message)
}

impl Binder<'_> {
    /// Binds a query that has locking clauses and no enclosing query.
    pub fn bind_locking(&mut self, query: &Query) -> SqlResult<LockingQuery> {
        let ctes = CteScope { ctes: &query.with, ..CteScope::default() };
        self.bind_locking_select(query, &Scope::default(), Some(&ctes))
    }

    /// `ctes` must include those of `query`.
    pub(super) fn bind_locking_select(
        &mut self,
        query: &Query,
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<LockingQuery> {
        let span = query.locks.first().map_or_else(Span::default, |lock| lock.span);
        let (QueryTerm::Select(select), []) = (&query.first, &query.set_operations[..]) else {
            return Err(not_allowed_with(span, "VALUES, parentheses or set operations"));
        };
        let items = flatten_from(&select.from);
        let wait_policy = check_clauses(&query.locks, &items)?;
        let BoundQuery { mut plan, output_names } =
            self.bind_select(select, &query.order_by, outer_scope, ctes)?;
        let RowLimit { count: limit, offset } =
            self.eval_limit_and_offset(query, outer_scope, ctes)?;
        let mut locking = LockingSelect {
            wait_policy,
            column_names: output_names.clone(),
            offset,
            limit,
            sort_by_row_id: query.order_by.is_empty(),
            ..LockingSelect::default()
        };

        // Decide which columns of each scan to append to the output.
        let mut columns = plan.columns[..output_names.len()].to_vec();
        let mut scans = Vec::new();
        collect_scans(&plan, ScanPath::default(), &mut scans);
        for scan in scans {
            if let Some(strength) = self.lock_strength(scan.columns[0], &query.locks, &items) {
                if let Some(clause) = scan.path.barrier {
                    return Err(not_allowed_with(span, clause));
                }
                locking.add_target(scan, strength, &mut columns);
            } else if scan.path.barrier.is_none() && !scan.path.is_nullable {
                // Each result row stems from exactly one row of this unlocked table, so its row ID
                // identifies the join partner for a later recheck.
                locking.partner_positions.push(columns.len());
                columns.extend(scan.columns.last());
            }
        }
        for column in &columns[output_names.len()..] {
            expose_column(&mut plan, *column);
        }
        let query = BoundQuery { plan: select_columns(plan, columns), output_names };
        Ok(LockingQuery { query, locking })
    }

    /// The strongest lock that any clause requests on the scan that defines `column`.
    fn lock_strength(
        &self,
        column: ColumnId,
        locks: &[LockingClause],
        items: &[&TableRef],
    ) -> Option<LockStrength> {
        // As in PostgreSQL, locking clauses do not reach into WITH queries.
        if self.cte_columns.iter().any(|columns| columns.contains(&column)) {
            return None;
        }
        // The last match is the outermost FROM item, which is the one that a clause can name.
        let outermost = self.from_items.iter().rfind(|item| item.columns.contains(&column))?;
        let item = items.iter().find(|item| item.span == outermost.span)?;
        // A clause without an OF list applies to every item.
        let applies = |lock: &&LockingClause| {
            lock.tables.is_empty() || lock.tables.iter().any(|name| is_named(item, name))
        };
        locks.iter().filter(applies).map(|lock| lock.strength).max()
    }
}

impl LockingSelect {
    /// Records that the rows of `scan` are locked, and appends the columns that identify them.
    fn add_target(&mut self, scan: Scan, strength: LockStrength, output: &mut Vec<ColumnId>) {
        let Scan { table, columns, path } = scan;
        let start = output.len();
        // A reference table has no shard key, since every shard has a copy of each row.
        if !table.is_reference() {
            output.extend(table.sharding.key_column_ids(&columns));
        }
        let (key_positions, row_id_position) = ((start..output.len()).collect(), output.len());
        output.extend(columns.last());
        self.targets.push(RowLockTarget { table, key_positions, row_id_position, strength });
        self.locked_scans.push(columns[0]);
        // Sorting by row ID would undo the ORDER BY of a subquery.
        self.sort_by_row_id &= !path.is_sorted;
    }
}

/// Whether `FOR UPDATE OF name` refers to `item`. An alias hides the table's own name.
fn is_named(item: &TableRef, name: &Ident) -> bool {
    match (&item.alias, &item.kind) {
        (Some(own), _) | (None, TableRefKind::Named(own)) => own.text == name.text,
        _ => false,
    }
}

/// Checks the OF lists, and returns the clauses' common wait policy.
fn check_clauses(locks: &[LockingClause], items: &[&TableRef]) -> SqlResult<LockWaitPolicy> {
    let mut names = locks.iter().flat_map(|lock| &lock.tables);
    if let Some(name) = names.find(|name| !items.iter().any(|item| is_named(item, name))) {
        let message =
            format!("relation \"{}\" in locking clause not found in FROM clause", name.text);
        return Err(SqlError::at(SqlState::UndefinedTable, name.span, message));
    }
    let policy = locks.first().map_or_default(|lock| lock.wait_policy);
    match locks.iter().find(|lock| lock.wait_policy != policy) {
        Some(lock) => Err(not_allowed_with(lock.span, "different wait policies")),
        None => Ok(policy),
    }
}

/// Collects the scans of the FROM clause, but not those in expressions.
fn collect_scans(plan: &LogicalPlan, mut path: ScanPath, scans: &mut Vec<Scan>) {
    let nullable_if =
        move |condition: bool| ScanPath { is_nullable: path.is_nullable || condition, ..path };
    match &plan.operation {
        LogicalOp::Scan(table) => {
            scans.push(Scan { table: Rc::clone(table), columns: plan.columns.clone(), path });
        }
        LogicalOp::OuterJoin(join) => {
            collect_scans(&join.left, nullable_if(join.full), scans);
            return collect_scans(&join.right, ScanPath { is_nullable: true, ..path }, scans);
        }
        LogicalOp::Lateral(join) => {
            collect_scans(&join.left, path, scans);
            return collect_scans(&join.right, nullable_if(join.preserve_unmatched), scans);
        }
        LogicalOp::Filter(..) | LogicalOp::Project(..) | LogicalOp::InnerJoin(..) => {}
        LogicalOp::Sort(..) => path.is_sorted = true,
        LogicalOp::Limit { .. } => path.barrier = Some("LIMIT in a locked subquery"),
        _ => path.barrier = Some("aggregation, window functions, DISTINCT or set operations"),
    }
    plan.for_each_input(&mut |input| collect_scans(input, path, scans));
}

/// Passes a scan's column up to the output of `plan`. Returns false if the scan is elsewhere.
fn expose_column(plan: &mut LogicalPlan, column: ColumnId) -> bool {
    if plan.columns.contains(&column) {
        return true;
    }
    let expose = |input: &mut LogicalPlan| expose_column(input, column);
    let is_found = match &mut plan.operation {
        LogicalOp::Filter(input, _) | LogicalOp::Project(input, _) | LogicalOp::Sort(input, _) => {
            expose(input)
        }
        LogicalOp::InnerJoin(inputs, _) => inputs.iter_mut().any(expose),
        LogicalOp::OuterJoin(join) => expose(&mut join.left) || expose(&mut join.right),
        LogicalOp::Lateral(join) => expose(&mut join.left) || expose(&mut join.right),
        _ => false,
    };
    if is_found {
        plan.columns.push(column);
        if let LogicalOp::Project(_, exprs) = &mut plan.operation {
            exprs.push(Expr::Column(column));
        }
    }
    is_found
}

/// Flattens a FROM clause, including nested joins.
fn flatten_from(from: &[TableWithJoins]) -> Vec<&TableRef> {
    let mut table_refs = Vec::new();
    for from in from {
        for source in
            core::iter::once(&from.first).chain(from.joins.iter().map(|join| &join.source))
        {
            match &source.kind {
                TableRefKind::NestedJoin(inner) => {
                    table_refs.extend(flatten_from(core::slice::from_ref(inner)));
                }
                _ => table_refs.push(source),
            }
        }
    }
    table_refs
}
