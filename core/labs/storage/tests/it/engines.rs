//! Storage engines: crash recovery, amplification, workloads and diagnostics.

use shardlab_base::Rng;
use shardlab_lab_storage::Process;
use shardlab_lab_storage::bugs::BUGS;
use shardlab_lab_storage::fact::{EngineFact, Shape, engine};
use shardlab_runtime::client::workload::Keys;
use shardlab_runtime::scenario::parse;
use shardlab_storage::disk::Op;
use shardlab_testkit::{run_strict, scale};

use crate::LABS;

/// Sized to flush, compact and checkpoint often.
const ENGINES: [&str; 3] = [
    "lsm levelled, memtable 8kB, fanout 3",
    "lsm tiered, memtable 8kB, fanout 3",
    "btree, cache 64kB, log 50kB",
];

/// Periodic crashes with torn writes.
fn day(kind: &str, seed: u64, bug: &str) -> String {
    let mut text = format!(
        "seed {seed}\nend 2s\ndisk bandwidth 1MB/s\n\
         engine {kind}, 2000 keys, 8 workers, reads 30%, scans 2%, deletes 20%, think 1ms\n\
         expect crash-safe\nexpect right-reads\n{bug}"
    );
    for at in (150 + seed * 7 % 50..1_900).step_by(97) {
        text.push_str(&format!("at {at}ms tear n1\nat {}ms crash n1\n", at + 1));
        text.push_str(&format!("at {}ms restart n1\n", at + 3));
    }
    text
}

fn broken(text: &str) -> Vec<String> {
    let verdicts = run_strict(LABS, text).verdicts();
    let broken = verdicts.iter().filter(|verdict| verdict.holds != Some(true));
    broken.map(|verdict| format!("{}: {}", verdict.text, verdict.measured)).collect()
}

#[test]
fn whatever_the_seed_nothing_is_lost() {
    for seed in scale::seeds(3, 1..=12) {
        for kind in ENGINES {
            assert_eq!(broken(&day(kind, seed, "")), Vec::<String>::new(), "{kind}, seed {seed}");
        }
    }
}

#[test]
#[ignore = "full tier: searches seeds for bugs that `tests/bugs` pins"]
fn each_mistake_breaks_a_law() {
    for (_, word, _) in BUGS.iter().filter(|(_, word, _)| *word != "ignore-snapshots") {
        let bug = format!("bug {word}\n");
        let found = |kind: &&str| (1..=6).any(|seed| !broken(&day(kind, seed, &bug)).is_empty());
        let kinds: Vec<&str> = ENGINES.into_iter().filter(found).collect();
        // A bug must affect only engines that have the faulty component.
        let able = match *word {
            "no-journal" => &ENGINES[2..],
            "ack-before-sync" | "early-log-cut" => &ENGINES[..],
            _ => &ENGINES[..2],
        };
        let fits = !kinds.is_empty() && kinds.iter().all(|kind| able.contains(kind));
        assert!(fits, "{word}: {kinds:?}");
    }
}

fn fact(text: &str) -> EngineFact {
    run_strict(LABS, text).views::<Process>().next().and_then(engine).expect("there is an engine")
}

#[test]
fn what_is_measured_is_near_what_the_literature_expects() {
    for (kind, reads) in [
        ("lsm levelled, memtable 16kB, fanout 4", "reads 20%"),
        ("lsm tiered, memtable 16kB, fanout 4", "reads 20%"),
        ("btree", "reads 20%"),
    ] {
        let text = format!("end 3s\ndisk bandwidth 100MB/s\nengine {kind}, 8 workers, {reads}");
        let fact = fact(&text);
        let expected = fact.expected.expect("it is up");
        let measured = fact.measured.map(|number| number.expect("it was measured").millionths);
        let spans = [expected.write, expected.read, expected.space];
        for (measured, (low, high)) in measured.into_iter().zip(spans) {
            // The estimates assume a large engine in steady state, so allow a margin.
            let fits = measured * 2 >= low && measured <= high * 3 / 2;
            assert!(fits, "{kind}: {measured} is not within {low} and {high}");
        }
    }
}

#[test]
fn a_screen_sees_levels_and_pages() {
    let lsm = fact("end 2s\nengine a: lsm levelled, memtable 8kB, fanout 3, 8 workers");
    let Some(Shape::Lsm(shape)) = lsm.shape else { panic!("it is an LSM") };
    assert!(shape.levels.len() >= 3, "{:?}", shape.levels);
    assert!(shape.levels.iter().skip(1).all(|level| level.runs.len() <= 1));
    let tree = fact("end 2s\nengine a: btree, 8 workers");
    let Some(Shape::Btree(shape)) = tree.shape else { panic!("it is a B-tree") };
    assert_eq!((shape.levels.len(), shape.levels[0].len()), (3, 1));
    assert!(shape.levels[2].len() > 100, "{} leaves", shape.levels[2].len());
}

#[test]
fn what_cannot_be_meant_is_told_where_it_stands() {
    for (text, marked, said) in [
        ("engine a:", ":", "Which engine?"),
        ("engine a: lsn", "lsn", "Did you mean \"lsm\""),
        ("engine a: lsm tired", "tired", "Did you mean \"tiered\""),
        ("engine a: btree, fanout 4", "fanout", "a btree has no option"),
        ("engine a: lsm, memtable 10B", "10B", "at least 1000 bytes"),
        ("engine a: lsm, reads 60%, deletes 50%", "50%", "more than 100%"),
        ("engine a: lsm, 7 wishes", "wishes", "What of?"),
    ] {
        let (_, problems) = parse(LABS, text);
        assert_eq!(problems.len(), 1, "{text}: {problems:?}");
        let problem = &problems[0];
        let found = text[problem.start as usize..problem.end as usize].trim_end();
        assert!(found == marked && problem.message.contains(said), "{text}: {found} {problem:?}");
    }
}

#[test]
fn the_workloads_of_ycsb_have_their_mixes() {
    // Percentages of reads, updates, inserts, scans and read-modify-writes.
    for (letter, mix) in [
        ("a", [50, 50, 0, 0, 0]),
        ("b", [95, 5, 0, 0, 0]),
        ("c", [100, 0, 0, 0, 0]),
        ("d", [95, 0, 5, 0, 0]),
        ("e", [0, 0, 5, 95, 0]),
        ("f", [50, 0, 0, 0, 50]),
    ] {
        let text = format!("end 100ms\nengine lsm, 100 keys, ycsb {letter}\nexpect right-reads\n");
        assert_eq!(broken(&text), [""; 0]);
        let load = parse(LABS, &text).0.clusters[0].kind.get::<Process>().expect("an engine").load;
        let (keys, mut rng) = (Keys::new("", load.keys, load.choice), Rng::derive(1, 1));
        let (mut counts, mut added) = ([0; 5], 0);
        for before in 100..100_100 {
            counts[match load.next(&keys, before, &mut added, &mut rng) {
                (_, Some(_)) => 4,
                (Op::Scan(..), _) => 3,
                (Op::Put(100.., _), _) => 2,
                (Op::Get(_), _) => 0,
                _ => 1,
            }] += 1;
        }
        assert_eq!(counts.map(|count| (count + 500) / 1_000), mix, "{letter}");
    }
}

#[test]
fn versions_survive_crashes_and_a_snapshot_stays_unless_it_is_collected() {
    for (seed, kind) in (1..).zip(ENGINES) {
        // Each crash drops the snapshot. The last one must live long enough to be read after
        // garbage collection.
        let day = |bug| {
            day(&format!("{kind}, snapshot 300ms..3500ms"), seed, bug)
                .replace("end 2s", "end 4s")
                .replace("2000 keys", "100 keys")
        };
        assert_eq!(broken(&day("")), Vec::<String>::new(), "{kind}");
        let wrong = broken(&day("bug ignore-snapshots\n"));
        assert!(wrong.len() == 1 && wrong[0].contains("right-reads"), "{kind}: {wrong:?}");
    }
    for span in ["", "1s", "2s..1s", "1..2"] {
        assert_ne!(parse(LABS, &format!("engine lsm, snapshot {span}")).1, [], "{span}");
    }
}
