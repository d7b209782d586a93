//! Chooses between the single-key and the multi-key model for a search, and hides that choice from
//! the checker and the explainer.
//!
//! The parent module defines *partition*, *work* and *configuration*.

use super::key_history::KeyHistory;
use super::multi_key::MultiKeyModel;
use super::search::{Search, SearchOutcome};
use super::single_key::SingleKeyModel;
use crate::history::History;
use crate::symbol::Symbol;
use alloc::boxed::Box;
use alloc::vec::Vec;

/// A resumable search for a linearization of one partition. An enum keeps the calls from the search
/// to its model statically dispatched.
#[derive(Clone, Debug)]
pub(super) enum PartitionSearch {
    SingleKey(Box<Search<SingleKeyModel>>),
    MultiKey(Box<Search<MultiKeyModel>>),
}

impl PartitionSearch {
    /// Starts a search of the history truncated at `cutoff_time`, a position among all calls and
    /// returns. `operations` are indexes into the history. The memory limit is in 32-bit words.
    pub(super) fn new(
        history: &History,
        keys: &[Symbol],
        operations: &[u32],
        cutoff_time: u32,
        max_memory_words: usize,
    ) -> Self {
        match keys {
            [key] => {
                let model =
                    SingleKeyModel::new(KeyHistory::new(history, *key, operations, cutoff_time));
                Self::SingleKey(Box::new(Search::new(model, history, max_memory_words)))
            }
            keys => {
                let model = MultiKeyModel::new(history, keys, operations, cutoff_time);
                Self::MultiKey(Box::new(Search::new(model, history, max_memory_words)))
            }
        }
    }

    /// Runs for about `work` operation visits. Returns `None` if unfinished.
    pub(super) fn advance(&mut self, history: &History, work: u64) -> Option<SearchOutcome> {
        match self {
            Self::SingleKey(search) => search.advance(history, work),
            Self::MultiKey(search) => search.advance(history, work),
        }
    }

    /// Number of operation visits so far.
    pub(super) fn work(&self) -> u64 {
        match self {
            Self::SingleKey(search) => search.work(),
            Self::MultiKey(search) => search.work(),
        }
    }

    pub(super) fn configurations_visited(&self) -> u64 {
        match self {
            Self::SingleKey(search) => search.configurations_visited(),
            Self::MultiKey(search) => search.configurations_visited(),
        }
    }

    /// The linearization found, as indexes into the history.
    pub(super) fn linearization(&self) -> Vec<u32> {
        match self {
            Self::SingleKey(search) => search.linearization(),
            Self::MultiKey(search) => search.linearization(),
        }
    }
}
