//! Warns about statements that are valid but have no effect on the scenario's clusters.
//!
//! A command's `Subject` is the name of the cluster that it targets, or `None` for all clusters.
//! A node name can be qualified by a cluster, as in `a.n1`.
//!
//! A cluster's *lab* is the kind of system that it simulates, and `Command::Lab` is a command that
//! a lab defines. A lab `has_clients` if it serves key-value operations, and `uses_placement` if a
//! `Strategy` assigns its keys to nodes. A cluster with `initial_group_names` instead assigns
//! shards to replica groups.

use super::ast::{Command, LoadSource, Scenario, Statement, Subject, TargetedCommand};
use super::check::{report, span_of, statement_diagnostic};
use super::parse_command::DEFAULT_WEIGHT;
use crate::lab::{ClusterSpec, CommandKind};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::Reader;
use shardlab_base::text::{Diagnostic, Line, contains_keyword};
use shardlab_placement::Strategy;

pub(super) fn check(scenario: &Scenario, lines: &[Line<'_>], diagnostics: &mut Vec<Diagnostic>) {
    if scenario.cluster_names().next().is_none() {
        return;
    }
    for statement in &scenario.statements {
        check_target_exists(scenario, statement, lines, diagnostics);
        // Misuse means naming a replica group where a node is expected, or the reverse.
        let misuse = super::replica_groups::group_misuse_warning(scenario, statement);
        let misuse = misuse.or_else(|| skipped_cluster_warning(scenario, &statement.command));
        let misuse = misuse.or_else(|| ignored_weight_warning(scenario, &statement.command));
        if let Some(message) = misuse.or_else(|| no_effect_reason(scenario, &statement.command)) {
            let is_warning = true;
            report(diagnostics, statement_diagnostic(statement, message, is_warning));
        }
    }
    check_bugs(scenario, lines, diagnostics);
    check_loads(scenario, lines, diagnostics);
}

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
            ("cluster", cluster_name, scenario.cluster_names().any(|it| it == cluster_name))
        }
        Command::Traffic(traffic) => match &traffic.cluster {
            Some(cluster_name) => {
                ("cluster", cluster_name, scenario.cluster_names().any(|it| it == cluster_name))
            }
            None => return,
        },
        Command::StopTraffic(name) => {
            let declares = |other: &Statement| matches!(&other.command, Command::Traffic(traffic) if traffic.name == *name);
            ("traffic", name, scenario.statements.iter().any(declares))
        }
        _ => return,
    };
    if exists {
        return;
    }
    let (start, end) = span_of(lines, statement, name);
    let message = format!("unknown {target_kind} `{name}`");
    let line = statement.line;
    report(
        diagnostics,
        Diagnostic { line, start, end, message, suggestion: None, is_warning: false },
    );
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
    let targets = |cluster_name: &Subject| {
        let cluster_name = cluster_name.clone();
        let clusters = scenario.clusters.iter();
        clusters.filter(move |cluster| {
            cluster_name.as_deref().is_none_or(|cluster_name| cluster_name == cluster.name)
        })
    };
    let has_clients = |cluster: &ClusterSpec| cluster.lab_spec.lab().has_clients();
    // Clusters without machines only compute key placement; `check::check_names_and_timing` reports
    // commands that need simulated nodes there.
    if super::check::needs_machines(command)
        && scenario.clusters.iter().any(|cluster| cluster.lab_spec.lab().simulates_nodes())
        && !scenario.clusters.iter().any(has_clients)
        && matches!(
            command,
            Command::Get { .. }
                | Command::Put { .. }
                | Command::Delete { .. }
                | Command::Traffic(_)
        )
    {
        let hint =
            scenario.clusters.iter().find_map(|it| it.lab_spec.lab().unsupported_traffic_hint);
        let hint = match (command, hint) {
            (Command::Traffic(_), Some(text)) => format!("; {text}"),
            _ => String::new(),
        };
        return Some(format!(
            "client operations have no effect: {}{hint}",
            no_store_hint(scenario)
        ));
    }
    if let Command::Get { client, .. }
    | Command::Put { client, .. }
    | Command::Delete { client, .. }
    | Command::Batch { client, .. } = command
    {
        let (cluster_name, local_name) = client.split_once('.').unwrap_or(("", client));
        let is_node = |cluster: &ClusterSpec| {
            let number = local_name.strip_prefix('n').and_then(|it| it.parse::<u32>().ok());
            (cluster_name.is_empty() || cluster_name == cluster.name)
                && number.is_some_and(|number| {
                    (1..=cluster.lab_spec.capabilities().nodes(&cluster.common)).contains(&number)
                })
        };
        return scenario.clusters.iter().any(is_node).then(|| {
            format!("statement has no effect: `{client}` is a node; use a client name such as `c1`")
        });
    }
    let (cluster_name, is_supported, advice): (&Subject, fn(&ClusterSpec) -> bool, &str) =
        match command {
            Command::Split { cluster: cluster_name, .. }
            | Command::Merge { cluster: cluster_name, .. } => (
                cluster_name,
                has_ranges,
                targets(cluster_name)
                    .find_map(|it| it.lab_spec.lab().unsupported_split_hint)
                    .unwrap_or(
                        "`split` and `merge` require range partitioning, such as \
             `range 3 nodes, split at \"m\"`",
                    ),
            ),
            Command::Move { cluster: cluster_name, .. } => (
                cluster_name,
                has_assignment_table,
                "`move` requires a strategy with an assignment table, such as `slots 4 nodes`",
            ),
            Command::Lab(targeted)
                if let CommandKind::Report { applies_to, advice } = targeted.command.kind() =>
            {
                (&targeted.cluster, applies_to, advice)
            }
            Command::Lab(TargetedCommand {
                cluster: cluster_name,
                target_nodes,
                command: lab_command,
                ..
            }) => {
                // `names` are the nodes that the command addresses; none means the whole cluster.
                let is_targeted = |cluster: &ClusterSpec| match target_nodes.is_empty() {
                    // An unknown cluster is reported by `check_target_exists`.
                    true => cluster_name.as_deref().is_none_or(|cluster_name| {
                        cluster_name == cluster.name
                            || scenario.cluster_names().all(|other| other != cluster_name)
                    }),
                    false => may_target(scenario, cluster, target_nodes),
                };
                let accepting_clusters = || {
                    scenario.clusters.iter().filter(|it| it.lab_spec.accepts_command(lab_command))
                };
                // A command that no cluster accepts is reported by
                // `check::report_unsupported_commands`.
                let has_no_effect =
                    accepting_clusters().next().is_some() && !accepting_clusters().any(is_targeted);
                return has_no_effect.then(|| {
                    String::from(
                        "statement has no effect: none of its targets supports this command",
                    )
                });
            }
            Command::Weight { nodes: names, .. } => {
                let supports_join = |cluster: &ClusterSpec| cluster.lab_spec.lab().supports_join;
                let is_targeted = |cluster: &&ClusterSpec| may_target(scenario, cluster, names);
                // Clusters that cannot grow are reported by `check::warn_fixed_membership`.
                let mut targets = scenario.clusters.iter().filter(is_targeted).peekable();
                let has_no_effect = targets.peek().is_some()
                    && targets.clone().any(supports_join)
                    && !targets.clone().any(supports_weights);
                let has_groups = targets.clone().any(|cluster| {
                    !cluster.lab_spec.capabilities().initial_group_names().is_empty()
                });
                return has_no_effect.then(|| {
                match targets.find(|cluster| cluster.lab_spec.lab().uses_placement()) {
                    Some(cluster) if has_explicit_points(cluster) => String::from(
                        "statement has no effect: a ring with explicit points ignores weights",
                    ),
                    Some(cluster) => {
                        let keyword = cluster.common.strategy.keyword();
                        format!("statement has no effect: `{keyword}` placement ignores weights")
                    }
                    None if has_groups => String::from(
                        "statement has no effect: a replica group's weight is fixed when it joins",
                    ),
                    None => String::from(
                        "statement has no effect: every node stores all keys, regardless of weight",
                    ),
                }
            });
            }
            _ => return None,
        };
    let mut targets = targets(cluster_name).peekable();
    (targets.peek().is_some() && !targets.any(is_supported))
        .then(|| format!("statement has no effect: {advice}"))
}

/// Whether any name can refer to a node of `cluster`. A name matches every cluster if it is
/// unqualified, or if its prefix is not a cluster name.
fn may_target(scenario: &Scenario, cluster: &ClusterSpec, names: &[String]) -> bool {
    let matches_cluster = |name: &String| {
        name.split_once('.').is_none_or(|(cluster_name, _)| {
            cluster_name == cluster.name
                || scenario.cluster_names().all(|other| other != cluster_name)
        })
    };
    names.iter().any(matches_cluster)
}

/// Warns about the weight of a `join` if none of the clusters that the nodes join uses it.
fn ignored_weight_warning(scenario: &Scenario, command: &Command) -> Option<String> {
    let Command::Join { nodes: names, weight } = command else { return None };
    let is_joined = |cluster: &&ClusterSpec| {
        cluster.lab_spec.lab().supports_join && may_target(scenario, cluster, names)
    };
    // Replica groups get hash shards in proportion to their weights, but ranges are spread evenly.
    let uses_weight = |cluster: &ClusterSpec| {
        let capabilities = cluster.lab_spec.capabilities();
        let has_groups = !capabilities.initial_group_names().is_empty();
        supports_weights(cluster) || has_groups && !capabilities.has_ranges()
    };
    let mut joined = scenario.clusters.iter().filter(is_joined).peekable();
    (*weight != DEFAULT_WEIGHT && joined.peek().is_some() && !joined.any(uses_weight))
        .then(|| String::from("the weight has no effect: this cluster ignores weights"))
}

/// Whether data partitions can be assigned to nodes manually.
fn has_assignment_table(cluster: &ClusterSpec) -> bool {
    use Strategy::{Directory, Layered, List, Range, Slots};
    let strategy = &cluster.common.strategy;
    !cluster.lab_spec.capabilities().initial_group_names().is_empty()
        || cluster.lab_spec.lab().uses_placement()
            && matches!(
                strategy,
                Range { .. } | Slots { .. } | List { .. } | Layered { .. } | Directory
            )
}

fn has_ranges(cluster: &ClusterSpec) -> bool {
    let uses_range_strategy = matches!(cluster.common.strategy, Strategy::Range { .. });
    cluster.lab_spec.capabilities().has_ranges()
        || cluster.lab_spec.lab().uses_placement() && uses_range_strategy
}

fn has_explicit_points(cluster: &ClusterSpec) -> bool {
    matches!(cluster.common.strategy, Strategy::ManualRing { .. })
}

fn supports_weights(cluster: &ClusterSpec) -> bool {
    cluster.lab_spec.lab().uses_placement() && cluster.common.strategy.supports_weights()
}

fn no_store_hint(scenario: &Scenario) -> String {
    let keyword = scenario
        .clusters
        .first()
        .map_or("", |cluster| cluster.lab_spec.capabilities().keyword(&cluster.common));
    format!("`{keyword}` is not a key-value store; declare one, such as `ring 3 nodes`")
}

/// The tenant (the prefix before the first colon) shared by all key patterns, if a cluster uses
/// directory placement, which assigns whole tenants to nodes.
fn only_tenant(scenario: &Scenario) -> Option<&str> {
    let is_directory = |it: &ClusterSpec| {
        it.lab_spec.lab().uses_placement() && it.common.strategy == Strategy::Directory
    };
    let mut tenants = scenario.loads.iter().map(|load| match &load.source {
        LoadSource::Pattern(pattern) => Some(pattern.split_once(':')?.0),
        _ => None,
    });
    let tenant = tenants.next()??;
    // A placeholder such as `{n}` in the prefix expands to many tenants.
    let is_single_tenant = !tenant.contains('{') && tenants.all(|other| other == Some(tenant));
    (is_single_tenant && scenario.clusters.iter().any(is_directory)).then_some(tenant)
}

/// Warns about keys that no cluster stores, or that a directory puts on one node.
fn check_loads(scenario: &Scenario, lines: &[Line<'_>], diagnostics: &mut Vec<Diagnostic>) {
    let message = match only_tenant(scenario) {
        _ if scenario.loads.is_empty() => return,
        _ if scenario.key_holding_clusters().next().is_none() => {
            format!("`load` has no effect: {}", no_store_hint(scenario))
        }
        Some(tenant) => format!(
            "all keys belong to tenant `{tenant}` (the prefix before the first colon), so the \
             directory places them on one node; use a pattern such as `t{{n}}:{tenant}` for \
             multiple tenants"
        ),
        None => return,
    };
    for line in lines.iter().filter(|line| line.tokens.first().is_some_and(|it| it.raw == "load")) {
        let (start, end) = Reader::new(line, diagnostics).statement_span();
        let (line, message) = (line.number, message.clone());
        report(
            diagnostics,
            Diagnostic { line, start, end, message, suggestion: None, is_warning: true },
        );
    }
}

/// Warns about planted bugs of labs that the scenario does not use.
fn check_bugs(scenario: &Scenario, lines: &[Line<'_>], diagnostics: &mut Vec<Diagnostic>) {
    for line in lines.iter().filter(|line| line.tokens.first().is_some_and(|it| it.raw == "bug")) {
        let Some(token) = line.tokens.get(1) else { continue };
        let Some(bug) = scenario.labs.bug(token.raw) else { continue };
        if scenario.clusters.iter().any(|other| other.lab_spec.defines_bug(bug)) {
            continue;
        }
        let message =
            format!("planted bug `{}` does not apply to any cluster in this scenario", token.raw);
        let (start, end) = (token.start, token.end());
        let line = line.number;
        report(
            diagnostics,
            Diagnostic { line, start, end, message, suggestion: None, is_warning: true },
        );
    }
}
