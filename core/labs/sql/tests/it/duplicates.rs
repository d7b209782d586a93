//! Duplicates and delays each message of commits, prepared transactions, DDL and resharding.
//!
//! A late message does harm when its receiver mistakes it for part of a later operation. Every
//! script here therefore performs an operation at 0.3 s, and another of the same kind at 1.3 s that
//! reuses its rows and names. The delays make each message of the first operation arrive during
//! that operation, during the second one, and after both have been garbage collected.
//!
//! No message is lost, so the clients must see exactly the results of the undisturbed run.

use crate::LABS;
use crate::cluster::client_results;
use crate::job_support::{
    JobKind, last_statement, listed_jobs, test_each_job_kind, unfinished_jobs,
};
use shardlab_base::{MessageClass, Time};
use shardlab_runtime::session::{EventCategory, EventView, Session};
use shardlab_testkit::{assert_holds, events, run_headless, scale, violations};

/// A cluster, and the faults that are tried on each of its messages.
struct Setting {
    cluster: &'static str,
    faults: &'static [Fault],
    delays_ms: &'static [u64],
    /// The default tier samples the combinations with this step.
    quick_step: usize,
    /// The default tier also duplicates every request to the controller, with each of these delays.
    quick_control_delays_ms: &'static [u64],
}

/// Replication multiplies the messages, so it gets fewer faults. It adds a real controller
/// failover.
const SETTINGS: [Setting; 2] = [
    Setting {
        cluster: "sql 3 shards, 2 gateways",
        faults: &[
            Fault::Delay,
            Fault::Duplicate,
            Fault::DuplicateAndRestart("gateway"),
            Fault::DuplicateAndRestart("controller1"),
        ],
        delays_ms: &[4, 40, 992, 1_003, 1_015, 1_200, 2_500],
        quick_step: 97,
        quick_control_delays_ms: &[40, 1_015],
    },
    Setting {
        cluster: "sql 3 shards, 3 machines, 3 replicas, 2 gateways",
        faults: &[Fault::DuplicateAndRestart("controller1")],
        delays_ms: &[40, 1_015, 2_500],
        quick_step: 97,
        quick_control_delays_ms: &[],
    },
];

/// `ann` is connected to `gateway`, and `bob` to `gateway2`. Nodes receive a message at the moment
/// of its arrival, so the trace shows exactly which messages are in flight.
const SETUP: &str = r#"network latency 1ms, bandwidth 10MB/s
node message 0us, entry 0us
at 50ms ann: run "create table t (id int primary key, v int) shard by range (id) at (3, 5)"
at 50ms ann: run "create sequence s; insert into t select i, 100 from generate_series(1, 6) i"
at 200ms bob: run "select 1"
"#;

/// The update waits for any lock that is left, and the DDL for any transaction on the table.
const CHECKS: &str = r#"at 3300ms eve: run "update t set v = v; alter table t add column last int; select v from t order by id"
at 3750ms ops: run "show jobs"
end 3800ms
expect atomic-commits
expect correct-results
expect cleaned-up
"#;

/// The slowest operation is a replicated split, whose new group must first elect a leader.
const FIRST_OPERATION: std::ops::Range<Time> = Time(300_000)..Time(699_000);

/// A message of the undisturbed run.
struct SentMessage {
    seq: u32,
    at: Time,
    /// Selects the message just after it was sent, as in `gateway -> n1 2`.
    selector: String,
    is_control_request: bool,
}

#[derive(Clone, Copy)]
enum Fault {
    /// The only copy is late, so its sender retransmits.
    Delay,
    /// A second copy is late.
    Duplicate,
    /// A second copy is late, and this node restarts between the two operations.
    DuplicateAndRestart(&'static str),
}

impl Fault {
    fn statements(self, message: &SentMessage, delay_ms: u64) -> String {
        let (at, selector) = (message.at.0 + 1, &message.selector);
        let delay = format!("at {at}us delay {selector} by {delay_ms}ms\n");
        let duplicate = format!("at {at}us duplicate {selector}\n{delay}");
        match self {
            Self::Delay => delay,
            Self::Duplicate => duplicate,
            Self::DuplicateAndRestart(node) => {
                format!("{duplicate}at 700ms crash {node}\nat 710ms restart {node}\n")
            }
        }
    }
}

/// The messages of the first operation. Of the periodic ones, only the gateways' reports are kept.
fn messages_of_first_operation(trace: &[EventView]) -> Vec<SentMessage> {
    let deliveries = trace.iter().filter(|event| event.category == EventCategory::Delivered);
    let transfers: Vec<(&EventView, &EventView)> =
        deliveries.filter_map(|arrival| Some((&trace[arrival.cause? as usize], arrival))).collect();
    let mut messages = Vec::new();
    for (index, (send, arrival)) in transfers.iter().enumerate() {
        let is_periodic = send.category == EventCategory::Sent(MessageClass::Heartbeat)
            && !send.text.contains("gateway heartbeat");
        if !FIRST_OPERATION.contains(&send.at) || is_periodic || send.node == arrival.node {
            continue;
        }
        let ahead_on_link = transfers[..index].iter().filter(|(other_send, other_arrival)| {
            (other_send.node, other_arrival.node) == (send.node, arrival.node)
                && other_arrival.at > send.at
        });
        let position = ahead_on_link.count() + 1;
        let selector = format!("{} -> {} {position}", send.node_name, arrival.node_name);
        let is_control_request = selector.starts_with("gateway -> controller")
            && send.category == EventCategory::Sent(MessageClass::Control);
        messages.push(SentMessage { seq: send.seq, at: send.at, selector, is_control_request });
    }
    messages
}

fn results(session: &Session) -> [Vec<String>; 3] {
    ["ann", "bob", "eve"].map(|client| client_results(session, client))
}

/// Describes how a disturbed run differs from the undisturbed one.
fn problems(session: &Session, message: &SentMessage, expected: &[Vec<String>; 3]) -> Vec<String> {
    let mut problems = violations(session);
    problems.extend(unfinished_jobs(session));
    // A selector that missed its message would make the test pass vacuously.
    let following = session.events(message.seq, 200);
    let delay = following.iter().find(|event| event.kind == "delayed");
    if delay.and_then(|event| event.cause) != Some(message.seq) {
        problems.push("the message was not delayed".into());
    }
    if results(session) != *expected {
        problems.push(format!("the results are {:?}", results(session)));
    }
    problems
}

/// A message, and the scenario statements that inject a fault into its delivery.
struct FaultCase<'m> {
    message: &'m SentMessage,
    faults: String,
}

/// The faults to try at the current test scale, as scenario statements.
fn sample_faults<'m>(setting: &Setting, messages: &'m [SentMessage]) -> Vec<FaultCase<'m>> {
    let (mut all, mut control) = (Vec::new(), Vec::new());
    for message in messages {
        let with_delay = |fault: Fault| {
            move |delay: &u64| FaultCase { message, faults: fault.statements(message, *delay) }
        };
        for fault in setting.faults {
            all.extend(setting.delays_ms.iter().map(with_delay(*fault)));
        }
        if message.is_control_request {
            control
                .extend(setting.quick_control_delays_ms.iter().map(with_delay(Fault::Duplicate)));
        }
    }
    match scale::step(setting.quick_step, /* full */ 11) {
        1 => all,
        step => all.into_iter().step_by(step).chain(control).collect(),
    }
}

/// `final_values` lists the column `v` after the script.
fn disturb_every_message(script: &str, final_values: &str) {
    disturb_after_check(script, final_values, |_| {});
}

/// `check` verifies that the script does what it should in the undisturbed run.
fn disturb_after_check(script: &str, final_values: &str, check: impl Fn(&Session)) {
    let script: Vec<&str> = script.lines().map(str::trim).collect();
    for setting in &SETTINGS {
        let base = format!("{}\n{SETUP}{}\n{CHECKS}", setting.cluster, script.join("\n"));
        let undisturbed = run_headless(LABS, &base);
        assert_holds(&undisturbed);
        check(&undisturbed);
        let expected = results(&undisturbed);
        assert_eq!(expected[2], ["UPDATE 6", "ALTER TABLE", final_values], "{base}");

        let messages = messages_of_first_operation(&events(&undisturbed));
        assert!(messages.len() > 15, "too few messages in\n{base}");
        let sample = sample_faults(setting, &messages);
        println!("{} faults on {} messages", sample.len(), messages.len());
        let failures = scale::par_map(&sample, |FaultCase { message, faults }| {
            let session = run_headless(LABS, &format!("{base}{faults}"));
            let problems = problems(&session, message, &expected);
            (!problems.is_empty()).then(|| format!("{faults}{problems:#?}\n"))
        });
        let failures: String = failures.into_iter().flatten().collect();
        assert!(failures.is_empty(), "{base}should give {expected:?}, but with\n{failures}");
    }
}

fn transfer(amount: u32, to: u32) -> String {
    format!(
        "update t set v = v - {amount} where id = 1; update t set v = v + {amount} where id = {to}"
    )
}

#[test]
fn one_phase_commit() {
    let script = format!(
        r#"at 300ms ann: run "update t set v = v + 1 where id = 2; begin; {}; commit"
        at 1300ms bob: run "update t set v = v * 2 where id = 2; begin; {}"
        at 1700ms bob: run "rollback""#,
        transfer(7, 2),
        transfer(50, 2)
    );
    disturb_every_message(&script, "93, 216, 100, 100, 100, 100");
}

#[test]
fn two_phase_commit() {
    let script = format!(
        r#"at 300ms ann: run "begin; {}; commit"
        at 1300ms bob: run "begin; {}; commit; begin; {}"
        at 1700ms bob: run "rollback""#,
        transfer(7, 3),
        transfer(20, 3),
        transfer(50, 3)
    );
    disturb_every_message(&script, "73, 100, 127, 100, 100, 100");
}

#[test]
fn serializable_commit_and_savepoint() {
    let begin = "begin isolation level serializable";
    let script = format!(
        r#"at 300ms ann: run "{begin}; savepoint a; {}; rollback to a; {}; commit"
        at 1300ms bob: run "{begin}; {}"
        at 1700ms bob: run "commit""#,
        transfer(50, 5),
        transfer(7, 3),
        transfer(20, 5)
    );
    disturb_every_message(&script, "73, 100, 107, 100, 120, 100");
}

#[test]
fn prepared_transactions_with_one_name() {
    for (first, second, final_values) in [
        ("commit", "rollback", "93, 100, 107, 100, 100, 100"),
        ("rollback", "commit", "50, 100, 150, 100, 100, 100"),
    ] {
        // Ann's first decision fails, because nothing is prepared yet.
        let script = format!(
            r#"at 300ms ann: run "{first} prepared 'x'"
            at 300ms ann: run "begin; {}; prepare transaction 'x'; {first} prepared 'x'"
            at 1300ms bob: run "begin; {}; prepare transaction 'x'"
            at 1700ms bob: run "{second} prepared 'x'""#,
            transfer(7, 3),
            transfer(50, 3)
        );
        disturb_every_message(&script, final_values);
    }
}

#[test]
fn ddl_with_reused_names() {
    disturb_every_message(
        r#"at 300ms ann: run "create table u (id serial, n int); insert into u (n) values (1); drop table u"
        at 1300ms bob: run "create table u (id serial, n int); create index i on u (n) global"
        at 1700ms bob: run "insert into u (n) values (2); update t set v = (select id * 10 + n from u where n = 2) where id = 1""#,
        "12, 100, 100, 100, 100, 100",
    );
}

#[test]
fn sequences() {
    disturb_every_message(
        r#"at 300ms ann: run "select nextval('s'); select setval('s', 10); select nextval('s')"
        at 1300ms bob: run "select nextval('s'); select nextval('s')"
        at 3000ms bob: run "update t set v = nextval('s') where id = 1""#,
        "14, 100, 100, 100, 100, 100",
    );
}

#[test]
fn resharding_and_cancellation() {
    // The cancellation fails, because nothing is in progress yet.
    let script = format!(
        r#"at 300ms ann: run "alter cluster cancel resharding"
        at 300ms ann: run "alter table t shard by hash (id)"
        at 1300ms bob: run "alter cluster add shard; {}""#,
        transfer(7, 3)
    );
    disturb_every_message(&script, "93, 100, 107, 100, 100, 100");
}

/// The shard returns to its first group, which is where the late messages were sent.
#[test]
fn shard_moves() {
    let script = format!(
        r#"at 300ms move s0 to g3
        at 300ms ann: run "begin; {}; commit"
        at 1300ms move s0 to g1
        at 1300ms bob: run "begin; {}; commit""#,
        transfer(7, 3),
        transfer(20, 3)
    );
    disturb_every_message(&script, "73, 100, 127, 100, 100, 100");
}

fn disturb_job(kind: &JobKind) {
    const SETUP_JOBS: usize = 3;
    let JobKind { sequel, probe, .. } = kind;
    let script = format!(
        r#"{}at 1300ms bob: run "{sequel}"
        at 3200ms bob: run "update j set n = n; select id, u, p, n from j order by id; {probe}""#,
        kind.script()
    );
    let mut expected_states = vec![kind.final_state];
    // The final checks run one more job.
    expected_states.extend(vec!["succeeded"; sequel.split(';').count() + 1]);
    disturb_after_check(&script, "100, 100, 100, 100, 100, 100", |session| {
        let jobs = listed_jobs(session).into_iter().skip(SETUP_JOBS);
        let states: Vec<String> = jobs.map(|job| job.state).collect();
        assert_eq!(states, expected_states, "{}", session.text());
        let ended_at = last_statement(session, "ann").at;
        assert!(FIRST_OPERATION.contains(&ended_at), "ends at {ended_at:?}:\n{}", session.text());
    });
}

test_each_job_kind!(disturb_job);
