//! Invariants shared by all key-value stores.
//!
//! Clients touch only some keys at some times, so their results alone would miss most damage. The
//! invariants therefore also consult `common.ledger`, which tracks the nodes that hold the newest
//! acknowledged write of each key. `durable` and `replicated` count those copies.
//!
//! For `available`, a running copy is necessary but not sufficient. For example, the one survivor
//! of three Raft replicas holds every key and can serve none. The lab is therefore asked for an
//! *outage*, which is its own reason why a key cannot be served. In addition, no operation may fail
//! or be rejected. An operation whose fate is unknown, because its client crashed or the run ended
//! during a long wait, leaves the invariant untested.
//!
//! The parent module defines *rejected*.

use super::metrics::{ClientMetrics, NO_CHECKED_READS};
use crate::lab::{ErasedCheckInput, InvariantKind};
use crate::metric::CommonMetrics;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;

/// A property that a scenario can expect of any key-value store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClientInvariant {
    /// Every key has enough running replicas to be served, and every operation has an answer.
    Available,
    /// No acknowledged write is lost.
    Durable,
    /// Every key is fully replicated on running nodes at the end of the run.
    Replicated,
    /// No read misses a write that was acknowledged before it began.
    Fresh,
    /// The history is linearizable. Checked separately, after the run.
    Linearizable,
}

/// The metrics of one cluster on which a `ClientInvariant` is evaluated.
#[derive(Clone, Copy, Debug)]
pub struct ClientObservations<'p> {
    pub common: &'p CommonMetrics,
    pub client: &'p ClientMetrics,
    /// Gives access to the counts of replicas, which are computed on demand because they are too
    /// costly to compute for every invariant.
    pub input: &'p ErasedCheckInput<'p>,
}

impl ClientObservations<'_> {
    pub(super) fn can_serve_every_key(&self) -> bool {
        self.common.ledger.unavailable() == 0 && self.input.outage().is_none()
    }

    /// The reason why the absence of failures does not show that the cluster was available.
    fn untested_availability_reason(&self) -> Option<&'static str> {
        let Self { common, client, input } = *self;
        if client.has_abandoned_op() {
            Some("a client crashed while it was waiting for an answer")
        } else if client.answered_count() == 0 {
            Some("no operation was answered")
        } else if client.has_stalled_op(input.now, input.attempt_timeout) {
            Some("the run ended while an operation had long been waiting for its answer")
        } else if common.ledger.live_key_count() == 0
            && (input.monitor.outage(input).is_some() || !input.has_running_server())
        {
            // `input.outage()` ignores an outage while there is no key to serve, so the invariant
            // has held. The lab is asked directly, because such a run is no evidence for it.
            Some("the cluster could not serve at the end, but held no key")
        } else {
            None
        }
    }
}

impl ClientInvariant {
    #[must_use]
    pub fn from_keyword(keyword: &str) -> Option<Self> {
        Some(match keyword {
            "available" => Self::Available,
            "durable" => Self::Durable,
            "replicated" => Self::Replicated,
            "fresh" => Self::Fresh,
            "linearizable" => Self::Linearizable,
            _ => return None,
        })
    }

    #[must_use]
    pub fn kind(self) -> InvariantKind {
        match self {
            Self::Available | Self::Durable | Self::Fresh => InvariantKind::Service,
            Self::Replicated => InvariantKind::State,
            Self::Linearizable => InvariantKind::History,
        }
    }

    /// Whether checking the invariant needs client operations in the scenario.
    #[must_use]
    pub fn requires_operations(self) -> bool {
        // Durability also applies to preloaded keys.
        matches!(self, Self::Available | Self::Fresh | Self::Linearizable)
    }

    /// Whether the invariant has held so far.
    #[must_use]
    pub fn holds(self, cluster: &ClientObservations<'_>) -> bool {
        match self {
            Self::Available => {
                cluster.client.failed == 0
                    && cluster.client.rejected == 0
                    && cluster.can_serve_every_key()
            }
            Self::Durable => cluster.common.ledger.lost() == 0,
            // Replication that the end of the run cut short is untested; see `vacuous_reason`.
            Self::Replicated => {
                cluster.input.under_replicated() == 0 || cluster.input.ended_while_replicating()
            }
            Self::Fresh => cluster.client.stale_reads == 0,
            // Decided by the history checker.
            Self::Linearizable => true,
        }
    }

    /// The reason why the run has not exercised the invariant, if it has not.
    #[must_use]
    pub fn vacuous_reason(self, cluster: &ClientObservations<'_>) -> Option<&'static str> {
        let (ledger, client) = (&cluster.common.ledger, cluster.client);
        match self {
            Self::Available => cluster.untested_availability_reason(),
            Self::Durable | Self::Fresh if client.writes > 0 && !ledger.has_acked_values() => {
                Some("no write of a value was acknowledged")
            }
            Self::Durable if !ledger.has_acked_values() => Some("no key was loaded or written"),
            Self::Replicated if cluster.input.ended_while_replicating() => {
                Some("the run ended while a write was still being replicated")
            }
            Self::Replicated if ledger.live_key_count() == 0 => Some("there are no keys"),
            Self::Durable if client.unchecked_values > 0 => {
                Some("a stored value may be that of a write that timed out too long ago to tell")
            }
            Self::Fresh if client.unchecked_reads > 0 => {
                Some("a read may have seen a write that timed out too long ago to tell")
            }
            // A read is checked only if its key had an acknowledged write when the read began.
            Self::Fresh if client.staleness_checked_reads == 0 => Some(NO_CHECKED_READS),
            Self::Durable | Self::Replicated | Self::Fresh | Self::Linearizable => None,
        }
    }

    /// Describes the observations behind the verdict.
    #[must_use]
    pub fn describe(self, clusters: &[ClientObservations<'_>]) -> String {
        let findings = self.describe_findings(clusters);
        if matches!(self, Self::Fresh | Self::Durable)
            && let Some(coverage) =
                clusters.iter().find_map(|cluster| cluster.client.coverage_remark())
        {
            return format!("{findings}; {coverage}");
        }
        findings
    }

    fn describe_findings(self, clusters: &[ClientObservations<'_>]) -> String {
        let sum =
            |count: fn(&ClientObservations<'_>) -> u64| -> u64 { clusters.iter().map(count).sum() };
        match self {
            Self::Available => {
                let peak = sum(|cluster| cluster.common.ledger.peak_unavailable());
                let failed = sum(|cluster| cluster.client.failed);
                let keys = match clusters.iter().find_map(|cluster| cluster.input.outage()) {
                    Some(outage) if peak == 0 => String::from(outage),
                    // Operations also fail without a majority, which these counts do not show.
                    None if peak == 0 && failed > 0 => {
                        String::from("every key kept a running copy")
                    }
                    _ => format!("{} unavailable at peak", pluralize(peak, "key")),
                };
                let text = format!("{keys}, {} failed", pluralize(failed, "operation"));
                match sum(|cluster| cluster.client.rejected) {
                    0 => text,
                    count => format!("{text}, {count} rejected by clients"),
                }
            }
            Self::Durable => {
                let lost_now = sum(|cluster| cluster.common.ledger.lost());
                // A lost key may have been rewritten since, or preloaded again by a wiped node. The
                // present count alone would then understate the loss.
                let peak = sum(|cluster| cluster.common.ledger.peak_lost());
                let lost_earlier =
                    clusters.iter().any(|cluster| cluster.common.first_lost_seq.is_some());
                let mut text = format!("{} lost", pluralize(lost_now, "key"));
                if peak > lost_now {
                    text = format!("{text}, after an earlier loss of {}", pluralize(peak, "key"));
                } else if lost_now == 0 && lost_earlier {
                    text.push_str(", after an earlier loss");
                }
                if clusters.iter().any(|cluster| cluster.client.has_unstored_ack) {
                    text.push_str(
                        "; a write was acknowledged while no replica had it on disk, which counts \
                         as a loss",
                    );
                }
                text
            }
            Self::Replicated => {
                let under_replicated = sum(|cluster| cluster.input.under_replicated());
                format!("{} under-replicated", pluralize(under_replicated, "key"))
            }
            Self::Fresh => {
                let stale = pluralize(sum(|cluster| cluster.client.stale_reads), "stale read");
                match sum(|cluster| cluster.client.unchecked_reads) {
                    0 => stale,
                    count => format!("{stale}, {count} unchecked"),
                }
            }
            // Reported by the history checker.
            Self::Linearizable => String::new(),
        }
    }

    /// Sorted sequence numbers of the events that support the verdict.
    #[must_use]
    pub fn evidence(self, clusters: &[ClientObservations<'_>]) -> Vec<u32> {
        let events = clusters.iter().flat_map(|cluster| match self {
            Self::Available => [
                cluster.common.first_unavailable_seq,
                cluster.client.first_failed_seq.or(cluster.client.first_rejected_seq),
            ],
            Self::Durable => [cluster.common.first_lost_seq, None],
            // No event marks under-replication, so point to the latest rebalance instead.
            Self::Replicated => [cluster.common.last_rebalance_seq, None],
            Self::Fresh => [cluster.client.first_stale_read_seq, None],
            Self::Linearizable => [None, None],
        });
        let mut events: Vec<u32> = events.flatten().collect();
        events.sort();
        events
    }
}
