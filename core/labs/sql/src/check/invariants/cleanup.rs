//! Checks that locks, prepared transactions, jobs and migrations do not stay behind (`cleaned-up`).
//!
//! A busy database always holds some locks, so a lock in the final state proves nothing by itself.
//! The checker notes when each piece of work last made progress, and sorts what is unfinished at
//! the end of the run into three classes:
//!
//! - Work that made progress in the last `ACTIVE_TICKS` was merely cut short, and is no violation.
//! - Work is a leftover if its client has left it open, or if it has stood still for longer than
//!   the database needs to detect and resolve an abandoned transaction.
//! - Anything else might still have been cleaned up, which leaves the invariant untested.
//!
//! For example, the locks of a gateway that crashed 100 ms before the end are in the third class,
//! because its lease has not expired yet. Five seconds later they are leftovers.
//!
//! Slow work can stand still for just as long, for instance behind a disk that takes seconds to
//! sync. Before it reports such work, the checker therefore lets a copy of the cluster run on for
//! up to a minute (`lookahead`). Whatever ends in the copy belongs to the third class. So does work
//! that is visibly waiting for something that ends by itself, such as a throttle or a backup,
//! because that can take longer.
//!
//! A long run is also assessed at each periodic audit. It needs no lookahead, because it can wait:
//! work is a leftover once it has stood still for that minute, and until it ends after all.
//!
//! Two further cases leave the invariant untested. If the controllers did not execute an operator's
//! command, its migration never began and so had nothing to leave behind. If a replica has yet to
//! move to another machine, the checker cannot tell whether it is stuck, because the logs do not
//! show how its copy advances.

use super::final_state::FinalState;
use super::lookahead::{LOOKAHEAD_TIME, stuck_work};
use super::prepared::PreparedChecker;
use super::unfinished::{
    Unfinished, Work, metadata_work, unfinished_replica_moves, unfinished_work,
};
use super::{Violations, latest_request};
use crate::system::config::ClusterConfig;
use crate::system::event::{NO_CONTROLLER, StatementResult};
use crate::system::service::{AppliedCall, LogOutput, SqlService};
use crate::{Process, SqlEvent};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::ClusterView;
use shardlab_sharding::app::ApplyResult;
use shardlab_sharding::configuration::{CONTROLLER, ConfigChange, Configuration, ShardId};
use shardlab_sharding::controller::ControllerCommand;
use shardlab_sharding::display::controller_command;
use shardlab_sharding::message::ShardingEvent;
use shardlab_sql::gateway::{Gateway as Engine, JobSummary};
use shardlab_sql::metadata::{JobId, Metadata};
use shardlab_sql::shard::ShardRequest;
use shardlab_sql::txn::{TxnId, TxnRef};

/// Work counts as advancing for this many ticks after its latest progress.
pub(super) const ACTIVE_TICKS: u64 = 3;

/// The longest pause of a throttled job, which scans at least one row in a second.
const MAX_THROTTLE_PAUSE: Duration = Duration::seconds(1);

/// The most unexecuted commands that are followed individually.
const MAX_PENDING_COMMANDS: usize = 32;
/// Processed commands are dropped beyond this number, well before the controller forgets their IDs.
const MAX_TRACKED_COMMANDS: usize = 256;

/// What the final state shows about `cleaned-up`.
#[derive(Clone, Debug, Default)]
pub(super) struct Cleanup {
    pub(super) leftovers: Violations,
    /// Unfinished work that was neither advancing nor overdue.
    pub(super) doubtful: Vec<String>,
    /// The amount of unfinished work that was advancing.
    pub(super) in_progress: u64,
    /// A description of each command that the controllers neither executed nor rejected.
    pub(super) lost_commands: Vec<String>,
}

/// The state of a piece of unfinished work at the end of the run, before the lookahead.
enum WorkStatus {
    /// Only a client could end the work, and its script has ended. The work is a leftover.
    LeftOpen,
    /// The work has stood still for longer than `cleanup_time`. The lookahead decides its class.
    Overdue,
    /// The work has made progress within `ACTIVE_TICKS`, and nothing has disturbed it since.
    Advancing,
    /// The work might still have been cleaned up.
    Doubtful,
}

/// The state of a scripted client.
#[derive(Clone, Copy, Debug, Default)]
struct Script {
    is_running: bool,
    /// The transaction of the open block, unless the latest statement failed.
    open_txn: Option<TxnId>,
    /// The transaction of the open block, if the latest statement failed. The gateway aborts it,
    /// except for the work before a savepoint.
    failed_txn: Option<TxnId>,
}

/// The latest known state of an unfinished schema job.
#[derive(Clone, Copy, Debug, Default)]
struct JobStatus {
    summary: JobSummary,
    is_queued: bool,
}

/// Follows the progress of all work during the run.
#[derive(Clone, Debug, Default)]
pub(super) struct CleanupChecker {
    /// When each piece of work last made progress.
    progress: BTreeMap<Work, Time>,
    jobs: BTreeMap<JobId, JobStatus>,
    /// When a resharding was last known to be unfinished, or ended.
    resharded_at: Time,
    /// The latest step of a resharding. Shards keep unused copies until older transactions end.
    resharding_step: TxnId,
    scripts: BTreeMap<Rc<str>, Script>,
    /// The latest fault, repair or decision on a prepared transaction. Any of them may start a
    /// cleanup, which then needs its time.
    disturbed_at: Time,
    /// When any transaction last made progress on a shard.
    last_txn_progress: Option<Time>,
    has_ended_txn: bool,
    has_migrated: bool,
    /// When a migration last copied a chunk, plus the pause that `throttle-moves` imposes after it.
    next_copy: Option<Time>,
    /// The limit of `throttle-moves` in bytes per second.
    rate_limit: Option<u64>,
    configuration: Option<Rc<Configuration>>,
    /// The operator's commands that a controller has received, by ID.
    commands: BTreeMap<u64, Rc<ControllerCommand>>,
    /// The commands that were sent while every controller was paused or down.
    deferred_commands: BTreeSet<u64>,
    /// The commands that were still unexecuted when newer ones displaced them.
    forgotten_commands: u64,
    /// A command was sent while all controllers were down.
    has_undelivered_command: bool,
}

impl CleanupChecker {
    /// Whether any transaction or migration has been cleaned up.
    pub(super) fn has_evidence(&self) -> bool {
        self.has_ended_txn || self.has_migrated
    }

    /// Forgets the commands that have been processed, and the transactions that are over. A request
    /// that a shard has refused leaves an entry that no outcome removes.
    pub(super) fn expire(&mut self, is_over: &impl Fn(TxnId) -> bool, state: &FinalState) {
        self.progress.retain(|work, _| !matches!(work, Work::Txn { txn, .. } if is_over(*txn)));
        self.commands.retain(|id, _| !state.has_processed(*id));
        self.deferred_commands.retain(|id| !state.has_processed(*id));
        let mut pending = self.deferred_commands.clone();
        pending.extend(self.commands.keys().copied());
        for id in pending.iter().rev().skip(MAX_PENDING_COMMANDS) {
            self.commands.remove(id);
            self.deferred_commands.remove(id);
            self.forgotten_commands += 1;
        }
    }

    /// Bounds the commands between two audits, if `node` is a controller.
    pub(super) fn forget_processed(&mut self, node: NodeId, cluster: &ClusterView<'_, Process>) {
        if self.commands.len() > MAX_TRACKED_COMMANDS
            && let Some(Process::Server(server)) = cluster.machine(node)
            && let Some(replica) = server.replica(CONTROLLER)
        {
            let controller = &replica.state().controller;
            self.commands.retain(|id, _| !controller.has_processed(*id));
            self.deferred_commands.retain(|id| !controller.has_processed(*id));
        }
    }

    pub(super) fn on_disturbance(&mut self, now: Time) {
        self.disturbed_at = now;
    }

    /// Notes that a client has sent COMMIT PREPARED or ROLLBACK PREPARED for the identifier `gid`.
    pub(super) fn on_decision(&mut self, gid: &str, now: Time) {
        self.progress.entry(Work::Prepared(gid.into())).and_modify(|at| *at = now);
        self.on_disturbance(now);
    }

    pub(super) fn observe(&mut self, event: &SqlEvent, now: Time) {
        match event {
            SqlEvent::Sharding(ShardingEvent::Applied { result, .. }) => {
                self.on_applied(result, now);
            }
            SqlEvent::Started { client, .. } => {
                let script = self.scripts.entry(Rc::clone(client)).or_default();
                script.is_running = true;
                let open_txn = script.open_txn;
                self.touch(open_txn, now);
            }
            SqlEvent::Completed(outcome) => {
                let script = self.scripts.entry(Rc::clone(&outcome.client)).or_default();
                let txn = outcome.trace.txn.or(script.open_txn).or(script.failed_txn);
                let has_failed = !matches!(outcome.result, StatementResult::Done(_));
                *script = Script::default();
                if outcome.in_block && has_failed {
                    script.failed_txn = txn;
                } else if outcome.in_block {
                    script.open_txn = txn;
                }
                self.touch(txn, now);
            }
            SqlEvent::Job { progress, .. } => self.on_job(*progress, now),
            SqlEvent::CommandReceived { id, command } => {
                self.commands.insert(*id, Rc::clone(command));
            }
            SqlEvent::CommandDeferred(id) => {
                self.deferred_commands.insert(*id);
            }
            SqlEvent::PartError(alert) if *alert.text == *NO_CONTROLLER => {
                self.has_undelivered_command = true;
            }
            _ => {}
        }
    }

    fn on_job(&mut self, summary: JobSummary, now: Time) {
        // A job that is stuck may still be resumed, or place its hold, again and again.
        let summary = JobSummary { resumptions: 0, is_holding: false, ..summary };
        if let Some(job) = self.jobs.get_mut(&summary.id)
            && core::mem::replace(&mut job.summary, summary) != summary
        {
            self.progress.insert(Work::Job(summary.id), now);
        }
    }

    fn on_metadata(&mut self, metadata: &Metadata, now: Time) {
        let held: BTreeSet<Work> = metadata_work(metadata).collect();
        self.progress.retain(|work, _| {
            matches!(work, Work::Txn { .. } | Work::Migration(_)) || held.contains(work)
        });
        if self.jobs.values().any(|job| job.summary.is_resharding) {
            self.resharded_at = now;
        }
        self.jobs.retain(|id, _| held.contains(&Work::Job(*id)));
        for work in held {
            self.progress.entry(work).or_insert(now);
        }
        for job in metadata.jobs() {
            let status = self.jobs.entry(job.id).or_default();
            if core::mem::replace(&mut status.is_queued, job.is_queued()) != job.is_queued() {
                self.progress.insert(Work::Job(job.id), now);
            }
            if job.is_resharding() {
                self.resharding_step = self.resharding_step.max(job.step.unwrap_or_default());
            }
        }
    }

    /// Whether some transactions are `awaited`, and all of them end by themselves. Those of the
    /// workload and of parts do, however long they take, whereas an idle script has to be told to
    /// go on.
    fn is_wait_finite(
        &self,
        awaited: impl Iterator<Item = TxnId>,
        cluster: &ClusterView<'_, Process>,
    ) -> bool {
        let mut awaited = awaited.peekable();
        awaited.peek().is_some()
            && awaited.all(|txn| {
                let request = latest_request(cluster, txn);
                let script = request.and_then(|request| self.scripts.get(&*request.client));
                script.is_none_or(|script| script.is_running)
            })
    }

    /// Notes progress of a transaction on all of its shards.
    fn touch(&mut self, txn: Option<TxnId>, now: Time) {
        let Some(txn) = txn else { return };
        let on_all_shards = Work::Txn { txn, shard: 0 }..=Work::Txn { txn, shard: usize::MAX };
        for (_, progressed_at) in self.progress.range_mut(on_all_shards) {
            *progressed_at = now;
        }
    }

    fn on_applied(&mut self, result: &ApplyResult<SqlService>, now: Time) {
        match result {
            ApplyResult::Service(LogOutput::Shard(applied)) => {
                if is_futile_ending(applied) {
                    return;
                }
                let txn = &applied.call.context.txn;
                let work = Work::Txn { txn: txn.id, shard: applied.call.shard.index() };
                self.touch(Some(txn.id), now);
                self.last_txn_progress = Some(now);
                if applied.effects.ended.is_some() {
                    self.progress.remove(&work);
                    self.has_ended_txn = true;
                } else {
                    self.progress.insert(work, now);
                }
            }
            ApplyResult::Service(LogOutput::Metadata(metadata)) => self.on_metadata(metadata, now),
            _ => self.on_migration_step(result, now),
        }
    }

    /// Notes progress for the shards whose migrations a log entry begins, advances or ends.
    fn on_migration_step(&mut self, result: &ApplyResult<SqlService>, now: Time) {
        let shards: Vec<ShardId> = match result {
            ApplyResult::Configured(new) => {
                if let ConfigChange::Throttle(limit) = new.reason {
                    self.rate_limit = limit;
                }
                let old = self.configuration.replace(Rc::clone(new));
                let old_owner = |shard| old.as_ref().and_then(|old| old.owner(shard));
                new.shards().filter(|shard| new.owner(*shard) != old_owner(*shard)).collect()
            }
            ApplyResult::Adopted(transition) => {
                let moving = transition.awaited.iter().chain(&transition.outgoing);
                moving.map(|moved| moved.shard).collect()
            }
            ApplyResult::Copied(chunk) => {
                self.on_copy(chunk.bytes(), now);
                vec![chunk.shard]
            }
            ApplyResult::Installed(installed) => {
                self.on_copy(installed.chunk.bytes(), now);
                vec![installed.chunk.shard]
            }
            ApplyResult::Released { outgoing, .. } => {
                self.has_migrated = true;
                vec![outgoing.shard]
            }
            ApplyResult::IncomingAborted { shard, .. }
            | ApplyResult::OutgoingAborted { shard, .. } => {
                self.has_migrated = true;
                vec![*shard]
            }
            _ => return,
        };
        self.progress.extend(shards.into_iter().map(|shard| (Work::Migration(shard), now)));
    }

    /// A chunk holds at least one row, so the pause after it can be long.
    fn on_copy(&mut self, bytes: u64, now: Time) {
        let pause = self.rate_limit.map_or(0, |rate| bytes.saturating_mul(1_000_000) / rate.max(1));
        self.next_copy = self.next_copy.max(Some(now + Duration(pause)));
    }

    /// Sorts the unfinished work of `state` into the three classes.
    pub(super) fn assess(
        &self,
        state: &FinalState,
        prepared: &PreparedChecker,
        cluster: &ClusterView<'_, Process>,
        has_ended: bool,
    ) -> Cleanup {
        let mut cleanup =
            Cleanup { lost_commands: self.lost_commands(state), ..Cleanup::default() };
        let Some(config) = cluster.nodes().find_map(|node| cluster.config(node)) else {
            return cleanup;
        };
        let mut overdue = BTreeMap::new();
        for Unfinished { work, owner, description } in unfinished_work(state) {
            match self.classify(&work, owner, prepared, config, cluster) {
                WorkStatus::LeftOpen if has_ended => {
                    cleanup.leftovers.record(None, Err(description));
                }
                WorkStatus::LeftOpen | WorkStatus::Overdue => {
                    overdue.insert(work, description);
                }
                WorkStatus::Advancing => cleanup.in_progress += 1,
                WorkStatus::Doubtful => cleanup.doubtful.push(description),
            }
        }
        // Overdue work is a leftover only if it does not end in the lookahead either.
        let mut stuck: BTreeSet<Work> = overdue.keys().cloned().collect();
        if has_ended {
            stuck = stuck_work(stuck, state, config, cluster);
        } else {
            stuck.retain(|work| self.idle_time(work, cluster.now()) > LOOKAHEAD_TIME);
        }
        for (work, description) in overdue {
            if stuck.contains(&work) {
                cleanup.leftovers.record(None, Err(description));
            } else {
                cleanup.doubtful.push(description);
            }
        }
        if let Some(configuration) = state.configuration() {
            cleanup.doubtful.extend(unfinished_replica_moves(configuration, cluster));
        }
        // Nothing would ever release a lock that belongs to no transaction.
        for (shard, store) in state.running_shards() {
            if store.lock_count() > 0 && store.active_txns().next().is_none() {
                let description = format!("s{shard} has a lock without a transaction");
                cleanup.leftovers.record(None, Err(description));
            }
        }
        cleanup
    }

    fn progressed_at(&self, work: &Work) -> Time {
        match work {
            Work::Imports { .. } => self.resharded_at,
            _ => self.progress.get(work).copied().unwrap_or_default(),
        }
    }

    /// The time since the work last made progress or was disturbed.
    fn idle_time(&self, work: &Work, now: Time) -> Duration {
        now.since(self.progressed_at(work).max(self.disturbed_at))
    }

    fn classify(
        &self,
        work: &Work,
        owner: Option<&TxnRef>,
        prepared: &PreparedChecker,
        config: &ClusterConfig,
        cluster: &ClusterView<'_, Process>,
    ) -> WorkStatus {
        let now = cluster.now();
        let progressed_at = self.progressed_at(work);
        let is_undisturbed = self.disturbed_at <= progressed_at;
        let pause = if is_resting(work, cluster) { MAX_THROTTLE_PAUSE } else { Duration(0) };
        let is_overdue = self.idle_time(work, now) > cleanup_time(config) + pause;
        let is_active = now.since(progressed_at) <= config.ticks(ACTIVE_TICKS) + pause;
        if self.is_left_open(work, is_undisturbed, prepared) {
            WorkStatus::LeftOpen
        } else if is_overdue && !self.may_outlast_lookahead(work, owner, config, cluster) {
            WorkStatus::Overdue
        } else if is_undisturbed && is_active && !self.may_await_client(work, prepared) {
            WorkStatus::Advancing
        } else {
            WorkStatus::Doubtful
        }
    }

    /// Whether the work is waiting for something that advances. The lookahead cannot decide these
    /// cases: they may take more than its minute, and a busy cluster uses up its events much
    /// sooner.
    fn may_outlast_lookahead(
        &self,
        work: &Work,
        owner: Option<&TxnRef>,
        config: &ClusterConfig,
        cluster: &ClusterView<'_, Process>,
    ) -> bool {
        // A queue, of locks, jobs or migrations, is stuck only if the work at its head is.
        let is_queue_moving = |last_step: Option<Time>| {
            last_step.is_some_and(|at| cluster.now().since(at) <= cleanup_time(config))
        };
        match (work, owner) {
            (Work::Migration(_), _) => is_queue_moving(self.next_copy),
            (Work::Txn { .. }, Some(txn)) if txn.primary.is_some() => {
                is_running(cluster, txn)
                    && (is_queue_moving(self.last_txn_progress) || is_computing(cluster))
            }
            (Work::Job(id), _) if self.jobs.get(id).is_some_and(|job| job.is_queued) => {
                self.jobs.values().any(|job| !job.is_queued)
            }
            // A job waits only for certain transactions, so others do not excuse it.
            (Work::Job(id), _) => {
                let jobs = engines(cluster).flat_map(Engine::running_jobs);
                let runners = jobs.filter(|running| running.job.id == *id);
                let awaited = runners.flat_map(|running| running.awaited).copied();
                self.is_wait_finite(awaited, cluster) || is_computing(cluster)
            }
            (Work::Imports { .. }, _) => {
                let leases = engines(cluster).flat_map(Engine::leases);
                let users = leases.filter_map(|lease| lease.user);
                self.is_wait_finite(users.filter(|txn| *txn < self.resharding_step), cluster)
            }
            (Work::Prepared(_) | Work::Txn { .. }, _) => false,
        }
    }

    /// Whether only a client could end the work, and its script has nothing more to say. After a
    /// fault, the session of an ordinary transaction may be gone, so that the database is
    /// responsible.
    fn is_left_open(&self, work: &Work, is_undisturbed: bool, prepared: &PreparedChecker) -> bool {
        let are_all_idle = self.scripts.values().all(|script| !script.is_running);
        match work {
            Work::Txn { txn, .. } => {
                let is_idle_in =
                    |script: &Script| !script.is_running && script.open_txn == Some(*txn);
                is_undisturbed && self.scripts.values().any(is_idle_in)
            }
            Work::Prepared(gid) => are_all_idle && prepared.is_undecided(gid),
            Work::Job(_) | Work::Imports { .. } | Work::Migration(_) => false,
        }
    }

    /// Whether the work may be waiting for a statement that no client has sent. Recent progress
    /// then does not show that it is still advancing.
    fn may_await_client(&self, work: &Work, prepared: &PreparedChecker) -> bool {
        match work {
            Work::Txn { txn, .. } => {
                let mut idle = self.scripts.values().filter(|script| !script.is_running);
                idle.any(|script| script.failed_txn == Some(*txn))
            }
            Work::Prepared(gid) => prepared.is_undecided(gid),
            Work::Job(_) | Work::Imports { .. } | Work::Migration(_) => false,
        }
    }

    /// Describes the operator's commands that the controllers neither executed nor rejected.
    fn lost_commands(&self, state: &FinalState) -> Vec<String> {
        let lost = self.commands.iter().filter(|(id, _)| !state.has_processed(**id));
        let names = lost.map(|(_, command)| format!("\"{}\"", controller_command(command)));
        let is_unreceived = |id: &u64| !self.commands.contains_key(id);
        let is_any_undelivered =
            self.has_undelivered_command || self.deferred_commands.iter().any(is_unreceived);
        let undelivered = is_any_undelivered.then(|| String::from("a command"));
        let forgotten = (self.forgotten_commands > 0).then(|| {
            let commands = pluralize(self.forgotten_commands, "earlier command");
            format!("{commands} may never have been executed")
        });
        let known = names.chain(undelivered).map(|name| format!("{name} was never executed"));
        known.chain(forgotten).collect()
    }
}

/// The longest that a healthy cluster takes to notice and resolve abandoned work: the gateway's
/// lease expires, the controllers and the shard elect leaders, and one attempt to resolve it times
/// out.
fn cleanup_time(config: &ClusterConfig) -> Duration {
    let election = config.spec.raft_config(config.layout.round_trip).election_timeout.max;
    config.service_config().gateway_lease + election + election + config.statement_timeout()
}

/// Whether a request to end a transaction ended nothing. Gateways repeat such requests for as long
/// as another shard is unreachable, so they are a sign of a blocked commit rather than of progress.
fn is_futile_ending(applied: &AppliedCall) -> bool {
    let is_ending = matches!(
        applied.call.request,
        ShardRequest::Commit { .. } | ShardRequest::Finish(_) | ShardRequest::AbortUnprepared
    );
    is_ending && applied.effects.ended.is_none()
}

/// Whether some gateway is running a statement for the transaction's client.
fn is_running(cluster: &ClusterView<'_, Process>, txn: &TxnRef) -> bool {
    cluster.nodes().any(|node| match cluster.machine(node) {
        Some(Process::Gateway(gateway)) => gateway.running_statements(&txn.client).next().is_some(),
        _ => false,
    })
}

/// A long computation on a gateway leaves no trace in the logs, although it advances.
fn is_computing(cluster: &ClusterView<'_, Process>) -> bool {
    cluster.nodes().any(|node| match cluster.machine(node) {
        Some(Process::Gateway(gateway)) => gateway.is_computing_for_statement(),
        _ => false,
    })
}

/// Whether the work is a job that may be resting between two pages because of its throttle.
fn is_resting(work: &Work, cluster: &ClusterView<'_, Process>) -> bool {
    engines(cluster).flat_map(Engine::running_jobs).any(|running| {
        Work::Job(running.job.id) == *work
            && running.job.rows_per_second.is_some()
            && running.progress.scans.iter().any(|scan| scan.next_row_id.is_some())
    })
}

/// The SQL engines of the gateways that are up.
fn engines<'c>(cluster: &'c ClusterView<'_, Process>) -> impl Iterator<Item = &'c Engine> {
    cluster.nodes().filter_map(|node| match cluster.machine(node)? {
        Process::Gateway(gateway) => Some(gateway.engine()),
        _ => None,
    })
}
