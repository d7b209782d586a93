//! State of queued and running statements, including the shard requests of the current round.
//!
//! The gateway (the coordinating node) runs a statement in *rounds*: it sends requests to shards in
//! parallel and waits for all responses. A node's index is `shard + replica * shard_count`.
//! A *hedged* read is one that is also sent to another replica because the first is slow.

use super::cost::StatementCost;
use super::message::{HedgeStats, RequestEnvelope, ResponseEnvelope, ShardRequestId};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_sql::distributed_planner::ExplainNode as Plan;
use shardlab_sql::gateway::{Gateway, StatementJob};
use shardlab_sql::parse::ast::LockWaitPolicy;
use shardlab_sql::parse::statement::{Statement, TransactionControl};
use shardlab_sql::shard::{ShardRequest, ShardResponse};

#[derive(Clone, Debug)]
pub(super) struct QueuedStatement {
    pub id: u64,
    /// ID of the first statement in the same client request.
    pub batch_id: u64,
    pub client: Rc<str>,
    pub text: Rc<str>,
    pub statement: Rc<Statement>,
    pub started_at: Time,
    pub session: u32,
    /// How the gateway runs the statement, set when it starts: `Some(true)` in an implicit
    /// single-statement transaction, `Some(false)` in a `BEGIN` block, `None` in neither.
    pub implicit_txn: Option<bool>,
    /// The client sent it inside a `BEGIN` block, so it must never run in autocommit mode.
    pub in_txn_block: bool,
    /// The statement will not run. It stays queued so that the session's earlier statements finish
    /// first; when its turn comes, it puts its transaction into the failed state.
    pub is_cancelled: bool,
}

impl QueuedStatement {
    /// Whether the statement may modify state. Outside a transaction, such a statement must not run
    /// concurrently with any other.
    pub(super) fn is_write(&self) -> bool {
        !matches!(*self.statement, Statement::Query(_) | Statement::Explain(..))
    }

    /// Whether this is transaction control, including savepoints.
    pub(super) fn is_txn_control(&self) -> bool {
        matches!(*self.statement, Statement::Transaction(_))
    }

    /// Whether this is PREPARE TRANSACTION, COMMIT PREPARED or ROLLBACK PREPARED.
    pub(super) fn is_two_phase(&self) -> bool {
        matches!(
            *self.statement,
            Statement::Transaction(
                TransactionControl::Prepare(_) | TransactionControl::FinishPrepared { .. }
            )
        )
    }

    pub(super) fn takes_locks(&self) -> bool {
        match &*self.statement {
            Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_) => true,
            Statement::Query(query) => !query.locks.is_empty(),
            _ => false,
        }
    }

    /// Whether the query uses NOWAIT or SKIP LOCKED.
    pub(super) fn skips_lock_wait(&self) -> bool {
        let Statement::Query(query) = &*self.statement else { return false };
        query.locks.iter().any(|lock| lock.wait_policy != LockWaitPolicy::Wait)
    }
}

/// One shard request of the current round.
#[derive(Clone, Debug)]
pub(super) struct RequestSlot {
    pub shard: u32,
    /// The stage of the distributed plan that the request executes, if any.
    pub stage: Option<u32>,
    pub payload: Rc<ShardRequest>,
    /// The replica that a read tries first. Each further attempt goes to the next one.
    first_replica: u32,
    /// Copies of the request sent: one per attempt for a read, one per replica for a write.
    attempts: u32,
    /// One bit per replica that has responded to the write, even with an error.
    ack_mask: u32,
    /// The first error from any replica. It fails the write even if the others succeed, because
    /// that replica may have lost the transaction's earlier writes in a restart.
    first_error: Option<Rc<ShardResponse>>,
    /// The response, rows scanned and latency.
    pub response: Option<(Rc<ShardResponse>, u64, Duration)>,
}

/// The cost of one shard request.
pub(super) struct RequestCost {
    /// Rows transferred in both directions.
    pub rows: u64,
    /// Bytes transferred in both directions.
    pub bytes: u64,
    pub rows_scanned: u64,
    pub latency: Duration,
}

impl RequestSlot {
    pub(super) fn is_answered(&self) -> bool {
        self.response.is_some()
    }

    /// An unanswered request is charged a latency of `round_duration`.
    pub(super) fn cost(&self, round_duration: Duration) -> RequestCost {
        let attempts = u64::from(self.attempts);
        let (rows, bytes) = (attempts * self.payload.row_count(), attempts * self.payload.bytes());
        match &self.response {
            Some((response, rows_scanned, latency)) => RequestCost {
                rows: rows + response.row_count(),
                bytes: bytes + response.bytes(),
                rows_scanned: *rows_scanned,
                latency: *latency,
            },
            None => RequestCost { rows, bytes, rows_scanned: 0, latency: round_duration },
        }
    }

    pub(super) fn rows_returned(&self) -> u64 {
        self.response.as_ref().map_or(0, |(response, ..)| response.row_count())
    }
}

fn is_write_request(payload: &ShardRequest) -> bool {
    match payload {
        ShardRequest::DefineTable(_) | ShardRequest::DropTable(_) | ShardRequest::Write { .. } => {
            true
        }
        ShardRequest::Prepare { .. } | ShardRequest::Commit { .. } => true,
        ShardRequest::InTransaction(_, request) => is_write_request(request),
        // `Run` executes a query plan fragment, and `Probe` looks up keys in an index.
        ShardRequest::Run { .. } | ShardRequest::Probe { .. } => false,
    }
}

#[derive(Clone, Debug)]
pub(super) struct RunningStatement {
    pub queued: QueuedStatement,
    /// The SQL engine's execution state, which produces the requests of each round.
    pub job: StatementJob,
    pub plan: Option<Rc<Plan>>,
    /// The gateway's SQL engine state, to restore if a non-transactional write times out.
    pub engine_backup: Option<Box<Gateway>>,
    pub slots: Vec<RequestSlot>,
    round: u32,
    round_started_at: Time,
    /// The gateway's sequence number for the current round's write; `None` if it only reads.
    pub write_seq: Option<u64>,
    /// The statement can no longer be rolled back and must run to completion.
    pub is_irrevocable: bool,
    /// The statement is waiting for a lock.
    pub is_blocked: bool,
    /// The gateway's `event_seq`, a count of statement starts and ends, when this one started.
    pub start_seq: u64,
    /// The gateway's `event_seq` when the statement last tried to acquire the lock that blocks it.
    pub last_attempt_seq: u64,
    /// The client was told that the write timed out but will still complete.
    pub reported_pending: bool,
    pub cost: StatementCost,
    /// Counts reads and hedges. Routing also takes the cluster's dimensions from these statistics:
    /// `hedge_stats.replicas` per shard, and `cost.shard_count` shards.
    pub hedge_stats: HedgeStats,
    /// Nodes that timed out in a query that allows partial results. Later rounds treat their shards
    /// as empty.
    pub skipped_nodes: Vec<u32>,
}

/// The effect of one response on the current round.
#[derive(Debug, Default)]
pub(super) struct RoundProgress {
    /// Time from the start of the round to this response; `None` unless it answers a read.
    pub read_latency: Option<Duration>,
    pub is_complete: bool,
    /// Nodes still working on the same hedged read.
    pub to_cancel: Vec<u32>,
}

impl RunningStatement {
    pub(super) fn new(
        queued: QueuedStatement,
        job: StatementJob,
        engine_backup: Option<Box<Gateway>>,
        (shards, replicas): (usize, u32),
    ) -> Self {
        let plan = job.explain_tree().map(|plan| Rc::new(plan.clone()));
        Self {
            queued,
            job,
            plan,
            engine_backup,
            slots: Vec::new(),
            round: 0,
            round_started_at: Time::ZERO,
            write_seq: None,
            is_irrevocable: false,
            is_blocked: false,
            start_seq: 0,
            last_attempt_seq: 0,
            reported_pending: false,
            cost: StatementCost { shard_count: shards as u32, ..StatementCost::default() },
            hedge_stats: HedgeStats { replicas, ..HedgeStats::default() },
            skipped_nodes: Vec::new(),
        }
    }

    pub(super) fn start_round(&mut self, requests: Vec<(usize, ShardRequest)>, now: Time) {
        let (stages, replicas) = (self.job.request_stages(), self.hedge_stats.replicas);
        let slot = |(index, (shard, payload)): (usize, (usize, ShardRequest))| {
            let is_skipped =
                self.skipped_nodes.iter().any(|node| node % self.cost.shard_count == shard as u32);
            let empty_response = || (Rc::new(ShardResponse::Rows(Vec::new())), 0, Duration::ZERO);
            RequestSlot {
                shard: shard as u32,
                stage: stages.get(index).map(|stage| *stage as u32),
                payload: Rc::new(payload),
                // Rotate by statement to balance load across replicas.
                first_replica: (self.queued.id.wrapping_add(shard as u64) % u64::from(replicas))
                    as u32,
                attempts: 1,
                ack_mask: 0,
                first_error: None,
                response: is_skipped.then(empty_response),
            }
        };
        self.slots = requests.into_iter().enumerate().map(slot).collect();
        self.round += 1;
        self.round_started_at = now;
        if self.is_write_round() {
            // Writes go to every replica.
            self.slots.iter_mut().for_each(|slot| slot.attempts = replicas);
        } else {
            self.hedge_stats.reads += self.slots.len() as u32;
        }
    }

    pub(super) fn is_answered(&self) -> bool {
        self.slots.iter().all(RequestSlot::is_answered)
    }

    pub(super) fn is_write_round(&self) -> bool {
        self.slots.iter().any(|slot| is_write_request(&slot.payload))
    }

    fn node_index(&self, shard: u32, replica: u32) -> u32 {
        shard + replica % self.hedge_stats.replicas * self.cost.shard_count
    }

    /// For a read, the replica tried last. For a write, all replicas that have not acknowledged it.
    fn targets(&self, slot: &RequestSlot) -> Vec<u32> {
        if self.write_seq.is_none() {
            return [self.node_index(slot.shard, slot.first_replica + slot.attempts - 1)].into();
        }
        let pending = (0..self.hedge_stats.replicas).filter(|it| slot.ack_mask & 1 << it == 0);
        pending.map(|replica| self.node_index(slot.shard, replica)).collect()
    }

    /// Unanswered requests with their target node indexes.
    pub(super) fn pending_requests(&self) -> impl Iterator<Item = (u32, RequestEnvelope)> {
        let pending = self.slots.iter().enumerate().filter(|(_, slot)| !slot.is_answered());
        pending.flat_map(|(index, slot)| {
            let (statement_id, round) = (self.queued.id, self.round);
            let request_id = ShardRequestId { statement_id, round, slot: index as u32 };
            let request = RequestEnvelope {
                request_id,
                write_seq: self.write_seq,
                payload: slot.payload.clone(),
            };
            self.targets(slot).into_iter().map(move |node| (node, request.clone()))
        })
    }

    /// Redirects unanswered reads to the next replica. Returns false for writes and unreplicated
    /// shards.
    pub(super) fn rotate_replicas(&mut self) -> bool {
        let replicas = self.hedge_stats.replicas;
        if replicas == 1 || self.write_seq.is_some() {
            return false;
        }
        let pending = self.slots.iter_mut().filter(|slot| !slot.is_answered());
        pending.for_each(|slot| slot.attempts += 1);
        true
    }

    pub(super) fn unresponsive_nodes(&self) -> Vec<u32> {
        let mut nodes = Vec::new();
        for slot in self.slots.iter().filter(|slot| !slot.is_answered()) {
            match self.write_seq {
                Some(_) => nodes.append(&mut self.targets(slot)),
                None => {
                    let contacted = 0..slot.attempts.min(self.hedge_stats.replicas);
                    nodes.extend(
                        contacted.map(|attempt| {
                            self.node_index(slot.shard, slot.first_replica + attempt)
                        }),
                    );
                }
            }
        }
        nodes.sort();
        nodes.dedup();
        nodes
    }

    /// A read completes on its first response, a write when all replicas have responded.
    pub(super) fn record_response(
        &mut self,
        from_node: u32,
        response: &ResponseEnvelope,
        now: Time,
    ) -> RoundProgress {
        let (replicas, shard_count) = (self.hedge_stats.replicas, self.cost.shard_count);
        let latency = now.since(self.round_started_at);
        let mut progress = RoundProgress::default();
        let is_current = response.request_id.round == self.round;
        let slot = self.slots.get_mut(response.request_id.slot as usize);
        let Some(slot) = slot.filter(|slot| is_current && !slot.is_answered()) else {
            return progress;
        };
        if self.write_seq.is_some() {
            slot.ack_mask |= 1 << (from_node / shard_count);
            if matches!(*response.payload, ShardResponse::Failed(_)) {
                slot.first_error.get_or_insert_with(|| response.payload.clone());
            }
            if slot.ack_mask.count_ones() < replicas {
                return progress;
            }
        } else {
            progress.read_latency = Some(latency);
            let contacted = (0..slot.attempts.min(replicas))
                .map(|attempt| (slot.first_replica + attempt) % replicas);
            progress.to_cancel = contacted
                .map(|replica| slot.shard + replica * shard_count)
                .filter(|it| *it != from_node)
                .collect();
            if !progress.to_cancel.is_empty() {
                let later_replica_won = from_node != slot.shard + slot.first_replica * shard_count;
                self.hedge_stats.hedges.push((slot.shard, later_replica_won));
            }
        }
        let payload = slot.first_error.take().unwrap_or_else(|| response.payload.clone());
        slot.response = Some((payload, response.rows_scanned, latency));
        progress.is_complete = self.is_answered();
        progress
    }

    /// Returns the round's responses, with an empty row set for each missing one.
    pub(super) fn finish_round(&mut self, now: Time) -> Vec<ShardResponse> {
        self.cost.add_round(&self.slots, now.since(self.round_started_at));
        let slots = core::mem::take(&mut self.slots);
        let into_response = |slot: RequestSlot| match slot.response {
            Some((response, ..)) => Rc::unwrap_or_clone(response),
            None => ShardResponse::Rows(Vec::new()),
        };
        slots.into_iter().map(into_response).collect()
    }

    /// Continues a write that the gateway recovered after a restart. Restarts its timing and sets
    /// `reported_pending`, treating it like a write whose client has already seen a timeout.
    pub(super) fn resume(&mut self, now: Time) {
        (self.round_started_at, self.queued.started_at, self.reported_pending) = (now, now, true);
    }
}
