//! Crashes each role at each message of a commit, a shard move and a resharding.

use crate::LABS;
use shardlab_base::{MessageClass, Time};
use shardlab_runtime::session::EventCategory;
use shardlab_testkit::{assert_holds, events, run_headless, scale};

/// Shard `s0` is led by `n1`, `s1` by `n2` and `s2` by `n3`; each also follows the other two. `ann`
/// is connected to `gateway`, and `bob` to `gateway2`.
const SETUP: &str = r#"sql 3 shards, 3 machines, 3 replicas, 2 gateways, timeout 2s
at 50ms ann: run "create table t (id int primary key, v int) shard by range (id) at (3, 5)"
at 100ms ann: run "insert into t select i, 100 from generate_series(1, 6) i"
at 150ms bob: run "select 1"
"#;

/// The final statements lock and write every row, so they fail if anything is left blocked.
const CHECKS: &str = r#"at 4500ms eve: run "update t set v = v + 1; select sum(v) from t"
end 5s
expect atomic-commits
expect result(eve) = 606
"#;

const ROLES: [&str; 7] = ["gateway", "gateway2", "controller1", "controller2", "n1", "n2", "n3"];
const START: Time = Time(300_000);

fn transfer(to: u32) -> String {
    format!("update t set v = v - 7 where id = 1; update t set v = v + 7 where id = {to}")
}

/// The times just after each message is sent or delivered, from `START` until the last event whose
/// text contains `last_event`.
fn crash_points(scenario: &str, last_event: &str) -> Vec<u64> {
    let session = run_headless(LABS, scenario);
    assert_holds(&session);
    let all = events(&session);
    let window: Vec<_> =
        all.iter().filter(|event| (START..Time(4_000_000)).contains(&event.at)).collect();
    let last = window
        .iter()
        .rposition(|event| event.text.contains(last_event))
        .expect("the operation should finish");
    let is_protocol_message = |category| matches!(category, EventCategory::Sent(class) if class != MessageClass::Heartbeat);
    let messages = window[..=last].iter().filter(|event| match (event.category, event.cause) {
        (EventCategory::Delivered, Some(sent)) => is_protocol_message(all[sent as usize].category),
        (category, _) => is_protocol_message(category),
    });
    let mut times: Vec<u64> = messages.map(|event| event.at.0 + 1).collect();
    times.dedup();
    times
}

fn crash_everywhere(operation: &str, last_event: &str) {
    let base = format!("{SETUP}{operation}\n{CHECKS}");
    let times = crash_points(&base, last_event);
    assert!(times.len() > 10, "too few crash points");
    let mut scenarios = Vec::new();
    for (index, time) in times.iter().enumerate() {
        for role in ROLES {
            // The cluster must recover whether or not the node returns.
            let restart = if index % 2 == 0 {
                format!("at {}us restart {role}\n", time + 50_000)
            } else {
                String::new()
            };
            scenarios.push(format!("{base}at {time}us crash {role}\n{restart}"));
        }
    }
    let sample: Vec<String> = scenarios.into_iter().step_by(scale::step(97, 1)).collect();
    println!("{} crashes at {} points", sample.len(), times.len());
    scale::par_map(&sample, |scenario| assert_holds(&run_headless(LABS, scenario)));
}

#[test]
fn one_phase_commit() {
    crash_everywhere(&format!("at 300ms ann: run \"begin; {}; commit\"", transfer(2)), "COMMIT");
}

#[test]
fn two_phase_commit() {
    crash_everywhere(
        &format!("at 300ms ann: run \"begin; {}; commit\"", transfer(3)),
        "committed at",
    );
}

#[test]
fn serializable_commit() {
    let operation = format!(
        "at 250ms ann: run \"begin isolation level serializable; {}\"\nat 300ms ann: run \"commit\"",
        transfer(3)
    );
    crash_everywhere(&operation, "committed at");
}

/// The transaction's primary shard moves with its locks, intents and record.
#[test]
fn move_with_an_open_transaction() {
    let operation = format!(
        "at 250ms ann: run \"begin; {}\"\nat 300ms move s0 to g3\nat 700ms ann: run \"commit\"",
        transfer(3)
    );
    crash_everywhere(&operation, "deletes");
}

#[test]
fn shard_key_change_with_a_concurrent_transaction() {
    let operation = format!(
        "at 300ms ann: run \"alter table t shard by hash (id)\"\nat 305ms bob: run \"begin; {}; commit\"",
        transfer(3)
    );
    crash_everywhere(&operation, "committed at");
}
