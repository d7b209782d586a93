//! Heartbeats, and the work that a gateway does for the cluster rather than for a client.
//!
//! On every tick, a gateway reports its open transactions to the metadata service (`lib.rs` defines
//! the terms). The reply has two uses.
//!
//! First, the reply carries the oracle's current timestamp, from which follower reads choose their
//! snapshot. A follower can serve a snapshot only once it has learned that the timestamp is closed,
//! so the newest timestamp would usually be rejected. The gateway takes the newest one that it
//! requested more than `CLOSED_LAG_TICKS` ago, or else its oldest, but none that exceeds the
//! staleness bound. For example, with ticks of 100 ms and a bound of 1 s, reads lag by 300 to 400
//! ms.
//!
//! Second, the reply tells one live gateway that it is the *worker* (unrelated to the nodes that
//! run parts). The worker finishes prepared transactions that others have left behind, and runs
//! *duties*: ordinary statements that the cluster needs. For example, it runs `refresh index` for
//! each asynchronous index, `resume job` for a schema job that has lost its gateway, and
//! `alter cluster add shard` when a new group has no shard to take.
//!
//! A delayed reply can make two gateways act as the worker at once. That cannot corrupt data.
//! Duties go through the same concurrency control as the statements of two clients, and a prepared
//! transaction is only finished with the decision that the metadata service has recorded.
//!
//! Any gateway, worker or not, also resolves the abandoned transactions that a shard reports to it.

use super::Gateway;
use super::task::Origin;
use crate::SqlEvent;
use crate::system::event::{SYSTEM_CLIENT, StatementOutcome, StatementResult};
use crate::system::machine::ProcessContext;
use crate::system::message::{AbandonedTxn, CallId, StatementRequest};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::{Duration, Time};
use shardlab_sql::SqlState;
use shardlab_sql::metadata::{DecidedTxn, JobId, MetadataReply, MetadataResponse};
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_workload::Unhashed;

/// Followers learn a closed timestamp within about this many ticks.
const CLOSED_LAG_TICKS: u64 = 3;
/// Bounds the heartbeats that are remembered while the controllers are silent.
const MAX_UNANSWERED_HEARTBEATS: usize = 32;
const ADD_SHARD: &str = "alter cluster add shard";

/// The state of a gateway's heartbeats and of its work for the cluster.
#[derive(Clone, Debug, Default)]
pub(super) struct Duties {
    /// The unanswered heartbeats, oldest first.
    heartbeats: VecDeque<Heartbeat>,
    /// Recent timestamps, oldest first. They are only collected for follower reads.
    timestamps: VecDeque<TimestampSample>,
    /// When to run each statement that the cluster currently needs.
    due: BTreeMap<String, Time>,
    /// When to finish each prepared transaction that is decided but still registered.
    finish_at: BTreeMap<TxnId, Time>,
    /// The number of groups when a user cancelled the automatic ADD SHARD. It is not tried again
    /// while that number stays the same.
    cancelled_at_groups: Option<usize>,
    /// Whether the cluster had an unfinished resharding at the last heartbeat.
    is_resharding: bool,
    /// The number of duties so far, which gives each a session of its own.
    started: u32,
}

#[derive(Clone, Copy, Debug)]
struct Heartbeat {
    /// The task ID in the call, by which its reply is recognized.
    task: u64,
    sent_at: Time,
}

/// Bounds the age of a timestamp, which is a counter and says nothing about time by itself.
#[derive(Clone, Copy, Debug)]
struct TimestampSample {
    /// A time at which `timestamp` had not been issued yet.
    requested_at: Time,
    timestamp: Timestamp,
}

impl Gateway {
    pub(super) fn send_heartbeat(&mut self, ctx: &mut ProcessContext<'_>) {
        self.update_stale_snapshot(ctx.now);
        let id = CallId { task: self.next_task_id(), ..CallId::default() };
        let heartbeats = &mut self.duties.heartbeats;
        // An unanswered heartbeat suggests that the controllers have a new leader.
        if heartbeats
            .front()
            .is_some_and(|oldest| ctx.now.since(oldest.sent_at) >= self.config.tick())
        {
            self.router.forget_controller_leader();
        }
        if heartbeats.len() == MAX_UNANSWERED_HEARTBEATS {
            heartbeats.pop_front();
        }
        heartbeats.push_back(Heartbeat { task: id.task, sent_at: ctx.now });
        // A heartbeat has no task, so this also gives up on the previous one.
        self.router.calls.retain_tasks(|task| self.tasks.contains_key(&task));
        let call = self.router.calls.open(id, [self.engine.heartbeat()].into(), Timestamp::ZERO);
        self.router.send_metadata(&[call].into(), ctx);
    }

    /// Handles the replies to the call `id`, unless that call is not an unanswered heartbeat.
    pub(super) fn on_heartbeat_reply(
        &mut self,
        id: CallId,
        replies: &[MetadataReply],
        ctx: &mut ProcessContext<'_>,
    ) {
        let [
            reply @ MetadataReply {
                response:
                    Ok(MetadataResponse::Gossip {
                        decided,
                        orphaned_jobs,
                        cancelled_jobs,
                        is_resharding,
                        is_worker,
                        ..
                    }),
                ..
            },
        ] = replies
        else {
            return;
        };
        let heartbeats = &mut self.duties.heartbeats;
        let Some(&Heartbeat { sent_at, .. }) =
            heartbeats.iter().find(|heartbeat| heartbeat.task == id.task)
        else {
            return;
        };
        // Late replies to this heartbeat and to earlier ones will be ignored.
        heartbeats.retain(|heartbeat| heartbeat.task > id.task);
        if self.config.spec.max_staleness.is_some() {
            let sample = TimestampSample { requested_at: sent_at, timestamp: reply.now };
            self.duties.timestamps.push_back(sample);
        }
        self.engine.observe(reply);
        self.duties.is_resharding = *is_resharding;
        self.shorten_timeouts(cancelled_jobs);
        if *is_worker {
            self.finish_decided(decided, sent_at, ctx);
            self.start_due_duties(orphaned_jobs, sent_at, ctx);
        } else {
            self.duties.finish_at.clear();
            self.duties.due.clear();
        }
    }

    /// Starts each needed statement whose interval has passed, unless it is still running.
    fn start_due_duties(
        &mut self,
        orphaned_jobs: &[JobId],
        now: Time,
        ctx: &mut ProcessContext<'_>,
    ) {
        let needed = self.needed_statements(orphaned_jobs);
        self.duties.due.retain(|text, _| needed.contains_key(text));
        for (text, interval) in needed {
            let is_running = self
                .tasks
                .values()
                .any(|task| matches!(&task.origin, Origin::Duty(duty) if *duty.text == text));
            let due = self.duties.due.entry(text.clone()).or_insert(now + interval);
            if *due <= now && !is_running {
                *due = now + interval;
                self.start_duty(&text, ctx);
            }
        }
    }

    /// Finishes the prepared transactions whose own gateways have failed to do so in time.
    fn finish_decided(&mut self, decided: &[DecidedTxn], now: Time, ctx: &mut ProcessContext<'_>) {
        let previous = core::mem::take(&mut self.duties.finish_at);
        let next_attempt = now + self.config.statement_timeout();
        for txn in decided {
            let mut due = previous.get(&txn.id()).copied().unwrap_or(next_attempt);
            if due <= now {
                due = next_attempt;
                self.start_task(
                    self.engine.finisher(txn),
                    Origin::Background { is_setup: false },
                    ctx,
                );
            }
            self.duties.finish_at.insert(txn.id(), due);
        }
    }

    /// Chooses the newest snapshot that followers probably have, within the staleness bound.
    pub(super) fn update_stale_snapshot(&mut self, now: Time) {
        let Some(bound) = self.config.spec.max_staleness else { return };
        let lag = self.config.ticks(CLOSED_LAG_TICKS);
        let timestamps = &mut self.duties.timestamps;
        let is_older = |sample: Option<&TimestampSample>, age| {
            sample.is_some_and(|sample| now.since(sample.requested_at) > age)
        };
        // The first sample goes if it is too stale, or if followers probably have the next one too.
        while is_older(timestamps.front(), bound) || is_older(timestamps.get(1), lag) {
            timestamps.pop_front();
        }
        self.engine.stale_snapshot = timestamps.front().map(|sample| sample.timestamp);
    }

    /// The statements that the cluster needs, each with the delay before and between attempts.
    fn needed_statements(&self, orphaned_jobs: &[JobId]) -> BTreeMap<String, Duration> {
        let catalog = self.engine.catalog();
        let mut needed = BTreeMap::new();
        for (name, _) in catalog.feeds.iter().filter(|(_, feed)| feed.is_for_index) {
            needed.insert(
                format!("refresh index {}", shardlab_sql::quote_identifier(name)),
                self.config.spec.index_refresh,
            );
        }
        for job in orphaned_jobs {
            needed.insert(format!("resume job {job}"), Duration::ZERO);
        }
        // A new group would stay empty if there were no logical shard to spare. An unfinished
        // resharding may be about to provide one.
        let groups = self.router.ready_groups();
        let lacks_shard = groups > catalog.layout.shard_count();
        let was_cancelled = self.duties.cancelled_at_groups == Some(groups);
        if lacks_shard && !self.duties.is_resharding && !was_cancelled {
            needed.insert(ADD_SHARD.into(), self.config.tick());
        }
        needed
    }

    fn start_duty(&mut self, text: &str, ctx: &mut ProcessContext<'_>) {
        // Clients number their sessions upwards, and duties downwards.
        self.duties.started += 1;
        let connection = u32::MAX - self.duties.started;
        let request = StatementRequest {
            booted_at: Time::ZERO,
            epoch: 0,
            connection,
            seq: 0,
            limits: None,
            refusal: Unhashed(None),
            client: SYSTEM_CLIENT.into(),
            text: text.into(),
            // The user sees a new shard in the history, like a statement of their own.
            is_scripted: text == ADD_SHARD,
            is_background: true,
            is_setup: false,
            is_probe: Unhashed(false),
        };
        if let Ok(job) = self.new_job(&request) {
            self.engine.open_session(connection, Rc::clone(&request.client));
            self.start_task(job, Origin::Duty(Rc::new(request)), ctx);
        }
    }

    pub(super) fn finish_duty(
        &mut self,
        request: &StatementRequest,
        outcome: StatementOutcome,
        ctx: &mut ProcessContext<'_>,
    ) {
        self.engine.close_session(request.connection);
        // A resumed resharding may be an automatic ADD SHARD too.
        let is_add_shard = *request.text == *ADD_SHARD;
        if let StatementResult::Error(error) = &outcome.result
            && error.state == SqlState::QueryCanceled
            && (is_add_shard || self.duties.is_resharding)
        {
            self.duties.cancelled_at_groups = Some(self.router.ready_groups());
        }
        if is_add_shard {
            ctx.trace(SqlEvent::Completed(Rc::new(outcome)));
        }
    }

    /// Starts a task for each transaction that this gateway is not resolving already.
    pub(super) fn resolve_abandoned(
        &mut self,
        txns: &[AbandonedTxn],
        ctx: &mut ProcessContext<'_>,
    ) {
        for AbandonedTxn { shard, txn } in txns {
            let is_resolving = self.tasks.values().any(|task| match task.origin {
                Origin::Resolver { shard: other_shard, txn: other_txn } => {
                    other_shard == *shard && other_txn == txn.id
                }
                _ => false,
            });
            if !is_resolving {
                ctx.trace(SqlEvent::Resolving(*shard, txn.clone()));
                let job = self.engine.resolver(shard.index(), txn);
                self.start_task(job, Origin::Resolver { shard: *shard, txn: txn.id }, ctx);
            }
        }
    }
}
