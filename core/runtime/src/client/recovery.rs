//! Decides whether a key-value store has recovered from a fault, as `eventually` asks.
//!
//! Operations are only samples, so there are three answers. A recovery is shown (`has_recovered`),
//! refuted (not even `may_have_recovered`), or untested.
//!
//! For example, a node restarts at 4 s, and the deadline is at 5 s. An operation that begins at
//! 4.2 s and is answered at once shows that service resumed in time, and another at 6 s shows that
//! it lasted. A request that was sent to the crashed node at 3.9 s refutes nothing, even if it
//! times out only at 5.9 s.

use super::invariants::{ClientInvariant, ClientObservations};
use alloc::format;
use alloc::string::String;
use shardlab_base::{Duration, Time};

/// The time that an `eventually` expectation gives a cluster to recover.
#[derive(Clone, Copy, Debug)]
pub struct RecoveryWindow {
    pub last_fault: Time,
    pub within: Option<Duration>,
}

impl RecoveryWindow {
    /// The time from which operations count against the cluster. Without `within`, all operations
    /// since the fault do.
    #[must_use]
    pub fn end(self) -> Time {
        self.last_fault + self.within.unwrap_or(Duration::ZERO)
    }
}

impl ClientObservations<'_> {
    /// Whether an operation that began at or after `time` was answered.
    fn has_served_since(&self, time: Time) -> bool {
        self.client.last_answered_start.is_some_and(|start| start >= time)
    }

    /// Whether an operation failed that the outage before `deadline` cannot excuse. It either began
    /// later, or had the time to give up a lost attempt and to make another one in full.
    fn has_failure_since(&self, deadline: Time) -> bool {
        let timeout = self.input.attempt_timeout;
        self.client.last_failed_start.is_some_and(|start| start >= deadline)
            || self.client.last_failure_at.is_some_and(|end| end > deadline + timeout + timeout)
    }

    /// Whether a long wait suggests that a part of the cluster, such as one shard, is still failing
    /// over after the deadline. This is no proof, because the client may be trying the wrong nodes.
    fn is_stalled_after(&self, window: RecoveryWindow) -> bool {
        let Some(within) = window.within else { return false };
        let deadline = window.end();
        self.client.pending_starts().any(|start| {
            let answer_due_at = if start < deadline {
                // An attempt that was lost in the outage has to time out first.
                deadline + self.input.attempt_timeout
            } else {
                // No operation should take longer than the whole recovery may.
                start + within
            };
            self.input.now > answer_due_at
        })
    }
}

impl ClientInvariant {
    /// Whether the invariant holds for the servers and the latest operation. `holds` counts
    /// operations since the start of the run, so it stays false even after a recovery.
    #[must_use]
    pub fn holds_again(self, cluster: &ClientObservations<'_>) -> bool {
        match self {
            Self::Available => {
                cluster.client.was_last_op_answered() && cluster.can_serve_every_key()
            }
            Self::Fresh => cluster.client.was_last_read_fresh(),
            Self::Durable | Self::Replicated | Self::Linearizable => self.holds(cluster),
        }
    }

    /// Whether the present state shows a recovery. Servers can look healthy and serve nothing, as
    /// they do during an election, so only an answer shows that they are available.
    #[must_use]
    pub fn has_recovered(self, cluster: &ClientObservations<'_>, window: RecoveryWindow) -> bool {
        match self {
            Self::Available => {
                cluster.has_served_since(window.last_fault)
                    && !cluster.is_stalled_after(window)
                    && self.may_have_recovered(cluster, window.end())
            }
            Self::Fresh | Self::Durable | Self::Replicated | Self::Linearizable => {
                self.holds_again(cluster)
            }
        }
    }

    /// Whether the cluster may have recovered without any client noticing. An operation that began
    /// before `deadline` may report the outage after it has ended.
    #[must_use]
    pub fn may_have_recovered(self, cluster: &ClientObservations<'_>, deadline: Time) -> bool {
        let client = cluster.client;
        match self {
            Self::Available => {
                let is_failing =
                    !client.was_last_op_answered() && cluster.has_failure_since(deadline);
                !is_failing && cluster.can_serve_every_key()
            }
            Self::Fresh => {
                client.was_last_read_fresh()
                    || client.last_stale_read_start.is_none_or(|start| start < deadline)
            }
            Self::Durable | Self::Replicated | Self::Linearizable => false,
        }
    }

    /// Names the operation that is missing at or after `time`, without which a violation could
    /// have gone unnoticed. `durable` and `replicated` inspect the servers, and so need none.
    #[must_use]
    pub fn unexercised_since(self, cluster: &ClientObservations<'_>, time: Time) -> Option<String> {
        let client = cluster.client;
        match self {
            Self::Available if !cluster.has_served_since(time) => {
                Some(String::from("no operation began and was answered"))
            }
            Self::Fresh if client.last_checked_read_start.is_none_or(|start| start < time) => {
                Some(String::from("no written key was read"))
            }
            // Replicas are repaired key by key, so a read of one key says nothing about another.
            Self::Fresh => client
                .stale_key_unread_since(time)
                .map(|key| format!("`{}`, which had been stale, was not read", key.text())),
            Self::Available | Self::Durable | Self::Replicated | Self::Linearizable => None,
        }
    }
}
