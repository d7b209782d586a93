//! Messages, timers and trace events of the SQL lab.
//!
//! The gateway is the node that plans statements and sends rounds of requests to the shards. The
//! `Hash` implementations feed the trace hash, which verifies that runs are deterministic;
//! `tagged!` implements `Hash` with a fixed number for each variant.
//!
//! A *hedge* repeats a slow read on another replica of the shard. It wins if it is answered first.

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

tagged!(Message { 0 Request(payload), 1 Response(payload), 2 Scan(payload), 3 Cancel(payload) });

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ShardRequestId {
    pub statement_id: u64,
    pub round: u32,
    /// Index of the request within its round.
    pub slot: u32,
}

#[derive(Clone, Debug)]
pub struct RequestEnvelope {
    pub request_id: ShardRequestId,
    /// The gateway's sequence number for a round of writes, so that shards apply each once and in
    /// order. `None` for a read.
    pub write_seq: Option<u64>,
    pub payload: Rc<ShardRequest>,
}

impl Hash for RequestEnvelope {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.request_id, self.write_seq, self.payload.row_count(), self.payload.bytes())
            .hash(state);
    }
}

#[derive(Clone, Debug)]
pub struct ResponseEnvelope {
    pub request_id: ShardRequestId,
    pub payload: Rc<ShardResponse>,
    pub rows_scanned: u64,
}

impl Hash for ResponseEnvelope {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.request_id, self.rows_scanned, self.payload.bytes()).hash(state);
        match &*self.payload {
            ShardResponse::Rows(rows) => rows.hash(state),
            // The trace hash must not depend on the memory layout of rows.
            ShardResponse::PartialAggregates(block) => {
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

    /// The message's shape in diagrams. Scans and cancellations are only drawn like heartbeats.
    #[must_use]
    pub fn class(&self) -> MessageClass {
        match self {
            Self::Request(request) if request.write_seq.is_some() => MessageClass::Data,
            Self::Request(_) => MessageClass::Request,
            Self::Response(response) if matches!(*response.payload, ShardResponse::Failed(_)) => {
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
        // The status follows from earlier requests, which are hashed already. 0 is the variant tag.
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

tagged!(Timer { 0 Timeout(payload), 1 Retransmit(payload), 2 Hedge(payload) });

#[derive(Clone, Debug)]
pub enum SqlEvent {
    /// A statement started outside any transaction, even an implicit one.
    Started { client: Rc<str>, text: Rc<str> },
    /// A statement finished or timed out.
    Completed(Rc<StatementOutcome>),
    /// A statement started in a transaction, which is implicit if it spans only that statement.
    /// `seq` orders the gateway's events; see `StatementOutcome::seq`.
    StartedInTxn { client: Rc<str>, text: Rc<str>, is_implicit: bool, seq: u64 },
    /// A statement waits for a lock held by the `blockers` clients.
    Blocked { client: Rc<str>, text: Rc<str>, blockers: Rc<[Rc<str>]> },
    /// The gateway restarted. The listed clients' commits were decided before the crash and will
    /// complete; other open transactions are lost.
    Recovered(Rc<[Rc<str>]>),
    /// A transaction failed because one of its statements was dropped, unexecuted, from the
    /// gateway's queue of waiting statements.
    Aborted {
        client: Rc<str>,
        /// The dropped statement would have ended the transaction block, as COMMIT does.
        ends_block: bool,
        /// The gateway's event sequence number.
        seq: u64,
    },
}

tagged!(SqlEvent {
    0 Started { client, text }, 1 Completed(payload), 2 StartedInTxn { client, text, is_implicit, seq }, 3 Blocked { client, text, blockers }, 4 Recovered(payload),
    5 Aborted { client, ends_block, seq },
});

#[derive(Clone, Debug)]
pub struct StatementOutcome {
    pub client: Rc<str>,
    pub text: Rc<str>,
    /// Includes time spent queued.
    pub latency: Duration,
    pub result: StatementResult,
    /// `None` outside a transaction, `Some(true)` in a single-statement one, `Some(false)` in an
    /// explicit transaction block.
    pub implicit_txn: Option<bool>,
    /// The position of this event in the gateway's execution order. The trace's order can differ,
    /// because some events are emitted only after a disk write completes.
    pub seq: u64,
    /// The statement was earlier reported as `StatementResult::Pending` or resumed after a restart.
    pub was_pending: bool,
    pub cost: StatementCost,
    pub hedge_stats: HedgeStats,
    pub plan: Option<Rc<Plan>>,
}

impl Hash for StatementOutcome {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.client, &self.text, self.latency, self.was_pending, &self.cost).hash(state);
        if !self.hedge_stats.hedges.is_empty() {
            self.hedge_stats.hedges.hash(state);
        }
        match &self.result {
            StatementResult::Done(reply) => (0_u8, &reply.command_tag, &reply.rows).hash(state),
            StatementResult::Error(error) => (1_u8, error.state.code()).hash(state),
            StatementResult::TimedOut(shards) => (2_u8, shards).hash(state),
            StatementResult::Pending(shards) => (3_u8, shards).hash(state),
            StatementResult::Partial { reply, unresponsive: shards } => {
                (4_u8, &reply.rows, shards).hash(state);
            }
        }
    }
}

#[derive(Clone, Debug)]
pub enum StatementResult {
    Done(Reply),
    Error(SqlError),
    /// Timed out without effect. Lists the unresponsive node indexes; empty if it only waited in
    /// the queue.
    TimedOut(Vec<u32>),
    /// Timed out before these nodes acknowledged a write, which will still complete.
    Pending(Vec<u32>),
    /// The result lacks the rows of these unresponsive nodes.
    Partial {
        reply: Reply,
        unresponsive: Vec<u32>,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HedgeStats {
    /// Replicas per shard.
    pub replicas: u32,
    /// Number of shard reads, hedged or not.
    pub reads: u32,
    /// The shard of each hedged read, and whether the hedge won.
    pub hedges: Vec<(u32, bool)>,
}

impl StatementResult {
    /// The complete or partial reply, if any.
    #[must_use]
    pub fn reply(&self) -> Option<&Reply> {
        match self {
            Self::Done(reply) | Self::Partial { reply, .. } => Some(reply),
            Self::Error(_) | Self::TimedOut(_) | Self::Pending(_) => None,
        }
    }
}

impl StatementOutcome {
    /// Whether the statement timed out.
    #[must_use]
    pub fn is_timed_out(&self) -> bool {
        matches!(self.result, StatementResult::TimedOut(_) | StatementResult::Pending(_))
    }

    /// Whether the statement ran a plan and returned a result set.
    #[must_use]
    pub fn is_query(&self) -> bool {
        self.plan.is_some() && self.result.reply().is_some_and(|reply| !reply.columns.is_empty())
    }
}
