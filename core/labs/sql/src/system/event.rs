//! The events that the lab's nodes write to the trace, and the outcomes of statements.
//!
//! Metrics, checkers and the timeline all read these events. `lib.rs` defines the terms.

use crate::parts::{Deployment, PartId, Payload};
use crate::system::cost::StatementCost;
use crate::system::service::SqlService;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::Duration;
use shardlab_base::hash::tagged;
use shardlab_base::number::pluralize;
use shardlab_sharding::configuration::ShardId;
use shardlab_sharding::controller::ControllerCommand;
use shardlab_sharding::message::ShardingEvent;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::distributed_planner::ExplainNode;
use shardlab_sql::gateway::{JobSummary, TxnTrace};
use shardlab_sql::txn::{TxnId, TxnRef};
use shardlab_sql::{Reply, SqlError, SqlResult, SqlState};
use shardlab_workload::TrafficEvent;

/// The client name of the statements that the cluster runs by itself. No script can use it.
pub const SYSTEM_CLIENT: &str = "the cluster";

/// The alert for an operator's command that no controller could receive.
pub(crate) const NO_CONTROLLER: &str = "a command was lost, because all controllers were down";

/// A problem that is reported to the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alert {
    pub text: Rc<str>,
    /// The part whose deployment was refused, if that is the problem.
    pub refused_part: Option<Rc<Deployment>>,
}

impl<Text: Into<Rc<str>>> From<Text> for Alert {
    fn from(text: Text) -> Self {
        Self { text: text.into(), refused_part: None }
    }
}

/// Feeds the trace hash. The text suffices, because it names any refused part.
impl Hash for Alert {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

/// Something that a node has done or learned.
#[derive(Clone, Debug)]
pub enum SqlEvent {
    /// Elections, migrations, and each log entry that a leader applies.
    Sharding(ShardingEvent<SqlService>),
    /// A scripted client has taken a statement from its queue, to send or refuse it.
    Started {
        client: Rc<str>,
        text: Rc<str>,
    },
    /// A scripted statement, or a resharding that the cluster started itself, has ended.
    Completed(Rc<StatementOutcome>),
    Workload(TrafficEvent),
    /// The scenario has added a part.
    Deployed(Rc<Deployment>),
    /// An event that a part defines for itself.
    Part(PartId, Rc<dyn Payload>),
    /// An alert for the user: a part cannot work as configured, or a command was refused.
    PartError(Alert),
    /// A workload client was told that its transaction committed.
    Acknowledged(Rc<TxnTrace>),
    /// A workload client was told that its transaction ended without effect.
    RolledBack(TxnId),
    /// A scripted statement waits for a lock behind these clients, or for a schema change.
    Blocked {
        client: Rc<str>,
        text: Rc<str>,
        blockers: Rc<[Rc<str>]>,
    },
    /// The deadlock detector chose this client's transaction as the victim.
    Deadlock(Rc<str>),
    /// A gateway began to resolve another gateway's transaction on this shard.
    Resolving(ShardId, TxnRef),
    /// The job that the statement `text` has started or resumed has advanced.
    Job {
        text: Rc<str>,
        progress: JobSummary,
        /// This is the first report of its phase on this gateway.
        starts_phase: bool,
    },
    /// A controller accepted an operator's command, which it has yet to persist.
    CommandReceived {
        id: u64,
        command: Rc<ControllerCommand>,
    },
    /// No controller was running, so the command with this ID waits for a paused one to resume.
    CommandDeferred(u64),
}

tagged!(SqlEvent {
    0 Sharding(payload), 1 Started { client, text }, 2 Completed(payload), 3 Workload(payload),
    4 Acknowledged(payload), 5 Blocked { client, text, blockers }, 6 Deadlock(payload),
    7 Resolving(shard, txn), 8 Job { text, progress, starts_phase }, 9 RolledBack(payload),
    10 Deployed(payload),
    11 Part(part, payload),
    12 PartError(payload),
    13 CommandReceived { id, command },
    14 CommandDeferred(payload),
});

/// The result of a statement and the measurements taken while it ran, as its client receives them.
#[derive(Clone, Debug)]
pub struct StatementOutcome {
    pub client: Rc<str>,
    pub text: Rc<str>,
    /// As measured by the client, including time spent behind its earlier requests.
    pub latency: Duration,
    pub result: StatementResult,
    /// Whether the session is in a transaction block after the statement.
    pub in_block: bool,
    /// The statement's transaction and timestamps, for the checkers.
    pub trace: TxnTrace,
    pub cost: StatementCost,
    pub hedge_stats: HedgeStats,
    /// The plan, which is kept only for scripted statements.
    pub plan: Option<Rc<ExplainNode>>,
    /// The gateway's catalog after a success. Stands in for the schema metadata that drivers cache.
    pub catalog: Option<Rc<Catalog>>,
}

/// Feeds the trace hash. An error counts by its code, so rewording a message changes no hash.
impl Hash for StatementOutcome {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.latency, &self.trace, &self.cost).hash(state);
        match &self.result {
            StatementResult::Done(reply) => (0_u8, &reply.command_tag, &reply.rows).hash(state),
            StatementResult::Error(error) => (1_u8, error.state.code()).hash(state),
            StatementResult::TimedOut(peers) => (2_u8, peers).hash(state),
            StatementResult::Unknown(peers) => (3_u8, peers).hash(state),
            StatementResult::Partial { reply, unresponsive } => {
                (4_u8, &reply.rows, unresponsive).hash(state);
            }
        }
    }
}

/// A part of the cluster that did not respond.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Peer {
    Shard(ShardId),
    Controller,
    Gateway,
}

tagged!(Peer { 0 Shard(payload), 1 Controller, 2 Gateway });

/// How a statement ended, as far as its client can tell.
#[derive(Clone, Debug)]
pub enum StatementResult {
    Done(Reply),
    Error(SqlError),
    /// Timed out without effect. The list is empty if the statement never left the client's queue.
    TimedOut(Vec<Peer>),
    /// Timed out or lost its connection while committing, so it may have taken effect.
    Unknown(Vec<Peer>),
    /// The result lacks the rows of these shards.
    Partial {
        reply: Reply,
        unresponsive: Vec<Peer>,
    },
}

/// The reads of one statement that were also sent to a second replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HedgeStats {
    /// Number of shard reads, hedged or not.
    pub reads: u32,
    pub hedges: Vec<HedgedRead>,
}

/// A read that went to a second replica because the first was slow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HedgedRead {
    pub shard: u32,
    /// Whether the second replica answered first.
    pub won: bool,
}

impl StatementResult {
    /// The complete or partial reply, if any.
    #[must_use]
    pub fn reply(&self) -> Option<&Reply> {
        match self {
            Self::Done(reply) | Self::Partial { reply, .. } => Some(reply),
            Self::Error(_) | Self::TimedOut(_) | Self::Unknown(_) => None,
        }
    }
}

impl StatementOutcome {
    /// An outcome without measurements.
    pub(crate) fn new(client: Rc<str>, text: Rc<str>, result: StatementResult) -> Self {
        Self {
            client,
            text,
            latency: Duration::ZERO,
            result,
            in_block: false,
            trace: TxnTrace::default(),
            cost: StatementCost::default(),
            hedge_stats: HedgeStats::default(),
            plan: None,
            catalog: None,
        }
    }

    /// The transaction that this outcome reports as ended without effect, if any.
    pub(crate) fn rolled_back_txn(&self) -> Option<TxnId> {
        let is_rollback = match &self.result {
            StatementResult::Done(reply) => reply.command_tag == "ROLLBACK",
            StatementResult::Error(error) => error.state != SqlState::StatementCompletionUnknown,
            StatementResult::TimedOut(_) => true,
            StatementResult::Unknown(_) | StatementResult::Partial { .. } => false,
        };
        // Inside a block, ROLLBACK TO SAVEPOINT may still rescue the transaction.
        let has_ended = !self.in_block;
        let has_committed = self.trace.commit.is_some();
        if is_rollback && has_ended && !has_committed { self.trace.txn } else { None }
    }

    /// The result as a database driver would report it.
    pub fn to_sql_result(&self) -> SqlResult<Reply> {
        let error = |state| Err(SqlError::new(state, self.summary()));
        match &self.result {
            StatementResult::Done(reply) => Ok(reply.clone()),
            StatementResult::Error(error) => Err(error.clone()),
            StatementResult::TimedOut(_) | StatementResult::Partial { .. } => {
                error(SqlState::QueryCanceled)
            }
            StatementResult::Unknown(_) => error(SqlState::StatementCompletionUnknown),
        }
    }

    #[must_use]
    pub fn is_from_client(&self) -> bool {
        *self.client != *SYSTEM_CLIENT
    }

    #[must_use]
    pub fn is_timed_out(&self) -> bool {
        matches!(self.result, StatementResult::TimedOut(_) | StatementResult::Unknown(_))
    }

    /// Summarizes a result, as in `INSERT 1` or `3 rows from 2 of 4 shards`.
    #[must_use]
    pub fn summary(&self) -> String {
        let Self { result, cost, .. } = self;
        match result {
            StatementResult::Done(reply) if reply.columns.is_empty() => reply.command_tag.clone(),
            StatementResult::Done(reply) => {
                let rows = pluralize(reply.rows.len(), "row");
                match cost.shards.len() {
                    0 => rows,
                    count => {
                        format!("{rows} from {count} of {}", pluralize(cost.shard_count, "shard"))
                    }
                }
            }
            StatementResult::Partial { reply, unresponsive } => {
                let rows = pluralize(reply.rows.len(), "row");
                format!("partial result of {rows}: {}", no_response(unresponsive))
            }
            StatementResult::Error(error) => error.to_string(),
            StatementResult::TimedOut(nodes) if nodes.is_empty() => {
                String::from("timed out in the queue")
            }
            StatementResult::TimedOut(peers) => format!("timed out: {}", no_response(peers)),
            StatementResult::Unknown(peers) => format!("outcome unknown: {}", no_response(peers)),
        }
    }
}

/// Names the silent peers, as in `s1 and the controller are unresponsive`.
fn no_response(peers: &[Peer]) -> String {
    let name = |peer: &Peer| match peer {
        Peer::Shard(shard) => format!("s{}", shard.0),
        Peer::Controller => "the controller".into(),
        Peer::Gateway => "the gateway".into(),
    };
    match &peers.iter().map(name).collect::<Vec<String>>()[..] {
        [first @ .., last] if !first.is_empty() => {
            format!("{} and {last} are unresponsive", first.join(", "))
        }
        names => format!("{} is unresponsive", names.concat()),
    }
}
