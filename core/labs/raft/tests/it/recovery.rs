//! How quickly a group recovers from a crash.

use shardlab_testkit::{events, run};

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
