//! Crashes each role at each message of a commit, a shard move and each kind of schema job.

use crate::LABS;
use crate::cluster::client_results;
use crate::job_support::{
    JobKind, job_reports, job_state, last_statement, test_each_job_kind, unfinished_jobs,
};
use shardlab_base::{MessageClass, Time};
use shardlab_runtime::session::{EventCategory, EventView};
use shardlab_testkit::{assert_holds, events, run_headless, scale, violations};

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

/// The times just after each message is sent or delivered, from `START` until `end`.
fn crash_points(all: &[EventView], end: Time) -> Vec<u64> {
    let window = all.iter().filter(|event| (START..=end).contains(&event.at));
    let is_protocol_message = |category| matches!(category, EventCategory::Sent(class) if class != MessageClass::Heartbeat);
    let messages = window.filter(|event| match (event.category, event.cause) {
        (EventCategory::Delivered, Some(sent)) => is_protocol_message(all[sent as usize].category),
        (category, _) => is_protocol_message(category),
    });
    let mut times: Vec<u64> = messages.map(|event| event.at.0 + 1).collect();
    times.dedup();
    times
}

/// Extends the scenario with each crash that the current test scale tries.
fn with_crashes(base: &str, times: &[u64]) -> Vec<String> {
    assert!(times.len() > 10, "too few crash points in\n{base}");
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
    let sample: Vec<String> = scenarios.into_iter().step_by(scale::step(97, 11)).collect();
    println!("{} crashes at {} points", sample.len(), times.len());
    sample
}

/// The operation lasts until the last event whose text contains `last_event`.
fn crash_everywhere(operation: &str, last_event: &str) {
    let base = format!("{SETUP}{operation}\n{CHECKS}");
    let session = run_headless(LABS, &base);
    assert_holds(&session);
    let all = events(&session);
    let last =
        all.iter().rfind(|event| event.at < Time(4_000_000) && event.text.contains(last_event));
    let last = last.unwrap_or_else(|| panic!("the operation should finish in\n{base}"));
    let sample = with_crashes(&base, &crash_points(&all, last.at));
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

/// A job that has been registered must end as it does without the crash. Only a crash of its
/// gateway before that may lose the statement, which must then have no effect.
fn crash_job_everywhere(kind: &JobKind) {
    const JOB: u32 = 3;
    /// The shards apply the last step after the client has its reply.
    const APPLY_TIME_US: u64 = 10_000;
    let base = format!(
        r#"{SETUP}{}at 4400ms ops: run "show jobs; update j set n = n; select * from j order by id; select count(*) from j where id > 3"
at 4700ms probe: run "{}"
{CHECKS}expect result(ops) = 21
expect correct-results
expect cleaned-up
"#,
        kind.script(),
        kind.probe
    );
    let undisturbed = run_headless(LABS, &base);
    assert_holds(&undisturbed);
    assert_eq!(job_state(&undisturbed, JOB).as_deref(), Some(kind.final_state), "{base}");
    let with_job = client_results(&undisturbed, "probe");
    let without_job =
        client_results(&run_headless(LABS, &base.replace(&kind.start(), "")), "probe");
    assert_eq!(with_job != without_job, kind.final_state == "succeeded", "{with_job:?}\n{base}");

    let registered_at = job_reports(&undisturbed, JOB)[0].at;
    let end = Time(last_statement(&undisturbed, "ann").at.0 + APPLY_TIME_US);
    let times = crash_points(&events(&undisturbed), end);
    let early_times = times.iter().filter(|time| **time <= registered_at.0);
    let early_crashes: Vec<String> =
        early_times.map(|time| format!("at {time}us crash gateway\n")).collect();
    scale::par_map(&with_crashes(&base, &times), |scenario| {
        let session = run_headless(LABS, scenario);
        let problems = [violations(&session), unfinished_jobs(&session)].concat();
        assert!(problems.is_empty(), "{problems:#?}\n{scenario}");
        let probed = client_results(&session, "probe");
        if let Some(state) = job_state(&session, JOB) {
            assert_holds(&session);
            assert_eq!(state, kind.final_state, "{scenario}");
            assert_eq!(probed, with_job, "{scenario}");
        } else {
            let is_early = early_crashes.iter().any(|crash| scenario.contains(crash));
            assert!(is_early, "the job was lost in\n{scenario}");
            assert_eq!(probed, without_job, "{scenario}");
        }
    });
}

test_each_job_kind!(crash_job_everywhere);
