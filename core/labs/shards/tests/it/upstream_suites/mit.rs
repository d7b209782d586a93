//! Ports of MIT 6.5840's shardkv tests (2025). The parent module defines the terms.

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
    let partitions = (1..=3)
        .map(|number| format!("at {number}s partition c1 | n{number}\nat {number}900ms heal\n"));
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
        let view =
            session.lab_views::<Process>().next().expect("scenario should have a sharded store");
        let servers = view.cluster.nodes().filter_map(|node| match view.cluster.machine(node)? {
            Process::Server(server) => Some(server),
            Process::Client(_) => None,
        });
        let stores =
            servers.flat_map(|server| server.replicas()).map(|(_, replica)| &replica.state().store);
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
    assert_eq!([3_400, 7_000].map(|millis| metric_at(&mut session, millis, "unserved")), [12, 0]);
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
    assert!(stable_shard_reads(&format!("at 2s crash {} {}\n", nodes_of(2), nodes_of(3))) >= 100);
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
    let moves =
        [2_900, 4_900, 6_900, 9_000].map(|millis| metric_at(&mut session, millis, "shard-moves"));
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
        assert_eq!(metric_at(&mut run_store(RELIABLE, 2, 1, 6, &script), 4_900, "shard-moves"), 6);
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
