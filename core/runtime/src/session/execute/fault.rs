//! Executes the commands that impair a node without crashing it: pauses, disk faults, clock faults
//! and slow hardware.
//!
//! Each command maps to one call of the simulator, `run.world`, which appends its events to `out`.

use super::super::build::{EventBuffer, apply_disk_change, is_server};
use super::super::run::Run;
use super::{NameResolver, for_each_node, power};
use crate::scenario::Command;
use alloc::string::String;
use shardlab_base::NodeId;

/// Applies `command` to the named nodes. Without names, `Command::Disk` (disk settings) targets all
/// nodes, and `Command::SetNodeCosts` (processing costs) all servers.
pub(super) fn inject(
    run: &mut Run,
    resolver: &NameResolver<'_>,
    command: &Command,
    names: &[String],
    out: EventBuffer<'_>,
) {
    let all_nodes = (0..run.world.len() as u32).map(NodeId);
    let nodes = match command {
        Command::Disk(..) if names.is_empty() => all_nodes.collect(),
        Command::SetNodeCosts(..) if names.is_empty() => {
            all_nodes.filter(|node| is_server(run, resolver.scenario, *node)).collect()
        }
        _ => resolver.nodes(run, names),
    };
    for_each_node(run, &nodes, |run, node| match command {
        Command::Pause(_) => run.world.pause(node, out),
        Command::Resume(_) => run.world.resume(node, out),
        Command::Wipe(_) => {
            power::crash(run, node, out);
            run.world.wipe(node, out);
        }
        Command::Corrupt(_) => run.world.corrupt(node, out),
        Command::EnableTornWrites(_) => run.world.enable_torn_writes(node, out),
        Command::Skew { offset_micros: offset, .. } => run.world.skew_clock(node, *offset, out),
        Command::Drift { drift_ppm: drift, .. } => run.world.set_clock_drift(node, *drift, out),
        Command::Disk(_, change) => {
            let mut profile = run.world.disk(node);
            apply_disk_change(&mut profile, change);
            run.world.set_disk(node, profile, out);
        }
        Command::SetNodeCosts(_, change) => run.world.set_costs(node, *change, out),
        _ => {}
    });
    // Remember the skew and drift for nodes that join later and match one of these names.
    match command {
        Command::Skew { offset_micros: offset, .. } => {
            let new_drift_ppm = None;
            run.record_clock_override(names, *offset, new_drift_ppm);
        }
        Command::Drift { drift_ppm: drift, .. } => {
            let added_skew_micros = 0;
            run.record_clock_override(names, added_skew_micros, Some(*drift));
        }
        _ => {}
    }
}
