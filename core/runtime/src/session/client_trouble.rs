//! Counts each client's retries, timeouts and other failures, so that the page can show them.
//!
//! A total would mark a client forever after one bad second. The counts are therefore also kept for
//! the current *episode*, which ends after `EPISODE_GAP` without trouble. For example, a client
//! that retries at 2 s and 3 s shows "2 retries" until 8 s, and nothing after that.

use crate::client::{ClientEvent, Outcome};
use crate::lab::{AttemptOutcome, TraceEvent};
use alloc::collections::BTreeMap;
use serde::Serialize;
use shardlab_base::{Duration, NodeId, Time};

const EPISODE_GAP: Duration = Duration::seconds(5);

/// The attempts of one client that did not succeed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TroubleCounts {
    /// Requests sent again because an attempt timed out or was turned away.
    pub retries: u64,
    /// Requests on which the client gave up at their deadline.
    pub timeouts: u64,
    /// Requests that the client dropped unsent. A lab with its own kind of client reports all its
    /// failed requests here, whatever the reason.
    pub failures: u64,
}

impl core::ops::AddAssign for TroubleCounts {
    fn add_assign(&mut self, other: Self) {
        self.retries += other.retries;
        self.timeouts += other.timeouts;
        self.failures += other.failures;
    }
}

/// A client's unsuccessful attempts up to the playback position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ClientTrouble {
    pub total: TroubleCounts,
    /// Since the last five seconds without trouble.
    pub recent: TroubleCounts,
}

#[derive(Clone, Copy, Debug)]
struct TrackedClient {
    trouble: ClientTrouble,
    last_trouble_at: Time,
}

/// Holds only the clients that have had trouble.
#[derive(Clone, Debug, Default)]
pub(super) struct TroubleTracker {
    clients: BTreeMap<NodeId, TrackedClient>,
}

impl TroubleTracker {
    pub(super) fn record(&mut self, client: NodeId, now: Time, event: &TraceEvent) {
        let mut added = TroubleCounts::default();
        match event {
            TraceEvent::Client(ClientEvent::Retried { .. }) => added.retries = 1,
            TraceEvent::Client(ClientEvent::Completed { outcome: Outcome::Unknown, .. }) => {
                added.timeouts = 1;
            }
            TraceEvent::Client(ClientEvent::Rejected { .. }) => added.failures = 1,
            _ if matches!(event.attempt_outcome(), Some(AttemptOutcome::Failed)) => {
                added.failures = 1;
            }
            _ => return,
        }
        let mut trouble = self.of(client, now);
        trouble.total += added;
        trouble.recent += added;
        self.clients.insert(client, TrackedClient { trouble, last_trouble_at: now });
    }

    pub(super) fn of(&self, client: NodeId, now: Time) -> ClientTrouble {
        let Some(tracked) = self.clients.get(&client) else { return ClientTrouble::default() };
        let mut trouble = tracked.trouble;
        if now.since(tracked.last_trouble_at) >= EPISODE_GAP {
            trouble.recent = TroubleCounts::default();
        }
        trouble
    }
}
