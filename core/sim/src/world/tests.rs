//! Tests of the simulator's semantics. `Time` literals are in microseconds.
//!
//! Each `Ping` node pings its neighbour at an interval, or after every pong if the interval is
//! zero. Its disk holds one number: a nonzero request is written there and then echoed.
//! `World` methods append the trace events that they cause to `out`.

use super::*;
use crate::network::{NetworkPartition, NodeSelector};
use crate::ping::{Ping, PingConfig, PingMessage};
use alloc::vec;

/// Makes `Ping` reply with its count of completed writes, behind a fence: the reply is held back
/// until all earlier writes complete.
const FENCE_REQUEST: u32 = 0;

/// A world whose nodes have started, and its trace so far.
struct StartedWorld {
    world: World<Ping>,
    out: Vec<Event<Ping>>,
}

fn two_nodes(interval: Duration) -> StartedWorld {
    let mut world = World::new(/* seed */ 7, LinkProfile::default());
    let mut out = Vec::new();
    for index in 0..2 {
        let config = PingConfig { neighbour: NodeId(1 - index), interval };
        world.add_node(/* RNG stream */ u64::from(index), config, DiskProfile::default());
    }
    world.start(NodeId(0), &mut out);
    world.start(NodeId(1), &mut out);
    StartedWorld { world, out }
}

fn run(world: &mut World<Ping>, until: Time, out: &mut Vec<Event<Ping>>) {
    while world.next_due().is_some_and(|due| due <= until) {
        world.step(out);
    }
    world.advance_to(until);
}

#[test]
fn runs_and_clones_are_deterministic() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::ZERO);
    run(&mut world, Time(50_000), &mut out);
    let mut copy = world.clone();
    run(&mut world, Time(90_000), &mut out);
    run(&mut copy, Time(90_000), &mut Vec::new());
    assert_eq!(world.trace_hash(), copy.trace_hash());
    let StartedWorld { world: mut rerun, mut out } = two_nodes(Duration::ZERO);
    run(&mut rerun, Time(90_000), &mut out);
    assert_eq!(world.trace_hash(), rerun.trace_hash());
    assert!(world.next_event_seq() > 100, "the run should produce over 100 events");
}

#[test]
fn adding_a_node_does_not_perturb_other_rng_streams() {
    let event_times = |add_third_node: bool| {
        let StartedWorld { mut world, mut out } = two_nodes(Duration::millis(10));
        if add_third_node {
            // The third node pings itself, so it never talks to the other two.
            let config = PingConfig { neighbour: NodeId(2), interval: Duration::millis(3) };
            let third = world.add_node(/* RNG stream */ 99, config, DiskProfile::default());
            world.start(third, &mut out);
        }
        run(&mut world, Time(200_000), &mut out);
        let on_original_nodes = |event: &&Event<Ping>| event.node.0 < 2;
        out.iter().filter(on_original_nodes).map(|event| (event.at, event.node)).collect::<Vec<_>>()
    };
    assert_eq!(event_times(false), event_times(true));
}

#[test]
fn persist_defers_later_effects() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::millis(500));
    world.request(NodeId(0), 42, &mut out);
    assert!(!out.iter().any(|event| matches!(event.kind, SimEventKind::Replied { .. })));
    assert_eq!(world.durable(NodeId(0)), Some(&0));
    run(&mut world, Time(100_000), &mut out);
    let completed =
        out.iter().find(|event| matches!(event.kind, SimEventKind::WriteCompleted { .. }));
    let replied = out.iter().find(|event| matches!(event.kind, SimEventKind::Replied { .. }));
    // An event's `cause` is the sequence number of the event that triggered it.
    assert_eq!(completed.map(|event| event.seq), replied.map(|event| event.cause));
    assert_eq!(world.durable(NodeId(0)), Some(&42));
}

#[test]
fn fence_waits_for_earlier_writes() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::millis(500));
    let replies = |out: &[Event<Ping>]| -> Vec<u32> {
        let reply = |event: &Event<Ping>| match event.kind {
            SimEventKind::Replied { reply, .. } => Some(reply),
            _ => None,
        };
        out.iter().filter_map(reply).collect()
    };
    world.request(NodeId(0), 42, &mut out);
    world.request(NodeId(0), FENCE_REQUEST, &mut out);
    assert_eq!(replies(&out), []);
    run(&mut world, Time(100_000), &mut out);
    // The fenced reply is 0 because it was computed before the write completed, then held back.
    assert_eq!(replies(&out), [42, 0]);
    // With no writes in flight, a fence is a no-op.
    world.request(NodeId(0), FENCE_REQUEST, &mut out);
    assert_eq!(replies(&out), [42, 0, 1]);
}

#[test]
fn crash_drops_fenced_effects() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::millis(500));
    world.request(NodeId(0), 42, &mut out);
    world.request(NodeId(0), FENCE_REQUEST, &mut out);
    world.crash(NodeId(0), &mut out);
    run(&mut world, Time(100_000), &mut out);
    assert!(!out.iter().any(|event| matches!(event.kind, SimEventKind::Replied { .. })));
}

#[test]
fn failed_write_drops_fenced_effects() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::millis(500));
    world.request(NodeId(0), 42, &mut out);
    world.request(NodeId(0), FENCE_REQUEST, &mut out);
    let slot = &mut world.nodes[0];
    slot.pending_writes[0].error = Some(WriteError::Failed);
    // `Ping` would halt, which drops the fence anyway. Without it, the node ignores the failure.
    slot.machine = None;
    run(&mut world, Time(100_000), &mut out);
    assert!(world.nodes[0].pending_writes.is_empty());
    assert!(!out.iter().any(|event| matches!(event.kind, SimEventKind::Replied { .. })));
}

#[test]
fn crash_drops_pending_write_and_reply() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::millis(500));
    world.request(NodeId(0), 42, &mut out);
    world.crash(NodeId(0), &mut out);
    run(&mut world, Time(100_000), &mut out);
    assert!(!out.iter().any(|event| matches!(event.kind, SimEventKind::Replied { .. })));
    assert_eq!(world.durable(NodeId(0)), Some(&0));
}

#[test]
fn crash_tears_in_flight_write() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::millis(500));
    world.enable_torn_writes(NodeId(0), &mut out);
    world.request(NodeId(0), 0x0001_0002, &mut out);
    world.crash(NodeId(0), &mut out);
    // When a `Ping` write tears, only its low 16 bits reach the disk.
    assert_eq!(world.durable(NodeId(0)), Some(&2));
}

#[test]
fn lying_fsync_loses_acked_write() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::millis(500));
    // The disk acknowledges each write a second before it is durable.
    let lag = Some(Duration::seconds(1));
    world.set_disk(
        NodeId(0),
        DiskProfile { durability_lag: lag, ..DiskProfile::default() },
        &mut out,
    );
    world.request(NodeId(0), 42, &mut out);
    run(&mut world, Time(100_000), &mut out);
    assert!(out.iter().any(|event| matches!(event.kind, SimEventKind::Replied { .. })));
    let mut uncrashed = world.clone();
    world.crash(NodeId(0), &mut out);
    assert_eq!(world.durable(NodeId(0)), Some(&0));
    assert!(out.iter().any(|event| matches!(
        event.kind,
        SimEventKind::Fault(Fault::UnsyncedWritesLost { writes: 1 })
    )));
    run(&mut uncrashed, Time(2_000_000), &mut Vec::new());
    assert_eq!(uncrashed.durable(NodeId(0)), Some(&42));
}

#[test]
fn resume_delivers_backlog() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::millis(10));
    world.pause(NodeId(1), &mut out);
    run(&mut world, Time(100_000), &mut out);
    let delivered = |out: &[Event<Ping>]| {
        let at_node_1 = |event: &&Event<Ping>| event.node == NodeId(1);
        out.iter()
            .filter(at_node_1)
            .filter(|event| matches!(event.kind, SimEventKind::Delivered { .. }))
            .count()
    };
    assert_eq!(delivered(&out), 0);
    world.resume(NodeId(1), &mut out);
    // Time does not advance, so only the pings that queued up during the pause are delivered.
    run(&mut world, Time(100_000), &mut out);
    assert!(delivered(&out) >= 9, "{}", delivered(&out));
}

#[test]
fn losses_record_their_reason() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::millis(10));
    world.crash(NodeId(1), &mut out);
    run(&mut world, Time(50_000), &mut out);
    world.start(NodeId(1), &mut out);
    let side = NodeSelector::Only(vec![NodeId(0)]);
    world.partition(
        NetworkPartition {
            right: NodeSelector::AllExcept(vec![NodeId(0)]),
            left: side,
            one_way: false,
        },
        &mut out,
    );
    run(&mut world, Time(90_000), &mut out);
    for expected in [LossReason::ReceiverDown, LossReason::Partitioned] {
        assert!(out.iter().any(
            |event| matches!(event.kind, SimEventKind::Lost { reason } if reason == expected)
        ));
    }
}

#[test]
fn messages_can_be_dropped_delayed_and_duplicated() {
    let arrivals = |fault: Option<MessageFault>| {
        let StartedWorld { mut world, mut out } = two_nodes(Duration::seconds(9));
        if let Some(fault) = fault {
            // The number indexes the link's in-flight messages, and there is no message 7.
            assert!(world.inject_message_fault(NodeId(0), NodeId(1), 0, fault, &mut out));
            assert!(!world.inject_message_fault(NodeId(0), NodeId(1), 7, fault, &mut out));
        }
        run(&mut world, Time(1_000_000), &mut out);
        let at_node_1 = |event: &&Event<Ping>| {
            event.node == NodeId(1) && matches!(event.kind, SimEventKind::Delivered { .. })
        };
        out.iter().filter(at_node_1).map(|event| event.at.0).collect::<Vec<_>>()
    };
    // Without a fault, node 1 receives one ping and one pong.
    assert_eq!(arrivals(None).len(), 2);
    assert_eq!(arrivals(Some(MessageFault::Drop)).len(), 1);
    assert_eq!(arrivals(Some(MessageFault::Duplicate)).len(), 3);
    let late = arrivals(Some(MessageFault::Delay(Duration::millis(500))));
    assert!(late.iter().any(|&at| at > 500_000), "{late:?}");
}

/// Node 1 takes `per_message` of CPU time to handle each message; node 0 takes none.
fn two_nodes_with_cpu_cost(per_message: Duration) -> StartedWorld {
    let StartedWorld { mut world, out } = two_nodes(Duration::ZERO);
    let change = NodeCostChange { per_message: Some(per_message), ..NodeCostChange::default() };
    world.preset_costs(NodeId(1), change);
    StartedWorld { world, out }
}

fn delivery_times_at_node_1(out: &[Event<Ping>]) -> Vec<Time> {
    let at_node_1 = out.iter().filter(|event| event.node == NodeId(1));
    at_node_1
        .filter(|event| matches!(event.kind, SimEventKind::Delivered { .. }))
        .map(|event| event.at)
        .collect()
}

#[test]
fn cpu_cost_serializes_message_processing() {
    let StartedWorld { mut world, mut out } = two_nodes_with_cpu_cost(Duration::millis(10));
    run(&mut world, Time(1_000_000), &mut out);
    let times = delivery_times_at_node_1(&out);
    assert!((90..=100).contains(&times.len()), "{}", times.len());
    assert!(times.windows(2).all(|window| window[1].since(window[0]) >= Duration::millis(10)));
    let load = world.cpu_load(NodeId(1)).unwrap_or_default();
    assert!(
        load.busy_time > Duration::millis(950) && load.busy_time <= Duration::seconds(1),
        "{load:?}"
    );
    assert!(load.peak_queue_len >= 2, "{load:?}");
    assert_eq!(world.cpu_load(NodeId(0)), None);
}

#[test]
fn an_overloaded_cpu_finishes_ongoing_work_first_and_drops_expired_work() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::seconds(10));
    let change =
        NodeCostChange { per_message: Some(Duration::millis(10)), ..NodeCostChange::default() };
    world.preset_costs(NodeId(1), change);
    let mut send = |world: &mut World<Ping>, admission| {
        let seq = world.next_event_seq();
        world.send(
            NodeId(0),
            NodeId(1),
            PingMessage::Pong(0),
            admission,
            /* cause */ 0,
            &mut out,
        );
        seq
    };
    run(&mut world, Time(100_000), &mut Vec::new());
    for _ in 0..30 {
        send(&mut world, Admission::NEW_WORK.within(Duration::millis(200)));
    }
    run(&mut world, Time(150_000), &mut Vec::new());
    let ongoing = send(&mut world, Admission::default());
    run(&mut world, Time(1_000_000), &mut out);
    let delivery = out.iter().find(|event| event.cause == ongoing && event.node == NodeId(1));
    assert!(delivery.unwrap().at < Time(180_000), "it waits only for the message in service");
    // New work may wait for 150 ms, in which the CPU starts 15 of the 30 messages and the other one.
    let is_expired = |event: &&Event<Ping>| {
        matches!(event.kind, SimEventKind::Lost { reason: LossReason::Expired })
    };
    assert!((14..=16).contains(&out.iter().filter(is_expired).count()));
}

#[test]
fn zero_cpu_cost_preserves_trace_hash() {
    let StartedWorld { world: mut baseline, mut out } = two_nodes(Duration::ZERO);
    run(&mut baseline, Time(50_000), &mut out);
    let StartedWorld { world: mut zero_cost, mut out } = two_nodes_with_cpu_cost(Duration::ZERO);
    run(&mut zero_cost, Time(50_000), &mut out);
    assert_eq!(baseline.trace_hash(), zero_cost.trace_hash());
}

#[test]
fn slowdown_scales_service_time_until_reset() {
    let StartedWorld { mut world, mut out } = two_nodes_with_cpu_cost(Duration::millis(2));
    // The percentage scales service time: 100 is normal, and 1,000 is ten times as long.
    let slowdown =
        |percent| NodeCostChange { slowdown_percent: Some(percent), ..NodeCostChange::default() };
    world.set_costs(NodeId(1), slowdown(1_000), &mut out);
    run(&mut world, Time(1_000_000), &mut out);
    let times = delivery_times_at_node_1(&out);
    assert!((40..=50).contains(&times.len()), "{}", times.len());
    assert!(times.windows(2).all(|window| window[1].since(window[0]) >= Duration::millis(20)));
    out.clear();
    world.set_costs(NodeId(1), slowdown(100), &mut out);
    run(&mut world, Time(1_500_000), &mut out);
    assert!(delivery_times_at_node_1(&out).len() > 150, "{}", delivery_times_at_node_1(&out).len());
}

#[test]
fn crash_clears_cpu_queue() {
    let StartedWorld { mut world, mut out } = two_nodes_with_cpu_cost(Duration::millis(10));
    run(&mut world, Time(105_000), &mut out);
    let queued = world.cpu_load(NodeId(1)).unwrap_or_default().queue_len;
    assert!(queued > 0);
    out.clear();
    world.crash(NodeId(1), &mut out);
    let lost = out
        .iter()
        .filter(|event| {
            matches!(event.kind, SimEventKind::Lost { reason: LossReason::ReceiverDown })
        })
        .count();
    assert_eq!(lost as u32, queued);
    let load = world.cpu_load(NodeId(1)).unwrap_or_default();
    assert_eq!(load.queue_len, 0);
    run(&mut world, Time(500_000), &mut out);
    let idle = world.cpu_load(NodeId(1)).unwrap_or_default();
    assert_eq!(idle.busy_time, load.busy_time, "a crashed node must not accumulate CPU time");
    world.start(NodeId(1), &mut out);
    out.clear();
    run(&mut world, Time(1_000_000), &mut out);
    assert!(delivery_times_at_node_1(&out).len() > 30);
}

#[test]
fn pause_suspends_cpu() {
    let StartedWorld { mut world, mut out } = two_nodes_with_cpu_cost(Duration::millis(10));
    run(&mut world, Time(105_000), &mut out);
    let before = world.cpu_load(NodeId(1)).unwrap_or_default();
    let last = delivery_times_at_node_1(&out).last().copied().unwrap_or_default();
    world.pause(NodeId(1), &mut out);
    out.clear();
    run(&mut world, Time(400_000), &mut out);
    assert_eq!(world.cpu_load(NodeId(1)).unwrap_or_default().busy_time, before.busy_time);
    assert_eq!(delivery_times_at_node_1(&out), []);
    world.resume(NodeId(1), &mut out);
    run(&mut world, Time(500_000), &mut out);
    let next = delivery_times_at_node_1(&out).first().copied().unwrap_or_default();
    // Service time spent before the pause is not repeated.
    let remaining_micros = Duration::millis(10).0 - Time(105_000).since(last).0;
    assert_eq!(next, Time(400_000) + Duration(remaining_micros));
}

#[test]
fn paused_node_drops_messages_beyond_its_buffer() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::micros(100));
    world.pause(NodeId(1), &mut out);
    run(&mut world, Time(4_000_000), &mut out);
    assert_eq!(world.nodes[1].pause_backlog.len(), fault::MAX_PAUSE_BACKLOG);
    let is_overflow = |event: &&Event<Ping>| {
        matches!(event.kind, SimEventKind::Lost { reason: LossReason::BufferFull })
    };
    // About 40,000 pings have arrived.
    assert!((7_000..7_500).contains(&out.iter().filter(is_overflow).count()));
}

#[test]
fn repeated_partitions_merge_and_keep_their_names() {
    let StartedWorld { mut world, mut out } = two_nodes(Duration::millis(500));
    for step in 1..500 {
        run(&mut world, Time(step), &mut out);
        let [left, right] = [0, 1].map(|node| NodeSelector::Only(vec![NodeId(node)]));
        world.partition(NetworkPartition { left, right, one_way: true }, &mut out);
        let rack = if step == 100 { "east" } else { "west" };
        world.name_last_partition_sides(&[rack.into()], &[]);
    }
    assert!(world.network().partitions().len() <= 64);
    world.apply_faults_to_new_node(NodeId(2), |name| name == "east");
    assert!(world.network().is_partitioned(NodeId(2), NodeId(1)));
    assert!(!world.network().is_partitioned(NodeId(1), NodeId(0)));
}
