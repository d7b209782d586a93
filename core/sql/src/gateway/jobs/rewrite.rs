//! Runs the DDL statements that need all rows of a table at once, while that table is held back.
//!
//! Changing a column's type gives every row a new value, and old and new rows cannot be mixed. The
//! job therefore holds the table, reads it page by page, has the planner convert the rows, and
//! stages the result. For example, `ALTER TABLE t ALTER n TYPE text` delays the statements on `t`
//! for as long as that takes, and no others. CREATE TABLE AS works in the same way, but has nothing
//! to hold.
//!
//! **Invariant:** a rewrite reads only tables that it holds, or it could replace a row that a
//! client has changed since. The planner may ask for a table only after it has seen the rows of
//! another, as ATTACH PARTITION does for the parent. The job then starts over with a wider hold.
//!
//! All of this is one step. After a crash, the hold ends and the table is written to again, so the
//! next gateway must start from the first row.

use super::steps::StepEnd;
use super::{Awaited, JobRunner, Plan};
use crate::gateway::SessionContext;
use crate::gateway::dml::plan::Continuation;
use crate::gateway::state::JobState;
use crate::metadata::{JobPhase, ScanPurpose, StepRequest};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::storage::row_id;
use shardlab_sql_query::table_version::TableId;
use shardlab_sql_syntax::ast::Query;
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Row, SqlResult, SqlState};

impl JobRunner {
    /// Chooses the next action of a rewrite that has its hold.
    pub(super) fn rewrite(
        &mut self,
        cx: &mut SessionContext<'_>,
        plan: &Plan,
    ) -> SqlResult<JobState> {
        self.progress.phase = JobPhase::Rewrite;
        if let Some(complete) = self.step.rewrite.clone() {
            return Ok(self.publish(cx, &complete, JobPhase::Succeeded));
        }
        if self.progress.is_scanning() {
            return Ok(self.read_pages(plan));
        }
        // Sort by row ID, so that the result does not depend on the sharding.
        self.step.inputs.tables.values_mut().for_each(|rows| rows.sort_by_key(row_id));
        // The planner reports which rows it still lacks. The job fetches those and plans again,
        // until nothing is missing.
        let attempt = self.plan_statement(cx, &self.step.inputs)?;
        if let Some(query) = &attempt.edit.unread_query {
            cx.session.statement_catalog = Some(Rc::clone(&attempt.base));
            // The job may have waited for other jobs, whose results the query must see.
            cx.session.txn.set_snapshot(cx.gateway.oracle_time);
            cx.session.trace.snapshot = Some(cx.session.txn.snapshot);
            cx.session.trace.catalog_version = attempt.base.version;
            let read = cx.plan_source_query(query, Continuation::FillTable)?;
            cx.check_scatter(&Statement::Query(Query::clone(query)))?;
            return Ok(read);
        }
        let needed = attempt.edit.unread.iter().map(|table| table.created_at);
        let unheld: Vec<TableId> = needed.filter(|table| !plan.holds(*table)).collect();
        if !unheld.is_empty() {
            self.further_inputs.extend(unheld);
            return Ok(self.repeat_step(cx, StepEnd::Saved));
        }
        if let Some(table) = attempt.edit.unread.first() {
            self.step.inputs.tables.insert(table.created_at, Vec::new());
            self.start_scan(cx, table, &ScanPurpose::Read);
        } else {
            self.step.rewrite = Some(Rc::new(attempt));
        }
        Ok(JobState::RunJob(Awaited::Nothing))
    }

    /// Adds rows to the table that is being read. Reporting the progress also lets the job learn of
    /// a cancellation or a new throttle.
    pub(super) fn collect_rows(
        &mut self,
        cx: &mut SessionContext<'_>,
        plan: &Plan,
        rows: Vec<Row>,
    ) -> SqlResult<JobState> {
        cx.session.memory.charge_rows(&rows)?;
        let is_first_page = self.step.inputs.tables.values().all(Vec::is_empty);
        let table = self.progress.scans.last().and_then(|scan| plan.base.tables.get(&scan.table));
        self.step
            .inputs
            .tables
            .entry(table.ok_or_else(protocol_error)?.created_at)
            .or_default()
            .extend(rows);
        if !self.progress.is_scanning() {
            return Ok(JobState::RunJob(Awaited::Nothing));
        }
        // Adding a NOT NULL column without a default is a common mistake, which any row reveals.
        // Failing at once spares the table a long hold. Other errors may be due to the missing rows.
        if is_first_page
            && let Err(error) = self.plan_statement(cx, &self.step.inputs)
            && error.state == SqlState::NotNullViolation
        {
            return Err(error);
        }
        Ok(cx.ask_for_step(StepRequest::Report(Rc::new(self.progress.clone())), Awaited::Record))
    }
}
