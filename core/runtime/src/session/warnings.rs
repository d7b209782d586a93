//! Warns about statements that did not do what their author intended.
//!
//! A scenario can pass for the wrong reason. For example, `crash leader` during an election crashes
//! nothing, and the cluster then looks fault tolerant. `scenario::no_effect` reports the cases that
//! are evident from the text. This module reports those that depend on the run:
//!
//! - A statement ran, but each of its executions was a *no-op*, which changed nothing.
//! - A fault never ran, for example because its trigger did not fire.
//! - A cluster rejected an administrative command, or had not completed it by the end (see
//!   `commands`).
//! - An expectation compares a metric with a bound in the wrong unit (see `units`).
//! - The `load` statements have more keys than a cluster can hold.
//!
//! The random faults of a *nemesis* statement all share its source line. The [crate root](crate)
//! and the [`session`](crate::session) module define the other terms.

mod commands;
mod units;

use super::run::ExecutionCounts;
use super::{MarkerView, Session};
use crate::scenario::check::{leader_qualifier, referenced_names};
use crate::scenario::replica_groups::group_misuse_warning;
use crate::scenario::{Command, Diagnostic, MessageTarget, Scenario, Statement, When};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::Time;
use shardlab_base::text::token::tokenize;
use shardlab_base::text::{Reader, Span};
use shardlab_sim::MessageFault;

const MAX_WARNINGS: usize = 100;
/// While a run goes on, a statement that may execute again is reported after this many no-ops.
const MIN_REPEATED_NO_OPS: u32 = 5;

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
    /// Empty until the run has ended. An endless run has all warnings except those about what has
    /// not happened yet.
    #[must_use]
    pub fn runtime_warnings(&self) -> Vec<Diagnostic> {
        let mut warnings = Vec::new();
        if self.is_complete() {
            self.warn_truncated_loads(&mut warnings);
            self.warn_no_ops(&mut warnings);
            self.warn_unexecuted_faults(&mut warnings);
            self.warn_rejected(&mut warnings);
            self.warn_incomplete(&mut warnings);
            self.warn_unit_mismatches(&mut warnings);
        } else if self.is_endless() {
            self.warn_truncated_loads(&mut warnings);
            self.warn_no_ops(&mut warnings);
            self.warn_rejected(&mut warnings);
            self.warn_unit_mismatches(&mut warnings);
        }
        warnings
    }

    /// The alerts that the clusters have raised so far, such as the first occurrence of an error.
    #[must_use]
    pub fn alerts(&self) -> Vec<MarkerView> {
        self.timeline.alerts()
    }

    /// The loads of a cluster share its limit, so the warning goes on the first of them.
    fn warn_truncated_loads(&self, warnings: &mut Vec<Diagnostic>) {
        for (cluster, loaded_count) in &self.timeline.frontier().truncated_loads {
            let name = self.script.scenario.clusters[*cluster].name.as_str();
            // Loads keep no location in the syntax tree.
            let lines = tokenize(self.text());
            let first_load = lines.iter().find(|line| match &line.tokens[..] {
                [_, target, colon, ..] if colon.raw == ":" && target.raw != name => false,
                [keyword, ..] => keyword.raw == "load",
                [] => false,
            });
            let Some(line) = first_load else { continue };
            let Span { start, end } = Reader::new(line, &mut Vec::new()).statement_span();
            let subject =
                if name.is_empty() { String::from("the cluster") } else { format!("`{name}`") };
            let message =
                format!("too many keys: {subject} loaded {loaded_count} and ignored the rest");
            push_warning(warnings, line.number, start..end, message);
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
            if from_nemesis && self.has_later_faults_by(self.end()) {
                continue;
            }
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
            let may_repeat =
                from_nemesis || matches!(statement.when, When::Every { .. } | When::On { .. });
            if self.is_endless() && may_repeat && total.no_ops < MIN_REPEATED_NO_OPS {
                continue;
            }
            let reason = no_op_reason(&self.script.scenario, &statement.command, from_nemesis);
            let message = if from_nemesis {
                format!("nemesis fault `{keyword}` had no effect in this run: {reason}")
            } else {
                format!("statement had no effect: {reason}")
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

    /// Whether the nemeses have gone beyond their expanded statements by `time`. Those statements
    /// are then only a sample of the faults, and prove nothing about the rest.
    fn has_later_faults_by(&self, time: Time) -> bool {
        self.script.later_faults_start().is_some_and(|start| start <= time)
    }

    fn nemesis_lines(&self) -> Vec<u32> {
        let statements = self.script.scenario.statements.iter();
        let nemeses =
            statements.filter(|statement| matches!(statement.command, Command::Nemesis(_)));
        nemeses.map(|statement| statement.line).collect()
    }
}

/// Adds a warning on `statement`, unless it is a duplicate.
fn warn(warnings: &mut Vec<Diagnostic>, statement: &Statement, message: String) {
    let Span { start, end } = statement.span;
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
        Command::ChangeTraffic(_) => "change-traffic",
        Command::ChangeRate { .. } => "change-rate",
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
fn no_op_reason(scenario: &Scenario, command: &Command, from_nemesis: bool) -> String {
    if let Some(MessageTarget { from, to, arrival_rank }) = command.edited_message() {
        let no_message = no_message_reason(&from, &to, arrival_rank);
        return format!("{no_message}, or the message has no such field");
    }
    // A command may name its target by role, as `leader` or `<qualifier>.leader`. In `resume`,
    // that name means the node to which it last referred, whether or not there is a leader now.
    let needs_current_leader = !matches!(command, Command::Intercept { .. } | Command::Resume(_));
    if needs_current_leader
        && referenced_names(command).any(|name| leader_qualifier(name).is_some())
    {
        return String::from("there was no leader at that time");
    }
    let has_consensus_group = scenario
        .clusters
        .iter()
        .any(|cluster| cluster.lab_spec.lab().key_value().is_consensus_group);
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
        _ if command.joining_nodes().is_some() && has_consensus_group => {
            "the node had already joined once; to add a removed Raft member again, use `members`"
        }
        _ if command.joining_nodes().is_some() => {
            "the node had already joined, or the cluster does not support joining"
        }
        Command::Lab(targeted) => match &targeted.command.info().referenced_nodes.names[..] {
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
