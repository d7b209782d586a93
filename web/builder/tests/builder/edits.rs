//! Checks the text that each kind of change in the form produces, and the changes that it refuses.

use shardlab::LABS;
use shardlab_builder::{Change, Kind, apply, sections};

fn set(text: &str, label: &str, value: &str) -> Result<String, String> {
    let section = sections(text)
        .into_iter()
        .find(|section| section.controls.iter().any(|control| control.label == label));
    apply(LABS, text, section.unwrap().id, Change::Set { label, value }).map(|edited| edited.text)
}

fn change(text: &str, section: usize, change: Change<'_>) -> String {
    apply(LABS, text, sections(text)[section].id, change).unwrap().text
}

#[test]
fn preserves_comments_and_continuation_lines() {
    let text = "ring  3 nodes, # 7 vnodes\n  5 vnodes, 1 replica # why\n";
    assert_eq!(set(text, "Replicas", "2").unwrap(), text.replace("1 replica", "2 replicas"));
    assert_eq!(
        set(text, "Strategy", "jump").unwrap(),
        "jump  3 nodes # 7 vnodes\n  , 1 replica # why\n"
    );
    assert_eq!(set("sql 2 shards # x", "Replicas", "3").unwrap(), "sql 2 shards, 3 replicas # x\n");
    assert_eq!(set("sql 2 machines, 2 shards", "Machines", "").unwrap(), "sql 2 shards\n");
}

#[test]
fn an_option_is_replaced_or_removed_in_full() {
    for option in ["gossip 100ms", "gossip every 100 ms", "gossip 1s, gossip 100ms"] {
        let text = format!("quorum 3 nodes, {option}\n");
        assert_eq!(set(&text, "Gossip interval", "").unwrap(), "quorum 3 nodes\n");
        assert!(set(&text, "Gossip interval", "50ms").unwrap().ends_with(" 50ms\n"));
    }
    assert_eq!(set("sql\n  2 machines,\n  2 shards", "Machines", "").unwrap(), "sql\n  2 shards\n");
}

#[test]
fn addition_keeps_the_times_of_later_statements() {
    let text = "raft 3 nodes\nat 1s crash n1\nload 9 keys\nafter 1s restart n1\n";
    assert!(set(text, "Regions", "2").unwrap().starts_with(text));
}

#[test]
fn explains_invalid_combinations() {
    assert_eq!(
        set("sql 2 machines", "Replicas", "3").unwrap_err(),
        "3 replicas need at least 3 machines"
    );
    assert!(
        set("raft 5 nodes\nat 1s crash n5", "Nodes", "3").unwrap_err().contains("at 1s crash n5")
    );
    assert!(set("raft 5 nodes\nnonsense", "Nodes", "3").is_ok());
}

#[test]
fn generated_regions_follow_the_node_count() {
    for (text, label) in [("raft 3 nodes\n", "Nodes"), ("sql 3 shards\n", "Shards")] {
        let spread = set(text, "Regions", "2").unwrap();
        let grown = set(&spread, label, "4").unwrap();
        assert!(grown.contains("east: n1 n3\nregion   west: n2 n4\n"), "{grown}");
        assert_eq!(set(&spread, "Regions", "1").unwrap(), text);
    }
}

#[test]
fn a_duplicate_gets_the_same_data_and_faults() {
    assert_eq!(change("raft 3 nodes", 0, Change::Duplicate), "raft a: 3 nodes\nraft b: 3 nodes\n");
    let text = "ring a: 3 nodes\nring z: 3 nodes\nload a: 9 keys\nafter 1s crash a.n1\nexpect lost(a) = 0\n";
    let both = change(text, 0, Change::Duplicate);
    assert!(both.contains("load b: 9 keys\nafter 1s crash a.n1\nafter 0ms crash b.n1\n"), "{both}");
    assert_eq!(change(&both, 1, Change::Remove), text);
    assert!(change(text, 1, Change::Remove).contains("after 1s crash n1\n"));
}

#[test]
fn removal_keeps_the_times_of_later_statements() {
    let (first, rest) = ("ring a: 3 nodes\n", "ring b: 3 nodes\n");
    let remove = |script: &str| {
        let text = format!("{first}{rest}{script}");
        let edited = apply(LABS, &text, sections(&text)[0].id, Change::Remove);
        edited.map(|edited| edited.text.replace(rest, ""))
    };
    for (script, expected) in [
        (
            "after 1s crash a.n1\nafter 0ms crash b.n1\nafter 1s heal\n",
            "at 1s crash n1\nafter 1s heal\n",
        ),
        ("at 1s crash a.n1\nend 9s\nafter 500 ms heal\n", "end 9s\nat 1.5s heal\n"),
        (
            "when crashed heal\nafter 1s restart a.n1\nafter 2s restart b.n1\n",
            "when crashed heal\nafter 3s restart n1\n",
        ),
        ("when a.n1 crashed heal\nafter 1s caption \"Healed.\"\n", ""),
    ] {
        assert_eq!(remove(script).unwrap(), expected);
    }
    let error = remove("when a.n1 crashed heal\nafter 1s crash b.n1\n").unwrap_err();
    assert!(error.contains("after 1s crash b.n1"), "{error}");

    let text = "raft 3 nodes\nat 1s traffic web: 20/s\nafter 1s crash n1\n";
    let traffic = sections(text).iter().position(|section| section.id.kind == Kind::Traffic);
    assert_eq!(change(text, traffic.unwrap(), Change::Remove), "raft 3 nodes\nat 2s crash n1\n");
}

#[test]
fn removal_keeps_the_times_of_session_steps() {
    let text =
        "database a: x = 1\ndatabase b: x = 1\nat 1s a.t1: begin\nb.t1: begin\nb.t1: commit\n";
    let last_time = |text: &str| {
        shardlab_runtime::scenario::parse(LABS, text).scenario.statements.pop().unwrap().when
    };
    assert_eq!(last_time(&change(text, 0, Change::Remove)), last_time(text));
}

#[test]
fn a_duplicate_waits_for_its_own_events() {
    let text = "ring a: 3 nodes\nring z: 3 nodes\n\
                when a.n1 crashed crash a.n2\nafter 1s heal\nafter 2s restart a.n2\n";
    let both = change(text, 0, Change::Duplicate);
    let copies = "after 2s restart a.n2\nwhen b.n1 crashed crash b.n2\nafter 3s restart b.n2\n";
    assert!(both.ends_with(copies), "{both}");
    assert_eq!(change(&both, 1, Change::Remove), text);
}

#[test]
fn a_declaration_does_not_split_a_duplicated_chain() {
    let text = "ring a: 3 nodes\nring z: 3 nodes\n\
                when a.n1 crashed crash a.n2\nend 9s\nafter 2s restart a.n2\n";
    let both = change(text, 0, Change::Duplicate);
    let copies = "after 2s restart a.n2\nwhen b.n1 crashed crash b.n2\nafter 2s restart b.n2\n";
    assert!(both.ends_with(copies), "{both}");
}

#[test]
fn a_duplicate_keeps_the_times_of_session_steps() {
    let text = "database a: x = 1\ndatabase z: x = 1\na.t1: begin\nz.t1: begin\n";
    let both = change(text, 0, Change::Duplicate);
    assert!(both.ends_with("a.t1: begin\nafter 0ms b.t1: begin\nz.t1: begin\n"), "{both}");
}

#[test]
fn a_trigger_across_clusters_is_removed_but_not_copied() {
    let text = "ring a: 3 nodes\nring z: 3 nodes\nwhen a.n1 crashed crash z.n1\n";
    assert_eq!(change(text, 0, Change::Remove), "ring z: 3 nodes\n");
    let error = apply(LABS, text, sections(text)[0].id, Change::Duplicate).unwrap_err();
    assert!(error.contains("acts on another cluster"), "{error}");
}

#[test]
fn an_existing_error_does_not_excuse_a_second_one() {
    let text = "sql a: 2 machines\nsql b: 2 machines, 3 replicas\n";
    assert!(set(text, "Replicas", "3").is_err());
}

#[test]
fn understands_alternative_spellings() {
    assert_eq!(set("ring 2 copies", "Replicas", "3").unwrap(), "ring 3 replicas\n");
    assert!(change("ring a : 3 nodes", 0, Change::Duplicate).ends_with("ring b : 3 nodes\n"));
    assert_eq!(
        set("sql 2 shards\nworkload append 1 list 5/s for 1s", "Workload", "bank").unwrap(),
        "sql 2 shards\nworkload bank 5/s for 1s\n"
    );
}

#[test]
fn offers_only_applicable_settings() {
    let kinds = |text| Vec::from_iter(sections(text).iter().map(|section| section.id.kind));
    assert_eq!(kinds("engine btree"), [Kind::Storage]);
    assert_eq!(kinds("sql 2 shards"), [Kind::Sql, Kind::Regions, Kind::Workload]);
    for (text, section) in [("sql 2 shards", 2), ("raft 3 nodes", 2), ("raft 3 nodes", 3)] {
        assert!(sections(&change(text, section, Change::Add))[section].can_remove);
    }
}

#[test]
fn edits_gallery_scenarios() {
    let list =
        |path| std::fs::read_dir(path).into_iter().flatten().map(|entry| entry.unwrap().path());
    for path in list(std::path::PathBuf::from("../../static/scenarios")).flat_map(list) {
        let text = std::fs::read_to_string(&path).unwrap();
        let clusters = |text: &str| {
            sections(text).iter().filter(|section| section.id.kind.is_cluster()).count()
        };
        let count = shardlab_runtime::scenario::parse(LABS, &text).scenario.clusters.len();
        assert_eq!(clusters(&text), count, "{path:?}");
        let Some(first) = sections(&text).into_iter().next() else { continue };
        match apply(LABS, &text, first.id, Change::Duplicate) {
            Ok(edit) => assert_eq!(clusters(&edit.text), count + 1, "{path:?}"),
            Err(error) => assert_eq!(error, format!("too many SQL clusters (at most {count})")),
        }
        if first.can_remove {
            assert_eq!(clusters(&change(&text, 0, Change::Remove)), count - 1, "{path:?}");
        }
    }
}

#[test]
fn a_nemesis_is_not_an_anchor() {
    let nemesis = "nemesis crash, every 300ms..900ms, lasting 50ms..400ms, from 500ms, until 3s";
    let rings = "ring a: 3 nodes\nring z: 3 nodes";
    let text = format!("{rings}\nat 1s crash a.n1\n{nemesis}\nafter 2s heal\n");
    let removed = change(&text, 0, Change::Remove);
    assert!(removed.ends_with("at 3s heal\n"), "{removed}");

    let text = format!("{rings}\nwhen a.n1 crashed crash a.n2\n{nemesis}\nafter 2s restart a.n2\n");
    let both = change(&text, 0, Change::Duplicate);
    assert!(both.ends_with("when b.n1 crashed crash b.n2\nafter 2s restart b.n2\n"), "{both}");
}

#[test]
fn an_option_without_a_comma_is_not_lost() {
    assert_eq!(set("place ring 4 nodes", "Strategy", "jump").unwrap(), "place jump 4 nodes\n");
    let text = "sql 2 shards\nworkload bank closed\n";
    assert_eq!(set(text, "Workload", "tpcc").unwrap(), text.replace("bank", "tpcc"));
}

#[test]
fn a_rate_replaces_a_closed_loop() {
    let edited = set("sql 2 shards\nworkload bank, 5/s, closed\n", "Requests", "10/s");
    assert_eq!(edited.unwrap(), "sql 2 shards\nworkload bank, 10/s\n");
}

#[test]
fn shows_only_values_that_the_parser_uses() {
    let value = |text: &str, label: &str| {
        let mut controls = sections(text).into_iter().flat_map(|section| section.controls);
        controls.find(|control| control.label == label).map(|control| control.value)
    };
    assert_eq!(value("load 9 keys, value 1kB", "Value size").unwrap(), "1kB");
    assert_eq!(value("database snapshot = 1", "Isolation").unwrap(), "");
    assert_eq!(value("traffic keys uniform, ycsb b", "Key popularity"), None);
}

#[test]
fn remaining_regions_keep_their_latencies_and_prices() {
    let three = set("sql 3 shards\n", "Regions", "3").unwrap().replace("15ms", "9ms");
    let priced = format!("{three}egress east, to north 0.1, to west 0.5\n");
    let two = set(&priced, "Regions", "2").unwrap();
    assert!(two.ends_with("east | west latency 9ms\negress east, to west 0.5\n"), "{two}");
    assert!(!two.contains("15ms"), "{two}");
}

#[test]
fn removal_counts_an_unnamed_cluster() {
    let rest = "ring 3 nodes\nring b: 3 nodes\nat 1s crash b.n1\n";
    assert_eq!(change(&format!("ring a: 3 nodes\n{rest}"), 0, Change::Remove), rest);
    assert_eq!(change(rest, 0, Change::Remove), "ring b: 3 nodes\nat 1s crash n1\n");
}

#[test]
fn a_key_is_not_a_reference_to_a_cluster() {
    let rest = "ring b: 3 nodes\nat 1s c1: put a.txt 1\nat 2s c1: get b.txt\n";
    assert_eq!(change(&format!("ring a: 3 nodes\n{rest}"), 0, Change::Remove), rest);
}

#[test]
fn traffic_is_removed_with_its_changes() {
    let rest = "raft 3 nodes\ntraffic app: 5/s\nat 1s change-traffic app: 9/s\n";
    let text = format!("{rest}traffic web: 5/s\nat 2s change-traffic web: 9/s\nat 3s quiet web\n");
    assert_eq!(change(&text, sections(&text).len() - 1, Change::Remove), rest);
}

#[test]
fn handwritten_regions_follow_the_node_count() {
    let text = "quorum 4 nodes\nregion us: n1 n2 n4\nregion eu: n3\n";
    let grown = set(text, "Nodes", "6").unwrap();
    assert!(grown.ends_with("eu: n3\nregion   eu: n5\nregion   eu: n6\n"), "{grown}");
    let shrunk = set(&grown, "Nodes", "3").unwrap();
    assert_eq!(shrunk, "quorum 3 nodes\nregion us: n1 n2\nregion eu: n3\n");
    let emptied = set("quorum 4 nodes\nregion us: n1 n2 n3\nregion eu: n4\n", "Nodes", "3");
    assert_eq!(emptied.unwrap_err(), "region eu needs at least one node, and n4 is its last");
}
