//! Crashes a client, or the leader of the source, target or controller group, at each step of a
//! shard migration. Also tests selectors such as `g1.leader`, by which faults name group leaders.
//! The controller is the Raft group that assigns shards to the other groups. `Time` is in
//! microseconds.
//!
//! The crash points are sampled: every 997th by default and every 113th in the full test suite.
//! A soak run divides its stride by `SHARDLAB_TEST_SCALE`, so setting that to 113 tries them
//! all.

use shardlab_base::Time;
use shardlab_lab_shards::Process;
use shardlab_lab_shards::view::inspect::{self, ShardMachineView};
use shardlab_runtime::session::Session;
use shardlab_runtime::session::view_model::TimelineLane;
use shardlab_testkit::{assert_holds, metric, run_headless, scale};

use crate::LABS;

/// Fault-free baseline: shard `s0`, which spans several chunks, moves from replica group `g1` to
/// `g2`. `settled` requires that migrations finish and all groups have the latest shard map.
/// `one-owner` requires that no two groups serve a shard at once.
const SCENARIO: &str = "\
seed     3
network  latency 1ms..2ms
shards   6 machines, 2 groups, 2 shards, poll 20ms, timeout 100ms, moves STRATEGY
load     80 keys \"user:{n}\", values 2kB
traffic  c: 150/s, 30% get 30% put 20% cas 20% append, keys uniform of 6, 5 clients
at 1s    move s0 to g2
at 3s    stop-traffic c
end      5s
expect   linearizable
expect   durable
expect   one-owner
expect   settled
";

/// Timed to race with the end of the copy.
const CANCEL_COMMAND: &str = "at 1030ms cancel-move s0\n";

const STRATEGIES: [&str; 5] = ["stop-copy", "catch-up", "on-demand", "dual-write", "atomic-slot"];

/// The moments at which to crash a node, and the nodes to crash.
struct CrashPoints {
    times: Vec<Time>,
    leaders: [String; 3],
}

/// Event times during the migration, and the source, target and controller leaders.
fn crash_points(session: &Session) -> CrashPoints {
    let events = session.events(0, session.event_count());
    let leader_of = |group: &str| {
        let text = format!("leads {group}, ");
        let mut elections = events.iter().rev().filter(|event| event.text.contains(&text));
        elections
            .next()
            .unwrap_or_else(|| panic!("no leader was elected for {group}"))
            .node_name
            .clone()
    };
    // The migration starts when the controller commits the configuration for the `move` at 1 s.
    let first =
        events.iter().position(|event| event.kind == "configured" && event.at >= Time(1_000_000));
    let last =
        events.iter().rposition(|event| ["shard-deleted", "move-cancelled"].contains(&event.kind));
    let (first, last) = (
        first.expect("migration should start"),
        last.expect("migration should finish or be cancelled"),
    );
    let mut times: Vec<Time> = events[first..=last].iter().map(|event| event.at).collect();
    // Also crash just after the last event.
    times.push(Time(events[last].at.0 + 1));
    times.dedup();
    CrashPoints { times, leaders: [leader_of("g1"), leader_of("g2"), leader_of("the controller")] }
}

fn crash_scenarios(strategy: &str, extra_lines: &str) -> Vec<String> {
    let base = SCENARIO.replace("STRATEGY", strategy) + extra_lines;
    let CrashPoints { times, leaders } = crash_points(&run_headless(LABS, &base));
    let mut scenarios = Vec::new();
    // `wipe` is a crash that also erases the disk. `c1` is the first client.
    let faults = leaders.iter().flat_map(|node| [("crash", &**node), ("wipe", node)]);
    for (fault, node) in faults.chain([("crash", "c1")]) {
        for Time(time) in &times {
            let restart_at = time + 400_000;
            scenarios.push(format!(
                "{base}at {time}us {fault} {node}\nat {restart_at}us restart {node}\n"
            ));
        }
    }
    scenarios
}

#[test]
fn migration_survives_crash_at_each_step() {
    let (quick_stride, full_stride) = (997, 113);
    let stride = scale::step(quick_stride, full_stride);
    for (strategy, extra_lines) in
        STRATEGIES.into_iter().flat_map(|strategy| [(strategy, ""), (strategy, CANCEL_COMMAND)])
    {
        let scenarios = crash_scenarios(strategy, extra_lines);
        assert!(scenarios.len() > 150, "{strategy}: too few crash points");
        let sample: Vec<String> = scenarios.into_iter().step_by(stride).collect();
        scale::par_map(&sample, |scenario| assert_holds(&run_headless(LABS, scenario)));
    }
}

/// A store of three groups on five machines, whose controllers are n6 to n8.
fn run_script(lines: &str) -> Session {
    run_headless(LABS, &format!("shards 5 machines, 3 groups, 6 shards\n{lines}\nend 4s\n"))
}

#[test]
fn group_leader_selector_restarts_the_crashed_node() {
    for group in ["g1", "g3", "g4", "controller"] {
        // `restart` must pick the node that `crash` picked, although another node leads by then,
        // and although the clock skew in between uses a different leader selector.
        let fault = format!("at 2s crash {group}.leader\nat 3s restart {group}.leader");
        let mut session =
            run_script(&format!("at 500ms join g4\n{fault}\nat 2500ms skew leader 1ms"));
        assert_eq!(
            (session.diagnostics().len(), session.runtime_warnings().len()),
            (0, 0),
            "{group}"
        );
        let mut machines_at_millis = |millis: u64| {
            session.seek(Time(millis * 1_000));
            session
                .lab_views::<Process>()
                .find_map(inspect::store)
                .expect("scenario should have a sharded store")
                .machines
        };
        let is_leader = |machine: &&ShardMachineView| {
            // `ends_with`, because the controller group is displayed as "the controller".
            machine
                .replicas
                .iter()
                .any(|replica| replica.group.ends_with(group) && replica.is_leader)
        };
        let leader = machines_at_millis(1_999)
            .iter()
            .find(is_leader)
            .expect("group should have a leader")
            .name
            .clone();
        assert!(
            machines_at_millis(2_900)
                .iter()
                .find(is_leader)
                .is_some_and(|next| next.name != leader)
        );
        let events = session.events(0, u32::MAX).into_iter();
        // Faults at whole seconds after time 0 are the crash at 2 s and the restart at 3 s. This
        // omits the skew and the initial node starts, which the timeline also lists as faults.
        let faults =
            events.filter(|event| event.lane == TimelineLane::Fault && event.at.0 % 1_000_000 == 0);
        let affected: Vec<_> =
            faults.filter(|event| event.at.0 > 0).map(|event| event.node_name).collect();
        assert_eq!(affected, [leader.clone(), leader], "{group}");
    }
}

#[test]
fn drop_accepts_group_leader_selector() {
    let session = run_script("every 1ms from 1s until 1100ms drop g1.leader -> n2");
    assert!(metric(&session, "lost-messages") > 0);
    let warnings = run_script("at 1s drop controller.leader -> n1").runtime_warnings();
    assert!(warnings[0].message.contains("no message was in flight"), "{warnings:?}");
}

#[test]
fn confusing_groups_and_nodes_yields_one_diagnostic() {
    for (line, expected) in [
        ("at 1s crash g1", "use `g1.leader` for its leader"),
        ("at 1s partition controller | others", "use `controller.leader`"),
        ("when g1 shard-sent crash n1", "trigger never fires"),
        ("at 1s move s1 to n2", "`n2` is not a replica group"),
    ] {
        let session = run_script(line);
        let diagnostics = [session.diagnostics(), session.runtime_warnings()].concat();
        assert!(
            diagnostics.len() == 1 && diagnostics[0].message.contains(expected),
            "{line}: {diagnostics:?}"
        );
    }
    // These are valid. The `group` statement names a set of nodes, not a replica group, so `g9` can
    // crash. `leave` does accept a replica group.
    assert_eq!(run_script("group g9: n1 n2\nat 1s crash g9\nat 2s leave g1").diagnostics(), []);
    let mistyped =
        Session::open(LABS, "shards 3 machines\nwhen shard-snet crash n1\n").diagnostics();
    assert_eq!(mistyped[0].suggestion.as_deref(), Some("shard-sent"));
}
