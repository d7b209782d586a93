//! The leader's record of one follower, with flow control, like etcd's `tracker.Progress`. See the
//! [crate's terms](crate#terms).
//!
//! A new leader does not know where a follower's log stops matching its own, and a long pipeline of
//! appends from the wrong place would be wasted. It therefore *probes* with one append at a time,
//! and moves back after each rejection. Once an append is accepted, it *replicates*: it sends
//! entries without waiting for replies, up to a limit on what is unacknowledged. If the follower
//! needs entries that have been compacted, it gets a snapshot first.
//!
//! For example, the leader probes after index 9, and the follower answers that its log ends at 4.
//! The next probe follows index 4 and succeeds, and from then on appends are pipelined. If one of
//! them is lost, the follower rejects the next, and the leader returns to probing.

use super::entry::{Payload, Snapshot};
use super::entry_id::Index;
use super::membership::ReplicaId;
pub use super::snapshot::SendWindow;
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId, Time};

/// How the leader is currently sending its log to a follower.
#[derive(Clone, Debug, PartialEq)]
pub enum ProgressState<P: Payload> {
    /// The match point is unknown: one append at a time.
    Probe {
        /// A probe is in flight.
        paused: bool,
    },
    /// Appends are pipelined.
    Replicate,
    /// The needed entries are compacted: a snapshot is sent in chunks.
    Snapshot { snapshot: Rc<Snapshot<P>>, window: Box<SendWindow> },
}

/// One attempt of a follower to reach the end of the leader's log (dissertation §4.2.1).
#[derive(Clone, Copy, Debug)]
struct CatchUpRound {
    /// The leader's last index when the round began.
    target: Index,
    started_at: Time,
}

/// An append that the follower has not acknowledged.
#[derive(Clone, Copy, Debug)]
struct UnackedAppend {
    last_index: Index,
    bytes: u64,
}

/// Another member of the group, as its leader sees it.
#[derive(Clone, Debug)]
pub struct Peer<P: Payload> {
    pub node: NodeId,
    pub progress: Progress<P>,
}

/// What the leader knows of one follower's log and responsiveness.
#[derive(Clone, Debug)]
pub struct Progress<P: Payload> {
    /// The paper's `matchIndex`; durable on the follower.
    pub matched: Index,
    /// The paper's `nextIndex`.
    pub next: Index,
    pub state: ProgressState<P>,
    /// Responded since the last quorum check.
    pub recently_active: bool,
    /// When the follower last responded, on the leader's clock.
    pub last_contact: Option<Time>,
    /// `None` until the first acknowledgement.
    catch_up_round: Option<CatchUpRound>,
    /// The last catch-up round finished within an election timeout.
    last_catch_up_was_timely: bool,
    /// The leader numbers its heartbeat broadcasts; this is the last that the follower
    /// acknowledged. Unrelated to catch-up rounds.
    pub acked_heartbeat_round: u64,
    /// The highest commit index sent to the follower.
    pub sent_commit: Index,
    /// The follower's replica id as last heard, which the membership may not list yet.
    pub replica: ReplicaId,
    /// The leader's heartbeat round when `replica` was first seen.
    pub first_seen_heartbeat_round: u64,
    /// The replica lost acknowledged entries. Replication pauses until a new replica id responds.
    pub data_lost: bool,
    /// The follower was sent a snapshot, so compaction tries to keep the entries that follow it.
    /// A compaction clears the flag if the follower no longer needs the discarded range, or if
    /// keeping the entries would cost too much; see `retain_log_for_catch_up`.
    pub(super) snapshot_sent: bool,
    /// Oldest first. Used only in the `Replicate` state.
    inflight: VecDeque<UnackedAppend>,
    inflight_bytes: u64,
}

/// A follower at most this many entries behind the commit index counts as caught up. Under steady
/// writes, a healthy follower is never exactly up to date.
const MAX_CAUGHT_UP_LAG: u64 = 64;

impl<P: Payload> Progress<P> {
    #[must_use]
    pub fn new(replica: ReplicaId, next: Index) -> Self {
        Self {
            matched: Index(0),
            next,
            state: ProgressState::Probe { paused: false },
            recently_active: false,
            last_contact: None,
            catch_up_round: None,
            last_catch_up_was_timely: false,
            acked_heartbeat_round: 0,
            sent_commit: Index(0),
            replica,
            first_seen_heartbeat_round: 0,
            data_lost: false,
            snapshot_sent: false,
            inflight: VecDeque::new(),
            inflight_bytes: 0,
        }
    }

    /// Starts over for a follower that has just responded with a new replica id, and that therefore
    /// counts as recently active.
    pub fn reset_for_replica(&mut self, replica: ReplicaId, next: Index, heartbeat_round: u64) {
        *self = Self {
            first_seen_heartbeat_round: heartbeat_round,
            recently_active: true,
            ..Self::new(replica, next)
        };
    }

    pub fn record_contact(&mut self, now: Time) {
        self.recently_active = true;
        self.last_contact = Some(now);
    }

    /// Tracks catch-up rounds (dissertation §4.2.1). A round ends when the follower has everything
    /// that the log held at its start.
    pub fn update_catch_up(
        &mut self,
        leader_last_index: Index,
        now: Time,
        election_timeout: Duration,
    ) {
        if self.catch_up_round.is_none_or(|round| self.matched >= round.target) {
            self.last_catch_up_was_timely = self
                .catch_up_round
                .is_some_and(|round| now.since(round.started_at) <= election_timeout);
            self.catch_up_round = Some(CatchUpRound { target: leader_last_index, started_at: now });
        }
    }

    /// Whether making this a voter would not stall commits: it is responsive, and either lags by
    /// few entries or finishes catch-up rounds within `election_timeout`.
    #[must_use]
    pub fn is_caught_up(&self, commit: Index, now: Time, election_timeout: Duration) -> bool {
        let is_recent = |time: Time| now.since(time) <= election_timeout;
        let keeping_pace = self.last_catch_up_was_timely
            && self.catch_up_round.is_some_and(|round| is_recent(round.started_at));
        // A follower that has acknowledged nothing would otherwise pass while the log is short.
        let within_max_lag =
            self.matched > Index(0) && self.matched.0 + MAX_CAUGHT_UP_LAG >= commit.0;
        !self.data_lost
            && self.last_contact.is_some_and(is_recent)
            && (within_max_lag || keeping_pace)
    }

    /// The index after which the follower needs the leader's log.
    pub(super) fn resume_index(&self) -> Index {
        match &self.state {
            ProgressState::Snapshot { snapshot, .. } => snapshot.last_included.index,
            ProgressState::Probe { .. } | ProgressState::Replicate => self.matched,
        }
    }

    /// Forgets everything that the follower has acknowledged, and pauses replication to it.
    pub fn mark_data_lost(&mut self) {
        let (replica, next, round) = (self.replica, self.next, self.first_seen_heartbeat_round);
        *self =
            Self { data_lost: true, first_seen_heartbeat_round: round, ..Self::new(replica, next) };
    }

    #[must_use]
    pub fn inflight_count(&self) -> usize {
        self.inflight.len()
    }

    /// Whether flow control forbids sending another append.
    #[must_use]
    pub fn is_paused(&self, max_appends: u32, max_bytes: u64) -> bool {
        match self.state {
            ProgressState::Probe { paused } => paused || self.data_lost,
            ProgressState::Replicate => {
                self.inflight.len() >= max_appends as usize || self.inflight_bytes >= max_bytes
            }
            ProgressState::Snapshot { .. } => true,
        }
    }

    pub fn on_append_sent(&mut self, upto: Index, bytes: u64) {
        match &mut self.state {
            ProgressState::Probe { paused } => *paused = true,
            ProgressState::Replicate => {
                self.next = upto.next();
                self.inflight.push_back(UnackedAppend { last_index: upto, bytes });
                self.inflight_bytes += bytes;
            }
            ProgressState::Snapshot { .. } => {}
        }
    }

    fn clear_inflight(&mut self) {
        self.inflight.clear();
        self.inflight_bytes = 0;
    }

    /// Abandons the appends in flight, and probes from `next` or after the match index, whichever
    /// is later.
    pub fn become_probe(&mut self, next: Index) {
        self.clear_inflight();
        self.state = ProgressState::Probe { paused: false };
        self.next = next.max(self.matched.next());
    }

    fn become_replicate(&mut self) {
        self.clear_inflight();
        self.state = ProgressState::Replicate;
        self.next = self.matched.next();
    }

    fn release_oldest_inflight(&mut self) {
        if let Some(append) = self.inflight.pop_front() {
            self.inflight_bytes -= append.bytes;
        }
    }

    /// Records that the follower's log matches up to `upto`, and returns whether that is news.
    pub fn on_ack(&mut self, upto: Index) -> bool {
        if self.data_lost {
            return false;
        }
        while self.inflight.front().is_some_and(|append| append.last_index <= upto) {
            self.release_oldest_inflight();
        }
        let advanced = upto > self.matched;
        self.matched = self.matched.max(upto);
        self.next = self.next.max(upto.next());
        match &self.state {
            ProgressState::Probe { .. } => self.become_replicate(),
            // The follower has every entry that the snapshot covers, so it no longer needs it.
            ProgressState::Snapshot { snapshot, .. }
                if self.matched >= snapshot.last_included.index =>
            {
                self.become_replicate();
            }
            ProgressState::Replicate | ProgressState::Snapshot { .. } => {}
        }
        advanced
    }

    /// Backs off after a rejected append; the logs may match up to `hint`. Returns false for a
    /// stale rejection.
    pub fn on_reject(&mut self, prev_log_index: Index, hint: Index) -> bool {
        match self.state {
            ProgressState::Replicate => {
                // The follower has since acknowledged that entry.
                if prev_log_index <= self.matched {
                    return false;
                }
                self.become_probe(self.matched.next());
                true
            }
            ProgressState::Probe { .. } => {
                // The rejection does not answer the latest probe.
                if self.next.prev() != prev_log_index {
                    return false;
                }
                // Move back by at least one entry, and further if the hint allows it, but never
                // into the part of the log that is known to match.
                self.next = prev_log_index.min(hint.next()).max(self.matched.next());
                self.state = ProgressState::Probe { paused: false };
                true
            }
            ProgressState::Snapshot { .. } => false,
        }
    }

    /// Allows one more append, in case one was lost. A probed follower that already has the
    /// leader's whole log switches to `Replicate`.
    pub fn on_heartbeat_reply(
        &mut self,
        max_appends: u32,
        max_bytes: u64,
        leader_last_index: Index,
    ) {
        let is_window_full = self.is_paused(max_appends, max_bytes);
        match &mut self.state {
            ProgressState::Probe { .. } if self.matched == leader_last_index => {
                self.on_ack(leader_last_index);
            }
            ProgressState::Probe { paused } => *paused = false,
            ProgressState::Replicate if is_window_full => self.release_oldest_inflight(),
            ProgressState::Replicate | ProgressState::Snapshot { .. } => {}
        }
    }
}
