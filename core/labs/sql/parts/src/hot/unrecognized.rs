//! Handles the statements that, according to the part's catalog, do not use its table.
//!
//! `salt` and `copy` must rewrite the statements on their table, because some of its data lies in a
//! *side table*. However, a part learns of a schema change only from the catalog that comes with a
//! later result. Suppose that the salted table `posts` has just been renamed to `articles`. The
//! part would let `insert into report select likes from articles` pass unchanged, and the statement
//! would store counts that lack the increments in the side table.
//!
//! The part therefore first *probes* each table or view that it does not know, with a query that
//! returns no rows. If the probe fails, the statement fails with the same error. Otherwise, the
//! probe's result has brought a catalog that explains the name, and the statement is classified
//! again.
//!
//! A known name can change its meaning too, as when CREATE OR REPLACE VIEW makes a view read
//! `posts`. No probe is sent for such a name, so the part finds out only from the catalog in the
//! statement's own result. A query that has read the salted counter is then routed again, so it
//! is repeated in its rewritten form or refused. Like any retry, that calls a function such as
//! `nextval` once more. A write has already taken effect, so the part can only raise an alert.
//!
//! The module `job` explains how these statements are run.

use super::Mode;
use super::event::HotEvent;
use super::job::Job;
use super::router::{Owner, Router};
use super::statement::Access;
use crate::shape::identifier;
use crate::usage::Relations;
use crate::{Call, PartContext, PartResult, Sql};
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::statement::Statement;

/// A query without any effect for each relation that the catalog lacks.
fn probes(relations: &Relations<'_>, catalog: &Catalog) -> Vec<Sql> {
    let mut probes = Vec::new();
    for &name in &relations.stored {
        if catalog.table(name).is_none() && !catalog.views.contains_key(name) {
            probes.push(format!("select 1 from {} where false", identifier(name)).into());
        }
    }
    probes
}

impl Router {
    /// Runs the call as a job, after probing its unknown relations. A call that uses no relation at
    /// all is returned instead.
    pub(super) fn on_unrecognized(
        &mut self,
        call: Call,
        catalog: &Catalog,
        cx: &mut PartContext<'_>,
    ) -> Option<Call> {
        let sql = call.sql.clone();
        let relations = sql.statement().map_or_default(Relations::of);
        if relations.used.is_empty() {
            return Some(call);
        }
        let probes = probes(&relations, catalog);
        if probes.is_empty() {
            self.start_job(Job::new(Owner::Unrecognized(call), vec![sql.clone()]), cx);
        } else {
            let mut job = Job::new(Owner::Probe(call), probes);
            // A probe returns no rows by design.
            job.stops_without_rows = false;
            self.start_job(job, cx);
        }
        None
    }

    /// Routes the call under the catalog that its probes have brought.
    pub(super) fn finish_probe(
        &mut self,
        call: Call,
        result: PartResult,
        cx: &mut PartContext<'_>,
    ) {
        let sql = call.sql.clone();
        if result.is_err() {
            cx.respond(&call, result);
        } else if let Some(table) = self.table()
            && let Some(catalog) = self.catalog.clone()
            && let Some(access) = Access::of(&sql, &table, &catalog)
        {
            self.count(&access, &table, cx);
            self.intercept(call, &access, cx);
        } else {
            self.start_job(Job::new(Owner::Unrecognized(call), vec![sql.clone()]), cx);
        }
    }

    /// Examines the statement again, under the catalog that came with its result.
    pub(super) fn finish_unrecognized(
        &mut self,
        call: Call,
        result: PartResult,
        cx: &mut PartContext<'_>,
    ) {
        let sql = call.sql.clone();
        // Unlike `finish_probe`, which also feeds the detector, this matters only once there is a
        // side table to bypass.
        if let Some(tables) = self.tables.clone()
            && let Some(catalog) = self.catalog.clone()
            && let Some(access) = Access::of(&sql, &tables.base, &catalog)
        {
            let uses_counter = self.counter_used_by(&access).is_some();
            let is_query = matches!(sql.statement(), Some(Statement::Query(query)) if !query.has_writing_cte());
            // Only a query is safe to repeat, and not if its error has aborted a transaction block.
            // Taking its row locks again does no harm.
            let can_repeat = is_query && (result.is_ok() || !call.in_block);
            if uses_counter && can_repeat {
                return self.intercept(call, &access, cx);
            }
            let changes_existing_rows = access.is_write() && !access.only_inserts();
            if result.is_ok() && (uses_counter || changes_existing_rows) {
                if self.spec.mode == Mode::Salt {
                    cx.trace(HotEvent::Unchecked { missed_sub_keys: uses_counter });
                }
                let side = &tables.side.name;
                cx.report_error(format!("a statement raced a schema change and bypassed {side}"));
            }
        }
        cx.respond(&call, result);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cte_hides_a_table_only_within_its_scope() {
        for (text, expected) in [
            ("with t as (select 1) select * from t", 0),
            ("with t as (select 1), u as (select * from t) select * from u", 0),
            ("with recursive t as (select 1 union select * from t) select * from t", 0),
            ("with t as (select 1) select * from (with t as (select * from t) select 1) s", 0),
            ("with u as (select * from t), t as (select 1) select * from u", 1),
            ("select * from (with t as (select 1) select * from t) s, t", 1),
            ("with t as (select 1) delete from t", 1),
            ("with t as (select 1) insert into report select * from t", 1),
            ("insert into report with t as (select likes from t) select likes from t", 2),
        ] {
            let sql = Sql::from(text);
            let relations = Relations::of(sql.statement().expect(text));
            assert_eq!(probes(&relations, &Catalog::default()).len(), expected, "{text}");
        }
    }
}
