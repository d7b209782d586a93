//! A command that names several nodes changes the placement once.

use shardlab_testkit::{assert_holds, run_headless, run_strict, scale};

use crate::LABS;

#[track_caller]
fn check(cluster: &str, statements: &str, expectations: &[&str]) {
    let expectations = expectations.join("\nexpect ");
    assert_holds(&run_strict(
        LABS,
        &format!(
            "{cluster}\nnetwork latency 1ms..5ms\nload 1000 keys \"k{{n}}\"\n{statements}\n\
             end 8s\nexpect durable\nexpect replicated\nexpect {expectations}"
        ),
    ));
}

#[test]
fn doubling_or_halving_a_modulo_cluster_moves_half_of_the_keys() {
    let (join, leave) = ("join n5 n6 n7 n8", "leave n5 n6 n7 n8");
    for controller_fault in [
        "",
        "at 500ms crash controller\nat 2s restart controller",
        "at 500ms pause controller\nat 1100ms resume controller",
        "at 1008ms restart controller",
    ] {
        let statements = |command: &str| format!("at 1s {command}\n{controller_fault}");
        check("modulo 4 nodes", &statements(join), &["moved in 45%..55%", "joins = 4"]);
        check("modulo 8 nodes", &statements(leave), &["moved in 45%..55%", "leaves = 4"]);
    }
}

#[test]
fn raising_all_weights_equally_moves_no_key() {
    for cluster in ["slots 3 nodes", "logical 30 shards, 3 nodes", "rendezvous 3 nodes"] {
        check(cluster, "at 1s weight n1 n2 n3 2", &["moved-keys = 0"]);
    }
}

#[test]
fn overlapping_commands_take_effect_in_order() {
    for gap in [1, 10, 40, 700] {
        let in_order = |commands: &[&str]| -> String {
            let timed = (0..).zip(commands);
            timed
                .map(|(index, command)| format!("at {}ms {command}\n", 1000 + index * gap))
                .collect()
        };
        let ring = "ring 4 nodes, 2 replicas";
        let (n5_stays, n6_stays) = ("keys(n5) > 0", "keys(n6) > 0");
        let (n5_leaves, n6_leaves) = ("keys(n5) = 0", "keys(n6) = 0");
        check(ring, &in_order(&["join n5 n6", "leave n5 n6"]), &[n5_leaves, n6_leaves]);
        check(ring, &in_order(&["join n5 n6", "leave n5"]), &[n5_leaves, n6_stays]);
        check(ring, &in_order(&["join n5 n6", "leave n5 n6", "join n5 n6"]), &[n5_stays, n6_stays]);
        check(ring, &in_order(&["join n5 n6", "leave n5 n6", "join n5"]), &[n5_stays, n6_leaves]);
        check(ring, &in_order(&["leave n1", "join n1 n5"]), &["keys(n1) > 0", n5_stays]);
        check(ring, &in_order(&["weight n1 n2 9", "weight n1 n2 1"]), &["keys(n3) > 300"]);
    }
}

#[test]
fn a_group_waits_for_a_joining_node_that_has_crashed() {
    for crash_time in ["1001ms", "1008ms"] {
        let statements =
            format!("at 1s join n5 n6 n7 n8\nat {crash_time} crash n6\nat 3s restart n6");
        check("modulo 4 nodes", &statements, &["moved in 45%..100%", "joins = 4"]);
    }
}

#[test]
fn guarantees_hold_while_groups_change_under_random_faults() {
    const CLUSTERS: [&str; 5] = [
        "modulo 4 nodes",
        "ring 4 nodes, 2 replicas",
        "rendezvous 4 nodes, 3 replicas, rebuild after 1s",
        "slots 4 nodes, 2 replicas",
        "maglev 997 slots, 4 nodes, 2 replicas",
    ];
    scale::par_map(&scale::seeds(20, 1..=300), |seed| {
        let cluster = CLUSTERS[*seed as usize % CLUSTERS.len()];
        let scenario = format!(
            "seed {seed}\n\
             {cluster}\n\
             network latency 1ms..20ms\n\
             load 40 keys \"k{{n}}\"\n\
             traffic c: 40/s, 55% get 40% put 5% scan, 4 clients\n\
             nemesis crash pause partition one-way replay, every 200ms..900ms, \
             lasting 300ms..2s, until 6s\n\
             at 1s join n5 n6 n7\n\
             at 2500ms weight n3 n5 2\n\
             at 4s leave n1 n2 n6\n\
             at 12s stop-traffic c\n\
             end 15s\n\
             expect fresh\n\
             expect durable\n\
             expect replicated\n\
             expect joins >= 3"
        );
        assert_holds(&run_headless(LABS, &scenario));
    });
}
