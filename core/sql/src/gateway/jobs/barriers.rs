//! The two ways in which a job waits for other transactions.
//!
//! Before it publishes a version, a job *retires* those below the current one by waiting for their
//! leases to end. An online job then also fences the shards (see `shard::schema`). This delays
//! nobody, since new transactions use the current version. A change that clients can see also waits
//! for the transactions that were using the table when it began, so that a column does not vanish
//! under one that PostgreSQL would have let finish.
//!
//! A rewrite or a cut-over then places a *hold* (see `shard::holds`), and waits for the
//! transactions that got in before it. The hold *admits* those, which means that shards let their
//! requests through. It also admits the transactions for whose locks they wait. For example, T1 has
//! written a key that moves and waits for T2, which now wants a moving key too. Unless T2 is
//! admitted, T2 waits for the job, the job for T1, and T1 for T2.
//!
//! An idle transaction could keep a hold in place for long, so the job gives it up after a timeout,
//! waits without a hold, and tries again. The timeout doubles each time, so that overlapping long
//! transactions cannot starve the job.

use super::steps::StepEnd;
use super::{Awaited, JobRunner, Plan, poll_again};
use crate::gateway::state::{JobState, to_shards};
use crate::gateway::{Responses, SessionContext};
use crate::metadata::{Lease, LeaseQuery, MetadataRequest, MetadataResponse, StepRequest};
use crate::shard::{Hold, ShardRequest, ShardResponse};
use crate::txn::{Timestamp, TxnId};
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql_query::table_version::TableId;
use shardlab_sql_value::SqlResult;

/// What a runner remembers of its waits from one step to the next.
#[derive(Clone, Debug, Default)]
pub(super) struct Barriers {
    /// For each table, the version below which the job has already retired all others.
    retired_before: Vec<Lease>,
    /// The transactions below this ID were open when the job began to wait.
    users_before: Option<TxnId>,
    /// The number of holds that have timed out. Each one doubles the next timeout.
    hold_timeouts: u32,
    /// The transactions for which the job is waiting, as far as it knows them.
    pub(super) awaited: BTreeSet<TxnId>,
}

/// The progress of a step's hold.
#[derive(Clone, Debug, Default)]
pub(super) struct HoldState {
    /// The hold has been sent to the shards.
    pub(super) is_placed: bool,
    /// The moment at which all the shards concerned had first acknowledged the hold.
    since: Option<HoldStart>,
    admitted: BTreeSet<TxnId>,
    /// Nobody else uses what is held, or is admitted to it.
    is_exclusive: bool,
}

#[derive(Clone, Copy, Debug)]
struct HoldStart {
    time: Time,
    timestamp: Timestamp,
}

/// The responses for which a barrier is waiting.
#[derive(Clone, Debug)]
pub(crate) enum BarrierResponse {
    /// The metadata service says whether anyone still leases a version below these.
    Leases(Vec<Lease>),
    /// The shards confirm that they refuse the versions below these, or name their users.
    Fences(Vec<Lease>),
    /// The shards have placed the hold, and name the transactions with locks or intents under it.
    Holds,
    /// The transactions that keep the hold from being exclusive.
    Blockers,
    /// A timestamp after the commits of all transactions that were awaited.
    Snapshot,
}

fn await_barrier(response: BarrierResponse) -> JobState {
    JobState::RunJob(Awaited::Barrier(response))
}

fn ask_leases(
    cx: &mut SessionContext<'_>,
    query: LeaseQuery,
    response: BarrierResponse,
) -> JobState {
    // A fresh report spares the job a wait for this gateway's next heartbeat.
    let report = MetadataRequest::Heartbeat(Rc::new(cx.report()));
    cx.session.txn.notifications.push(report);
    cx.ask_for_step(StepRequest::AwaitLeases(query), Awaited::Barrier(response))
}

/// The transactions that the shards or the metadata service have named. `None` if the job need not
/// wait.
fn awaited_txns(input: &Responses) -> Option<BTreeSet<TxnId>> {
    if let Some(MetadataResponse::Awaited(txns)) = input.answer() {
        return Some(txns.clone());
    }
    let mut txns = BTreeSet::new();
    for response in &input.shards {
        if let ShardResponse::Blocked(blockers) = response {
            txns.extend(blockers.iter().map(|blocker| blocker.id));
        }
    }
    (!txns.is_empty()).then_some(txns)
}

/// The shards that store any of the tables before the change.
fn shards_storing(plan: &Plan, tables: impl Iterator<Item = TableId>) -> BTreeSet<usize> {
    let tables = tables.filter_map(|id| plan.base.table_by_id(id));
    tables.flat_map(|table| table.stored_on(plan.base.layout.shard_count())).collect()
}

impl JobRunner {
    /// The state that waits until only the current versions of the job's tables are in use, or
    /// `None` if that is known already. The step has a fresh snapshot afterwards.
    pub(crate) fn retire_old_versions(
        &mut self,
        cx: &mut SessionContext<'_>,
        plan: &Plan,
    ) -> Option<JobState> {
        let tables = self.job.object_names().filter_map(|name| plan.base.tables.get(name));
        let mut current: Vec<Lease> = tables.map(|table| Lease::on(table)).collect();
        let is_online = plan.online.is_some();
        if !is_online {
            // A rewrite also locks the tables that it only reads, but need not wait for their
            // users.
            current.retain(|lease| plan.changes.iter().any(|change| change.id == lease.table));
        }
        let are_first_versions = current.iter().all(|lease| lease.version == 1);
        let skips_wait =
            is_online && (are_first_versions || cx.gateway.settings.bugs.allow_three_versions);
        if skips_wait || current == self.barriers.retired_before {
            return None;
        }
        if !is_online {
            self.barriers.users_before.get_or_insert(cx.gateway.oracle_time);
        }
        // A rollback changes nothing that clients can see, so it does not wait for them.
        let users_before = self
            .barriers
            .users_before
            .filter(|_| self.progress.error.is_none())
            .unwrap_or(TxnId::ZERO);
        let query = LeaseQuery {
            current: current.clone(),
            users_before,
            reported_after: users_before,
            ..LeaseQuery::default()
        };
        Some(ask_leases(cx, query, BarrierResponse::Leases(current)))
    }

    /// Makes an online job wait for the present users of its tables, as other jobs do from the
    /// start. `None` if it has done so already.
    pub(super) fn await_users(
        &mut self,
        cx: &mut SessionContext<'_>,
        plan: &Plan,
    ) -> Option<JobState> {
        if self.barriers.users_before.is_none() {
            self.barriers =
                Barriers { users_before: Some(cx.gateway.oracle_time), ..Barriers::default() };
        }
        self.retire_old_versions(cx, plan)
    }

    /// The state that works towards an exclusive hold, or `None` if the step has it or needs none.
    pub(crate) fn hold(&mut self, plan: &Plan) -> Option<JobState> {
        if self.step.hold.is_exclusive {
            return None;
        }
        let hold = Hold { admitted: self.step.hold.admitted.clone(), ..plan.hold.clone()? };
        self.step.hold.is_placed = true;
        let mut shards = shards_storing(plan, hold.tables.iter().chain(&hold.rekeyed).copied());
        shards.extend(hold.moving.iter().flat_map(|relocation| &relocation.donors));
        let requests = to_shards(shards, &ShardRequest::Hold(Rc::new(hold)));
        Some(JobState::send(requests, await_barrier(BarrierResponse::Holds)))
    }

    pub(super) fn on_barrier(
        &mut self,
        cx: &mut SessionContext<'_>,
        response: BarrierResponse,
        input: &Responses,
    ) -> SqlResult<JobState> {
        let (plan, awaited) = (self.current_plan()?, awaited_txns(input));
        if awaited.is_some() || matches!(response, BarrierResponse::Snapshot) {
            self.barriers.awaited = awaited.clone().unwrap_or_default();
        }
        Ok(match response {
            BarrierResponse::Leases(_) | BarrierResponse::Fences(_) if awaited.is_some() => {
                poll_again()
            }
            BarrierResponse::Leases(current) => {
                // An online job needs the fence for correctness, because shards still accept its
                // table's older plans. A job that is about to hold a table uses the fence only to
                // check that the shards are up, since a dead one would prolong the hold. A
                // resharding learns that when it compares checksums.
                let needs_fence =
                    plan.online.is_some() || (plan.hold.is_some() && plan.edit.movement.is_none());
                let shards = shards_storing(
                    &plan,
                    current.iter().filter(|_| needs_fence).map(|lease| lease.table),
                );
                let requests = to_shards(shards, &ShardRequest::Fence(current.clone()));
                JobState::send(requests, await_barrier(BarrierResponse::Fences(current)))
            }
            BarrierResponse::Fences(current) => {
                self.barriers.retired_before = current;
                JobState::ask(MetadataRequest::Timestamp, await_barrier(BarrierResponse::Snapshot))
            }
            BarrierResponse::Holds => self.ask_for_blockers(cx, &plan, awaited.unwrap_or_default()),
            BarrierResponse::Blockers => self.on_blockers(cx, awaited),
            BarrierResponse::Snapshot => {
                cx.session.txn.set_snapshot(input.timestamp()?);
                JobState::RunJob(Awaited::Nothing)
            }
        })
    }

    /// Asks the metadata service which transactions keep the hold from being exclusive. The shards
    /// have named the `writers`, but keep no record of readers. The service finds those from their
    /// leases, and adds the transactions for whose locks any of them wait.
    fn ask_for_blockers(
        &mut self,
        cx: &mut SessionContext<'_>,
        plan: &Plan,
        writers: BTreeSet<TxnId>,
    ) -> JobState {
        let now = HoldStart { time: cx.gateway.wall_clock, timestamp: cx.gateway.oracle_time };
        let held = plan
            .hold
            .iter()
            .flat_map(|hold| hold.tables.iter().chain(&hold.rekeyed))
            .filter_map(|id| plan.base.table_by_id(*id));
        let query = LeaseQuery {
            current: held.map(|table| Lease::on(table)).collect(),
            users_before: TxnId::MAX,
            is_holding: true,
            only_snapshot_users: plan.edit.movement.is_some(),
            reported_after: self.step.hold.since.get_or_insert(now).timestamp,
            blockers: writers.into_iter().collect(),
        };
        ask_leases(cx, query, BarrierResponse::Blockers)
    }

    fn on_blockers(
        &mut self,
        cx: &mut SessionContext<'_>,
        blockers: Option<BTreeSet<TxnId>>,
    ) -> JobState {
        let (hold, next) = (&mut self.step.hold, JobState::RunJob(Awaited::Nothing));
        let Some(blockers) = blockers else {
            // The shards would still let in a request from a transaction that was admitted earlier.
            // The hold is therefore exclusive only if it admitted nobody. Otherwise the job places
            // it again with an empty list, and repeats the check.
            hold.is_exclusive = core::mem::take(&mut hold.admitted).is_empty();
            self.barriers.awaited.clear();
            cx.session.txn.set_snapshot(cx.gateway.oracle_time);
            return next;
        };
        let timeout = cx
            .gateway
            .job_settings
            .hold_timeout
            .0
            .saturating_mul(2_u64.saturating_pow(self.barriers.hold_timeouts));
        // The wall clock may jump either way, which at worst ends the hold early.
        if hold.since.is_some_and(|since| cx.gateway.wall_clock.0.abs_diff(since.time.0) >= timeout)
        {
            self.barriers = Barriers {
                hold_timeouts: self.barriers.hold_timeouts.saturating_add(1),
                ..Barriers::default()
            };
            return self.repeat_step(cx, StepEnd::Postponed);
        }
        let has_news = !blockers.is_subset(&hold.admitted);
        hold.admitted = blockers;
        if has_news { next } else { JobState::Sleep(Box::new(next)) }
    }
}
