//! Sends an UPDATE or DELETE to the shards instead of fetching its rows.
//!
//! In general the gateway reads the rows, locks them and writes them back, in a round trip each.
//! One round trip is enough if each shard can find and write its rows alone. That rules out changes
//! that involve other rows or shards, such as an update of a shard key, a unique key or a foreign
//! key.
//!
//! For example, `UPDATE accounts SET balance = balance + 1 WHERE id = 7` becomes one request to the
//! shard of account 7. Outside a transaction block, that request can commit too.
//!
//! A statement on one shard waits there for any lock that it needs. One that spans shards cannot,
//! because the shards would lock its rows in no fixed order. If it meets a concurrent write, it
//! undoes its work and falls back to locking through the gateway (`row_locks`). A statement on one
//! shard falls back too if that shard cannot handle a concurrent write alone.

use super::plan::Continuation;
use super::row_locks::with_row_locks;
use crate::gateway::queries::read::QueryExecution;
use crate::gateway::state::{JobState, RoutedRequest};
use crate::gateway::{Reply, SessionContext};
use crate::shard::{Modification, ShardRequest, ShardResponse};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::constraints::references;
use shardlab_sql_query::distributed_planner::{DistributedPlan, StageKind};
use shardlab_sql_query::executor::{PhysicalPlan, has_subquery};
use shardlab_sql_query::optimizer::has_volatile_call;
use shardlab_sql_syntax::statement::{ConflictResolution, IndexScope};

/// An UPDATE or DELETE that has been sent to the shards and awaits their responses.
#[derive(Clone, Debug)]
pub(crate) struct Pushdown {
    plan: PushdownPlan,
    /// The transaction's last sequence number before the statement.
    start_seq: u32,
    /// The ordinary read phase, in case the shards cannot finish alone.
    fallback_read: Box<QueryExecution>,
    /// The consumer of the rows of `fallback_read`.
    fallback_next: Continuation,
}

/// The command that carries out a statement, and the shards to send it to.
#[derive(Clone, Debug)]
struct PushdownPlan {
    modification: Rc<Modification>,
    shards: Vec<usize>,
    /// The names of the RETURNING columns.
    returned_columns: Vec<String>,
}

/// A whole query as one fragment, with the shards that must run it.
struct ShardQuery {
    fragment: Rc<PhysicalPlan>,
    shards: Vec<usize>,
}

/// Rewrites a plan to run on the shards alone. That requires a single stage, above which the
/// gateway would at most compute expressions that any shard can compute too.
fn as_shard_query(plan: &DistributedPlan) -> Option<ShardQuery> {
    let [stage] = &plan.stages[..] else { return None };
    let StageKind::Remote { physical_plan, shards, any_shard: false, .. } = &stage.kind else {
        return None;
    };
    let fragment = match &plan.root {
        PhysicalPlan::StageOutput(0) => Rc::clone(physical_plan),
        PhysicalPlan::Project(input, exprs)
            if **input == PhysicalPlan::StageOutput(0)
                && !exprs.iter().any(has_subquery)
                && !exprs.iter().any(has_volatile_call) =>
        {
            PhysicalPlan::Project(Box::new((**physical_plan).clone()), exprs.clone()).into()
        }
        _ => return None,
    };
    (!shards.is_empty()).then(|| ShardQuery { fragment, shards: shards.clone() })
}

/// Whether updating the column can involve other rows or other shards.
fn is_constrained(table: &Table, column: usize) -> bool {
    let mut generated_exprs = table.columns.iter().flat_map(|other| &other.generated);
    let mut cross_row_indexes =
        table.indexes.iter().filter(|index| index.unique || index.scope == IndexScope::Global);
    table.sharding.columns.contains(&column)
        || generated_exprs.any(|expr| references(expr, column))
        || table.foreign_keys.iter().any(|key| key.columns.contains(&column))
        || cross_row_indexes.any(|index| index.references_column(column))
}

impl SessionContext<'_> {
    /// Sends the statement to the shards if it qualifies. Otherwise starts its read phase, followed
    /// by any row locks that it needs.
    pub(crate) fn push_down_or_lock(
        &self,
        read: Box<QueryExecution>,
        next: Continuation,
    ) -> JobState {
        let Some(plan) = self.plan_pushdown(&read, &next) else {
            return with_row_locks(read, next);
        };
        let start_seq = self.session.txn.last_seq;
        Box::new(Pushdown { plan, start_seq, fallback_read: read, fallback_next: next }).send()
    }

    /// `None` if the statement cannot be pushed down.
    fn plan_pushdown(&self, read: &QueryExecution, next: &Continuation) -> Option<PushdownPlan> {
        // `assigned` lists the columns that an UPDATE sets, and is `None` for a DELETE.
        let (table, options, assigned) = match next {
            Continuation::Update { table, positions, options } => {
                // Only the gateway can obtain the values of a sequence.
                let calls_sequences = options.deferred_outputs.is_some();
                if calls_sequences || positions.iter().any(|column| is_constrained(table, *column))
                {
                    return None;
                }
                (table, options, Some(positions.clone()))
            }
            Continuation::Delete(table, options) => {
                // The children of a deleted row, and its index entries, may be on other shards.
                let is_referenced = self.gateway.catalog.referencing(&table.name).next().is_some();
                let has_global_index =
                    table.indexes.iter().any(|index| index.scope == IndexScope::Global);
                if is_referenced || has_global_index {
                    return None;
                }
                (table, options, None)
            }
            _ => return None,
        };
        // A reference table is read on one shard, but must be written on all of them.
        let is_replicated = table.is_reference();
        // Only the gateway knows which rows the other parts of a compound statement have written.
        let is_compound = self.session.txn.compound.is_some();
        // OR IGNORE and OR REPLACE are implemented only at the gateway.
        let resolves_conflicts = options.default_resolution != ConflictResolution::Fail;
        if is_replicated || is_compound || resolves_conflicts {
            return None;
        }
        let ShardQuery { fragment, shards } = as_shard_query(read.distributed_plan())?;
        let txn = &self.session.txn;
        let has_full_rows = assigned.is_some() || options.reads_full_rows;
        // The row ID follows the columns that the fragment reads: all, or only the shard key.
        let row_id_position =
            if has_full_rows { table.columns.len() } else { table.sharding.columns.len() };
        // A RETURNING list that cannot be compiled for the shards is left to the gateway.
        let returning = match &options.returning {
            Some(returning) => Some(returning.compile().ok()?),
            None => None,
        };
        let modification = Modification {
            table: Rc::clone(table),
            fragment,
            row_id_position,
            assigned,
            returning,
            // The SSI certifier needs each row's values before and after the write, its images.
            returns_images: txn.is_certified,
            is_read_committed: txn.is_read_committed(),
            is_single_shard: shards.len() == 1,
            commit: matches!(shards[..], [shard] if txn.can_commit_with_write(shard)),
            interner: self.gateway.row_interner.clone(),
        };
        // A function such as `random()` must run at the gateway, which seeds it.
        let is_volatile = modification.returning.iter().flatten().any(has_volatile_call);
        (!is_volatile).then(|| PushdownPlan {
            modification: Rc::new(modification),
            shards,
            returned_columns: options.returned_columns(),
        })
    }
}

impl Pushdown {
    /// The memory of the plan from which the shards' command was made.
    pub(crate) fn plan_bytes(&self) -> u64 {
        self.fallback_read.distributed_plan().size_bytes
    }

    fn send(self: Box<Self>) -> JobState {
        let requests = self.plan.shards.iter().map(|shard| {
            RoutedRequest::new(*shard, ShardRequest::Modify(Rc::clone(&self.plan.modification)))
        });
        JobState::send(requests.collect(), JobState::Pushdown(self))
    }

    /// Combines the shards' results into the reply, unless one of them calls for a lock wait or for
    /// the fallback.
    pub(crate) fn advance(
        self: Box<Self>,
        cx: &mut SessionContext<'_>,
        responses: Vec<ShardResponse>,
    ) -> JobState {
        let mut receipts = Vec::with_capacity(responses.len());
        for response in responses {
            match response {
                ShardResponse::Receipt(receipt) => receipts.push(receipt),
                // Only a statement on a single shard waits there.
                ShardResponse::Blocked(blockers) => {
                    return cx.wait_for_lock(self.plan.shards[0], blockers, self.send());
                }
                _ => {
                    // The shard has met a concurrent write that it cannot handle alone. Several
                    // shards must undo their work, whereas a single one has locked in order and
                    // written nothing, so its locks can stay.
                    if !self.plan.modification.is_single_shard {
                        cx.roll_back_after(self.start_seq);
                    }
                    return with_row_locks(self.fallback_read, self.fallback_next);
                }
            }
        }
        let count: usize = receipts.iter().map(|receipt| receipt.modified_rows).sum();
        if count > 0 {
            // `certify_writes` takes `None` for an unavailable image, which a receipt never has.
            cx.session.txn.certify_writes(
                &self.plan.modification.table,
                receipts.iter().flat_map(|receipt| &receipt.images).map(Some),
            );
        }
        let mut returned: Vec<_> = receipts.iter().flat_map(|receipt| &receipt.returned).collect();
        // Row ID order makes the result independent of the sharding.
        returned.sort_by_key(|row| row.row_id);
        let command = if self.plan.modification.assigned.is_some() { "UPDATE" } else { "DELETE" };
        JobState::Done(Reply {
            columns: self.plan.returned_columns,
            rows: returned.into_iter().map(|row| Rc::clone(&row.values)).collect(),
            command_tag: format!("{command} {count}"),
            ..Reply::default()
        })
    }
}
