//! Node faults other than crashes.

use super::super::build::{Out, change_disk};
use super::super::run::Run;
use super::{Means, each};
use crate::scenario::Command;
use alloc::string::String;
use shardlab_base::NodeId;

/// Applies `command` to the named nodes. Without names, `disk` targets all nodes and `node` all
/// workers.
pub(super) fn befall(
    run: &mut Run,
    means: &Means<'_>,
    command: &Command,
    names: &[String],
    out: Out<'_>,
) {
    let nodes = match command {
        Command::Disk(..) if names.is_empty() => (0..run.world.len() as u32).map(NodeId).collect(),
        Command::Node(..) if names.is_empty() => run.nodes.workers().collect(),
        _ => means.nodes(run, names),
    };
    each(run, &nodes, |run, node| match command {
        Command::Pause(_) => run.world.pause(node, out),
        Command::Resume(_) => run.world.resume(node, out),
        Command::Wipe(_) => run.world.wipe(node, out),
        Command::Corrupt(_) => run.world.corrupt(node, out),
        Command::Tear(_) => run.world.loosen(node, out),
        Command::Skew(_, by) => run.world.skew(node, *by, out),
        Command::Drift(_, drift) => run.world.drift(node, *drift, out),
        Command::Disk(_, change) => {
            let mut profile = run.world.disk(node);
            change_disk(&mut profile, change);
            run.world.set_disk(node, profile, out);
        }
        Command::Node(_, change) => run.world.set_work(node, *change, out),
        _ => {}
    });
    match command {
        Command::Skew(_, by) => run.set_clocks(names, *by, None),
        Command::Drift(_, drift) => run.set_clocks(names, 0, Some(*drift)),
        _ => {}
    }
}
