//! Warns about administrative commands, such as `join`, that a cluster rejected or never completed.
//!
//! Such a command only starts a change. For example, after `at 1s join n5`, the run may end while
//! keys are still streaming to n5, and its expectations then describe a half-finished cluster. Each
//! command therefore has a *goal*, and the cluster's lab is asked at the end whether that goal is
//! still pending. A goal that a later command has superseded, such as `leave n5`, is not checked.

use super::warn;
use crate::lab::{CommandGoal, CommandKind};
use crate::scenario::{Command, Diagnostic, Statement, When};
use crate::session::Session;
use crate::session::execute::select_clusters;
use crate::session::name::{ScopedName, resolve_prefix};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::Span;
use shardlab_base::{Duration, NodeId, Time};

/// A rejection is assumed to follow its command within this time.
const MAX_REJECTION_DELAY: Duration = Duration::seconds(1);

/// An administrative command to one cluster.
struct IssuedCommand<'s> {
    statement: &'s Statement,
    cluster: usize,
    /// The change that the command should bring about; `None` if its target node does not exist.
    goal: Option<CommandGoal>,
}

impl Session {
    /// Warns about rejected commands. A rejection carries no source line, so the line is guessed.
    /// Of the statements executed in the preceding second, the one that shares the most node and
    /// group names with the rejected command is blamed. If none shares any, the most recently
    /// executed statement is, however old. Other shared words, such as the keyword, decide between
    /// simultaneous statements.
    pub(super) fn warn_rejected(&self, warnings: &mut Vec<Diagnostic>) {
        let rejections = self.timeline.rejected_commands();
        if rejections.is_empty() {
            return;
        }
        // Rejections of nemesis commands are expected and not the author's error.
        let generated_lines = self.nemesis_lines();
        let is_explicit =
            |issued: &&IssuedCommand<'_>| !generated_lines.contains(&issued.statement.line);
        let commands = self.issued_commands();
        let nodes = &self.timeline.frontier().nodes;
        let mut reported = Vec::new();
        for rejection in rejections {
            let node = nodes.get(rejection.node);
            let is_candidate = |issued: &&IssuedCommand<'_>| {
                node.is_none_or(|node| node.cluster == issued.cluster)
                    && self.last_executed_at(issued.statement, rejection.at).is_some()
            };
            let best_match = commands.iter().filter(is_candidate).max_by_key(|issued| {
                let executed_at = self.last_executed_at(issued.statement, rejection.at);
                let is_recent =
                    executed_at.is_some_and(|time| rejection.at.since(time) < MAX_REJECTION_DELAY);
                let shared = self.shared_words(issued.statement, &rejection.command);
                // Node and group names end in a digit, as in `n3`.
                let names =
                    shared.iter().filter(|word| word.ends_with(|last: char| last.is_ascii_digit()));
                let shared_names = if is_recent { names.count() } else { 0 };
                (shared_names, executed_at, shared.len())
            });
            let Some(issued) = best_match.filter(is_explicit) else { continue };
            // Several nodes may reject the same command for the same reason.
            let line_and_reason = (issued.statement.line, &rejection.reason);
            if !reported.contains(&line_and_reason) {
                reported.push(line_and_reason);
                warn(warnings, issued.statement, format!("command failed: {}", rejection.text));
            }
        }
    }

    /// The words in the source of `statement` that also occur in `text`.
    fn shared_words(&self, statement: &Statement, text: &str) -> Vec<&str> {
        let Span { start, end } = statement.span;
        let source = self.text.get(start as usize..end as usize).unwrap_or_default();
        // A key may be quoted, and a name may have its cluster's prefix, as in `a.n1`.
        let separators = [' ', '\t', '"', '.'];
        let words = source.split(separators).filter(|word| !word.is_empty());
        words.filter(|word| text.split(separators).any(|other| other == *word)).collect()
    }

    /// Warns about commands still pending at the end of the run.
    pub(super) fn warn_incomplete(&self, warnings: &mut Vec<Diagnostic>) {
        let run = self.timeline.frontier();
        let commands = self.issued_commands();
        let reported_lines: Vec<u32> = warnings.iter().map(|warning| warning.line).collect();
        for (index, issued) in commands.iter().enumerate() {
            let Some(issued_at) = self.last_executed_at(issued.statement, run.now()) else {
                continue;
            };
            let Some(goal) = &issued.goal else { continue };
            let affected_node = membership_node(goal);
            // Skip commands that were superseded, or already reported as rejected or as no-ops.
            let already_reported = reported_lines.contains(&issued.statement.line);
            let superseded = commands.iter().enumerate().any(|(later_index, later)| {
                let time = self.last_executed_at(later.statement, run.now());
                // Statements of the same instant run in source order.
                let ran_later = time.is_some_and(|time| (time, later_index) > (issued_at, index));
                ran_later
                    && later.cluster == issued.cluster
                    && later.goal.as_ref().is_some_and(|later| supersedes(later, goal))
            });
            if superseded || already_reported || self.is_fault_sample(issued.statement, run.now()) {
                continue;
            }
            let state = run.clusters.get(issued.cluster);
            let reason = state.and_then(|state| {
                let metrics = &run.metrics.clusters().get(issued.cluster)?.lab;
                state.pending_reason(&run.world, &run.nodes, issued.cluster, goal, metrics)
            });
            if let Some(reason) = reason {
                let prefix = affected_node.map(|node| format!("{}: ", run.nodes.name(node)));
                let prefix = prefix.unwrap_or_default();
                warn(
                    warnings,
                    issued.statement,
                    format!("command did not complete by the end of the run: {prefix}{reason}"),
                );
            }
        }
    }

    /// The commands whose completion is observable, in source order.
    fn issued_commands(&self) -> Vec<IssuedCommand<'_>> {
        let (scenario, run) = (&self.script.scenario, self.timeline.frontier());
        let mut commands = Vec::new();
        for statement in &scenario.statements {
            let mut add = |cluster, goal| commands.push(IssuedCommand { statement, cluster, goal });
            let mut add_per_node = |names: &[String], goal: &dyn Fn(NodeId) -> CommandGoal| {
                // The name of a node set, rack or geographic region expands to all its nodes.
                let names = names.iter().flat_map(|name| scenario.resolve_nodes(name));
                for name in names {
                    // A name such as `a.n1` selects its cluster by the prefix.
                    let ScopedName { clusters, short_name } = resolve_prefix(scenario, name);
                    for cluster in clusters {
                        add(cluster, run.nodes.find(cluster, short_name).map(goal));
                    }
                }
            };
            match &statement.command {
                command if let Some(names) = command.joining_nodes() => {
                    add_per_node(names, &CommandGoal::Join);
                }
                Command::Leave(names) => add_per_node(names, &CommandGoal::Leave),
                Command::Weight { nodes: names, weight } => {
                    add_per_node(names, &|node| CommandGoal::Weight { node, weight: *weight });
                }
                Command::Split { cluster: cluster_name, key } => {
                    for cluster in select_clusters(scenario, cluster_name.as_deref()) {
                        add(cluster, Some(CommandGoal::Split(key.as_str().into())));
                    }
                }
                Command::Merge { cluster: cluster_name, key } => {
                    for cluster in select_clusters(scenario, cluster_name.as_deref()) {
                        add(cluster, Some(CommandGoal::Merge(key.as_str().into())));
                    }
                }
                Command::Move { cluster: cluster_name, key, destination: to } => {
                    for cluster in select_clusters(scenario, cluster_name.as_deref()) {
                        let is_in_cluster = |node: &NodeId| {
                            run.nodes.get(*node).is_some_and(|entry| entry.cluster == cluster)
                        };
                        let nodes: Vec<NodeId> =
                            run.nodes.resolve(to).into_iter().filter(is_in_cluster).collect();
                        if nodes.is_empty() {
                            add(cluster, None);
                        }
                        for node in nodes {
                            add(
                                cluster,
                                Some(CommandGoal::Move { key: key.as_str().into(), to: node }),
                            );
                        }
                    }
                }
                Command::Lab(targeted)
                    if matches!(targeted.command.info().kind, CommandKind::Request)
                        && !targeted.command.info().replaces_workload =>
                {
                    for cluster in select_clusters(scenario, targeted.cluster.as_deref()) {
                        add(cluster, Some(CommandGoal::Lab(targeted.command.clone())));
                    }
                }
                _ => {}
            }
        }
        commands
    }

    /// Whether a nemesis generated the statement, and may have drawn others like it by `time`.
    fn is_fault_sample(&self, statement: &Statement, time: Time) -> bool {
        if !self.has_later_faults_by(time) {
            return false;
        }
        // A nemesis precedes the statements that share its line.
        let mut statements = self.script.scenario.statements.iter();
        let first = statements.find(|other| other.line == statement.line);
        first.is_some_and(|first| matches!(first.command, Command::Nemesis(_)))
    }

    /// The statement's last execution time up to `cutoff`. Only a trigger's first and last times
    /// are recorded, so between them it is assumed to have just run, as is a long nemesis.
    fn last_executed_at(&self, statement: &Statement, cutoff: Time) -> Option<Time> {
        match &statement.when {
            When::Start => Some(Time::ZERO),
            When::At(_) if self.is_fault_sample(statement, cutoff) => Some(cutoff),
            When::At(at) => (*at <= cutoff).then_some(*at),
            When::Every { interval, from, until } => {
                let last = until.unwrap_or(cutoff).min(cutoff);
                let since = last.0.checked_sub(from.0)?;
                Some(Time(last.0 - since % interval.0.max(1)))
            }
            When::On { .. } => {
                let trigger = self.script.triggers.iter().position(|index| {
                    self.script
                        .statement(*index)
                        .is_some_and(|other| core::ptr::eq(other, statement))
                })?;
                let executions = (*self.timeline.frontier().trigger_executions.get(trigger)?)?;
                (executions.first_at <= cutoff).then_some(executions.last_at.min(cutoff))
            }
        }
    }
}

/// The node that is to join or leave, if any.
fn membership_node(goal: &CommandGoal) -> Option<NodeId> {
    match goal {
        CommandGoal::Join(node) | CommandGoal::Leave(node) => Some(*node),
        CommandGoal::Weight { .. }
        | CommandGoal::Split(_)
        | CommandGoal::Merge(_)
        | CommandGoal::Move { .. }
        | CommandGoal::Lab(_) => None,
    }
}

/// Whether `later` makes `earlier` obsolete.
fn supersedes(later: &CommandGoal, earlier: &CommandGoal) -> bool {
    match (later, earlier) {
        (
            CommandGoal::Weight { node: later, .. } | CommandGoal::Leave(later),
            CommandGoal::Weight { node: earlier, .. },
        ) => later == earlier,
        // Only the latest change at the same key is checked.
        (
            CommandGoal::Split(later)
            | CommandGoal::Merge(later)
            | CommandGoal::Move { key: later, .. },
            CommandGoal::Split(earlier)
            | CommandGoal::Merge(earlier)
            | CommandGoal::Move { key: earlier, .. },
        ) => later == earlier,
        // A lab-specific command may override an earlier one, so only the latest is checked.
        (CommandGoal::Lab(_), CommandGoal::Lab(_)) => true,
        (CommandGoal::Lab(later), CommandGoal::Join(_) | CommandGoal::Leave(_)) => {
            later.info().replaces_membership
        }
        _ => {
            membership_node(earlier).is_some() && membership_node(later) == membership_node(earlier)
        }
    }
}
