//! Warns about statements that are valid but have no effect on the scenario's clusters.

use super::check::{about, place_of, say};
use super::command::{Command, LoadSource, OwnOrder, Scenario, Statement, Subject};
use crate::lab::ClusterSpec;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::Reader;
use shardlab_base::text::{Diagnostic, Line};
use shardlab_placement::Strategy;

pub(super) fn check(scenario: &Scenario, lines: &[Line<'_>], problems: &mut Vec<Diagnostic>) {
    if scenario.parties().next().is_none() {
        return;
    }
    for statement in &scenario.statements {
        unknown(scenario, statement, lines, problems);
        let mistaken = super::replicas::mistaken(scenario, statement);
        if let Some(message) = mistaken.or_else(|| idle(scenario, &statement.what)) {
            say(problems, about(statement, message, true));
        }
    }
    bugs(scenario, lines, problems);
    loads(scenario, lines, problems);
}

fn unknown(
    scenario: &Scenario,
    statement: &Statement,
    lines: &[Line<'_>],
    problems: &mut Vec<Diagnostic>,
) {
    let (what, name, known) = match &statement.what {
        Command::Split(Some(of), _)
        | Command::Merge(Some(of), _)
        | Command::Move(Some(of), ..)
        | Command::Explain(Some(of), _)
        | Command::Own(OwnOrder { of: Some(of), .. }) => {
            ("cluster", of, scenario.parties().any(|it| it == of))
        }
        Command::Traffic(traffic) => match &traffic.cluster {
            Some(of) => ("cluster", of, scenario.parties().any(|it| it == of)),
            None => return,
        },
        Command::Quiet(name) => {
            let is = |other: &Statement| matches!(&other.what, Command::Traffic(traffic) if traffic.name == *name);
            ("traffic", name, scenario.statements.iter().any(is))
        }
        _ => return,
    };
    if known {
        return;
    }
    let (start, end) = place_of(lines, statement, name);
    let message = format!("There is no {what} \"{name}\" here.");
    let line = statement.line;
    say(problems, Diagnostic { line, start, end, message, suggestion: None, mild: false });
}

/// Returns `None` if the command has an effect, or if another check reports it.
fn idle(scenario: &Scenario, command: &Command) -> Option<String> {
    let meant = |of: &Subject| {
        let of = of.clone();
        let all = scenario.clusters.iter();
        all.filter(move |cluster| of.as_deref().is_none_or(|of| of == cluster.name))
    };
    let is_asked = |cluster: &ClusterSpec| cluster.kind.lab().has_clients;
    // Placement analyses are handled by `check::unknown_names`.
    if super::check::needs_machines(command)
        && scenario.clusters.iter().any(|cluster| cluster.kind.lab().has_machines)
        && !scenario.clusters.iter().any(is_asked)
        && matches!(
            command,
            Command::Get(..) | Command::Put(..) | Command::Delete(..) | Command::Traffic(_)
        )
    {
        let instead = scenario.clusters.iter().find_map(|it| it.kind.lab().traffic_hint);
        let instead = match (command, instead) {
            (Command::Traffic(_), Some(words)) => format!(". {words}"),
            _ => String::new(),
        };
        return Some(format!("Clients do nothing here: {}{instead}", no_store(scenario)));
    }
    if let Command::Get(client, ..)
    | Command::Put(client, ..)
    | Command::Delete(client, ..)
    | Command::Operate(client, ..) = command
    {
        let (of, short) = client.split_once('.').unwrap_or(("", client));
        let is_node = |cluster: &ClusterSpec| {
            let number = short.strip_prefix('n').and_then(|it| it.parse::<u32>().ok());
            (of.is_empty() || of == cluster.name)
                && number.is_some_and(|it| {
                    (1..=cluster.kind.capabilities().nodes(&cluster.head)).contains(&it)
                })
        };
        return scenario.clusters.iter().any(is_node).then(|| {
            format!("{client} is a node and no client: this does nothing. A client has another name, such as c1.")
        });
    }
    let (of, can, such): (&Subject, fn(&ClusterSpec) -> bool, &str) = match command {
        Command::Split(of, _) | Command::Merge(of, _) => {
            (of, has_ranges, "Only ranges are split and merged: range 3 nodes, split at \"m\"")
        }
        Command::Move(of, ..) => (
            of,
            has_table,
            "Nothing is moved by hand where a rule places keys; a table is needed: slots 4 nodes",
        ),
        Command::Explain(of, _) => (
            of,
            has_levels,
            "Only partitions of partitions are explained: layered 4 nodes, user hash 4",
        ),
        Command::Own(OwnOrder { of, names, own, .. }) => {
            let named = |cluster: &ClusterSpec| match names.is_empty() {
                // An unknown cluster is reported by `check_target_exists`.
                true => of.as_deref().is_none_or(|of| {
                    of == cluster.name || scenario.parties().all(|party| party != of)
                }),
                false => is_named(scenario, cluster, names),
            };
            let all = || scenario.clusters.iter().filter(|it| it.kind.understands(own));
            // A command that no cluster accepts is reported by `check::unsupported_commands`.
            let is_idle = all().next().is_some() && !all().any(named);
            return is_idle.then(|| {
                String::from("None of those that are named understands this: it changes nothing.")
            });
        }
        Command::Weight(names, _) => {
            let grows = |cluster: &ClusterSpec| cluster.kind.lab().grows;
            let named = |cluster: &&ClusterSpec| is_named(scenario, cluster, names);
            // Clusters that cannot grow are reported by `check::fixed_membership`.
            let mut meant = scenario.clusters.iter().filter(named).peekable();
            let idle =
                meant.peek().is_some() && meant.clone().any(grows) && !meant.clone().any(weighs);
            let has_groups =
                meant.clone().any(|cluster| !cluster.kind.capabilities().members().is_empty());
            return idle.then(|| match meant.find(|cluster| cluster.kind.lab().places) {
                Some(cluster) => {
                    let word = cluster.head.strategy.word();
                    format!("{word} gives every node as much, whatever it weighs: this changes nothing.")
                }
                None if has_groups => String::from("A group keeps the weight with which it has joined: this changes nothing."),
                None => String::from("Every node weighs the same here, as each holds all keys: this changes nothing."),
            });
        }
        _ => return None,
    };
    let mut meant = meant(of).peekable();
    (meant.peek().is_some() && !meant.any(can))
        .then(|| format!("This changes nothing here. {such}"))
}

/// Whether any name can refer to a node of `cluster`. Unqualified names match every cluster.
fn is_named(scenario: &Scenario, cluster: &ClusterSpec, names: &[String]) -> bool {
    let of = |name: &String| {
        name.split_once('.')
            .is_none_or(|(of, _)| of == cluster.name || scenario.parties().all(|party| party != of))
    };
    names.iter().any(of)
}

/// Whether partitions can be assigned to nodes manually.
fn has_table(cluster: &ClusterSpec) -> bool {
    use Strategy::{Directory, Layered, List, Range, Slots};
    let strategy = &cluster.head.strategy;
    !cluster.kind.capabilities().members().is_empty()
        || cluster.kind.lab().places
            && matches!(
                strategy,
                Range { .. } | Slots { .. } | List { .. } | Layered { .. } | Directory
            )
}

fn has_ranges(cluster: &ClusterSpec) -> bool {
    let by_strategy = matches!(cluster.head.strategy, Strategy::Range { .. });
    cluster.kind.capabilities().has_ranges() || cluster.kind.lab().places && by_strategy
}

fn has_levels(cluster: &ClusterSpec) -> bool {
    cluster.kind.lab().places && matches!(cluster.head.strategy, Strategy::Layered { .. })
}

fn weighs(cluster: &ClusterSpec) -> bool {
    cluster.kind.lab().places && cluster.head.strategy.weighs()
}

fn no_store(scenario: &Scenario) -> String {
    let word = scenario
        .clusters
        .first()
        .map_or("", |cluster| cluster.kind.capabilities().word(&cluster.head));
    format!("\"{word}\" is no store of keys. One is, for example: ring 3 nodes")
}

/// The tenant prefix shared by all key patterns, if a cluster uses directory placement.
fn only_tenant(scenario: &Scenario) -> Option<&str> {
    let is_directory =
        |it: &ClusterSpec| it.kind.lab().places && it.head.strategy == Strategy::Directory;
    let mut tenants = scenario.loads.iter().map(|load| match &load.source {
        LoadSource::Pattern(pattern) => Some(pattern.split_once(':')?.0),
        _ => None,
    });
    let tenant = tenants.next()??;
    let is_alone = !tenant.contains('{') && tenants.all(|other| other == Some(tenant));
    (is_alone && scenario.clusters.iter().any(is_directory)).then_some(tenant)
}

/// Warns about keys that no cluster stores, or that a directory puts on one node.
fn loads(scenario: &Scenario, lines: &[Line<'_>], problems: &mut Vec<Diagnostic>) {
    let message = match only_tenant(scenario) {
        _ if scenario.loads.is_empty() => return,
        _ if scenario.stores().next().is_none() => {
            format!("No keys are loaded here: {}", no_store(scenario))
        }
        Some(tenant) => format!(
            "To a directory, what stands before the first colon is the tenant: all these keys are of \"{tenant}\", and lie on one node. Keys such as \"t{{n}}:{tenant}\" have many."
        ),
        None => return,
    };
    for line in lines.iter().filter(|line| line.tokens.first().is_some_and(|it| it.raw == "load")) {
        let (start, end) = Reader::new(line, problems).whole();
        let (line, message) = (line.number, message.clone());
        say(problems, Diagnostic { line, start, end, message, suggestion: None, mild: true });
    }
}

/// Warns about planted bugs of labs that the scenario does not use.
fn bugs(scenario: &Scenario, lines: &[Line<'_>], problems: &mut Vec<Diagnostic>) {
    for line in lines.iter().filter(|line| line.tokens.first().is_some_and(|it| it.raw == "bug")) {
        let Some(token) = line.tokens.get(1) else { continue };
        let Some(bug) = scenario.labs.bug(token.raw) else { continue };
        if scenario.clusters.iter().any(|party| party.kind.can_have(bug)) {
            continue;
        }
        let message = format!("Nothing that runs here can make the mistake {}.", token.raw);
        let (start, end) = (token.start, token.end());
        let line = line.number;
        say(problems, Diagnostic { line, start, end, message, suggestion: None, mild: true });
    }
}
