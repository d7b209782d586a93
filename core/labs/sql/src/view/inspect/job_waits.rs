//! Finds the shard, gateway or controllers that keep a schema job from advancing.
//!
//! A healthy job nearly always has a request in flight, so naming every node that has yet to answer
//! would change the page with each round trip. A node is therefore named only if the job needs it
//! and it also has an [`Outage`], or has been silent for unusually long.
//!
//! For example, ADD COLUMN has sent its operations to s0 and s1, and neither has answered. If a
//! partition separates the gateway from the leader of s1, the job waits for "s1, which is
//! unreachable from gateway". Nothing is said of s0, or of a dead shard that the job has not asked.
//!
//! Every description completes the sentence "The job waits for".

use super::jobs::JobView;
use super::state::ClusterState;
use crate::Process;
use crate::system::event::Peer;
use crate::system::gateway::JobWaits;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_sharding::configuration::{CONTROLLER, ShardId};
use shardlab_sql::metadata::{JobId, MetadataService, SchemaJob};

/// A healthy gateway hears of a new version with one heartbeat, and reports it with the next.
const LEASE_REPORT_TICKS: u64 = 3;
const MAX_NAMED_CAUSES: usize = 2;

/// The reason why a node or a Raft group cannot answer.
#[derive(Clone, Copy, Debug)]
enum Outage {
    Down,
    Paused,
    NoQuorum,
    NoLeader,
    UnreachableFrom(NodeId),
    /// None of the above applies, but a request is overdue, as when a disk has stalled.
    Silent,
}

/// The metadata service on the controllers' leader, which alone has the gateways' reports.
struct LeadingService<'w> {
    node: NodeId,
    service: &'w MetadataService,
    /// The time on the leader's clock, by which leases expire.
    now: Time,
}

impl<'w> ClusterState<'w> {
    /// Describes the outage that delays a job which is running on `gateway`.
    pub(super) fn describe_outage(&self, job: &JobView, gateway: NodeId) -> Option<String> {
        if self.view.cluster.running_machine(gateway).is_none() {
            return Some(self.describe_gateway(gateway, Outage::Paused));
        }
        let waits = self.job_waits(job.id, gateway)?;
        let silence = |peer: Peer| {
            (waits.is_overdue && waits.unanswered.contains(&peer)).then_some(Outage::Silent)
        };
        // Every step ends with a checkpoint, so a job always needs the controllers.
        if let Some(outage) = self.controller_outage(gateway).or(silence(Peer::Controller)) {
            return Some(self.describe_controllers(outage));
        }
        let shards = needed_shards(job, &waits).into_iter().filter_map(|shard| {
            let outage = self.shard_outage(shard, gateway).or(silence(Peer::Shard(shard)))?;
            Some(format!("s{}, which is {}", shard.0, self.outage_text(outage)))
        });
        join_causes(shards).or_else(|| {
            let leader = self.leading_service()?;
            let awaited = leader.service.awaited_gateways(&waits.leases?.query, leader.now);
            self.describe_expiring_leases(&awaited, leader.node)
        })
    }

    /// Describes the gateways that have no outage, but are slow to report the leases that a job on
    /// `gateway` has asked about.
    pub(super) fn describe_late_reports(&self, job: JobId, gateway: NodeId) -> Option<String> {
        let wait = self.job_waits(job, gateway)?.leases?;
        let waited = self.view.cluster.clock(gateway).since(wait.since);
        if waited < self.config.ticks(LEASE_REPORT_TICKS) {
            return None;
        }
        let leader = self.leading_service()?;
        let awaited = leader.service.awaited_gateways(&wait.query, leader.now);
        let nodes = awaited.into_iter().filter_map(|index| self.config.gateways.get(index));
        join_causes(nodes.map(|node| format!("{} to report its leases", self.node_name(*node))))
    }

    /// Describes why the running gateways cannot yet take over a job that has lost its own.
    pub(super) fn describe_delayed_resumption(&self, job: &SchemaJob) -> Option<String> {
        let gateways = self.config.gateways.iter().copied();
        let running = gateways.filter(|node| self.view.cluster.machine(*node).is_some());
        // One gateway that reaches the controllers is enough to resume the job.
        let outages: Option<Vec<_>> = running.map(|node| self.controller_outage(node)).collect();
        if let Some(outages) = outages {
            return outages.first().map(|outage| self.describe_controllers(*outage));
        }
        let leader = self.leading_service()?;
        let awaited = leader.service.gateways_keeping_live(job.step?, leader.now);
        self.describe_expiring_leases(&awaited, leader.node)
    }

    /// Describes those of the gateways with these indexes that have lost contact with `leader`.
    fn describe_expiring_leases(&self, gateways: &[usize], leader: NodeId) -> Option<String> {
        join_causes(gateways.iter().filter_map(|index| {
            let gateway = *self.config.gateways.get(*index)?;
            let outage = self.node_outage(gateway, leader)?;
            let description = self.describe_gateway(gateway, outage);
            // Behind a one-way partition, a gateway may renew its lease without hearing any news.
            let is_renewing = matches!(outage, Outage::UnreachableFrom(_))
                && !self.view.cluster.is_link_dead(gateway, leader);
            Some(if is_renewing {
                description
            } else {
                format!("the lease of {description}, to expire")
            })
        }))
    }

    fn job_waits(&self, job: JobId, node: NodeId) -> Option<JobWaits<'w>> {
        let Process::Gateway(gateway) = self.view.cluster.machine(node)? else { return None };
        gateway.job_waits(job, self.view.cluster.clock(node))
    }

    fn leading_service(&self) -> Option<LeadingService<'w>> {
        let node = self.leader_of(CONTROLLER)?;
        let Process::Server(server) = self.view.cluster.machine(node)? else { return None };
        let service = server.handler.metadata_service()?;
        Some(LeadingService { node, service, now: self.view.cluster.clock(node) })
    }

    fn controller_outage(&self, caller: NodeId) -> Option<Outage> {
        self.group_outage(CONTROLLER, &self.config.layout.controllers, caller)
    }

    fn shard_outage(&self, shard: ShardId, caller: NodeId) -> Option<Outage> {
        let holder = self.group_of(shard)?;
        let group = self.groups().into_iter().find(|group| group.id == holder)?;
        self.group_outage(holder, &group.machines, caller)
    }

    fn group_outage(&self, group: GroupId, members: &[NodeId], caller: NodeId) -> Option<Outage> {
        let up = members.iter().filter(|node| self.view.cluster.machine(**node).is_some()).count();
        if up == 0 {
            return Some(Outage::Down);
        }
        if up <= members.len() / 2 {
            return Some(Outage::NoQuorum);
        }
        match self.leader_of(group) {
            Some(leader) => self.node_outage(leader, caller),
            None => Some(Outage::NoLeader),
        }
    }

    fn node_outage(&self, node: NodeId, caller: NodeId) -> Option<Outage> {
        let cluster = self.view.cluster;
        if cluster.machine(node).is_none() {
            Some(Outage::Down)
        } else if cluster.running_machine(node).is_none() {
            Some(Outage::Paused)
        } else {
            cluster.are_disconnected(node, caller).then_some(Outage::UnreachableFrom(caller))
        }
    }

    fn describe_controllers(&self, outage: Outage) -> String {
        format!("the controllers, which are {}", self.outage_text(outage))
    }

    fn describe_gateway(&self, gateway: NodeId, outage: Outage) -> String {
        format!("{}, which is {}", self.node_name(gateway), self.outage_text(outage))
    }

    fn outage_text(&self, outage: Outage) -> String {
        match outage {
            Outage::Down => "down".into(),
            Outage::Paused => "paused".into(),
            Outage::NoQuorum => "without a quorum".into(),
            Outage::NoLeader => "without a leader".into(),
            Outage::UnreachableFrom(node) => format!("unreachable from {}", self.node_name(node)),
            Outage::Silent => "not answering".into(),
        }
    }

    fn node_name(&self, node: NodeId) -> String {
        self.view.cluster.node_table().name(node)
    }
}

/// The shards that owe the job an answer, and those that it has yet to scan. A throttled scan has
/// no request in flight between two pages.
fn needed_shards(job: &JobView, waits: &JobWaits<'_>) -> BTreeSet<ShardId> {
    let asked = waits.unanswered.iter().filter_map(|peer| match peer {
        Peer::Shard(shard) => Some(*shard),
        Peer::Controller | Peer::Gateway => None,
    });
    let unfinished = job.scans.iter().filter(|scan| scan.percent < 100);
    asked.chain(unfinished.map(|scan| ShardId(scan.shard as u16))).collect()
}

/// Joins the first few causes, since a dead group can hold many shards.
fn join_causes(mut causes: impl Iterator<Item = String>) -> Option<String> {
    let mut named: Vec<_> = causes.by_ref().take(MAX_NAMED_CAUSES).collect();
    let others = causes.count();
    if others > 0 {
        named.push(format!("{others} more"));
    }
    (!named.is_empty()).then(|| named.join(", and for "))
}
