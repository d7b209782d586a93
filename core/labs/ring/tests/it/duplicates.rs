//! A delayed duplicate of a message never undoes what happened after the original.

use shardlab_testkit::replay::late_duplicates;
use shardlab_testkit::{assert_holds, events, run_headless, run_strict, scale, violations};

use crate::LABS;

/// Statements that make the message in flight from `from` to `to` arrive again `delay` later.
fn replay(at: &str, from: &str, to: &str, delay: &str) -> String {
    format!("at {at} duplicate {from} -> {to}\nat {at} delay {from} -> {to} by {delay}")
}

#[test]
fn a_duplicate_put_does_not_overwrite_a_later_one() {
    let duplicate = replay("1001ms", "c1", "n1", "2s");
    for meanwhile in ["", "at 2s restart n1", "at 2.5s c1: put y 1"] {
        assert_holds(&run_strict(
            LABS,
            &format!(
                "ring 1 node\n\
                 network latency 5ms\n\
                 at 1s c1: put x 1\n\
                 {duplicate}\n\
                 at 1.5s c2: put x 2\n\
                 {meanwhile}\n\
                 at 4s c2: get x\n\
                 end 5s\n\
                 expect linearizable\n\
                 expect failed = 0"
            ),
        ));
    }
}

#[test]
fn duplicated_and_reordered_writes_take_effect_once() {
    for seed in 1..=6 {
        assert_holds(&run_headless(
            LABS,
            &format!(
                "seed {seed}\n\
                 ring 3 nodes, 2 replicas\n\
                 network latency 1ms..20ms, duplicate 30%, reorder 30%\n\
                 traffic c: 200/s, 50% get 50% put, keys uniform of 2, 4 clients\n\
                 end 2s\n\
                 expect linearizable"
            ),
        ));
    }
}

#[test]
fn a_reply_to_a_restarted_client_answers_no_new_operation() {
    assert_holds(&run_strict(
        LABS,
        "ring 1 node\n\
         network latency 10ms\n\
         at 100ms c2: put x 1\n\
         at 200ms c2: put y 2\n\
         at 1s c1: get x\n\
         at 1005ms restart c1\n\
         at 1006ms c1: get y\n\
         end 2s\n\
         expect linearizable",
    ));
}

#[test]
fn a_duplicate_request_does_not_repeat_a_topology_change() {
    let duplicate = replay("1051ms", "n3", "controller", "3s");
    let cases =
        [("leave n3", "join n3", "leaves = 1"), ("weight n3 3", "weight n3 1", "share(n3) < 45%")];
    for (change, reversal, expectation) in cases {
        assert_holds(&run_strict(
            LABS,
            &format!(
                "ring 3 nodes\n\
                 network latency 5ms\n\
                 load 300 keys \"k{{n}}\"\n\
                 at 1050ms {change}\n\
                 {duplicate}\n\
                 at 2.5s {reversal}\n\
                 end 6s\n\
                 expect {expectation}"
            ),
        ));
    }
}

#[test]
fn a_heartbeat_from_before_a_restart_does_not_take_the_node_out_of_service() {
    let duplicate = replay("1007ms", "n1", "controller", "2s");
    let scenario = format!(
        "ring 2 nodes, 2 replicas\nnetwork latency 5ms\n{duplicate}\nat 2s restart n1\nend 4s"
    );
    let trace = events(&run_strict(LABS, &scenario));
    let catch_ups = trace.iter().filter(|event| event.text == "recovered nodes have caught up");
    assert_eq!(catch_ups.count(), 1);
}

/// Each message of a write, a departure and a return arrives again after each later step.
#[test]
fn every_message_is_safe_to_duplicate_and_delay() {
    let scenario = "ring 3 nodes, 2 replicas\n\
                    network latency 2ms\n\
                    load 6 keys \"k{n}\"\n\
                    at 110ms c1: put k1 a\n\
                    at 150ms leave n3\n\
                    at 250ms c2: put k1 b\n\
                    at 350ms join n3\n\
                    at 450ms restart n1\n\
                    at 550ms c2: put k1 c\n\
                    at 900ms c1: get k1\n\
                    at 950ms c2: scan k 9\n\
                    end 1500ms\n\
                    expect linearizable\n\
                    expect available\n\
                    expect replicated\n\
                    expect leaves = 1\n\
                    expect joins = 1";
    let arrival_micros = [300_000, 355_000, 500_000, 800_000];
    let replays = late_duplicates(LABS, scenario, |_| true, &arrival_micros);
    for kind in ["put", "replicate", "batch", "offer", "request-task", "hello", "cluster-map"] {
        assert!(replays.iter().any(|replay| replay.kind == kind), "no `{kind}` was duplicated");
    }
    let failures = scale::par_map(&replays, |replay| {
        let session = run_headless(LABS, &replay.text);
        let problems = violations(&session);
        (!session.all_expectations_hold()).then(|| format!("{problems:?}\n{}", replay.text))
    });
    let failures: Vec<String> = failures.into_iter().flatten().collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
