//! Tests of `Session`: seeking, editing, metrics and verdicts.
//!
//! `compute(n)` simulates about `n` more events and returns true when the run is complete. The
//! *cursor* is the displayed time, which `seek` moves. Times are in microseconds.
//!
//! `trace_hash()` identifies a run's events, `lanes()` returns the contents of the timeline, and
//! `verdicts()` the results of the `expect` lines. `insert_statement` schedules a command at the
//! cursor.

use shardlab::LABS;
use shardlab::session::*;

mod admin_commands;
mod bounded_work;
mod disks;
mod edits;
mod endless;
mod history;
mod leader;
mod metrics;
mod names;
mod next_name;
mod overload;
mod parameter_sweep;
mod pitfalls;
mod reads;
mod scans;
mod schedule;
mod settings;
mod shrink;
mod shrink_recovery;
mod streams;
mod time_series;
mod timeline;
mod verdicts;
mod views;
mod warnings;
mod what_if;

/// Metric values are fixed-point numbers in millionths.
const METRIC_SCALE: i64 = 1_000_000;

const SCENARIO: &str = "\
title    A small ring
seed     5
end      6s
network  latency 1ms..3ms, bandwidth 300kB/s
ring     3 nodes, 16 vnodes, 2 replicas
load     600 keys \"user:{n}\", values 1kB
traffic  c: 60/s, 70% get 30% put, keys uniform, 4 clients
at 1s    join n4
at 2s    crash n2
at 3s    restart n2
when n4 joined  caption \"n4 is in\"
expect   durable
expect   lost = 0
";

fn run_to_end(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    while !session.compute(1_000) {}
    session
}

/// The picture and the metrics that the page shows.
#[derive(Debug, PartialEq)]
struct VisibleState {
    snapshot: Snapshot,
    metrics: Vec<MetricView>,
}

/// The UI state at the cursor.
fn visible_state(session: &Session) -> VisibleState {
    VisibleState { snapshot: session.snapshot(), metrics: session.metrics() }
}

#[test]
fn state_is_independent_of_seek_path() {
    let mut direct = Session::open(LABS, SCENARIO);
    direct.seek(Time(2_500_000));
    let mut seeking = run_to_end(SCENARIO);
    for time in [5_000_000, 100, 2_499_999, 6_000_000, 0, 2_500_000] {
        seeking.seek(Time(time));
    }
    assert_eq!(visible_state(&direct), visible_state(&seeking));
    let mut stepping = Session::open(LABS, SCENARIO);
    for _ in 0..250 {
        stepping.advance(Duration::millis(10));
    }
    assert_eq!(visible_state(&direct), visible_state(&stepping));
}

#[test]
fn editing_past_matches_fresh_run() {
    for at in [1_500_000, 2_000_000, 4_000_000] {
        let mut session = run_to_end(SCENARIO);
        session.seek(Time(at));
        session.insert_statement("crash n3");
        while !session.compute(1_000) {}
        assert_eq!(session.trace_hash(), run_to_end(session.text()).trace_hash(), "at {at}");
        assert_eq!(session.verdicts(), run_to_end(session.text()).verdicts());
        assert_eq!(session.lanes(), run_to_end(session.text()).lanes());
        assert_eq!(session.now(), Time(at), "an edit should not move the cursor");
        session.undo();
        while !session.compute(1_000) {}
        assert_eq!(session.trace_hash(), run_to_end(SCENARIO).trace_hash());
        session.redo();
        assert!(session.text().contains("crash n3"));
    }
}

#[test]
fn statement_is_inserted_before_expectations() {
    let mut session = run_to_end(SCENARIO);
    session.seek(Time(2_345_600));
    session.insert_statement("pause n1");
    let lines: Vec<&str> = session.text().lines().collect();
    let index = lines.iter().position(|line| *line == "at 2.3456s pause n1");
    assert_eq!(index.map(|index| lines[index + 1]), Some("expect   durable"), "{}", session.text());
    assert!(session.diagnostics().is_empty());
}

#[test]
fn step_back_undoes_step() {
    let mut session = run_to_end(SCENARIO);
    session.seek(Time(1_400_000));
    let mut states = vec![visible_state(&session)];
    for _ in 0..5 {
        session.step_event();
        states.push(visible_state(&session));
    }
    for VisibleState { snapshot: expected, .. } in states.iter().rev().skip(1).take(4) {
        session.step_back();
        let VisibleState { snapshot, .. } = visible_state(&session);
        assert_eq!(snapshot.nodes, expected.nodes);
        assert_eq!(snapshot.in_flight.len(), expected.in_flight.len());
    }
    let before = session.now();
    session.step_message();
    assert!(session.now() > before);
}

#[test]
fn causal_chains_are_time_ordered() {
    let session = run_to_end(SCENARIO);
    let mut longest = 0;
    for seq in (0..session.event_count()).step_by(17) {
        let chain = session.causal_chain(seq);
        longest = longest.max(chain.len());
        assert_eq!(chain.last().map(|event| event.seq), Some(seq));
        assert!(chain.windows(2).all(|pair| pair[0].at <= pair[1].at));
        // Only a very long chain is cut off before its root cause.
        assert!(chain[0].cause.is_none() || chain.len() > 100);
    }
    assert!(longest > 5);
}

#[test]
fn long_seek_reports_progress_and_can_be_cancelled() {
    let seek_target = Time(5_000_000);
    let mut session = Session::open_incremental(LABS, benchmark::RING_SCENARIO);
    while session.startup_progress().is_some() {
        session.compute(1_000);
    }
    session.seek(seek_target);
    let progress = session.seek_progress().expect("seek should be in progress");
    assert!(0 < progress.done && progress.done < progress.total, "{progress:?}");
    let mut cancelled = session.clone();
    assert!(cancelled.cancel() && !cancelled.has_pending_work() && cancelled.now() < seek_target);
    // Playback must not discard the pending seek target.
    while session.has_pending_work() {
        session.advance(Duration(1));
    }
    let mut eager = Session::open(LABS, benchmark::RING_SCENARIO);
    eager.seek(seek_target);
    assert_eq!(session.snapshot(), eager.snapshot());
}

#[test]
fn stepping_abandons_a_pending_seek() {
    let seek_target = Time(5_000_000);
    let mut seeking = Session::open_incremental(LABS, benchmark::RING_SCENARIO);
    while seeking.startup_progress().is_some() {
        seeking.compute(1_000);
    }
    seeking.seek(seek_target);
    assert!(seeking.seek_progress().is_some());
    let steps: [fn(&mut Session); 2] = [Session::step_back, Session::step_event];
    for step in steps {
        let mut session = seeking.clone();
        step(&mut session);
        let after_step = session.seek_target();
        assert!(after_step < seek_target);
        session.compute(1_000);
        assert_eq!(session.seek_target(), after_step);
    }
}

#[test]
fn text_with_seed_sets_seed_line() {
    let session = Session::open(LABS, SCENARIO);
    assert!(session.text_with_seed(99).contains("\nseed     99\n"));
    assert!(Session::open(LABS, "ring 3 nodes").text_with_seed(4).starts_with("seed     4\n"));
}

#[test]
fn edge_case_scenarios_do_not_panic() {
    for text in [
        "",
        "crash n1",
        "expect lost = 0",
        "ring 1000 nodes, 1 vnodes, 8 replicas\nend 1ms",
        "ring 1 node\nat 1s leave n1\nat 2s join n1 n1 n1\nat 3s wipe n1\nat 3s restart n1",
        "modulo 2 nodes\ntraffic x: 100/s\nat 0s partition n1\nevery 1ms heal\nend 50ms",
        "when crashed again  restart n1\nwhen started again  crash n1\nring 2 nodes\nat 1s crash n1",
        "ring 2 nodes\nat 1s drop n1 -> n2 9\nat 1s delay n1 -> n2 5s\nc1: put x 1\nc1: get x",
        "ring a: 2 nodes\nring b: 2 nodes\nexpect moved(c) = 1\nexpect keys(n9) = 0\nat 1s a.n1",
        "load 10 keys\ntraffic c: 1/s",
        "ring a: 9 nodes, 8 replicas\nring b: 9 nodes, 8 replicas\nload 1000000 keys\nend 1ms",
        "ring 3 nodes\nclock n1 drift 50%\nskew n2 -900s\nat 1s skew n2 9000s\nend 3s",
    ] {
        let mut session = Session::open(LABS, text);
        for _ in 0..200 {
            if session.compute(5_000) {
                break;
            }
        }
        session.seek(Time(500_000));
        session.step_event();
        session.step_back();
        let _ = (session.snapshot(), session.lanes(), session.verdicts(), session.metrics());
        session.insert_statement("crash n1");
    }
}

/// `place` assigns keys to nodes without simulating them. `open` does that work at once, and
/// `open_incremental` spreads it over calls to `compute`.
#[test]
fn incremental_placement_matches_eager() {
    let text = "place a: jump, 4 nodes\nplace b: ring, 4 nodes\nload a: 60000 keys \"{n}\"\n\
        load b: 60000 keys \"u{n}\"\nat 1s join n5\nexpect moved(a) in 18%..22%\n";
    let mut eager = Session::open(LABS, text);
    while !eager.compute(1_000) {}
    let mut incremental = Session::open_incremental(LABS, text);
    incremental.seek(Time(2_000_000));
    let mut progress_samples = Vec::new();
    while incremental.has_pending_work() {
        progress_samples.extend(incremental.startup_progress().map(|progress| progress.done));
        incremental.compute(1_000);
    }
    assert!(progress_samples.len() > 10 && progress_samples.is_sorted());
    while !incremental.compute(1_000) {}
    assert_eq!(
        (incremental.trace_hash(), incremental.now()),
        (eager.trace_hash(), Time(2_000_000))
    );
    let metric_value = |session: &Session, name: &str| {
        session
            .final_metrics()
            .into_iter()
            .find(|metric| metric.name == name)
            .map(|metric| metric.value)
    };
    assert_eq!(metric_value(&incremental, "keys(b)"), Some(60_000 * METRIC_SCALE));
    assert_eq!(metric_value(&incremental, "moved(a)"), metric_value(&eager, "moved(a)"));
    // Adding a later join reuses the loaded and placed keys, so startup does not run again.
    incremental.edit(&text.replace("at 1s join n5\n", "at 1s join n5\nat 2s join n6\n"));
    assert!(incremental.startup_progress().is_none());
    while !incremental.compute(1_000) {}
    assert_ne!(metric_value(&incremental, "moved(a)"), metric_value(&eager, "moved(a)"));
}

#[test]
fn keys_of_small_and_large_attached_files_are_placed() {
    for (count, is_incremental) in [(3, false), (3, true), (200_000, true)] {
        let text = "place a: jump, 4 nodes\nload file \"k\"\n";
        let mut session = if is_incremental {
            Session::open_incremental(LABS, text)
        } else {
            Session::open(LABS, text)
        };
        assert_eq!(session.missing_files(), ["k"]);
        session.add_file("k", "user\n".repeat(count).as_bytes());
        while !session.compute(5_000) {}
        assert!(session.missing_files().is_empty());
        let keys = session.final_metrics().into_iter().find(|metric| metric.name == "keys");
        assert_eq!(keys.map(|metric| metric.value), Some(count as i64 * METRIC_SCALE));
    }
}

#[test]
fn backlog_of_one_trigger_does_not_silence_another() {
    let text = "ring 3 nodes\nend 11s\nevery 1ms until 10s restart n1
when started again caption \"up\"\nafter 20s caption \"late\"
when n2 crashed stop\nat 10500ms crash n2\n";
    let mut session = Session::open(LABS, text);
    session.run_to_end();
    assert_eq!(session.end(), Time(10_500_000));
}

#[test]
fn initial_weight_applies_to_the_members_of_a_group() {
    let text = "place ring, 2 nodes\ngroup g: n1\nweight g 3\n";
    let scenario = shardlab::scenario::parse(LABS, text).scenario;
    let weight =
        |node| shardlab::session::build::initial_weight(&scenario, /* cluster */ 0, node);
    assert_eq!([weight("n1"), weight("n2")], [300, 100]);
}

#[test]
fn file_loads_share_one_key_limit() {
    use shardlab::session::key_source::{Files, LoadCursor, MAX_FILE_KEYS, loads_of};

    let text = "place a: jump, 4 nodes\nload file \"k\"\nload file \"k\"\nload 5 keys\n";
    let scenario = shardlab::scenario::parse(LABS, text).scenario;
    let first_file_keys = MAX_FILE_KEYS - 10;
    let files = Files::from([("k".into(), "u\n".repeat(first_file_keys).as_bytes().into())]);
    let loads = loads_of(&scenario, "a");
    let mut cursor = LoadCursor::default();
    let mut keys_per_load = [0; 3];
    while let Some(key) = cursor.next(&loads, &files) {
        keys_per_load[key.load_index] += 1;
    }
    assert_eq!(keys_per_load, [first_file_keys, 10, 5]);
}

#[test]
fn sampling_does_not_take_keys_from_multi_line_cells() {
    use shardlab::session::key_source::{Files, loads_of, sample_file_keys};

    let scenario = shardlab::scenario::parse(LABS, "ring a: 3 nodes\nload file \"k\"\n").scenario;
    // The file is large enough to be sampled, and each skip ends within a note's first line.
    let table = "user,\"the first line of a note\nand the second\"\n".repeat(30_000);
    let files = Files::from([("k".into(), table.as_bytes().into())]);
    let keys = sample_file_keys(&loads_of(&scenario, "a"), &files);
    assert!(!keys.is_empty() && keys.iter().all(|key| key.text() == "user"));
}

#[test]
fn traffic_follows_file_key_frequencies() {
    // 90% of the rows share one user. With 60,000 rows, clients draw from a sample of the keys.
    for rows in [1_000, 60_000] {
        let mut table = String::from("id,user,note\n");
        for row in 0..rows {
            let user = if row % 10 == 0 { format!("u{row}") } else { String::from("acme") };
            table.push_str(&format!(
                "{row},{user},\"some words, {row}, and more of them to read\"\n"
            ));
        }
        let text = "end 9s\nring 3 nodes\nload file \"t.csv\" column \"user\"\ntraffic c: 300/s, 100% get, 4 clients\n";
        let mut session = Session::open(LABS, text);
        session.add_file("t.csv", table.as_bytes());
        while !session.compute(5_000) {}
        let events = session.events(0, u32::MAX);
        let reads: Vec<_> = events.iter().filter(|event| event.text.starts_with("get ")).collect();
        let hot_percent =
            reads.iter().filter(|read| read.text.contains("acme")).count() * 100 / reads.len();
        assert!(
            reads.len() > 2_000 && (86..94).contains(&hot_percent),
            "{hot_percent} % of {}",
            reads.len()
        );
        let unknown_key =
            reads.iter().find(|read| !read.text.contains("acme") && !read.text.contains(" u"));
        assert_eq!(
            unknown_key.map(|read| &read.text),
            None,
            "clients should only read keys from the file"
        );
    }
}
