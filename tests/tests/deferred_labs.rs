//! The page loads only the labs that `required_labs` names. That must not change what a scenario does.

use std::cell::RefCell;

use harness::paths;
use shardlab::lab::{Registration, Registry};
use shardlab::scenario::{parse, required_labs};
use shardlab::{LABS, labs};
use shardlab_testkit::run_headless;

thread_local! {
    static LOADED: RefCell<Vec<&'static Registration>> = const { RefCell::new(Vec::new()) };
}

fn if_loaded(lab: &'static Registration) -> Option<&'static Registration> {
    LOADED.with_borrow(|loaded| loaded.contains(&lab)).then_some(lab)
}

macro_rules! deferred_registry {
    ($($lab:ident),*) => {
        Registry::new(&[$(&Registration::deferred::<labs::$lab::Process>(|| if_loaded(&labs::$lab::LAB))),*])
    };
}

/// Like `LABS`, but with the code of only the labs in `LOADED`.
static DEFERRED: Registry = deferred_registry!(
    ring,
    placement,
    raft,
    ids,
    quorum,
    transactions,
    storage,
    shards,
    commit,
    sql,
    program
);

/// Loads exactly the labs that the scenario requires, and returns their keywords.
fn load_for(text: &str) -> String {
    let required = required_labs(LABS, text);
    LOADED.set(required.clone());
    format!("{required:?}")
}

/// The scenarios of the gallery and of the course.
fn published_scenarios() -> Vec<String> {
    let gallery = paths::files(&paths::root().join("static/scenarios"));
    let mut texts = Vec::from_iter(gallery.iter().map(|file| paths::read(file).unwrap()));
    for document in crate::course::documents().values() {
        texts.extend(document.sections.iter().flat_map(shardlab_course::Section::scenarios));
    }
    texts
}

fn assert_parses_alike(text: &str) {
    let loaded = load_for(text);
    let [partial, complete] = [DEFERRED, LABS].map(|labs| parse(labs, text));
    assert_eq!(partial.diagnostics, complete.diagnostics, "with {loaded}:\n{text}");
    // A nemesis drops a generated statement that does not parse, without a diagnostic.
    assert_eq!(partial.scenario.statements.len(), complete.scenario.statements.len(), "{text}");
    // Invariants are looked up only once the scenario runs.
    let expect_lines = text.lines().filter(|line| line.starts_with("expect"));
    let words = expect_lines.flat_map(|line| line.split([' ', '(']));
    let cluster_labs = complete.scenario.clusters.iter().map(|cluster| cluster.lab_spec.lab());
    let implicit = cluster_labs.flat_map(|lab| lab.implicit_invariants.iter().copied());
    for word in words.chain(implicit) {
        let [partial, complete] =
            [DEFERRED, LABS].map(|labs| format!("{:?}", labs.invariant(word)));
        assert_eq!(partial, complete, "`{word}` with {loaded}:\n{text}");
    }
}

#[test]
fn published_scenarios_parse_alike_with_only_their_labs() {
    assert_eq!(format!("{DEFERRED:?}"), format!("{LABS:?}"));
    let texts = published_scenarios();
    assert!(texts.len() > 500, "only {} scenarios were found", texts.len());
    texts.iter().for_each(|text| assert_parses_alike(text));
}

#[test]
fn keywords_of_a_lab_without_a_cluster_parse_alike() {
    for text in [
        "ring 3 nodes\nat 1s campaign n1",
        "ring 3 nodes\nat 1s c1: get x by lease",
        "ring 3 nodes\nexpect election-safety",
        "ring 3 nodes\nexpect one-leader",
        "ring a: 3 nodes\nsql b: 2 shards\nat 1s a: commit",
        "raft 3 nodes\nbug early-gc\nexpect shards-touched = 1",
        "table users: id 8B",
        "rafts 3 nodes",
    ] {
        assert_parses_alike(text);
    }
}

#[test]
fn a_run_has_the_same_trace_with_only_its_lab() {
    let text =
        "raft 3 nodes\nat 1s c1: put x 1\nat 2s crash leader\nend 4s\nexpect election-safety";
    assert_eq!(load_for(text), "[raft]");
    let [partial, complete] = [DEFERRED, LABS].map(|labs| run_headless(labs, text));
    assert_eq!(partial.trace_hash(), complete.trace_hash());
    assert_eq!(format!("{:?}", partial.verdicts()), format!("{:?}", complete.verdicts()));
}

#[test]
fn a_lab_that_is_not_loaded_is_an_error() {
    load_for("ring 3 nodes");
    let diagnostics = parse(DEFERRED, "raft 3 nodes").diagnostics;
    assert_eq!(diagnostics[0].message, "the `raft` lab has not been loaded");
}

/// The SQL engine is by far the largest download, so a stray word must not bring it in.
#[test]
fn only_scenarios_with_a_sql_cluster_require_that_lab() {
    for text in published_scenarios() {
        let is_required = required_labs(LABS, &text).contains(&&labs::sql::LAB);
        let declares = |line: &str| line.starts_with("sql") || line.starts_with("what-if  sql");
        assert_eq!(is_required, text.lines().any(declares), "{text}");
    }
}
