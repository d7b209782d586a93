//! A scenario's `evidence` lines name results that its run measures, and things that it contains.
//! The gallery's tests apply [`flaws`] to every example.

use shardlab::LABS;
use shardlab::labs::{commit, quorum, raft, shards, sql, transactions};
use shardlab::scenario::evidence::{Claim, Scope, Target};
use shardlab::scenario::{MetricName, parse, print};
use shardlab::session::{MetricView, Session};
use shardlab_builder::lead_chart;
use shardlab_testkit::run_headless;

/// The ways in which the evidence of a finished run points at nothing. Moves the playhead.
pub(crate) fn flaws(session: &mut Session) -> Vec<String> {
    let spec = session.scenario().evidence.clone();
    let mut flaws = Vec::new();
    if spec.claims.is_empty() {
        flaws.push("no result is named".to_owned());
    }
    if spec.view.as_deref() == Some("results") && lead_chart::of(session.scenario()).is_none() {
        flaws.push("no chart of the Results view plots the first claim".to_owned());
    }
    let unmeasured = spec.claims.iter().filter(|claim| match claim {
        Claim::Metric { metric, scope, .. } => !is_measured(session, metric, scope),
        Claim::Verdict(name) => session.scenario().expectation_about(name).is_none(),
    });
    flaws.extend(unmeasured.map(|claim| format!("{claim:?} is not measured")));
    for (index, quotation) in spec.quotations.iter().enumerate() {
        if session.quoted_event(index).is_none() {
            flaws.push(format!("{quotation:?} matches no event"));
        }
    }
    let moment = spec.at.unwrap_or(session.end());
    if moment > session.end() {
        flaws.push(format!("{moment} is after the end"));
    } else if !spec.targets.is_empty() {
        session.seek(moment);
        let missing = spec.targets.iter().filter(|target| !exists(session, target));
        flaws.extend(missing.map(|target| format!("{target:?} does not exist")));
    }
    flaws
}

fn is_measured(session: &Session, metric: &MetricName, scope: &Scope) -> bool {
    match scope {
        Scope::WholeRun => session.final_measurement(metric).is_some(),
        Scope::Until(at) => session.earlier_measurement(metric, *at).is_some(),
        // A variant reports only the metrics that are listed for every run.
        Scope::Variant(value) => {
            let name = MetricView::qualified_name(&metric.keyword, metric.subject.as_deref());
            session.scenario().vary.as_ref().is_some_and(|vary| vary.values.contains(value))
                && session.final_metrics().iter().any(|listed| listed.name == name)
        }
    }
}

fn exists(session: &Session, target: &Target) -> bool {
    let mut clusters = 0..session.scenario().clusters.len();
    match target {
        Target::Node(name) => {
            let mut nodes = session.snapshot().nodes.into_iter();
            nodes.any(|node| node.name == *name || (name == "leader" && node.is_leader))
        }
        // The evidence may be that this node lacks the entries, but then another one has them.
        Target::Entries { node, indexes } => {
            let replicas = raft::view::view_model::replicas(session);
            replicas.iter().any(|replica| replica.name == *node)
                && replicas.iter().any(|replica| replica.last_index >= *indexes.end())
        }
        Target::Shard(number) => clusters.any(|cluster| has_shard(session, cluster, *number)),
        Target::Row(key) => clusters.any(|cluster| has_row(session, cluster, key)),
        Target::Transfer(number) => clusters
            .filter_map(|cluster| commit::view::view_model::bank(session, cluster))
            .flat_map(|bank| bank.transfers)
            .any(|transfer| transfer.name == format!("transfer {number}")),
        Target::Statement(client) => clusters
            .flat_map(|cluster| sql::view::view_model::statements(session, cluster))
            .any(|statement| statement.client == *client),
        // Only the page knows the parts of a picture, so an example cannot rest its evidence on one.
        Target::Part(_) => false,
    }
}

fn has_shard(session: &Session, cluster: usize, number: u64) -> bool {
    if let Some(database) = sql::view::view_model::cluster(session, cluster) {
        return number < database.shards.len() as u64;
    }
    let groups = shards::view::view_model::store(session, cluster)
        .into_iter()
        .flat_map(|store| store.groups);
    groups.flat_map(|group| group.tiles).any(|tile| tile.shard == format!("s{number}"))
}

fn has_row(session: &Session, cluster: usize, key: &str) -> bool {
    if let Some(database) = transactions::view::view_model::database(session, cluster) {
        return database.rows.iter().any(|row| &*row.name == key);
    }
    quorum::view::view_model::key_replicas(session, cluster, key)
        .is_some_and(|replicas| replicas.copies.iter().any(|copy| !copy.values.is_empty()))
}

const RAFT: &str = "raft 3 nodes\nend 1s\nexpect agreement\n";

#[test]
fn evidence_survives_printing_and_leaves_the_trace_alone() {
    let text = format!("{RAFT}evidence \"Terms\" terms,verdict agreement , at 1s, entry n1@1\n");
    let scenario = parse(LABS, &text).scenario;
    assert_eq!(scenario.evidence.claims.len(), 2);
    assert_eq!(parse(LABS, &print(&scenario)).scenario.evidence, scenario.evidence);
    let mut session = run_headless(LABS, &text);
    assert_eq!(session.trace_hash(), run_headless(LABS, RAFT).trace_hash());
    assert_eq!(flaws(&mut session), [""; 0]);
}

#[test]
fn each_kind_of_flaw_is_noticed() {
    let options = "\"Reads\" read-p50, verdict durable, at 2s, node n9, entry n1@99, shard 0, \
                   row x, transfer 1.1, statement ann, \"Late\" terms at 2s, \
                   \"Unvaried\" terms with 5, \"Crash\" event crashes, view results";
    for option in options.split(", ") {
        let text = format!("{RAFT}evidence verdict agreement, {option}\n");
        assert_eq!(flaws(&mut run_headless(LABS, &text)).len(), 1, "{option}");
    }
}

#[test]
fn mistakes_are_reported() {
    for (options, expected) in [
        ("", "a quoted label"),
        ("\"Terms\"", "a metric"),
        ("\"Terms\" trems", "trems"),
        ("view sideways", "sideways"),
        ("entry n1@9..7", "log entries"),
        ("node n9", "unknown name `n9`"),
        ("verdict durable", "no `expect` line"),
        (["\"Terms\" terms"; 5].join(", ").as_str(), "at most 4"),
    ] {
        let diagnostics = parse(LABS, &format!("{RAFT}evidence {options}\n")).diagnostics;
        let is_reported = diagnostics.iter().any(|problem| problem.message.contains(expected));
        assert!(is_reported, "{options}: {diagnostics:?}");
    }
}
