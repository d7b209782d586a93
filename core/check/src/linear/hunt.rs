//! Dispatches between single-key and multi-key searches.

use super::joint::Joint;
use super::key_history::KeyHistory;
use super::lane::Lane;
use super::search::{End, Search};
use crate::history::History;
use crate::symbol::Symbol;
use alloc::boxed::Box;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) enum Hunt {
    One(Box<Search<Lane>>),
    Joined(Box<Search<Joint>>),
}

impl Hunt {
    /// Starts a search of the history truncated at time `until`.
    pub(super) fn new(
        history: &History,
        keys: &[Symbol],
        operations: &[u32],
        until: u32,
        memory: usize,
    ) -> Self {
        match keys {
            [key] => {
                let lane = Lane::new(KeyHistory::new(history, *key, operations, until));
                Self::One(Box::new(Search::new(lane, history, memory)))
            }
            keys => {
                let joint = Joint::new(history, keys, operations, until);
                Self::Joined(Box::new(Search::new(joint, history, memory)))
            }
        }
    }

    /// Runs for about `work` units. Returns `None` if unfinished.
    pub(super) fn advance(&mut self, history: &History, work: u64) -> Option<End> {
        match self {
            Self::One(search) => search.advance(history, work),
            Self::Joined(search) => search.advance(history, work),
        }
    }

    pub(super) fn work(&self) -> u64 {
        match self {
            Self::One(search) => search.work(),
            Self::Joined(search) => search.work(),
        }
    }

    /// Number of configurations visited.
    pub(super) fn places(&self) -> u64 {
        match self {
            Self::One(search) => search.places(),
            Self::Joined(search) => search.places(),
        }
    }

    /// The linearization found, as indexes into the history.
    pub(super) fn order(&self) -> Vec<u32> {
        match self {
            Self::One(search) => search.order(),
            Self::Joined(search) => search.order(),
        }
    }
}
