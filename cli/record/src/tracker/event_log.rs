//! Collects a session's events, and numbers the transactions into which its calls are grouped.

use crate::{Call, Event, UnanalyzedReason};
use shardlab_server::grouping::TransactionSink;

/// The events that the tracker has yet to pass on.
#[derive(Default)]
pub(super) struct EventLog {
    /// The number of the current transaction.
    transaction: u64,
    pub(super) events: Vec<Event>,
}

impl TransactionSink for EventLog {
    type Call = Call;

    fn add_call(&mut self, call: Call) {
        self.events.push(Event::Call(Call { transaction: self.transaction, ..call }));
    }

    fn end_transaction(&mut self) {
        self.events.push(Event::TransactionEnd);
        self.transaction += 1;
    }

    fn note_split_transaction(&mut self) {
        self.events.push(Event::Unanalyzed(UnanalyzedReason::SplitTransaction));
    }
}

/// A call whose transaction is not known yet, so that `EventLog` must number it.
pub(super) fn ungrouped_call(template: String, arguments: Vec<String>) -> Call {
    Call { transaction: 0, template, arguments }
}

/// The memory that a call takes while it is held back.
pub(super) fn held_bytes(call: &Call) -> usize {
    let argument_bytes: usize = call.arguments.iter().map(String::len).sum();
    size_of::<Call>() + call.template.len() + argument_bytes
}
