//! ANALYZE, which samples tables for the planner's histograms and most common values.
//!
//! Each table in turn is scanned with a filter that keeps about `SAMPLE_ROWS` rows. In a table of
//! 300,000 rows, for example, each row is kept with a probability of about 1%. The gateway
//! summarizes the sample, and its heartbeats share the result with the other gateways.

use crate::gateway::SessionContext;
use crate::gateway::dml::plan::{Continuation, with_filter};
use crate::gateway::queries::read::QueryExecution;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::plan::{ColumnId, Expr, Function, PlanExpr};
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{Row, SqlResult, Value};

/// The expected sample size, which is enough to estimate any fraction of a table with a standard
/// error below one percentage point.
const SAMPLE_ROWS: i64 = 3_000;

/// Builds the filter `uniform(row_id, 0, row_count) <= SAMPLE_ROWS`. Its pseudo-random number is
/// seeded by the row ID, so that the sample does not depend on sharding.
fn is_sampled(row_id: ColumnId, row_count: u64) -> PlanExpr {
    let integer = |number| Expr::Literal(Value::Integer(number));
    let args = vec![Expr::Column(row_id), integer(0), integer(row_count as i64)];
    let operands = (Expr::Call(Function::Uniform, args), integer(SAMPLE_ROWS));
    Expr::Compare(Comparison::LessEqual, operands.into())
}

impl SessionContext<'_> {
    /// Analyzes all tables if `names` is empty.
    pub(crate) fn plan_analyze(&self, names: &[Ident]) -> SqlResult<JobState> {
        let catalog = &self.gateway.catalog;
        if names.is_empty() {
            return self.sample_next(catalog.tables.values().cloned().collect());
        }
        let mut tables = Vec::new();
        for name in names.iter().filter(|name| !catalog.views.contains_key(&name.text)) {
            // Statistics describe whole tables, so a partition stands for its root.
            let target = self.resolve_target(name)?;
            tables.push(catalog.table(&target.name).unwrap_or(target));
        }
        self.sample_next(tables)
    }

    /// Starts the scan of the next table, or completes the statement if none remains.
    fn sample_next(&self, mut remaining: Vec<Rc<Table>>) -> SqlResult<JobState> {
        let Some(table) = remaining.pop() else { return Ok(command_complete("ANALYZE")) };
        let row_count =
            shardlab_sql_query::statistics::row_count(&self.gateway.estimates.row_counts, &table);
        let read = self.plan_sample(&table, row_count)?;
        Ok(JobState::Read(read.into(), Continuation::Analyze { table, remaining }))
    }

    /// Plans a scan that keeps about `SAMPLE_ROWS` of the `row_count` rows that it expects to read.
    pub(crate) fn plan_sample(
        &self,
        table: &Rc<Table>,
        row_count: u64,
    ) -> SqlResult<QueryExecution> {
        let mut binder = self.binder();
        let scan = binder.bind_dml_target(table, /* alias */ None, /* from */ &[])?.plan;
        let condition = is_sampled(scan.columns[table.columns.len()], row_count);
        let plan = with_filter(scan, condition);
        let mut read = self.plan_read(plan, &binder.columns, /* is_explain */ false)?;
        // The transaction never sees the sample, so it cannot cause a serialization anomaly.
        read.predicate_locks.clear();
        Ok(read)
    }

    /// Stores the statistics of `sample`, and goes on to the `remaining` tables.
    pub(crate) fn accept_sample(
        &mut self,
        table: &Table,
        sample: &[Row],
        remaining: Vec<Rc<Table>>,
    ) -> SqlResult<JobState> {
        let statistics =
            Rc::make_mut(&mut self.gateway.estimates).sketches.entry(table.name.clone());
        statistics.or_default().analyze(sample, self.gateway.oracle_time);
        self.sample_next(remaining)
    }
}
