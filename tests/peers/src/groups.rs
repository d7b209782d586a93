//! Multi-Raft overhead on three simulated hosts.
//!
//! Idle: counts simulator events for ten seconds, after eight seconds for the groups to elect
//! leaders and quiesce (stop sending heartbeats).
//!
//! Loaded: proposes 64 16-byte commands per millisecond to the groups in turn, for two seconds,
//! with 0.5 ms of batching. Reports proposals per CPU second (best of three runs), and messages and
//! disk writes per proposal.

use std::rc::Rc;

use rustix::time::{ClockId, clock_gettime};
use shardlab::base::{Duration, NodeId, Rng};
use shardlab::raft::host::{App, Config, GroupId, Host, Request};
use shardlab::raft::machine::Request as RaftRequest;
use shardlab::raft::{Index, Membership, Payload, Role};
use shardlab::sim::{DiskProfile, Event, LinkProfile, SimEventKind, World};

use crate::measure::report_target;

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

fn cpu_time() -> std::time::Duration {
    let spent = clock_gettime(ClockId::ProcessCPUTime);
    std::time::Duration::new(spent.tv_sec as u64, spent.tv_nsec as u32)
}

/// A group quiesces after `quiesce_after_heartbeats` idle heartbeats, or never if that is zero.
/// Hosts batch writes and messages for `linger`.
fn build_world(groups: u32, quiesce_after_heartbeats: u32, linger: Duration) -> HostWorld {
    let mut world = World::new(/* seed */ 1, LinkProfile::default());
    let members = Rc::new(Membership::from_voters((0..HOSTS).map(NodeId)));
    let groups: Vec<_> = (0..groups).map(|group| (GroupId(group), members.clone())).collect();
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
fn idle_event_rate(groups: u32, quiesce_after: u32) -> u64 {
    let mut world = build_world(groups, quiesce_after, Duration::ZERO);
    let mut events = 0;
    let mut out = Vec::new();
    advance(&mut world, Duration::seconds(8), &mut out, |_| {});
    advance(&mut world, Duration::seconds(10), &mut out, |out| events += out.len() as u64);
    events / 10
}

#[derive(Clone, Copy, Debug, Default)]
struct LoadStats {
    proposals_per_cpu_second: f64,
    messages_per_proposal: f64,
    writes_per_proposal: f64,
    /// Whether host 0 had applied every proposal by the end of the run.
    all_committed: bool,
}

fn leader(world: &HostWorld, group: u32) -> Option<NodeId> {
    (0..HOSTS).map(NodeId).find(|host| {
        let replica = world.machine(*host).and_then(|machine| machine.replica(GroupId(group)));
        replica.is_some_and(|member| member.node().role() == Role::Leader)
    })
}

fn measure_load(groups: u32) -> LoadStats {
    let mut best = LoadStats::default();
    for _ in 0..TIMED_RUNS {
        let mut world =
            build_world(groups, Config::default().quiesce_after_heartbeats, Duration::micros(500));
        let mut out = Vec::new();
        // Let the groups elect leaders.
        advance(&mut world, Duration::seconds(4), &mut out, |_| {});
        let leaders: Vec<_> = (0..groups).map(|group| leader(&world, group)).collect();
        let (mut messages, mut writes) = (0_u64, 0_u64);
        let started = cpu_time();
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
        let spent = cpu_time().checked_sub(started).unwrap_or_default().as_secs_f64();
        let proposals = (LOAD_MILLIS * PROPOSALS_PER_MILLI) as f64;
        let applied: u64 = (0..groups)
            .filter_map(|group| {
                world.machine(NodeId(0)).and_then(|machine| machine.replica(GroupId(group)))
            })
            .map(|member| *member.state())
            .sum();
        if proposals / spent > best.proposals_per_cpu_second {
            best = LoadStats {
                proposals_per_cpu_second: proposals / spent,
                messages_per_proposal: messages as f64 / proposals,
                writes_per_proposal: writes as f64 / proposals,
                all_committed: applied == LOAD_MILLIS * PROPOSALS_PER_MILLI,
            };
        }
    }
    best
}

/// Runs the benchmark and returns whether it met all targets.
pub(crate) fn run_benchmark() -> bool {
    let quiesce_after = Config::default().quiesce_after_heartbeats;
    let (one_group, unquiesced_100) =
        (idle_event_rate(1, NEVER_QUIESCE), idle_event_rate(100, NEVER_QUIESCE));
    let (quiesced_100, quiesced_1000) =
        (idle_event_rate(100, quiesce_after), idle_event_rate(1_000, quiesce_after));
    let mut passed = true;
    let events = |count: u64| format!("{count} events/s");
    passed &= report_target(
        "idle: one group, no quiescence",
        &events(one_group),
        "baseline",
        one_group > 0,
    );
    // This row is informational: it has no target, so it always passes.
    passed &= report_target(
        "idle: 100 groups, no quiescence",
        &events(unquiesced_100),
        "(heartbeats are coalesced)",
        true,
    );
    passed &= report_target(
        "idle: 100 groups",
        &events(quiesced_100),
        "at most 3x the baseline",
        quiesced_100 <= 3 * one_group,
    );
    passed &= report_target(
        "idle: 1,000 groups",
        &events(quiesced_1000),
        "at most 3x the baseline",
        quiesced_1000 <= 3 * one_group,
    );
    for groups in [1, 100, 1_000] {
        let load = measure_load(groups);
        let label = format!("loaded: {groups} groups");
        let measured = format!("{:.0} /s", load.proposals_per_cpu_second);
        let details = format!(
            "proposals per CPU second; {:.2} messages and {:.2} writes each",
            load.messages_per_proposal, load.writes_per_proposal
        );
        passed &= report_target(&label, &measured, &details, load.all_committed);
    }
    passed
}
