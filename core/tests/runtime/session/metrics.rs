//! Regression tests for metric definitions.
//!
//! In the scenarios, `place <strategy>` declares a placement analysis, which assigns keys to nodes
//! without simulating them; `ring`, `list`, `raft`, `shards` and `transfers` declare simulated
//! clusters. The `bounded` strategy is consistent hashing with bounded loads, `skeleton` is
//! hierarchical rendezvous hashing, and `layered` is multi-level partitioning. `load these` lists
//! one key per row. In a key pattern, `{n}` is the key's number, `{n6}` pads it to six digits, and
//! `{r}` is four random hex digits. `{time}` is a timestamp, and `{tenant}` a tenant's name.
//!
//! - `balance`: keys on the fullest node divided by the mean.
//! - `load-cv`: coefficient of variation of keys per node.
//! - `moved`, `expected-moved`: the actual and the theoretical share of keys that change owner.
//! - `fan-out`: mean number of nodes per range query.
//! - `hottest`: share of rows that have the most frequent key.
//! - `leaves-touched`: index leaf pages touched per window of 1,000 inserts.
//! - `unavailable-time`: the longest time for which one key was held by no running node.
//! - `available`: share of operations that succeeded. An *overdue* operation, one pending past the
//!   timeout, counts as failed, as do those queued behind it.
//!
//! A *badge* is a fault label drawn at a node. `node message 3ms` sets a node's processing time per
//! message. `session.compute(n)` simulates about `n` events and returns true once the run is over.

use super::pitfalls::verdicts;
use super::run_to_end;
use shardlab::LABS;
use shardlab::base::Time;
use shardlab::scenario::Edit;
use shardlab::session::Session;

fn assert_holds(text: &str) {
    for verdict in verdicts(text) {
        assert_eq!(verdict.holds, Some(true), "{text}\n{verdict:?}");
    }
}

#[test]
fn messages_per_read_stays_accurate_with_reads_in_flight() {
    // About 200 reads are always in flight, including at the end of the run.
    assert_holds(
        "seed 1\nend 4s\nnetwork latency 100ms\nring a: 3 nodes\nload 300 keys \"u{n}\"\n\
         traffic c: 1000/s, 100% get, keys uniform, 1 clients\nexpect messages per read in 2..2.15\n",
    );
}

#[test]
fn unavailable_time_is_per_key() {
    // Some node is down from 1 s to 5 s, but each only for about two seconds.
    assert_holds(
        "seed 1\nend 8s\nring 3 nodes\nload 300 keys \"u{n}\"\nat 1s crash n1\nat 2900ms crash n2\n\
         at 3s restart n1\nat 5s restart n2\nexpect unavailable-time in 2s..2500ms\n",
    );
}

#[test]
fn node_listed_twice_in_a_group_counts_once() {
    assert_holds(
        "ring 3 nodes\nload 90 keys \"u{n}\"\ngroup g: n1 n1\nend 1s\nexpect keys(g) = keys(n1)\n",
    );
}

#[test]
fn empty_node_counts_towards_balance() {
    let list = "list a: 3 nodes, eu on n1, us on n2, ap on n3\nload 300 keys \"eu:{n}\"\n";
    assert_holds(&format!("end 2s\n{list}expect balance = 3\nexpect load-cv > 1\n"));
    // A node that has left does not count.
    assert_holds(
        "end 9s\nring 3 nodes\nload 900 keys \"u{n}\"\nat 1s leave n3\nexpect balance < 1.5\n",
    );
}

#[test]
fn unweighted_strategies_ignore_weights() {
    for strategy in ["jump", "anchor", "multiprobe", "modulo", "bounded", "cassandra"] {
        assert_holds(&format!(
            "place a: {strategy}, 4 nodes\nload 20000 keys \"u{{n}}\"\nat 1s weight n1 3\n\
             expect moved = 0\nexpect expected-moved = 0\nexpect balance < 1.3\n"
        ));
    }
    assert_holds(
        "place a: rendezvous, 4 nodes\nload 20000 keys \"u{n}\"\nat 1s weight n1 3\n\
         expect moved in 23%..27%\nexpect expected-moved = 25%\nexpect balance < 1.1\n",
    );
}

#[test]
fn range_placement_omits_expected_moved_metric() {
    let text = "place a: range, 4 nodes\nload 5000 keys \"u{n}\"\nat 1s join n5\n";
    let metrics = super::run_to_end(text).final_metrics();
    assert!(metrics.iter().any(|metric| metric.name == "moved" && metric.value > 0));
    assert!(metrics.iter().all(|metric| metric.name != "expected-moved"));
}

#[test]
fn expected_movement_matches_actual() {
    for (strategy, changes) in [
        ("jump, 5 nodes", "at 1s leave n2\nat 2s leave n5"),
        ("cassandra, 4 nodes", "at 1s join n5"),
        ("cassandra, 4 nodes, random", "at 1s join n5"),
        ("skeleton, 12 nodes", "at 1s leave n2"),
        ("anchor, 4 nodes", "at 1s join n5 n6 n7 n8\nat 2s join n9"),
        ("modulo, 4 nodes", "at 1s join n5"),
        ("rendezvous, 4 nodes", "at 1s leave n2"),
        ("modulo, 4 nodes", "at 1s join n5 n6"),
        ("modulo, 6 nodes", "at 1s leave n2 n4"),
        ("jump, 8 nodes", "at 1s leave n2 n7 n3"),
        ("anchor, 8 nodes", "at 1s leave n2 n7 n3"),
    ] {
        let text = format!(
            "place a: {strategy}\nload 50000 keys \"u{{n}}\"\n{changes}\nexpect moved = 0\n"
        );
        let session = super::run_to_end(&text);
        let metric_value = |name: &str| {
            let metrics = session.final_metrics();
            let found = metrics.iter().find(|metric| metric.name == name);
            found.map_or(0, |metric| metric.value)
        };
        let (moved, expected) = (metric_value("moved"), metric_value("expected-moved"));
        let error_ppm = (moved - expected).abs();
        assert!(moved > 0 && error_ppm < 15_000, "{strategy}: moved {moved}, expected {expected}");
    }
}

#[test]
fn query_within_one_region_reaches_only_its_partitions() {
    assert_holds(
        "place a: layered, 8 nodes, region by eu us, user hash 2\nload 3000 keys \"eu:{n6}\"\n\
         expect fan-out in 1..2\n",
    );
}

#[test]
fn salting_makes_time_queries_scatter() {
    assert_holds(
        "seed 1\nplace plain: range, 4 nodes, split at \"2026-03\" \"2026-06\" \"2026-09\"\n\
         place salted: range, 4 nodes, split at \"4\" \"8\" \"c\"\nplace tenants: range, 4 nodes\n\
         load plain: 9000 keys \"{time}\"\nload salted: 9000 keys \"{r}:{time}\"\nload tenants: 9000 keys \"{tenant}:{n6}\"\n\
         expect fan-out(plain) < 1.2\nexpect fan-out(salted) > 3.9\nexpect fan-out(tenants) < 1.5\n",
    );
}

#[test]
fn distinct_key_count_is_exact() {
    // `ann` has 3 of the 30,004 rows, which is about 100 parts per million.
    assert_holds(
        "place a: ring, 4 nodes\nload 30000 keys \"u{n}\"\nload these ann ann ann bob\n\
         expect distinct = 30002\nexpect hottest in 90ppm..110ppm\n",
    );
}

#[test]
fn leaves_touched_ignores_partial_window() {
    // The 1,001st ID starts a second window, which would halve the mean if it counted.
    let scenario_with_ids = |count: u32| {
        format!(
            "seed 1\nids uuidv4, 1 node, 2000/s each, {count} ids, page 10\nexpect leaves-touched in 130..160\n"
        )
    };
    assert_holds(&scenario_with_ids(1_000));
    assert_holds(&scenario_with_ids(1_001));
}

#[test]
fn latency_series_excludes_failures() {
    let text = "seed 1\nend 12s\nnetwork latency 10ms\nring a: 2 nodes, 64 vnodes\nload 300 keys \"user:{n}\"\n\
                traffic c: 200/s, 100% get, keys uniform, 10 clients\nat 4s crash n1\n";
    let mut session = Session::open(LABS, text);
    while !session.compute(10_000) {}
    let values = session.series("latency(a)").map_or_default(|series| series.values);
    // The series has 192 buckets, so this keeps the second half of the run.
    let latencies_after_crash: Vec<f64> =
        values.into_iter().skip(96).filter(|latency| *latency > 0.0).collect();
    assert!(latencies_after_crash.len() > 50, "{latencies_after_crash:?}");
    // A successful request takes a round trip of 20 ms.
    assert!(
        latencies_after_crash.iter().all(|latency| *latency >= 19.9),
        "failed requests should not lower the mean latency: {latencies_after_crash:?}"
    );
}

#[test]
fn percentiles_of_equal_latencies_are_exact() {
    assert_holds(
        "end 4s\nnetwork latency 10ms\nring 3 nodes\nload 300 keys \"u{n}\"\n\
         traffic c: 100/s, 100% get, keys uniform, 4 clients\nexpect p99 < 20200us\nexpect p50 < 20200us\n",
    );
}

/// Runs `text` on 5,000 rows, 22% of which belong to `large_tenant`.
fn run_with_large_tenant(large_tenant: &str, text: &str) -> Session {
    let row = |index: u32| match index % 100 < 22 {
        true => format!("{large_tenant}\n"),
        false => format!("m{:03}\n", index * 7 % 499),
    };
    let rows: String = (0..5_000).map(row).collect();
    let mut session =
        Session::open(LABS, &format!("load file \"t.csv\" column \"tenant\"\n{text}"));
    session.add_file("t.csv", format!("tenant\n{rows}").as_bytes());
    while !session.compute(10_000) {}
    session
}

#[test]
fn bounded_load_keeps_tenant_together() {
    // The node with the large tenant holds at least 22% of the rows, so `balance` is at least 0.22
    // times the node count.
    for (change, min) in [("", "1.76"), ("at 1s join n9", "1.98"), ("at 1s leave n1", "1.54")] {
        let text = format!("place bounded, 8 nodes\n{change}\nexpect balance in {min}..2.05\n");
        let session = run_with_large_tenant("acme", &text);
        assert!(session.all_expectations_hold(), "{change}: {:?}", session.verdicts());
    }
}

#[test]
fn joining_node_gets_fair_share_despite_large_tenant() {
    for strategy in ["range", "directory"] {
        // The large tenant sorts before, among and after the others.
        for large_tenant in ["acme", "m250x", "zeta"] {
            let text =
                format!("place {strategy}, 8 nodes\nat 1s join n9\nexpect share(n9) in 7%..13%\n");
            let session = run_with_large_tenant(large_tenant, &text);
            assert!(
                session.all_expectations_hold(),
                "{strategy} {large_tenant}: {:?}",
                session.verdicts()
            );
        }
    }
}

#[test]
fn bounded_ring_reports_actual_owner() {
    let keys: Vec<String> = (0..40).map(|index| format!("k{index}")).collect();
    let text = format!("place a: bounded, 4 nodes, 1 vnodes\nload these {}\n", keys.join(" "));
    let mut session = run_to_end(&text);
    session.seek(session.end());
    for node in ["n1", "n2", "n3", "n4"] {
        // `locate_key` returns one result per cluster.
        let owner_of = |key: &str| session.locate_key(key).remove(0).location?.owner;
        let owned_keys =
            keys.iter().filter(|key| owner_of(key).is_some_and(|owner| owner == node)).count();
        assert_holds(&format!("{text}expect keys({node}) = {owned_keys}\n"));
    }
}

/// With so little slack, some keys overflow beyond the first three nodes of their ring walk.
#[test]
fn bounded_ring_lists_three_nodes_for_a_displaced_key() {
    let mut session =
        run_to_end("place a: bounded, 20 nodes, 1 vnodes, 1% over\nload 400 keys \"k{n}\"\n");
    session.seek(session.end());
    for index in 0..400 {
        let location = session.locate_key(&format!("k{index}")).remove(0).location;
        assert_eq!(location.map(|location| location.other_replicas.len()), Some(2), "k{index}");
    }
}

#[test]
fn moved_agrees_between_simulation_and_analysis() {
    assert_holds(
        "end 9s\nring a: 4 nodes, 64 vnodes\nplace b: ring, 4 nodes, 64 vnodes\nload 1000 keys \"u{n}\"\n\
         at 1s join n5\nat 5s leave n5\nexpect moved(a) = moved(b)\nexpect moved(a) > 25%\n",
    );
}

#[test]
fn moved_bytes_counts_only_relocated_replicas() {
    // A third of the keys move one of three replicas: a ninth of the 3 MB stored.
    assert_holds(
        "end 9s\nring 8 nodes, 150 vnodes, 3 replicas\nload 1000 keys \"u{n}\", values 1kB\nat 1s join n9\n\
         expect moved in 28%..39%\nexpect moved-bytes in 280kB..400kB\n",
    );
}

#[test]
fn analysis_verdict_waits_for_change() {
    let text = "place jump, 3 nodes\nload 100 keys \"k{n}\"\nat 1s join n4\nexpect moved > 0\n";
    let verdict = &verdicts(text)[0];
    assert!(verdict.holds == Some(true) && verdict.at >= Some(Time(1_000_000)), "{verdict:?}");
}

#[test]
fn strategy_comparison_keeps_topology_change() {
    let mut session = Session::open(
        LABS,
        "place a: jump, 8 nodes\nload 900 keys \"k{n}\"\nat 1s join n9\nexpect moved > 5%\n",
    );
    let declarations = ["x: ring, 8 nodes", "y: modulo, 8 nodes"].map(String::from);
    session.rewrite(&Edit::Clusters { keyword: "place", declarations: declarations.into() });
    assert!(session.text().contains("expect moved > 5%"), "{}", session.text());
    assert_holds(&format!("{}expect moved(x) > 5%\nexpect moved(y) > 80%\n", session.text()));
}

#[test]
fn series_stay_with_their_cluster_after_edit() {
    let text = "end 4s\nnetwork latency 1ms\nring base: 3 nodes\nring slow: 3 nodes\nload 99 keys \"u{n}\"\n\
                traffic c: 100/s\n";
    let mut session = run_to_end(text);
    let before = session.series("latency(base)");
    session.edit(&format!("{text}at 1s node slow.n1 message 9ms\n"));
    while !session.compute(10_000) {}
    assert!(before.is_some() && session.series("latency(base)") == before);
    assert_ne!(
        session.series("latency(slow)").map(|series| series.values),
        before.map(|series| series.values)
    );
}

#[test]
fn slow_node_gets_badge() {
    let mut session =
        run_to_end("end 3s\nring 3 nodes\nnode message 300us\nat 1s node n2 message 3ms\n");
    for (micros, expected) in [(500_000, &[][..]), (2_000_000, &["n2 slow 10×"])] {
        session.seek(Time(micros));
        let degraded = session.snapshot().nodes.into_iter().filter(|node| !node.faults.is_empty());
        let badges: Vec<String> = degraded
            .map(|node| format!("{} {}", node.name, node.fault_labels().concat()))
            .collect();
        assert_eq!(badges, expected);
    }
}

#[test]
fn crashed_replica_shows_disk_contents() {
    let mut session = run_to_end("end 3s\nraft 3 nodes\nat 1s c1: put x 1\nat 2s crash n1\n");
    session.seek(session.end());
    let state = session.snapshot().nodes.swap_remove(0).state;
    let disk_summary = &state[0].value;
    assert!(disk_summary.ends_with(" entries") && !disk_summary.starts_with('0'), "{state:?}");
}

#[test]
fn crash_before_join_and_count_after_keyword_are_diagnosed() {
    let warnings =
        run_to_end("ring 3 nodes\nend 5s\nat 1s crash n4\nat 2s join n4\n").runtime_warnings();
    assert!(
        warnings[0].line == 3 && warnings[0].message.contains("not joined yet"),
        "{warnings:?}"
    );
    let diagnostics = Session::open(LABS, "ring 3 nodes, replicas 3\n").diagnostics();
    assert_eq!(
        diagnostics[0].message,
        "expected a number of nodes, vnodes or replicas, found `replicas`; did you mean `3 replicas`?"
    );
}

#[test]
fn range_splits_before_trailing_large_key() {
    // The six rows of `z` cannot be divided, so the new node gets the other five.
    assert_holds(
        "place range, 1 nodes\nload these a b c d e z z z z z z\nat 1s join n2\nexpect keys(n2) = 5\n",
    );
}

#[test]
fn balance_counts_single_key_despite_heavy_node_weight() {
    // The only key is on one of two nodes, which then holds twice the mean.
    assert_holds(
        "place range, 1 nodes\nload these a\nat 1s weight n1 10\nat 2s join n2\nexpect balance = 2\n",
    );
}

fn formatted_metric(session: &Session, name: &str) -> String {
    let found = session.final_metrics().into_iter().find(|metric| metric.name == name);
    found.map_or_default(|metric| metric.formatted)
}

#[test]
fn overdue_operations_reduce_availability() {
    for (store, fault) in [("ring", "crash"), ("raft", "pause")] {
        let text = format!(
            "seed 1\nend 6s\n{store} 3 nodes\nat 1s traffic c: 100/s, keys uniform of 9, 50 clients\n"
        );
        assert_holds(&format!("{text}expect available = 100%\n"));
        assert_holds(&format!("{text}at 5100ms {fault} n1 n2 n3\nexpect available < 95%\n"));
    }
}

#[test]
fn queued_operations_reduce_availability() {
    let store =
        "raft 3 nodes, deadline 60s\ntraffic c: 100/s, 100% put, keys uniform of 100, 10 clients";
    assert_holds(&format!(
        "end 10s\n{store}\nat 5s crash n1 n2 n3\nexpect available in 45%..55%\n"
    ));
}

#[test]
fn throughput_counts_from_the_first_request() {
    assert_holds("end 8s\nring 3 nodes\nat 4s traffic c: 200/s\nexpect throughput in 180..220\n");
}

#[test]
fn small_percentage_does_not_round_to_zero() {
    let session = run_to_end("place ring, 4 nodes\nload 50000 keys \"u{n}\"\n");
    assert_eq!(formatted_metric(&session, "hottest"), "0.002 %");
}

#[test]
fn expectations_are_untested_without_keys() {
    // An expectation is *untested* if the run produced nothing to check it against.
    let session = run_to_end("place ring, 8 nodes\nexpect balance < 1.2\nexpect moved < 20%\n");
    assert!(
        session.verdicts().iter().all(shardlab::session::Verdict::is_untested),
        "{:?}",
        session.verdicts()
    );
}

#[test]
fn large_load_is_sampled_with_warning() {
    let shardlab::scenario::ParsedScenario { scenario, diagnostics } =
        shardlab::scenario::parse(LABS, "place jump, 8 nodes\nload 40000000 keys\n");
    assert!(matches!(&diagnostics[..], [diagnostic] if diagnostic.is_warning), "{diagnostics:?}");
    let message = scenario.sampling_notice().expect("load should be sampled");
    assert!(
        message.contains("first 1,000,000 of 40,000,000 keys") && message == diagnostics[0].message
    );
    let unsampled =
        shardlab::scenario::parse(LABS, "place jump, 8 nodes\nload 1000000 keys\n").scenario;
    assert_eq!(unsampled.sampling_notice(), None);
}

#[test]
fn only_node_with_message_cost_gets_badge() {
    let mut session = run_to_end("end 3s\nring 3 nodes\nat 1s node n2 message 20ms\n");
    session.seek(session.end());
    let badges: Vec<String> =
        session.snapshot().nodes.iter().map(|node| node.fault_labels().concat()).collect();
    assert_eq!(badges, ["", "", "20ms per message", ""], "the controller and three nodes");
}

#[test]
fn crash_leader_picks_node_that_leads_most_groups() {
    for store in ["shards 5 machines, 3 groups, 10 shards", "transfers 2 clients, 3 replicas"] {
        let mut session = run_to_end(&format!("end 2s\n{store}\nat 1500ms crash leader\n"));
        assert_eq!(
            (session.diagnostics(), session.runtime_warnings()),
            (Vec::new(), Vec::new()),
            "{store}"
        );
        session.seek(Time(1_499_000));
        // `playback_run` is the simulation at the time that was just sought.
        let world = &session.playback_run().world;
        // With several Raft groups, `leader_rank` is the number of groups that a node leads.
        let groups_led = |node: u32| {
            world.machine(shardlab::base::NodeId(node)).and_then(|process| process.leader_rank())
        };
        let groups_led_before_crash: Vec<Option<u32>> =
            (0..world.len() as u32).map(groups_led).collect();
        session.seek(session.end());
        let nodes = session.snapshot().nodes;
        let down = nodes
            .iter()
            .zip(&groups_led_before_crash)
            .filter(|(node, _)| node.power == shardlab::sim::PowerState::Down);
        let groups_led_by_crashed: Vec<_> = down.map(|(_, count)| *count).collect();
        assert_eq!(
            groups_led_by_crashed,
            [groups_led_before_crash.iter().flatten().max().copied()],
            "{store}"
        );
    }
}

#[test]
fn traffic_requests_the_keys_that_its_cluster_loaded() {
    for loads in ["load a: 9 keys \"a{n}\"\nload b: 2 keys \"b{n}\"", "load these ann bob"] {
        assert_holds(&format!(
            "ring a: 3 nodes\nring b: 3 nodes\n{loads}\ntraffic 100% put\nend 1s\n\
             expect keys(b) = 2\n"
        ));
    }
}

#[test]
fn redefined_traffic_stops_its_surplus_clients() {
    assert_holds(
        "ring 3 nodes\ntraffic 100/s\nat 1s traffic 1/s, 1 client\nend 5s\n\
         expect operations < 200\n",
    );
}

#[test]
fn move_to_a_qualified_node_spares_other_clusters() {
    assert_holds(
        "slots a: 3 nodes\nslots b: 3 nodes\nload 100 keys\nat 1s move \"user:1\" to b.n1\nend 2s\n\
         expect moved(a) = 0\nexpect moved(b) > 0\n",
    );
}
