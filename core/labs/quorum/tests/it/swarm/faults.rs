//! Disk, clock, client and message faults that the quorum store's swarm test (a randomized test
//! whose configuration varies by seed) adds on odd seeds.
//!
//! `world` is the simulator, and `out` collects the events that it emits. Node IDs below
//! `self.node_count` are storage nodes; the clients follow. An acknowledged write is on at least W
//! disks, so `may_lose_disk` allows one disk per run to lose data, and only if W > 1.
//!
//! Probabilities are in parts per million. Link slowdown is in percent, where 100 is normal.

use shardlab_base::{DelayDistribution, Duration, NodeId};
use shardlab_sim::{DiskProfile, LinkChange, LinkRule, NetworkPartition, NodeSelector, World};

use super::cluster::{CLIENTS, SwarmRun};

#[derive(Clone, Copy)]
enum ExtraFault {
    TornWrite,
    FullDisk,
    LyingFsync,
    Corruption,
    UnreliableLinks,
    SlowLinks,
    ClockSkew,
    ClockDrift,
    ClusterCrash,
    SlowDisk,
    ClientCrash,
    LongPause,
    RegionPartition,
}

const EXTRA_FAULTS: &[ExtraFault] = &[
    ExtraFault::TornWrite,
    ExtraFault::FullDisk,
    ExtraFault::LyingFsync,
    ExtraFault::Corruption,
    ExtraFault::UnreliableLinks,
    ExtraFault::SlowLinks,
    ExtraFault::ClockSkew,
    ExtraFault::ClockDrift,
    ExtraFault::ClusterCrash,
    ExtraFault::SlowDisk,
    ExtraFault::ClientCrash,
    ExtraFault::LongPause,
    ExtraFault::RegionPartition,
];

pub(super) const EXTRA_FAULT_KINDS: usize = EXTRA_FAULTS.len();

impl SwarmRun {
    fn change_all_links(&mut self, change: LinkChange) {
        let all = || NodeSelector::AllExcept(Vec::new());
        let rule = LinkRule { from: all(), to: all(), change };
        self.with_world(|world, out| world.add_rule(rule, out));
    }

    fn set_disk(&mut self, node: NodeId, profile: DiskProfile) {
        self.with_world(|world, out| world.set_disk(node, profile, out));
    }

    fn crash_and_restart(&mut self, node: NodeId, while_down: impl FnOnce(&mut Self)) {
        self.with_world(|world, out| world.crash(node, out));
        while_down(self);
        self.restart_if_down(node);
    }

    fn submit_op_and_run_ms(&mut self, millis: u64) {
        self.submit_random_op();
        self.run_for(Duration::millis(millis));
    }

    pub(super) fn inject_extra_fault(&mut self, node: NodeId) {
        let kind = EXTRA_FAULTS[self.rng.below(EXTRA_FAULT_KINDS as u64) as usize];
        self.coverage.extra_faults[kind as usize] += 1;
        let healthy = DiskProfile::default();
        match kind {
            ExtraFault::TornWrite => {
                // Makes the crash below lose, complete or tear each disk write that is in flight.
                self.with_world(|world, out| world.enable_torn_writes(node, out));
                self.submit_random_op();
                let delay_micros = self.rng.below(4_000);
                self.run_for(Duration::micros(delay_micros));
                self.crash_and_restart(node, |run| run.run_for(Duration::millis(50)));
            }
            ExtraFault::FullDisk => {
                self.set_disk(node, DiskProfile { capacity: Some(0), ..healthy });
                self.submit_op_and_run_ms(100);
                self.submit_op_and_run_ms(300);
                self.set_disk(node, healthy);
                // A failed write halts the node, so it may need a restart.
                self.restart_if_down(node);
            }
            ExtraFault::LyingFsync => {
                // A disk that lies about syncing loses data only on a crash.
                self.set_disk(
                    node,
                    DiskProfile { durability_lag: Some(Duration::millis(50)), ..healthy },
                );
                self.submit_op_and_run_ms(20);
                self.submit_op_and_run_ms(20);
                if self.may_lose_disk {
                    self.may_lose_disk = false;
                    self.crash_and_restart(node, |_| {});
                }
                self.set_disk(node, healthy);
                self.run_for(Duration::millis(100));
            }
            ExtraFault::Corruption if self.may_lose_disk => {
                self.may_lose_disk = false;
                self.crash_and_restart(node, |run| {
                    run.with_world(|world, out| world.corrupt(node, out));
                });
            }
            // Corruption falls back to link faults if no further disk may lose data.
            ExtraFault::Corruption | ExtraFault::UnreliableLinks => {
                self.change_all_links(LinkChange {
                    duplicate_ppm: Some(200_000),
                    reorder_ppm: Some(200_000),
                    loss_ppm: Some(50_000),
                    ..LinkChange::default()
                });
                self.submit_op_and_run_ms(200);
                self.submit_op_and_run_ms(200);
                self.reset_links();
            }
            ExtraFault::SlowLinks => {
                self.change_all_links(LinkChange {
                    slowdown_percent: Some(2_000),
                    ..LinkChange::default()
                });
                self.submit_op_and_run_ms(300);
                self.reset_links();
            }
            ExtraFault::ClockSkew | ExtraFault::ClockDrift => {
                // In last-write-wins (`lww`) mode, client clocks order the writes, so skewing them
                // would lose writes by design. Only storage nodes are affected then.
                let target = match self.spec.lww {
                    true => node,
                    false => NodeId(self.rng.below(u64::from(self.node_count + CLIENTS)) as u32),
                };
                // One draw serves both faults: a skew within ±5 s or, divided by 100, ±50,000 ppm
                // of drift.
                let offset_micros = self.rng.below(10_000_000) as i64 - 5_000_000;
                match kind {
                    ExtraFault::ClockSkew => {
                        self.with_world(|world, out| world.skew_clock(target, offset_micros, out));
                    }
                    _ => self.with_world(|world, out| {
                        let drift_ppm = (offset_micros / 100) as i32;
                        world.set_clock_drift(target, drift_ppm, out);
                    }),
                }
            }
            ExtraFault::ClusterCrash => {
                for node in (0..self.node_count).map(NodeId) {
                    self.with_world(|world, out| world.crash(node, out));
                }
                self.submit_op_and_run_ms(100);
                (0..self.node_count).map(NodeId).for_each(|node| self.restart_if_down(node));
            }
            ExtraFault::SlowDisk => {
                let sync_latency = DelayDistribution::Constant(Duration::millis(60));
                self.set_disk(node, DiskProfile { sync_latency, ..healthy });
                self.submit_op_and_run_ms(200);
                self.submit_op_and_run_ms(200);
                self.set_disk(node, healthy);
            }
            ExtraFault::ClientCrash => {
                let client = NodeId(self.node_count + self.rng.below(u64::from(CLIENTS)) as u32);
                self.submit_random_op();
                self.with_world(|world, out| world.crash(client, out));
                self.checker.on_process_exit(client);
                self.run_for(Duration::millis(20));
                self.with_world(|world, out| world.start(client, out));
            }
            ExtraFault::LongPause => {
                // Pause for 7 × 350 ms, which exceeds the 2 s after which tombstones may be purged.
                self.with_world(|world, out| world.pause(node, out));
                (0..7).for_each(|_| self.submit_op_and_run_ms(350));
                self.with_world(|world, out| world.resume(node, out));
            }
            ExtraFault::RegionPartition => {
                // Isolate the node's geographic region, or just the node if there is one region.
                // Nodes are assigned to regions round-robin.
                let is_remote = |other: &NodeId| other.0 % self.regions != node.0 % self.regions;
                let side: Vec<NodeId> = match self.regions {
                    1 => Vec::from([node]),
                    _ => (0..self.node_count).map(NodeId).filter(is_remote).collect(),
                };
                let partition = NetworkPartition {
                    left: NodeSelector::Only(side.clone()),
                    right: NodeSelector::AllExcept(side),
                    one_way: false,
                };
                self.with_world(|world, out| world.partition(partition, out));
                (0..3).for_each(|_| self.submit_op_and_run_ms(250));
                self.with_world(World::heal_partitions);
            }
        }
    }

    /// Restores the low background rate of link faults.
    fn reset_links(&mut self) {
        self.change_all_links(LinkChange {
            duplicate_ppm: Some(5_000),
            reorder_ppm: Some(10_000),
            loss_ppm: Some(5_000),
            slowdown_percent: Some(100),
            ..LinkChange::default()
        });
    }
}
