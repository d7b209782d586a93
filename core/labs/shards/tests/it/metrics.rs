//! Migration, routing, snapshot reads and replica placement, checked mostly through the metrics in
//! `expect` lines. All times are simulated.
//!
//! In the scenarios, `n1` is a node, `c1` a client, `g1` a Raft group and `s0` a shard. A region is
//! a shard that covers a key range. Three controller nodes, numbered after the storage machines,
//! publish *configurations*, which assign shards to groups. The less obvious options are:
//!
//! - `moves`: the migration strategy. `stop-copy` stops serving during the copy. `catch-up`,
//!   `dual-write` and `atomic-slot` keep serving at the source and also send the new writes. With
//!   `on-demand`, the target serves at once and fetches missing keys.
//! - `timeout` and `deadline`: a client's time limits for one attempt and for all attempts.
//! - `forward`: the source of a migration forwards requests instead of rejecting them.
//! - `breaker 2`: two consecutive timeouts open a client's circuit breaker for a group.
//! - `versions 3s`: old MVCC versions are retained for this long.
//! - `balance group-per-shard`: each shard gets its own group, and the balancer moves replicas.
//! - `verify`: each migration is checksummed.
//! - `node message 30us`: the CPU time that a node spends on one message.
//!
//! The less obvious expectations are:
//!
//! - `settled`: every group has the latest configuration and all migrations have finished.
//! - `unserved`: the number of shards that no group serves.
//! - `keys-affected`: the share of keys with a write outage of over a second.
//! - `affected-directly`: the share of operations that failed or took over a second on a group that
//!   lost its leader.
//! - `group-load`: the load of the busiest group relative to the mean.
//! - `shard-downtime`: the longest time that a migrating shard was unavailable.
//! - `key-downtime`: the longest time that clients waited for one key of a migrating shard.
//! - `shard-moves`: the number of completed migrations.
//! - `stable-snapshots`: a snapshot read sees exactly the writes up to its timestamp.
//!
//! A migration sends a shard in *chunks*. These include the deduplication table, which the trace
//! calls "per-client state" and the planted bug `lose-dedup` drops.

use shardlab_base::{Duration, Time};
use shardlab_lab_shards::Process;
use shardlab_lab_shards::configuration::Configuration;
use shardlab_lab_shards::view::heat::{GridSize, HeatArea, HeatCell, HeatMap, RowRange};
use shardlab_lab_shards::view::{inspect, view_model};
use shardlab_runtime::session::{EventView, Session};
use shardlab_testkit::{events, metric_millionths, run, violations};

use crate::LABS;

fn run_checked(text: &str) -> Session {
    let mut session = run(LABS, text);
    assert_eq!(violations(&session), Vec::<String>::new(), "{text}");
    session.seek(session.end());
    while !session.compute(/* max_events */ 1_000_000) {}
    session
}

fn configurations(session: &Session) -> Vec<Configuration> {
    let metrics = session
        .lab_views::<Process>()
        .find_map(|view| view.lab_metrics())
        .expect("scenario should have a sharded store");
    metrics.configurations.iter().map(|published| (*published.config).clone()).collect()
}

fn migration_scenario(seed: u32, strategy: &str) -> String {
    format!(
        "seed {seed}\nnetwork latency 5ms\ndisk sync 2ms\nshards 6 machines, 2 groups, 2 shards, moves {strategy}\n\
         load 400 keys, values 200B\nat 500ms traffic t: 400/s, 50% get 50% put, keys uniform of 100, 20 clients\n\
         at 1s move s0 to g2\nend 2s\nexpect linearizable\nexpect shard-moves = 1\nexpect failed = 0\n"
    )
}

#[test]
fn catch_up_downtime_is_at_most_two_rtts_and_a_sync() {
    for seed in 1..=8 {
        run_checked(&(migration_scenario(seed, "catch-up") + "expect shard-downtime <= 22ms\n"));
    }
}

/// Clients refresh their configuration when the first migration ends. It already names the second
/// migration's target as owner, although that migration's source keeps serving for much longer.
#[test]
fn routes_to_source_during_migration() {
    let second_commands = ["move s2 to g3", "move s0 to g3", "leave g2"];
    for strategy in ["catch-up", "dual-write", "atomic-slot", "on-demand", "catch-up, forward"] {
        for (second_command, mix) in
            second_commands.into_iter().zip(["40% put", "30% put 10% scan", "40% put"])
        {
            // With on-demand migration, scans block until all keys arrive.
            let mix = if strategy == "on-demand" { "40% put" } else { mix };
            run_checked(&format!(
                "network latency 1ms..3ms, bandwidth 2MB/s\n\
                 shards 9 machines, 3 groups, 6 shards, snapshot every 10MB, moves {strategy}\nload 600 keys, values 1kB\n\
                 at 500ms traffic t: 40/s, 60% get {mix}, keys uniform of 100, 4 clients\n\
                 at 900ms throttle-moves 60kB/s\nat 1s move s0 to g2\nat 1500ms {second_command}\nend 10s\n\
                 expect linearizable\nexpect shard-moves >= 2\nexpect failed = 0\nexpect p999 < 400ms\n"
            ));
        }
    }
}

#[test]
fn routes_despite_lagging_target_or_silent_source() {
    let base_scenario = "network latency 1ms..3ms\nload 100 keys \"k{n2}\", values 1kB\n\
                 shards 4 machines, 4 groups, 4 regions, 1 replica, balance off";
    for strategy in ["catch-up", "catch-up, forward"] {
        run_checked(&format!(
            "{base_scenario}, moves {strategy}\nat 900ms pause-move s2\nat 1s move s2 to g4\nat 1500ms move s0 to g2\nat 1510ms move s0 to g3\n\
             at 2s traffic t: 10/s, 100% get, keys uniform of 10, 2 clients\nend 5s\nexpect shard-moves = 1\nexpect available = 100%\n"
        ));
    }
    // The old owner, on n1, crashes as it starts sending the shard, which opens the clients'
    // breakers for it. They are still open when the shard is served again.
    // This case uses three machines, groups and regions instead of four.
    let base_scenario = base_scenario.replace('4', "3");
    run_checked(&format!(
        "seed 3\n{base_scenario}, breaker 2, timeout 200ms\nat 500ms traffic t: 40/s, 100% get, keys uniform of 10, 2 clients\n\
         at 1s move s0 to g2\nwhen shard-sent crash n1\nat 1700ms restart n1\nend 6s\nexpect shard-moves = 1\nexpect available > 90%\n"
    ));
}

/// The source's nodes crash one after another, which makes clients refresh their configuration.
#[test]
fn falls_back_to_source_when_target_is_down() {
    let scenario = |seed: u32, strategy: &str, extra: &str| {
        run_checked(&format!(
            "seed {seed}\nnetwork latency 1ms..3ms\nload 100 keys \"k{{n3}}\"\n\
             shards 6 machines, 2 groups, 1 shard, moves {strategy}, timeout 100ms, deadline 2s\n\
             traffic c: 60/s, 50% get 50% put, keys uniform of 100, 5 clients\nat 1s crash n4 n5 n6\nat 1500ms move s0 to g2\n\
             at 2s crash n1\nat 2500ms restart n1\nat 3s crash n2\nat 3500ms restart n2\nat 4s crash n3\nat 4500ms restart n3\n\
             end 14s\nexpect linearizable\nexpect available > 95%\n{extra}\n"
        ))
    };
    for (seed, strategy) in (1..).zip(["catch-up", "atomic-slot", "catch-up, forward"]) {
        scenario(seed, strategy, "expect shard-moves = 0\nexpect failed = 0");
        // Once the migration completes, clients no longer need the source. The source may back off
        // for 4 s before it retries the target.
        let recovery = "at 7s restart n4 n5 n6\nat 12s crash n1 n2 n3\nexpect shard-moves = 1\nexpect failed = 0";
        scenario(seed, strategy, recovery);
    }
}

/// The target g2 is down, so its breaker opens. Scans must proceed, since g1 still has the shard.
#[test]
fn scan_ignores_breaker_of_unneeded_group() {
    run_checked(
        "seed 1\nnetwork latency 1ms..3ms\nload 100 keys \"k{n3}\"\n\
         shards 6 machines, 2 groups, 1 shard, moves catch-up, timeout 100ms, deadline 2s, breaker 2\n\
         traffic c: 60/s, 100% scan, keys uniform of 100, 5 clients\nat 1s crash n4 n5 n6\nat 1500ms move s0 to g2\n\
         at 2s crash n1\nat 2500ms restart n1\nat 3s crash n2\nat 3500ms restart n2\nat 4s crash n3\nat 4500ms restart n3\n\
         end 14s\nexpect shard-moves = 0\nexpect available > 72%\n",
    );
}

/// A client whose group times out falls back to the shard's previous owner. Here that owner no
/// longer has the shard, so the client must return to the one that does.
#[test]
fn stale_fallback_does_not_block_client() {
    let scenario = |strategy: &str, extra: &str| {
        run_checked(&format!(
            "seed 1\nnetwork latency 1ms..3ms\nload 100 keys \"k{{n3}}\"\n\
             shards 3 machines, 3 groups, 1 shard, 1 replica, moves {strategy}, timeout 100ms, deadline 2s\n\
             traffic c: 20/s, 50% get 50% put, keys uniform of 100, 2 clients\nat 500ms move s0 to g2\n{extra}\n\
             end 8s\nexpect linearizable\nexpect shard-moves = 1\nexpect failed = 0\n"
        ))
    };
    // Requests forwarded by the first owner are lost.
    scenario("catch-up, forward", "at 2s partition n1 | n2\nat 3s crash n2\nat 3500ms restart n2");
    // Only the second owner is up.
    scenario(
        "catch-up",
        "at 2s crash n1 n3\nat 2500ms move s0 to g3\nat 3s crash n2\nat 3500ms restart n2",
    );
}

#[test]
fn stop_copy_obeys_throttle_and_pause() {
    let assert_downtime = |commands: &str, downtime: &str| {
        run_checked(&format!(
            "network latency 1ms, bandwidth 2MB/s\nshards 6 machines, 2 groups, 2 shards, snapshot every 10MB, moves stop-copy\n\
             load 200 keys, values 2kB\nat 1s move s0 to g2\n{commands}end 5s\nexpect shard-moves = 1\nexpect shard-downtime {downtime}\n"
        ));
    };
    assert_downtime("", "< 500ms");
    assert_downtime("at 500ms throttle-moves 100kB/s\n", "in 1500ms..3s");
    assert_downtime(
        "at 500ms throttle-moves 100kB/s\nat 1500ms pause-move s0\nat 4500ms throttle-moves off\nat 4500ms resume-move s0\n",
        "> 3s",
    );
}

/// Sent as one chunk, the deduplication table would occupy the slow link for so long that the
/// target group's Raft heartbeats would time out, on every attempt.
#[test]
fn shard_with_many_clients_migrates_over_slow_link() {
    for strategy in ["stop-copy", "catch-up", "on-demand", "dual-write", "atomic-slot"] {
        run_checked(&format!(
            "network latency 5ms, bandwidth 50kB/s\nshards 6 machines, 2 groups, 1 shard, moves {strategy}\nload 20 keys\n\
             at 500ms traffic t: 100/s, 100% put, values 10B, 1000 clients\nat 30s stop-traffic t\nat 31s move s0 to g2\nend 50s\n\
             expect shard-moves = 1\nexpect shard-bytes > 15kB\nexpect settled\n"
        ));
    }
}

#[test]
fn chunked_dedup_table_survives_faults() {
    let scenario = |seed| {
        format!(
            "seed {seed}\n\
             network latency 1ms..3ms, loss 5%\n\
             shards 5 machines, 2 groups, 1 shard, moves stop-copy, verify, snapshot every 4kB\n\
             traffic c: 150/s, 40% get 60% append, keys uniform of 100, 200 clients\n\
             nemesis crash partition duplicate reorder, target leader, every 500ms..1500ms, lasting 200ms..1s, from 2s, until 9s\n\
             at 1s throttle-moves 15kB/s\n\
             at 2s move s0 to g2\n\
             at 5s move s0 to g1\n\
             at 8s move s0 to g2\n\
             at 12s stop-traffic c\n\
             end 25s\n\
             expect linearizable\n\
             expect durable\n\
             expect one-owner\n\
             expect settled\n\
             expect shard-moves = 3\n"
        )
    };
    for seed in 1..=4 {
        let session = run_checked(&scenario(seed));
        assert!(events(&session).iter().any(|event| event.text.contains("per-client state")));
    }
    assert!(
        (1..=4)
            .any(|seed| !violations(&run(LABS, &(scenario(seed) + "bug lose-dedup"))).is_empty())
    );
}

/// The 2,000 clients of `a` and `b` fill the deduplication table; `c` writes while it is copied.
#[test]
fn dual_writes_do_not_block_dedup_table_chunks() {
    for seed in [1, 5] {
        run_checked(&format!(
            "seed {seed}\nnetwork latency 1ms..10ms\nshards 3 machines, 2 groups, 1 shard, moves dual-write\n\
             traffic a: 1000/s, 100% get, 1000 clients\nat 3s stop-traffic a\ntraffic b: 1000/s, 100% get, 1000 clients\nat 3s stop-traffic b\n\
             at 3s traffic c: 30/s, 100% put, keys uniform of 20, values 10B, 50 clients\nat 4s move s0 to g2\nend 5s\n\
             expect shard-moves = 1\nexpect shard-downtime < 100ms"
        ));
    }
}

/// The target of s0 is down. Retransmissions to it must not use up the rate limit that s1 shares.
#[test]
fn unacked_chunk_does_not_starve_others() {
    run_checked(
        "shards 3 machines, 3 groups, 6 shards, 1 replica\nload 18 keys, values 6kB\nat 500ms throttle-moves 1kB/s\n\
         at 900ms crash n2\nat 1s move s0 to g2\nat 2s move s1 to g3\nend 90s\nexpect shard-moves = 1",
    );
}

/// A group adopts no new configuration while it awaits a shard, so g2 cannot acknowledge the final
/// chunk of s1 until s2 arrives. Each timeout makes the source guess another leader for g2. The
/// throttled chunks of s2 must still go to the leader that g2's replicas named.
#[test]
fn throttled_chunk_follows_leader_hint() {
    run_checked(
        "seed 96\nnetwork latency 1ms..30ms, loss 2%\nshards 9 machines, 3 groups, 3 shards\nload 9 keys, values 6kB\n\
         at 500ms throttle-moves 15kB/s\nat 1s move s0 to g1\nat 1200ms move s1 to g1\nat 1400ms move s2 to g1\nat 1600ms move s0 to g2\n\
         at 1800ms move s2 to g2\nat 2s move s0 to g2\nat 2200ms move s1 to g2\nat 2400ms move s1 to g1\nend 60s\nexpect settled",
    );
}

#[test]
fn partitioned_leader_counts_as_outage() {
    let load = "load 100 keys\ntraffic c: 50/s, 100% put, 20 clients\nend 6s";
    let unreplicated = format!(
        "shards 3 machines, 3 groups, 3 shards, 1 replica\n{load}\nat 2s partition n3 | others"
    );
    run_checked(&format!(
        "{unreplicated}\nexpect write-outage = 4s\nexpect unserved = 1\nexpect keys-affected > 20%"
    ));
    run_checked(&format!(
        "{unreplicated}\nat 4s heal\nexpect write-outage = 2s\nexpect unserved = 0\nexpect affected-directly > 1%"
    ));
    // n4 is a controller node, so isolating it interrupts no writes.
    for (partition, outage) in [("g1.leader | others", "in 100ms..1s"), ("n4 | others", "= 0ms")] {
        run_checked(&format!(
            "shards 3 machines, 1 group\n{load}\nat 2s partition {partition}\nexpect write-outage {outage}\nexpect unserved = 0"
        ));
    }
}

#[test]
fn key_downtime_includes_requests_still_waiting() {
    let text = "shards 3 machines, 2 groups, 2 shards\nload 400 keys, values 1kB\ntraffic c: 50/s, 100% get\n\
                at 500ms throttle-moves 10kB/s\nat 1s move s0 to g2\nend 5s\nexpect shard-moves = 0";
    for (extra, downtime) in [("", "in 3s..4s"), ("at 2s cancel-move s0", "in 500ms..1500ms")] {
        let session = run_checked(&format!("{text}\n{extra}\nexpect key-downtime {downtime}"));
        // Verdict 1 is that of the second `expect` line, on `key-downtime`.
        assert_eq!(session.verdicts()[1].holds, Some(true));
    }
}

/// Four regions on three groups can never be balanced, so the balancer must stop moving them.
#[test]
fn balancer_converges_under_uniform_load() {
    let session = run_checked(
        "shards 3 machines, 3 groups, 4 regions, balance load\nload 400 keys \"u{n4}\"\n\
         traffic c: 300/s, 100% get, keys uniform of 400, 20 clients\nend 60s\nexpect group-load > 1.3",
    );
    let metrics = session
        .lab_views::<Process>()
        .find_map(|view| view.lab_metrics())
        .expect("scenario should have a sharded store");
    assert!(
        metrics
            .migrations
            .iter()
            .all(|record| record.decided_at < Time::ZERO + Duration::seconds(15)),
        "{:?}",
        metrics.migrations
    );
}

#[test]
fn rejected_scans_are_counted_with_forwarding() {
    let mut total_rejected = 0;
    for seed in 1..=6 {
        let session = run(
            LABS,
            &format!(
                "seed {seed}\nnetwork latency 1ms..3ms\ndisk sync 5ms\nshards 3 machines, 2 groups, 1 region, balance off, forward\n\
             load 20 keys\nat 1s traffic c: 1000/s, 100% scan, 20 clients\nat 1500ms move s0 to g2\nat 2s stop-traffic c\nend 3s\n"
            ),
        );
        let events = events(&session);
        let refused = events.iter().filter(|event| event.text.contains("shard not served here"));
        let refused = refused
            .filter(|event| {
                matches!(event.category, shardlab_runtime::session::EventCategory::Sent(_))
            })
            .count() as i64;
        assert_eq!(metric_millionths(&session, "wrong-shard-errors"), refused * 1_000_000);
        total_rejected += refused;
    }
    assert!(total_rejected > 0);
}

#[test]
fn forwarding_prevents_rejections() {
    for strategy in ["stop-copy", "catch-up", "on-demand", "dual-write", "atomic-slot"] {
        run_checked(&(migration_scenario(1, strategy) + "expect wrong-shard-errors > 0\n"));
        // No request timed out either.
        let extra = "expect wrong-shard-errors = 0\nexpect forwarded > 0\nexpect retries = 0\n";
        run_checked(&(migration_scenario(1, &format!("{strategy}, forward")) + extra));
    }
}

/// Five groups share three nodes under 50 closed-loop clients, while a 4 MB copy spans the
/// measurement.
#[test]
fn migration_costs_other_groups_at_most_5_percent_throughput() {
    let completed_ops = |extra: &str| {
        let session = run_checked(&format!(
            "network latency 1ms..3ms, bandwidth 100MB/s\nnode message 20us, entry 2us\n\
             shards 3 machines, 5 groups, 5 shards, snapshot every 100MB, moves catch-up\nload 5000 keys, values 4kB\n\
             at 500ms traffic c: closed, 50% get 50% put, keys uniform of 500, values 50B, 50 clients\n{extra}end 2s\n"
        ));
        let metrics = session
            .lab_views::<Process>()
            .find_map(|view| view.lab_metrics())
            .expect("scenario should have a sharded store");
        // `heat` counts operations per shard over time. Skip s0 and s1, which belong to the
        // migration's source and target groups.
        let unmoved =
            metrics.heat.since(Time::ZERO + Duration::seconds(1)).filter(|(shard, _)| shard.0 >= 2);
        unmoved.map(|(_, count)| count.completed).sum::<u32>()
    };
    let (baseline, moving) =
        (completed_ops(""), completed_ops("at 600ms move s0 to g2\nexpect migration-rate > 2MB\n"));
    println!("{baseline} operations without the move, {moving} with it");
    assert!(baseline > 2_000 && moving * 100 >= baseline * 95);
}

#[test]
fn operation_in_heat_area_ends_when_its_client_crashes() {
    let session = run_checked(
        "shards 3 machines, 1 group, 1 shard\nat 1s crash n1 n2 n3\nat 1100ms c: get k\n\
         at 1200ms crash c\nend 5s",
    );
    let in_second = |second| {
        let from = Time::ZERO + Duration::seconds(second);
        let until = from + Duration::seconds(1);
        let area = HeatArea { range: RowRange::Shards(0..1), from, until };
        view_model::operations(&session, /* cluster */ 0, &area, /* limit */ 1)
    };
    assert!(in_second(1).slowest[0].text.contains("its client crashed after 100"));
    assert_eq!(in_second(2).count, 0);
}

#[test]
fn group_view_ignores_a_paused_leader_that_was_replaced() {
    // With this seed, n1 is the first leader.
    let session =
        run_checked("seed 3\nshards 3 machines, 1 group, 1 shard\nat 1s pause n1\nend 4s");
    let store = view_model::store(&session, /* cluster */ 0).expect("store should exist");
    let group = store.groups.iter().find(|group| group.name == "g1").expect("g1 should exist");
    assert!(matches!(group.leader.as_deref(), Some("n2" | "n3")), "{group:?}");
}

#[test]
fn request_messages_show_all_arguments() {
    let session = run_checked(
        "shards 3 machines, 1 group, 1 shard\nat 1s c: cas x 1 2\nat 1s c: scan a 5\nend 2s",
    );
    let all_events = session.events(0, u32::MAX);
    for text in ["g1: cas x 1 2", "g1: scan a 5"] {
        assert!(all_events.iter().any(|event| event.text.contains(text)), "{text}");
    }
}

#[test]
fn heat_map_accounts_for_all_cpu_time() {
    for sharding in ["4 shards", "4 regions"] {
        let session = run_checked(&format!(
            "node message 30us\nshards 3 machines, 2 groups, {sharding}\nload 60 keys\n\
             at 1s traffic c: 200/s, 50% get 50% put, keys zipf 1.2, 8 clients\nat 1500ms move s0 to g2\nend 2s"
        ));
        let view =
            session.lab_views::<Process>().next().expect("scenario should have a sharded store");
        let map = HeatMap::build(view, GridSize { columns: 8, rows: 4 }, /* area */ None)
            .expect("heat map should exist");
        let rows = map
            .grid
            .rows
            .iter()
            .map(|row| row.iter().copied().fold(HeatCell::default(), HeatCell::combine));
        let rows: Vec<HeatCell> = rows.collect();
        let argmax = |value_of: fn(&HeatCell) -> u64| {
            (0..rows.len()).max_by_key(|row| value_of(&rows[*row]))
        };
        assert_eq!(
            argmax(|cell| cell.service_time.0),
            argmax(|cell| u64::from(cell.reads + cell.writes)),
            "{sharding}"
        );
        // `cpu_overhead` is the CPU time that belongs to no key, such as that of heartbeats.
        let total = rows.iter().fold(map.cpu_overhead, |total, cell| total + cell.service_time);
        let is_storage_delivery = |event: &EventView| {
            event.kind == "delivered" && ["n1", "n2", "n3"].contains(&&*event.node_name)
        };
        let messages = events(&session).into_iter().filter(is_storage_delivery).count() as u64;
        assert_eq!(total, Duration::micros(30 * messages), "{sharding}");
        assert!(Duration::ZERO < map.cpu_overhead && map.cpu_overhead < total, "{sharding}");
    }
}

#[test]
fn classifies_historical_and_rejected_reads() {
    let base_scenario = "network latency 1ms..3ms\nshards 3 machines, 2 groups, 2 regions, balance off, versions 3s\n\
                 at 1s c1: put a 10\nat 2s c1: put a 40\nend 9s\n";
    run_checked(&format!(
        "{base_scenario}at 3500ms c2: get a by snapshot 2s ago\nat 3600ms c2: scan a 5 by snapshot 2s ago\nat 4s c2: get a\n\
         expect stable-snapshots\nexpect stale-reads = 0\nexpect linearizable\nexpect staleness-max > 1s\n"
    ));
    // Both reads are rejected: one lies in the future, and one is older than the retained versions.
    run_checked(&format!(
        "{base_scenario}skew c3 2s\nat 3s c3: get a by snapshot\nat 8s c2: get a by snapshot 6500ms ago\n\
         expect failed = 2\nexpect available = 50%\n"
    ));
    let session = run_checked(&format!(
        "{base_scenario}at 3s c2: get a by snapshot 2s ago\nat 4s c2: get a\nexpect linearizable\n"
    ));
    assert!(session.verdicts()[0].reason.contains("excludes 1 read at past timestamps"));
    // A current-time snapshot on a slow clock does miss a write.
    run_checked(&format!(
        "{base_scenario}skew c2 -1s\nat 2500ms c2: get a by snapshot\nexpect stale-reads = 1\n"
    ));
}

#[test]
fn snapshot_scan_is_consistent_across_groups() {
    let text = include_str!("../../../../../static/scenarios/shards/region-versions.lab");
    let session = run_checked(text);
    let found = events(&session).into_iter().filter(|event| event.text.contains(" as of 1.5"));
    let read_events: Vec<String> = found.map(|event| event.text).collect();
    assert!(
        ["g1, s0 as of 1.5s: a = 10", "g2, s1 as of 1.5s: z = 90"]
            .iter()
            .all(|expected| read_events.iter().any(|text| text.starts_with(expected))),
        "{read_events:?}"
    );
    assert!(read_events.iter().any(|text| text.contains("too old")), "{read_events:?}");
}

#[test]
fn old_versions_count_towards_region_size() {
    let text = |extra: &str| {
        format!(
            "shards 3 machines, 2 groups, 1 region, split-size 8kB, split-load 1000/s{extra}\nload 20 keys, values 100B\n\
             traffic c: 100/s, 100% put, values 100B, 4 clients\nend 3s\nexpect linearizable\n"
        )
    };
    run_checked(&(text("") + "expect region-splits = 0"));
    run_checked(&(text(", versions 2s") + "expect region-splits > 0"));
}

#[test]
fn rack_diversity_survives_balancing_repair_and_drain() {
    let session = run_checked(
        "network latency 1ms..3ms\nshards 9 machines, 1 group, 1 region, split-load 40/s, balance group-per-shard\n\
         rack r1: n1 n2 n3\nrack r2: n4 n5 n6\nrack r3: n7 n8 n9\nload 200 keys\ntraffic c: 120/s, 10 clients\n\
         at 10s drain n1\nat 14s crash n4\nend 26s\nexpect linearizable\nexpect group-count > 2\nexpect replica-moves > 1\n",
    );
    let configs = configurations(&session);
    for group in configs.iter().flat_map(|config| config.groups.iter()) {
        // Node IDs start at 0 for n1, and each rack has three consecutive nodes.
        let mut racks: Vec<u32> = group.machines.iter().map(|node| node.0 / 3).collect();
        racks.sort_unstable();
        assert_eq!(racks, [0, 1, 2], "{group:?}");
    }
    let mut final_nodes =
        configs[configs.len() - 1].groups.iter().flat_map(|group| group.machines.iter());
    // No replica remains on the drained n1 or the crashed n4.
    assert!(final_nodes.all(|node| ![0, 3].contains(&node.0)));
}

#[test]
fn blocked_drain_reports_reason_until_node_joins() {
    let text = "shards 3 machines, 2 groups, 2 shards, balance group-per-shard\nat 1s drain n1\n";
    let store = |session: &Session| {
        session
            .lab_views::<Process>()
            .find_map(inspect::store)
            .expect("scenario should have a sharded store")
    };
    let stuck = store(&run_checked(&format!("{text}end 8s\nexpect not settled\n")));
    assert!(
        stuck
            .balancer_idle_reasons
            .iter()
            .any(|reason| reason.contains("no replacement node is available")),
        "{stuck:?}"
    );
    let recovered = store(&run_checked(&format!("{text}at 4s join n7\nend 12s\nexpect settled\n")));
    // `is_member` means that a group is in the current configuration. None of those remains on n1.
    let is_member =
        |name: &str| recovered.groups.iter().any(|group| group.name == name && group.is_member);
    assert!(
        !recovered.machines[0].replicas.iter().any(|replica| is_member(&replica.group)),
        "{recovered:?}"
    );
    let diagnostics = Session::open(LABS, "shards 3 machines\nat 1s drain n1\n").diagnostics();
    assert!(
        diagnostics.iter().any(|diagnostic| diagnostic.message.contains("balance group-per-shard")),
        "{diagnostics:?}"
    );
}

#[test]
fn drain_is_unsettled_until_replica_is_removed_and_ignores_unrelated_outages() {
    run_checked(
        "shards 2 machines, 1 group, 1 region, 1 replica, balance group-per-shard\nat 2s drain n1\nat 2100ms crash n2\nend 9s\nexpect not settled",
    );
    run_checked(
        "shards 6 machines, 2 groups, 2 shards, balance group-per-shard\nat 2s crash n4 n5\nat 3s drain n1\nend 6s\nexpect replica-moves = 1",
    );
}

#[test]
fn restores_rack_diversity_and_avoids_drained_nodes() {
    let base_scenario = "shards 6 machines, 1 group, 1 region, balance group-per-shard\nrack r1: n1 n2\nrack r2: n3 n4\nrack r3: n5 n6\n\
                 at 2s drain n1\nat 2s drain n2\n";
    run_checked(&format!(
        "{base_scenario}at 5s undrain n2\nat 10s crash r2\nend 12s\nexpect unserved = 0\nexpect replica-moves = 2"
    ));
    let configs = configurations(&run_checked(&format!("{base_scenario}at 5s join g2\nend 6s")));
    // The new group must avoid the drained n1 and n2, whose node IDs are 0 and 1.
    let mut joined = configs.iter().flat_map(|config| &config.groups[1..]).peekable();
    assert!(
        joined.peek().is_some() && joined.all(|group| group.machines.iter().all(|node| node.0 > 1))
    );
}

#[test]
fn a_reader_whose_clock_is_far_ahead_does_not_hide_later_writes() {
    run_checked(
        "shards 3 machines, 1 region, balance off, versions 3s\nskew c2 60s\nat 1s c1: put x old\nat 2s c2: get x by snapshot\n\
         at 3s c1: put x new\nat 4s c1: get x by snapshot\nat 4500ms c1: get x\nend 5s\nexpect stable-snapshots\nexpect linearizable",
    );
    let diagnostics =
        Session::open(LABS, "shards 3 machines\nat 1s c1: get x by snapshot\n").diagnostics();
    assert!(
        diagnostics.iter().any(|diagnostic| diagnostic.message.contains("require MVCC")),
        "{diagnostics:?}"
    );
}

#[test]
fn chunk_size_recovers_after_loss() {
    for seed in 1..=8 {
        run_checked(&format!(
            "seed {seed}\nnetwork latency 20ms, loss 2%\nshards 6 machines, 2 groups, 2 shards\nload 2000 keys, values 500B\n\
             at 3s move s0 to g2\nend 8s\nexpect settled\nexpect shard-downtime < 3s"
        ));
    }
}

#[test]
fn migration_completes_when_rtt_exceeds_initial_timeout() {
    run_checked(
        "network latency 70ms\nshards 6 machines, 2 groups, 2 shards\nload 2000 keys, values 1kB\n\
         at 2s move s0 to g2\nend 30s\nexpect settled\nexpect shard-moves = 1",
    );
}
