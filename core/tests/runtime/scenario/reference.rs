//! Tests of the scenario language's built-in keyword reference.

use shardlab::LABS;
use shardlab::scenario::keywords::{metrics, statement_keywords};
use shardlab::scenario::parse;
use shardlab::scenario::reference::*;

/// Scenario openings that declare the clusters, nodes and tables that a reference example may
/// mention. Each example must parse after at least one preamble. The labs' own sample statements
/// (`lab.examples`) serve as further preambles.
const PREAMBLES: [&str; 12] = [
    "",
    "ring 5 nodes\ntraffic c: 10/s, 100% get\nload 100 keys \"k{n}\"\nat 1s crash n2\n",
    "raft 5 nodes, 1 learner\ntraffic c: 10/s, 100% get\n",
    "range 3 nodes, split at \"c\" \"m\"\n",
    "layered 4 nodes, region by eu us, user hash 4\n",
    "table users: id 8B, name 40B, avatar 30kB\n",
    "ids a: ulid, 2 nodes, 10/s each, 100 ids\n",
    "directory 3 nodes\nload 10 keys \"{tenant}:{n}\"\n",
    "quorum 5 nodes, 3 replicas\n",
    "shards 5 machines, 3 regions, balance group-per-shard\n",
    "sql 2 shards, 1 cache, 1 worker\n",
    "sql 2 shards, 1 cache\nworkload bank\ncache authors\n",
];

#[test]
fn search_matches_keyword_description_and_section() {
    let search = |query: &str| -> Vec<&str> {
        search_reference(LABS, query)
            .into_iter()
            .flat_map(|item| item.entries)
            .map(|item| item.keyword)
            .collect()
    };
    // These queries match a keyword, the description of `crash`, and a section title.
    assert!(search("LEASE ").contains(&"lease"));
    assert_eq!(search("names the current leader"), ["crash"]);
    assert!(search("invariants").contains(&"durable"));
    assert!(search("no such word at all").is_empty());
    assert_eq!(
        search("").len(),
        reference(LABS).iter().map(|item| item.entries.len()).sum::<usize>()
    );
}

#[test]
fn percentiles_document_their_rounding_error() {
    let description_of = |keyword: &str| {
        let mut entries = reference(LABS).into_iter().flat_map(|item| item.entries);
        entries
            .rfind(|item| item.keyword == keyword)
            .expect("metric should be documented")
            .description
    };
    for metric in metrics(LABS) {
        let keyword = metric.keyword;
        // Percentiles and maxima come from histogram buckets, which round values up.
        let is_bucketed =
            keyword.split('-').any(|part| matches!(part, "p50" | "p99" | "p999" | "max"));
        assert_eq!(description_of(keyword).contains("up to 3.1%"), is_bucketed, "{keyword}");
        assert!(!is_bucketed || description_of(keyword).starts_with(metric.help), "{keyword}");
    }
}

#[test]
fn every_command_is_listed_once() {
    let sections = reference(LABS);
    // The sections on general statements are those before "Client operations".
    let statements = sections.iter().take_while(|section| section.title != "Client operations");
    let commands = sections.iter().filter(|section| section.title == "Lab-specific commands");
    let mut listed = Vec::from_iter(
        statements.chain(commands).flat_map(|section| &section.entries).map(|entry| entry.keyword),
    );
    let mut expected = Vec::from_iter(statement_keywords(LABS).map(|doc| doc.keyword));
    listed.sort_unstable();
    expected.sort_unstable();
    expected.dedup();
    assert_eq!(listed, expected);
}

#[test]
fn every_example_parses() {
    let mut invalid_examples = Vec::new();
    for section in reference(LABS) {
        for entry in section.entries {
            assert!(!entry.description.is_empty(), "{}", entry.keyword);
            assert!(entry.example.contains(entry.keyword), "{}: {}", entry.keyword, entry.example);
            let first_diagnostic = |preamble: &&str| {
                let diagnostics =
                    parse(LABS, &format!("{preamble}{}\n", entry.example)).diagnostics;
                diagnostics.into_iter().next().map(|item| item.message)
            };
            let lab_preambles =
                LABS.keywords(|lab| lab.examples).map(|example| format!("{}\n", example.line));
            let mut diagnostics: Vec<_> = PREAMBLES.iter().map(first_diagnostic).collect();
            diagnostics.extend(lab_preambles.map(|preamble| first_diagnostic(&preamble.as_str())));
            if diagnostics.iter().all(Option::is_some) {
                invalid_examples.push((entry.example, diagnostics));
            }
        }
    }
    assert!(invalid_examples.is_empty(), "{invalid_examples:#?}");
}
