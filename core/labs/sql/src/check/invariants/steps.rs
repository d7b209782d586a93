//! Follows the steps of schema jobs, until they publish a catalog or end without one.
//!
//! To check a new catalog, the history needs the statement behind it and the rows that were staged
//! for it. Neither comes with the catalog. The statement is in the job's record, which drops it
//! when the job ends, and the rows reach the shards in several rounds. Jobs also run side by side,
//! so both are collected under the ID of the step's transaction.
//!
//! For example, steps 10 and 12 stage rewrites of two tables. The metadata then says that step 12
//! has published version 15, so only its rows are compared with the history.

use super::schema_change::SchemaChange;
use crate::system::message::ShardCall;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_sql::metadata::{JobPhase, Metadata};
use shardlab_sql::shard::ShardRequest;
use shardlab_sql::txn::TxnId;

/// The changes that the current steps of all jobs may yet publish.
#[derive(Clone, Debug, Default)]
pub(super) struct OpenSteps {
    changes: BTreeMap<TxnId, Rc<SchemaChange>>,
    /// The latest step that a job's record has named. The record of a later one is still to come.
    latest: TxnId,
}

impl OpenSteps {
    /// Collects the rows that `call` stages, if it stages any.
    pub(super) fn on_call(&mut self, call: &ShardCall) {
        let ShardRequest::StageSchema(ops) = &call.request else { return };
        let change = Rc::make_mut(self.changes.entry(call.context.txn.id).or_default());
        change.settings = call.context.settings;
        change.stage(ops);
    }

    /// Removes the change that has published the catalog of `metadata`.
    pub(super) fn take_published(&mut self, metadata: &Metadata) -> Rc<SchemaChange> {
        let mut publications = metadata.publications().iter();
        let latest = publications.find(|(_, version)| **version == metadata.catalog.version);
        let mut change = latest.and_then(|(step, _)| self.changes.remove(step)).unwrap_or_default();
        // Only a job's last publication changes columns or rows. Earlier ones, and a rollback,
        // concern the indexes and constraints that are under construction.
        let job = metadata.jobs().chain(metadata.ended_jobs()).find(|job| job.id == change.job);
        if job.is_some_and(|job| job.progress.phase != JobPhase::Succeeded) {
            Rc::make_mut(&mut change).statement = None;
        }
        change
    }

    /// Notes the steps that have begun, and forgets those that have ended.
    pub(super) fn follow_jobs(&mut self, metadata: &Metadata) {
        for job in metadata.jobs() {
            let Some(step) = job.step else { continue };
            self.latest = self.latest.max(step);
            let change = self.changes.entry(step).or_default();
            if change.client.is_none() {
                let change = Rc::make_mut(change);
                change.client = Some(Rc::clone(&job.client));
                change.job = job.id;
                change.statement.clone_from(&job.statement);
            }
        }
        self.changes.retain(|step, _| {
            *step > self.latest || metadata.jobs().any(|job| job.step == Some(*step))
        });
    }
}
