//! Semantic checks of a parsed scenario: name resolution, applicability and size limits.
//!
//! - A *lab* is one kind of simulated system. `Command::Lab` is a command specific to one.
//! - A *placement analysis* is a cluster that assigns keys to nodes without simulating machines.
//! - A *store* is a cluster that holds keys, and a *load* preloads keys into stores.
//! - A *nemesis* is a statement that expands into a random schedule of faults.
//! - The *subject* of an expectation is the name in parentheses, such as `a` in `moved(a)`.
//! - A *qualifier* is the name before a dot, such as the cluster `a` in `a.n1`.
//! - A *node set* is a named list of nodes, declared by `group`, `rack` or `region`. Racks and
//!   regions are *locations*. A *replica group*, in contrast, is part of a sharded cluster.
//! - A *session step* is one statement of a scripted transaction, such as `t1: commit`.
//! - An *expectation* is an `expect` line, which asserts an invariant or a bound on a metric.
//! - A *span* is a pair of start and end offsets in the scenario's text.

use super::ast::{Assertion, Command, Expected, Scenario, Statement, When};
use super::parse::MAX_DIAGNOSTICS;
use crate::client::{self, Op, OpKind};
use crate::lab::{ClientOperation, OperationMode};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::Reader;
use shardlab_base::text::{Diagnostic, contains_keyword, nearest};
use shardlab_storage::Key;

/// Limit on generated client and object names, which bounds the cost of name resolution.
pub(super) const MAX_NAMES: usize = 20_000;

/// Limit on preloaded key replicas across all clusters.
pub(super) const MAX_KEY_REPLICAS: u64 = 4_000_000;
/// Spelling suggestions are costly, so they stop after this many diagnostics.
const MAX_SUGGESTIONS: usize = 50;
/// Scenarios with this many names get no spelling suggestions.
const MAX_SUGGESTION_CANDIDATES: usize = 3_000;

/// Drops all loads if they would not fit in a browser's memory.
pub(super) fn drop_loads_if_too_large(
    scenario: &mut Scenario,
    lines: &[shardlab_base::text::Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    let keys: u64 = scenario.loads.iter().map(|load| u64::from(load.count)).sum();
    // A placement analysis stores no values, so it counts as zero replicas.
    let replicas_per_key = |cluster: &super::ast::ClusterSpec| {
        u64::from(cluster.lab_spec.preloaded_replicas(&cluster.common))
    };
    let total_replicas = keys * scenario.clusters.iter().map(replicas_per_key).sum::<u64>();
    if total_replicas <= MAX_KEY_REPLICAS {
        return;
    }
    scenario.loads.clear();
    let is_load = |line: &&shardlab_base::text::Line<'_>| {
        line.tokens.first().is_some_and(|token| token.raw == "load")
    };
    if let Some(line) = lines.iter().find(is_load) {
        let mut reader = Reader::new(line, diagnostics);
        let span = reader.statement_span();
        let message = format!(
            "too many key replicas across all clusters: {total_replicas} (at most {MAX_KEY_REPLICAS}); no \
             keys were loaded"
        );
        reader.error_at(span, message, /* suggestion */ None);
    }
}

/// Warns about repeats of the lines that a scenario should have only once.
pub(super) fn warn_duplicate_headers(
    lines: &[shardlab_base::text::Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    for keyword in ["title", "summary", "seed", "end"] {
        let has_keyword = |line: &&shardlab_base::text::Line<'_>| {
            line.tokens.first().is_some_and(|token| token.raw == keyword)
        };
        let mut previous: Option<&shardlab_base::text::Line<'_>> = None;
        for line in lines.iter().filter(has_keyword) {
            if let Some(previous) = previous
                && diagnostics.len() < MAX_DIAGNOSTICS
            {
                let (start, end) = Reader::new(line, diagnostics).statement_span();
                diagnostics.push(Diagnostic {
                    line: line.number,
                    start,
                    end,
                    message: format!(
                        "duplicate `{keyword}` overrides the one on line {}",
                        previous.number
                    ),
                    suggestion: None,
                    is_warning: true,
                });
            }
            previous = Some(line);
        }
    }
}

/// Reports the labs' warnings about their declarations at the start of the scenario.
pub(super) fn warn_about_declarations(scenario: &Scenario, diagnostics: &mut Vec<Diagnostic>) {
    for message in scenario.declarations.iter().flat_map(|declared| declared.warnings()) {
        diagnostics.push(Diagnostic {
            line: 1,
            start: 0,
            end: 0,
            message,
            suggestion: None,
            is_warning: true,
        });
    }
}

pub(super) fn report_unsupported_commands(scenario: &Scenario, diagnostics: &mut Vec<Diagnostic>) {
    // A mode selects how an operation is served, as in `get x by lease`. A cluster supports an
    // operation if it can translate it into a request.
    let supports = |ops: &[Op], mode: Option<OperationMode>| {
        let operation = ClientOperation::Batch(ops.into(), mode);
        scenario
            .clusters
            .iter()
            .any(|cluster| cluster.lab_spec.client_request(&operation).is_some())
    };
    // Probe with a dummy operation in the default mode.
    let supports_kind =
        |kind| supports(&[Op { kind, key: Key::new("x"), value: None, expected: None }], None);
    for statement in &scenario.statements {
        let is_supported = match &statement.command {
            Command::Batch { ops, mode, .. } => supports(ops, mode.clone()),
            // A report works on the clusters of any lab.
            command if command.is_report() => true,
            Command::Lab(targeted) => scenario
                .clusters
                .iter()
                .any(|cluster| cluster.lab_spec.accepts_command(&targeted.command)),
            Command::Traffic(traffic) => {
                // These fields are shares of the generated operations.
                (traffic.append_ppm == 0 || supports_kind(OpKind::Append))
                    && (traffic.compare_and_swap_ppm == 0 || supports_kind(OpKind::Cas))
            }
            _ => true,
        };
        if is_supported {
            // A cluster may accept this kind of command but reject it under its settings.
            let unsupported =
                scenario.clusters.iter().find_map(|cluster| match &statement.command {
                    Command::Lab(targeted)
                        if targeted.cluster.as_ref().is_none_or(|it| *it == cluster.name) =>
                    {
                        cluster.lab_spec.unsupported_command(&targeted.command)
                    }
                    Command::Batch { mode: Some(mode), .. } => {
                        cluster.lab_spec.unsupported_mode(mode)
                    }
                    _ => None,
                });
            unsupported.into_iter().for_each(|reason| {
                report(diagnostics, statement_error(statement, reason));
            });
            continue;
        }
        let message = match &statement.command {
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
        };
        report(diagnostics, statement_error(statement, message));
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
        let has_dynamic_membership = |name: &String| {
            let qualifier = name.split_once('.').map(|(qualifier, _)| qualifier);
            let clusters = || scenario.clusters.iter();
            let is_qualified = clusters().any(|spec| Some(&*spec.name) == qualifier);
            clusters().any(|spec| {
                (!is_qualified || Some(&*spec.name) == qualifier)
                    && spec.lab_spec.lab().supports_join
            })
        };
        if !names.iter().any(has_dynamic_membership) && scenario.cluster_names().next().is_some() {
            let message = "statement has no effect: cluster membership and weights are fixed";
            report(diagnostics, statement_warning(statement, String::from(message)));
        }
    }
}

/// Adds a diagnostic unless it is a duplicate: a nemesis expands to many statements with one span.
pub(super) fn report(diagnostics: &mut Vec<Diagnostic>, diagnostic: Diagnostic) {
    if diagnostics.len() < MAX_DIAGNOSTICS && !diagnostics.contains(&diagnostic) {
        diagnostics.push(diagnostic);
    }
}

pub(super) fn statement_diagnostic(
    statement: &Statement,
    message: String,
    is_warning: bool,
) -> Diagnostic {
    let (start, end) = statement.span;
    Diagnostic { line: statement.line, start, end, message, suggestion: None, is_warning }
}

fn statement_error(statement: &Statement, message: String) -> Diagnostic {
    statement_diagnostic(statement, message, false)
}

fn statement_warning(statement: &Statement, message: String) -> Diagnostic {
    statement_diagnostic(statement, message, true)
}

/// Warns if the scenario removes every member of a consensus group and adds no nodes.
pub(super) fn warn_if_last_voter_leaves(scenario: &Scenario, diagnostics: &mut Vec<Diagnostic>) {
    // A scenario that also adds nodes is not checked, since a new node may remain as a voter.
    if scenario.statements.iter().any(|statement| statement.command.joining_nodes().is_some()) {
        return;
    }
    for cluster in
        scenario.clusters.iter().filter(|it| it.lab_spec.lab().key_value().is_consensus_group)
    {
        let is_only_store = scenario.key_holding_clusters().count() == 1;
        let mut removed_nodes = BTreeSet::new();
        for statement in &scenario.statements {
            let Command::Leave(names) = &statement.command else { continue };
            let local_name = |name: &String| match name.split_once('.') {
                Some((qualifier, node)) => (qualifier == cluster.name).then(|| String::from(node)),
                None => is_only_store.then(|| name.clone()),
            };
            removed_nodes.extend(names.iter().filter_map(local_name));
            if removed_nodes.len() as u64 >= u64::from(cluster.common.nodes)
                && diagnostics.len() < MAX_DIAGNOSTICS
            {
                diagnostics.push(statement_warning(
                    statement,
                    String::from("cannot remove the last voter; it will remain a member"),
                ));
                break;
            }
        }
    }
}

/// Reports unsafe configurations, such as an overlong lease, unless the scenario asks for one by
/// enabling the corresponding planted bug.
pub(super) fn report_misconfigurations(
    scenario: &Scenario,
    lines: &[shardlab_base::text::Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    for cluster in &scenario.clusters {
        let Some(reason) = cluster.lab_spec.capabilities().misconfiguration(&scenario.bugs) else {
            continue;
        };
        let declares_cluster = |line: &&shardlab_base::text::Line<'_>| match &line.tokens[..] {
            [keyword, name, colon, ..] if colon.raw == ":" => {
                scenario.labs.declares_cluster(keyword.raw) && name.raw == cluster.name
            }
            [keyword, ..] => scenario.labs.declares_cluster(keyword.raw) && cluster.name.is_empty(),
            [] => false,
        };
        if let Some(line) = lines.iter().find(declares_cluster) {
            let mut reader = Reader::new(line, diagnostics);
            let span = reader.statement_span();
            reader.error_at(
                span,
                format!("unsafe configuration: {reason}"),
                /* suggestion */ None,
            );
        }
    }
}

/// Reports unknown names, and warns about statements that are scheduled too late or that need
/// simulated machines in a scenario without any.
pub(super) fn check_names_and_timing(
    scenario: &Scenario,
    lines: &[shardlab_base::text::Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    let known = known_names(scenario);
    let has_only_analyses = !scenario.clusters.is_empty()
        && scenario.clusters.iter().all(|cluster| cluster.lab_spec.lab().is_analysis());
    let mut subjects = known.clone();
    subjects.extend(object_names(scenario));
    check_expectations(scenario, lines, &subjects, diagnostics);
    for statement in &scenario.statements {
        if let (When::At(at), Some(end)) = (&statement.when, scenario.end)
            && *at > end
        {
            let is_nemesis = |it: &&Statement| matches!(it.command, Command::Nemesis(_));
            let from_nemesis =
                scenario.statements.iter().filter(is_nemesis).any(|it| it.line == statement.line);
            let skipped =
                if from_nemesis { "later faults and recoveries" } else { "this statement" };
            let message = format!("the run ends at {end}, so {skipped} will not execute");
            report(diagnostics, statement_warning(statement, message));
        }
        if statement.command.is_session_step()
            && scenario.end.is_some_and(|end| statement.when == When::At(end))
        {
            let message = "the run ends before this step can complete; set a later `end`";
            report(diagnostics, statement_warning(statement, String::from(message)));
        }
        if has_only_analyses && needs_machines(&statement.command) {
            let message = "a placement analysis has no machines; only `join`, `leave`, `weight`, \
             `split`, `merge` and `move` have an effect";
            report(diagnostics, statement_warning(statement, String::from(message)));
        }
        let mut names: Vec<&str> = referenced_names(&statement.command).collect();
        // A statement may be triggered by an event on a node, as in `when n5 joined`.
        if let When::On { node: Some(node), .. } = &statement.when {
            names.push(node);
        }
        for name in names {
            if known.contains(name) || diagnostics.len() >= MAX_DIAGNOSTICS {
                continue;
            }
            let closest = (diagnostics.len() < MAX_SUGGESTIONS
                && known.len() < MAX_SUGGESTION_CANDIDATES)
                .then(|| nearest(name, known.iter().map(String::as_str)))
                .flatten();
            let (start, end) = span_of(lines, statement, name);
            let message = match closest {
                Some(closest) => {
                    format!("unknown name `{name}`; did you mean `{closest}`?")
                }
                None => format!("unknown name `{name}`"),
            };
            let suggestion = closest.map(String::from);
            let line = statement.line;
            report(
                diagnostics,
                Diagnostic { line, start, end, message, suggestion, is_warning: false },
            );
        }
    }
}

/// The span of the token `name`, or else of the whole statement.
pub(super) fn span_of(
    lines: &[shardlab_base::text::Line<'_>],
    statement: &Statement,
    name: &str,
) -> (u32, u32) {
    let line = lines.iter().find(|line| line.number == statement.line);
    let token = line.and_then(|line| line.tokens.iter().find(|token| token.raw == name));
    token.map_or(statement.span, |token| (token.start, token.end()))
}

/// Reports node sets used where one node is required.
pub(super) fn report_sets_used_as_nodes(
    scenario: &Scenario,
    lines: &[shardlab_base::text::Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    for statement in &scenario.statements {
        let name = match &statement.command {
            Command::Move { destination: name, .. } => name.as_str(),
            Command::Lab(targeted) => match targeted.command.referenced_nodes() {
                (names, needs_single_node) if needs_single_node => {
                    names.first().copied().unwrap_or_default()
                }
                _ => continue,
            },
            _ => continue,
        };
        let node_count = scenario.resolve_nodes(name).len();
        if !scenario.is_node_set(name) || node_count == 1 {
            continue;
        }
        let (start, end) = span_of(lines, statement, name);
        let message = format!("expected one node, found `{name}`, a set of {node_count} nodes");
        let line = statement.line;
        let diagnostic =
            Diagnostic { line, start, end, message, suggestion: None, is_warning: false };
        report(diagnostics, diagnostic);
    }
}

/// Checks the subjects, metrics and invariants of expectations.
pub(super) fn check_expectations(
    scenario: &Scenario,
    lines: &[shardlab_base::text::Line<'_>],
    known: &BTreeSet<String>,
    diagnostics: &mut Vec<Diagnostic>,
) {
    // An object that a lab's declaration introduces, such as a table, can be a subject too.
    let clusters_and_objects: Vec<&str> =
        scenario.cluster_names().chain(scenario.declared_names()).collect();
    // A lone cluster may be unnamed.
    let suggestion_candidates: Vec<&str> =
        clusters_and_objects.iter().copied().filter(|name| !name.is_empty()).collect();
    for expectation in &scenario.expectations {
        if let Assertion::Metric { metric, .. } = &expectation.assertion {
            let (keyword, subject) = (metric.keyword.as_str(), metric.subject.as_deref());
            warn_inapplicable_metric(
                scenario,
                expectation.span,
                (keyword, subject),
                lines,
                diagnostics,
            );
        }
        if let Assertion::Invariant(invariant, subject) = &expectation.assertion {
            warn_inapplicable_invariant(
                scenario,
                expectation.span,
                (invariant, subject.as_deref()),
                (lines, known),
                diagnostics,
            );
        }
        let (left_subject, right_subject) = match &expectation.assertion {
            Assertion::Invariant(_, subject) => (subject.as_deref(), None),
            Assertion::Metric { metric, expected: Expected::Metric(other), .. } => {
                (metric.subject.as_deref(), other.subject.as_deref())
            }
            Assertion::Metric { metric, .. } => (metric.subject.as_deref(), None),
        };
        for name in left_subject.into_iter().chain(right_subject) {
            if clusters_and_objects.contains(&name)
                || known.contains(name)
                || diagnostics.len() >= MAX_DIAGNOSTICS
            {
                continue;
            }
            let suffix = format!("({name})");
            let tokens = lines.iter().flat_map(|line| line.tokens.iter().map(|t| (line.number, t)));
            let is_in_expectation =
                |start: u32| (expectation.span.0..expectation.span.1).contains(&start);
            let expectation_tokens = tokens.filter(|(_, token)| is_in_expectation(token.start));
            let Some((line, token)) =
                expectation_tokens.into_iter().find(|(_, t)| t.raw.ends_with(&suffix))
            else {
                continue;
            };
            let closest = (diagnostics.len() < MAX_SUGGESTIONS)
                .then(|| nearest(name, suggestion_candidates.iter().copied()))
                .flatten();
            let mut message = format!("unknown name `{name}`");
            if let Some(closest) = closest {
                message += &format!("; did you mean `{closest}`?");
            }
            // The span covers the name without its parentheses.
            diagnostics.push(Diagnostic {
                line,
                start: token.end() - suffix.len() as u32 + 1,
                end: token.end() - 1,
                message,
                suggestion: closest.map(String::from),
                is_warning: false,
            });
        }
    }
}

fn warn_inapplicable_invariant(
    scenario: &Scenario,
    (start, end): (u32, u32),
    (invariant, subject): (&str, Option<&str>),
    (lines, known): (&[shardlab_base::text::Line<'_>], &BTreeSet<String>),
    diagnostics: &mut Vec<Diagnostic>,
) {
    let targets = || {
        let clusters = scenario.cluster_names().enumerate();
        clusters
            .filter(|(_, name)| subject.is_none_or(|subject| subject == *name))
            .map(|(cluster, _)| cluster)
    };
    if targets().any(|cluster| scenario.has_invariant(cluster, invariant))
        || scenario.cluster_names().next().is_none()
    {
        return;
    }
    let message = match subject.filter(|_| targets().next().is_none()) {
        // Unknown names are reported by the caller.
        Some(subject) if !known.contains(subject) => return,
        Some(subject) => {
            format!("expected a cluster, found `{subject}`; invariants apply to whole clusters")
        }
        None => {
            let clusters = targets().filter_map(|cluster| scenario.clusters.get(cluster));
            let mut invariants = clusters.flat_map(|cluster| cluster.lab_spec.lab().invariants);
            let similar = invariants.find(|known| known.keyword.starts_with(invariant));
            let similar = similar
                .map_or_else(String::new, |known| format!("; did you mean `{}`?", known.keyword));
            format!(
                "invariant `{invariant}` does not apply to this kind of cluster, so the \
                 expectation will fail{similar}"
            )
        }
    };
    let line = lines.iter().rfind(|line| line.start <= start).map_or(1, |line| line.number);
    report(
        diagnostics,
        Diagnostic { line, start, end, message, suggestion: None, is_warning: true },
    );
}

fn warn_inapplicable_metric(
    scenario: &Scenario,
    (start, end): (u32, u32),
    (keyword, subject): (&str, Option<&str>),
    lines: &[shardlab_base::text::Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    let defining_lab = scenario.labs.metric_owner(keyword);
    let depends_on_cluster_kind =
        defining_lab.is_some() || contains_keyword(client::keywords::METRICS, keyword);
    let targets = || {
        let clusters = scenario.cluster_names().enumerate();
        clusters
            .filter(|(_, name)| subject.is_none_or(|subject| subject == *name))
            .map(|(cluster, _)| cluster)
    };
    // A placement analysis reports metrics that other labs define, so it is never warned about.
    let has_metric = |cluster: usize| {
        let is_analysis =
            scenario.cluster(cluster).is_some_and(|spec| spec.lab_spec.lab().is_analysis());
        is_analysis || scenario.has_metric(cluster, keyword)
    };
    if !depends_on_cluster_kind || targets().next().is_none() || targets().any(has_metric) {
        return;
    }
    let required = defining_lab.map_or_else(
        || String::from("a cluster with clients"),
        |lab| format!("a `{}` cluster", lab.keyword()),
    );
    let message = format!("metric `{keyword}` requires {required}");
    let line = lines.iter().rfind(|line| line.start <= start).map_or(1, |line| line.number);
    report(
        diagnostics,
        Diagnostic { line, start, end, message, suggestion: None, is_warning: true },
    );
}

/// Resolves to the current leader when a statement executes.
pub const LEADER: &str = "leader";

/// The qualifier of `x.leader`, empty for plain `leader`; `None` for other names.
#[must_use]
pub fn leader_qualifier(name: &str) -> Option<&str> {
    let qualifier = name.strip_suffix(LEADER)?;
    if qualifier.is_empty() { Some(qualifier) } else { qualifier.strip_suffix('.') }
}

/// Every name that a statement may use.
#[must_use]
pub fn known_names(scenario: &Scenario) -> BTreeSet<String> {
    let mut names = node_names(scenario);
    let groups = names.iter().filter(|name| super::replica_groups::is_group(scenario, name));
    let leaders: Vec<String> = groups.map(|group| format!("{group}.{LEADER}")).collect();
    names.extend(leaders);
    for cluster in scenario.clusters.iter().filter(|it| it.lab_spec.capabilities().has_leader()) {
        names.insert(String::from(LEADER));
        if scenario.cluster_names().count() > 1 {
            names.insert(format!("{}.{LEADER}", cluster.name));
        }
    }
    names.extend(scenario.groups.iter().map(|(name, _)| name.clone()));
    names.extend(scenario.locations.iter().map(|location| location.name.clone()));
    names
}

/// Metric subjects other than nodes: named data *objects* such as the row `x`, database sessions
/// (`t1`) and a session's view of an object (`t1.x`), each also qualified by cluster.
fn object_names(scenario: &Scenario) -> BTreeSet<String> {
    let (mut sessions, mut objects) = (BTreeSet::new(), BTreeSet::new());
    for statement in &scenario.statements {
        if let Command::Lab(targeted) = &statement.command {
            sessions.extend(targeted.command.session());
            objects.extend(targeted.command.declared_objects());
        }
    }
    let mut names = BTreeSet::new();
    for spec in &scenario.clusters {
        let local_names: BTreeSet<&str> =
            objects.iter().copied().chain(spec.lab_spec.capabilities().objects()).collect();
        let per_session = || {
            sessions
                .iter()
                .flat_map(|session| local_names.iter().map(move |it| format!("{session}.{it}")))
        };
        let unqualified = sessions
            .iter()
            .chain(local_names.iter())
            .map(|name| String::from(*name))
            .chain(per_session());
        for name in unqualified.take(MAX_NAMES) {
            names.insert(format!("{}.{name}", spec.name));
            names.insert(name);
        }
    }
    names
}

/// Names of all nodes, replica groups and clients, including those added later.
fn node_names(scenario: &Scenario) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let has_multiple_clusters = scenario.cluster_names().count() > 1;
    let mut unqualified: Vec<String> = Vec::new();
    for statement in &scenario.statements {
        match &statement.command {
            command if let Some(names) = command.joining_nodes() => {
                let added_nodes = names.iter().flat_map(|name| scenario.resolve_nodes(name));
                unqualified.extend(added_nodes.map(String::from));
            }
            Command::Get { client, .. }
            | Command::Put { client, .. }
            | Command::Delete { client, .. }
            | Command::Batch { client, .. } => {
                unqualified.push(client.clone());
            }
            Command::Traffic(traffic) if unqualified.len() < MAX_NAMES => {
                unqualified.extend((1..=traffic.clients).map(|n| format!("{}{n}", traffic.name)));
            }
            _ => {}
        }
    }
    // Some labs have a coordinating node of this name.
    unqualified.push(String::from("controller"));
    for spec in &scenario.clusters {
        let (cluster, nodes) = (&spec.name, spec.lab_spec.capabilities().nodes(&spec.common));
        let unqualified = if spec.lab_spec.lab().supports_join || spec.lab_spec.lab().has_clients()
        {
            &unqualified[..]
        } else {
            &[]
        };
        let local_names = (1..=nodes).map(|number| format!("n{number}"));
        // `named_nodes` are the lab's nodes with fixed names, such as `gateway`.
        let named_nodes = spec.lab_spec.lab().named_nodes.iter().map(|name| String::from(*name));
        let local_names = local_names
            .chain(named_nodes)
            .chain(spec.lab_spec.capabilities().named_servers())
            .chain(super::replica_groups::group_names(scenario, spec));
        for name in local_names.chain(unqualified.iter().cloned()) {
            if has_multiple_clusters && !name.contains('.') {
                names.insert(format!("{cluster}.{name}"));
            }
            names.insert(name);
        }
    }
    names
}

/// Reports duplicate names and unknown members of groups, racks and regions.
pub(super) fn report_invalid_node_sets(
    scenario: &Scenario,
    lines: &[shardlab_base::text::Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    let nodes = node_names(scenario);
    let mut declared_names_and_keywords: Vec<(&str, &str)> = Vec::new();
    for line in lines {
        let [first, name, colon, members @ ..] = &line.tokens[..] else { continue };
        if !matches!(first.raw, "group" | "rack" | "region") || colon.raw != ":" {
            continue;
        }
        let (keyword, line_number) = (first.raw, line.number);
        let mut report_error = |(start, end): (u32, u32), message: String| {
            let suggestion = None;
            report(
                diagnostics,
                Diagnostic {
                    line: line_number,
                    start,
                    end,
                    message,
                    suggestion,
                    is_warning: false,
                },
            );
        };
        // A rack or region may be declared over several lines.
        let is_duplicate = |(known, kind): &(&str, &str)| {
            *known == name.raw && (*kind != keyword || keyword == "group")
        };
        let is_cluster_name = scenario.cluster_names().any(|cluster| cluster == name.raw);
        if is_cluster_name
            || nodes.contains(name.raw)
            || declared_names_and_keywords.iter().any(is_duplicate)
        {
            let message = format!("name `{}` is already defined", name.raw);
            report_error((name.start, name.end()), message);
        }
        declared_names_and_keywords.push((name.raw, keyword));
        // Skip the check if `nodes` is incomplete: no cluster parsed, or it reached `MAX_NAMES`.
        for member in members.iter().filter(|_| !nodes.is_empty() && nodes.len() < MAX_NAMES) {
            if member.raw != "," && !nodes.contains(member.raw) {
                let message = format!("unknown node `{}`", member.raw);
                report_error((member.start, member.end()), message);
            }
        }
    }
}

/// Whether the command needs simulated machines, which a placement analysis does not have.
pub(super) fn needs_machines(command: &Command) -> bool {
    !command.is_report()
        && !matches!(
            command,
            Command::Join { .. }
                | Command::Leave(..)
                | Command::Weight { .. }
                | Command::Split { .. }
                | Command::Merge { .. }
                | Command::Move { .. }
                | Command::Caption(_)
                | Command::Stop
        )
}

/// The names that a command uses, excluding those that it declares.
#[must_use]
pub fn referenced_names(command: &Command) -> alloc::boxed::Box<dyn Iterator<Item = &str> + '_> {
    use alloc::boxed::Box;
    match command {
        Command::Crash(names)
        | Command::Restart(names)
        | Command::Pause(names)
        | Command::Resume(names)
        | Command::Wipe(names)
        | Command::Corrupt(names)
        | Command::EnableTornWrites(names)
        | Command::Skew { nodes: names, .. }
        | Command::Drift { nodes: names, .. }
        | Command::Disk(names, _)
        | Command::SetNodeCosts(names, _)
        | Command::Leave(names)
        | Command::Weight { nodes: names, .. } => Box::new(names.iter().map(String::as_str)),
        Command::Partition { left, right, .. } => {
            Box::new(left.iter().chain(right).map(String::as_str))
        }
        Command::Link { from, to, .. } => Box::new(from.iter().chain(to).map(String::as_str)),
        Command::Intercept { from, to, .. } => Box::new([from.as_str(), to.as_str()].into_iter()),
        Command::Heal
        | Command::Join { .. }
        | Command::Get { .. }
        | Command::Put { .. }
        | Command::Delete { .. }
        | Command::Batch { .. }
        | Command::Nemesis(_)
        | Command::Traffic(_)
        | Command::StopTraffic(_)
        | Command::Caption(_)
        | Command::Split { .. }
        | Command::Merge { .. }
        | Command::Stop => Box::new(core::iter::empty()),
        Command::Lab(_) if command.joining_nodes().is_some() => Box::new(core::iter::empty()),
        Command::Lab(targeted) => {
            let (argument_nodes, _) = targeted.command.referenced_nodes();
            Box::new(targeted.target_nodes.iter().map(String::as_str).chain(argument_nodes))
        }
        Command::Move { destination: node, .. } => Box::new([node.as_str()].into_iter()),
    }
}
