//! Heartbeats, and the work that a gateway does for the cluster rather than for a client.
//!
//! The metadata service names one live gateway as the *worker*. Most of its duties are ordinary
//! statements. All remain safe if two gateways briefly both act as the worker.

use super::Gateway;
use super::connections::new_job;
use super::task::Origin;
use crate::SqlEvent;
use crate::event::{SYSTEM_CLIENT, StatementOutcome, StatementResult};
use crate::machine::ProcessContext;
use crate::message::{CallId, StatementRequest};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::{Duration, Time};
use shardlab_sharding::configuration::ShardId;
use shardlab_sql::SqlState;
use shardlab_sql::metadata::{DecidedTxn, MetadataReply, MetadataResponse};
use shardlab_sql::txn::{Timestamp, TxnId, TxnRef};

/// Followers learn a closed timestamp within about this many ticks.
const CLOSED_LAG_TICKS: u64 = 3;
const MAX_UNANSWERED_HEARTBEATS: usize = 32;
const ADD_SHARD: &str = "alter cluster add shard";

#[derive(Clone, Debug, Default)]
pub(super) struct Duties {
    /// The task IDs and send times of unanswered heartbeats.
    heartbeats: VecDeque<(u64, Time)>,
    /// Recent timestamps, each with a time at which it had not been issued yet.
    timestamps: VecDeque<(Time, Timestamp)>,
    /// When to run each statement that the cluster currently needs.
    due: BTreeMap<String, Time>,
    /// When to finish each prepared transaction that is decided but still registered.
    finish_at: BTreeMap<TxnId, Time>,
    /// The number of groups when a user cancelled the automatic ADD SHARD.
    cancelled_at_groups: usize,
    started: u32,
}

impl Gateway {
    pub(super) fn send_heartbeat(&mut self, ctx: &mut ProcessContext<'_>) {
        self.update_stale_snapshot(ctx.now);
        let id = CallId { task: self.next_task_id(), ..CallId::default() };
        let heartbeats = &mut self.duties.heartbeats;
        if !heartbeats.is_empty() {
            self.router.forget_controller_leader();
        }
        if heartbeats.len() == MAX_UNANSWERED_HEARTBEATS {
            heartbeats.pop_front();
        }
        heartbeats.push_back((id.task, ctx.now));
        // A heartbeat has no task, so this also gives up on the previous one.
        self.router.calls.retain_tasks(|task| self.tasks.contains_key(&task));
        let call = self.router.calls.open(id, [self.engine.heartbeat()].into(), Timestamp::ZERO);
        self.router.send_metadata(&[call].into(), ctx);
    }

    pub(super) fn on_heartbeat_reply(
        &mut self,
        id: CallId,
        replies: &[MetadataReply],
        ctx: &mut ProcessContext<'_>,
    ) {
        let [
            reply @ MetadataReply {
                response: Ok(MetadataResponse::Gossip { decided, is_worker, .. }),
                ..
            },
        ] = replies
        else {
            return;
        };
        let Some(&(_, sent_at)) = self.duties.heartbeats.iter().find(|(task, _)| *task == id.task)
        else {
            return;
        };
        self.duties.heartbeats.retain(|(task, _)| *task > id.task);
        self.duties.timestamps.extend(self.config.spec.max_staleness.map(|_| (sent_at, reply.now)));
        self.engine.observe(reply);
        self.finish_decided(if *is_worker { decided } else { &[] }, sent_at, ctx);
        let needed = if *is_worker { self.needed_statements() } else { BTreeMap::new() };
        self.duties.due.retain(|text, _| needed.contains_key(text));
        for (text, interval) in needed {
            let is_running = self
                .tasks
                .values()
                .any(|task| matches!(&task.origin, Origin::Duty(it) if *it.text == text));
            let due = self.duties.due.entry(text.clone()).or_insert(sent_at + interval);
            if *due <= sent_at && !is_running {
                *due = sent_at + interval;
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
                self.start_task(self.engine.finisher(txn), Origin::Background, ctx);
            }
            self.duties.finish_at.insert(txn.id(), due);
        }
    }

    /// Chooses the newest snapshot that followers probably have, within the staleness bound.
    pub(super) fn update_stale_snapshot(&mut self, now: Time) {
        let Some(bound) = self.config.spec.max_staleness else { return };
        let (timestamps, lag) = (&mut self.duties.timestamps, self.config.ticks(CLOSED_LAG_TICKS));
        let is_older = |sample: Option<&(Time, Timestamp)>, age| {
            sample.is_some_and(|(at, _)| now.since(*at) > age)
        };
        while is_older(timestamps.front(), bound) || is_older(timestamps.get(1), lag) {
            timestamps.pop_front();
        }
        self.engine.stale_snapshot = timestamps.front().map(|(_, timestamp)| *timestamp);
    }

    /// The statements that the cluster needs, each with the delay before and between attempts.
    fn needed_statements(&self) -> BTreeMap<String, Duration> {
        let (catalog, mut needed) = (self.engine.catalog(), BTreeMap::new());
        for (name, _) in catalog.feeds.iter().filter(|(_, feed)| feed.is_for_index) {
            needed.insert(
                format!("refresh index {}", shardlab_sql::quote_identifier(name)),
                self.config.spec.index_refresh,
            );
        }
        // A new group would stay empty if there were no logical shard to spare.
        let groups = self.router.ready_groups();
        // A user's resharding may be about to provide one.
        let is_idle = self.resharding().is_none_or(|(text, _)| text == ADD_SHARD);
        if is_idle
            && groups > catalog.layout.shard_count()
            && groups != self.duties.cancelled_at_groups
        {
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
            client: SYSTEM_CLIENT.into(),
            text: text.into(),
            is_scripted: text == ADD_SHARD,
        };
        if let Ok(job) = new_job(&request, &self.config) {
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
        if *request.text == *ADD_SHARD {
            if matches!(&outcome.result, StatementResult::Error(error) if error.state == SqlState::QueryCanceled)
            {
                self.duties.cancelled_at_groups = self.router.ready_groups();
            }
            ctx.trace(SqlEvent::Completed(Rc::new(outcome)));
        }
    }

    pub(super) fn resolve_abandoned(
        &mut self,
        txns: &[(ShardId, TxnRef)],
        ctx: &mut ProcessContext<'_>,
    ) {
        for (shard, txn) in txns {
            let key = (*shard, txn.id);
            if !self
                .tasks
                .values()
                .any(|task| matches!(task.origin, Origin::Resolver(other) if other == key))
            {
                ctx.trace(SqlEvent::Resolving(*shard, txn.clone()));
                let job = self.engine.resolver(shard.index(), txn);
                self.start_task(job, Origin::Resolver(key), ctx);
            }
        }
    }
}
