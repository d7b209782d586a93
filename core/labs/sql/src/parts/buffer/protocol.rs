//! The messages and trace events of a write buffer.

use crate::parts::shape::{Equalities, predicate};
use crate::parts::{PartResult, Payload, is_transient};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{MessageClass, Time};
use shardlab_sql::SqlState;
use shardlab_sql::shard::ValueVisitor;

const UNKNOWN_STATES: [SqlState; 2] =
    [SqlState::StatementCompletionUnknown, SqlState::TransactionResolutionUnknown];

/// Increments are combined if they have the same key and columns.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Counter {
    pub(super) key: Equalities,
    pub(super) columns: Vec<String>,
}

#[derive(Debug)]
pub(super) struct Increment {
    pub(super) id: u64,
    /// The workload client that sent it.
    pub(super) client: u32,
    pub(super) counter: Rc<Counter>,
    /// One per column. They are narrow so that their sums cannot overflow.
    pub(super) amounts: Vec<i32>,
}

pub(super) fn sum(increments: &[Rc<Increment>], column: usize) -> i64 {
    increments.iter().map(|it| i64::from(it.amounts[column])).sum()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FlushOutcome {
    Committed,
    NoSuchRow,
    /// Had no effect, and may succeed later.
    Retryable,
    Rejected,
    /// Never retried, because an increment is not idempotent.
    Unknown,
}

impl FlushOutcome {
    pub(super) fn of(result: &PartResult) -> Self {
        match result {
            Ok(reply) if reply.command_tag == "UPDATE 0" => Self::NoSuchRow,
            Ok(_) => Self::Committed,
            Err(error) if UNKNOWN_STATES.contains(&error.state) => Self::Unknown,
            Err(error) if !is_transient(error) => Self::Rejected,
            Err(_) => Self::Retryable,
        }
    }
}

#[derive(Debug)]
pub(super) enum Message {
    /// The client no longer waits for any increment below `floor`.
    Add {
        increment: Rc<Increment>,
        epoch: Option<Time>,
        floor: u64,
    },
    Done {
        id: u64,
        result: PartResult,
    },
    /// The worker's start time, in reply to an increment that names another.
    Epoch(Time),
}

impl Payload for Message {
    fn visit_values(&self, visit: ValueVisitor<'_>) {
        if let Self::Add { increment, .. } = self {
            let key = increment.counter.key.values();
            key.for_each(|value| visit(None, core::slice::from_ref(value)));
        }
    }

    fn kind(&self) -> &'static str {
        if let Self::Add { .. } = self { "increment" } else { "buffer reply" }
    }

    fn describe(&self) -> String {
        match self {
            Self::Add { increment, .. } => {
                format!("increment {}", predicate(&increment.counter.key))
            }
            Self::Done { result: Ok(_), .. } => "increment acknowledged".into(),
            Self::Done { result: Err(error), .. } => format!("increment failed: {error}"),
            Self::Epoch(time) => format!("the buffer started at {time}"),
        }
    }

    fn class(&self) -> MessageClass {
        if let Self::Add { .. } = self { MessageClass::Request } else { MessageClass::Response }
    }
}

#[derive(Debug)]
pub(super) enum Event {
    Accepted(Rc<Increment>),
    /// The workload was told that this increment succeeded.
    Acknowledged(u64),
    Flushing(Rc<Counter>),
    Flushed(Rc<Counter>, PartResult),
}

impl Payload for Event {
    fn kind(&self) -> &'static str {
        "write buffer"
    }

    fn describe(&self) -> String {
        match self {
            Self::Accepted(it) => {
                format!("buffered an increment of {}", predicate(&it.counter.key))
            }
            Self::Acknowledged(_) => "an increment was acknowledged".into(),
            Self::Flushing(it) => format!("flushes {}", predicate(&it.key)),
            Self::Flushed(it, Ok(_)) => format!("flushed {}", predicate(&it.key)),
            Self::Flushed(it, Err(error)) => {
                format!("the flush of {} failed: {error}", predicate(&it.key))
            }
        }
    }
}
