//! Guarantees of the replicated store as its clients observe them.
//!
//! In the scenarios, `agreement` stands for all of Raft's safety invariants. The metric `idle` is
//! the time since the last commit, `truncated` counts log truncations, and `log` is the peak log
//! length in entries.
//!
//! A client retries after `timeout` and gives up after `deadline`. A `nemesis` line injects random
//! faults: `one-way` is an asymmetric partition, and `lose`, `duplicate` and `reorder` affect
//! messages.
//!
//! `c1` and `c2` are clients, and `keys uniform of 3` picks uniformly among three keys.
//! `expect always` must hold throughout the run. `run_strict` fails on scenario warnings too.

use shardlab_runtime::session::Session;
use shardlab_testkit::{assert_holds, metric, run_strict};

use crate::LABS;

fn run_and_check(text: &str) -> Session {
    let session = run_strict(LABS, text);
    assert_holds(&session);
    session
}

const WORKLOAD_MIX: &str = "50% get 20% put 15% cas 15% append, keys uniform of 3";

#[test]
fn minority_write_completes_after_heal() {
    let session = run_and_check(
        "seed 1\nnetwork latency 1ms..3ms\nraft 5 nodes, no check-quorum, timeout 4s, deadline 20s\n\
         at 1s transfer leader to n1\nat 1900ms c1: put x before\nat 2s partition n1 n2 | n3 n4 n5\n\
         at 2010ms c1: put x minority\nat 5s heal\nat 12s c2: get x\nend 30s\nexpect linearizable\n\
         expect agreement\nexpect failed = 0\nexpect truncated >= 1\n",
    );
    let reply_times_micros = session
        .events(0, session.event_count())
        .into_iter()
        .filter(|event| event.node_name == "c1" && event.kind == "completed")
        .map(|event| event.at.0)
        .collect::<Vec<_>>();
    assert_eq!(reply_times_micros.len(), 2);
    assert!(
        reply_times_micros[0] < 2_000_000 && reply_times_micros[1] > 5_000_000,
        "{reply_times_micros:?}"
    );
}

#[test]
fn full_restart_applies_each_command_once() {
    run_and_check(
        "seed 2\nnetwork latency 1ms..3ms\nraft 3 nodes\nevery 20ms from 1s until 3s c1: append x a\n\
         at 4s crash n1 n2 n3\nat 5s restart n1 n2 n3\nat 7s c2: get x\n\
         at 8s crash n1 n2 n3\nat 9s restart n1 n2 n3\nat 11s c2: get x\nend 12s\n\
         expect linearizable\nexpect agreement\nexpect failed = 0\n",
    );
}

#[test]
fn retried_append_applies_once_on_lossy_network() {
    let mut duplicate_commands = 0;
    for seed in 0..10 {
        let session = run_and_check(&format!(
            "seed {seed}\nnetwork latency 1ms..30ms, loss 15%, duplicate 10%, reorder 20%\n\
             raft 5 nodes, timeout 100ms, deadline 20s\n\
             traffic c: 60/s, 30% get 70% append, keys uniform of 1, 5 clients\n\
             at 15s stop-traffic c\nend 40s\nexpect linearizable\nexpect agreement\n"
        ));
        duplicate_commands += metric(&session, "deduplicated");
    }
    assert!(duplicate_commands > 0, "no command was ever sent twice");
}

#[test]
fn only_majority_makes_progress() {
    let session = run_and_check(
        "seed 3\nnetwork latency 1ms..3ms\nraft 5 nodes, timeout 30s, deadline 60s\n\
         at 1s transfer leader to n1\nat 2s partition n1 n2 c1 | n3 n4 n5 c2\nat 2s c1: put x here\n\
         every 100ms from 3s until 4s c2: put x there\nat 6s heal\nat 20s c2: get x\nend 70s\n\
         expect linearizable\nexpect agreement\n",
    );
    let reply_count = |client: &str, from_micros: u64, until_micros: u64| {
        let events = session.events(0, session.event_count()).into_iter();
        events
            .filter(|event| event.node_name == client && event.kind == "completed")
            .filter(|event| (from_micros..until_micros).contains(&event.at.0))
            .count()
    };
    assert_eq!(
        reply_count("c1", 2_000_000, 6_000_000),
        0,
        "the minority should not serve requests"
    );
    assert!(reply_count("c2", 3_000_000, 6_000_000) >= 1, "the majority should serve requests");
    assert_eq!(
        reply_count("c1", 6_000_000, 70_000_000),
        1,
        "the blocked write should complete after the partition heals"
    );
}

#[test]
fn linearizable_across_client_counts_and_faults() {
    for clients in [1, 5] {
        for fault_mask in 0..8 {
            let mut text = format!("seed {fault_mask}\nraft 5 nodes");
            for (bit, faults) in
                [(1, "crash"), (2, "partition one-way"), (4, "lose duplicate reorder")]
            {
                if fault_mask & bit != 0 {
                    let schedule = "every 300ms..1s, lasting 200ms..1500ms, from 1s, until 8s";
                    text = format!("{text}\nnemesis {faults}, {schedule}");
                }
            }
            for snapshots in ["no snapshots", "snapshot every 1kB"] {
                let text = text.replace("5 nodes", &format!("5 nodes, {snapshots}"));
                run_and_check(&format!(
                    "{text}\nnetwork latency 1ms..3ms\ntraffic c: 80/s, {WORKLOAD_MIX}, {clients} clients\n\
                     end 12s\nexpect linearizable\nexpect agreement\nexpect idle < 1s\n"
                ));
            }
        }
    }
    // High contention on seven nodes.
    run_and_check(&format!(
        "seed 9\nnetwork latency 1ms..3ms\nraft 7 nodes, snapshot every 1kB\n\
         traffic c: 300/s, {WORKLOAD_MIX}, 15 clients\nnemesis crash partition lose, until 8s\nend 12s\n\
         expect linearizable\nexpect agreement\n"
    ));
}

#[test]
fn sequential_writes_do_not_wait_for_heartbeat() {
    // `closed think 1ms` is a closed loop: the client sends 1 ms after each reply.
    let session = run_and_check(
        "seed 4\nnetwork latency 1ms..3ms\nraft 3 nodes, heartbeat 100ms, election 300ms..600ms\n\
         at 2s traffic c: 1 clients, 100% put, keys uniform of 10, closed think 1ms\nend 12s\n\
         expect agreement\nexpect p99 < 33ms\nexpect failed = 0\n",
    );
    assert!(metric(&session, "operations") > 1_000);
}

#[test]
fn closed_loop_continues_after_its_operation_expires_in_the_queue() {
    // The traffic's first operation waits behind three reads that all time out.
    run_and_check(
        "raft 3 nodes, timeout 100ms, deadline 250ms\n\
         at 1s crash n1\nat 1s crash n2\nat 1s crash n3\n\
         at 1100ms c1: get x\nat 1250ms c1: get y\nat 1260ms c1: get z\n\
         at 1270ms traffic c: closed, 1 client, 100% get, keys uniform of 10\n\
         at 2s restart n1\nat 2s restart n2\nend 4s\n\
         expect shed-operations = 1\nexpect operations > 100\n",
    );
}

#[test]
fn replaced_closed_loop_keeps_one_operation_pending() {
    // A read takes about 4 ms, and each surplus operation would add as much time in the queue.
    let traffic = "traffic c: closed, 1 client, 100% get, keys uniform of 10";
    run_and_check(&format!(
        "raft 3 nodes\nat 1s {traffic}\nat 1100ms {traffic}\nat 1200ms {traffic}\nend 2s\n\
         expect p50 < 6ms\nexpect operations > 200\n"
    ));
}

#[test]
fn log_and_snapshot_sizes_are_bounded() {
    let session = run_and_check(
        "seed 5\nnetwork latency 1ms..3ms\nraft 3 nodes, snapshot every 1kB\n\
         traffic c: 200/s, 100% put, keys uniform of 5, 5 clients\nend 20s\nexpect agreement\n\
         expect snapshots >= 100\nexpect always log <= 100\n",
    );
    assert!(metric(&session, "committed") > 3_000);
    let snapshot_bytes = session
        .events(0, session.event_count())
        .into_iter()
        .filter(|event| event.kind == "compacted")
        .filter_map(|event| {
            let (_, bytes) = event.text.strip_suffix(" B snapshot")?.rsplit_once(' ')?;
            bytes.parse::<u64>().ok()
        })
        .collect::<Vec<_>>();
    assert!(
        snapshot_bytes.len() >= 100 && snapshot_bytes.iter().all(|bytes| *bytes <= 600),
        "{snapshot_bytes:?}"
    );
}

#[test]
fn read_index_completes_on_slow_network() {
    run_and_check(
        "network latency 150ms\nraft 3 nodes, election 1s..2s, timeout 2s, deadline 8s\n\
         at 5s c1: put x 1\nat 7s c1: get x\nend 20s\nexpect failed = 0\n",
    );
}
