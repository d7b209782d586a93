//! Cost of atomic commit across Raft groups. Uses simulated time, so results are deterministic.

use shardlab::LABS;
use shardlab::base::Duration;
use shardlab::base::number::pluralize;
use shardlab::labs::commit::view::cost::SPANNER_LATENCIES;
use shardlab::session::Session;
use shardlab_bench_report::{Measurement, Peer};

/// Costs with five participants: message delays until the client's reply, messages between groups,
/// and total consensus rounds.
///
/// A round trip takes two delays, or four if the receiver must first replicate a record. For
/// example, Percolator needs the client's round trip, two to the oracle, which answers under a
/// lease, and two replicated ones, for the prewrites and the primary's commit.
const EXPECTED_COSTS: [(&str, [f64; 3]); 4] = [
    ("two-phase", [8.0, 20.0, 11.0]),
    ("parallel", [6.0, 15.0, 5.0]),
    ("percolator", [14.0, 20.0, 6.0]),
    ("calvin", [6.0, 15.0, 1.0]),
];

/// The metrics `names` for sequential bank transfers that span `shards` shards. `environment` holds
/// network and disk statements, and `options` selects the protocol. Times are in seconds.
fn measure<const N: usize>(
    environment: &str,
    options: &str,
    shards: u32,
    names: [&str; N],
) -> [f64; N] {
    let to: Vec<String> = (2..=shards).map(|account| account.to_string()).collect();
    // Accounts are assigned to shards in rotation, and the bank has at least two shards. A
    // single-shard transfer therefore goes from account 1 to account 3.
    let to = if shards == 1 { "3".to_owned() } else { to.join(" ") };
    let bank =
        format!("transfers {} shards, 32 accounts = 100000, 3 replicas, {options}", shards.max(2));
    let load = format!("every 250ms from 1s until 26s pay 60 from 1 to {to}\nend 27s");
    let mut session = Session::open(LABS, &format!("{environment}\n{bank}\n{load}\n"));
    session.run_to_end();
    let (metrics, mut values) = (session.final_metrics(), [0.0; N]);
    for (value, name) in values.iter_mut().zip(names) {
        let found = metrics.iter().find(|metric| metric.name == name);
        // Metric values are fixed-point numbers in millionths.
        *value = found.expect("the lab measures this metric").value as f64 / 1e6;
    }
    values
}

pub(crate) fn run() {
    for (protocol, expected) in EXPECTED_COSTS {
        compare_with_theory(protocol, expected);
    }
    compare_with_spanner();
}

/// The costs do not depend on the machine, so a difference is a wrong answer.
fn compare_with_theory(protocol: &str, expected: [f64; 3]) {
    // `transfer-writes` counts forced log writes, each of which takes a consensus round.
    let names = ["latency", "transfer-messages", "replication-messages", "transfer-writes"];
    let [seconds, all_messages, replication_messages, rounds] =
        measure("network latency 10ms\ndisk sync 0ms", protocol, 5, names);
    // A message delay is 10 ms. The theory counts messages between groups, and not those that Raft
    // sends within a group. Both means are rounded to millionths, so their difference is inexact.
    let delays = (seconds * 100.0).round();
    let messages = ((all_messages - replication_messages) * 1e3).round() / 1e3;
    let found = [delays, messages, rounds];
    assert_eq!(found, expected, "the costs of {protocol}");
    for (cost, count) in
        ["Message delays", "Messages between groups", "Consensus rounds"].into_iter().zip(found)
    {
        Measurement::new(format!("{cost} of `{protocol}`"), count, "").report();
    }
}

/// The Spanner paper does not describe its network, so only the trends can be compared.
fn compare_with_spanner() {
    let spanner = Peer::baseline("Spanner, as published");
    let environment = "network latency longtail 1ms p99 10ms";
    // With `shard-coordinated`, a transfer's first shard acts as its coordinator.
    let options = "two-phase, shard-coordinated, commit-wait 2500us";
    for published in SPANNER_LATENCIES {
        let shards = published.participants;
        let report = |statistic: &str, our_seconds: f64, spanner_latency: Duration| {
            let name = format!("{statistic} latency, {}", pluralize(shards, "participant"));
            Measurement::new(name, our_seconds * 1e3, "ms")
                .against(&spanner, spanner_latency.0 as f64 / 1e3)
                .report();
        };
        let [mean, p99] = measure(environment, options, shards, ["latency", "p99"]);
        report("Mean", mean, published.mean);
        report("p99", p99, published.p99);
    }
}
