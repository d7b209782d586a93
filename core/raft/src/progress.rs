//! Per-follower replication progress and flow control, like etcd's `tracker.Progress`.

use super::entry::{Payload, Snapshot};
use super::entry_id::Index;
use super::membership::ReplicaId;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use shardlab_base::{Span, Time};

#[derive(Clone, Debug, PartialEq)]
pub enum Stage<P: Payload> {
    /// The match point is unknown: one append at a time.
    Probe {
        /// A probe is in flight.
        waits: bool,
    },
    /// Appends are pipelined.
    Replicate,
    /// The needed entries are compacted: a snapshot is sent in chunks.
    Snapshot {
        snapshot: Rc<Snapshot<P>>,
        /// Bytes acknowledged.
        offset: u64,
        /// Start of the retransmission timeout.
        since: Time,
    },
}

#[derive(Clone, Debug)]
pub struct Progress<P: Payload> {
    /// The paper's `matchIndex`; durable on the follower.
    pub matched: Index,
    /// The paper's `nextIndex`.
    pub next: Index,
    pub stage: Stage<P>,
    /// Responded since the last quorum check.
    pub active: bool,
    /// On the leader's clock.
    pub heard_at: Option<Time>,
    /// Target index and start time.
    lap: Option<(Index, Time)>,
    /// The last catch-up round finished within an election timeout.
    in_time: bool,
    /// The last heartbeat round acknowledged.
    pub round: u64,
    pub told: Index,
    pub replica: ReplicaId,
    /// The leader's heartbeat round when `replica` was first seen.
    pub since_round: u64,
    /// The replica lost acknowledged entries. Replication pauses until a new replica id responds.
    pub forgot: bool,
    /// A snapshot was sent since the last compaction.
    pub(super) catches_up: bool,
    flights: VecDeque<(Index, u64)>,
    flight_bytes: u64,
}

/// In entries.
const NEAR: u64 = 64;

impl<P: Payload> Progress<P> {
    #[must_use]
    pub fn new(replica: ReplicaId, next: Index) -> Self {
        Self {
            matched: Index(0),
            next,
            stage: Stage::Probe { waits: false },
            active: false,
            heard_at: None,
            lap: None,
            in_time: false,
            round: 0,
            told: Index(0),
            replica,
            since_round: 0,
            forgot: false,
            catches_up: false,
            flights: VecDeque::new(),
            flight_bytes: 0,
        }
    }

    pub fn begin_again(&mut self, replica: ReplicaId, next: Index, round: u64) {
        *self = Self { since_round: round, active: true, ..Self::new(replica, next) };
    }

    pub fn is_there(&mut self, now: Time) {
        self.active = true;
        self.heard_at = Some(now);
    }

    /// Tracks catch-up rounds (dissertation §4.2.1). A round ends when the follower has everything
    /// that the log held at its start.
    pub fn run(&mut self, last: Index, now: Time, timeout: Span) {
        if self.lap.is_none_or(|(end, _)| self.matched >= end) {
            self.in_time = self.lap.is_some_and(|(_, since)| now.since(since) <= timeout);
            self.lap = Some((last, now));
        }
    }

    /// Whether promotion would not stall commits: the follower is responsive, and either lags by
    /// few entries or finishes catch-up rounds within `timeout`.
    #[must_use]
    pub fn keeps_up(&self, commit: Index, now: Time, timeout: Span) -> bool {
        let lately = |moment: Option<Time>| moment.is_some_and(|it| now.since(it) <= timeout);
        let runs = self.in_time && lately(self.lap.map(|(_, since)| since));
        let near = self.matched > Index(0) && self.matched.0 + NEAR >= commit.0;
        !self.forgot && lately(self.heard_at) && (near || runs)
    }

    pub fn forget(&mut self) {
        let (replica, next, round) = (self.replica, self.next, self.since_round);
        *self = Self { forgot: true, since_round: round, ..Self::new(replica, next) };
    }

    #[must_use]
    pub fn flights(&self) -> usize {
        self.flights.len()
    }

    #[must_use]
    pub fn is_full(&self, window: u32, window_bytes: u64) -> bool {
        match self.stage {
            Stage::Probe { waits } => waits || self.forgot,
            Stage::Replicate => {
                self.flights.len() >= window as usize || self.flight_bytes >= window_bytes
            }
            Stage::Snapshot { .. } => true,
        }
    }

    pub fn sent(&mut self, upto: Index, bytes: u64) {
        match &mut self.stage {
            Stage::Probe { waits } => *waits = true,
            Stage::Replicate => {
                self.next = upto.next();
                self.flights.push_back((upto, bytes));
                self.flight_bytes += bytes;
            }
            Stage::Snapshot { .. } => {}
        }
    }

    fn land(&mut self) {
        self.flights.clear();
        self.flight_bytes = 0;
    }

    pub fn probe(&mut self, next: Index) {
        self.land();
        self.stage = Stage::Probe { waits: false };
        self.next = next.max(self.matched.next());
    }

    /// Returns whether the match index advanced.
    pub fn took(&mut self, upto: Index) -> bool {
        if self.forgot {
            return false;
        }
        while self.flights.front().is_some_and(|(last, _)| *last <= upto) {
            if let Some((_, bytes)) = self.flights.pop_front() {
                self.flight_bytes -= bytes;
            }
        }
        let news = upto > self.matched;
        self.matched = self.matched.max(upto);
        self.next = self.next.max(upto.next());
        match &self.stage {
            Stage::Probe { .. } => {
                self.land();
                self.next = self.matched.next();
                self.stage = Stage::Replicate;
            }
            // The follower no longer needs the snapshot, whichever leader supplied the entries.
            Stage::Snapshot { snapshot, .. } if self.matched >= snapshot.mark.index => {
                self.land();
                self.next = self.matched.next();
                self.stage = Stage::Replicate;
            }
            Stage::Replicate | Stage::Snapshot { .. } => {}
        }
        news
    }

    /// Backs off after a rejected append; the logs may match up to `hint`. Returns false for a
    /// stale rejection.
    pub fn refused(&mut self, prev: Index, hint: Index) -> bool {
        match self.stage {
            Stage::Replicate => {
                if prev <= self.matched {
                    return false;
                }
                self.probe(self.matched.next());
                true
            }
            Stage::Probe { .. } => {
                if self.next.before() != prev {
                    return false;
                }
                self.next = prev.min(hint.next()).max(self.matched.next());
                self.stage = Stage::Probe { waits: false };
                true
            }
            Stage::Snapshot { .. } => false,
        }
    }

    /// Allows one more append, in case one was lost. A follower that matches `last` stops being
    /// probed.
    pub fn heard(&mut self, window: u32, window_bytes: u64, last: Index) {
        let full = self.is_full(window, window_bytes);
        match &mut self.stage {
            Stage::Probe { .. } if self.matched == last => {
                self.took(last);
            }
            Stage::Probe { waits } => *waits = false,
            Stage::Replicate if full => {
                if let Some((_, bytes)) = self.flights.pop_front() {
                    self.flight_bytes -= bytes;
                }
            }
            Stage::Replicate | Stage::Snapshot { .. } => {}
        }
    }
}
