//! How quickly a group recovers from a crash.

use shardlab_testkit::{assert_holds, events, run};

use crate::LABS;

fn failover_millis(seed: u32) -> u64 {
    let scenario = format!(
        "seed {seed}\nraft 3 nodes, election 1s..2s, heartbeat 100ms\nat 5s crash leader\nend 12s"
    );
    let events = events(&run(LABS, &scenario));
    let elected = events.iter().rfind(|event| event.text.contains("becomes leader"));
    elected.expect("a leader should be elected").at.0 / 1_000 - 5_000
}

/// The shorter of two independent timeouts has a median of 1,293 ms, counted from a heartbeat about
/// 50 ms before the crash. For timeouts that lost the previous election, the median is 1,500 ms.
#[test]
fn failover_time_is_independent_of_previous_election() {
    let mut times: Vec<u64> = (1..=101).map(failover_millis).collect();
    times.sort_unstable();
    assert!((1_150..1_350).contains(&times[50]), "{times:?}");
}

/// n3 restarts at 3 s and needs a snapshot, and the leader compacts during the transfer.
/// `replicated` holds only if n3 catches up within about five seconds.
fn assert_catches_up(network: &str, snapshot_kb: u32, writes_per_second: u32) {
    let scenario = format!(
        "{network}\nraft 3 nodes\nload {snapshot_kb} keys, values 1kB\nat 10ms crash n3\n\
         at 1s traffic c: {writes_per_second}/s, 100% put, keys uniform of 20, values 1kB, 40 clients\n\
         at 2900ms snapshot leader\nat 3s restart n3\nat 3300ms snapshot leader\n\
         at 8s stop-traffic c\nend 8300ms\n\
         expect replicated\nexpect installed = 1\nexpect elections = 1\nexpect agreement"
    );
    assert_holds(&run(LABS, &scenario));
}

/// At one chunk per round trip, this snapshot would take ten seconds.
#[test]
fn distant_follower_catches_up_under_load() {
    assert_catches_up("network latency 20ms", 8_000, 200);
}

#[test]
fn snapshot_chunks_do_not_starve_heartbeats() {
    assert_catches_up("node nic 1MB/s", 2_000, 20);
}
