//! The messages and trace events of a write buffer.
//!
//! The client and the worker exchange each `Message` over the simulated network. Both also record
//! an `Event` at each step of an increment, from which the observer follows it to the database.
//! `FlushOutcome` decides whether a failed flush can be retried without counting twice.
//!
//! The parent module defines *batch* and *flush*, and `client` explains the worker's *epoch*.

use crate::hot::row_count;
use crate::shape::{Equalities, predicate};
use crate::{PartResult, Payload, Tally, is_transient};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{MessageClass, Time};
use shardlab_sql::SqlState;
use shardlab_sql::shard::ValueVisitor;

/// The errors after which a statement may still have committed.
const UNKNOWN_STATES: [SqlState; 2] =
    [SqlState::StatementCompletionUnknown, SqlState::TransactionResolutionUnknown];

/// The target of an increment: the equalities that select its row, and the columns to add to.
/// Increments are combined only if they have the same counter.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Counter {
    pub(super) key: Equalities,
    pub(super) columns: Vec<String>,
}

/// One buffered statement of the form `UPDATE table SET c = c + n WHERE column = constant`.
#[derive(Debug)]
pub(super) struct Increment {
    /// Stays the same in retransmissions, so that the worker can recognise them.
    pub(super) id: u64,
    /// The workload client that sent it.
    pub(super) client: u32,
    pub(super) counter: Rc<Counter>,
    /// The amount for each of the counter's columns. An `i32` keeps their `i64` sums from
    /// overflowing.
    pub(super) amounts: Vec<i32>,
}

/// The total that `increments` add to the column at position `column` of `Counter::columns`.
pub(super) fn sum(increments: &[Rc<Increment>], column: usize) -> i64 {
    increments.iter().map(|increment| i64::from(increment.amounts[column])).sum()
}

/// The classification of a flush's result, which decides whether its batch is written again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FlushOutcome {
    /// The UPDATE wrote `rows` rows, which can be several if the counter's key is not unique.
    Committed { rows: u64 },
    /// The UPDATE succeeded but matched no row.
    NoSuchRow,
    /// The flush had no effect, and may succeed later.
    Retryable,
    /// The flush failed with an error that a retry cannot fix, such as a violated constraint.
    Rejected,
    /// The flush may have committed. It is never retried, because an increment is not idempotent.
    Unknown,
}

impl FlushOutcome {
    pub(super) fn of(result: &PartResult) -> Self {
        match result {
            Ok(reply) if reply.command_tag == "UPDATE 0" => Self::NoSuchRow,
            Ok(reply) => Self::Committed { rows: row_count(reply) as u64 },
            Err(error) if UNKNOWN_STATES.contains(&error.state) => Self::Unknown,
            Err(error) if !is_transient(error) => Self::Rejected,
            Err(_) => Self::Retryable,
        }
    }
}

/// A message between the buffer's client and its worker.
#[derive(Debug)]
pub(super) enum Message {
    /// Asks the worker that started at `epoch` to buffer an increment. The client no longer waits
    /// for any ID below `floor`, so the worker may forget those results.
    Add { increment: Rc<Increment>, epoch: Option<Time>, floor: u64 },
    /// The result that the workload should get for the increment `id`.
    Done { id: u64, result: PartResult },
    /// The worker's start time, in reply to an increment that names another.
    Epoch(Time),
    /// Asks the worker that started at `epoch` whether it still holds an increment below `floor`.
    Drain { epoch: Option<Time>, floor: u64 },
    /// No increment below `floor` can reach the database any more.
    Drained { floor: u64 },
}

impl Payload for Message {
    fn serves_client(&self) -> bool {
        matches!(self, Self::Add { .. })
    }

    fn visit_values(&self, visit: ValueVisitor<'_>) {
        if let Self::Add { increment, .. } = self {
            let key = increment.counter.key.values();
            key.for_each(|value| visit(None, core::slice::from_ref(value)));
        }
    }

    fn kind(&self) -> &'static str {
        match self {
            Self::Add { .. } => "increment",
            Self::Drain { .. } => "drain buffer",
            _ => "buffer reply",
        }
    }

    fn describe(&self) -> String {
        match self {
            Self::Add { increment, .. } => {
                format!("increment {}", predicate(&increment.counter.key))
            }
            Self::Done { result: Ok(_), .. } => "increment acknowledged".into(),
            Self::Done { result: Err(error), .. } => format!("increment failed: {error}"),
            Self::Drain { .. } => "are the earlier increments flushed?".into(),
            Self::Drained { .. } => "the earlier increments are flushed".into(),
            Self::Epoch(time) => format!("the buffer started at {time}"),
        }
    }

    fn class(&self) -> MessageClass {
        match self {
            Self::Add { .. } | Self::Drain { .. } => MessageClass::Request,
            _ => MessageClass::Response,
        }
    }
}

/// A step in the life of an increment or a batch, recorded for the observer.
#[derive(Debug)]
pub(super) enum Event {
    /// The worker has added an increment to its buffer.
    Accepted(Rc<Increment>),
    /// The workload was told that this increment succeeded.
    Acknowledged(u64),
    /// The worker has sent the UPDATE for this counter's batch.
    Flushing(Rc<Counter>),
    /// The flush of this counter has ended, successfully or not.
    Flushed(Rc<Counter>, PartResult),
}

impl Payload for Event {
    fn tally(&self) -> Option<Tally> {
        matches!(self, Self::Accepted(_)).then_some(Tally::BufferedWrite)
    }

    fn kind(&self) -> &'static str {
        "write buffer"
    }

    fn describe(&self) -> String {
        match self {
            Self::Accepted(increment) => {
                format!("buffered an increment of {}", predicate(&increment.counter.key))
            }
            Self::Acknowledged(_) => "an increment was acknowledged".into(),
            Self::Flushing(counter) => format!("flushes {}", predicate(&counter.key)),
            Self::Flushed(counter, Ok(_)) => format!("flushed {}", predicate(&counter.key)),
            Self::Flushed(counter, Err(error)) => {
                format!("the flush of {} failed: {error}", predicate(&counter.key))
            }
        }
    }
}
