//! Warns about statements of a finished run that did not do what their author intended.
//!
//! A scenario can pass for the wrong reason. For example, `crash leader` during an election crashes
//! nothing, and the cluster then looks fault tolerant. `scenario::no_effect` reports the cases that
//! are evident from the text. This module reports those that depend on the run:
//!
//! - A statement ran, but each of its executions was a *no-op*, which changed nothing.
//! - A fault never ran, for example because its trigger did not fire.
//! - A cluster rejected an administrative command, or had not completed it by the end.
//! - An expectation compares a metric with a bound in the wrong unit.
//!
//! The random faults of a *nemesis* statement all share its source line. The [crate root](crate)
//! and the [`session`](crate::session) module define the other terms.

use super::execute::select_clusters;
use super::metric_source::{DisplayUnit, MetricSource};
use super::name::resolve_prefix;
use super::run::ExecutionCounts;
use super::{MarkerView, Session};
use crate::lab::{CommandGoal, CommandKind};
use crate::scenario::check::{leader_qualifier, referenced_names};
use crate::scenario::replica_groups::group_misuse_warning;
use crate::scenario::{
    Assertion, Command, Diagnostic, Expectation, Expected, MessageTarget, Statement, When,
};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_sim::{MessageFault, SimEventKind};

const MAX_WARNINGS: usize = 100;

/// A metric value of 1, or 100 %. Bounds are in millionths.
const ONE: i64 = 1_000_000;

/// A rejection is assumed to follow its command within this time.
const MAX_REJECTION_DELAY: Duration = Duration::seconds(1);

/// An administrative command to one cluster.
struct IssuedCommand<'s> {
    statement: &'s Statement,
    cluster: usize,
    /// The change that the command should bring about; `None` if its target node does not exist.
    goal: Option<CommandGoal>,
}

/// The statements that share a source line and a keyword. Only a nemesis generates several.
struct StatementGroup<'s> {
    first: &'s Statement,
    keyword: &'static str,
    total: ExecutionCounts,
}

/// Whether the command is a fault that a scenario would use to show fault tolerance.
fn is_disruptive(command: &Command) -> bool {
    command.edited_message().is_some()
        || matches!(
            command,
            Command::Crash(_)
                | Command::Pause(_)
                | Command::Wipe(_)
                | Command::Corrupt(_)
                | Command::Partition { .. }
                | Command::Link { .. }
                | Command::Intercept { .. }
        )
}

impl Session {
    /// Empty until the run has ended.
    #[must_use]
    pub fn runtime_warnings(&self) -> Vec<Diagnostic> {
        let mut warnings = Vec::new();
        if self.is_complete() {
            self.warn_no_ops(&mut warnings);
            self.warn_unexecuted_faults(&mut warnings);
            self.warn_rejected(&mut warnings);
            self.warn_incomplete(&mut warnings);
            self.warn_unit_mismatches(&mut warnings);
        }
        warnings
    }

    /// The alerts that the clusters have raised so far, such as the first occurrence of an error.
    #[must_use]
    pub fn alerts(&self) -> Vec<MarkerView> {
        self.timeline.alerts()
    }

    fn warn_unit_mismatches(&self, warnings: &mut Vec<Diagnostic>) {
        let source = self.metric_source(self.timeline.frontier());
        for expectation in &self.script.scenario.expectations {
            if let Some(message) = unit_mismatch(&source, expectation) {
                let (start, end) = expectation.span;
                push_warning(warnings, self.line_at(start), start..end, message);
            }
        }
    }

    /// Warns about statements that ran but never had an effect, if `no_op_keyword` covers them.
    /// Nemesis faults are grouped by kind.
    fn warn_no_ops(&self, warnings: &mut Vec<Diagnostic>) {
        let statements = &self.script.scenario.statements;
        let nemeses = self.nemesis_lines();
        let counts = self.timeline.frontier().execution_counts(&self.script);
        let mut groups: Vec<StatementGroup<'_>> = Vec::new();
        for (statement, counts) in statements.iter().zip(counts) {
            let from_nemesis = nemeses.contains(&statement.line);
            let Some(keyword) = no_op_keyword(&statement.command, from_nemesis) else { continue };
            let existing = groups
                .iter_mut()
                .find(|group| group.first.line == statement.line && group.keyword == keyword);
            match existing {
                Some(group) => {
                    group.total.executions += counts.executions;
                    group.total.no_ops += counts.no_ops;
                }
                None => groups.push(StatementGroup { first: statement, keyword, total: counts }),
            }
        }
        for StatementGroup { first: statement, keyword, total } in groups {
            // A static check already warns if a replica group is used as a node, or the reverse.
            let already_reported = group_misuse_warning(&self.script.scenario, statement).is_some();
            if total.executions == 0 || total.no_ops < total.executions || already_reported {
                continue;
            }
            let from_nemesis = nemeses.contains(&statement.line);
            let reason = no_op_reason(&statement.command, from_nemesis);
            let message = match from_nemesis {
                true => format!("nemesis fault `{keyword}` had no effect in this run: {reason}"),
                false => format!("statement had no effect: {reason}"),
            };
            warn(warnings, statement, message);
        }
    }

    /// A fault that never happened would make the run look fault tolerant.
    fn warn_unexecuted_faults(&self, warnings: &mut Vec<Diagnostic>) {
        let (scenario, run) = (&self.script.scenario, self.timeline.frontier());
        let nemeses = self.nemesis_lines();
        let statements = scenario.statements.iter().zip(run.execution_counts(&self.script));
        for (index, (statement, counts)) in (0..).zip(statements) {
            if counts.executions > 0
                || !is_disruptive(&statement.command)
                || nemeses.contains(&statement.line)
                || group_misuse_warning(scenario, statement).is_some()
            {
                continue;
            }
            let reason = match &statement.when {
                When::On { event, .. } if !run.has_fired(&self.script, index) => {
                    format!("no matching `{event}` event occurred")
                }
                When::On { .. } => String::from("the run ended during its delay"),
                // A static check covers times after the planned end, and a truncated run says so.
                When::At(at) if *at <= self.script.end && run.truncation.is_none() => {
                    String::from("the run was stopped earlier")
                }
                _ => continue,
            };
            warn(warnings, statement, format!("statement never ran: {reason}"));
        }
    }

    fn nemesis_lines(&self) -> Vec<u32> {
        let statements = self.script.scenario.statements.iter();
        let nemeses =
            statements.filter(|statement| matches!(statement.command, Command::Nemesis(_)));
        nemeses.map(|statement| statement.line).collect()
    }

    /// Warns about rejected commands. A rejection carries no source line, so the line is guessed.
    /// Of the statements executed in the preceding second, the one that shares the most node and
    /// group names with the rejected command is blamed. If none shares any, the most recently
    /// executed statement is, however old.
    fn warn_rejected(&self, warnings: &mut Vec<Diagnostic>) {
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
            let event = rejection.seq.and_then(|seq| self.timeline.trace().get(seq));
            let Some(event) = event else { continue };
            let SimEventKind::Traced(traced) = &event.kind else { continue };
            let (node, description) = (nodes.get(event.node), traced.describe(nodes));
            let is_candidate = |issued: &&IssuedCommand<'_>| {
                node.is_none_or(|node| node.cluster == issued.cluster)
                    && self.last_executed_at(issued.statement, rejection.at).is_some()
            };
            let rejected_command_text = description.rejected_command.unwrap_or_default();
            let best_match = commands.iter().filter(is_candidate).max_by_key(|issued| {
                let executed_at = self.last_executed_at(issued.statement, rejection.at);
                let is_recent =
                    executed_at.is_some_and(|time| rejection.at.since(time) < MAX_REJECTION_DELAY);
                let shared_names = match is_recent {
                    true => self.count_shared_names(issued.statement, &rejected_command_text),
                    false => 0,
                };
                (shared_names, executed_at)
            });
            let Some(issued) = best_match.filter(is_explicit) else { continue };
            // Several nodes may reject the same command for the same reason.
            let line_and_reason = (issued.statement.line, description.text);
            if !reported.contains(&line_and_reason) {
                reported.push(line_and_reason);
                warn(warnings, issued.statement, format!("command failed: {}", rejection.text));
            }
        }
    }

    /// Counts the node and group names in the source of `statement` that also occur in `text`.
    fn count_shared_names(&self, statement: &Statement, text: &str) -> usize {
        let (start, end) = statement.span;
        let source = self.text.get(start as usize..end as usize).unwrap_or_default();
        // Node and group names end in a digit, as in `n3`.
        let is_name = |word: &&str| word.ends_with(|last: char| last.is_ascii_digit());
        let names = source.split_whitespace().filter(is_name);
        names.filter(|name| text.split(' ').any(|word| word == *name)).count()
    }

    /// Warns about commands still pending at the end of the run.
    fn warn_incomplete(&self, warnings: &mut Vec<Diagnostic>) {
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
                time.is_some_and(|time| (time, later_index) > (issued_at, index))
                    && later.cluster == issued.cluster
                    && later.goal.as_ref().is_some_and(|later| supersedes(later, goal))
            });
            if superseded || already_reported {
                continue;
            }
            let state = run.clusters.get(issued.cluster);
            let reason = state.and_then(|state| {
                state.pending_reason(&run.world, &run.nodes, issued.cluster, goal)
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
                    let (clusters, short_name) = resolve_prefix(scenario, name);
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
                    if matches!(targeted.command.kind(), CommandKind::Request) =>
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

    /// The statement's last execution time up to `cutoff`. Fired triggers report zero, because
    /// their time is not recorded.
    fn last_executed_at(&self, statement: &Statement, cutoff: Time) -> Option<Time> {
        match &statement.when {
            When::Start => Some(Time::ZERO),
            When::At(at) => (*at <= cutoff).then_some(*at),
            When::Every { interval, from, until } => {
                let last = until.unwrap_or(cutoff).min(cutoff);
                let since = last.0.checked_sub(from.0)?;
                Some(Time(last.0 - since % interval.0.max(1)))
            }
            When::On { .. } => {
                let statements = &self.script.scenario.statements;
                let statement_index =
                    statements.iter().position(|other| core::ptr::eq(other, statement))?;
                let fired =
                    self.timeline.frontier().has_fired(&self.script, statement_index as u32);
                fired.then_some(Time::ZERO)
            }
        }
    }
}

/// Describes a comparison whose two sides have different units. For example, `failed` is a count,
/// so `failed < 100%` means `failed < 1`.
fn unit_mismatch(source: &MetricSource<'_>, expectation: &Expectation) -> Option<String> {
    let Assertion::Metric { metric, expected, .. } = &expectation.assertion else { return None };
    let (keyword, unit) = (&metric.keyword, source.evaluate(metric)?.unit);
    let bound = match expected {
        Expected::Metric(other) => {
            let (other_keyword, other_unit) = (&other.keyword, source.evaluate(other)?.unit);
            let has_one_duration = (unit == DisplayUnit::Time) != (other_unit == DisplayUnit::Time);
            return has_one_duration.then(|| {
                format!(
                    "only one of `{keyword}` and `{other_keyword}` is a duration, so comparing \
                     them is meaningless"
                )
            });
        }
        Expected::Number(bound) | Expected::Range(_, bound) => *bound,
    };
    // The parsed bound has no unit, so look at the text. Splitting at `.` separates the ends of a
    // range such as `1%..5%`.
    let mut tokens = expectation.text.split([' ', '.']);
    let is_written_as_share = tokens.any(|token| token.ends_with('%') || token.ends_with("ppm"));
    if !is_written_as_share {
        // A share of 200% or more almost certainly lacks its `%`.
        let lacks_percent_sign = unit == DisplayUnit::Percent && bound >= 2 * ONE;
        let bound = bound / ONE;
        return lacks_percent_sign.then(|| {
            format!(
                "`{keyword}` is a fraction, so {bound} means {bound}00%; did you mean `{bound}%`?"
            )
        });
    }
    let quantity = match unit {
        DisplayUnit::Count => "a count",
        DisplayUnit::Bytes => "a number of bytes",
        DisplayUnit::Rate => "a rate",
        DisplayUnit::Percent | DisplayUnit::Ratio | DisplayUnit::Time => return None,
    };
    Some(format!(
        "`{keyword}` is {quantity}, not a fraction, so 100% means 1; write the bound without `%`"
    ))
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
        // A cluster tracks one lab-specific command at a time.
        (CommandGoal::Lab(_), CommandGoal::Lab(_)) => true,
        _ => {
            membership_node(earlier).is_some() && membership_node(later) == membership_node(earlier)
        }
    }
}

/// Adds a warning on `statement`, unless it is a duplicate.
fn warn(warnings: &mut Vec<Diagnostic>, statement: &Statement, message: String) {
    let (start, end) = statement.span;
    push_warning(warnings, statement.line, start..end, message);
}

/// Adds a warning on the given bytes of the source, unless it is a duplicate.
fn push_warning(warnings: &mut Vec<Diagnostic>, line: u32, bytes: Range<u32>, message: String) {
    let Range { start, end } = bytes;
    let warning = Diagnostic { line, start, end, message, suggestion: None, is_warning: true };
    if warnings.len() < MAX_WARNINGS && !warnings.contains(&warning) {
        warnings.push(warning);
    }
}

/// The statement or nemesis keyword under which to report a no-op; `None` for commands never
/// reported.
fn no_op_keyword(command: &Command, from_nemesis: bool) -> Option<&'static str> {
    Some(match command {
        // The nemesis fault `replay` expands to commands that intercept messages.
        Command::Intercept { .. } if from_nemesis => "replay",
        Command::Intercept { action, .. } => match action {
            MessageFault::Drop => "drop",
            MessageFault::Delay(_) => "delay",
            MessageFault::Duplicate => "duplicate",
        },
        Command::Crash(_) => "crash",
        Command::Pause(_) => "pause",
        Command::Resume(_) => "resume",
        Command::Corrupt(_) => "corrupt",
        Command::Join { .. } => "join",
        Command::Leave(_) => "leave",
        Command::Split { .. } => "split",
        Command::Merge { .. } => "merge",
        Command::Move { .. } => "move",
        Command::StopTraffic(_) => "stop-traffic",
        Command::Lab(targeted) if !command.is_report() => targeted.keyword,
        Command::Heal if !from_nemesis => "heal",
        // These are checked statically or always emit an event.
        Command::Restart(_)
        | Command::Wipe(_)
        | Command::EnableTornWrites(_)
        | Command::Skew { .. }
        | Command::Drift { .. }
        | Command::Disk(..)
        | Command::SetNodeCosts(..)
        | Command::Partition { .. }
        | Command::Heal
        | Command::Link { .. }
        | Command::Weight { .. }
        | Command::Lab(_)
        | Command::Get { .. }
        | Command::Put { .. }
        | Command::Delete { .. }
        | Command::Batch { .. }
        | Command::Traffic(_)
        | Command::Nemesis(_)
        | Command::Caption(_)
        | Command::Stop => return None,
    })
}

/// The likely reason why `command` changed nothing.
fn no_op_reason(command: &Command, from_nemesis: bool) -> String {
    if let Some(MessageTarget { from, to, arrival_rank }) = command.edited_message() {
        let no_message = no_message_reason(&from, &to, arrival_rank);
        return format!("{no_message}, or the message has no such field");
    }
    let targets_message = matches!(command, Command::Intercept { .. });
    // A command may name its target by role, as `leader` or `<qualifier>.leader`.
    if !targets_message && referenced_names(command).any(|name| leader_qualifier(name).is_some()) {
        return String::from("there was no leader at that time");
    }
    String::from(match command {
        Command::Intercept { .. } if from_nemesis => {
            "no message was in flight on any of the chosen links"
        }
        Command::Intercept { from, to, arrival_rank, .. } => {
            return no_message_reason(from, to, *arrival_rank);
        }
        Command::Crash(_) => "the node was already down or had not joined yet",
        Command::Pause(_) => "the node was not running",
        Command::Resume(_) => "the node was not paused",
        Command::Corrupt(_) => "the disk had no data whose corruption is simulated",
        Command::Heal => "the network was not partitioned",
        _ if command.joining_nodes().is_some() => {
            "the node had already joined, or the cluster does not support joining"
        }
        Command::Lab(targeted) => match &targeted.command.referenced_nodes().names[..] {
            [] => "the target node was down or does not support the command",
            names => {
                let names = names.join(" ");
                return format!(
                    "no node that could execute it was running, or some of these did not exist \
                     yet: {names}"
                );
            }
        },
        Command::Leave(_) => "the node had not joined yet, or the cluster does not support leaving",
        Command::Split { .. } | Command::Merge { .. } => "the controller was down",
        Command::Move { destination: to, .. } => {
            return format!("{to} had not joined yet, or the controller was down");
        }
        _ => "there was nothing to change at that time",
    })
}

/// `message_ordinal` says which of the link's in-flight messages was targeted, counting from 1.
fn no_message_reason(from: &str, to: &str, message_ordinal: u32) -> String {
    match message_ordinal {
        0 | 1 => format!("no message was in flight from {from} to {to}"),
        _ => format!("fewer than {message_ordinal} messages were in flight from {from} to {to}"),
    }
}
