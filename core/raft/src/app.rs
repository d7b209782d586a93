//! The replicated state machine.
//!
//! Raft orders opaque commands, and an [`App`] interprets them. A [`Replica`] pairs a node with the
//! application state: it applies committed entries, restores installed snapshots and compacts the
//! log. After each input to the node, its owner calls `restore_from_snapshot`, then `apply_next`
//! until that returns `None`, and finally `maybe_compact`. Results are pulled one at a time so that
//! the owner can answer each command's client in between.
//!
//! For example, if entry 5 has been applied and a message raises the commit index to 7, the
//! commands at 6 and 7 are applied in that order. Entry 8 must wait, because a new leader could
//! still replace it.
//!
//! Invariant: the state depends only on the log and the options, and each command is applied once.

use super::entry::{EntryData, Payload};
use super::entry_id::{EntryId, Index};
use super::log::IndexedEntry;
use super::node::{Node, NodeContext};
use shardlab_base::{Duration, Time};

/// The usual `max_log_age` of [`Replica::maybe_compact`].
pub const DEFAULT_MAX_LOG_AGE: Duration = Duration::seconds(60);

/// A deterministic state machine driven by committed commands. `Payload` declares its `Command` and
/// `State` types.
pub trait App: Payload {
    /// The result of a command, for the client that proposed it.
    type Output: Clone + core::fmt::Debug;
    /// Must be identical on all replicas of a group.
    type Options: Clone + core::fmt::Debug + Default;

    /// The state before the first log entry.
    fn initial_state() -> Self::State;
    /// Executes the command of the entry at `index`. Must be deterministic.
    fn apply(
        state: &mut Self::State,
        index: Index,
        command: &Self::Command,
        options: &Self::Options,
    ) -> Self::Output;
    /// The part of `state` to include in a snapshot.
    fn snapshot_state(state: &Self::State, _: &Self::Options) -> Self::State {
        state.clone()
    }
}

/// A committed entry that has just been applied.
#[derive(Clone, Debug)]
pub struct AppliedEntry<Output> {
    pub entry_id: EntryId,
    /// `None` for a no-op or a membership change, which the application does not see.
    pub output: Option<Output>,
}

/// A Raft node and its application state.
#[derive(Clone, Debug)]
pub struct Replica<A: App> {
    node: Node<A>,
    state: A::State,
    options: A::Options,
    applied: Index,
    /// Index of the latest snapshot.
    snapshot_index: Index,
    /// Zero after a restart, so that frequent crashes cannot postpone compaction.
    compacted_at: Time,
}

impl<A: App> Replica<A> {
    /// `state` is the state before the first log entry. If the node has recovered a snapshot,
    /// `restore_from_snapshot` replaces it.
    #[must_use]
    pub fn new(node: Node<A>, state: A::State, options: A::Options) -> Self {
        Self {
            node,
            state,
            options,
            applied: Index(0),
            snapshot_index: Index(0),
            compacted_at: Time::ZERO,
        }
    }

    #[must_use]
    pub fn node(&self) -> &Node<A> {
        &self.node
    }

    pub fn node_mut(&mut self) -> &mut Node<A> {
        &mut self.node
    }

    /// Mutable access for reads that lazily build a lookup structure inside the state. Only applied
    /// log entries may change the state's logical contents.
    pub fn state_mut(&mut self) -> &mut A::State {
        &mut self.state
    }

    #[must_use]
    pub fn state(&self) -> &A::State {
        &self.state
    }

    /// Last applied index.
    #[must_use]
    pub fn applied_index(&self) -> Index {
        self.applied
    }

    /// Restores the state from a newly installed snapshot. Returns whether there was one.
    pub fn restore_from_snapshot(&mut self) -> bool {
        let Some(snapshot) = self.node.take_unapplied_snapshot() else { return false };
        self.state.clone_from(&snapshot.state);
        self.applied = snapshot.last_included.index;
        self.snapshot_index = snapshot.last_included.index;
        true
    }

    /// Applies the next committed entry, if there is one.
    pub fn apply_next(&mut self) -> Option<AppliedEntry<A::Output>> {
        let IndexedEntry { index, entry } = self.node.take_next_committed()?;
        self.applied = index;
        let output = match &entry.data {
            EntryData::Command(command) => {
                Some(A::apply(&mut self.state, index, command, &self.options))
            }
            EntryData::Noop | EntryData::Members(_) => None,
        };
        Some(AppliedEntry { entry_id: EntryId::new(index, entry.term), output })
    }

    /// Compacts a log that is larger than `max_log_bytes` or was last compacted over `max_log_age`
    /// ago, unless a follower is catching up from it. Unapplied entries always stay.
    pub fn maybe_compact(
        &mut self,
        max_log_bytes: u64,
        max_log_age: Option<Duration>,
        ctx: &mut NodeContext<'_, A>,
    ) {
        let is_old = max_log_age.is_some_and(|age| ctx.now.since(self.compacted_at) > age);
        // Compaction keeps `retained_entries` entries for slow followers. These alone may exceed
        // the size limit, so also require more than that many entries since the last snapshot.
        let applied_since_snapshot = self.applied.0.saturating_sub(self.snapshot_index.0);
        if (is_old || self.node.log().bytes() > max_log_bytes)
            && applied_since_snapshot > self.node.config().retained_entries
            && !self.node.is_log_needed_for_catch_up(ctx.now)
        {
            self.compact(ctx);
        }
    }

    /// Compacts the log: replaces the applied entries with a snapshot of the state.
    #[inline(never)]
    pub fn compact(&mut self, ctx: &mut NodeContext<'_, A>) {
        self.snapshot_index = self.applied;
        self.compacted_at = ctx.now;
        let state = A::snapshot_state(&self.state, &self.options);
        self.node.compact(self.applied, state, ctx);
    }
}
