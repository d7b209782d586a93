//! The dependencies, locks and anomalies by which the views explain a history.

use super::*;

fn witness(step: usize, value: i64) -> Witness {
    Witness { step, value: Some(value) }
}

#[test]
fn conflicts_and_dependency_edges_identify_both_statements() {
    let views = views(&run_strict(LABS, WRITE_SKEW));
    assert_eq!(
        views[1].steps[5].conflict.text.as_deref(),
        Some("its \"read x y\" conflicts with t1's \"write x = 0\" on x")
    );
    let edge = views[0].findings[0].edges.iter().find(|edge| edge.key == "y").expect("an edge");
    // Step 0 reads y = 1, and step 3 writes y = 0.
    assert_eq!(explain::witnesses(&views[0], edge), Some([witness(0, 1), witness(3, 0)]));
}

#[test]
fn view_shows_locks_and_watermark() {
    for options in ["repeatable-read", "like mysql"] {
        let text = format!(
            "end 7s\ndatabase {options}, x = 1\nt1: read x\nt2: write x = 2\nt2: commit\nt3: write x = 3\nt4: write x = 4\n"
        );
        let db = run_database(&text).expect("a database view");
        let locks: Vec<_> =
            db.locks.iter().map(|lock| (&*lock.session, &*lock.target, lock.granted)).collect();
        assert_eq!(locks, [("t3", "x", true), ("t4", "x", false)]);
        // t1 has the oldest snapshot, and the first commit that it cannot see is at step 2.
        assert_eq!(
            db.watermark,
            Some(WatermarkView { session: "t1".into(), first_invisible_step: 2 })
        );
    }
}

#[test]
fn hermitage_table_matches_published_results_except_known_differences() {
    for (_, level, _) in level::LEVELS {
        for (column, anomaly) in hermitage::ANOMALIES.into_iter().enumerate() {
            let cell = hermitage::cell(*level, column, run_database).expect("a database view");
            // A cell says whether the level prevents the anomaly: `prevented` as measured here, and
            // `published` as the symbol in the table of Kleppmann's Hermitage test suite.
            let differs = cell.published.is_some_and(|symbol| symbol != cell.prevented.symbol());
            assert_eq!(
                differs,
                hermitage::known_difference(*level, anomaly).is_some(),
                "{anomaly} {cell:?}"
            );
            let db = run_database(&cell.scenario_text).expect("a database view");
            for edge in db.findings.iter().flat_map(|finding| &finding.edges) {
                assert!(explain::witnesses(&db, edge).is_some(), "{edge:?} {}", cell.scenario_text);
            }
        }
    }
}

#[test]
fn graph_highlights_only_the_cycle() {
    let db = run_database(&WRITE_SKEW.replace("end 8s", "t3: read x\nt3: commit\nend 9s"))
        .expect("a database view");
    let mut edges: Vec<_> = explain::dependencies(&db)
        .iter()
        .map(|Dependency { edge, in_anomaly }| (edge.from, edge.to, *in_anomaly))
        .collect();
    edges.sort_unstable();
    assert_eq!(edges, [(0, 1, true), (0, 2, false), (1, 0, true)]);
}

#[test]
fn deadlock_reports_its_cycle() {
    for product in ["postgres", "locking"] {
        let text = format!(
            "end 7s\ndatabase like {product}, x = 1, y = 1, z = 1\n\
             t1: remove x\nt2: remove y\nt3: remove z\nt1: remove y\nt2: remove z\nt3: remove x\n"
        );
        let cycle = [("t3", "x"), ("t1", "y"), ("t2", "z")]
            .map(|(session, row)| LockWait { session: session.into(), row: row.into() });
        assert_eq!(run_database(&text).expect("a database view").steps[5].conflict.cycle, cycle);
    }
}

#[test]
fn aborts_name_the_conflicting_statements() {
    for options in [
        "repeatable-read",
        "serializable, 3 replicas",
        "like foundationdb",
        "like cockroachdb",
        "like mysql serializable",
        "like locking, deadlocks wound-wait",
    ] {
        let session = run_strict(
            LABS,
            &format!(
                "end 1s\nnetwork latency 1ms..4ms\ndatabase {options}, 1 rows, 2 clients increment\n"
            ),
        );
        let mut abort_events = session.events(0, session.event_count());
        abort_events
            .retain(|event| event.kind == "attempt-ended" && event.text.contains("aborted"));
        assert!(abort_events.len() > 5, "{options}");
        for event in abort_events {
            let (own, other) = event.text.split_once(" conflicts with ").expect(options);
            let name = if own.contains("client 1") { "client 2's" } else { "client 1's" };
            assert!(
                other.starts_with(name) && other.ends_with("on r1"),
                "{options}: {}",
                event.text
            );
        }
        assert!(views(&session)[0].latest_conflict_description.is_some());
    }
}

#[test]
fn anti_dependency_is_derived_from_wr_and_ww_edges() {
    let text = WRITE_SKEW
        .replace("t1: read", "t0: write value = 2\nt0: commit\nt1: read")
        .replace("8s", "10s");
    let db = run_database(&text).expect("a database view");
    assert_eq!(db.weakest_violated_levels, ["repeatable-read"]);
    let edge = db.findings[0].edges.iter().find(|edge| edge.key == "y").expect("an edge");
    let steps = edge
        .premises()
        .expect("an anti-dependency should have underlying edges")
        .map(|premise| explain::witnesses(&db, &premise));
    // Step 0 writes y = 2, which step 2 reads (wr) and step 5 overwrites with 0 (ww).
    assert_eq!(steps, [Some([witness(0, 2), witness(2, 2)]), Some([witness(0, 2), witness(5, 0)])]);
}

#[test]
fn reads_explain_version_visibility() {
    let steps =
        "t2: write x = 11\nt1: read x\nt2: read x\nt2: commit\nt1: read x\nt1: read x y\nend 8s\n";
    let explanations = |level: &str| {
        let db =
            &views(&run_strict(LABS, &format!("database {level}, x = 10, y = 20\n{steps}")))[0];
        [1, 2, 4, 5].map(|read_step| explain::explain_reads(db, read_step).join(" | "))
    };
    let snapshot = explanations("repeatable-read");
    assert_eq!(snapshot[0], "the initial version; t2's 11 is not committed");
    assert_eq!(snapshot[1], "its own write");
    assert_eq!(snapshot[2], "the initial version; t2's 11 is newer than its snapshot");
    assert_eq!(explanations("read-committed")[3], "x: t2's version | y: the initial version");
    assert_eq!(explanations("like mysql read-uncommitted")[0], "t2's uncommitted version");
}

#[test]
fn stale_read_violates_strict_serializability() {
    // Returns whether strict serializability holds, and the checker's explanation.
    let strict_verdict = |steps: &str| {
        let text = format!(
            "database serializable, x = 10\n{steps}t2: commit\nend 8s\nexpect serializable\nexpect strict-serializable\n"
        );
        let verdicts = run_strict(LABS, &text).verdicts();
        assert!(
            verdicts[0].holds == Some(true) || verdicts.iter().all(Verdict::is_untested),
            "{text}"
        );
        (verdicts[1].holds, verdicts[1].measured.clone())
    };
    // The transactions overlap, so the reader may serialize first.
    assert_eq!(
        strict_verdict("t0: read x\nt0: commit\nt1: write x = 11\nt2: read x\nt1: commit\n").0,
        Some(true)
    );
    assert_eq!(
        strict_verdict("t2: read x\n").0,
        Some(false),
        "one transaction leaves the invariant untested, which counts as a failure"
    );
    assert_eq!(strict_verdict("t1: write x = 11\nt1: commit\nt2: read x\n").0, Some(true));
    let historical_read = "t1: write x = 11\nt1: commit\nt1: write x = 12\nt1: commit\nt2: begin as of commit 1\nt2: read x\n";
    let (verdict, measured) = strict_verdict(historical_read);
    // The suffix `-realtime` marks an anomaly whose cycle includes a real-time edge.
    assert!(
        verdict == Some(false)
            && measured.contains("-realtime: t2 did not see t1 (2)'s write to x"),
        "{measured}"
    );
}

#[test]
fn lost_update_has_rw_and_ww_edges() {
    use shardlab_lab_transactions::DependencyKind::{ReadWrite, WriteWrite};
    let text = "database like postgresql read-committed, x = 10\nend 8s\nt1: read x\nt2: read x\n\
                t1: write x = 11\nt1: commit\nt2: write x = 12\nt2: commit\n";
    let edges = explain::dependencies(&views(&run_strict(LABS, text))[0]);
    let edges: Vec<_> = edges
        .iter()
        .map(|Dependency { edge, in_anomaly }| (edge.from, edge.to, edge.kind, *in_anomaly))
        .collect();
    assert_eq!(edges, [(1, 0, ReadWrite, true), (0, 1, WriteWrite, true)]);
}

#[test]
fn write_made_before_blocking_has_its_dependency() {
    // t2 writes x and then waits for y. Only x connects it to t3.
    let text = "end 8s\ndatabase x = 1, y = 1\nt1: write y = 2\nt2: write value = 5\nt1: commit\n\
        t2: commit\nt3: write x = 6\nt3: commit\n";
    let db = run_database(text).expect("a database view");
    let graph = explain::dependencies(&db);
    let on_x = graph.iter().find(|dependency| dependency.edge.key == "x").expect("an edge on x");
    assert_eq!(explain::witnesses(&db, &on_x.edge), Some([witness(1, 5), witness(4, 6)]));
}

#[test]
fn slow_clock_does_not_hide_a_stale_read() {
    let text = "end 9s\ndatabase serializable, x = 1\nat 0s drift n1 -50%\nat 1s t1: write x = 2\n\
        t1: commit\nt2: begin as of commit 0\nt2: read x\nt2: commit\nexpect strict-serializable\n";
    let verdicts = run_strict(LABS, text).verdicts();
    assert!(verdicts[0].measured.contains("t2 did not see t1's write"), "{verdicts:?}");
}
