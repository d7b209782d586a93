//! Warnings for faults of a `nemesis` (a random fault schedule) that cannot affect the cluster.
//!
//! - `jump` and `skew` shift wall clocks. A ring's versions start from one, which matters only
//!   if replication or a join lets several nodes write one key. Quorum nodes read the clock only to
//!   expire tombstones, which matters only if the scenario deletes keys.
//! - `wipe`, `corrupt` and `lie` (acknowledging unsynced writes) are injected only if the cluster
//!   tolerates a lost disk. `lie` loses data only in a crash; a restart, `tear` (a crash with torn
//!   writes) and a disk that can fill up all count as one.
//! - `partition`, `one-way`, `replay` (a late duplicate message), `transfer` (of leadership) and
//!   `members` (membership changes) need several nodes.
//! - `leave` removes only nodes that `join` added. `mix` is a random subset of all faults.

use shardlab::LABS;
use shardlab::scenario::parse;

#[test]
fn warns_about_ineffective_faults() {
    for (setup, faults, ineffective) in [
        ("raft 3 nodes", "crash jump skew", &["jump", "skew"] as &[&str]),
        ("ring 3 nodes, 2 replicas", "jump skew wipe partition replay join leave", &[]),
        ("ring 3 nodes", "wipe corrupt lie crash", &["wipe", "corrupt", "lie"]),
        ("raft 2 nodes", "wipe tear", &["wipe"]),
        (
            "raft 1 nodes",
            "wipe partition transfer members",
            &["wipe", "partition", "transfer", "members"],
        ),
        ("raft 1 nodes", "one-way replay pause", &["one-way", "replay"]),
        ("ring 3 nodes", "leave crash", &["leave"]),
        ("quorum 3 nodes", "leave crash", &["leave"]),
        ("raft 3 nodes", "lie slow", &["lie"]),
        ("raft 3 nodes", "lie crash", &[]),
        ("raft 3 nodes", "lie mix", &[]),
        ("raft 3 nodes\nat 9s restart n1", "lie slow", &[]),
        ("raft 3 nodes\ndisk n1 size 9kB", "lie slow", &[]),
        ("raft 3 nodes\nnemesis tear", "lie slow", &[]),
        ("ring 3 nodes", "jump skew", &["jump", "skew"]),
        ("ring 3 nodes\nat 9s join n4", "jump", &[]),
        ("ring 3 nodes", "jump join", &[]),
        ("quorum 3 nodes\ntraffic c: 5/s, 50% get 50% put", "skew", &["skew"]),
        ("quorum 3 nodes\ntraffic c: 5/s, 50% get 50% delete", "skew", &[]),
        ("quorum 3 nodes\nat 1s c1: delete x", "skew", &[]),
        ("ring 3 nodes", "leave mix", &[]),
        ("raft a: 3 nodes\nring b: 3 nodes, 2 replicas", "jump wipe", &[]),
        ("quorum 3 nodes, 3 replicas, write 2\nat 1s c1: delete x", "jump wipe", &[]),
    ] {
        let text = format!("{setup}\nnemesis {faults}, until 9s\nend 20s\n");
        let diagnostics = parse(LABS, &text).diagnostics;
        let span_texts: Vec<&str> = diagnostics
            .iter()
            .map(|diagnostic| &text[diagnostic.start as usize..diagnostic.end as usize])
            .collect();
        assert_eq!(span_texts, ineffective, "{text}: {diagnostics:?}");
        assert!(diagnostics.iter().all(|diagnostic| diagnostic.is_warning));
    }
    // `ids` declares ID generators, which a nemesis does not affect at all.
    let diagnostics =
        parse(LABS, "ids a: ulid, 2 nodes, 10/s each, 9 ids\nnemesis jump, until 9s\nend 20s\n")
            .diagnostics;
    assert!(diagnostics.len() == 1 && diagnostics[0].is_warning, "{diagnostics:?}");
    assert!(diagnostics[0].message.starts_with("nemesis has no effect"), "{diagnostics:?}");
}

#[test]
fn ineffective_faults_expand_to_nothing() {
    for (cluster, fault) in [
        ("ring 3 nodes", "wipe"),
        ("ring 3 nodes", "leave"),
        ("quorum 3 nodes", "leave"),
        ("raft 1 nodes", "partition"),
        ("raft 1 nodes", "replay"),
    ] {
        for seed in 1..20 {
            let text = format!("seed {seed}\n{cluster}\nnemesis {fault}, every 200ms\nend 30s\n");
            let expanded_source = shardlab::scenario::nemesis::expand_source(LABS, &text)
                .expect("scenario should have a nemesis");
            assert!(
                !expanded_source.lines().any(|line| line.starts_with("at ")),
                "{expanded_source}"
            );
        }
    }
}

#[test]
fn recovery_that_would_undo_a_statement_is_reported() {
    let warnings = |node: &str| {
        let text =
            format!("raft 3 nodes\nat 1s disk {node} size 1MB\nnemesis full, until 9s\nend 20s\n");
        parse(LABS, &text).diagnostics.len()
    };
    assert_eq!([warnings("n1"), warnings("leader")], [0, 1]);
}
