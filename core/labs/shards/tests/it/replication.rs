//! Lost copies, and elections over slow networks.

use shardlab_testkit::run_to_end;

use crate::LABS;

fn check(text: &str) {
    let verdicts = run_to_end(LABS, text).verdicts();
    assert!(verdicts.iter().all(|verdict| verdict.holds == Some(true)), "{text}\n{verdicts:?}");
}

#[test]
fn replicated_counts_copies_on_disks() {
    for (events, expected) in [
        ("", "replicated"),
        ("at 2s wipe n1 n2", "not replicated"),
        ("at 9s wipe n1", "not replicated"),
        ("at 2s crash n1", "not replicated"),
        ("at 9s crash n1", "not replicated"),
        ("at 9s crash n1\nat 9500ms restart n1", "replicated"),
        ("at 2s wipe n1\nat 3s restart n1", "replicated"),
        ("at 2s join g2", "replicated"),
        ("at 1s throttle-moves 100B/s\nat 2s join g2", "replicated"),
    ] {
        check(&format!(
            "shards 3 machines, 1 group, 4 shards, snapshot every 2kB\nload 100 keys\n\
             traffic c: 20/s\nat 8s stop-traffic c\n{events}\nend 10s\nexpect {expected}"
        ));
    }
}

fn wide_area(options: &str) -> String {
    format!(
        "network latency 160ms\nshards 3 machines, 1 group, 4 shards, {options}\n\
         at 2s traffic c: 5/s, 50% get 50% put, keys uniform of 100, 10 clients\nend 40s\n"
    )
}

#[test]
fn default_election_timeout_suits_latency() {
    check(&(wide_area("timeout 2s, deadline 10s") + "expect available > 90%"));
}

#[test]
fn only_links_between_servers_lengthen_the_election_timeout() {
    for (distant, outage) in [("c1", "in 100ms..1s"), ("n3", "in 1s..8s")] {
        check(&format!(
            "shards 3 machines, 1 group\nlink {distant} | n1 n2 latency 160ms\nc1: get k\n\
             at 10s crash g1.leader\nend 20s\nexpect write-outage {outage}"
        ));
    }
}

#[test]
fn group_that_never_serves_counts_as_outage() {
    check(&(wide_area("election 150ms..300ms") + "expect write-outage = 40s"));
}

#[test]
fn outage_is_not_zero_if_every_operation_fails() {
    let text = "network latency 10ms\nshards 3 machines, 1 group, timeout 5ms, deadline 10ms\n\
                traffic c: 5/s\nend 5s\nexpect write-outage = 0ms";
    assert_ne!(run_to_end(LABS, text).verdicts()[0].holds, Some(true));
}
