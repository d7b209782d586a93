//! The replicated state machine.
//!
//! Raft orders opaque commands; an `App` interprets them. A `Replica` pairs a node with the
//! application state: it applies committed entries, restores installed snapshots and compacts the
//! log. The owner pulls results one at a time so that it can respond between them.
//!
//! Invariant: the state depends only on the log and the options, and each command is applied once.

use super::entry::{Payload, What};
use super::entry_id::{EntryId, Index};
use super::node::{Node, NodeTurn};

/// A deterministic state machine driven by committed commands.
pub trait App: Payload {
    type Output: Clone + core::fmt::Debug;
    /// Must be identical on all replicas of a group.
    type Rules: Clone + core::fmt::Debug + Default;

    fn fresh() -> Self::State;
    fn apply(
        state: &mut Self::State,
        at: Index,
        command: &Self::Command,
        rules: &Self::Rules,
    ) -> Self::Output;
    /// The part of `state` to include in a snapshot.
    fn kept(state: &Self::State, _: &Self::Rules) -> Self::State {
        state.clone()
    }
}

/// A Raft node and its application state.
#[derive(Clone, Debug)]
pub struct Replica<A: App> {
    node: Node<A>,
    state: A::State,
    rules: A::Rules,
    applied: Index,
    /// Index of the latest snapshot.
    compacted: Index,
}

impl<A: App> Replica<A> {
    #[must_use]
    pub fn new(node: Node<A>, state: A::State, rules: A::Rules) -> Self {
        Self { node, state, rules, applied: Index(0), compacted: Index(0) }
    }

    #[must_use]
    pub fn node(&self) -> &Node<A> {
        &self.node
    }

    pub fn node_mut(&mut self) -> &mut Node<A> {
        &mut self.node
    }

    /// For reads that build an index lazily. Only the log may change the logical contents.
    pub fn state_mut(&mut self) -> &mut A::State {
        &mut self.state
    }

    #[must_use]
    pub fn state(&self) -> &A::State {
        &self.state
    }

    /// Last applied index.
    #[must_use]
    pub fn applied(&self) -> Index {
        self.applied
    }

    /// Restores the state from a newly installed snapshot. Returns whether there was one.
    pub fn restore(&mut self) -> bool {
        let Some(snapshot) = self.node.next_installed() else { return false };
        self.state.clone_from(&snapshot.state);
        self.applied = snapshot.mark.index;
        self.compacted = snapshot.mark.index;
        true
    }

    /// Applies the next committed entry. Returns its id and, for a command, its output.
    pub fn apply(&mut self) -> Option<(EntryId, Option<A::Output>)> {
        let (index, entry) = self.node.next_committed()?;
        self.applied = index;
        let output = match &entry.what {
            What::Command(command) => Some(A::apply(&mut self.state, index, command, &self.rules)),
            What::Nothing | What::Members(_) => None,
        };
        Some((EntryId::new(index, entry.term), output))
    }

    /// Compacts a log larger than `max_log_bytes`, unless a follower is catching up from it.
    /// Unapplied entries always stay.
    pub fn compact_beyond(&mut self, log_bytes: u64, turn: &mut NodeTurn<'_, A>) {
        // The entries retained for slow followers must not trigger the next snapshot immediately.
        let since = self.applied.0.saturating_sub(self.compacted.0);
        if self.node.log().bytes() > log_bytes
            && since > self.node.config().kept
            && !self.node.is_log_needed(turn.now)
        {
            self.compact(turn);
        }
    }

    /// Compacts the log: replaces the applied entries with a snapshot of the state.
    #[inline(never)]
    pub fn compact(&mut self, turn: &mut NodeTurn<'_, A>) {
        self.compacted = self.applied;
        let state = A::kept(&self.state, &self.rules);
        self.node.compact(self.applied, state, turn);
    }
}
