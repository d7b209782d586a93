//! Single and compound faults for the randomized Raft test.
//!
//! Probabilities are in parts per million. `lying_disk` names a node whose disk acknowledges syncs
//! before they are durable. That node must never crash, since Raft cannot tolerate the undetected
//! loss of synced writes. `may_lose_disk` says whether the run can afford to destroy a node's disk.
//! `outcome` counts the compound faults that were injected.
//!
//! `world` is the simulator, and `world.machine(node)` a node's process, if it is up. `leaders()`
//! lists every node that believes it is the leader, including deposed ones.

use shardlab_base::{DelayDistribution, Duration, NodeId};
use shardlab_raft::machine::Request;
use shardlab_raft::{Body, Message};
use shardlab_sim::{
    DiskProfile, InFlightMessage, LinkChange, LinkProfile, LinkRule, MessageFault,
    NetworkPartition, NodeSelector,
};

use super::super::replica::{TestCommand, TestPayload};
use super::SwarmRun;

impl SwarmRun {
    /// Injects a fault or an admin command.
    pub(super) fn inject_random_fault(&mut self) {
        let node = self.random_node();
        let all_nodes = || NodeSelector::AllExcept(vec![]);
        // An arm's weight is the number of values that it matches. The remaining values, and those
        // whose guard fails, fall through to clock drift or a single-message fault.
        match self.rng.below(31) {
            0 | 1 => {
                let nodes = self.random_nodes();
                let left = NodeSelector::Only(nodes.clone());
                let right = NodeSelector::AllExcept(nodes);
                let one_way = self.rng.bernoulli(300_000);
                self.world.partition(NetworkPartition { left, right, one_way }, &mut self.events);
            }
            2 => {
                let (left, right) =
                    (NodeSelector::Only(vec![node]), NodeSelector::Only(self.random_nodes()));
                self.world
                    .partition(NetworkPartition { left, right, one_way: true }, &mut self.events);
            }
            3 | 4 => self.world.heal_partitions(&mut self.events),
            5 | 6 if self.lying_disk != Some(node) => {
                if self.rng.bernoulli(400_000) {
                    self.world.enable_torn_writes(node, &mut self.events);
                }
                self.world.crash(node, &mut self.events);
            }
            7 | 8 => self.world.start(node, &mut self.events),
            9 => self.world.pause(node, &mut self.events),
            10 => self.world.resume(node, &mut self.events),
            11 => {
                let change = LinkChange {
                    loss_ppm: Some(self.rng.below(200_000) as u32),
                    duplicate_ppm: Some(self.rng.below(200_000) as u32),
                    reorder_ppm: Some(self.rng.below(300_000) as u32),
                    slowdown_percent: Some(self.rng.between(50, 1_000) as u32),
                    ..LinkChange::default()
                };
                self.world.add_rule(
                    LinkRule { from: all_nodes(), to: all_nodes(), change },
                    &mut self.events,
                );
            }
            12 => {
                let sync_latency = DelayDistribution::Uniform {
                    low: Duration::ZERO,
                    high: Duration::millis(self.rng.between(1, 60)),
                };
                let durability_lag = self.world.disk(node).durability_lag;
                let slow = DiskProfile { sync_latency, durability_lag, ..DiskProfile::default() };
                self.world.set_disk(node, slow, &mut self.events);
            }
            13 | 14 => {
                let mut voters = self.random_nodes();
                let learners: Vec<NodeId> = self
                    .random_nodes()
                    .into_iter()
                    .filter(|member| !voters.contains(member))
                    .collect();
                if self.rng.bernoulli(300_000) {
                    // This removes nothing, as the sets are disjoint. The branch stays because
                    // dropping its random draw would change the run of every existing seed.
                    voters.retain(|member| !learners.contains(member));
                }
                for leader in self.leaders() {
                    let request = Request::ChangeMembership {
                        voters: voters.clone(),
                        learners: learners.clone(),
                    };
                    self.submit(leader, TestCommand::Raft(request));
                }
            }
            15 => {
                for leader in self.leaders() {
                    self.submit(leader, TestCommand::Raft(Request::TransferLeadership(node)));
                }
            }
            16 | 17 => self.submit(node, TestCommand::Compact),
            18 => self.submit(node, TestCommand::Raft(Request::Campaign)),
            // Wipe or corrupt the disk. The node detects the damage when it next starts.
            19 if self.may_lose_disk(node) => {
                self.world.wipe(node, &mut self.events);
            }
            20 | 21 if self.may_lose_disk(node) => {
                self.world.corrupt(node, &mut self.events);
                if self.rng.bernoulli(500_000) {
                    self.world.crash(node, &mut self.events);
                    self.world.start(node, &mut self.events);
                }
            }
            // Disk full: the next write fails and halts the node until it is restarted.
            28 if self.lying_disk != Some(node) => {
                let full = DiskProfile { capacity: Some(0), ..DiskProfile::default() };
                self.world.set_disk(node, full, &mut self.events);
                self.full_disks.push(node);
                self.outcome.full_disks += 1;
            }
            22 | 23 => self.isolate_leader(),
            24 | 25 => self.interrupt_snapshot(),
            26 | 27 if self.may_lose_disk(node) => self.crash_during_recovery(node),
            _ if self.leases_enabled && self.rng.bernoulli(500_000) => {
                // A drift of at most 2 % is within the safety margin of leader leases.
                let drift_ppm = self.rng.between(0, 40_000) as i32 - 20_000;
                self.world.set_clock_drift(node, drift_ppm, &mut self.events);
            }
            _ => {
                let (from, to) = (node, self.random_node());
                let action = match self.rng.below(3) {
                    0 => MessageFault::Drop,
                    1 => MessageFault::Duplicate,
                    _ => MessageFault::Delay(Duration::millis(400)),
                };
                let in_flight_index = 0;
                self.world.inject_message_fault(
                    from,
                    to,
                    in_flight_index,
                    action,
                    &mut self.events,
                );
            }
        }
        self.process_events();
    }

    /// Partitions the leader from a minority, then from one more voter, which campaigns at that
    /// moment. Lease reads then test whether the old leader serves stale data.
    fn isolate_leader(&mut self) {
        let Some(leader) = self.leaders().pop() else { return };
        let Some(replica) = self.world.machine(leader) else { return };
        let mut others = replica.node.members().voters.clone();
        others.retain(|node| *node != leader);
        if others.is_empty() {
            return;
        }
        let rotation = self.rng.below(others.len() as u64) as usize;
        others.rotate_left(rotation);
        let candidate = others[0];
        let minority = others[others.len() - others.len() / 2..].to_vec();
        self.world.heal_partitions(&mut self.events);
        for node in others.iter().copied() {
            self.world.start(node, &mut self.events);
            self.world.resume(node, &mut self.events);
        }
        let wait_ms = self.rng.between(20, 200);
        self.run_for(Duration::millis(wait_ms));
        let (left, right) = (NodeSelector::Only(vec![leader]), NodeSelector::Only(minority));
        let one_way = self.rng.bernoulli(500_000);
        self.world.partition(NetworkPartition { left, right, one_way }, &mut self.events);
        for _ in 0..self.rng.between(5, 20) {
            self.propose_commands();
            self.run_for(Duration::millis(25));
        }
        let (left, right) = (NodeSelector::Only(vec![leader]), NodeSelector::Only(vec![candidate]));
        self.world.partition(NetworkPartition { left, right, one_way: false }, &mut self.events);
        self.submit(candidate, TestCommand::Raft(Request::Campaign));
        self.outcome.isolated_leaders += 1;
        for _ in 0..self.rng.between(5, 25) {
            let wait_ms = self.rng.between(1, 10);
            self.run_for(Duration::millis(wait_ms));
            self.propose_commands();
            for node in self.leaders() {
                self.submit(node, TestCommand::Raft(Request::Read { lease: true }));
            }
        }
    }

    /// Makes a follower need a snapshot. Mid-transfer, either the leader fails, or the follower
    /// crashes and receives a duplicate chunk.
    fn interrupt_snapshot(&mut self) {
        let (node, Some(leader)) = (self.random_node(), self.leaders().pop()) else { return };
        if node == leader || self.lying_disk == Some(node) || self.lying_disk == Some(leader) {
            return;
        }
        self.world.crash(node, &mut self.events);
        for _ in 0..self.rng.between(3, 12) {
            self.propose_commands();
            let wait_ms = self.rng.between(1, 30);
            self.run_for(Duration::millis(wait_ms));
        }
        self.submit(leader, TestCommand::Compact);
        self.world.start(node, &mut self.events);
        let crash_follower = self.rng.bernoulli(500_000);
        let mut duplicated = false;
        for _ in 0..100 {
            duplicated |= crash_follower && !duplicated && self.duplicate_first_chunk(leader, node);
            let incoming =
                self.world.machine(node).and_then(|replica| replica.node.incoming_snapshot());
            // Wait until the follower has received this many bytes of the snapshot.
            let min_offset = if crash_follower { 100 * self.rng.between(1, 6) } else { 0 };
            if incoming.is_none_or(|incoming| incoming.received_bytes < min_offset) {
                self.run_for(Duration::micros(700));
                continue;
            }
            self.outcome.interrupted_snapshots += 1;
            if crash_follower {
                self.world.crash(node, &mut self.events);
                let downtime_ms = self.rng.between(1, 150);
                self.run_for(Duration::millis(downtime_ms));
                self.world.start(node, &mut self.events);
            } else if self.rng.bernoulli(500_000) {
                self.world.crash(leader, &mut self.events);
            } else {
                let (left, right) =
                    (NodeSelector::Only(vec![leader]), NodeSelector::AllExcept(vec![leader]));
                self.world
                    .partition(NetworkPartition { left, right, one_way: false }, &mut self.events);
            }
            break;
        }
        self.process_events();
    }

    /// Partitions off a minority so that it lags, and corrupts the disk of `node`, which is in the
    /// majority. Restarts `node` and crashes it again during its recovery write, keeping an
    /// arbitrary subset of in-flight writes. A lagging node then campaigns.
    fn crash_during_recovery(&mut self, node: NodeId) {
        let Some(leader) = self.leaders().pop().filter(|leader| *leader != node) else { return };
        let Some(replica) = self.world.machine(leader) else { return };
        let mut lagging = replica.node.members().voters.clone();
        let minority_size = lagging.len() / 2;
        lagging.retain(|other| *other != leader && *other != node);
        lagging.truncate(minority_size);
        self.world.heal_partitions(&mut self.events);
        let (left, right) =
            (NodeSelector::Only(lagging.clone()), NodeSelector::AllExcept(lagging.clone()));
        self.world.partition(NetworkPartition { left, right, one_way: false }, &mut self.events);
        for _ in 0..self.rng.between(1, 6) {
            self.propose_commands();
            self.run_for(Duration::millis(25));
        }
        let sync_latency = DelayDistribution::Constant(Duration::millis(self.rng.between(20, 100)));
        self.world.set_disk(
            node,
            DiskProfile { sync_latency, ..DiskProfile::default() },
            &mut self.events,
        );
        self.world.corrupt(node, &mut self.events);
        self.world.crash(node, &mut self.events);
        self.world.start(node, &mut self.events);
        let wait_ms = self.rng.between(1, 60);
        self.run_for(Duration::millis(wait_ms));
        self.world.enable_torn_writes(node, &mut self.events);
        let wait_ms = self.rng.between(1, 60);
        self.run_for(Duration::millis(wait_ms));
        self.world.crash(node, &mut self.events);
        if self.rng.bernoulli(700_000) {
            self.world.crash(leader, &mut self.events);
        }
        self.world.heal_partitions(&mut self.events);
        self.world.start(node, &mut self.events);
        if let Some(candidate) = lagging.first() {
            self.submit(*candidate, TestCommand::Raft(Request::Campaign));
        }
        self.outcome.recovery_crash_faults += 1;
    }

    /// Duplicates a snapshot's first chunk and delays one copy. Returns false, doing nothing, if no
    /// such chunk is in flight from `leader` to `node`.
    fn duplicate_first_chunk(&mut self, leader: NodeId, node: NodeId) -> bool {
        let is_on_link =
            |flight: &InFlightMessage<'_, _>| flight.from == leader && flight.to == node;
        let mut in_flight: Vec<_> = self.world.in_flight().filter(is_on_link).collect();
        in_flight.sort_by_key(|flight| flight.due);
        // Earlier chunks only simulate their size; the final one carries the actual `snapshot`.
        // Requiring `None` thus skips single-chunk transfers.
        let is_first_chunk = |message: &Message<TestPayload>| {
            matches!(message.body, Body::InstallSnapshot { offset: 0, snapshot: None, .. })
        };
        let Some(position) = in_flight.iter().position(|flight| is_first_chunk(flight.message))
        else {
            return false;
        };
        let delay = MessageFault::Delay(Duration::millis(self.rng.between(20, 300)));
        let out = &mut self.events;
        self.world.inject_message_fault(leader, node, position, MessageFault::Duplicate, out);
        self.world.inject_message_fault(leader, node, position, delay, out);
        self.outcome.delayed_chunks += 1;
        true
    }

    pub(super) fn heal_all(&mut self) {
        self.world.heal_partitions(&mut self.events);
        let healthy = LinkProfile::default();
        let change = LinkChange {
            loss_ppm: Some(healthy.loss_ppm),
            duplicate_ppm: Some(healthy.duplicate_ppm),
            reorder_ppm: Some(healthy.reorder_ppm),
            slowdown_percent: Some(healthy.slowdown_percent),
            ..LinkChange::default()
        };
        let (from, to) = (NodeSelector::AllExcept(vec![]), NodeSelector::AllExcept(vec![]));
        self.world.add_rule(LinkRule { from, to, change }, &mut self.events);
        for node in std::mem::take(&mut self.full_disks) {
            // A write to the full disk may have failed without the node knowing yet, which would
            // halt it after this healing. Crash it now, so that it restarts below.
            self.world.crash(node, &mut self.events);
        }
        for node in (0..self.node_count()).map(NodeId) {
            self.world.set_disk(node, DiskProfile::default(), &mut self.events);
            self.world.resume(node, &mut self.events);
            self.world.start(node, &mut self.events);
        }
        self.process_events();
    }
}
