//! Finds the table columns on which the outcome of an audit query depends.
//!
//! The text of a query does not show them. `select * from t except select * from u` compares every
//! column without naming one, and views, whole-row references and natural joins hide columns too.
//! Conversely, `select * from t where v < 0` depends on `v` alone, because any row that it returns
//! is a violation, whatever the other values in that row are.
//!
//! The query is therefore bound against the catalog. As in an optimizer's column pruning, a walk
//! from the root of the logical plan collects the columns that each operator requires of its
//! inputs. The required columns of the table scans form the query's *read set*.
//!
//! Invariant: a write cannot change the outcome unless it inserts or deletes a row of a scanned
//! table, or updates a column in the read set.

use crate::script::Row;
use crate::workloads::AuditQuery;
use alloc::{collections::BTreeSet, rc::Rc, string::String, vec::Vec};
use shardlab_sql::bind::{Binder, Substatement, SubstatementMode, SubstatementResult};
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::parse::ast::{Query, SetKind};
use shardlab_sql::parse::{parse, statement::Statement};
use shardlab_sql::plan::{ColumnId, ColumnSet, LogicalOp, LogicalPlan, PlanExpr, WindowCall};
use shardlab_sql::{Dialect, Settings, Value};

/// The scans on which the outcome of one audit query depends.
#[derive(Clone, Debug, Default)]
pub struct ReadSet {
    pub scans: Vec<TableScan>,
}

/// One scan of a table or of one of its partitions.
#[derive(Clone, Debug)]
pub struct TableScan {
    pub table: Rc<Table>,
    /// The columns whose values matter. Empty if only the number of rows does, as for `count(*)`.
    pub columns: BTreeSet<String>,
}

impl TableScan {
    /// Whether the scan includes the rows of the partition `name`.
    #[must_use]
    pub fn covers_partition(&self, name: &str) -> bool {
        self.table.partitions.is_within(name, self.table.tree_node())
    }
}

/// The aspect of a query's result that its consumer looks at.
#[derive(Clone, Copy)]
enum Demand {
    /// Only whether the result has a row.
    Existence,
    Values,
}

impl ReadSet {
    /// The read set of a query whose rows are violations. `None` if `sql` is not a valid query
    /// under this catalog.
    #[must_use]
    pub fn of_condition(sql: &str, catalog: &Catalog) -> Option<Self> {
        Self::of_sql(sql, Demand::Existence, catalog)
    }

    pub(super) fn of(query: &AuditQuery, catalog: &Catalog) -> Option<Self> {
        let demand = match query {
            AuditQuery::Totals(..) => Demand::Values,
            AuditQuery::Violations(..) => Demand::Existence,
        };
        Self::of_sql(query.sql(), demand, catalog)
    }

    /// Whether the outcome depends on `column`, or on any row if that is `None`. `relation` names a
    /// table or a partition.
    pub(super) fn contains(&self, relation: &str, column: Option<&str>) -> bool {
        self.scans.iter().any(|scan| {
            (scan.table.name == relation || scan.covers_partition(relation))
                && column.is_none_or(|column| scan.columns.contains(column))
        })
    }

    fn of_sql(sql: &str, demand: Demand, catalog: &Catalog) -> Option<Self> {
        let mut read_set = Self::default();
        for parsed in parse(sql, Dialect::Postgres).ok()? {
            let mut statement = parsed.statement;
            if let Statement::OnShard(_, inner) = statement {
                statement = *inner;
            }
            let Statement::Query(query) = statement else { return None };
            read_set.add_query(&query, demand, catalog)?;
        }
        Some(read_set)
    }

    /// The binder leaves substatements, such as a subquery in LIMIT, out of the plan, and requests
    /// their results one at a time. Only their scans matter here, so each gets a row of ones. An
    /// empty result would remove a variable OFFSET from the plan, and with it the dependence on the
    /// number of rows.
    fn add_query(&mut self, query: &Query, demand: Demand, catalog: &Catalog) -> Option<()> {
        let mut catalog = catalog.clone();
        catalog.substatements.mode = SubstatementMode::Run;
        loop {
            let bound = Binder::new(&catalog, &Settings::default()).bind(query);
            let Some(request) = catalog.substatements.requested.take() else {
                self.add_plan(&bound.ok()?.plan, demand);
                return Some(());
            };
            let Substatement::Read { plan, .. } = request.substatement else { return None };
            self.add_plan(&plan, Demand::Values);
            let ones: Row = plan.columns.iter().map(|_| Value::Integer(1)).collect();
            let result = SubstatementResult { id: request.id, rows: Rc::from([ones]) };
            catalog.substatements.results.push(result);
        }
    }

    fn add_plan(&mut self, plan: &LogicalPlan, demand: Demand) {
        let mut walk = Walk { required: ColumnSet::default(), scans: &mut self.scans };
        match demand {
            Demand::Existence => walk.require_existence(plan),
            Demand::Values => walk.require_values(plan),
        }
    }
}

/// A top-down walk of one plan. All consumers of a column are visited before its producer.
struct Walk<'s> {
    required: ColumnSet,
    scans: &'s mut Vec<TableScan>,
}

impl Walk<'_> {
    /// Skips the operators whose output is empty exactly if their inputs are.
    fn require_existence(&mut self, plan: &LogicalPlan) {
        let preserves_existence = match &plan.operation {
            LogicalOp::Project(..)
            | LogicalOp::Window(..)
            | LogicalOp::Sort(..)
            | LogicalOp::Distinct(_)
            | LogicalOp::DistinctOn(..) => true,
            LogicalOp::Limit { offset, .. } => *offset == 0,
            LogicalOp::Set(operator, _) => operator.kind == SetKind::Union,
            _ => false,
        };
        if preserves_existence {
            plan.for_each_input(&mut |input| self.require_existence(input));
        } else {
            self.visit(plan);
        }
    }

    fn require_values(&mut self, plan: &LogicalPlan) {
        plan.columns.iter().for_each(|id| self.required.insert(*id));
        self.visit(plan);
    }

    fn require_expr(&mut self, expr: &PlanExpr) {
        if let PlanExpr::Column(id) = expr {
            self.required.insert(*id);
        } else if let PlanExpr::Exists(query) = expr {
            self.require_existence(query);
        } else if let Some(query) = expr.subquery() {
            self.require_values(query);
        }
        expr.for_each_child(&mut |child| self.require_expr(child));
    }

    /// Selects those of `producers` whose column in `outputs` is required.
    fn required_of<'p, T>(&self, outputs: &[ColumnId], producers: &'p [T]) -> Vec<&'p T> {
        let pairs = outputs.iter().zip(producers);
        pairs.filter(|(id, _)| self.required.contains(**id)).map(|(_, producer)| producer).collect()
    }

    /// Finds what decides the rows of `plan` and the values of its required columns.
    fn visit(&mut self, plan: &LogicalPlan) {
        match &plan.operation {
            LogicalOp::Scan(table) => {
                let columns = self.required_of(&plan.columns, &table.columns);
                let columns = columns.iter().map(|column| column.name.clone()).collect();
                self.scans.push(TableScan { table: Rc::clone(table), columns });
            }
            LogicalOp::Set(operator, inputs) if operator.all && operator.kind == SetKind::Union => {
                for input in inputs {
                    for id in self.required_of(&plan.columns, &input.columns) {
                        self.required.insert(*id);
                    }
                    self.visit(input);
                }
            }
            // These operators compare whole rows, or feed them back into their input.
            LogicalOp::Set(..) | LogicalOp::Distinct(_) | LogicalOp::Recursive(_) => {
                plan.for_each_input(&mut |input| self.require_values(input));
            }
            // The right side consumes columns of the left one.
            LogicalOp::Lateral(lateral) => {
                self.visit(&lateral.right);
                self.visit(&lateral.left);
            }
            _ => {
                self.require_operands(plan);
                plan.for_each_input(&mut |input| self.visit(input));
            }
        }
    }

    /// Requires the columns that the operator itself uses, except for outputs that nothing needs.
    fn require_operands(&mut self, plan: &LogicalPlan) {
        let last_outputs = |count| &plan.columns[plan.columns.len().saturating_sub(count)..];
        let mut exprs: Vec<&PlanExpr> = Vec::new();
        match &plan.operation {
            LogicalOp::Project(_, outputs) => exprs = self.required_of(&plan.columns, outputs),
            LogicalOp::Window(_, calls) => {
                let calls = self.required_of(last_outputs(calls.len()), calls);
                exprs.extend(calls.into_iter().flat_map(WindowCall::exprs));
            }
            LogicalOp::Aggregate(aggregation) => {
                exprs.extend(&aggregation.keys);
                let calls = &aggregation.calls;
                for call in self.required_of(last_outputs(calls.len()), calls) {
                    exprs.extend([&call.argument, &call.second_argument].into_iter().flatten());
                    exprs.extend(call.order_by.iter().map(|key| &key.expr).chain(&call.filter));
                }
            }
            LogicalOp::Sort(_, keys) => {
                keys.iter().for_each(|key| self.required.insert(key.column));
            }
            LogicalOp::DistinctOn(_, keys) => keys.iter().for_each(|id| self.required.insert(*id)),
            _ => plan.for_each_expr(&mut |expr| exprs.push(expr)),
        }
        for expr in exprs {
            self.require_expr(expr);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use shardlab_sql::Cluster;

    const SCHEMA: &str = "create table t (id int primary key, a int, b int); \
        create table u (id int primary key, a int, c int); \
        create view z as select id, a as x, b as y from t";

    /// Each query, with the columns of each of its scans.
    const CASES: &[(&str, &str)] = &[
        ("select * from t where a < 0", "t(a)"),
        ("select distinct * from t where a < 0 order by b limit 1", "t(a)"),
        ("select * from t where a < 0 union select * from u where c < 0", "t(a) u(c)"),
        ("select * from t except select * from u", "t(a b id) u(a c id)"),
        ("select * from z where x < 0", "t(a)"),
        ("select 1 from t as r (p, q) where q < 0", "t(a)"),
        ("select 1 from t where t::text = ''", "t(a b id)"),
        ("select * from t natural join u", "t(a id) u(a id)"),
        ("select * from t full join u using (a) where a < 0", "t(a) u(a)"),
        ("select sum(b) from t having count(*) <> 4", "t()"),
        ("select sum(b) from t group by id having min(a) < 0", "t(a id)"),
        ("select * from t where not exists (select * from u where c = b)", "t(b) u(c)"),
        ("select * from t where a in (select c from u)", "t(a) u(c)"),
        ("select 1 from (select distinct a, b from t) d having count(*) > 1", "t(a b)"),
        ("select 1 from (select * from t order by b limit 1) d where a < 0", "t(a b)"),
        ("select 1 from (select * from t union all select * from u) d where b < 0", "t(b) u(c)"),
        ("select 1 from (select b, lag(a) over (order by id) p from t) d where p < 0", "t(a id)"),
        ("select 1 from t, lateral (select c from u where c = b limit 1) d", "t(b) u(c)"),
        ("with w as (select * from t) select * from w where b < 0", "t(b)"),
        ("select * from t where a < 0 limit (select max(c) from u)", "t(a) u(c)"),
        ("select distinct a from t offset (select max(c) from u)", "t(a) u(c)"),
        ("on shard s0 select * from t where a < 0", "t(a)"),
    ];

    #[test]
    fn a_condition_reads_the_columns_that_decide_whether_it_returns_a_row() {
        let mut cluster = Cluster::new(Settings::default());
        cluster.run(SCHEMA).unwrap();
        let catalog = cluster.gateway().catalog().clone();
        let describe = |scan: &TableScan| {
            let columns = Vec::from_iter(scan.columns.iter().cloned());
            format!("{}({})", scan.table.name, columns.join(" "))
        };
        for (sql, expected) in CASES {
            let read_set = ReadSet::of_condition(sql, &catalog).expect(sql);
            let mut scans = Vec::from_iter(read_set.scans.iter().map(describe));
            scans.sort();
            assert_eq!(scans.join(" "), *expected, "{sql}");
        }
        assert!(ReadSet::of_condition("select * from missing", &catalog).is_none());
    }
}
