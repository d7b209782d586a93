//! Warns about statements that are valid but have no effect on the scenario's clusters.
//!
//! Such a statement is silently ignored at run time, so the scenario would pass without testing
//! what its author meant. For example, `split "m"` does nothing to a hash ring, and `weight n1 2`
//! nothing to `modulo` placement. A statement addresses several clusters at once, so most checks
//! warn only if it affects none of them.
//!
//! A lab `has_clients` if it serves key-value operations, and `uses_placement` if a `Strategy`
//! assigns its keys to nodes. A cluster with `initial_groups` instead assigns shards to
//! replica groups. The terms are defined in [`super`].

use super::ast::{Command, LoadSource, Scenario, Statement, Subject, TargetedCommand};
use super::change::TrafficChange;
use super::diagnostics::{SourceLocation, report, starts_with_keyword};
use super::parse_command::DEFAULT_WEIGHT;
use crate::lab::{ClusterSpec, CommandKind, LabInfo};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::{Diagnostic, Line, contains_keyword};
use shardlab_placement::Strategy;
use shardlab_placement::ring::point_count;

/// Runs all checks of this module.
pub(super) fn check(scenario: &Scenario, lines: &[Line<'_>], diagnostics: &mut Vec<Diagnostic>) {
    if scenario.cluster_names().next().is_none() {
        return;
    }
    for statement in &scenario.statements {
        check_target_exists(scenario, statement, lines, diagnostics);
        // A statement gets only the first warning that applies.
        let command = &statement.command;
        let warning = super::replica_groups::group_misuse_warning(scenario, statement)
            .or_else(|| skipped_cluster_warning(scenario, command))
            .or_else(|| ignored_weight_warning(scenario, command))
            .or_else(|| capped_weight_warning(scenario, command))
            .or_else(|| no_effect_reason(scenario, command));
        if let Some(message) = warning {
            report(diagnostics, SourceLocation::of_statement(statement).warning(message));
        }
    }
    check_bugs(scenario, lines, diagnostics);
    check_loads(scenario, lines, diagnostics);
}

/// Reports an error if the statement names a cluster or a traffic that does not exist.
fn check_target_exists(
    scenario: &Scenario,
    statement: &Statement,
    lines: &[Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    let (target_kind, name, exists) = match &statement.command {
        Command::Split { cluster: Some(cluster_name), .. }
        | Command::Merge { cluster: Some(cluster_name), .. }
        | Command::Move { cluster: Some(cluster_name), .. }
        | Command::Lab(TargetedCommand { cluster: Some(cluster_name), .. }) => {
            ("cluster", cluster_name, is_cluster(scenario, cluster_name))
        }
        Command::Traffic(traffic)
        | Command::ChangeTraffic(TrafficChange { values: traffic, .. }) => match &traffic.cluster {
            Some(cluster_name) => ("cluster", cluster_name, is_cluster(scenario, cluster_name)),
            None => return,
        },
        Command::StopTraffic(name) => {
            let declares = |other: &Statement| match &other.command {
                Command::Traffic(traffic) => traffic.name == *name,
                _ => false,
            };
            ("traffic", name, scenario.statements.iter().any(declares))
        }
        _ => return,
    };
    if !exists {
        let message = format!("unknown {target_kind} `{name}`");
        report(diagnostics, SourceLocation::of_word(lines, statement, name).error(message));
    }
}

fn is_cluster(scenario: &Scenario, name: &str) -> bool {
    scenario.cluster_names().any(|cluster| cluster == name)
}

/// A command that several labs share reaches the clusters of only one of them.
fn skipped_cluster_warning(scenario: &Scenario, command: &Command) -> Option<String> {
    let Command::Lab(TargetedCommand { cluster: None, keyword, command, .. }) = command else {
        return None;
    };
    let ClusterSpec { name, .. } = scenario.clusters.iter().find(|cluster| {
        !cluster.lab_spec.accepts_command(command)
            && contains_keyword(cluster.lab_spec.lab().commands, keyword)
    })?;
    Some(format!(
        "statement has no effect on `{name}`; name the cluster, as in `{name}: {keyword}`"
    ))
}

/// Returns `None` if the command has an effect, or if another check reports it.
fn no_effect_reason(scenario: &Scenario, command: &Command) -> Option<String> {
    match command {
        Command::Traffic(_) => missing_store_warning(scenario, command),
        Command::Get { client, .. }
        | Command::Put { client, .. }
        | Command::Delete { client, .. } => missing_store_warning(scenario, command)
            .or_else(|| node_as_client_warning(scenario, client)),
        Command::Batch { client, .. } => node_as_client_warning(scenario, client),
        Command::Split { cluster, .. } | Command::Merge { cluster, .. } => {
            let lab_hint = addressed_clusters(scenario, cluster)
                .find_map(|spec| spec.lab_spec.lab().unsupported_split_hint);
            let advice = lab_hint.unwrap_or(
                "`split` and `merge` require range partitioning, such as \
                 `range 3 nodes, split at \"m\"`",
            );
            unsupported_warning(scenario, cluster, has_ranges, advice)
        }
        Command::Move { cluster, .. } => {
            let advice =
                "`move` requires a strategy with an assignment table, such as `slots 4 nodes`";
            unsupported_warning(scenario, cluster, has_assignment_table, advice)
        }
        Command::Lab(targeted) => match targeted.command.info().kind {
            CommandKind::Report { applies_to, advice } => {
                unsupported_warning(scenario, &targeted.cluster, applies_to, advice)
            }
            _ => wrong_target_warning(scenario, targeted),
        },
        Command::Weight { nodes, .. } => ignored_weight_change_warning(scenario, nodes),
        _ => None,
    }
}

/// The cluster that `subject` names, or all clusters if there is no subject.
fn addressed_clusters<'s>(
    scenario: &'s Scenario,
    subject: &'s Subject,
) -> impl Iterator<Item = &'s ClusterSpec> {
    let clusters = scenario.clusters.iter();
    clusters.filter(move |cluster| subject.as_ref().is_none_or(|name| *name == cluster.name))
}

/// Gives `advice` if the command addresses some clusters, but none that supports it.
fn unsupported_warning(
    scenario: &Scenario,
    subject: &Subject,
    is_supported: fn(&ClusterSpec) -> bool,
    advice: &str,
) -> Option<String> {
    let mut targets = addressed_clusters(scenario, subject).peekable();
    let has_no_effect = targets.peek().is_some() && !targets.any(is_supported);
    has_no_effect.then(|| format!("statement has no effect: {advice}"))
}

/// Warns about client operations in a scenario without a key-value store.
fn missing_store_warning(scenario: &Scenario, command: &Command) -> Option<String> {
    let labs = || scenario.clusters.iter().map(|cluster| cluster.lab_spec.lab());
    // If every lab has a warning of its own, `check::check_names_and_timing` reports that instead.
    let is_reported = labs().all(|lab| lab.ignored_command_warning(command).is_some());
    if is_reported || labs().any(LabInfo::has_clients) {
        return None;
    }
    let mut message = format!("client operations have no effect: {}", no_store_hint(scenario));
    if matches!(command, Command::Traffic(_))
        && let Some(hint) = labs().find_map(|lab| lab.unsupported_traffic_hint)
    {
        message += &format!("; {hint}");
    }
    Some(message)
}

/// Warns about an operation whose client has the name of a node, as in `n1: get x`.
fn node_as_client_warning(scenario: &Scenario, client: &str) -> Option<String> {
    let (qualifier, local_name) = client.split_once('.').unwrap_or(("", client));
    let number: u32 = local_name.strip_prefix('n')?.parse().ok()?;
    let has_such_node = |cluster: &ClusterSpec| {
        let node_count = cluster.capabilities().nodes;
        (qualifier.is_empty() || qualifier == cluster.name) && (1..=node_count).contains(&number)
    };
    scenario.clusters.iter().any(has_such_node).then(|| {
        format!("statement has no effect: `{client}` is a node; use a client name such as `c1`")
    })
}

/// Warns about a lab's command that addresses only the clusters of other labs.
fn wrong_target_warning(scenario: &Scenario, targeted: &TargetedCommand) -> Option<String> {
    let is_targeted = |cluster: &ClusterSpec| {
        if !targeted.target_nodes.is_empty() {
            return may_target(scenario, cluster, &targeted.target_nodes);
        }
        // An unknown cluster is reported by `check_target_exists`.
        let subject = targeted.cluster.as_deref();
        subject.is_none_or(|name| name == cluster.name || !is_cluster(scenario, name))
    };
    let accepts = |cluster: &&ClusterSpec| cluster.lab_spec.accepts_command(&targeted.command);
    let mut accepting = scenario.clusters.iter().filter(accepts).peekable();
    // A command that no cluster accepts is reported by `check::report_unsupported_commands`.
    let has_no_effect = accepting.peek().is_some() && !accepting.any(is_targeted);
    has_no_effect
        .then(|| String::from("statement has no effect: none of its targets supports this command"))
}

/// Warns about a `weight` statement if none of the clusters of its nodes uses weights.
fn ignored_weight_change_warning(scenario: &Scenario, nodes: &[String]) -> Option<String> {
    let targets =
        || scenario.clusters.iter().filter(|cluster| may_target(scenario, cluster, nodes));
    // Clusters that cannot grow are reported by `check::warn_fixed_membership`.
    let can_grow = targets().any(|cluster| cluster.lab_spec.lab().supports_join);
    if !can_grow || targets().any(supports_weights) {
        return None;
    }
    let reason = match targets().find(|cluster| cluster.lab_spec.lab().uses_placement()) {
        Some(cluster) if has_explicit_points(cluster) => {
            String::from("a ring with explicit points ignores weights")
        }
        Some(cluster) => {
            format!("`{}` placement ignores weights", cluster.common.strategy.keyword())
        }
        None if targets().any(has_replica_groups) => {
            String::from("a replica group's weight is fixed when it joins")
        }
        None => String::from("every node stores all keys, regardless of weight"),
    };
    Some(format!("statement has no effect: {reason}"))
}

/// Whether any name can refer to a node of `cluster`. A name matches every cluster if it is
/// unqualified, or if its prefix is not a cluster name.
pub(super) fn may_target(scenario: &Scenario, cluster: &ClusterSpec, names: &[String]) -> bool {
    names.iter().any(|name| match name.split_once('.') {
        Some((qualifier, _)) => qualifier == cluster.name || !is_cluster(scenario, qualifier),
        None => true,
    })
}

/// Warns about the weight of a `join` if none of the clusters that the nodes join uses it.
fn ignored_weight_warning(scenario: &Scenario, command: &Command) -> Option<String> {
    let Command::Join { nodes: names, weight } = command else { return None };
    let is_joined = |cluster: &&ClusterSpec| {
        cluster.lab_spec.lab().supports_join && may_target(scenario, cluster, names)
    };
    let uses_weight = |cluster: &ClusterSpec| {
        supports_weights(cluster)
            || (has_replica_groups(cluster) && !cluster.capabilities().ignores_group_weights)
    };
    let mut joined = scenario.clusters.iter().filter(is_joined).peekable();
    (*weight != DEFAULT_WEIGHT && joined.peek().is_some() && !joined.any(uses_weight))
        .then(|| String::from("the weight has no effect: this cluster ignores weights"))
}

/// Warns about a weight that would give a node more virtual nodes than a ring allows.
fn capped_weight_warning(scenario: &Scenario, command: &Command) -> Option<String> {
    let (Command::Join { nodes, weight } | Command::Weight { nodes, weight }) = command else {
        return None;
    };
    let is_affected =
        |cluster: &&ClusterSpec| supports_weights(cluster) && may_target(scenario, cluster, nodes);
    scenario.clusters.iter().filter(is_affected).find_map(|cluster| {
        let (Strategy::Ring { vnodes, .. } | Strategy::Bounded { vnodes, .. }) =
            cluster.common.strategy
        else {
            return None;
        };
        let wanted = u64::from(vnodes) * u64::from(*weight) / u64::from(DEFAULT_WEIGHT);
        let granted = u64::from(point_count(vnodes, *weight));
        (granted < wanted).then(|| {
            format!("this weight needs {wanted} vnodes, but a node gets at most {granted}")
        })
    })
}

/// Whether data partitions can be assigned to nodes manually.
fn has_assignment_table(cluster: &ClusterSpec) -> bool {
    use Strategy::{Directory, Layered, List, Range, Slots};
    let strategy_has_table = matches!(
        cluster.common.strategy,
        Range { .. } | Slots { .. } | List { .. } | Layered { .. } | Directory
    );
    has_replica_groups(cluster) || (cluster.lab_spec.lab().uses_placement() && strategy_has_table)
}

fn has_replica_groups(cluster: &ClusterSpec) -> bool {
    cluster.capabilities().initial_groups > 0
}

fn has_ranges(cluster: &ClusterSpec) -> bool {
    let uses_range_strategy = matches!(cluster.common.strategy, Strategy::Range { .. });
    cluster.capabilities().has_ranges
        || (cluster.lab_spec.lab().uses_placement() && uses_range_strategy)
}

fn has_explicit_points(cluster: &ClusterSpec) -> bool {
    matches!(cluster.common.strategy, Strategy::ManualRing { .. })
}

fn supports_weights(cluster: &ClusterSpec) -> bool {
    cluster.lab_spec.lab().uses_placement() && cluster.common.strategy.supports_weights()
}

fn no_store_hint(scenario: &Scenario) -> String {
    let keyword = scenario.clusters.first().map_or("", ClusterSpec::keyword);
    format!("`{keyword}` is not a key-value store; declare one, such as `ring 3 nodes`")
}

/// The tenant (the prefix before the first colon) shared by all key patterns, if a cluster uses
/// directory placement, which assigns whole tenants to nodes.
fn only_tenant(scenario: &Scenario) -> Option<&str> {
    let is_directory = |cluster: &ClusterSpec| {
        cluster.lab_spec.lab().uses_placement() && cluster.common.strategy == Strategy::Directory
    };
    let mut tenants = scenario.loads.iter().map(|load| match &load.source {
        LoadSource::Pattern(pattern) => pattern.split_once(':').map(|(tenant, _)| tenant),
        _ => None,
    });
    let tenant = tenants.next()??;
    // A placeholder such as `{n}` in the prefix expands to many tenants.
    let is_single_tenant = !tenant.contains('{') && tenants.all(|other| other == Some(tenant));
    (is_single_tenant && scenario.clusters.iter().any(is_directory)).then_some(tenant)
}

/// Warns about keys that no cluster stores, or that a directory puts on one node.
fn check_loads(scenario: &Scenario, lines: &[Line<'_>], diagnostics: &mut Vec<Diagnostic>) {
    if scenario.loads.is_empty() {
        return;
    }
    let message = if scenario.key_holding_clusters().next().is_none() {
        format!("`load` has no effect: {}", no_store_hint(scenario))
    } else if let Some(tenant) = only_tenant(scenario) {
        format!(
            "all keys belong to tenant `{tenant}` (the prefix before the first colon), so the \
             directory places them on one node; use a pattern such as `t{{n}}:{tenant}` for \
             multiple tenants"
        )
    } else {
        return;
    };
    for line in lines.iter().filter(|line| starts_with_keyword(line, "load")) {
        report(diagnostics, SourceLocation::of_line(line).warning(message.as_str()));
    }
}

/// Warns about planted bugs of labs that the scenario does not use.
fn check_bugs(scenario: &Scenario, lines: &[Line<'_>], diagnostics: &mut Vec<Diagnostic>) {
    for line in lines.iter().filter(|line| starts_with_keyword(line, "bug")) {
        let Some(token) = line.tokens.get(1) else { continue };
        let Some(bug) = scenario.labs.bug(token.raw) else { continue };
        if scenario.clusters.iter().any(|other| other.lab_spec.defines_bug(bug)) {
            continue;
        }
        let message =
            format!("planted bug `{}` does not apply to any cluster in this scenario", token.raw);
        report(diagnostics, SourceLocation::of_token(line, *token).warning(message));
    }
}
