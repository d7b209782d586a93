//! Decides whether a key-value store has recovered from a fault, as `expect eventually` asks.
//!
//! The invariants `available` and `fresh` (no stale reads) are observed through client operations.
//! These only sample the store, so an absence of failures may just mean that nobody asked. There
//! are therefore three verdicts. A recovery is *shown* if operations succeeded in time
//! (`has_recovered`). It is *refuted* if the store still fails after the *deadline*, which is the
//! last fault plus the expectation's `within` (`may_have_recovered` is false). Otherwise it is
//! *untested*.
//!
//! For example, a node restarts at 4 s, and the deadline is at 5 s. An operation that begins at
//! 4.2 s and is answered at once shows that service resumed in time, and another at 6 s shows that
//! it lasted. A request that was sent to the crashed node at 3.9 s and fails at 5.1 s refutes
//! nothing, because it only reports the earlier outage.
//!
//! A fault rarely affects all operations alike, so each failed operation must be seen to work again
//! (`unretried_failure`). If a write of `x` by c2 has failed, then neither a read, nor a write by
//! c1, nor a write of `y` shows that it would now succeed. Random traffic, however, seldom repeats
//! an operation exactly. For a failure in such traffic, it is enough that any client of that
//! traffic succeeds with the same kind of operation after the deadline. `unchecked_remarks` then
//! tells the user how many keys were not retried.
//!
//! `durable` and `replicated` inspect the servers instead, and need no operations.

use super::invariants::{ClientInvariant, ClientObservations};
use super::metrics::retries::{AccessKind, Failure, OpClass, OpSample, RetryTracker};
use crate::metric::retention::RETENTION;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, Time};

/// The time that an `eventually` expectation gives a cluster to recover.
#[derive(Clone, Copy, Debug)]
pub struct RecoveryWindow {
    pub last_fault: Time,
    /// The expectation's time limit, counted from `last_fault`.
    pub within: Option<Duration>,
}

impl RecoveryWindow {
    /// The deadline, from which operations count against the cluster. Without `within`, all
    /// operations since the fault do.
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

    /// Names the kind of operation, write or read, of which none began at or after `time` and was
    /// answered. Returns `None` if both kinds were.
    #[must_use]
    pub fn untried_access_since(&self, time: Time) -> Option<&'static str> {
        let answers = &self.client.availability;
        if !answers.has_success_since(time, |class| class.access == AccessKind::Write) {
            Some("no write began and was answered")
        } else if !answers.has_success_since(time, |class| class.access != AccessKind::Write) {
            Some("no read began and was answered")
        } else {
            None
        }
    }

    /// Whether `class` has the access kind and mode of `op`, and a client of the same random
    /// traffic. Any of those clients will do, because they are interchangeable and some are used
    /// only while the others are waiting.
    ///
    /// A client is named after its traffic: `c2` without its number is `c`, which `c3` shares.
    fn is_same_traffic(&self, op: &OpSample, class: &OpClass) -> bool {
        let name = |client| self.input.nodes.get(client).map_or("", |node| &*node.short_name);
        let traffic_name = op
            .client_number
            .and_then(|number| name(op.class.client).strip_suffix(&number.to_string()));
        let is_member = traffic_name
            .and_then(|traffic_name| name(class.client).strip_prefix(traffic_name))
            .is_some_and(|number| number.parse::<u32>().is_ok());
        is_member && class.access == op.class.access && class.mode == op.class.mode
    }

    /// Whether an operation failed although the outage before `deadline` cannot excuse it. Such an
    /// operation either began at or after the deadline, or failed more than two timeouts after it:
    /// one to give up an attempt that was lost in the outage, and one for a fresh attempt.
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

    /// Whether the present state shows a recovery. Servers can look healthy and serve nothing, so
    /// an answer is needed. That answer may be a local read or come from another group, so the
    /// servers must also have finished their elections.
    #[must_use]
    pub fn has_recovered(self, cluster: &ClientObservations<'_>, window: RecoveryWindow) -> bool {
        match self {
            Self::Available => {
                cluster.has_served_since(window.last_fault)
                    && !cluster.is_stalled_after(window)
                    && !cluster.input.monitor.awaits_leader(cluster.input)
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

    /// Returns `None` for an invariant that no single operation can violate.
    fn retry_tracker<'p>(self, cluster: &ClientObservations<'p>) -> Option<&'p RetryTracker> {
        match self {
            Self::Available => Some(&cluster.client.availability),
            Self::Fresh => Some(&cluster.client.freshness),
            Self::Durable | Self::Replicated | Self::Linearizable => None,
        }
    }

    /// Says how the retries of `failure` fall short of showing a recovery by `deadline`, if they do.
    fn retry_gap(self, failure: &Failure, deadline: Time) -> Option<&'static str> {
        let has_lasted = failure.last_success_start.is_some_and(|start| start >= deadline);
        match failure.op.retry_succeeded_at {
            None => Some("did not repeat it successfully"),
            Some(at) if at > deadline => Some("repeated it successfully only after the deadline"),
            // One fresh read is not enough, because it may have missed the stale replica.
            Some(_) if self == Self::Fresh && !has_lasted => {
                Some("did not repeat it after the deadline")
            }
            Some(_) => None,
        }
    }

    /// Describes an operation that failed, was stale or was lost, and whose recovery nothing has
    /// confirmed.
    #[must_use]
    pub fn unretried_failure(
        self,
        cluster: &ClientObservations<'_>,
        deadline: Time,
    ) -> Option<String> {
        if self == Self::Durable && cluster.client.has_overwritten_loss {
            return Some(String::from("A lost write was overwritten, which is not a recovery"));
        }
        let tracker = self.retry_tracker(cluster)?;
        let unexcused_gap = |failure: &Failure| {
            let gap = self.retry_gap(failure, deadline)?;
            let is_same_traffic = |class: &OpClass| cluster.is_same_traffic(&failure.op, class);
            (!tracker.has_success_since(deadline, is_same_traffic)).then_some(gap)
        };
        let symptom = if self == Self::Fresh { "was stale" } else { "failed" };
        if let Some(old) = tracker.merged_failures().find(|old| unexcused_gap(old).is_some()) {
            let OpClass { client, access, .. } = &old.op.class;
            let (client, noun) = (cluster.input.nodes.name(*client), access.noun());
            return Some(format!(
                "A {noun} of {client} {symptom} more than {RETENTION} ago, and no {noun} of its \
                 traffic succeeded after the deadline"
            ));
        }
        tracker.failures().find_map(|failure| {
            let gap = unexcused_gap(failure)?;
            let OpClass { client, access, .. } = &failure.op.class;
            let (client, noun) = (cluster.input.nodes.name(*client), access.noun());
            let (key, start) = (failure.key.text(), Duration(failure.op.started_at.0));
            Some(format!(
                "The {noun} of `{key}` that {client} began at {start} {symptom}, and {client} \
                 {gap}. A retry must use the same key and the same read mode or consistency level"
            ))
        })
    }

    /// Lists what a passing verdict has not checked, so that the user does not overrate it.
    #[must_use]
    pub fn unchecked_remarks(
        self,
        cluster: &ClientObservations<'_>,
        window: RecoveryWindow,
    ) -> Vec<String> {
        let mut remarks = Vec::new();
        let Some(tracker) = self.retry_tracker(cluster) else { return remarks };
        let unretried =
            tracker.failures().filter(|failure| self.retry_gap(failure, window.end()).is_some());
        let keys: BTreeSet<_> = unretried.map(|failure| &failure.key).collect();
        if !keys.is_empty() {
            let keys = pluralize(keys.len() as u64, "affected key");
            remarks.push(format!("not checked: {keys} that the same client did not retry in time"));
        }
        if tracker.merged_failures().any(|old| self.retry_gap(old, window.end()).is_some()) {
            remarks.push(format!("not checked: keys that were affected more than {RETENTION} ago"));
        }
        // A client does not learn which replicas served it, so its retries may have missed one.
        let was_stale = self == Self::Fresh && cluster.client.stale_reads > 0;
        if was_stale && cluster.input.under_replicated() > 0 && !cluster.input.is_replicating() {
            remarks.push(String::from("not checked: replicas that are still behind or down"));
        }
        remarks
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
