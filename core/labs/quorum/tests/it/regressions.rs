//! Regression scenarios for acknowledged writes and read guarantees.
//!
//! `n1` is a node and `c1` a client. `by` sets an operation's consistency level, `wait` is the
//! coordinator's timeout, and `wipe` erases a disk. `nemesis` injects the listed faults at random,
//! including `lie` (false sync acknowledgements), `replay` (late duplicates) and `jump` (clock
//! jumps). Among the expectations:
//!
//! - `fresh`: no read misses a write that was acknowledged before it began.
//! - `quorum-intersection`: the same, but only if the quorums intersect and no write was
//!   concurrent. `checked-reads` counts the reads to which this applies.
//! - `durable`: the highest acknowledged version of each key survives.
//! - `failed`: the number of client operations that timed out or were refused.
//! - `no-lost-writes`: a write that k disks acknowledged survives the loss of fewer than k.
//! - `no-resurrection`: a deleted value does not reappear.
//! - `converged`: the replicas of each key end up equal.
//! - `siblings = 0`: no read returns concurrent values.
//!
//! `partition a | b` blocks both directions and `partition a -> b` only one. `skew` shifts a wall
//! clock, `lose` drops messages, `full` fills a disk, and `tear` is a crash with torn writes.
//! `tombstones keep` sets the grace period after which tombstones may be purged. `timeout` and
//! `deadline` are a client's limits per attempt and per operation. Puts that contain `warm` are
//! warm-up writes to a key that is never read.
//!
//! `quorum` declares a leaderless cluster. With `sloppy`, another node may stand in for an
//! unreachable replica and store a *hint* for it. `lww` is last write wins. A `region` is a data
//! center, and `keys uniform of 6` draws uniformly from six keys.

use shardlab_testkit::{assert_holds, run_headless};

use crate::LABS;

const REGRESSIONS: &[&str] = &[
    "\
title    client clock jumps backward under last write wins
seed     1
end      9s
quorum   3 nodes, 3 replicas, lww
at 500ms c1: put y warm
at 800ms skew c1 -60s
at 1s    c1: put x first
at 2s    c1: put x second
at 3s    c1: put x third
at 4s    c1: put x fourth
at 5s    c2: get x
expect   quorum-intersection
expect   linearizable
expect   fresh
",
    "\
title    a restarted client ignores replies to its previous incarnation
seed     1
end      10s
quorum   3 nodes, 3 replicas
disk     sync 40ms
at 1s    c1: put x one
at 1010ms crash c1
at 1020ms restart c1
at 1025ms partition c1 -> n1 n2 n3
at 1030ms c1: put y two
at 3s    heal
at 4s    c2: put z three
at 5s    c2: get y
at 6s    c2: get z
expect   failed = 1
expect   linearizable
expect   durable
",
    "\
title    a replica is read while its write is unsynced, then crashes
seed     2
end 20s
quorum   3 nodes, 3 replicas, no anti-entropy, wait 400ms, timeout 2s, deadline 4s
disk     n1 sync 300ms
network  latency 1ms
at 100ms c1: put w warm
at 1s    c1: put x a
at 1005ms partition n1 | n2 n3
at 1010ms c2: put x b
at 1030ms heal
at 1040ms c3: get x by ALL
at 1060ms c4: put y other by ALL
at 1760ms crash n1
at 1800ms restart n1
expect   converged
",
    "\
title    one disk cannot satisfy a sloppy quorum of two
seed     1
end      6s
quorum   3 nodes, 3 replicas, read 2, write 2, sloppy
at 500ms crash n2 n3
at 1s    c1: put x one
at 3s    wipe n1
at 3500ms restart n1 n2 n3
at 4s    c1: put y two
at 5s    c1: get x by ALL
expect   durable
expect   failed = 1
",
    "\
title    hints do not satisfy ALL
seed     1
end      8s
quorum   6 nodes, 3 replicas, sloppy, no anti-entropy
at 500ms crash n1 n2 n3
at 1s    c1: put a 1 by ALL
at 1s    c2: put b 1 by ALL
at 1s    c3: put c 1 by ALL
at 1s    c4: put d 1 by ALL
expect   failed = 4
",
    "\
title    hints for a remote region do not satisfy LOCAL_QUORUM
seed     1
end      8s
quorum   8 nodes, 6 replicas, sloppy, no anti-entropy
region   eu: n1 n2 n3 n4
region   us: n5 n6 n7 n8
network  latency 1ms
link     n1 n2 n3 n4 | n5 n6 n7 n8 latency 60ms
at 500ms crash n5 n6 n7 n8
at 500ms partition n1 | n2
at 500ms partition n1 | n3
at 500ms partition n1 | n4
at 500ms partition n2 | n3 n4
at 500ms partition n3 | n4
at 1s    c1: put a 1 by LOCAL_QUORUM
at 1s    c2: put b 1 by LOCAL_QUORUM
at 1s    c3: put c 1 by LOCAL_QUORUM
at 1s    c4: put d 1 by LOCAL_QUORUM
expect   failed = 4
",
    "\
title    a replica with a fast clock stores the tombstone that it acknowledges
seed     1
end      12s
quorum   3 nodes, 3 replicas, no hints, no anti-entropy, no read-repair
at 500ms crash n3
at 1s    c1: put x v
at 2s    restart n3
at 2s    skew n3 60s
at 2s    crash n2
at 3s    c1: delete x
at 4s    c1: get x
at 5s    crash n1
at 5s    restart n2
at 7s    c2: get x
expect   quorum-intersection
expect   no-resurrection
",
    "\
title    a replica without the key stores a tombstone from a client with a slow clock
seed     1
quorum   3 nodes, 3 replicas, no hints, no anti-entropy, no read-repair
at 100ms c1: put z warm
at 200ms clock c1 drift -10%
at 500ms crash n3
at 1s    skew c1 -60s
at 13s   c1: put x v
at 14s   restart n3
at 14s   crash n2
at 15s   c1: delete x
at 16s   crash n1
at 16s   restart n2
at 18s   c2: get x
end 20s
expect   no-resurrection
expect   quorum-intersection
",
    "\
title    hints that count toward a sloppy quorum do not expire
seed     1
end      22s
quorum   6 nodes, 3 replicas, read 2, write 2, sloppy
at 500ms crash n1 n2 n3 n4
at 1000ms c1: put k0 one
at 1150ms c1: put k1 one
at 1300ms c1: put k2 one
at 1450ms c1: put k3 one
at 14s restart n1 n2 n3 n4
at 17000ms c2: get k0
at 17100ms c2: get k1
at 17200ms c2: get k2
at 17300ms c2: get k3
expect   fresh
expect   converged
",
    "\
title    a hint does not resurrect a value after its holder's clock jumps backward
seed     1
end      30s
quorum   4 nodes, 3 replicas, sloppy, tombstones keep 2s, no anti-entropy, no read-repair
at 500ms c1: put z warm
at 800ms partition n2 | n1 n3 n4 c1
at 1s    c1: put x v
at 1500ms heal
at 1500ms partition n1 -> n2
at 1500ms skew n1 -60s
at 2s    c1: get x
at 2500ms c1: delete x by ALL
at 3s    c2: get x
at 20s   heal
at 25s   c2: get x
at 26s   c2: get x by ALL
expect   no-resurrection
expect   fresh
expect   quorum-intersection
",
    "\
title    writes from a client with a slow clock are still hinted
seed     1
end      40s
quorum   6 nodes, 3 replicas, sloppy
at 20s   c1: put warm up
at 21s   skew c1 -15s
at 21s   crash n1 n2 n3 n4
at 22s   c1: put a 1
at 23s   c1: put b 1
at 24s   c1: put c 1
at 25s   c1: put d 1
at 26s   c1: put e 1
at 27s   c1: put f 1
expect   failed = 0
",
    "\
title    a replica is wiped while another is down
seed     1
end      20s
quorum   3 nodes, 3 replicas
traffic  c: 40/s, 50% get 40% put 10% delete, keys uniform of 6, 4 clients
at 2s    crash n3
at 4s    wipe n1
at 4500ms restart n1
at 8s    restart n3
at 14s   stop-traffic c
expect   quorum-intersection
expect   no-lost-writes
expect   no-resurrection
expect   converged
",
    "\
title    rolling wipes under load, without anti-entropy or read repair
seed     2
end      30s
load     2000 keys \"user:{n}\"
quorum   5 nodes, 3 replicas, no anti-entropy, no read-repair
traffic  c: 100/s, 60% get 40% put, 6 clients
at 3s    wipe n1
at 3100ms restart n1
at 8s    wipe n2
at 8100ms restart n2
at 13s   wipe n3
at 13100ms restart n3
at 18s   wipe n4
at 18100ms restart n4
at 24s   stop-traffic c
expect   quorum-intersection
expect   no-lost-writes
expect   converged
expect   durable
",
    "\
title    a wiped replica crashes during its rebuild
seed     3
end      20s
load     4000 keys \"user:{n}\"
quorum   3 nodes, 3 replicas, no anti-entropy, no read-repair
network  latency 5ms
at 2s    wipe n1
at 2100ms restart n1
at 2125ms crash n1
at 2500ms restart n1
at 2530ms crash n1
at 3s    restart n1
every 100ms from 2200ms until 8s c1: get user:7
expect   no-lost-writes
expect   converged
",
    "\
title    a hint holder is down for longer than the tombstone grace period
seed     7
end      40s
quorum   6 nodes, 3 replicas, sloppy, tombstones keep 1s
traffic  c: 40/s, 40% put 40% get 20% delete, keys uniform of 8, 3 clients
at 1s    crash n1 n2
at 3s    crash n4 n5
at 3100ms restart n1 n2
at 4s    stop-traffic c
at 14s   restart n4 n5
at 25s   traffic r: 20/s, 100% get, keys uniform of 8, 3 clients
expect   no-resurrection
expect   quorum-intersection
expect   converged
",
    "\
title    one-way partitions of a replica
seed     8
end      25s
quorum   5 nodes, 3 replicas, tombstones keep 2s
traffic  c: 50/s, 40% put 40% get 20% delete, keys uniform of 8, 3 clients
at 2s    partition n1 -> n2 n3 n4 n5
at 8s    heal
at 8s    partition n2 n3 n4 n5 -> n1
at 14s   heal
at 16s   stop-traffic c
expect   no-resurrection
expect   quorum-intersection
expect   converged
",
    "\
title    a single writer on an unreliable network creates no siblings
seed     9
end      25s
quorum   5 nodes, 3 replicas, timeout 60ms
traffic  c: 30/s, 60% put 40% get, keys uniform of 4, 1 client
network  latency 1ms..20ms
at 500ms duplicate 20%
at 500ms reorder 20%
at 500ms lose 10%
at 20s   lose 0%
at 20s   stop-traffic c
nemesis  crash partition pause slow, every 300ms..1s, lasting 200ms..1s, from 1s, until 18s
expect   siblings = 0
expect   quorum-intersection
expect   converged
",
    "\
title    partitioned regions each serve local quorums
seed     10
end      25s
quorum   6 nodes, 6 replicas
region   eu: n1 n2 n3 c1 c2
region   us: n4 n5 n6 c3 c4
network  latency 1ms
link     n1 n2 n3 c1 c2 | n4 n5 n6 c3 c4 latency 40ms
every 200ms from 500ms until 12s c1: put x eu by LOCAL_QUORUM
every 250ms from 500ms until 12s c3: put x us by LOCAL_QUORUM
every 150ms from 500ms until 12s c2: get x by LOCAL_QUORUM
every 150ms from 500ms until 12s c4: get x by LOCAL_QUORUM
at 3s    partition n1 n2 n3 c1 c2 | n4 n5 n6 c3 c4
at 8s    heal
expect   converged
",
    "\
title    full disks, false sync acknowledgements and torn writes
seed     11
end      30s
quorum   6 nodes, 3 replicas, sloppy, tombstones keep 2s
traffic  c: 60/s, 50% put 40% get 10% delete, keys uniform of 10, 5 clients
nemesis  full lie tear corrupt wipe crash replay jump, every 100ms..600ms, lasting 100ms..1s, from 1s, until 18s
at 20s   stop-traffic c
expect   quorum-intersection
expect   no-lost-writes
expect   no-resurrection
expect   converged
",
    "\
title    an unacknowledged delete reaches only one disk, which is then wiped
seed     1
end      20s
quorum   4 nodes, 3 replicas, sloppy, lww, tombstones keep 1s, no anti-entropy, no read-repair
at 500ms crash n2 n3
at 1s    c1: put x one
at 2500ms partition n1 | n4 c1
at 2600ms c1: delete x by ALL
at 5s    heal
at 12s   wipe n4
at 12100ms restart n2 n3 n4
at 17s   c2: get x
expect   no-lost-writes
",
    "\
title    LOCAL_QUORUM does not fail over to a remote region
seed     1
end      8s
quorum   6 nodes, 6 replicas, no anti-entropy, no read-repair
region   eu: n1 n2 n3
region   us: n4 n5 n6
network  latency 1ms
link     n1 n2 n3 | n4 n5 n6 latency 60ms
at 500ms c1: put x old by ALL
at 1s    partition n1 n2 n3 | n4 n5 n6
at 1100ms c1: put x new by LOCAL_QUORUM
at 1500ms c1: get x by LOCAL_QUORUM
at 1600ms crash n1 n2
at 2s    c1: get x by LOCAL_QUORUM
expect   failed = 1
expect   fresh
",
];

/// Scenarios with faults that the protocol does not claim to tolerate, such as a message delayed
/// beyond the tombstone grace period, each with the expectations that must fail.
const EXPECTED_VIOLATIONS: &[(&str, &[&str])] = &[(
    "\
title    a duplicate put arrives after the key's tombstone was purged
seed     1
end      8s
network  latency 1ms
quorum   3 nodes, 3 replicas, tombstones keep 400ms
link     c1 -> n1 latency 4s
at 500ms c1: put x old
at 1500ms c2: get x
at 1600ms c2: delete x by ALL
at 6s    c3: get x by ALL
expect   no-resurrection
expect   quorum-intersection
expect   fresh
expect   failed = 0
",
    &["no-resurrection", "quorum-intersection", "fresh"],
)];

const LOCAL_QUORUM_SCENARIO: &str = "\
title    LOCAL_QUORUM in two regions
seed     1
quorum   6 nodes, 6 replicas, wait 400ms, timeout 1s
region   eu: n1 n2 n3 c1
region   us: n4 n5 n6
network  latency 1ms
link     n1 n2 n3 | n4 n5 n6 latency 60ms
every 50ms from 1s until 5s c1: put x near by LOCAL_QUORUM
every 50ms from 1020ms until 5s c1: get x by LOCAL_QUORUM
end      6s
expect   quorum-intersection
expect   checked-reads > 70
expect   fresh
";

#[test]
fn local_quorum_reads_are_checked() {
    assert_holds(&run_headless(LABS, LOCAL_QUORUM_SCENARIO));
}

#[test]
fn faults_outside_model_violate_invariants() {
    for (scenario, violated) in EXPECTED_VIOLATIONS {
        for verdict in run_headless(LABS, scenario).verdicts() {
            let fails = violated.contains(&verdict.text.as_str());
            assert_eq!(verdict.holds, Some(!fails), "{scenario}\n{verdict:?}");
        }
    }
}

#[test]
fn regression_scenarios_hold() {
    for scenario in REGRESSIONS {
        assert_holds(&run_headless(LABS, scenario));
    }
}

#[test]
fn second_tombstone_is_held_for_its_own_grace_period() {
    // The skew expires both tombstones at once, and no collection round sees the value between.
    let scenario = "quorum 3 nodes, lww, tombstones keep 4s\nat 100ms skew c1 -60s\n\
                    at 500ms c1: delete x\nat 4200ms c1: put x 1\nat 4400ms c1: delete x\n\
                    end 8s\nexpect tombstones-purged = 0";
    assert_holds(&run_headless(LABS, scenario));
}
