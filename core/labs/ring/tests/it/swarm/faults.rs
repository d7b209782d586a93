//! Generates fault schedules from a seed and renders them as scenarios.
//!
//! Without disk loss, acknowledged writes survive any fault, even with one replica, in a full
//! outage or during a join. With disk loss, they survive if fewer disks than replicas are lost and
//! the others are up to date. Beyond that, old keys may be lost, but the cluster should still
//! recover and keep later writes.
//!
//! The cluster has storage nodes `n1`, `n2`, …, clients `c1`, `c2`, … and a `controller`, which
//! manages membership. `Rng::bernoulli` takes a probability in millionths.

use std::fmt::Write as _;

use shardlab_base::Rng;

/// How many disks a schedule may destroy, which decides what the run must preserve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DiskLossMode {
    /// Any fault except disk loss; no data may be lost.
    NoDiskLoss,
    /// Fewer disks than replicas are lost at once; no data may be lost.
    BoundedDiskLoss,
    /// Any fault; data may be lost.
    Unconstrained,
}

/// `lose` drops messages, `tear` crashes a node with torn writes, `drift` changes a clock's rate
/// and `weight` changes a node's share of the keys. `one-way` is an asymmetric partition, and
/// `slow` multiplies the latency of a node's links. The last three kinds can lose data on disk.
pub(crate) const FAULT_KINDS: [&str; 21] = [
    "disk-full",
    "crash",
    "crash-all",
    "pause",
    "partition",
    "one-way",
    "lose",
    "duplicate",
    "reorder",
    "slow-disk",
    "tear",
    "clock-jump",
    "drift",
    "join",
    "leave",
    "weight",
    "slow",
    "controller-crash",
    "wipe",
    "corrupt",
    "fake-fsync",
];

/// Placement strategies with their options. Each is the start of a scenario's cluster statement.
const STRATEGIES: [&str; 16] = [
    "ring 32 vnodes,",
    "modulo",
    "rendezvous",
    "ring 1 vnodes,",
    "jump",
    "maglev 997 slots,",
    "slots",
    "logical 100 shards,",
    "range 2 ranges each,",
    "anchor",
    "directory",
    "multiprobe 5 probes,",
    "skeleton",
    "ketama",
    "ring 16 vnodes,",
    "rendezvous",
];

/// No fault lasts beyond this time: statements scheduled later are moved up to it.
const HEAL_AT_MS: u64 = 20_000;

/// A randomly generated scenario, with the choices from which it was made.
#[derive(Debug, Clone)]
pub(crate) struct RingFaultSchedule {
    pub(crate) seed: u64,
    pub(crate) disk_loss_mode: DiskLossMode,
    pub(crate) replicas: u64,
    pub(crate) kinds: Vec<&'static str>,
    /// Crashes of intact replicas that coincide with a disk loss.
    pub(crate) crashes_during_disk_loss: u32,
    nodes: u64,
    /// (time in milliseconds, scenario statement) pairs.
    statements: Vec<(u64, String)>,
}

impl RingFaultSchedule {
    #[must_use]
    pub(crate) fn from_seed(seed: u64) -> Self {
        let mut rng = Rng::derive(seed, /* stream */ 0x0077_6561);
        let disk_loss_mode = match rng.below(10) {
            0..6 => DiskLossMode::NoDiskLoss,
            6..9 => DiskLossMode::BoundedDiskLoss,
            _ => DiskLossMode::Unconstrained,
        };
        let replicas = match disk_loss_mode {
            DiskLossMode::BoundedDiskLoss => rng.between(2, 3),
            _ => rng.between(1, 3),
        };
        let nodes = replicas + rng.between(1, 3);
        let mut schedule = Self {
            seed,
            disk_loss_mode,
            replicas,
            kinds: Vec::new(),
            crashes_during_disk_loss: 0,
            nodes,
            statements: Vec::new(),
        };
        let allowed: &[&str] = match disk_loss_mode {
            DiskLossMode::NoDiskLoss => &FAULT_KINDS[..FAULT_KINDS.len() - 3],
            // These faults do not get a node declared dead, so all replicas keep receiving writes.
            // The exception is `tear`, which `generate_disk_losses` removes again.
            DiskLossMode::BoundedDiskLoss => &[
                "duplicate",
                "reorder",
                "tear",
                "clock-jump",
                "join",
                "leave",
                "weight",
                "slow",
                "drift",
                "slow-disk",
            ],
            DiskLossMode::Unconstrained => &FAULT_KINDS,
        };
        for _ in 0..rng.between(3, 7) {
            let kind = allowed[rng.below(allowed.len() as u64) as usize];
            if !schedule.kinds.contains(&kind) {
                schedule.kinds.push(kind);
            }
        }
        schedule.generate_faults(&mut rng);
        if disk_loss_mode == DiskLossMode::BoundedDiskLoss {
            schedule.generate_disk_losses(&mut rng);
        }
        schedule
    }

    fn add_statement(&mut self, time_ms: u64, line: String) {
        self.statements.push((time_ms.min(HEAL_AT_MS), line));
    }

    fn generate_faults(&mut self, rng: &mut Rng) {
        let max_nodes = self.nodes + 3;
        let mut members: Vec<u64> = (1..=self.nodes).collect();
        let mut faulty_until = vec![0; max_nodes as usize + 1];
        let (mut last_joined, mut link_fault_until, mut partition_until, mut controller_down_until) =
            (self.nodes, 0, 0, 0);
        let mut time_ms = rng.between(500, 2_500);
        let kinds = self.kinds.clone();
        while time_ms < HEAL_AT_MS {
            let kind = kinds[rng.below(kinds.len() as u64) as usize];
            let node = members[rng.below(members.len() as u64) as usize];
            let end_ms = time_ms
                + if rng.bernoulli(700_000) {
                    rng.between(50, 1_500)
                } else {
                    rng.between(1_500, 6_000)
                };
            let is_healthy = faulty_until[node as usize] <= time_ms;
            match kind {
                "crash" | "wipe" | "pause" if is_healthy => {
                    let recovery = if kind == "pause" { "resume" } else { "restart" };
                    self.add_statement(time_ms, format!("{kind} n{node}"));
                    self.add_statement(end_ms, format!("{recovery} n{node}"));
                    faulty_until[node as usize] = end_ms + 1;
                }
                "tear" if is_healthy => {
                    // The `tear` statement only makes the node's next crash tear its writes.
                    self.add_statement(time_ms, format!("tear n{node}"));
                    self.add_statement(time_ms + rng.below(20), format!("crash n{node}"));
                    self.add_statement(end_ms.max(time_ms + 20), format!("restart n{node}"));
                    faulty_until[node as usize] = end_ms + 21;
                }
                "disk-full" if is_healthy => {
                    // A failed write halts the node, so restart it once the size limit is lifted.
                    self.add_statement(time_ms, format!("disk n{node} full"));
                    self.add_statement(end_ms, format!("disk n{node} size none"));
                    self.add_statement(end_ms, format!("restart n{node}"));
                    faulty_until[node as usize] = end_ms + 1;
                }
                "corrupt" if is_healthy => self.add_statement(time_ms, format!("corrupt n{node}")),
                "crash-all" => {
                    for node in members.clone() {
                        if faulty_until[node as usize] <= time_ms {
                            let end_ms = end_ms + rng.below(900);
                            self.add_statement(time_ms, format!("crash n{node}"));
                            self.add_statement(end_ms, format!("restart n{node}"));
                            faulty_until[node as usize] = end_ms + 1;
                        }
                    }
                }
                "controller-crash" if controller_down_until <= time_ms => {
                    self.add_statement(time_ms, String::from("crash controller"));
                    self.add_statement(end_ms, String::from("restart controller"));
                    controller_down_until = end_ms + 1;
                }
                "partition" | "one-way" if partition_until <= time_ms => {
                    let mut sides = [Vec::new(), Vec::new()];
                    let other_nodes = ["controller", "c1", "c2"].map(String::from);
                    for name in members.iter().map(|number| format!("n{number}")).chain(other_nodes)
                    {
                        sides[usize::from(rng.bernoulli(500_000))].push(name);
                    }
                    if sides.iter().all(|side| !side.is_empty()) {
                        let separator = if kind == "partition" { "|" } else { "->" };
                        self.add_statement(
                            time_ms,
                            format!(
                                "partition {} {separator} {}",
                                sides[0].join(" "),
                                sides[1].join(" ")
                            ),
                        );
                        self.add_statement(end_ms, String::from("heal"));
                        partition_until = end_ms + 1;
                    }
                }
                "lose" | "duplicate" | "reorder" if link_fault_until <= time_ms => {
                    self.add_statement(time_ms, format!("{kind} {}%", rng.between(3, 40)));
                    self.add_statement(end_ms, format!("{kind} 0%"));
                    link_fault_until = end_ms + 1;
                }
                "slow-disk" => {
                    // A very slow disk triggers the failure detector, which would take one more
                    // replica out of service than bounded disk loss allows.
                    let max_sync_ms = if self.disk_loss_mode == DiskLossMode::BoundedDiskLoss {
                        100
                    } else {
                        600
                    };
                    self.add_statement(
                        time_ms,
                        format!("disk n{node} sync {}ms", rng.between(10, max_sync_ms)),
                    );
                    self.add_statement(end_ms, format!("disk n{node} sync 1ms"));
                }
                "fake-fsync" => {
                    // Until `honest`, the disk acknowledges writes 500 ms before they are durable.
                    self.add_statement(time_ms, format!("disk n{node} lie 500ms"));
                    self.add_statement(end_ms, format!("disk n{node} honest"));
                }
                "clock-jump" => {
                    let offset_ms = if rng.bernoulli(500_000) {
                        rng.between(1, 300)
                    } else {
                        rng.between(300, 20_000)
                    };
                    let sign = if rng.bernoulli(500_000) { "-" } else { "" };
                    let target = if rng.bernoulli(150_000) {
                        String::from("controller")
                    } else {
                        format!("n{node}")
                    };
                    self.add_statement(time_ms, format!("skew {target} {sign}{offset_ms}ms"));
                }
                "drift" => {
                    let sign = if rng.bernoulli(500_000) { "-" } else { "" };
                    self.add_statement(
                        time_ms,
                        format!("drift n{node} {sign}{}ppm", rng.between(10, 20_000)),
                    );
                }
                "join" if last_joined < max_nodes => {
                    last_joined += 1;
                    members.push(last_joined);
                    self.add_statement(time_ms, format!("join n{last_joined}"));
                    faulty_until[last_joined as usize] = time_ms + 1;
                }
                "leave" if members.len() as u64 > self.replicas + 1 && is_healthy => {
                    self.add_statement(time_ms, format!("leave n{node}"));
                    members.retain(|other| *other != node);
                    // The node may crash before handing over its keys and return with them.
                    if kinds.contains(&"crash") && rng.bernoulli(300_000) {
                        self.add_statement(time_ms + rng.below(400), format!("crash n{node}"));
                        self.add_statement(end_ms + 400, format!("restart n{node}"));
                    }
                }
                "weight" => {
                    self.add_statement(
                        time_ms,
                        format!("weight n{node} {}.{}", rng.below(3), rng.between(1, 9)),
                    );
                }
                "slow" => {
                    self.add_statement(time_ms, format!("slow n{node} {}x", rng.between(2, 20)));
                    self.add_statement(end_ms, format!("slow n{node} 1x"));
                }
                _ => {}
            }
            time_ms += rng.between(100, 1_600);
        }
        if partition_until > 0 {
            self.add_statement(HEAL_AT_MS, String::from("heal"));
        }
    }

    /// Loses fewer disks than replicas at a time, with recovery time in between.
    fn generate_disk_losses(&mut self, rng: &mut Rng) {
        // Nodes that are down for other reasons would also count as missing replicas.
        self.kinds.retain(|kind| *kind != "tear");
        self.statements.retain(|(_, line)| {
            !["tear", "crash", "restart"].iter().any(|fault| line.starts_with(fault))
        });
        let mut time_ms = rng.between(1_000, 5_000);
        while time_ms < HEAL_AT_MS - 2_000 {
            let first = rng.below(self.nodes);
            for offset in 0..rng.between(1, self.replicas - 1) {
                let node = 1 + (first + offset) % self.nodes;
                let end_ms = time_ms + rng.between(20, 5_000);
                let kind = if rng.bernoulli(700_000) { "wipe" } else { "corrupt" };
                self.add_statement(time_ms, format!("{kind} n{node}"));
                if kind == "corrupt" {
                    // Corruption is only detected at the next start.
                    self.add_statement(time_ms + 1, format!("crash n{node}"));
                }
                self.add_statement(end_ms, format!("restart n{node}"));
                if !self.kinds.contains(&kind) {
                    self.kinds.push(kind);
                }
            }
            // Also crash a node whose disk stays intact. The crash precedes the disk loss by under
            // 200 ms, so the failure detector has not yet noticed it when the disks are lost.
            let intact_node = 1 + (first + self.replicas - 1) % self.nodes;
            if rng.bernoulli(600_000) {
                if rng.bernoulli(500_000) {
                    // Make the crash interrupt slow, duplicated writes.
                    self.add_statement(
                        time_ms - 500,
                        format!("disk n{intact_node} sync {}ms", rng.between(20, 150)),
                    );
                    self.add_statement(time_ms - 500, String::from("duplicate 50%"));
                    self.add_statement(time_ms, String::from("duplicate 0%"));
                    self.add_statement(time_ms, format!("disk n{intact_node} sync 1ms"));
                }
                self.add_statement(time_ms - rng.below(200), format!("crash n{intact_node}"));
                self.add_statement(
                    time_ms + rng.between(20, 1_200),
                    format!("restart n{intact_node}"),
                );
                self.crashes_during_disk_loss += 1;
            }
            time_ms += rng.between(9_000, 14_000);
        }
    }

    #[must_use]
    pub(crate) fn scenario(&self) -> String {
        let Self { seed, nodes, replicas, .. } = self;
        let strategy = STRATEGIES[(seed % STRATEGIES.len() as u64) as usize];
        // `rebuild` sets when a dead node's keys are re-replicated on other nodes.
        let rebuild = if seed % 5 < 2 { "never" } else { "after 3s" };
        let mut scenario = format!(
            "title Random faults\nseed {seed}\nend 30s\nnetwork latency 1ms..3ms\n\
             {strategy} {nodes} nodes, {replicas} replicas, rebuild {rebuild}\n\
             load 150 keys \"k{{n}}\", values 100B\n\
             traffic c: 30/s, 60% get 40% put, 3 clients\n"
        );
        let mut statements = self.statements.clone();
        statements.sort_by_key(|(time_ms, _)| *time_ms);
        for (time_ms, line) in statements {
            let _ = writeln!(scenario, "at {time_ms}ms {line}");
        }
        // After all faults have healed, stop the workload. Each new client `z0`, `z1`, … then
        // writes one new key, `calm0`, `calm1`, …, to exercise the recovered cluster.
        let _ = writeln!(scenario, "at 26s stop-traffic c");
        for key in 0..6 {
            let _ = writeln!(scenario, "at 27s z{key}: put calm{key} x");
        }
        if self.disk_loss_mode != DiskLossMode::Unconstrained {
            // No data is lost, and every key is fully replicated at the end of the run.
            scenario += "expect lost = 0\nexpect durable\nexpect replicated\n";
        }
        scenario
    }
}
