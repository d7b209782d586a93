//! Read cost and staleness metrics, on runs small enough to verify by hand.
//!
//! `get x by MODE` selects how Raft serves a read: under the leader's `lease`, by ReadIndex
//! (`index`), through the `log`, on any replica after asking the leader for a read index
//! (`follower`), or from any replica's `local` state without a check. Metrics are integers in
//! millionths, so `METRIC_SCALE` stands for 1. `compute(n)` simulates about `n` events and returns
//! true at the end of the run.

use super::METRIC_SCALE;
use shardlab::LABS;
use shardlab::session::{Session, Time};

fn run_to_end(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    assert_eq!(session.diagnostics(), [], "{text}");
    while !session.compute(1_000) {}
    session
}

/// A metric in millionths of its unit (microseconds for durations), or -1 if it is absent.
fn metric_value(session: &Session, name: &str) -> i64 {
    let metrics = session.final_metrics();
    metrics.iter().find(|metric| metric.name == name).map_or(-1, |metric| metric.value)
}

/// Three equidistant nodes and a client that knows the leader.
const BASELINE: &str = "seed 4\nend 3s\nnetwork latency 1ms\nraft 3 nodes, lease 100ms\n\
                     at 1s transfer leader to n1\nat 1500ms c1: put x 1\n";

/// What some further statements add to the baseline.
struct MarginalCost {
    /// In millionths.
    extra_messages: i64,
    /// The number of extra operations.
    reads: i64,
    /// The reported `messages-per-read`, in millionths.
    per_read: i64,
}

/// Runs the baseline with and without `lines`.
fn marginal_cost(lines: &str) -> MarginalCost {
    let (baseline, with_reads) = (run_to_end(BASELINE), run_to_end(&[BASELINE, lines].concat()));
    let extra_messages =
        metric_value(&with_reads, "messages") - metric_value(&baseline, "messages");
    let reads = metric_value(&with_reads, "operations") - metric_value(&baseline, "operations");
    let per_read = metric_value(&with_reads, "messages-per-read");
    MarginalCost { extra_messages, reads: reads / METRIC_SCALE, per_read }
}

#[test]
fn read_cost_equals_added_messages() {
    for (mode, messages) in [
        // Request and reply.
        ("lease", 2),
        // Plus a heartbeat and its reply for each of two followers.
        ("index", 6),
        // Instead of heartbeats: an append, its reply and a commit notice per follower.
        ("log", 8),
    ] {
        let MarginalCost { extra_messages, reads, per_read } =
            marginal_cost(&format!("at 2s c1: get x by {mode}\n"));
        assert_eq!(
            (extra_messages, reads, per_read),
            (messages * METRIC_SCALE, 1, messages * METRIC_SCALE),
            "{mode}"
        );
    }
}

#[test]
fn shared_heartbeat_round_is_charged_once() {
    // Eight clients read 0.1 ms apart, once per millisecond.
    let requests = (0..40).map(|index| {
        let (client, time) = (index % 8 + 1, 2_000 + index / 8);
        format!("at {time}.{}ms c{client}: get x by index\n", index % 8)
    });
    let MarginalCost { extra_messages, reads, per_read } =
        marginal_cost(&requests.collect::<String>());
    assert_eq!(reads, 40);
    // A lone ReadIndex read costs six messages. Sharing heartbeat rounds lowers the mean, even
    // though new clients spend extra messages on finding the leader.
    assert!(per_read < 6 * METRIC_SCALE, "{per_read}");
    assert_eq!(extra_messages / reads, per_read);
}

#[test]
fn follower_read_includes_read_index_messages() {
    let requests: String = (0..20)
        .map(|index| format!("at {}ms c1: get x by follower\n", 2_000 + 20 * index))
        .collect();
    let MarginalCost { extra_messages, reads, per_read } = marginal_cost(&requests);
    // Six messages if the leader serves the read, eight if a follower does.
    assert!((6 * METRIC_SCALE..8 * METRIC_SCALE).contains(&per_read), "{per_read}");
    assert_eq!(extra_messages / reads, per_read);
}

#[test]
fn concurrent_writes_are_not_charged_to_reads() {
    let requests: String = (0..20)
        .map(|index| {
            format!("at {0}ms c1: get x by lease\nat {0}ms c2: put y {index}\n", 2_000 + 20 * index)
        })
        .collect();
    let MarginalCost { extra_messages, per_read, .. } = marginal_cost(&requests);
    assert_eq!(per_read, 2 * METRIC_SCALE);
    // Each of the 20 writes costs eight messages, like a read through the log.
    assert!(extra_messages > 20 * 8 * METRIC_SCALE);
    // The metric is absent without reads.
    assert_eq!(metric_value(&run_to_end(BASELINE), "messages-per-read"), -1);
}

#[test]
fn staleness_counts_from_first_overwrite() {
    let reads: String =
        (2..10).map(|client| format!("at 2500ms c{client}: get x by local\n")).collect();
    let text = format!(
        "{BASELINE}at 1600ms partition n3 | n1 n2\nat 1700ms c1: put x 2\nat 2s c1: put x 3\n{reads}"
    );
    let session = run_to_end(&text);
    let events = session.events(0, session.event_count());
    let response_times = |description: &str| -> Vec<Time> {
        let responses = events.iter().filter(|event| event.kind == "completed");
        responses.filter(|event| event.text == description).map(|event| event.at).collect()
    };
    let stale_reads = response_times("x = 1").len();
    assert!(
        stale_reads > 0 && stale_reads < 8,
        "{stale_reads} of 8 reads went to the partitioned node"
    );
    // Staleness starts when the first overwrite is acknowledged. Write 0 is that of `BASELINE`.
    let overwritten_at =
        response_times("wrote x").get(1).copied().expect("overwrite should be acknowledged");
    let age_micros = 2_500_000 - overwritten_at.0 as i64;
    let max_staleness = metric_value(&session, "staleness-max");
    // The tolerance of 1/30 covers the histogram's 3% error.
    assert!(
        (max_staleness - age_micros).abs() * 30 < age_micros,
        "staleness {max_staleness}, expected {age_micros}"
    );
    assert_eq!(metric_value(&session, "stale-reads"), stale_reads as i64 * METRIC_SCALE);
    // The mean includes the fresh reads.
    let mean = metric_value(&session, "staleness");
    assert!((mean - age_micros * stale_reads as i64 / 8).abs() <= 1, "{mean}");
    assert_eq!(
        metric_value(&session, "staleness-p50"),
        if stale_reads > 4 { max_staleness } else { 0 }
    );
    assert_eq!(metric_value(&session, "staleness-p99"), max_staleness);
}

#[test]
fn reading_deleted_key_is_stale() {
    let reads: String =
        (2..10).map(|client| format!("at 2500ms c{client}: get x by local\n")).collect();
    let text = format!("{BASELINE}at 1600ms partition n3 | n1 n2\nat 1700ms c1: delete x\n{reads}");
    let session = run_to_end(&text);
    assert!(metric_value(&session, "stale-reads") > 0);
    let max_staleness = metric_value(&session, "staleness-max");
    // About 800 ms pass between the delete and the reads.
    assert!((770_000..820_000).contains(&max_staleness), "{max_staleness}");
}

#[test]
fn read_latency_excludes_writes() {
    let requests: String = (0..20)
        .map(|index| {
            format!("at {0}ms c1: get x by lease\nat {0}ms c2: put y {index}\n", 2_000 + 20 * index)
        })
        .collect();
    let session = run_to_end(&[BASELINE, &requests].concat());
    // One round trip, within the histogram's 3% error.
    let read_latency_micros = metric_value(&session, "read-p999");
    assert!((1_930..=2_060).contains(&read_latency_micros), "{read_latency_micros}");
    assert_eq!(metric_value(&session, "read-p50"), read_latency_micros);
    // `p999` also covers the writes, which take two round trips.
    assert!(metric_value(&session, "p999") > 3_900);
}

#[test]
fn fresh_reads_have_zero_staleness() {
    let requests: String = (0..20)
        .map(|index| {
            format!("at {0}ms c1: put x {index}\nat {0}ms c2: get x by index\n", 2_000 + 20 * index)
        })
        .collect();
    let session = run_to_end(&[BASELINE, &requests].concat());
    assert_eq!(
        (metric_value(&session, "staleness-max"), metric_value(&session, "stale-reads")),
        (0, 0)
    );
}

/// Covers two edge cases: after a heal, a follower hears the leader before it has caught up; and a
/// partitioned leader takes a while to step down.
#[test]
fn bounded_staleness_holds_under_partitions() {
    let mut runs_with_stale_reads = 0;
    for seed in 1..=20 {
        let text = format!(
            "seed {seed}\nend 5s\nnetwork latency 2ms..6ms\ndisk sync 4ms\n\
             raft 3 nodes, reads within 300ms\nat 500ms transfer leader to n1\n\
             at 1s traffic c: 800/s, 80% get 20% put, keys uniform of 20, 6 clients\n\
             at 1500ms partition n1 | n2 n3\nat 2500ms heal\nat 3s partition n3 | n1 n2\nat 4s heal\n"
        );
        let session = run_to_end(&text);
        let max_staleness = metric_value(&session, "staleness-max");
        // The bound of 300 ms, plus the histogram's 3% error.
        assert!(max_staleness <= 310_000, "{max_staleness} with seed {seed}");
        runs_with_stale_reads += i64::from(max_staleness > 0);
    }
    assert!(runs_with_stale_reads > 10, "{runs_with_stale_reads}");
}

#[test]
fn absent_read_concurrent_with_delete_is_fresh() {
    let stores = ["raft 3 nodes", "ring 3 nodes, 3 copies", "quorum 3 nodes, 3 replicas"];
    for store in stores {
        let text = format!(
            "seed 1\nend 3s\nnetwork latency 1ms\n{store}\nat 500ms c1: put x one\n\
             at 1s c1: delete x\nevery 1ms from 1s until 1010ms c2: get x\n\
             expect linearizable\nexpect fresh\nexpect stale-reads = 0"
        );
        let session = run_to_end(&text);
        assert!(session.verdicts().iter().all(|verdict| verdict.holds == Some(true)), "{store}");
        assert_eq!(metric_value(&session, "stale-reads"), 0, "{store}");
    }
}

/// In a scenario, `null` usually denotes an absent value, but `append` treats it as a string.
#[test]
fn appending_the_word_null_stays_linearizable() {
    for lines in [
        "at 1s c1: append z a\nat 1200ms c1: append z null\nat 1400ms c1: get z",
        "at 1s c1: append z null\nat 1200ms c1: get z\nat 1400ms c1: cas z null 8",
        "at 1s c1: put z null\nat 1200ms c1: append z null\nat 1400ms c2: get z",
        "at 1s c1: append z null and put y 1\nat 1200ms c1: get z",
    ] {
        let session =
            run_to_end(&format!("seed 1\nend 3s\nraft 3 nodes\n{lines}\nexpect linearizable"));
        let verdict = &session.verdicts()[0];
        assert_eq!(verdict.holds, Some(true), "{lines}: {}", verdict.reason);
    }
}

#[test]
fn an_unchecked_read_leaves_a_bound_on_stale_reads_untested() {
    // The delayed write arrives after the checker has pruned its record.
    let session = run_to_end(
        "raft 1 nodes\nend 210s\nat 1s c1: put x 1\nat 2s c2: get x\nat 3s c2: put x 2\n\
         at 3000010us delay c2 -> n1 by 200s\nat 3000020us crash c2\n\
         every 10s from 5s c1: get x\nexpect stale-reads = 0\n",
    );
    let verdict = session.verdicts().remove(0);
    assert!(verdict.is_untested() && verdict.reason.contains("Not checked: 1 read"), "{verdict:?}");
}
