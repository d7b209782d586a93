//! Faults of the controller and of its links cause no stale read, lost write or endless migration.

use shardlab_runtime::scenario::nemesis::expand_source;
use shardlab_testkit::{SeedReport, assert_holds, counters, run_headless, scale, sweep};

use crate::LABS;

#[track_caller]
fn check(scenario: &str) {
    assert_holds(&run_headless(LABS, scenario));
}

#[test]
fn reads_stay_fresh_when_only_the_controllers_links_are_cut() {
    for seed in 140..150 {
        check(&format!(
            "seed {seed}\n\
             ring 3 nodes, 2 replicas\n\
             traffic c: 60/s, 2 clients, 60% get 40% put\n\
             at 1157ms partition controller | n3\n\
             at 1461ms partition controller | n2\n\
             at 5253ms heal\n\
             end 8s\n\
             expect fresh\n\
             expect durable"
        ));
    }
}

#[test]
fn keys_of_removed_owners_are_unavailable_until_the_owners_return() {
    check(
        "ring 4 nodes, 2 replicas\n\
         load 100 keys \"k{n}\"\n\
         traffic c: 60/s, 2 clients, 60% get 30% put 10% scan\n\
         at 1s crash n2 n3\n\
         at 7s restart n2 n3\n\
         at 9s stop-traffic c\n\
         end 11s\n\
         expect fresh\n\
         expect durable\n\
         expect replicated\n\
         expect failed > 0\n\
         expect joins = 2",
    );
}

#[test]
fn the_cluster_serves_without_its_controller() {
    for outage in ["at 1s crash controller", "at 1s wipe controller\nat 2s restart controller"] {
        check(&format!(
            "ring 3 nodes, 2 replicas\n\
             load 100 keys \"k{{n}}\"\n\
             traffic c: 60/s, 2 clients, 60% get 30% put 10% scan\n\
             at 200ms join n4\n\
             {outage}\n\
             end 4s\n\
             expect fresh\n\
             expect available"
        ));
    }
}

#[test]
fn a_blocked_edit_survives_a_controller_restart() {
    check(
        "range 3 nodes\n\
         load 100 keys \"k{n}\"\n\
         at 1s crash n1\n\
         at 2s split \"k5\"\n\
         at 3s restart controller n1\n\
         end 6s\n\
         expect edits = 1",
    );
}

#[test]
fn queued_edits_of_one_range_all_run_in_order() {
    for outage in ["", "at 1s crash n1\nat 3s restart n1"] {
        check(&format!(
            "range 3 nodes\n\
             load 100 keys \"k{{n}}\"\n\
             {outage}\n\
             at 2s split \"k5\"\n\
             at 2s merge \"k5\"\n\
             at 2s split \"k5\"\n\
             end 6s\n\
             expect edits = 3"
        ));
    }
}

#[test]
fn the_weight_of_a_node_that_is_down_can_be_restored() {
    check(
        "ring 3 nodes\n\
         load 100 keys \"k{n}\"\n\
         at 1s crash n1\n\
         at 2s weight n1 3\n\
         at 2100ms weight n1 1\n\
         at 3s restart n1\n\
         end 6s\n\
         expect keys(n1) < 45",
    );
}

#[test]
fn a_join_runs_once_if_the_joiner_and_a_member_time_out_together() {
    // The partition keeps the join streaming until the crashes.
    check(
        "ring 4 nodes, 3 replicas\n\
         load 100 keys \"k{n}\"\n\
         at 1s join n5\n\
         at 1s partition n2 | n5\n\
         at 1250ms crash n1 n5\n\
         at 2s heal\n\
         at 3s restart n1 n5\n\
         end 8s\n\
         expect joins = 1",
    );
}

#[test]
fn a_join_finishes_on_a_slow_network_card() {
    // In the last case, a single value takes longer to send than the failure detector waits.
    for (rate, keys, value_size) in
        [("50kB/s", 1000, "1kB"), ("10kB/s", 1000, "100B"), ("50kB/s", 12, "40kB")]
    {
        check(&format!(
            "ring 3 nodes, 2 replicas\n\
             node nic {rate}\n\
             load {keys} keys \"k{{n}}\", values {value_size}\n\
             at 1s join n4\n\
             end 40s\n\
             expect joins >= 1\n\
             expect keys(n4) > 0\n\
             expect durable\n\
             expect replicated"
        ));
    }
}

#[test]
fn steady_writes_do_not_postpone_the_retransmission_of_a_batch() {
    check(
        "ring 3 nodes\n\
         load 100 keys \"k{n}\"\n\
         traffic c: 200/s, 100% put, 4 clients\n\
         at 990ms join n4\n\
         at 990ms partition n1 | n4\n\
         at 1100ms heal\n\
         end 8s\n\
         expect joins = 1",
    );
}

const CLUSTERS: [&str; 5] = [
    "ring 3 nodes, 2 replicas",
    "ring 5 nodes, 3 replicas",
    "range 3 nodes, 2 ranges each",
    "rendezvous 4 nodes, 2 replicas, rebuild after 1s",
    "modulo 3 nodes, 3 replicas, rebuild after 1s",
];

const FAULT_MIXES: [&str; 4] = [
    "partition one-way join leave",
    "crash pause partition replay duplicate reorder join leave",
    "crash replay slow lose one-way jump tear full",
    "mix",
];

#[test]
fn guarantees_hold_with_the_controller_as_a_nemesis_target() {
    let seeds = scale::seeds(40, 1..=600);
    let [controller_faults, operations, joins] = sweep(&seeds, |seed| {
        let cluster = CLUSTERS[seed as usize % CLUSTERS.len()];
        let faults = FAULT_MIXES[seed as usize % FAULT_MIXES.len()];
        let scenario = format!(
            "seed {seed}\n\
             {cluster}\n\
             network latency 1ms..4ms\n\
             load 20 keys \"k{{n}}\"\n\
             traffic c: 40/s, 55% get 40% put 5% scan, 4 clients\n\
             nemesis {faults}, every 200ms..900ms, lasting 300ms..4s, until 12s\n\
             at 16s stop-traffic c\n\
             end 19s\n\
             expect fresh\n\
             expect durable\n\
             expect replicated"
        );
        let session = run_headless(LABS, &scenario);
        let schedule = expand_source(LABS, &scenario).expect("the scenario has a nemesis");
        let [operations, joins] = counters(&session, ["operations", "joins"]);
        let failed = session.verdicts().into_iter().filter(|verdict| verdict.holds != Some(true));
        SeedReport {
            counts: [schedule.matches("controller").count() as u64, operations, joins],
            violations: failed
                .map(|verdict| format!("{}: {}", verdict.text, verdict.reason))
                .collect(),
        }
    });
    let runs = seeds.len() as u64;
    assert!(scale::is_replay() || controller_faults > runs && operations > 400 * runs && joins > 0);
}
