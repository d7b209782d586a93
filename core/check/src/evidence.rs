//! Decides whether a history without a violation says anything about the store.
//!
//! For example, if `put x 1` succeeds and the only `get x` fails, the history is linearizable even
//! if the store has lost the write. Such a history must not pass. Missing evidence never excuses a
//! violation, however: a read of a value that nobody wrote is wrong in any history.
//!
//! `MissingEvidence` names the reasons for which a history proves nothing. The main one is that no
//! answered read concerns a key that another operation wrote. Both checkers test for such a read
//! with `EarliestWriters`.

use crate::history::{History, Operation};
use crate::symbol::Symbol;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// The first two writers of each key, which are operations or transactions.
///
/// A read tests the store only if someone else had written its key, because a transaction can read
/// its own write without the store's help. The first writer may be the reader itself, but then the
/// second is not. Later writers were called later still, so they need not be kept.
#[derive(Default)]
pub(crate) struct EarliestWriters {
    by_key: BTreeMap<Symbol, Vec<Writer>>,
}

struct Writer {
    /// The position in the history.
    index: usize,
    call_time: u32,
}

impl EarliestWriters {
    /// Writers must be recorded in the order of their calls.
    pub(crate) fn record(&mut self, key: Symbol, index: usize, call_time: u32) {
        let writers = self.by_key.entry(key).or_default();
        if writers.len() < 2 && writers.iter().all(|writer| writer.index != index) {
            writers.push(Writer { index, call_time });
        }
    }

    /// Whether a writer of `key` other than the reader was called before the reader returned.
    pub(crate) fn has_other_writer(
        &self,
        key: Symbol,
        reader_index: usize,
        return_time: u32,
    ) -> bool {
        let mut writers = self.by_key.get(&key).into_iter().flatten();
        writers.any(|writer| writer.index != reader_index && writer.call_time < return_time)
    }
}

/// The reason why even a broken store would have produced a linearizable history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MissingEvidence {
    /// The history is empty.
    Operations,
    /// Every operation failed or went unanswered.
    Responses,
    /// The clients tried to read, but no answered read concerns a key that is known to be written.
    ReadOfWrittenKey,
}

impl MissingEvidence {
    /// Examines a history that consists of exactly the operations that its clients issued.
    #[must_use]
    pub fn in_imported(history: &History) -> Option<Self> {
        Self::in_simulated(history, /* may_omit_reads */ false, |_| false)
    }

    /// Examines a history that was extracted from a trace. `is_initial_write` recognizes the
    /// operations that stand for initial values, which no client issued.
    ///
    /// `may_omit_reads` says whether the clients requested reads that a history need not contain:
    /// those at past timestamps, and scans, which appear only once they are answered.
    #[must_use]
    pub fn in_simulated(
        history: &History,
        may_omit_reads: bool,
        is_initial_write: fn(&Operation) -> bool,
    ) -> Option<Self> {
        let is_answered =
            |operation: &Operation| !is_initial_write(operation) && operation.was_executed();
        // If the clients never tried to read, the history passes with the remark "no reads". If
        // they did, the user will take a pass to mean that their reads were correct, so at least
        // one read must have been able to show a violation.
        let has_requested_read = may_omit_reads || !history.is_write_only();
        if history.operations.is_empty() {
            Some(Self::Operations)
        } else if !history.operations.iter().any(is_answered) {
            Some(Self::Responses)
        } else if has_requested_read && !history.has_read_of_written_key() {
            Some(Self::ReadOfWrittenKey)
        } else {
            None
        }
    }

    /// A sentence for the verdict.
    #[must_use]
    pub fn reason(self) -> &'static str {
        match self {
            Self::Operations => "No client issued an operation, so there is no history to check.",
            Self::Responses => "No client received a response, so there is no history to check.",
            Self::ReadOfWrittenKey => {
                "No read of a written key was answered, so a stale or lost value could not show."
            }
        }
    }
}
