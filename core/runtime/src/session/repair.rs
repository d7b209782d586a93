//! Lists the commands that end every fault in force at the playback position.
//!
//! The scenario's text cannot tell which faults are in force, because triggers and a nemesis inject
//! them too. The simulator's state is therefore compared with what the untimed statements declare.
//! For example, after `at 1s crash n2` and `at 2s skew n3 5s`, the repairs are `skew n3 -5s` and
//! `restart n2`.
//!
//! A declared imperfection, such as a lossy network, is part of the system and stays. Changes of
//! latency, bandwidth and processing cost are settings, and stay too.

use super::Session;
use super::build::{apply_disk_change, is_named, is_server};
use super::describe::NORMAL_SPEED_PERCENT;
use super::script::initial_commands;
use crate::scenario::{Command, When};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};
use shardlab_sim::{DiskProfile, PowerState};

/// Correcting a drifting clock can leave a rounding error, which must not count as a fault.
const MIN_CLOCK_ERROR: Duration = Duration::millis(1);

/// The settings that the untimed statements give one node.
struct DeclaredHardware {
    slowdown_percent: u32,
    skew_micros: i64,
    drift_ppm: i32,
    disk: DiskProfile,
}

impl Session {
    /// The commands that end all faults, in the order in which to run them. Empty if there is none.
    #[must_use]
    pub fn repair_commands(&self) -> Vec<String> {
        // Nodes are powered off until the run has started.
        if self.startup_progress().is_some() {
            return Vec::new();
        }
        let run = self.playback_run();
        let nodes = || (0..run.world.len() as u32).map(NodeId);
        let mut commands = self.network_repairs();
        for node in nodes() {
            let declared = self.declared_hardware(node);
            commands.extend(self.speed_repair(node, &declared));
            commands.extend(self.disk_repair(node, &declared.disk));
            commands.extend(self.clock_repairs(node, &declared));
        }
        // Nodes start last, so that one with a full disk does not halt again.
        for (power, keyword) in [(PowerState::Paused, "resume"), (PowerState::Down, "restart")] {
            let stopped = nodes().filter(|node| run.world.power(*node) == power);
            let names: Vec<String> = stopped.map(|node| run.nodes.name(node)).collect();
            if !names.is_empty() {
                commands.push(format!("{keyword} {}", names.join(" ")));
            }
        }
        commands
    }

    /// Link rules overlap, so all links are reset and the declared imperfections are stated again.
    fn network_repairs(&self) -> Vec<String> {
        let run = self.playback_run();
        let mut commands = Vec::new();
        if !run.world.network().partitions().is_empty() {
            commands.push(String::from("heal"));
        }
        let resets = run.time_series.faults.link_resets(&run.world);
        if resets.is_empty() {
            return commands;
        }
        commands.extend(resets.into_iter().map(String::from));
        for statement in &self.scenario().statements {
            let Command::Link { change, .. } = &statement.command else { continue };
            let imperfections = [
                change.slowdown_percent,
                change.loss_ppm,
                change.duplicate_ppm,
                change.reorder_ppm,
            ];
            if statement.when == When::Start && imperfections.iter().any(Option::is_some) {
                let bytes = statement.span.start as usize..statement.span.end as usize;
                commands.extend(self.text.get(bytes).map(String::from));
            }
        }
        commands
    }

    fn declared_hardware(&self, node: NodeId) -> DeclaredHardware {
        let (run, scenario) = (self.playback_run(), self.scenario());
        let mut declared = DeclaredHardware {
            slowdown_percent: NORMAL_SPEED_PERCENT,
            skew_micros: 0,
            drift_ppm: 0,
            disk: DiskProfile::default(),
        };
        for command in initial_commands(scenario) {
            match command {
                Command::Skew { nodes, offset_micros } if is_named(run, nodes, node) => {
                    declared.skew_micros = declared.skew_micros.saturating_add(*offset_micros);
                }
                Command::Drift { nodes, drift_ppm } if is_named(run, nodes, node) => {
                    declared.drift_ppm = *drift_ppm;
                }
                Command::Disk(names, change) if names.is_empty() || is_named(run, names, node) => {
                    apply_disk_change(&mut declared.disk, change);
                }
                Command::SetNodeCosts(names, change) => {
                    if let Some(percent) = change.slowdown_percent
                        && (is_named(run, names, node)
                            || (names.is_empty() && is_server(run, scenario, node)))
                    {
                        declared.slowdown_percent = percent;
                    }
                }
                _ => {}
            }
        }
        declared
    }

    fn speed_repair(&self, node: NodeId, declared: &DeclaredHardware) -> Option<String> {
        if self.playback_run().world.slowdown_percent(node) <= declared.slowdown_percent {
            return None;
        }
        let factor = match declared.slowdown_percent {
            NORMAL_SPEED_PERCENT => String::from("none"),
            percent => format!("{}.{:02}x", percent / 100, percent % 100),
        };
        Some(format!("node {} slow {factor}", self.node_name(node)))
    }

    fn disk_repair(&self, node: NodeId, declared: &DiskProfile) -> Option<String> {
        let disk = self.playback_run().world.disk(node);
        let mut options = Vec::new();
        if disk.capacity.unwrap_or(u64::MAX) < declared.capacity.unwrap_or(u64::MAX) {
            options.push(match declared.capacity {
                Some(bytes) => format!("size {bytes}B"),
                None => String::from("size none"),
            });
        }
        if disk.failure_ppm > declared.failure_ppm {
            options.push(format!("fails {}ppm", declared.failure_ppm));
        }
        if disk.durability_lag.is_some() && declared.durability_lag.is_none() {
            options.push(String::from("honest"));
        }
        (!options.is_empty())
            .then(|| format!("disk {} {}", self.node_name(node), options.join(", ")))
    }

    fn clock_repairs(&self, node: NodeId, declared: &DeclaredHardware) -> Vec<String> {
        let (clock, now) = (self.playback_run().world.clock(node), self.now());
        let mut commands = Vec::new();
        if clock.drift_ppm() != declared.drift_ppm && clock.drift_ppm() != 0 {
            commands.push(format!("drift {} {}ppm", self.node_name(node), declared.drift_ppm));
        }
        // The error that a declared drift accumulates is no fault.
        let drifted = clock.monotonic(now).0 as i64 - now.0 as i64;
        let accepted_drift = if declared.drift_ppm == 0 { 0 } else { drifted };
        let error = clock.wall_error_micros(now).saturating_sub(accepted_drift);
        let excess = error.saturating_sub(declared.skew_micros);
        let correction = Duration(excess.unsigned_abs());
        if error != 0 && correction >= MIN_CLOCK_ERROR {
            let sign = if excess > 0 { "-" } else { "" };
            commands.push(format!("skew {} {sign}{correction}", self.node_name(node)));
        }
        commands
    }
}
