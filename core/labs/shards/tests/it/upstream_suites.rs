//! Ports of MIT 6.5840's shardkv tests (2025), DSLabs lab 4 and TiKV's pd-simulator cases.
//!
//! The original pass thresholds apply, but long runs are shortened, and seeded message orders
//! replace DSLabs' state search. A *configuration* assigns shards to groups. A join takes two here:
//! the first adds the group without shards, and the second moves shards to it.
//!
//! Tests keep their upstream names, in which a "clerk" is a client, "ctrler" and "master" mean the
//! controller, and `5a` to `5c` are parts of the MIT lab.
//!
//! Scenarios name nodes `n1`, replica groups `g1`, shards `s0` and clients `c1`. A region is a
//! range shard, as in TiKV. The metric `unserved` counts the shards that no group serves.
//! `shard-moves` counts completed migrations, and `failed` counts failed client operations.
//! `partition n1` isolates that node, and `partition a | b` separates the two sides.

use std::fmt::Write;
use std::rc::Rc;

use shardlab_base::Time;
use shardlab_lab_shards::Process;
use shardlab_lab_shards::configuration::Configuration;
use shardlab_lab_shards::controller::Controller;
use shardlab_runtime::session::Session;
use shardlab_testkit::{run, scale};

use crate::LABS;

const RELIABLE: &str = "network latency 1ms..3ms\n";
/// MIT's network loses a tenth of all messages and holds each back for up to 27 ms.
const UNRELIABLE: &str = "network latency 1ms..27ms, loss 10%\n";
/// The unreliable network of DSLabs.
const LOSSY: &str = "network latency 1ms..3ms, loss 20%\n";
/// `one-owner`: at most one group serves a shard at a time. `settled`: at the end, every group has
/// the latest configuration and all migrations have finished. `durable`: no acknowledged write is
/// lost.
const INVARIANTS: &str = "expect linearizable\nexpect durable\nexpect one-owner\nexpect settled\n";
const OPERATION_MIX: &str = "40% get 20% put 20% cas 20% append";
/// Events to simulate per call of `Session::compute`, which returns true once it is done.
const EVENTS_PER_BATCH: u32 = 1_000_000;

/// Asserts all expectations. `one-owner` and `settled` may stay untested, as when no shard moves.
fn run_checked(scenario: &str) -> Session {
    let session = run(LABS, scenario);
    for verdict in session.verdicts() {
        let is_unexercised =
            verdict.is_untested() && ["one-owner", "settled"].contains(&&*verdict.text);
        assert!(
            verdict.holds == Some(true) || is_unexercised,
            "{scenario}\n{}: {}",
            verdict.text,
            verdict.reason
        );
    }
    session
}

/// Runs traffic on 12 shards and 60 keys for `seconds`. The store starts with one group, but has
/// enough nodes for `groups` groups of three. `script` holds further scenario lines.
fn run_store(network: &str, groups: u32, clients: u32, seconds: u32, script: &str) -> Session {
    let (machines, rate) = (3 * groups, clients * if network == RELIABLE { 30 } else { 3 });
    run_checked(&format!(
        "{network}shards {machines} machines, 1 group, 12 shards, timeout 200ms, deadline 20s\nload 60 keys \"user:{{n}}\"\n\
        traffic c: {rate}/s, {OPERATION_MIX}, keys uniform of 60, {clients} clients\n{script}\nat {seconds}s stop-traffic c\nend {}s\n\
        {INVARIANTS}expect failed = 0\n",
        seconds + 1
    ))
}

/// A group's three dedicated nodes. The three controller nodes come after all storage nodes, so in
/// a store with nodes for two groups, `nodes_of(3)` names the controllers.
fn nodes_of(group: u32) -> String {
    format!("n{} n{} n{}", 3 * group - 2, 3 * group - 1, 3 * group)
}

/// Seeks to `millis` and returns a metric, converted from millionths to whole units.
fn metric_at(session: &mut Session, millis: u64, name: &str) -> i64 {
    session.seek(Time(millis * 1_000));
    while !session.compute(EVENTS_PER_BATCH) {}
    let found = session.metrics().into_iter().find(|metric| metric.name == name);
    found.unwrap_or_else(|| panic!("missing metric `{name}`")).value / 1_000_000
}

/// A configuration, and the number of shards that it gives to each group.
#[derive(PartialEq)]
struct CountedConfig {
    shard_counts: Vec<usize>,
    config: Rc<Configuration>,
}

/// Every configuration of the run, oldest first.
fn configurations(session: &mut Session) -> Vec<CountedConfig> {
    session.seek(session.end());
    while !session.compute(EVENTS_PER_BATCH) {}
    let view = session.lab_views::<Process>().next().expect("scenario should have a sharded store");
    let shard_counts = |config: &Configuration| {
        let owned_by = |id| config.owners.iter().filter(|owner| **owner == Some(id)).count();
        config.groups.iter().map(|group| owned_by(group.id)).collect()
    };
    view.lab_metrics()
        .expect("lab metrics should exist")
        .configurations
        .iter()
        .map(|published| CountedConfig {
            shard_counts: shard_counts(&published.config),
            config: published.config.clone(),
        })
        .collect()
}

fn final_shard_counts(session: &mut Session) -> Vec<usize> {
    let CountedConfig { shard_counts, .. } =
        configurations(session).pop().expect("a configuration should exist");
    shard_counts
}

/// Scenario lines that apply `command` to each group in turn, `step_ms` apart.
fn staggered(
    command: &str,
    groups: std::ops::RangeInclusive<u32>,
    start_ms: u32,
    step_ms: u32,
) -> String {
    (0..)
        .zip(groups)
        .map(|(round, group)| format!("at {}ms {command} g{group}\n", start_ms + round * step_ms))
        .collect()
}

/// A finished run, and the numbers of its reads that succeeded and failed.
struct OutageReads {
    session: Session,
    succeeded: i64,
    failed: i64,
}

/// Reads every key while `group` is down. Returns the success and failure counts.
fn read_with_group_down(group: u32, shards: u32, script: &str) -> OutageReads {
    let reads: String = (0..60).map(|key| format!("at 4s c{key}: get user:{key}\n")).collect();
    let mut session = run_checked(&format!(
        "{RELIABLE}shards 6 machines, 1 group, {shards} shards, deadline 1s\nload 60 keys \"user:{{n}}\"\n{script}\n\
        at 3500ms crash {}\n{reads}end 6s\nexpect linearizable\nexpect one-owner\n",
        nodes_of(group)
    ));
    let [total, failed] = ["operations", "failed"].map(|name| metric_at(&mut session, 6_000, name));
    let CountedConfig { config: last, .. } =
        configurations(&mut session).pop().expect("a configuration should exist");
    let is_down = |key: &u32| {
        let owner = last.owner(last.shard(&shardlab_storage::Key::new(&format!("user:{key}"))));
        owner.is_some_and(|owner_id| owner_id.0 == group)
    };
    assert_eq!(
        (total, failed),
        (60, (0..60).filter(is_down).count() as i64),
        "exactly the keys of the crashed group should fail"
    );
    OutageReads { session, succeeded: total - failed, failed }
}

mod mit {
    use super::*;

    #[test]
    fn init_query_5a() {
        let configs = configurations(&mut run_store(RELIABLE, 1, 1, 2, ""));
        let CountedConfig { shard_counts, config: first } = &configs[0];
        assert_eq!((configs.len(), shard_counts, first.epoch), (1, &vec![12], 1));
    }

    #[test]
    fn static_one_shard_group_5a() {
        // Partition the client from each possible leader in turn.
        let partitions = (1..=3).map(|number| {
            format!("at {number}s partition c1 | n{number}\nat {number}900ms heal\n")
        });
        run_store(RELIABLE, 1, 1, 5, &(partitions.collect::<String>() + "expect operations > 50"));
    }

    #[test]
    fn join_basic_5a() {
        for group in [1, 2] {
            let OutageReads { mut session, succeeded, failed } =
                read_with_group_down(group, 12, "at 1s join g2");
            assert!(succeeded > 0 && failed > 0 && final_shard_counts(&mut session) == [6, 6]);
        }
    }

    #[test]
    fn delete_basic_5a() {
        let mut session = run_checked(&format!(
            "{RELIABLE}shards 6 machines, 1 group, 12 shards\nload 60 keys \"user:{{n}}\", values 1kB\nat 1s join g2\nend 3s\n\
            expect settled\nexpect shard-moves = 6\n"
        ));
        let mut stored_bytes = |millis| {
            // Called only to seek to `millis`.
            metric_at(&mut session, millis, "shard-moves");
            let view = session
                .lab_views::<Process>()
                .next()
                .expect("scenario should have a sharded store");
            let servers =
                view.cluster.nodes().filter_map(|node| match view.cluster.machine(node)? {
                    Process::Server(server) => Some(server),
                    Process::Client(_) => None,
                });
            let stores = servers
                .flat_map(|server| server.replicas())
                .map(|(_, replica)| &replica.state().store);
            // A group also stores the shards that it is still handing over to another group.
            let data = stores.flat_map(|store| {
                store
                    .shards()
                    .map(|(_, shard)| &shard.data)
                    .chain(store.outgoing_shards().map(|outgoing| &outgoing.data))
            });
            // Each shard has three replicas.
            data.map(|shard| shard.live_and_history_bytes()).sum::<u64>() / 3
        };
        let (before, after) = (stored_bytes(900), stored_bytes(3_000));
        assert!(
            before >= 60_000 && after <= before + 10_000,
            "stored bytes went from {before} to {after}"
        );
    }

    #[test]
    fn join_leave_basic_5a() {
        let script = format!(
            "at 1s join g2\nat 2s leave g1\nat 3s crash {0}\nat 4s restart {0}\nat 4s join g1",
            nodes_of(1)
        );
        let mut session = run_store(RELIABLE, 2, 1, 6, &script);
        assert_eq!(metric_at(&mut session, 3_900, "unserved"), 0);
        // Each of the three membership changes moves six shards.
        assert_eq!(
            (final_shard_counts(&mut session), metric_at(&mut session, 7_000, "shard-moves")),
            (vec![6, 6], 18)
        );
    }

    fn join_and_leave_many(network: &str, clients: u32) {
        let seconds = if network == RELIABLE { 6 } else { 24 };
        // The groups start leaving halfway through the run.
        let script =
            staggered("join", 2..=9, 1_000, 100) + &staggered("leave", 2..=9, seconds * 500, 100);
        let mut session = run_store(network, 9, clients, seconds, &script);
        let configs = configurations(&mut session);
        assert!(configs.iter().any(|CountedConfig { shard_counts, .. }| shard_counts.len() == 9
            && shard_counts.iter().all(|count| (1..=2).contains(count))));
        assert_eq!(final_shard_counts(&mut session), [12]);
    }

    #[test]
    fn many_join_leave_reliable_5a_and_one_concurrent_clerk_reliable_5a() {
        join_and_leave_many(RELIABLE, 1);
    }

    #[test]
    fn many_join_leave_unreliable_5a_and_one_concurrent_clerk_unreliable_5a() {
        join_and_leave_many(UNRELIABLE, 1);
    }

    #[test]
    fn many_concurrent_clerk_reliable_5a() {
        join_and_leave_many(RELIABLE, 10);
    }

    #[test]
    fn many_concurrent_clerk_unreliable_5a() {
        join_and_leave_many(UNRELIABLE, 10);
    }

    #[test]
    fn shutdown_5a() {
        let group_nodes = [nodes_of(1), nodes_of(2), nodes_of(3)].join(" ");
        let script = staggered("join", 2..=3, 1_000, 0)
            + &format!("at 3s crash {group_nodes}\nat 3500ms restart {group_nodes}");
        let mut session = run_store(RELIABLE, 3, 1, 6, &script);
        assert_eq!(
            [3_400, 7_000].map(|millis| metric_at(&mut session, millis, "unserved")),
            [12, 0]
        );
    }

    /// Counts reads between 3 s and 7 s of a key whose shard never moves.
    fn stable_shard_reads(script: &str) -> i64 {
        let scenario = format!(
            "{RELIABLE}shards 18 machines, 5 groups, 12 shards\nload 60 keys \"user:{{n}}\"\n{script}end 7s\n"
        );
        let configs = configurations(&mut run_checked(&scenario));
        let owners = |key: &str| {
            let key = shardlab_storage::Key::new(key);
            configs
                .iter()
                .map(|CountedConfig { config, .. }| {
                    config.owner(config.shard(&key)).map(|group_id| group_id.0)
                })
                .collect::<Vec<_>>()
        };
        // Pick a key that stays in g1, a group that no caller crashes or removes.
        let key = (0..60)
            .map(|number| format!("user:{number}"))
            .find(|key| owners(key).iter().all(|owner| *owner == Some(1)));
        let key = key.expect("some shard should never leave g1");
        let scenario = format!(
            "{scenario}every 20ms from 3s until 7s c1: get {key}\nexpect p99 < 50ms\nexpect linearizable\n"
        );
        metric_at(&mut run_checked(&scenario), 7_000, "operations")
    }

    #[test]
    fn progress_shutdown_5a() {
        assert!(
            stable_shard_reads(&format!("at 2s crash {} {}\n", nodes_of(2), nodes_of(3))) >= 100
        );
    }

    #[test]
    fn progress_join_5a() {
        let script = "every 1s from 2s until 6s join g6\nevery 1s from 2700ms until 6s leave g6\nexpect shard-moves >= 12\n";
        assert!(stable_shard_reads(script) >= 100);
    }

    #[test]
    fn join_leave_5b() {
        let script = format!(
            "at 1s crash {0}\nat 1s join g2\nat 3s restart {0}\nat 5s crash {1}\nat 5s leave g1\nat 7s restart {1}",
            nodes_of(1),
            nodes_of(2)
        );
        let mut session = run_store(RELIABLE, 2, 1, 11, &script);
        let moves = [2_900, 4_900, 6_900, 9_000]
            .map(|millis| metric_at(&mut session, millis, "shard-moves"));
        assert_eq!(moves, [0, 6, 6, 12]);
    }

    /// Injects a controller fault right after each join or leave. `fault` maps a controller's node
    /// number (7 to 9) to the commands that start and end the fault.
    fn run_with_controller_faults(network: &str, clients: u32, fault: impl Fn(u32) -> [String; 2]) {
        let mut script = String::new();
        for round in 0..6 {
            let (millis, [fault, heal]) = (1_000 + 3_000 * round, fault(7 + round % 3));
            // Crash later than other faults, so that the controllers can persist the command.
            let min_delay_ms = if fault.starts_with("crash") { 15 } else { 1 };
            let command = ["join", "leave"][round as usize % 2];
            // The delay grows with each round, to interrupt a different stage of the change.
            let (fault_at_ms, heal_at_ms) = (millis + min_delay_ms + 4 * round, millis + 1_000);
            writeln!(
                script,
                "at {millis}ms {command} g2\nat {fault_at_ms}ms {fault}\nat {heal_at_ms}ms {heal}"
            )
            .expect("writing to a String cannot fail");
        }
        // `run_store` needs a client, so "no clients" is one that stops before the first command.
        let (clients, stop_traffic) =
            (clients.max(1), if clients == 0 { "at 900ms stop-traffic c\n" } else { "" });
        // Six joins and leaves move six shards each.
        let mut session = run_store(
            network,
            2,
            clients,
            21,
            &format!("{script}{stop_traffic}expect shard-moves = 36"),
        );
        assert_eq!(final_shard_counts(&mut session), [12]);
    }

    fn partition(node: u32) -> [String; 2] {
        [format!("partition n{node}"), "heal".to_owned()]
    }

    /// Stands in for MIT's competing controllers: on resuming, all three handle the same pending
    /// command at once, with possibly outdated beliefs about who leads.
    fn pause_all_controllers(_: u32) -> [String; 2] {
        ["pause", "resume"].map(|command| format!("{command} {}", nodes_of(3)))
    }

    #[test]
    fn recover_ctrler_5b() {
        run_with_controller_faults(RELIABLE, 1, |_| {
            ["crash", "restart"].map(|command| format!("{command} {}", nodes_of(3)))
        });
    }

    #[test]
    fn concurrent_reliable_5c() {
        run_with_controller_faults(RELIABLE, 1, pause_all_controllers);
    }

    #[test]
    fn acquire_lock_concurrent_unreliable_5c() {
        run_with_controller_faults(UNRELIABLE, 1, pause_all_controllers);
    }

    #[test]
    fn partition_controller_join_5c() {
        // n7 to n9 are the controllers.
        for node in 7..=9 {
            let script = format!(
                "at 1s crash {0}\nat 1s join g2\nat 2s partition n{node}\nat 3s restart {0}\nat 5s heal\nexpect configurations = 3",
                nodes_of(2)
            );
            assert_eq!(
                metric_at(&mut run_store(RELIABLE, 2, 1, 6, &script), 4_900, "shard-moves"),
                6
            );
        }
    }

    #[test]
    fn partition_recovery_reliable_no_clerk_5c() {
        run_with_controller_faults(RELIABLE, 0, partition);
    }

    #[test]
    fn partition_recovery_unreliable_no_clerk_5c() {
        run_with_controller_faults(UNRELIABLE, 0, partition);
    }

    #[test]
    fn partition_recovery_reliable_clerks_5c() {
        run_with_controller_faults(RELIABLE, 5, partition);
    }

    #[test]
    fn partition_recovery_unreliable_clerks_5c() {
        run_with_controller_faults(UNRELIABLE, 5, partition);
    }
}

mod dslabs {
    use super::*;

    const COMMANDS: &str = "at 1s join g2\nat 2s join g3\nat 3s move s0 to g3\nat 4s leave g1\n";

    fn config_history(seed: u32, commands: &str) -> Vec<CountedConfig> {
        configurations(&mut run_checked(&format!(
            "seed {seed}\n{RELIABLE}shards 9 machines, 1 group, 10 shards\n{commands}end 5s\n"
        )))
    }

    #[test]
    fn master_test01_commands_return_ok() {
        // The initial configuration, two for each join, a move and a leave.
        assert_eq!(config_history(1, COMMANDS).len(), 7);
    }

    #[test]
    fn master_test02_initial_query_returns_no_config() {
        let controller = Controller::default();
        assert!(controller.latest_config().is_none() && controller.configs_after(0).is_empty());
    }

    #[test]
    fn master_test03_commands_return_error() {
        // All are rejected: g1 has already joined, already owns s0, and is the last group.
        let commands = "at 1s join g1\nat 2s move s0 to g1\nat 3s leave g1\n";
        assert_eq!(config_history(1, commands).len(), 1);
    }

    #[test]
    fn master_test04_initial_config_correct() {
        let CountedConfig { shard_counts, config: first } = config_history(1, "").remove(0);
        assert_eq!((first.epoch, shard_counts, first.groups[0].machines.len()), (1, vec![10], 3));
    }

    #[test]
    fn master_test05_basic_join_leave() {
        let configs = config_history(1, COMMANDS);
        let shard_counts: Vec<&[usize]> =
            configs.iter().map(|counted| &counted.shard_counts[..]).collect();
        assert_eq!(
            shard_counts,
            [&[10][..], &[10, 0], &[5, 5], &[5, 5, 0], &[4, 3, 3], &[3, 3, 4], &[5, 5]]
        );
        let moved: Vec<usize> =
            configs.windows(2).map(|pair| pair[0].config.moves(&pair[1].config).len()).collect();
        assert_eq!(moved, [0, 5, 0, 3, 1, 3]);
    }

    #[test]
    fn master_test06_historical_queries() {
        let mut session = run_checked(&format!(
            "{RELIABLE}shards 9 machines, 1 group, 10 shards\n{COMMANDS}end 5s\n"
        ));
        let configs: Vec<_> = configurations(&mut session)
            .into_iter()
            .map(|CountedConfig { config, .. }| config)
            .collect();
        let cluster =
            session.lab_clusters::<Process>().next().expect("scenario should have a sharded store");
        let last = cluster.nodes().last().and_then(|node| cluster.machine(node));
        let Some(Process::Server(server)) = last else {
            panic!("the last node should be a controller")
        };
        let (_, replica) = server.replicas().next().expect("controller node should host a replica");
        for epoch in 0..configs.len() {
            assert_eq!(replica.state().controller.configs_after(epoch as u32), &configs[epoch..]);
        }
    }

    #[test]
    fn master_test07_move_shards() {
        let moves: String = (0..5)
            .map(|shard| format!("at {}ms move s{shard} to g2\n", 2_000 + 100 * shard))
            .collect();
        let configs = config_history(1, &format!("at 1s join g2\n{moves}at 3s join g3\n"));
        // From the end of the join, g1 loses its five shards one by one.
        assert!(configs[2..8].iter().map(|counted| counted.shard_counts[0]).eq((0..=5).rev()));
        let CountedConfig { shard_counts: counts_after_g3_joined, .. } = &configs[9];
        assert_eq!(*counts_after_g3_joined, [3, 4, 3]);
    }

    #[test]
    fn master_test08_determinism() {
        assert!((2..6).all(|seed| config_history(seed, COMMANDS) == config_history(1, COMMANDS)));
    }

    #[test]
    fn test01_basic() {
        run_store(RELIABLE, 1, 1, 2, "expect operations > 20");
    }

    fn join_leave(network: &str, extra_script: &str) {
        let script = staggered("join", 2..=3, 1_000, 0)
            + &staggered("leave", 1..=2, 6_000, 0)
            + extra_script;
        assert_eq!(final_shard_counts(&mut run_store(network, 3, 1, 12, &script)), [12]);
    }

    #[test]
    fn test02_join_leave() {
        join_leave(RELIABLE, "");
    }

    #[test]
    fn test03_shards_move_on_join() {
        let OutageReads { succeeded, .. } = read_with_group_down(1, 100, "at 1s join g2");
        assert!((20..40).contains(&succeeded), "{succeeded} of 60");
    }

    #[test]
    fn test04_shards_move_on_move() {
        let moves: String =
            (0..10).map(|shard| format!("at 2500ms move s{shard} to g2\n")).collect();
        let OutageReads { mut session, .. } =
            read_with_group_down(1, 100, &format!("at 1s join g2\n{moves}"));
        assert_eq!(final_shard_counts(&mut session), [40, 60]);
    }

    #[test]
    fn test05_progress_with_majorities() {
        // Isolate one replica of each group and one controller.
        join_leave(
            RELIABLE,
            "at 0s partition n3\nat 0s partition n6\nat 0s partition n9\nat 0s partition n12\nat 11s heal",
        );
    }

    #[test]
    fn test06_repeated_partitioning() {
        let mut script = staggered("join", 2..=3, 500, 0);
        for (round, group) in (0..3).flat_map(|round| (0..3).map(move |group| (round, group))) {
            writeln!(script, "at {}s partition n{}", 2 + 4 * round, 3 * group + round + 1)
                .expect("writing to a String cannot fail");
        }
        run_store(
            RELIABLE,
            3,
            5,
            13,
            &(script + "every 4s from 4s until 13s heal\nexpect p999 < 2s"),
        );
    }

    fn constant_movement(network: &str) {
        let mut script = staggered("join", 2..=3, 500, 0);
        // A stride of 5 visits all 12 shards in a scattered order.
        for round in 0..16 {
            writeln!(
                script,
                "at {}ms move s{} to g{}",
                4_000 + 500 * round,
                round * 5 % 12,
                1 + round % 3
            )
            .expect("writing to a String cannot fail");
        }
        run_store(network, 3, 5, 16, &(script + "expect p999 < 4s\nexpect shard-moves > 12"));
    }

    #[test]
    fn test07_constant_movement() {
        constant_movement(RELIABLE);
    }

    #[test]
    fn test08_join_leave_unreliable() {
        join_leave(LOSSY, "");
    }

    #[test]
    fn test09_constant_movement_unreliable() {
        constant_movement(LOSSY);
    }

    const UNORDERED: &str = "network latency 1ms..40ms, duplicate 20%, reorder 50%\n";

    #[test]
    fn test10_to_test14_searches() {
        // The seed's low three bits select 1 or 2 groups, 1 or 2 clients and 1 or 3 replicas.
        // Quick test runs use only 8 of the 40 seeds.
        for (groups, clients, replicas, seed) in scale::seeds(8, 0..=39)
            .into_iter()
            .map(|seed| (1 + seed % 2, 1 + seed / 2 % 2, 1 + seed / 4 % 2 * 2, seed))
        {
            let script = if groups == 2 { "at 200ms join g2\nat 1s leave g1\n" } else { "" };
            run_checked(&format!(
                "seed {seed}\n{UNORDERED}shards 6 machines, 1 group, 2 shards, {replicas} replicas, 1 controller\n\
                traffic c: 8/s, 50% get 50% append, keys uniform of 2, {clients} clients\n{script}at 4s stop-traffic c\nend 6s\n{INVARIANTS}"
            ));
        }
    }
}

mod pd_simulator {
    use super::*;

    /// In `options`, a region splits above `split-size` or `split-load`, and `balance` selects what
    /// to equalize across groups. `{n4}` pads key numbers to four digits, so they sort numerically.
    fn run_regions(options: &str, script: &str, seconds: u32) -> Session {
        run_checked(&format!(
            "{RELIABLE}shards 3 machines, 3 groups, {options}\nload 600 keys \"user:{{n4}}\", values 100B\n{script}\nend {seconds}s\n\
            expect durable\nexpect one-owner\n"
        ))
    }

    #[test]
    fn balancing_equalizes_region_counts() {
        let script: String =
            (0..12).map(|region| format!("at 500ms move s{region} to g1\n")).collect();
        let mut session = run_regions("12 regions, split-size 12kB, balance count", &script, 25);
        assert!(
            configurations(&mut session).iter().any(|counted| counted.shard_counts == [12, 0, 0])
        );
        assert_eq!(final_shard_counts(&mut session), [4, 4, 4]);
    }

    #[test]
    fn split_ends_with_at_least_five_regions_in_each_group() {
        let shard_counts =
            final_shard_counts(&mut run_regions("1 region, split-size 5kB, balance count", "", 40));
        assert!(shard_counts.iter().all(|count| *count >= 5), "{shard_counts:?}");
    }

    #[test]
    fn merge_ends_with_at_most_a_quarter_of_the_regions() {
        run_regions("16 regions, split-size 80kB, balance off", "expect region-count <= 4", 40);
    }

    #[test]
    fn hot_regions_spread_evenly_across_groups() {
        for (mix, tolerance) in [("100% get", 1), ("100% put", 2)] {
            // The first 33% of the keys get 95% of the requests: six regions, all in one group.
            let script = format!(
                "traffic c: 300/s, {mix}, keys hot 33% 95% of 600, values 100B, 10 clients"
            );
            let mut session = run_regions(
                "18 regions, split-size 10kB, split-load 1000/s, balance load",
                &script,
                20,
            );
            let configs = configurations(&mut session);
            let hot_regions_per_group = |config: &Configuration| {
                [1, 2, 3].map(|group| {
                    config.shards_in_key_order()[..6]
                        .iter()
                        .filter(|shard| {
                            config.owner(**shard).is_some_and(|group_id| group_id.0 == group)
                        })
                        .count()
                })
            };
            let (first, last) = (
                hot_regions_per_group(&configs[0].config),
                hot_regions_per_group(&configs[configs.len() - 1].config),
            );
            assert!(first.contains(&6), "{first:?}");
            assert!(
                last.iter()
                    .all(|first| last.iter().all(|second| first.abs_diff(*second) <= tolerance)),
                "{last:?}"
            );
        }
    }
}
