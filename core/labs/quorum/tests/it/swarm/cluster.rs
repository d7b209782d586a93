//! A leaderless (Dynamo-style) cluster, workload and basic fault schedule derived from a seed.
//!
//! This is swarm testing: each seed enables its own random subset of features. `bugs` are planted
//! bugs for the checker to find. Probabilities, as passed to `bernoulli`, are in parts per million.
//!
//! Odd seeds add "extra" faults: the disk, clock, client and message faults of `super::faults`.

use std::rc::Rc;

use shardlab_base::{Duration, NodeId, Rng};
use shardlab_lab_quorum::check::invariants::{QuorumChecker, QuorumInvariant};
use shardlab_lab_quorum::system::bugs::Bug;
use shardlab_lab_quorum::system::layout::{Layout, Member};
use shardlab_lab_quorum::system::replication::{ConsistencyLevel, NodeLocation};
use shardlab_lab_quorum::system::router::{ClientConfig, QuorumRouterConfig};
use shardlab_lab_quorum::{Config, Process, QuorumEvent, Request, Spec};
use shardlab_runtime::client::{NodeEvent, Timeouts};
use shardlab_sim::{
    DiskProfile, Event, LinkProfile, NetworkPartition, NodeSelector, PowerState, SimEventKind,
    World,
};
use shardlab_storage::{Key, Value};

use super::INVARIANTS;
use super::faults::EXTRA_FAULT_KINDS;

const SCHEDULE_STEPS: u32 = 80;
pub(super) const CLIENTS: u32 = 3;

/// Counts that show whether a run exercised each mechanism.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Coverage {
    /// Reads that were required to observe the last write.
    pub(super) checked_reads: u64,
    /// Copies of acknowledged writes that were lost.
    pub(super) lost_copies: u64,
    /// Times that the replicas of a key agreed again after diverging.
    pub(super) reconverged: u64,
    pub(super) reads_after_delete: u64,
    pub(super) siblings: u64,
    pub(super) read_repairs: u64,
    pub(super) hints: u64,
    pub(super) hints_delivered: u64,
    pub(super) merkle_tree_diffs: u64,
    pub(super) tombstones_purged: u64,
    pub(super) quorum_failures: u64,
    pub(super) disk_wipes: u64,
    /// `LOCAL_QUORUM` reads required to observe the last write.
    pub(super) local_quorum_reads: u64,
    /// Injections per kind of extra fault.
    pub(super) extra_faults: [u64; EXTRA_FAULT_KINDS],
    pub(super) events: u64,
}

/// One randomly configured cluster, with the checker that follows it.
pub(super) struct SwarmRun {
    pub(super) world: World<Process>,
    pub(super) rng: Rng,
    pub(super) checker: QuorumChecker,
    pub(super) coverage: Coverage,
    pub(super) node_count: u32,
    pub(super) spec: Spec,
    pub(super) regions: u32,
    pub(super) has_extra_faults: bool,
    /// Whether a disk may still be wiped in this run.
    pub(super) may_lose_disk: bool,
    /// A counter that makes every written value unique.
    pub(super) last_value_stamp: u32,
}

impl SwarmRun {
    fn new(seed: u64, bugs: &[Bug]) -> Self {
        let mut rng = Rng::derive(seed, /* stream */ 17);
        let has_extra_faults = seed % 2 == 1;
        // Every fourth seed spans several geographic regions, alternately two and three.
        let regions = if seed % 4 == 3 { 2 + (seed / 4 % 2) as u32 } else { 1 };
        // Six replicas: three in each of two regions, or two in each of three.
        let replicas = if regions > 1 { 6 } else { 3 };
        let node_count = replicas + rng.below(4) as u32;
        let spec = Spec {
            replicas,
            lww: rng.bernoulli(500_000),
            sloppy: rng.bernoulli(400_000),
            read_repair: rng.bernoulli(700_000),
            hinted_handoff: rng.bernoulli(800_000),
            anti_entropy_interval: Some(Duration::millis(300)),
            gc_grace: Duration::seconds(2),
            hint_ttl: Some(Duration::millis(1_500)),
            max_hints: 40,
            // The read quorum R: a majority (`None`) with probability 4/6; 1 and 3 with 1/6 each.
            read: [None, Some(1), Some(3)][rng.below(6).saturating_sub(3) as usize],
            ..Spec::default()
        };
        let links = LinkProfile {
            loss_ppm: 5_000,
            duplicate_ppm: 5_000,
            reorder_ppm: 10_000,
            ..LinkProfile::default()
        };
        let location = |node: u32| NodeLocation { region: node % regions, rack: 0 };
        let members: Vec<Member> = (0..node_count)
            .map(|node| Member {
                node: NodeId(node),
                name: format!("n{node}").into(),
                location: location(node),
            })
            .collect();
        let layout = Rc::new(Layout::new(&members, spec.replicas as usize));
        let mut world = World::new(seed, links);
        let config = Rc::new(spec.node_config(layout.clone(), bugs));
        for node in 0..node_count {
            let rng_stream = u64::from(node);
            world.add_node(rng_stream, Config::Node(config.clone()), DiskProfile::default());
        }
        for client in 0..CLIENTS {
            let router_config = QuorumRouterConfig {
                coordinator_deadline: spec.coordinator_deadline(),
                levels: shardlab_lab_quorum::system::replication::DefaultLevels::default(),
                layout: layout.clone(),
                lww: spec.lww,
                sloppy: spec.sloppy,
                region: client % regions,
                read_quorum: spec.read_quorum(),
                write_quorum: spec.write_quorum(),
            };
            let timeouts =
                Timeouts { attempt: Duration::millis(150), deadline: Duration::millis(800) };
            let config = Rc::new(ClientConfig::new(timeouts, router_config));
            let rng_stream = 100 + u64::from(client);
            world.add_node(rng_stream, Config::Client(config), DiskProfile::default());
        }
        let (checker, coverage) = (QuorumChecker::default(), Coverage::default());
        let may_lose_disk = spec.write_quorum() > 1;
        let mut run = Self {
            world,
            rng,
            checker,
            coverage,
            node_count,
            spec,
            regions,
            has_extra_faults,
            may_lose_disk,
            last_value_stamp: 0,
        };
        for node in 0..node_count + CLIENTS {
            run.with_world(|world, out| world.start(NodeId(node), out));
        }
        run
    }

    /// Runs `action` on the simulator, and feeds its events to the checker and the coverage counts.
    pub(super) fn with_world(
        &mut self,
        action: impl FnOnce(&mut World<Process>, &mut Vec<Event<Process>>),
    ) {
        let mut out = Vec::new();
        action(&mut self.world, &mut out);
        self.coverage.events += out.len() as u64;
        for event in &out {
            let SimEventKind::Traced(NodeEvent::Lab(traced)) = &event.kind else { continue };
            self.checker.observe(event.node, event.at, event.seq, traced);
            match traced {
                QuorumEvent::Siblings { .. } => self.coverage.siblings += 1,
                QuorumEvent::ReadRepair { .. } => self.coverage.read_repairs += 1,
                QuorumEvent::HintStored { .. } => self.coverage.hints += 1,
                QuorumEvent::HintDelivered { .. } => self.coverage.hints_delivered += 1,
                QuorumEvent::TreesCompared { differing_leaves: 1.., .. } => {
                    self.coverage.merkle_tree_diffs += 1;
                }
                QuorumEvent::TombstonePurged(_) => self.coverage.tombstones_purged += 1,
                QuorumEvent::QuorumFailed { .. } => self.coverage.quorum_failures += 1,
                _ => {}
            }
        }
    }

    pub(super) fn run_for(&mut self, duration: Duration) {
        let until = self.world.now() + duration;
        self.with_world(|world, out| {
            while world.next_due().is_some_and(|due| due <= until) {
                world.step(out);
            }
            world.advance_to(until);
        });
    }

    fn random_node(&mut self) -> NodeId {
        NodeId(self.rng.below(u64::from(self.node_count)) as u32)
    }

    pub(super) fn submit_random_op(&mut self) {
        let client = NodeId(self.node_count + self.rng.below(u64::from(CLIENTS)) as u32);
        let key = Key::new(&format!("k{}", self.rng.below(4)));
        let level = match self.rng.below(8) {
            2..=5 if self.regions > 1 => Some(ConsistencyLevel::LocalQuorum),
            0 => Some(ConsistencyLevel::One),
            1 => Some(ConsistencyLevel::All),
            // Use the cluster's configured quorum sizes.
            _ => None,
        };
        let request = match self.rng.below(8) {
            0..=3 => Request::Get(key, level),
            4..=6 => {
                self.last_value_stamp += 1;
                let value = Value::Filler { stamp: self.last_value_stamp, bytes: 8 };
                Request::Put(key, Box::new(value), level)
            }
            _ => Request::Put(key, Box::new(Value::Tombstone), level),
        };
        self.with_world(|world, out| {
            world.request(client, request, out);
        });
    }
    fn step(&mut self) {
        let node = self.random_node();
        if self.has_extra_faults && self.rng.bernoulli(200_000) {
            self.inject_extra_fault(node);
            return;
        }
        match self.rng.below(24) {
            0 => self.with_world(|world, out| world.crash(node, out)),
            1 | 2 => self.restart_if_down(node),
            3 => self.with_world(|world, out| world.pause(node, out)),
            4 | 5 => self.with_world(|world, out| world.resume(node, out)),
            6 => {
                let isolated = Vec::from([node]);
                let one_way = self.rng.bernoulli(300_000);
                let partition = NetworkPartition {
                    left: NodeSelector::Only(isolated.clone()),
                    right: NodeSelector::AllExcept(isolated),
                    one_way,
                };
                self.with_world(|world, out| world.partition(partition, out));
            }
            7 | 8 => self.with_world(World::heal_partitions),
            9 if self.may_lose_disk => {
                // An acknowledged write may be on only W disks. With W > 1 it survives the loss of
                // one, so a run wipes at most one.
                self.may_lose_disk = false;
                self.coverage.disk_wipes += 1;
                self.with_world(|world, out| world.wipe(node, out));
                self.restart_if_down(node);
            }
            10 => {
                // An outage longer than the tombstone grace period.
                self.with_world(|world, out| world.crash(node, out));
                for _ in 0..8 {
                    self.submit_random_op();
                    self.run_for(Duration::millis(400));
                }
                self.restart_if_down(node);
            }
            _ => self.submit_random_op(),
        }
        let max_delay_ms = [20, 200, 500][self.rng.below(3) as usize];
        let delay_ms = 1 + self.rng.below(max_delay_ms);
        self.run_for(Duration::millis(delay_ms));
    }

    pub(super) fn restart_if_down(&mut self, node: NodeId) {
        if self.world.power(node) == PowerState::Down {
            self.with_world(|world, out| world.start(node, out));
        }
    }

    /// Runs the fault schedule, then heals the cluster and lets it converge.
    pub(super) fn simulate(seed: u64, bugs: &[Bug]) -> Self {
        let mut run = Self::new(seed, bugs);
        for _ in 0..SCHEDULE_STEPS {
            run.step();
        }
        run.with_world(World::heal_partitions);
        let clocks_to_reset = if run.has_extra_faults { run.node_count + CLIENTS } else { 0 };
        for node in (0..clocks_to_reset).map(NodeId) {
            let drift_ppm = 0;
            run.with_world(|world, out| world.set_clock_drift(node, drift_ppm, out));
        }
        for node in (0..run.node_count).map(NodeId) {
            run.with_world(|world, out| world.resume(node, out));
            run.restart_if_down(node);
        }
        run.run_for(Duration::seconds(8));
        for _ in 0..12 {
            run.submit_random_op();
            run.run_for(Duration::millis(900));
        }
        run.run_for(Duration::seconds(6));
        let checker_coverage = run.checker.coverage();
        (run.coverage.checked_reads, run.coverage.lost_copies) =
            (checker_coverage.checked_reads, checker_coverage.lost_copies);
        run.coverage.local_quorum_reads = checker_coverage.local_quorum_reads;
        (run.coverage.reconverged, run.coverage.reads_after_delete) =
            (checker_coverage.reconverged, checker_coverage.reads_after_delete);
        run
    }

    pub(super) fn first_violation(&self) -> Option<QuorumInvariant> {
        INVARIANTS.into_iter().find(|invariant| !self.checker.holds(*invariant))
    }
}
