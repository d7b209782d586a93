//! Messages, timers and trace events of the SQL lab.

use super::client::ClientStatus;
use super::command::SqlCommand;
use super::cost::StatementCost;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::tagged;
use shardlab_base::{Duration, MessageClass};
use shardlab_sql::distributed_planner::ExplainNode as Plan;
use shardlab_sql::shard::{ShardRequest, ShardResponse};
use shardlab_sql::{Reply, SqlError};

#[derive(Clone, Debug)]
pub enum Message {
    Request(Rc<RequestEnvelope>),
    Response(Rc<ResponseEnvelope>),
    /// A shard's message to itself, which models the time spent scanning rows.
    Scan(ScanBatch),
    /// Cancels a read that another replica has answered.
    Cancel(ShardRequestId),
}

tagged!(Message { 0 Request(a), 1 Response(a), 2 Scan(a), 3 Cancel(a) });

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ShardRequestId {
    pub statement: u64,
    pub round: u32,
    /// Index of the request within its round.
    pub slot: u32,
}

#[derive(Clone, Debug)]
pub struct RequestEnvelope {
    pub request_id: ShardRequestId,
    /// Set for writes, so that shards apply each once and in order.
    pub write_seq: Option<u64>,
    pub payload: Rc<ShardRequest>,
}

impl Hash for RequestEnvelope {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.request_id, self.write_seq, self.payload.rows(), self.payload.bytes()).hash(state);
    }
}

#[derive(Clone, Debug)]
pub struct ResponseEnvelope {
    pub request_id: ShardRequestId,
    pub answer: Rc<ShardResponse>,
    pub rows_scanned: u64,
}

impl Hash for ResponseEnvelope {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.request_id, self.rows_scanned, self.answer.bytes()).hash(state);
        match &*self.answer {
            ShardResponse::Rows(rows) => rows.hash(state),
            // The trace hash must not depend on the memory layout of rows.
            ShardResponse::Groups(block) => {
                block.rows().len().hash(state);
                block.rows().for_each(|row| row.hash(state));
            }
            ShardResponse::Done | ShardResponse::Failed(_) => {}
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ScanBatch {
    pub request_id: ShardRequestId,
    pub rows: u64,
}

impl Message {
    /// The message's label in traces.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Request(request) if request.write_seq.is_some() => "write",
            Self::Request(_) => "read",
            Self::Response(_) => "response",
            Self::Scan(_) => "scan",
            Self::Cancel(_) => "cancel",
        }
    }

    /// The message's shape in diagrams.
    #[must_use]
    pub fn form(&self) -> MessageClass {
        match self {
            Self::Request(request) if request.write_seq.is_some() => MessageClass::Data,
            Self::Request(_) => MessageClass::Request,
            Self::Response(response) if matches!(*response.answer, ShardResponse::Failed(_)) => {
                MessageClass::Reject
            }
            Self::Response(_) => MessageClass::Response,
            Self::Scan(_) => MessageClass::Heartbeat,
            Self::Cancel(_) => MessageClass::Heartbeat,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// A client runs SQL, starting from the given transaction status.
    Run(SqlCommand, ClientStatus),
}

impl Hash for Request {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // The status follows from earlier requests, which the trace hash covers already.
        let Self::Run(command, _) = self;
        (0_u8, command).hash(state);
    }
}

/// Gateway timers, keyed by statement ID. Shards have none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Timeout(u64),
    Retransmit(u64),
    Hedge(u64),
}

tagged!(Timer { 0 Timeout(a), 1 Retransmit(a), 2 Hedge(a) });

#[derive(Clone, Debug)]
pub enum SqlEvent {
    /// A non-transactional statement started.
    Started(Rc<str>, Rc<str>),
    /// A statement finished or timed out.
    Completed(Rc<StatementOutcome>),
    /// A statement started in a transaction, which is implicit if it spans only that statement.
    /// `seq` is the gateway's event sequence number.
    StartedInTxn(Rc<str>, Rc<str>, bool, u64),
    /// A statement waits for a lock held by the `blockers` clients.
    Blocked(Rc<str>, Rc<str>, Rc<[Rc<str>]>),
    /// The gateway restarted. The listed clients' transactions will commit; other open ones are
    /// lost.
    Recovered(Rc<[Rc<str>]>),
    /// A transaction failed because one of its statements was dropped from the queue.
    Aborted {
        client: Rc<str>,
        /// The dropped statement would have ended the block, so the session has left it.
        ends_block: bool,
        /// Sequence number among the gateway's reports.
        seq: u64,
    },
}

tagged!(SqlEvent {
    0 Started(a, b), 1 Completed(a), 2 StartedInTxn(a, b, c, d), 3 Blocked(a, b, c), 4 Recovered(a),
    5 Aborted { client, ends_block, seq },
});

#[derive(Clone, Debug)]
pub struct StatementOutcome {
    pub client: Rc<str>,
    pub text: Rc<str>,
    /// Includes time spent queued.
    pub latency: Duration,
    pub result: StatementResult,
    /// `None` outside a transaction, `Some(true)` in a single-statement one, `Some(false)` in a
    /// block.
    pub implicit_txn: Option<bool>,
    /// The gateway's event sequence number. Events that wait for the disk can be emitted out of
    /// order.
    pub seq: u64,
    /// The statement was reported as pending earlier, or resumed after a restart.
    pub was_pending: bool,
    pub cost: StatementCost,
    pub hedged: HedgeStats,
    pub plan: Option<Rc<Plan>>,
}

impl Hash for StatementOutcome {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.client, &self.text, self.latency, self.was_pending, &self.cost).hash(state);
        if !self.hedged.shards.is_empty() {
            self.hedged.shards.hash(state);
        }
        match &self.result {
            StatementResult::Done(reply) => (0_u8, &reply.command_tag, &reply.rows).hash(state),
            StatementResult::Error(error) => (1_u8, error.state.code()).hash(state),
            StatementResult::Silent(shards) => (2_u8, shards).hash(state),
            StatementResult::Pending(shards) => (3_u8, shards).hash(state),
            StatementResult::Partial(reply, shards) => (4_u8, &reply.rows, shards).hash(state),
        }
    }
}

#[derive(Clone, Debug)]
pub enum StatementResult {
    Done(Reply),
    Error(SqlError),
    /// Timed out without effect. Lists the unresponsive node indexes; empty if it only waited in
    /// the queue.
    Silent(Vec<u32>),
    /// Timed out before these nodes acknowledged a write, which will still complete.
    Pending(Vec<u32>),
    /// The result lacks the rows of these unresponsive nodes.
    Partial(Reply, Vec<u32>),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HedgeStats {
    /// Replicas per shard.
    pub replicas: u32,
    /// Number of shard reads, hedged or not.
    pub reads: u32,
    /// The shard of each hedged read, and whether the hedge won.
    pub shards: Vec<(u32, bool)>,
}

impl StatementResult {
    /// The complete or partial reply, if any.
    #[must_use]
    pub fn reply(&self) -> Option<&Reply> {
        match self {
            Self::Done(reply) | Self::Partial(reply, _) => Some(reply),
            Self::Error(_) | Self::Silent(_) | Self::Pending(_) => None,
        }
    }
}

impl StatementOutcome {
    /// Whether the statement timed out.
    #[must_use]
    pub fn is_unanswered(&self) -> bool {
        matches!(self.result, StatementResult::Silent(_) | StatementResult::Pending(_))
    }

    /// Whether the statement ran a plan and returned a result set.
    #[must_use]
    pub fn is_query(&self) -> bool {
        self.plan.is_some() && self.result.reply().is_some_and(|reply| !reply.columns.is_empty())
    }
}
