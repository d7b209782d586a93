//! The gallery's comparisons are fair: their alternatives get the same load, and their summaries
//! state the costs on which the result depends.

use crate::LABS;
use shardlab_base::{Duration, Time};
use shardlab_lab_sql::language::command::Command as SqlCommand;
use shardlab_lab_sql::{Process, Spec};
use shardlab_runtime::scenario::{self, Command, Scenario, When};
use shardlab_testkit::files;

/// The CPU times per message and per row that are too near the defaults to need a mention.
const DEFAULT_COSTS: [Duration; 2] = [Duration::micros(20), Duration::micros(1)];

/// The comment that precedes the expectations for a load or size that needs no cure.
const NAIVE_IS_ENOUGH: &str = "# Where the naive design is enough";

/// What a workload demands of a cluster. The SQL may differ, because each design has its own schema.
#[derive(Debug, PartialEq)]
struct Load<'a> {
    when: &'a When,
    rate_millionths: Option<u64>,
    clients: u32,
    start: Option<Time>,
    duration: Option<Duration>,
    max_requests: Option<u64>,
    templates: Vec<&'a str>,
}

fn loads<'a>(scenario: &'a Scenario, cluster: &str) -> Vec<Load<'a>> {
    let load = |statement: &'a scenario::Statement| {
        let Command::Lab(targeted) = &statement.command else { return None };
        let SqlCommand::Workload(Some(spec)) = targeted.command.get::<Process>()? else {
            return None;
        };
        targeted.cluster.as_deref().is_none_or(|name| name == cluster).then(|| Load {
            when: &statement.when,
            rate_millionths: spec.rate_millionths,
            clients: spec.clients,
            start: spec.start,
            duration: spec.duration,
            max_requests: spec.max_requests,
            templates: spec.workload.template_names(),
        })
    };
    scenario.statements.iter().filter_map(load).collect()
}

/// The CPU times that the scenario sets to something other than their defaults.
fn changed_costs(scenario: &Scenario) -> Vec<Duration> {
    let specs = scenario.clusters.iter().filter_map(|cluster| cluster.lab_spec.get::<Process>());
    let mut costs: Vec<Duration> = specs.filter_map(|spec: &Spec| spec.time_per_row).collect();
    for statement in &scenario.statements {
        if let Command::SetNodeCosts(_, change) = &statement.command {
            costs.extend(change.per_message.into_iter().chain(change.per_entry));
        }
    }
    costs.retain(|cost| !DEFAULT_COSTS.contains(cost));
    costs
}

/// A duration as a summary writes it.
fn in_prose(Duration(micros): Duration) -> String {
    match micros {
        0 => " free".into(),
        1..1_000 => format!(" {micros} µs"),
        _ => format!(" {} ms", micros as f64 / 1e3),
    }
}

/// The ways in which a scenario could mislead its reader.
fn flaws(text: &str) -> Vec<String> {
    let scenario = scenario::parse(LABS, text).scenario;
    let by_cluster: Vec<_> = scenario.cluster_names().map(|name| loads(&scenario, name)).collect();
    let mut flaws = Vec::new();
    if by_cluster.iter().all(Vec::is_empty) {
        return flaws;
    }
    if by_cluster.iter().any(|other| *other != by_cluster[0]) {
        flaws.push(format!("the clusters get different loads: {by_cluster:?}"));
    }
    let has_own_arrivals = |load: &Load<'_>| load.rate_millionths.is_some() && load.start.is_none();
    if by_cluster.len() > 1 && by_cluster[0].iter().any(has_own_arrivals) {
        flaws.push("without `from`, each cluster draws its own arrivals".into());
    }
    for cost in changed_costs(&scenario).into_iter().map(in_prose) {
        if !scenario.summary.contains(&cost) {
            flaws.push(format!("the summary does not state the cost of{cost}"));
        }
    }
    if scenario.tags.iter().any(|tag| tag == "design") {
        if !scenario.summary.contains("default") {
            flaws.push("the summary does not relate the costs to the defaults".into());
        }
        let mut lines = text.lines().skip_while(|line| !line.starts_with(NAIVE_IS_ENOUGH));
        if !lines.nth(1).is_some_and(|line| line.starts_with("expect")) {
            flaws.push(format!("no expectation follows `{NAIVE_IS_ENOUGH}`"));
        }
    }
    flaws
}

#[test]
fn gallery_scenarios_give_equal_loads_and_state_their_costs() {
    let mut found = Vec::new();
    for file in files::gallery("sql") {
        found.extend(flaws(&file.text).iter().map(|flaw| format!("{}: {flaw}", file.name)));
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn each_kind_of_flaw_is_noticed() {
    const FAIR: &str = "summary Why? A message costs 2 ms.\nsql a: 1 shard\nsql b: 8 shards\n\
                        node message 2ms\nworkload bank, 50/s, 4 clients, from 1s\n";
    assert_eq!(flaws(FAIR), [""; 0]);
    for (text, expected) in [
        (format!("{FAIR}b: workload bank, 32 clients\n"), "different loads"),
        (FAIR.replace(", from 1s", ""), "its own arrivals"),
        (FAIR.replace("8 shards", "8 shards, row 50us"), "cost of 50 µs"),
        (format!("{FAIR}at 2s node n1 entry 1500us\n"), "cost of 1.5 ms"),
        (format!("{FAIR}tags design\n"), "the defaults"),
        (format!("{FAIR}tags design\n"), "no expectation follows"),
    ] {
        let found = flaws(&text);
        assert!(found.iter().any(|flaw| flaw.contains(expected)), "{text}: {found:?}");
    }
}
