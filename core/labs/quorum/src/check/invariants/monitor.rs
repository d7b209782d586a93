//! Feeds a run's events to the `QuorumChecker`, and its findings to the runtime's ledger, from
//! which the `durable` and `replicated` verdicts are computed.
//!
//! The monitor adds what the nodes' own trace events cannot tell the checker. For example, a node
//! reports what its disk holds when it boots, which is too late if it never boots again. The
//! monitor therefore inspects the simulated disk after each fault, so that a run that destroys the
//! last copy of a key and then ends does not pass as durable. It also inspects the final state, to
//! tell a violation from work that the end of the run interrupted.
//!
//! The [crate documentation](crate) defines the terms.

use super::deliveries::{Deliveries, DeliveryScope};
use super::disks::DiskContents;
use super::membership::{FinalNetwork, Link};
use super::reads::PendingScan;
use super::{OpId, QuorumChecker, QuorumInvariant};
use crate::check::metrics::QuorumMetrics;
use crate::system::machine::Durable;
use crate::system::message::RecoveredHint;
use crate::system::record::Record;
use crate::{Config, Process};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cell::LazyCell;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::client::{ClientEvent, OpKind, Outcome};
use shardlab_runtime::lab::{ClusterView, EventMeta, Monitor, MonitorResult, Observation};
use shardlab_runtime::metric::CommonMetrics;
use shardlab_sim::Fault;
use shardlab_storage::{Item, Key};

/// The rate of a clock without drift, in parts per million.
const NOMINAL_CLOCK_RATE_PPM: u64 = 1_000_000;
/// A heartbeat that another node relays may spend two round trips on the network.
const RELAYED_HEARTBEAT_HOPS: u64 = 4;

/// The state on which the invariants of one cluster are decided.
#[derive(Clone, Debug, Default)]
pub struct QuorumMonitor {
    pub(super) checker: QuorumChecker,
    /// Scans have no trace events of their own, so they are followed by their clients' events.
    scans: BTreeMap<OpId, PendingScan>,
    has_ended: bool,
    /// The run ended with divergent replicas, but only because writes were still on their way.
    ended_while_converging: bool,
    /// Set once a run with gossip has ended.
    final_network: Option<FinalNetwork>,
}

impl Monitor<Process> for QuorumMonitor {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, Process>,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> MonitorResult {
        // A new rule may be a repair, like `lose 0%`.
        if let Observation::NetworkFault(Fault::Healed | Fault::LinkRuleAdded { .. }) = observation
        {
            self.checker.membership.on_disturbance(meta.at);
        }
        if let Observation::NetworkFault(_) | Observation::Request(_) | Observation::Timer =
            observation
        {
            return MonitorResult::default();
        }
        self.checker.last_seq = meta.seq;
        self.checker.prune_if_due(meta.at, /* is_scanning */ !self.scans.is_empty());
        match observation {
            Observation::Lab(event) => self.checker.observe(meta.node, meta.at, meta.seq, event),
            Observation::Client(ClientEvent::Completed {
                outcome: Outcome::Written(item), ..
            }) => common.ledger.revive_purged_key(item, meta.at),
            Observation::Client(event) => self.observe_scan(meta, event, cluster),
            Observation::Fault(fault) => self.observe_fault(meta, fault, cluster, common),
            _ => return MonitorResult::default(),
        }
        for (key, status) in core::mem::take(&mut self.checker.sibling_changes) {
            common.ledger.set_sibling_status(&key, status, meta.at);
        }
        if let Some(missed) = self.checker.missed_sibling.take() {
            common.missed_sibling = Some(missed);
        }
        if common.ledger.lost() > 0 {
            common.first_lost_seq.get_or_insert(meta.seq);
        }
        MonitorResult { metrics_changed: true, ..MonitorResult::default() }
    }

    fn finish(&mut self, cluster: &ClusterView<'_, Process>, _: &mut CommonMetrics) {
        self.has_ended = true;
        if self.checker.divergent_count() > 0 {
            let deliveries = Deliveries::new(*cluster, DeliveryScope::WritesAndRepairs);
            let mut divergent =
                self.checker.keys.iter().filter(|state| state.divergent_since.is_some());
            self.ended_while_converging =
                divergent.all(|state| deliveries.explains_divergence(state));
        } else {
            self.ended_while_converging = false;
        }
        self.final_network = final_network(cluster);
    }
}

impl QuorumMonitor {
    /// Whether replicas differ in mid-run, but only because of ordinary replication. A brief
    /// difference is always taken for that. A longer one must be due to a slow link or disk, and
    /// not to a write that awaits repair, because a deadline for convergence measures the repair.
    pub(super) fn is_converging(&self, cluster: ClusterView<'_, Process>, now: Time) -> bool {
        // At the end of the run, `finish` has already excused the writes that are on their way.
        if self.has_ended || self.checker.divergent_count() == 0 {
            return false;
        }
        let deliveries = LazyCell::new(|| Deliveries::new(cluster, DeliveryScope::Writes));
        self.checker.lasting_divergences(now).all(|state| deliveries.explains_divergence(state))
    }

    /// Whether there are `under_replicated` keys, and all their missing copies are on their way.
    pub(crate) fn is_replicating<'k>(
        &self,
        cluster: ClusterView<'_, Process>,
        under_replicated: impl Iterator<Item = &'k Key>,
    ) -> bool {
        let mut keys = under_replicated.peekable();
        if keys.peek().is_none() {
            return false;
        }
        let deliveries = Deliveries::new(cluster, DeliveryScope::WritesAndRepairs);
        keys.all(|key| {
            let state = self.checker.keys.get(key);
            state.is_some_and(|state| deliveries.explains_under_replication(state))
        })
    }

    /// If the end of the run came too early to decide `invariant`, explains why.
    pub(super) fn interruption(
        &self,
        invariant: QuorumInvariant,
        now: Time,
    ) -> Option<&'static str> {
        let membership = &self.checker.membership;
        let is_still_detecting = |network: &FinalNetwork| {
            membership.wrong_views() > 0 && !membership.has_overdue_view(now, network)
        };
        match invariant {
            QuorumInvariant::Converged if self.ended_while_converging => {
                Some("the run ended while a write was still being replicated")
            }
            QuorumInvariant::MembershipConverged
                if self.final_network.as_ref().is_some_and(is_still_detecting) =>
            {
                Some("the run ended before gossip had time to detect the last change")
            }
            _ => None,
        }
    }

    pub(crate) fn copy_findings(&self, metrics: &mut QuorumMetrics) {
        metrics.coverage = self.checker.coverage();
        metrics.divergent_keys = self.checker.divergent_count();
        metrics.first_missed_read = self.checker.first_stale_read();
        metrics.gossip = self.checker.membership.metrics();
    }

    fn observe_scan(
        &mut self,
        meta: EventMeta,
        event: &ClientEvent,
        cluster: &ClusterView<'_, Process>,
    ) {
        if let ClientEvent::Invoked(invocation) = event
            && let OpKind::Scan(limit) = invocation.kind
            && let Some(Config::Client(config)) = cluster.config(meta.node)
        {
            let read_quorum = config.router.read_quorum;
            let scan = PendingScan { limit, read_quorum, started_seq: meta.seq };
            self.scans.insert(OpId { client: meta.node, op: invocation.op }, scan);
        } else if let ClientEvent::Completed { op, outcome } = event
            && let Some(scan) = self.scans.remove(&OpId { client: meta.node, op: *op })
            && let Outcome::Rows(rows) = outcome
        {
            self.checker.on_scan_completed(scan, rows);
        }
    }

    fn observe_fault(
        &mut self,
        meta: EventMeta,
        fault: Fault,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) {
        let EventMeta { node, at, seq } = meta;
        match fault {
            Fault::Crashed | Fault::Halted => {
                self.checker.membership.on_crash(node, at);
                self.checker.on_process_exit(node);
                self.scans.retain(|op_id, _| op_id.client != node);
            }
            Fault::Paused => self.checker.membership.on_pause(node, at),
            Fault::Resumed => self.checker.membership.on_resume(node, at),
            Fault::NodeCostChanged { .. } | Fault::ClockDrift { .. } => {
                self.checker.membership.on_disturbance(at);
            }
            _ => {}
        }
        // If the fault damaged a disk, tell the ledger and the checker what is left on it.
        let Some(disk) = damaged_disk(cluster, node, fault) else { return };
        let items: Vec<Item> = disk.records.iter().filter_map(Record::newest_item).collect();
        common.ledger.reset_from_disk(node, items.iter(), at);
        for hint in disk.hints.values() {
            if let Some(item) = hint.payload.newest_item() {
                common.ledger.record_hint(node, hint.id, &item, at);
            }
        }
        // A running node still serves its records from memory, so they are not lost to reads until
        // the node stops.
        if cluster.machine(node).is_some() {
            self.checker.on_corrupted(node, &disk.records);
        } else {
            let records: Vec<Record> = disk.records.iter().cloned().collect();
            let hints: Vec<RecoveredHint> = disk.hints.values().map(RecoveredHint::from).collect();
            let contents = DiskContents {
                records: &records,
                hints: &hints,
                needs_rebuild: disk.needs_rebuild(),
            };
            self.checker.reconcile_with_disk(node, contents, at, seq);
        }
    }
}

/// The links that are cut at the end of the run, and the time that gossip needs over the others.
/// `None` without gossip.
fn final_network(cluster: &ClusterView<'_, Process>) -> Option<FinalNetwork> {
    let config = cluster.nodes().find_map(|node| match cluster.config(node)? {
        Config::Node(config) => Some(config),
        Config::Client(_) => None,
    })?;
    let nominal_time = config.spec.detection_time()?;
    // Each node times its rounds by its own clock, so the slowest clock sets the pace.
    let lowest_drift_ppm = config.layout.nodes().map(|node| cluster.drift_ppm(node)).min()?;
    let clock_rate_ppm = NOMINAL_CLOCK_RATE_PPM - u64::from(lowest_drift_ppm.min(0).unsigned_abs());
    let time_for_rounds = nominal_time.0.saturating_mul(NOMINAL_CLOCK_RATE_PPM) / clock_rate_ppm;
    let (mut slowest_link, mut cut_links) = (Duration::ZERO, BTreeSet::new());
    for from in config.layout.nodes() {
        for to in config.layout.nodes().filter(|to| *to != from) {
            if cluster.is_link_dead(from, to) {
                cut_links.insert(Link { sender: from, receiver: to });
            } else {
                slowest_link = slowest_link.max(cluster.latency(from, to));
            }
        }
    }
    let time_on_network = slowest_link.0.saturating_mul(RELAYED_HEARTBEAT_HOPS);
    let detection_time = Duration(time_for_rounds.saturating_add(time_on_network));
    Some(FinalNetwork { detection_time, cut_links })
}

/// The contents of a storage node's disk, if `fault` may have cost it acknowledged writes.
fn damaged_disk(cluster: &ClusterView<'_, Process>, node: NodeId, fault: Fault) -> Option<Durable> {
    let Some(Config::Node(_)) = cluster.config(node) else { return None };
    let disk = cluster.durable(node)?;
    let is_damaged = match fault {
        Fault::Wiped
        | Fault::Corrupted
        | Fault::UnsyncedWritesLost { .. }
        | Fault::WritesTorn { .. } => true,
        Fault::Crashed | Fault::Halted => disk.corrupt_records > 0,
        _ => false,
    };
    // Writes that a lying disk has acknowledged are not lost until the node crashes.
    is_damaged.then(|| cluster.acked_unsynced_state(node).unwrap_or_else(|| disk.clone()))
}
