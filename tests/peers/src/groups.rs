//! Measures what it costs three simulated hosts to run many Raft groups instead of one.
//!
//! Idle groups should cost almost nothing. They get eight seconds to elect leaders and to
//! *quiesce*, which means to stop sending heartbeats. The simulator's events are then counted for
//! ten seconds.
//!
//! Under load, the hosts should combine the messages and disk writes of all groups, for which they
//! wait 0.5 ms. For two seconds, 64 commands of 16 bytes are proposed per millisecond, to the
//! groups in turn. The CPU time, the messages and the disk writes of the fastest run are reported
//! per proposal.

use std::rc::Rc;

use shardlab::base::{Duration, NodeId, Rng};
use shardlab::raft::host::{App, Config, GroupId, Host, InitialGroup, Request};
use shardlab::raft::machine::Request as RaftRequest;
use shardlab::raft::{Index, Membership, Payload, Role};
use shardlab::sim::{DiskProfile, Event, LinkProfile, SimEventKind, World};
use shardlab_bench_report::{Measurement, Peer};

use crate::measure::cpu_seconds;

const HOSTS: u32 = 3;
/// The value of `quiesce_after` that disables quiescence.
const NEVER_QUIESCE: u32 = 0;
const TIMED_RUNS: usize = 3;
const LOAD_MILLIS: u64 = 2_000;
const PROPOSALS_PER_MILLI: u64 = 64;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
struct CounterApp;

impl Payload for CounterApp {
    type Command = [u64; 2];
    type State = u64;
    fn command_bytes(_: &[u64; 2]) -> u64 {
        16
    }
    fn state_bytes(_: &u64) -> u64 {
        8
    }
    fn state_digest(state: &u64) -> u64 {
        *state
    }
}

impl App for CounterApp {
    type Output = ();
    type Options = ();

    fn initial_state() -> u64 {
        0
    }
    fn apply(state: &mut u64, _: Index, _: &[u64; 2], (): &()) {
        *state += 1;
    }
}

type HostWorld = World<Host<CounterApp>>;
type Events = Vec<Event<Host<CounterApp>>>;

/// A group quiesces after `quiesce_after_heartbeats` idle heartbeats, or never if that is zero.
/// Hosts batch writes and messages for `linger`.
fn build_world(groups: u32, quiesce_after_heartbeats: u32, linger: Duration) -> HostWorld {
    let mut world = World::new(/* seed */ 1, LinkProfile::default());
    let members = Rc::new(Membership::from_voters((0..HOSTS).map(NodeId)));
    let groups: Vec<_> = (0..groups)
        .map(|group| InitialGroup { id: GroupId(group), members: members.clone() })
        .collect();
    let mut out = Vec::new();
    for host in 0..HOSTS {
        let seed = Rng::derive(/* seed */ 1, u64::from(host)).next_u64();
        let config = Config {
            groups: groups.clone(),
            seed,
            quiesce_after_heartbeats,
            linger,
            ..Config::default()
        };
        world.add_node(u64::from(host), Rc::new(config), DiskProfile::default());
    }
    for host in 0..HOSTS {
        world.start(NodeId(host), &mut out);
    }
    world
}

fn advance(
    world: &mut HostWorld,
    span: Duration,
    out: &mut Events,
    mut on_events: impl FnMut(&Events),
) {
    let until = world.now() + span;
    while world.next_due().is_some_and(|due| due <= until) {
        world.step(out);
        on_events(out);
        out.clear();
    }
    world.advance_to(until);
}

/// Events per simulated second.
fn idle_event_rate(groups: u32, quiesce_after: u32) -> f64 {
    let mut world = build_world(groups, quiesce_after, Duration::ZERO);
    let mut events = 0;
    let mut out = Vec::new();
    advance(&mut world, Duration::seconds(8), &mut out, |_| {});
    advance(&mut world, Duration::seconds(10), &mut out, |out| events += out.len() as u64);
    events as f64 / 10.0
}

/// The costs of one proposal under load.
struct ProposalCost {
    nanos: f64,
    messages: f64,
    disk_writes: f64,
}

fn leader(world: &HostWorld, group: u32) -> Option<NodeId> {
    (0..HOSTS).map(NodeId).find(|host| {
        let replica = world.machine(*host).and_then(|machine| machine.replica(GroupId(group)));
        replica.is_some_and(|member| member.node().role() == Role::Leader)
    })
}

fn measure_load(groups: u32) -> ProposalCost {
    let mut world =
        build_world(groups, Config::default().quiesce_after_heartbeats, Duration::micros(500));
    let mut out = Vec::new();
    // Let the groups elect leaders.
    advance(&mut world, Duration::seconds(4), &mut out, |_| {});
    let leaders: Vec<_> = (0..groups).map(|group| leader(&world, group)).collect();
    let (mut messages, mut writes) = (0_u64, 0_u64);
    let started = cpu_seconds();
    let mut count_io = |out: &Events| {
        for event in out {
            messages += u64::from(matches!(event.kind, SimEventKind::Sent { .. }));
            writes += u64::from(matches!(event.kind, SimEventKind::WriteCompleted { .. }));
        }
    };
    for proposal_index in 0..LOAD_MILLIS * PROPOSALS_PER_MILLI {
        let group = (proposal_index % u64::from(groups)) as u32;
        if let Some(leader) = leaders[group as usize] {
            let request = RaftRequest::Propose(vec![[proposal_index, proposal_index]]);
            world.request(leader, Request::Group(GroupId(group), request), &mut out);
            count_io(&out);
            out.clear();
        }
        if proposal_index % PROPOSALS_PER_MILLI == PROPOSALS_PER_MILLI - 1 {
            advance(&mut world, Duration::millis(1), &mut out, &mut count_io);
        }
    }
    // Let the last proposals commit.
    advance(&mut world, Duration::millis(200), &mut out, &mut count_io);
    let spent = cpu_seconds() - started;
    let proposals = (LOAD_MILLIS * PROPOSALS_PER_MILLI) as f64;
    let applied: u64 = (0..groups)
        .filter_map(|group| {
            world.machine(NodeId(0)).and_then(|machine| machine.replica(GroupId(group)))
        })
        .map(|member| *member.state())
        .sum();
    assert_eq!(applied, LOAD_MILLIS * PROPOSALS_PER_MILLI, "every proposal should be applied");
    ProposalCost {
        nanos: spent * 1e9 / proposals,
        messages: messages as f64 / proposals,
        disk_writes: writes as f64 / proposals,
    }
}

pub(crate) fn run() {
    let one_group = idle_event_rate(1, NEVER_QUIESCE);
    let idle = |name: &str, groups, quiesce_after| {
        Measurement::new(name, idle_event_rate(groups, quiesce_after), "events/s")
            .against(&Peer::baseline("One group without quiescence"), one_group)
    };
    idle("100 idle groups without quiescence", 100, NEVER_QUIESCE).report();
    let quiesce_after = Config::default().quiesce_after_heartbeats;
    idle("100 idle groups", 100, quiesce_after).ratio_at_most(3.0).report();
    idle("1000 idle groups", 1_000, quiesce_after).ratio_at_most(3.0).report();

    for (label, groups) in [("one group", 1), ("100 groups", 100), ("1000 groups", 1_000)] {
        let cost = (0..TIMED_RUNS)
            .map(|_| measure_load(groups))
            .min_by(|one, other| one.nanos.total_cmp(&other.nanos))
            .expect("there are runs");
        Measurement::new(format!("Time per proposal, {label}"), cost.nanos, "ns").report();
        Measurement::new(format!("Messages per proposal, {label}"), cost.messages, "").report();
        Measurement::new(format!("Disk writes per proposal, {label}"), cost.disk_writes, "")
            .report();
    }
}
