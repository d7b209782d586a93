//! Ports of the tests of DSLabs lab 4. The parent module defines the terms.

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
    let moves: String =
        (0..5).map(|shard| format!("at {}ms move s{shard} to g2\n", 2_000 + 100 * shard)).collect();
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
    let script =
        staggered("join", 2..=3, 1_000, 0) + &staggered("leave", 1..=2, 6_000, 0) + extra_script;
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
    let moves: String = (0..10).map(|shard| format!("at 2500ms move s{shard} to g2\n")).collect();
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
    run_store(RELIABLE, 3, 5, 13, &(script + "every 4s from 4s until 13s heal\nexpect p999 < 2s"));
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
