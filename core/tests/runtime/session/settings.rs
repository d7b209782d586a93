//! `change-traffic`, `change-rate`, and `change-workload` outside the SQL lab.

use super::*;
use shardlab::scenario::{parse, print};

/// The texts of the events in one second of the run.
fn texts_in_second(session: &Session, second: u64) -> Vec<String> {
    let events = session.events(0, u32::MAX).into_iter();
    events.filter(|event| event.at.0 / 1_000_000 == second).map(|event| event.text).collect()
}

#[test]
fn traffic_keeps_its_past_and_the_settings_that_a_change_omits() {
    let base = "ring 3 nodes\ntraffic c: 50/s, 100% get\nend 4s\n";
    let session = run_to_end(&format!(
        "{base}at 1s change-traffic c: 300/s\n\
         at 2s change-traffic c: hot-key star gets 50%\n\
         at 3s change-traffic c: 100% put, no hot-key\n"
    ));
    assert_eq!(texts_in_second(&session, 0), texts_in_second(&run_to_end(base), 0));
    let count = |second, operation: &str, key: &str| {
        let texts = texts_in_second(&session, second);
        texts.iter().filter(|text| text.starts_with(operation) && text.contains(key)).count()
    };
    assert!(count(1, "get ", "") > 3 * count(0, "get ", ""));
    assert!((35..65).contains(&(100 * count(2, "get ", "star") / count(2, "get ", ""))));
    assert_eq!([count(2, "put ", ""), count(3, "put ", "star")], [0, 0]);
    assert!(count(3, "put ", "") > 200);
}

#[test]
fn a_changed_rate_survives_a_restart() {
    for (cluster, node) in [
        ("ids snowflake, 1 node, 200/s each, 10000 ids", "n1"),
        ("engine lsm levelled, 200 keys, 2 workers, think 10ms", "n1"),
        ("transfers 3 shards, 24 accounts = 1000, 1 client, two-phase", "c"),
    ] {
        let session = run_to_end(&format!(
            "{cluster}\nat 1s crash {node}\nat 1100ms change-rate 5/s\n\
             at 1200ms restart {node}\nat 1500ms restart {node}\nend 4s\n"
        ));
        let [before, after] = [0, 3].map(|second| texts_in_second(&session, second).len());
        assert!(0 < after && 3 * after < before, "{cluster}");
    }
}

#[test]
fn the_first_requests_after_a_start_obey_the_rate() {
    for (cluster, node) in [
        ("engine lsm, 32 workers", "n1"),
        ("transfers 3 shards, 900 accounts, 32 clients", "c"),
        ("database 500 rows, 32 clients add", "c"),
    ] {
        let session = run_to_end(&format!(
            "{cluster}\nchange-rate 1/s\nat 2500ms restart {node}\nend 5s\n\
             expect throughput < 3\nexpect p99 < 500ms\n"
        ));
        assert!(session.all_expectations_hold(), "{cluster}: {:?}", session.verdicts());
    }
}

#[test]
fn workers_that_a_lower_rate_postpones_are_not_stalled() {
    let session = run_to_end(
        "engine lsm, 32 workers\nchange-rate 50/s\nat 1s change-rate 1/s\nend 10s\n\
         expect p99 < 500ms\n",
    );
    assert!(session.all_expectations_hold(), "{:?}", session.verdicts());
}

#[test]
fn statements_can_name_the_node_of_a_database_workload() {
    let diagnostics = |text: &str| parse(LABS, text).diagnostics;
    assert_eq!(diagnostics("database x = 1, 1 client add\nat 1s restart c\nend 2s\n"), []);
    assert!(diagnostics("database x = 1\nat 1s restart c\n")[0].message.contains("unknown name"));
}

#[test]
fn a_declared_workload_slows_down_and_recovers() {
    for cluster in [
        "ids snowflake, 1 node, 200/s each, 10000 ids",
        "engine lsm levelled, 200 keys, 2 workers, think 10ms",
        "transfers 3 shards, 24 accounts = 1000, 1 client, two-phase",
        "database serializable, x = 1, 1 client increment",
    ] {
        let session = run_to_end(&format!(
            "{cluster}\nat 1s change-rate 5/s\nat 2s change-rate off\nend 3s\n"
        ));
        let [before, during, after] =
            [0, 1, 2].map(|second| texts_in_second(&session, second).len());
        assert!(0 < during && 3 * during < before.min(after), "{cluster}");
    }
}

#[test]
fn changes_are_checked_and_printed() {
    let parsed = |line: &str| parse(LABS, &format!("ring 3 nodes\nat 2s traffic c: 5/s\n{line}"));
    for (line, error) in [
        ("at 1s change-traffic c: 9/s", "no traffic `c`"),
        ("at 3s change-traffic c:", "a setting to change"),
        ("at 3s change-rate 9/s", "use `change-traffic`"),
    ] {
        assert!(parsed(line).diagnostics[0].message.contains(error), "{line}");
    }
    let printed = print(&parsed("at 3s change-traffic  c:  9/s ,  no hot-key").scenario);
    assert!(printed.ends_with("at 3s    change-traffic c: 9/s, no hot-key\n"), "{printed}");
}

#[test]
fn frequent_rate_changes_do_not_starve_an_id_generator() {
    let base = "ids snowflake, 1 node, 1/s each, unlimited ids\nend 10s\nexpect unique\n";
    // Without any ID, `unique` would be untested.
    assert!(run_to_end(&format!("{base}every 100ms change-rate 1/s\n")).all_expectations_hold());
}

#[test]
fn a_restarted_client_resumes_the_traffic_in_force() {
    let session = run_to_end(
        "raft 3 nodes\ntraffic c: 50/s, 100% get, 1 client\nat 1s crash c1\n\
         at 1500ms change-traffic c: 100% put\nat 2s restart c1\n\
         at 3s crash c1\nat 3500ms stop-traffic c\nat 4s restart c1\nend 5s\n",
    );
    let count = |second, operation: &str| {
        texts_in_second(&session, second).iter().filter(|text| text.starts_with(operation)).count()
    };
    assert!(count(2, "put ") > 20);
    assert_eq!([count(2, "get "), count(4, "put ")], [0, 0]);
}

#[test]
fn a_restarted_client_repeats_no_value() {
    let session =
        run_to_end("raft 3 nodes\ntraffic c: 50/s, 100% put, 1 client\nat 2s restart c1\nend 3s\n");
    let values = |second| -> Vec<String> {
        let texts = texts_in_second(&session, second);
        let puts = texts.iter().filter(|text| text.starts_with("put "));
        puts.filter_map(|text| text.split(' ').next_back().map(str::to_owned)).collect()
    };
    let (before, after) = ([values(0), values(1)].concat(), values(2));
    assert!(before.len() > 20 && after.len() > 20);
    assert!(after.iter().all(|value| !before.contains(value)), "{before:?}, then {after:?}");
}

#[test]
fn changes_of_a_declared_workload_accumulate_and_survive_a_restart() {
    // Events that contain `marker` are common only while the changes are in force.
    for (cluster, node, first, second, marker) in [
        ("database 100 rows, 1 client increment", "c", "add", "zipf 5", "r1 = r1 + 1"),
        ("database 100 rows, 1 client increment", "c", "1 row", "add", "r1 = r1 + 1"),
        ("engine lsm, 1 worker, think 10ms", "n1", "zipf 5", "reads 100%", "reads key 0"),
        ("transfers 3 shards, 900 accounts, 1 client", "c", "across 3", "stock", " from 1 to "),
    ] {
        let base = format!("{cluster}\nend 4s\n");
        let session = run_to_end(&format!(
            "{base}at 1s change-workload {first}\nat 1s change-workload {second}\n\
             at 2s crash {node}\nat 2500ms restart {node}\n"
        ));
        assert_eq!(texts_in_second(&session, 0), texts_in_second(&run_to_end(&base), 0));
        let [before, changed, restarted] = [0, 1, 3].map(|second| {
            texts_in_second(&session, second).iter().filter(|text| text.contains(marker)).count()
        });
        assert!(10 * (before + 1) < changed.min(restarted), "{cluster}: {first}, {second}");
    }
}

#[test]
fn impossible_changes_of_a_declared_workload_are_refused() {
    for (cluster, change, error) in [
        ("database x = 1", "add", "no workload"),
        ("database 5 rows, 1 client add", "6 rows", "declares only 5"),
        ("engine btree", "9 keys", "a setting such as"),
        ("engine btree", "reads 60%, scans 60%", "more than 100%"),
        ("transfers 2 shards, 1 client", "across 3", "cannot exceed"),
        ("transfers 1 client, escrow", "across 2", "cannot be combined"),
    ] {
        let parsed = parse(LABS, &format!("{cluster}\nat 1s change-workload {change}\n"));
        assert!(parsed.diagnostics[0].message.contains(error), "{cluster}: {change}");
    }
}
