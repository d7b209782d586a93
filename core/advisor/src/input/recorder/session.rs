//! Collects the calls of one connection into transactions, for the recorder's sample.
//!
//! A transaction's content decides whether it is sampled, so that the order of the log does not.
//! Its calls are therefore kept until it ends, and are hashed as they arrive. The hash includes the
//! time at which the transaction began. In a dated log, equal transactions are thus rare, and the
//! sampler need not remember them to tell them apart.

use super::{Event, Transaction};
use crate::input::sampler::Sampler;
use crate::input::template::Slot;
use crate::model::Call;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;

/// A transaction records no further calls once it has exceeded this size.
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
    transaction: Transaction,
    /// The estimated memory of the calls.
    bytes: usize,
}

impl Session {
    /// Whether each statement is now a transaction of its own.
    pub(super) fn commits_each_statement(&self) -> bool {
        !self.is_in_block && !self.is_autocommit_off
    }

    /// Ends the open transaction, if any, and offers it to the sample.
    pub(super) fn close(&mut self, sample: &mut Sampler<Transaction>) {
        if let Some(OpenTransaction { transaction, bytes }) = self.open.take()
            && !transaction.calls.is_empty()
            && let Some(priority) = sample.draw(transaction.content_hash)
        {
            sample.insert(priority, bytes, transaction);
        }
    }
}

impl OpenTransaction {
    pub(super) fn new(time: &str) -> Self {
        let transaction = Transaction {
            time: time.into(),
            content_hash: StableHasher::of(time),
            calls: Vec::new(),
        };
        Self { transaction, bytes: time.len() }
    }

    /// Adds a call if the transaction has room for it, unless the log lacks the value of one of its
    /// placeholders. `sql` is the text of the template, whose number depends on the log's order.
    pub(super) fn push(&mut self, template: usize, sql: &str, slots: &[Slot], event: &Event<'_>) {
        if self.bytes > MAX_TRANSACTION_BYTES {
            return;
        }
        let mut bindings = event.bindings.map_or_default(|produce| produce());
        let arguments = slots.iter().map(|slot| match slot {
            Slot::Literal(text) => Some(text.clone()),
            Slot::Placeholder(name) => bindings.remove(name),
        });
        if let Some(arguments) = arguments.collect::<Option<Vec<_>>>() {
            let sizes = arguments.iter().map(|argument| ARGUMENT_OVERHEAD_BYTES + argument.len());
            self.bytes += CALL_OVERHEAD_BYTES + sizes.sum::<usize>();
            let Transaction { content_hash, calls, .. } = &mut self.transaction;
            *content_hash = StableHasher::of(&(*content_hash, sql, &arguments));
            calls.push(Call { template, arguments });
        }
    }
}
