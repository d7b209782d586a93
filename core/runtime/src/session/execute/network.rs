//! Executes the commands that impair the network: partitions, link changes, and dropping, delaying
//! or duplicating a message in flight.
//!
//! The simulator, `run.world`, knows nodes only by ID, so each command's names are resolved here.
//! One name can denote several nodes, such as a region, or `n1` in every cluster.
//!
//! An `eventually` expectation measures its deadline from the last fault of its cluster, so each
//! command also records which nodes it has affected.

use super::super::build::EventBuffer;
use super::super::run::Run;
use super::super::script::Script;
use super::NameResolver;
use crate::scenario::Command;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_sim::{LinkRule, NetworkPartition, NodeSelector};

/// Applies a network command, and ignores any other.
pub(super) fn apply(
    run: &mut Run,
    script: &Script,
    resolver: &NameResolver<'_>,
    command: &Command,
    out: EventBuffer<'_>,
) {
    // A side without names stands for all nodes that are not on the other side.
    let side = |run: &Run, names: &[String], other: &[String]| {
        if names.is_empty() {
            NodeSelector::AllExcept(resolver.nodes(run, other))
        } else {
            NodeSelector::Only(resolver.nodes(run, names))
        }
    };
    match command {
        Command::Partition { left, right, one_way } => {
            let partition = NetworkPartition {
                left: side(run, left, right),
                right: side(run, right, left),
                one_way: *one_way,
            };
            record_fault_between(run, script, &partition.left, &partition.right);
            run.world.partition(partition, out);
            run.world.name_last_partition_sides(side_names(left, right), side_names(right, left));
        }
        Command::Heal => {
            let healed = run.world.network().partitions().to_vec();
            for partition in &healed {
                record_fault_between(run, script, &partition.left, &partition.right);
            }
            run.world.heal_partitions(out);
        }
        Command::Link { from, to, bidirectional, change } => {
            let (sources, targets) = if from.is_empty() && to.is_empty() {
                (NodeSelector::AllExcept(Vec::new()), NodeSelector::AllExcept(Vec::new()))
            } else {
                (side(run, from, to), side(run, to, from))
            };
            record_fault_between(run, script, &sources, &targets);
            let rule = LinkRule { from: sources.clone(), to: targets.clone(), change: *change };
            run.world.add_rule(rule, out);
            run.world.name_last_rule_sides(side_names(from, to), side_names(to, from));
            if *bidirectional {
                run.world.add_rule(LinkRule { from: targets, to: sources, change: *change }, out);
                run.world.name_last_rule_sides(side_names(to, from), side_names(from, to));
            }
        }
        Command::Intercept { from, to, arrival_rank, action } => {
            for from in resolver.nodes_named(run, from) {
                for to in resolver.nodes_named(run, to) {
                    // The rank counts the link's in-flight messages from one, in order of arrival.
                    let index = arrival_rank.saturating_sub(1) as usize;
                    // A dropped message is traced as a loss, and not as a fault.
                    if run.world.inject_message_fault(from, to, index, *action, out) {
                        run.record_fault(script, to, run.world.now());
                    }
                }
            }
        }
        _ => {}
    }
}

/// Records a fault for the nodes that either side lists, or for all nodes if neither lists any.
fn record_fault_between(run: &mut Run, script: &Script, left: &NodeSelector, right: &NodeSelector) {
    let now = run.world.now();
    let mut affected: Vec<NodeId> = Vec::new();
    for side in [left, right] {
        let (NodeSelector::Only(nodes) | NodeSelector::AllExcept(nodes)) = side;
        affected.extend(nodes);
    }
    if affected.is_empty() {
        affected.push(NodeId::WORLD);
    }
    for node in affected {
        run.record_fault(script, node, now);
    }
}

/// The names that a side includes or, if it has none, those that it excludes. The network keeps
/// them so that they also match nodes that join later.
fn side_names<'n>(side: &'n [String], other: &'n [String]) -> &'n [String] {
    if side.is_empty() { other } else { side }
}
