//! Single and compound faults.

use shardlab_base::{DelayDistribution, Duration, NodeId};
use shardlab_raft::machine::Request;
use shardlab_raft::{Body, Message};
use shardlab_sim::{
    DiskProfile, InFlightMessage, LinkChange, LinkProfile, LinkRule, MessageFault,
    NetworkPartition, NodeSelector,
};

use super::super::replica::{Numbers, TestCommand};
use super::SwarmRun;

impl SwarmRun {
    /// Injects a fault or an admin command.
    pub(super) fn inject_random_fault(&mut self) {
        let node = self.random_node();
        let all_nodes = || NodeSelector::AllExcept(vec![]);
        match self.rng.below(31) {
            0 | 1 => {
                let left = NodeSelector::Only(self.random_nodes());
                let NodeSelector::Only(nodes) = &left else { return };
                let right = NodeSelector::AllExcept(nodes.clone());
                let one_way = self.rng.bernoulli(300_000);
                self.world.partition(NetworkPartition { left, right, one_way }, &mut self.out);
            }
            2 => {
                let (left, right) =
                    (NodeSelector::Only(vec![node]), NodeSelector::Only(self.random_nodes()));
                self.world
                    .partition(NetworkPartition { left, right, one_way: true }, &mut self.out);
            }
            3 | 4 => self.world.heal(&mut self.out),
            5 | 6 if self.lying_disk != Some(node) => {
                if self.rng.bernoulli(400_000) {
                    self.world.enable_torn_writes(node, &mut self.out);
                }
                self.world.crash(node, &mut self.out);
            }
            7 | 8 => self.world.start(node, &mut self.out),
            9 => self.world.pause(node, &mut self.out),
            10 => self.world.resume(node, &mut self.out),
            11 => {
                let change = LinkChange {
                    loss: Some(self.rng.below(200_000) as u32),
                    duplicate: Some(self.rng.below(200_000) as u32),
                    reorder: Some(self.rng.below(300_000) as u32),
                    slowdown: Some(self.rng.between(50, 1_000) as u32),
                    ..LinkChange::default()
                };
                self.world.add_rule(
                    LinkRule { from: all_nodes(), to: all_nodes(), change },
                    &mut self.out,
                );
            }
            12 => {
                let sync = DelayDistribution::Uniform(
                    Duration::ZERO,
                    Duration::millis(self.rng.between(1, 60)),
                );
                let lie = self.world.disk(node).durability_lag;
                let slow = DiskProfile { sync, durability_lag: lie, ..DiskProfile::default() };
                self.world.set_disk(node, slow, &mut self.out);
            }
            13 | 14 => {
                let mut voters = self.random_nodes();
                let learners: Vec<NodeId> =
                    self.random_nodes().into_iter().filter(|it| !voters.contains(it)).collect();
                if self.rng.bernoulli(300_000) {
                    // An empty voter set is possible, and is rejected.
                    voters.retain(|it| !learners.contains(it));
                }
                for leader in self.leaders() {
                    let request = Request::Members(voters.clone(), learners.clone());
                    self.submit(leader, TestCommand::Raft(request));
                }
            }
            15 => {
                for leader in self.leaders() {
                    self.submit(leader, TestCommand::Raft(Request::Transfer(node)));
                }
            }
            16 | 17 => self.submit(node, TestCommand::Compact),
            18 => self.submit(node, TestCommand::Raft(Request::Campaign)),
            // Wipe or corrupt the disk; recovery detects it at the next start.
            19 if self.may_lose_disk(node) => {
                self.world.wipe(node, &mut self.out);
            }
            20 | 21 if self.may_lose_disk(node) => {
                self.world.corrupt(node, &mut self.out);
                if self.rng.bernoulli(500_000) {
                    self.world.crash(node, &mut self.out);
                    self.world.start(node, &mut self.out);
                }
            }
            // Disk full: the next write fails and halts the node until it is restarted.
            28 if self.lying_disk != Some(node) => {
                let full = DiskProfile { capacity: Some(0), ..DiskProfile::default() };
                self.world.set_disk(node, full, &mut self.out);
                self.full_disks.push(node);
                self.outcome.full += 1;
            }
            22 | 23 => self.isolate_leader(),
            24 | 25 => self.interrupt_snapshot(),
            26 | 27 if self.may_lose_disk(node) => self.crash_during_recovery(node),
            _ if self.lease && self.rng.bernoulli(500_000) => {
                // Keep drift within the lease margin.
                let drift = self.rng.between(0, 40_000) as i32 - 20_000;
                self.world.drift(node, drift, &mut self.out);
            }
            _ => {
                let (from, to) = (node, self.random_node());
                let action = match self.rng.below(3) {
                    0 => MessageFault::Drop,
                    1 => MessageFault::Duplicate,
                    _ => MessageFault::Delay(Duration::millis(400)),
                };
                self.world.inject_message_fault(from, to, 0, action, &mut self.out);
            }
        }
        self.process_events();
    }

    /// Partitions the leader from a minority, then from one more voter, which campaigns at that
    /// moment.
    fn isolate_leader(&mut self) {
        let Some(leader) = self.leaders().pop() else { return };
        let Some(replica) = self.world.machine(leader) else { return };
        let mut others = replica.node.members().voters.clone();
        others.retain(|node| *node != leader);
        if others.is_empty() {
            return;
        }
        let first = self.rng.below(others.len() as u64) as usize;
        others.rotate_left(first);
        let candidate = others[0];
        let minority = others[others.len() - others.len() / 2..].to_vec();
        self.world.heal(&mut self.out);
        for node in others.iter().copied() {
            self.world.start(node, &mut self.out);
            self.world.resume(node, &mut self.out);
        }
        let pause = self.rng.between(20, 200);
        self.run(Duration::millis(pause));
        let (left, right) = (NodeSelector::Only(vec![leader]), NodeSelector::Only(minority));
        let one_way = self.rng.bernoulli(500_000);
        self.world.partition(NetworkPartition { left, right, one_way }, &mut self.out);
        for _ in 0..self.rng.between(5, 20) {
            self.write();
            self.run(Duration::millis(25));
        }
        let (left, right) = (NodeSelector::Only(vec![leader]), NodeSelector::Only(vec![candidate]));
        self.world.partition(NetworkPartition { left, right, one_way: false }, &mut self.out);
        self.submit(candidate, TestCommand::Raft(Request::Campaign));
        self.outcome.isolated += 1;
        for _ in 0..self.rng.between(5, 25) {
            let pause = self.rng.between(1, 10);
            self.run(Duration::millis(pause));
            self.write();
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
        self.world.crash(node, &mut self.out);
        for _ in 0..self.rng.between(3, 12) {
            self.write();
            let pause = self.rng.between(1, 30);
            self.run(Duration::millis(pause));
        }
        self.submit(leader, TestCommand::Compact);
        self.world.start(node, &mut self.out);
        let late = self.rng.bernoulli(500_000);
        let mut duplicated = false;
        for _ in 0..100 {
            duplicated |= late && !duplicated && self.duplicate_first_chunk(leader, node);
            let incoming = self.world.machine(node).and_then(|it| it.node.incoming_snapshot());
            let enough = if late { 100 * self.rng.between(1, 6) } else { 0 };
            if incoming.is_none_or(|it| it.offset < enough) {
                self.run(Duration::micros(700));
                continue;
            }
            self.outcome.interrupted_snapshots += 1;
            if late {
                self.world.crash(node, &mut self.out);
                let down = self.rng.between(1, 150);
                self.run(Duration::millis(down));
                self.world.start(node, &mut self.out);
            } else if self.rng.bernoulli(500_000) {
                self.world.crash(leader, &mut self.out);
            } else {
                let (left, right) =
                    (NodeSelector::Only(vec![leader]), NodeSelector::AllExcept(vec![leader]));
                self.world
                    .partition(NetworkPartition { left, right, one_way: false }, &mut self.out);
            }
            break;
        }
        self.process_events();
    }

    /// Corrupts a disk in a bare majority, then crashes that node again during its recovery write,
    /// keeping an arbitrary subset of in-flight writes. A lagging node then campaigns.
    fn crash_during_recovery(&mut self, node: NodeId) {
        let Some(leader) = self.leaders().pop().filter(|leader| *leader != node) else { return };
        let Some(replica) = self.world.machine(leader) else { return };
        let mut lagging = replica.node.members().voters.clone();
        let minority_size = lagging.len() / 2;
        lagging.retain(|other| *other != leader && *other != node);
        lagging.truncate(minority_size);
        self.world.heal(&mut self.out);
        let (left, right) =
            (NodeSelector::Only(lagging.clone()), NodeSelector::AllExcept(lagging.clone()));
        self.world.partition(NetworkPartition { left, right, one_way: false }, &mut self.out);
        for _ in 0..self.rng.between(1, 6) {
            self.write();
            self.run(Duration::millis(25));
        }
        let sync = DelayDistribution::Constant(Duration::millis(self.rng.between(20, 100)));
        self.world.set_disk(node, DiskProfile { sync, ..DiskProfile::default() }, &mut self.out);
        self.world.corrupt(node, &mut self.out);
        self.world.crash(node, &mut self.out);
        self.world.start(node, &mut self.out);
        let pause = self.rng.between(1, 60);
        self.run(Duration::millis(pause));
        self.world.enable_torn_writes(node, &mut self.out);
        let pause = self.rng.between(1, 60);
        self.run(Duration::millis(pause));
        self.world.crash(node, &mut self.out);
        if self.rng.bernoulli(700_000) {
            self.world.crash(leader, &mut self.out);
        }
        self.world.heal(&mut self.out);
        self.world.start(node, &mut self.out);
        if let Some(first) = lagging.first() {
            self.submit(*first, TestCommand::Raft(Request::Campaign));
        }
        self.outcome.recovery_crashes += 1;
    }

    fn duplicate_first_chunk(&mut self, leader: NodeId, node: NodeId) -> bool {
        let between = |flight: &InFlightMessage| flight.from == leader && flight.to == node;
        let mut flights: Vec<_> =
            self.world.in_flight().filter(|(flight, _)| between(flight)).collect();
        flights.sort_by_key(|(flight, _)| flight.due);
        let first = |message: &Message<Numbers>| {
            matches!(message.body, Body::InstallSnapshot { offset: 0, snapshot: None, .. })
        };
        let Some(position) = flights.iter().position(|(_, message)| first(message)) else {
            return false;
        };
        let late = MessageFault::Delay(Duration::millis(self.rng.between(20, 300)));
        let out = &mut self.out;
        self.world.inject_message_fault(leader, node, position, MessageFault::Duplicate, out);
        self.world.inject_message_fault(leader, node, position, late, out);
        self.outcome.late_chunks += 1;
        true
    }

    pub(super) fn heal_all(&mut self) {
        self.world.heal(&mut self.out);
        let healthy = LinkProfile::default();
        let change = LinkChange {
            loss: Some(healthy.loss),
            duplicate: Some(healthy.duplicate),
            reorder: Some(healthy.reorder),
            slowdown: Some(healthy.slowdown),
            ..LinkChange::default()
        };
        let (from, to) = (NodeSelector::AllExcept(vec![]), NodeSelector::AllExcept(vec![]));
        self.world.add_rule(LinkRule { from, to, change }, &mut self.out);
        for node in std::mem::take(&mut self.full_disks) {
            // Force recovery: a write may have failed without the node being notified yet.
            self.world.crash(node, &mut self.out);
        }
        for node in (0..self.len()).map(NodeId) {
            self.world.set_disk(node, DiskProfile::default(), &mut self.out);
            self.world.resume(node, &mut self.out);
            self.world.start(node, &mut self.out);
        }
        self.process_events();
    }
}
