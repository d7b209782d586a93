//! Collects the calls of one connection into transactions, for the recorder's sample.
//!
//! Whether a transaction is sampled is decided at its first call. Only then are its arguments
//! extracted and kept, so most transactions of a long log cost no memory.

use super::{Event, Transaction};
use crate::input::sampler::Sampler;
use crate::input::template::Slot;
use crate::model::Call;
use alloc::string::String;
use alloc::vec::Vec;

/// A sampled transaction records no further calls once it has exceeded this size.
const MAX_TRANSACTION_BYTES: usize = 128 << 10;

// The estimated memory of a call and of an argument, besides their text. These are fixed instead of
// measured, so that all platforms draw the same sample.
const CALL_OVERHEAD_BYTES: usize = 32;
const ARGUMENT_OVERHEAD_BYTES: usize = 24;

/// The transaction state of one database connection in the log.
#[derive(Default)]
pub(super) struct Session {
    /// Whether the session is between BEGIN and COMMIT or ROLLBACK.
    pub(super) is_in_block: bool,
    /// Set by MySQL's `SET autocommit = 0`, after which a transaction needs no BEGIN.
    pub(super) is_autocommit_off: bool,
    /// The `Event::transaction` of the last event.
    pub(super) transaction_id: String,
    pub(super) open: Option<OpenTransaction>,
    /// The template of the last statement, if its duration is still to be logged.
    pub(super) awaiting_duration: Option<usize>,
}

/// A transaction whose end the log has not shown yet.
pub(super) struct OpenTransaction {
    /// The priority that the sampler drew; `None` if the transaction is not sampled.
    priority: Option<u64>,
    /// The position in the log of the first call.
    position: u64,
    calls: Vec<Call>,
    /// The estimated memory of `calls`.
    bytes: usize,
}

impl Session {
    /// Whether each statement is now a transaction of its own.
    pub(super) fn commits_each_statement(&self) -> bool {
        !self.is_in_block && !self.is_autocommit_off
    }

    /// Ends the open transaction, if any, and offers it to the sample.
    pub(super) fn close(&mut self, sample: &mut Sampler<Transaction>) {
        if let Some(OpenTransaction { priority: Some(priority), position, calls, bytes }) =
            self.open.take()
            && !calls.is_empty()
        {
            sample.insert(priority, bytes, Transaction { position, calls });
        }
    }
}

impl OpenTransaction {
    pub(super) fn new(priority: Option<u64>, position: u64) -> Self {
        Self { priority, position, calls: Vec::new(), bytes: 0 }
    }

    /// Adds a call to a sampled transaction that has room for it, unless the log lacks the value of
    /// one of its placeholders.
    pub(super) fn push(&mut self, template: usize, slots: &[Slot], event: &Event<'_>) {
        if self.priority.is_none() || self.bytes > MAX_TRANSACTION_BYTES {
            return;
        }
        let mut bindings = event.bindings.map(|produce| produce()).unwrap_or_default();
        let arguments = slots.iter().map(|slot| match slot {
            Slot::Literal(text) => Some(text.clone()),
            Slot::Placeholder(name) => bindings.remove(name),
        });
        if let Some(arguments) = arguments.collect::<Option<Vec<_>>>() {
            let sizes = arguments.iter().map(|argument| ARGUMENT_OVERHEAD_BYTES + argument.len());
            self.bytes += CALL_OVERHEAD_BYTES + sizes.sum::<usize>();
            self.calls.push(Call { template, arguments });
        }
    }
}
