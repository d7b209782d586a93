//! Messages, timers, requests and trace events of the program lab.
//!
//! `tagged!` implements `Hash` with fixed variant numbers, which keeps trace hashes stable.

use crate::system::config::{Member, ProgramRole};
use crate::system::halt::Halt;
use crate::system::protocol::{self, Access, Ending, Json, TaskStage};
use crate::system::replica::JsonLog;
use alloc::rc::Rc;
use alloc::string::String;
use serde::Deserialize;
use serde::de::IgnoredAny;
use shardlab_base::hash::tagged;
use shardlab_base::{Duration, MessageClass};
use shardlab_raft as raft;
use shardlab_runtime::client::ClientEvent;

/// The size on the wire of the addresses around a program's message.
const HEADER_BYTES: u64 = 16;
/// The type of a message is drawn on the stage, where there is little room.
const MAX_KIND_CHARS: usize = 32;

/// Anything that travels over the network.
#[derive(Clone, Debug)]
pub enum Message {
    Program(Rc<Envelope>),
    Raft(Rc<raft::Message<JsonLog>>),
}

tagged!(Message { 0 Program(envelope), 1 Raft(message) });

impl Message {
    #[must_use]
    pub fn kind(&self) -> &str {
        match self {
            Self::Program(envelope) => &envelope.kind,
            Self::Raft(message) => message.kind(),
        }
    }

    #[must_use]
    pub fn class(&self) -> MessageClass {
        match self {
            Self::Program(envelope) => envelope.class,
            Self::Raft(message) => message.message_class(),
        }
    }

    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Self::Program(envelope) => HEADER_BYTES + envelope.body.bytes(),
            Self::Raft(message) => message.bytes(),
        }
    }
}

/// A message that a program has sent.
#[derive(Debug)]
pub struct Envelope {
    pub body: Json,
    /// The body's `type`.
    pub kind: String,
    class: MessageClass,
    /// Whether a numbered node sent it to another one or to a service.
    pub is_peer_message: bool,
}

/// The other fields follow from the body and the addresses.
impl core::hash::Hash for Envelope {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        self.body.hash(state);
    }
}

/// The fields of a body that decide how its message is drawn.
#[derive(Deserialize)]
struct Header {
    r#type: String,
    in_reply_to: Option<IgnoredAny>,
}

impl Envelope {
    pub(crate) fn new(from: &Member, to: &Member, body: Json) -> Result<Self, Halt> {
        let header: Header = protocol::parse(body.text())?;
        let class = match header.in_reply_to {
            Some(_) if header.r#type == "error" => MessageClass::Reject,
            Some(_) => MessageClass::Response,
            None if from.role == ProgramRole::Client => MessageClass::Request,
            None => MessageClass::Data,
        };
        let is_peer_message =
            from.role == ProgramRole::Node && to.role != ProgramRole::Client && from.id != to.id;
        let kind = protocol::sanitize(&header.r#type, MAX_KIND_CHARS);
        Ok(Self { body, kind, class, is_peer_message })
    }
}

/// A timer that a node sets for itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timer {
    /// A timer of the program, with the ID that the program gave it.
    Program(u32),
    /// Not a timeout: fires as soon as the program's disk write is durable.
    Synced,
    /// More committed commands can be applied.
    Apply,
    Raft(raft::Timer),
}

tagged!(Timer { 0 Program(id), 1 Synced, 2 Apply, 3 Raft(timer) });

/// A request from the scenario to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Applies no committed commands for this long.
    StallApply(Duration),
}

tagged!(Request { 0 StallApply(duration) });

/// An event that a node records in the trace.
#[derive(Clone, Debug)]
pub enum ProgramEvent {
    /// The program called `console.log`.
    Logged(Rc<str>),
    Halted(Halt),
    Raft {
        event: raft::RaftEvent<JsonLog>,
        /// The number of entries in the log at the end of the step.
        log_length: u32,
        /// Whether the cluster has only this group, and so only one leader.
        is_sole_group: bool,
    },
    /// The program appended a command to the log.
    Proposed(Json),
    /// The program began to confirm its leadership.
    CheckedLeadership,
    /// A `stall-apply` fault keeps the node from applying commands for this long.
    ApplyStalled(Duration),
    Task(TaskStage),
    /// A client made its first successful check.
    CheckPassed,
    /// A client's check failed with this complaint.
    CheckFailed(Rc<str>),
    /// An access of a client's operation, for the linearizability checker.
    History(ClientEvent),
    /// A client began the transaction with this number, which is unique in the cluster.
    TransactionBegan(u32),
    /// A client stated all accesses of a transaction so far.
    TransactionAccessed {
        number: u32,
        accesses: Rc<[Access]>,
    },
    OperationEnded {
        ending: Ending,
        latency: Duration,
        /// Set if the operation is a transaction.
        transaction: Option<u32>,
    },
}

tagged!(ProgramEvent {
    0 Logged(text),
    1 Halted(halt),
    2 Raft { event, log_length, is_sole_group },
    3 Proposed(command),
    4 CheckedLeadership,
    5 Task(stage),
    6 CheckPassed,
    7 CheckFailed(complaint),
    8 History(event),
    9 TransactionBegan(number),
    10 TransactionAccessed { number, accesses },
    11 OperationEnded { ending, latency, transaction },
    12 ApplyStalled(duration),
});
