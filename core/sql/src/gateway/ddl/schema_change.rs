//! Schema changes: transactions on all shards that commit at the metadata service.
//!
//! The catalog and the tables on every shard must change together, and no transaction may go on
//! using the old definitions. A change first takes the cluster-wide schema lock and is planned. It
//! then *drains* the cluster, which means waiting until no other transaction is running, and
//! *fences* the shards, so that they reject any straggler that began earlier. Finally it stages its
//! steps on the shards and commits the new catalog, which decides the outcome.
//!
//! For example, `DROP TABLE t` waits for an open transaction that is reading `t`, and then stages
//! the drop on each shard. If the gateway crashes before the catalog is committed, the staged steps
//! never take effect and `t` remains on all shards.

use crate::gateway::reply::command_complete;
use crate::gateway::state::{JobState, RoutedRequest, ShardRequests};
use crate::gateway::transactions::transaction::TxnStatus;
use crate::gateway::{Gateway, Responses, SessionContext};
use crate::metadata::MetadataRequest;
use crate::shard::{SchemaOp, ShardRequest};
use crate::txn::restart_error;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::SqlResult;

/// The phases of a schema change, in order. A boxed `JobState` is the state to enter afterwards.
#[derive(Clone, Debug)]
pub(crate) enum SchemaPhase {
    /// Requests the schema lock. The statement is planned only once the lock is held.
    Lock(Rc<Statement>),
    /// Plans the statement if the lock was granted, and otherwise starts over after a pause.
    AwaitLock(Rc<Statement>),
    /// Asks the metadata service whether all other transactions have ended.
    Drain(Box<JobState>),
    /// Fences the shards if the drain is complete, and otherwise asks again after a pause.
    AwaitDrain(Box<JobState>),
    /// A transaction whose gateway lost its lease is not drained, and may commit until the fence is
    /// in place. The change therefore reads at a timestamp issued after the fence.
    AwaitSnapshot(Box<JobState>),
    /// Sends each shard its steps, which take effect only if the new catalog is committed.
    Stage(Rc<Catalog>, SchemaOps, Box<JobState>),
    /// Asks the metadata service to install the new catalog. This is the commit point.
    Commit(Rc<Catalog>, Box<JobState>),
    /// Ends the transaction, and tells the shards in the background to apply their steps.
    Committed(Box<JobState>),
}

/// The steps that the shards must take for a schema change.
#[derive(Clone, Debug)]
pub(crate) struct SchemaOps {
    pub(crate) by_shard: Vec<Vec<SchemaOp>>,
}

impl SchemaOps {
    pub(crate) fn new(shards: usize) -> Self {
        Self { by_shard: vec![Vec::new(); shards] }
    }

    pub(crate) fn push_to_all(&mut self, op: &SchemaOp) {
        self.by_shard.iter_mut().for_each(|ops| ops.push(op.clone()));
    }
}

pub(crate) fn to_all_shards(shards: usize, request: &ShardRequest) -> ShardRequests {
    (0..shards).map(|shard| RoutedRequest::new(shard, request.clone())).collect()
}

impl Gateway {
    /// Builds a change whose steps are the same on every shard.
    pub(crate) fn schema_ops(&self, ops: impl IntoIterator<Item = SchemaOp>) -> SchemaOps {
        SchemaOps { by_shard: vec![ops.into_iter().collect(); self.settings.shards] }
    }

    /// Commits the caller's modifications of `self.catalog` together with `ops`.
    pub(crate) fn change_schema(&mut self, ops: SchemaOps, command_tag: &str) -> JobState {
        self.change_schema_then(ops, command_complete(command_tag))
    }

    /// Like `change_schema`, but enters `next` after the commit. The modified catalog moves into
    /// the returned state, and `self.catalog` reverts to the committed one in the meantime.
    pub(super) fn change_schema_then(&mut self, ops: SchemaOps, next: JobState) -> JobState {
        let catalog = core::mem::replace(&mut self.catalog, (*self.committed_catalog).clone());
        JobState::Schema(SchemaPhase::Stage(Rc::new(catalog), ops, Box::new(next)))
    }
}

impl SessionContext<'_> {
    /// Takes one step of the protocol. `input` holds the responses that `phase` awaits, if any.
    pub(crate) fn advance_schema_change(
        &mut self,
        phase: SchemaPhase,
        input: &Responses,
    ) -> SqlResult<JobState> {
        let (id, txn) = (self.txn_id(), &mut self.session.txn);
        Ok(match phase {
            SchemaPhase::Lock(statement) => {
                txn.is_schema_change = true;
                JobState::ask(
                    MetadataRequest::LockSchema(id),
                    JobState::Schema(SchemaPhase::AwaitLock(statement)),
                )
            }
            SchemaPhase::AwaitLock(statement) if input.must_retry() => {
                // The lock's holder waits for all open transactions, so this one must end.
                self.abort_txn();
                JobState::Sleep(Box::new(JobState::Start(statement)))
            }
            SchemaPhase::AwaitLock(statement) => self.plan_schema_change(&statement)?,
            SchemaPhase::Drain(next) => {
                // A fresh report spares the drain a wait for this gateway's next heartbeat.
                let report = MetadataRequest::Heartbeat(Rc::new(self.report()));
                self.session.txn.notifications.push(report);
                JobState::ask(
                    MetadataRequest::Drain(id),
                    JobState::Schema(SchemaPhase::AwaitDrain(next)),
                )
            }
            SchemaPhase::AwaitDrain(next) if input.must_retry() => {
                JobState::Sleep(Box::new(JobState::Schema(SchemaPhase::Drain(next))))
            }
            SchemaPhase::AwaitDrain(next) => {
                txn.set_snapshot(input.timestamp()?);
                JobState::send(
                    to_all_shards(self.gateway.settings.shards, &ShardRequest::Fence(txn.snapshot)),
                    JobState::ask(
                        MetadataRequest::Timestamp,
                        JobState::Schema(SchemaPhase::AwaitSnapshot(next)),
                    ),
                )
            }
            SchemaPhase::AwaitSnapshot(next) => {
                let snapshot = input.timestamp()?;
                // A new controller does not know of the drain, and may have begun transactions.
                if snapshot.term != txn.snapshot.term {
                    return Err(restart_error(
                        "the controller failed over during the schema change",
                    ));
                }
                txn.set_snapshot(snapshot);
                self.session.trace.snapshot = Some(snapshot);
                *next
            }
            SchemaPhase::Stage(mut catalog, ops, next) => {
                let version = txn.snapshot;
                Rc::make_mut(&mut catalog).set_version(version);
                let requests = ops.by_shard.into_iter().enumerate().map(|(shard, ops)| {
                    RoutedRequest::new(shard, ShardRequest::StageSchema { version, ops })
                });
                JobState::send(
                    requests.collect(),
                    JobState::Schema(SchemaPhase::Commit(catalog, next)),
                )
            }
            SchemaPhase::Commit(catalog, next) => {
                txn.status = TxnStatus::InDoubt;
                // Give back the unused values of altered sequences while their old definitions
                // still apply.
                let releases = self.gateway.release_values(&catalog);
                self.session.txn.notifications.extend(releases);
                JobState::ask(
                    MetadataRequest::CommitSchema { txn: id, catalog },
                    JobState::Schema(SchemaPhase::Committed(next)),
                )
            }
            SchemaPhase::Committed(next) => {
                self.finish_commit(self.session.txn.snapshot);
                *next
            }
        })
    }

    fn plan_schema_change(&mut self, statement: &Statement) -> SqlResult<JobState> {
        self.session.trace.txn = self.session.txn.id;
        Ok(match self.plan_statement(statement)? {
            // The statement changes nothing, as with IF NOT EXISTS, so only the lock must go.
            no_op @ JobState::Done(_) => {
                self.abort_txn();
                no_op
            }
            // Resharding copies its rows first, and drains only for the cut-over.
            reshard @ JobState::Reshard(_) => reshard,
            next => JobState::Schema(SchemaPhase::Drain(Box::new(next))),
        })
    }
}
