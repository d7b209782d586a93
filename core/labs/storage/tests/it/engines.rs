//! Storage engines: crash recovery, amplification, workloads and diagnostics.
//!
//! In an `engine` statement, `log` is the WAL size that triggers a B-tree checkpoint, `think` is a
//! worker's pause between operations, and `snapshot a..b` holds an MVCC snapshot open during that
//! interval. `tear` makes the next crash tear in-flight writes. A *planted bug* is a deliberate
//! defect that a `bug` statement enables, and that an `expect` statement must then detect.

use shardlab_base::Rng;
use shardlab_lab_storage::Process;
use shardlab_lab_storage::system::bugs::BUGS;
use shardlab_lab_storage::view::inspect::{EngineLayout, EngineView, engine};
use shardlab_runtime::client::workload::KeyGenerator;
use shardlab_runtime::scenario::parse;
use shardlab_storage::disk::StorageOp;
use shardlab_testkit::{run_strict, scale};

use crate::LABS;

/// Sized to flush, compact and checkpoint often.
const ENGINES: [&str; 3] = [
    "lsm levelled, memtable 8kB, fanout 3",
    "lsm tiered, memtable 8kB, fanout 3",
    "btree, cache 64kB, log 50kB",
];

/// Periodic crashes with torn writes. `bug` is a statement that enables a planted bug, or empty.
fn crash_scenario(kind: &str, seed: u64, bug: &str) -> String {
    let mut scenario = format!(
        "seed {seed}\nend 2s\ndisk bandwidth 1MB/s\n\
         engine {kind}, 2000 keys, 8 workers, reads 30%, scans 2%, deletes 20%, think 1ms\n\
         expect crash-safe\nexpect correct-reads\n{bug}"
    );
    // A crash every 97 ms, starting at a time that depends on the seed.
    for at in (150 + seed * 7 % 50..1_900).step_by(97) {
        scenario.push_str(&format!("at {at}ms tear n1\nat {}ms crash n1\n", at + 1));
        scenario.push_str(&format!("at {}ms restart n1\n", at + 3));
    }
    scenario
}

fn violations(scenario: &str) -> Vec<String> {
    let verdicts = run_strict(LABS, scenario).verdicts();
    let violations = verdicts.iter().filter(|verdict| verdict.holds != Some(true));
    violations.map(|verdict| format!("{}: {}", verdict.text, verdict.measured)).collect()
}

#[test]
fn torn_writes_lose_no_acknowledged_data() {
    // A quick test run samples 3 seeds from the range; a full one uses all.
    for seed in scale::seeds(3, 1..=12) {
        for kind in ENGINES {
            assert_eq!(
                violations(&crash_scenario(kind, seed, "")),
                Vec::<String>::new(),
                "{kind}, seed {seed}"
            );
        }
    }
}

#[test]
#[ignore = "slow: searches seeds for the bugs whose failing cases are pinned in `tests/bugs`"]
fn planted_bugs_are_detected() {
    // `ignore-snapshots` needs MVCC and has its own test below.
    for keyword in BUGS.iter().map(|doc| doc.keyword).filter(|&word| word != "ignore-snapshots") {
        let bug = format!("bug {keyword}\n");
        let detects_bug = |kind: &&str| {
            (1..=6).any(|seed| !violations(&crash_scenario(kind, seed, &bug)).is_empty())
        };
        let kinds: Vec<&str> = ENGINES.into_iter().filter(detects_bug).collect();
        // A bug must affect only engines that have the faulty component.
        let (lsm_engines, btree_engines) = (&ENGINES[..2], &ENGINES[2..]);
        let affected = match keyword {
            // Without its doublewrite journal, a B-tree cannot repair torn pages.
            "no-journal" => btree_engines,
            "ack-before-sync" | "early-wal-truncation" => &ENGINES[..],
            _ => lsm_engines,
        };
        let only_expected_engines =
            !kinds.is_empty() && kinds.iter().all(|kind| affected.contains(kind));
        assert!(only_expected_engines, "{keyword}: {kinds:?}");
    }
}

fn engine_view(scenario: &str) -> EngineView {
    run_strict(LABS, scenario)
        .lab_views::<Process>()
        .next()
        .and_then(engine)
        .expect("the scenario should have an engine")
}

#[test]
fn amplification_is_near_textbook_estimates() {
    for (kind, reads) in [
        ("lsm levelled, memtable 16kB, fanout 4", "reads 20%"),
        ("lsm tiered, memtable 16kB, fanout 4", "reads 20%"),
        ("btree", "reads 20%"),
    ] {
        let scenario = format!("end 3s\ndisk bandwidth 100MB/s\nengine {kind}, 8 workers, {reads}");
        let engine_view = engine_view(&scenario);
        let expected =
            engine_view.expected_amplification.expect("a running engine should have estimates");
        let measured = engine_view
            .measured_amplification
            .map(|number| number.expect("amplification should be measured").millionths);
        // `measured` holds the same three amplification factors. All values are in millionths.
        let ranges = [expected.write, expected.read, expected.space];
        for (measured, range) in measured.into_iter().zip(ranges) {
            let (low, high) = (range.low, range.high);
            // The estimates assume a large engine in steady state, so allow a margin.
            let within_margin = measured * 2 >= low && measured <= high * 3 / 2;
            assert!(within_margin, "{kind}: {measured} is too far outside {low}..={high}");
        }
    }
}

#[test]
fn view_shows_levels_and_pages() {
    let lsm = engine_view("end 2s\nengine a: lsm levelled, memtable 8kB, fanout 3, 8 workers");
    let EngineLayout::Lsm(layout) = lsm.layout else { panic!("expected an LSM layout") };
    assert!(layout.levels.len() >= 3, "{:?}", layout.levels);
    // Under levelled compaction, every level below L0 is a single sorted run.
    assert!(layout.levels.iter().skip(1).all(|level| level.runs.len() <= 1));
    let tree = engine_view("end 2s\nengine a: btree, 8 workers");
    let EngineLayout::Btree(layout) = tree.layout else { panic!("expected a B-tree layout") };
    // The tree has three levels, of which the first holds only the root page.
    assert_eq!((layout.levels.len(), layout.levels[0].len()), (3, 1));
    assert!(layout.levels[2].len() > 100, "{} leaves", layout.levels[2].len());
}

#[test]
fn diagnostics_point_at_invalid_token() {
    for (scenario, expected_token, message) in [
        ("engine a:", ":", "expected an engine type"),
        ("engine a: lsn", "lsn", "did you mean `lsm`"),
        ("engine a: lsm tired", "tired", "did you mean `tiered`"),
        ("engine a: btree, fanout 4", "fanout", "unknown btree option `fanout`"),
        ("engine a: btree, value 8kB", "8kB", "does not fit in a page"),
        ("engine a: lsm, memtable 10B", "10B", "at least 1000 bytes"),
        ("engine a: lsm, reads 60%, deletes 50%", "50%", "more than 100%"),
        ("engine a: lsm, 7 threads", "threads", "expected `keys` or `workers`"),
    ] {
        let diagnostics = parse(LABS, scenario).diagnostics;
        assert_eq!(diagnostics.len(), 1, "{scenario}: {diagnostics:?}");
        let diagnostic = &diagnostics[0];
        let found = scenario[diagnostic.start as usize..diagnostic.end as usize].trim_end();
        assert!(
            found == expected_token && diagnostic.message.contains(message),
            "{scenario}: {found} {diagnostic:?}"
        );
    }
}

#[test]
fn ycsb_workloads_have_standard_mixes() {
    // Percentages of reads, updates, inserts, scans and read-modify-writes.
    for (letter, mix) in [
        ("a", [50, 50, 0, 0, 0]),
        ("b", [95, 5, 0, 0, 0]),
        ("c", [100, 0, 0, 0, 0]),
        ("d", [95, 0, 5, 0, 0]),
        ("e", [0, 0, 5, 95, 0]),
        ("f", [50, 0, 0, 0, 50]),
    ] {
        let scenario =
            format!("end 100ms\nengine lsm, 100 keys, ycsb {letter}\nexpect correct-reads\n");
        assert_eq!(violations(&scenario), Vec::<String>::new());
        let workload = parse(LABS, &scenario).scenario.clusters[0]
            .lab_spec
            .get::<Process>()
            .expect("an engine")
            .workload;
        // Engine keys are integers, so the generator needs no pattern for key names.
        let keys = KeyGenerator::new("", workload.key_count, workload.distribution);
        let mut rng = Rng::derive(1, 1);
        let (mut counts, mut inserted) = ([0; 5], 0);
        // Skip the first 100 operations, which load the keys. `counts` is ordered like `mix`.
        for op_index in 100..100_100 {
            let planned = workload.next_op(&keys, op_index, &mut inserted, &mut rng);
            counts[match (planned.op, planned.follow_up) {
                (_, Some(_follow_up_write)) => 4,
                (StorageOp::Scan { .. }, _) => 3,
                // A put beyond the 100 loaded keys is an insert.
                (StorageOp::Put { key: 100.., .. }, _) => 2,
                (StorageOp::Get(_), _) => 0,
                _ => 1,
            }] += 1;
        }
        // Round the counts of 100,000 operations to percentages.
        assert_eq!(counts.map(|count| (count + 500) / 1_000), mix, "{letter}");
    }
}

#[test]
fn mvcc_survives_crashes_and_gc_respects_snapshots() {
    for (seed, kind) in (1..).zip(ENGINES) {
        // Each crash drops the open snapshot. The run is extended so that the snapshot taken after
        // the last crash is still read after garbage collection has run.
        let crash_scenario = |bug| {
            crash_scenario(&format!("{kind}, snapshot 300ms..3500ms"), seed, bug)
                .replace("end 2s", "end 4s")
                .replace("2000 keys", "100 keys")
        };
        assert_eq!(violations(&crash_scenario("")), Vec::<String>::new(), "{kind}");
        let violated = violations(&crash_scenario("bug ignore-snapshots\n"));
        assert!(
            violated.len() == 1 && violated[0].contains("correct-reads"),
            "{kind}: {violated:?}"
        );
    }
    for invalid_interval in ["", "1s", "2s..1s", "1..2"] {
        let diagnostics =
            parse(LABS, &format!("engine lsm, snapshot {invalid_interval}")).diagnostics;
        assert_ne!(diagnostics, [], "{invalid_interval}");
    }
}

#[test]
fn view_links_only_to_pages_that_it_shows() {
    let session = run_strict(LABS, &crash_scenario(ENGINES[2], /* seed */ 1, "bug no-journal\n"));
    let view = session.lab_views::<Process>().find_map(engine).expect("an engine");
    let EngineLayout::Btree(tree) = view.layout else { panic!("expected a B-tree") };
    for (parents, children) in tree.levels.iter().zip(tree.levels.iter().skip(1)) {
        assert!(parents.iter().flat_map(|page| page.children.clone()).eq(0..children.len()));
    }
}

#[test]
fn restart_replays_the_writes_that_the_log_held() {
    for kind in ["lsm levelled, memtable 16kB", "lsm tiered, memtable 16kB", "btree"] {
        let view_at = |end: &str, faults: &str| {
            engine_view(&format!("engine {kind}, 2 workers, think 10ms\nend {end}\n{faults}"))
        };
        let running = view_at("2s", "");
        let down = view_at("3s", "at 2s crash n1");
        let restarted = view_at("4s", "at 2s crash n1\nat 3s restart n1");
        assert!(down.logged_writes > 0 && down.replayed_writes.is_none(), "{kind}");
        // Each worker may have had one record in flight, which the crash lost.
        assert!(running.logged_writes.abs_diff(down.logged_writes) <= 2, "{kind}");
        assert_eq!(restarted.replayed_writes, Some(down.logged_writes), "{kind}");
    }
}
