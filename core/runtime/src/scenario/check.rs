//! Semantic checks of a parsed scenario: name resolution, applicability and size limits.
//!
//! A line can be well formed and still make no sense in its scenario. For example, `crash n7` names
//! no node of `raft 3 nodes`, and `c1: cas x 1 2` needs a cluster that supports compare-and-swap.
//! Lines may come in any order, so `parse` runs these checks once it has read them all. Each check
//! adds errors or warnings to `diagnostics`, and uses the tokenized `lines` only to locate them.
//!
//! The terms are defined in [`super`].

mod expectations;
mod names;

pub use names::{LEADER, known_names, leader_qualifier, referenced_names};

use super::ast::{ClusterSpec, Command, Scenario, Statement, When};
use super::change::TrafficChange;
use super::cost::key_replica_count;
use super::diagnostics::{SourceLocation, report, starts_with_keyword};
use super::end::MAX_END;
use super::no_effect::may_target;
use super::parse::MAX_DIAGNOSTICS;
use crate::client::{Op, OpKind};
use crate::lab::{ClientOperation, OperationMode};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use expectations::check_expectations;
use names::{MAX_NAMES, node_names, object_names};
use shardlab_base::text::{Diagnostic, Line, nearest};
use shardlab_storage::Key;

/// Limit on preloaded key replicas across all clusters.
pub(super) const MAX_KEY_REPLICAS: u64 = 4_000_000;
/// Spelling suggestions are costly, so they stop after this many diagnostics.
const MAX_SUGGESTIONS: usize = 50;
/// Scenarios with this many names get no spelling suggestions.
const MAX_SUGGESTION_CANDIDATES: usize = 3_000;

/// Drops all loads if they would not fit in a browser's memory.
pub(super) fn drop_loads_if_too_large(
    scenario: &mut Scenario,
    lines: &[Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    let clusters = scenario.clusters.iter();
    let total_replicas: u64 = clusters.map(|cluster| key_replica_count(scenario, cluster)).sum();
    if total_replicas <= MAX_KEY_REPLICAS {
        return;
    }
    scenario.loads.clear();
    if let Some(line) = lines.iter().find(|line| starts_with_keyword(line, "load")) {
        let message = format!(
            "too many key replicas across all clusters: {total_replicas} (at most \
             {MAX_KEY_REPLICAS}); no keys were loaded"
        );
        diagnostics.push(SourceLocation::of_line(line).error(message));
    }
}

/// Warns about repeats of the lines that a scenario should have only once.
pub(super) fn warn_duplicate_headers(lines: &[Line<'_>], diagnostics: &mut Vec<Diagnostic>) {
    for keyword in ["title", "summary", "seed", "end"] {
        let mut previous_line = None;
        for line in lines.iter().filter(|line| starts_with_keyword(line, keyword)) {
            if let Some(previous) = previous_line.replace(line.number) {
                let message = format!("duplicate `{keyword}` overrides the one on line {previous}");
                report(diagnostics, SourceLocation::of_line(line).warning(message));
            }
        }
    }
}

/// Reports the labs' warnings about their declarations at the start of the scenario.
pub(super) fn warn_about_declarations(scenario: &Scenario, diagnostics: &mut Vec<Diagnostic>) {
    for message in scenario.declarations.iter().flat_map(|declared| declared.warnings()) {
        diagnostics.push(SourceLocation::SCENARIO_START.warning(message));
    }
}

/// Reports commands that no cluster understands, or that a cluster's options rule out.
pub(super) fn report_unsupported_commands(scenario: &Scenario, diagnostics: &mut Vec<Diagnostic>) {
    for statement in &scenario.statements {
        let command = &statement.command;
        let problem = if is_understood(scenario, command) {
            candidate_clusters(scenario, command)
                .find_map(|cluster| rejection_reason(cluster, command))
        } else {
            Some(missing_cluster_message(command))
        };
        if let Some(message) = problem {
            report(diagnostics, SourceLocation::of_statement(statement).error(message));
        }
    }
}

/// The clusters to check a command against. A client such as `b.c1` reaches only the cluster `b`.
fn candidate_clusters<'s>(
    scenario: &'s Scenario,
    command: &'s Command,
) -> impl Iterator<Item = &'s ClusterSpec> {
    scenario.clusters.iter().filter(move |cluster| match command {
        Command::Batch { client, .. } => {
            may_target(scenario, cluster, core::slice::from_ref(client))
        }
        _ => true,
    })
}

/// Whether the lab of some cluster knows this kind of command.
fn is_understood(scenario: &Scenario, command: &Command) -> bool {
    let clusters = || candidate_clusters(scenario, command);
    // A cluster supports an operation if it can translate it into a request.
    let supports = |ops: &[Op], mode: Option<OperationMode>| {
        let operation = ClientOperation::Batch(ops.into(), mode);
        clusters().any(|cluster| cluster.lab_spec.client_request(&operation).is_some())
    };
    let supports_kind = |kind| {
        let probe = Op { kind, key: Key::new("x"), value: None, expected: None };
        supports(&[probe], /* mode */ None)
    };
    match command {
        Command::Batch { ops, mode, .. } => supports(ops, mode.clone()),
        // A report works on the clusters of any lab.
        command if command.is_report() => true,
        Command::Lab(targeted) => {
            clusters().any(|cluster| cluster.lab_spec.accepts_command(&targeted.command))
        }
        Command::Traffic(traffic)
        | Command::ChangeTraffic(TrafficChange { values: traffic, .. }) => {
            (traffic.append_ppm == 0 || supports_kind(OpKind::Append))
                && (traffic.compare_and_swap_ppm == 0 || supports_kind(OpKind::Cas))
        }
        _ => true,
    }
}

/// The reason why the cluster's options rule out a command that its lab knows, if they do.
fn rejection_reason(cluster: &ClusterSpec, command: &Command) -> Option<String> {
    match command {
        Command::Lab(targeted)
            if targeted.cluster.as_ref().is_none_or(|name| *name == cluster.name) =>
        {
            cluster.lab_spec.unsupported_command(&targeted.command)
        }
        Command::Batch { mode: Some(mode), .. } => cluster.lab_spec.unsupported_mode(mode),
        _ => None,
    }
}

/// Says which kind of cluster a command needs.
fn missing_cluster_message(command: &Command) -> String {
    match command {
        Command::Batch { mode: Some(_), .. } => {
            String::from("no cluster supports this operation in the requested mode")
        }
        Command::Lab(targeted) => {
            format!("this command requires a `{}` cluster", targeted.command.lab().keyword())
        }
        Command::Batch { ops, mode: None, .. } if ops.len() > 1 => String::from(
            "this batch requires a consensus cluster, such as `raft 3 nodes`; for a \
             transaction across shards, use a `sql` cluster",
        ),
        _ => String::from("this command requires a consensus cluster, such as `raft 3 nodes`"),
    }
}

/// Warns about `join`, `leave` and `weight` on clusters with fixed membership.
pub(super) fn warn_fixed_membership(scenario: &Scenario, diagnostics: &mut Vec<Diagnostic>) {
    for statement in &scenario.statements {
        let (Command::Join { nodes: names, .. }
        | Command::Leave(names)
        | Command::Weight { nodes: names, .. }) = &statement.command
        else {
            continue;
        };
        let mut targets =
            scenario.clusters.iter().filter(|cluster| may_target(scenario, cluster, names));
        let can_change = targets.any(|cluster| cluster.lab_spec.lab().supports_join);
        if !can_change && !scenario.clusters.is_empty() {
            let message = "statement has no effect: cluster membership and weights are fixed";
            report(diagnostics, SourceLocation::of_statement(statement).warning(message));
        }
    }
}

/// Warns if the scenario removes every member of a consensus group and adds no nodes.
pub(super) fn warn_if_last_voter_leaves(scenario: &Scenario, diagnostics: &mut Vec<Diagnostic>) {
    // A scenario that also adds nodes is not checked, since a new node may remain as a voter.
    if scenario.statements.iter().any(|statement| statement.command.joining_nodes().is_some()) {
        return;
    }
    for cluster in &scenario.clusters {
        if !cluster.lab_spec.lab().key_value().is_consensus_group {
            continue;
        }
        let is_only_store = scenario.key_holding_clusters().count() == 1;
        let mut removed_nodes = BTreeSet::new();
        for statement in &scenario.statements {
            let Command::Leave(names) = &statement.command else { continue };
            let local_name = |name: &str| match name.split_once('.') {
                Some((qualifier, node)) => (qualifier == cluster.name).then(|| String::from(node)),
                None => is_only_store.then(|| String::from(name)),
            };
            let nodes = names.iter().flat_map(|name| scenario.resolve_nodes(name));
            removed_nodes.extend(nodes.filter_map(local_name));
            if removed_nodes.len() as u64 >= u64::from(cluster.common.nodes) {
                let message = "cannot remove the last voter; it will remain a member";
                if diagnostics.len() < MAX_DIAGNOSTICS {
                    diagnostics.push(SourceLocation::of_statement(statement).warning(message));
                }
                break;
            }
        }
    }
}

/// Reports unsafe configurations, such as an overlong lease, unless the scenario asks for one by
/// enabling the corresponding planted bug.
pub(super) fn report_misconfigurations(
    scenario: &Scenario,
    lines: &[Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    for cluster in &scenario.clusters {
        let Some(reason) = cluster.lab_spec.misconfiguration(&scenario.bugs) else {
            continue;
        };
        let declares_cluster = |line: &&Line<'_>| match &line.tokens[..] {
            [keyword, name, colon, ..] if colon.raw == ":" => {
                scenario.labs.declares_cluster(keyword.raw) && name.raw == cluster.name
            }
            [keyword, ..] => scenario.labs.declares_cluster(keyword.raw) && cluster.name.is_empty(),
            [] => false,
        };
        if let Some(line) = lines.iter().find(declares_cluster) {
            let message = format!("unsafe configuration: {reason}");
            diagnostics.push(SourceLocation::of_line(line).error(message));
        }
    }
}

/// Reports unknown names, and warns about statements that are scheduled too late or that every
/// cluster ignores.
pub(super) fn check_names_and_timing(
    scenario: &Scenario,
    lines: &[Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    let known = known_names(scenario);
    let mut subjects = known.clone();
    subjects.extend(object_names(scenario));
    check_expectations(scenario, lines, &subjects, diagnostics);
    super::evidence::check(scenario, lines, &subjects, diagnostics);
    report_unknown_load_targets(scenario, lines, diagnostics);
    for statement in &scenario.statements {
        warn_if_too_late(scenario, statement, diagnostics);
        if let Some(message) = ignored_command_warning(scenario, &statement.command) {
            report(diagnostics, SourceLocation::of_statement(statement).warning(message));
        }
        report_unknown_names(statement, lines, &known, diagnostics);
    }
}

/// Reports a `load a: ...` if there is no cluster `a`, in which case it would load nothing.
fn report_unknown_load_targets(
    scenario: &Scenario,
    lines: &[Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    for line in lines.iter().filter(|line| starts_with_keyword(line, "load")) {
        if let [_, name, colon, ..] = &line.tokens[..]
            && colon.raw == ":"
            && !scenario.cluster_names().any(|cluster| cluster == name.raw)
        {
            let message = format!("unknown cluster `{}`", name.raw);
            report(diagnostics, SourceLocation::of_token(line, *name).error(message));
        }
    }
}

/// Warns if the run ends before the statement can execute or complete.
fn warn_if_too_late(scenario: &Scenario, statement: &Statement, diagnostics: &mut Vec<Diagnostic>) {
    let (When::At(time) | When::Every { from: time, .. }) = &statement.when else { return };
    let end = scenario.end.unwrap_or(MAX_END).min(MAX_END);
    let location = SourceLocation::of_statement(statement);
    if *time > end && !scenario.has_endless_nemesis_on(statement.line) {
        // The statements that a nemesis generates share its line.
        let is_from_nemesis = scenario.statements.iter().any(|other| {
            matches!(other.command, Command::Nemesis(_)) && other.line == statement.line
        });
        let skipped =
            if is_from_nemesis { "later faults and recoveries" } else { "this statement" };
        let message = format!("the run ends at {end}, so {skipped} will not execute");
        report(diagnostics, location.warning(message));
    } else if *time == end && statement.command.is_session_step() {
        let message = "the run ends before this step can complete; set a later `end`";
        report(diagnostics, location.warning(message));
    }
}

/// Reports the names in a statement that are not among the `known` ones.
fn report_unknown_names(
    statement: &Statement,
    lines: &[Line<'_>],
    known: &BTreeSet<String>,
    diagnostics: &mut Vec<Diagnostic>,
) {
    let mut names: Vec<&str> = referenced_names(&statement.command).collect();
    // A statement may be triggered by an event on a node, as in `when n5 joined`.
    if let When::On { node: Some(node), .. } = &statement.when {
        names.push(node);
    }
    for name in names {
        if known.contains(name) || diagnostics.len() >= MAX_DIAGNOSTICS {
            continue;
        }
        let may_suggest =
            diagnostics.len() < MAX_SUGGESTIONS && known.len() < MAX_SUGGESTION_CANDIDATES;
        let closest =
            if may_suggest { nearest(name, known.iter().map(String::as_str)) } else { None };
        let location = SourceLocation::of_word(lines, statement, name);
        report(diagnostics, unknown_name_error(location, name, closest));
    }
}

/// `closest` is the known name to suggest instead, if there is one.
fn unknown_name_error(location: SourceLocation, name: &str, closest: Option<&str>) -> Diagnostic {
    let message = match closest {
        Some(closest) => format!("unknown name `{name}`; did you mean `{closest}`?"),
        None => format!("unknown name `{name}`"),
    };
    Diagnostic { suggestion: closest.map(String::from), ..location.error(message) }
}

/// Reports node sets used where one node is required.
pub(super) fn report_sets_used_as_nodes(
    scenario: &Scenario,
    lines: &[Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    for statement in &scenario.statements {
        let name = match &statement.command {
            Command::Move { destination: name, .. } => name.as_str(),
            Command::Lab(targeted) => {
                let referenced = targeted.command.info().referenced_nodes;
                if !referenced.requires_single_node {
                    continue;
                }
                referenced.names.first().copied().unwrap_or_default()
            }
            _ => continue,
        };
        let node_count = scenario.resolve_nodes(name).len();
        if !scenario.is_node_set(name) || node_count == 1 {
            continue;
        }
        let message = format!("expected one node, found `{name}`, a set of {node_count} nodes");
        report(diagnostics, SourceLocation::of_word(lines, statement, name).error(message));
    }
}

/// Reports duplicate names and unknown members of groups, racks and regions.
pub(super) fn report_invalid_node_sets(
    scenario: &Scenario,
    lines: &[Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    let nodes = node_names(scenario);
    // The name and keyword of each set so far.
    let mut declared_sets: Vec<(&str, &str)> = Vec::new();
    for line in lines {
        let [first, name, colon, members @ ..] = &line.tokens[..] else { continue };
        if !matches!(first.raw, "group" | "rack" | "region") || colon.raw != ":" {
            continue;
        }
        let keyword = first.raw;
        let is_other_set = declared_sets.iter().any(|&(earlier_name, earlier_keyword)| {
            // A rack or region may be declared over several lines, but a group may not.
            let continues_location = earlier_keyword == keyword && keyword != "group";
            earlier_name == name.raw && !continues_location
        });
        let is_cluster_name = scenario.cluster_names().any(|cluster| cluster == name.raw);
        if is_cluster_name || nodes.contains(name.raw) || is_other_set {
            let message = format!("name `{}` is already defined", name.raw);
            report(diagnostics, SourceLocation::of_token(line, *name).error(message));
        }
        declared_sets.push((name.raw, keyword));
        // The members cannot be checked if no cluster parsed, or `nodes` is cut off at `MAX_NAMES`.
        if nodes.is_empty() || nodes.len() >= MAX_NAMES {
            continue;
        }
        for member in members {
            if member.raw != "," && !nodes.contains(member.raw) {
                let message = format!("unknown node `{}`", member.raw);
                report(diagnostics, SourceLocation::of_token(line, *member).error(message));
            }
        }
    }
}

/// The first cluster's warning that it ignores the command, provided that all others do so too.
fn ignored_command_warning(scenario: &Scenario, command: &Command) -> Option<&'static str> {
    let labs = scenario.clusters.iter().map(|cluster| cluster.lab_spec.lab());
    let mut warnings = labs.map(|lab| lab.ignored_command_warning(command));
    let first = warnings.next()??;
    warnings.all(|warning| warning.is_some()).then_some(first)
}
