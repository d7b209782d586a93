//! Multi-group hosts under random faults: each group stays safe, recovers and quiesces.
//!
//! A host runs replicas of several Raft groups. An idle group *quiesces*: it stops its heartbeats
//! until it is woken. Even seeds replicate a checksum, and odd seeds the key-value state machine.

use std::rc::Rc;

use shardlab_base::hash::mix;
use shardlab_base::{Duration, NodeId, Rng};
use shardlab_lab_raft::system::kv::{Command, Kv, KvStore};
use shardlab_raft::host::{
    App, Config, GroupId, GroupReplica, Host, HostEvent, InitialGroup, Request, WakeReason,
};
use shardlab_raft::invariants::RaftChecker;
use shardlab_raft::machine::Request as RaftRequest;
use shardlab_raft::{self as raft, Index, Membership, Payload, Role};
use shardlab_runtime::client::{Op, OpKind};
use shardlab_sim::{
    DiskProfile, Event, Fault, LinkProfile, NetworkPartition, NodeSelector, PowerState,
    SimEventKind, World,
};
use shardlab_storage::{Key, Value};
use shardlab_testkit::scale;

/// Random actions per run.
const STEPS: u32 = 60;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
struct ChecksumApp;

/// A command count and an order-sensitive digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
struct Checksum {
    count: u64,
    digest: u64,
}

impl Payload for ChecksumApp {
    type Command = u32;
    type State = Checksum;
    fn command_bytes(_: &u32) -> u64 {
        4
    }
    fn state_bytes(_: &Checksum) -> u64 {
        16
    }
    fn state_digest(state: &Checksum) -> u64 {
        state.digest
    }
}

impl App for ChecksumApp {
    type Output = ();
    type Options = ();

    fn initial_state() -> Checksum {
        Checksum::default()
    }
    fn apply(state: &mut Checksum, _: Index, command: &u32, (): &()) {
        state.count += 1;
        state.digest = mix(state.digest ^ u64::from(*command));
    }
}

/// A state machine that the test can generate commands for.
trait TestApp: App + 'static {
    fn command(number: u32) -> Self::Command;
    /// Nonzero once any command has been applied.
    fn state_size(state: &Self::State) -> u64;
}

impl TestApp for ChecksumApp {
    fn command(number: u32) -> u32 {
        number
    }
    fn state_size(state: &Checksum) -> u64 {
        state.count
    }
}

/// Three client sessions append to seven keys.
impl TestApp for Kv {
    fn command(number: u32) -> Rc<Command> {
        let op = Op {
            kind: OpKind::Append,
            key: Key::new(&format!("k{}", number % 7)),
            value: Some(Value::Text(format!("{number};").into())),
            expected: None,
        };
        let (session, sequence) = (u64::from(number % 3), number / 3);
        Rc::new(Command::new(session, sequence, Rc::new([op])))
    }
    fn state_size(state: &Rc<KvStore>) -> u64 {
        state.items().count() as u64
    }
}

/// Counts the situations that the seeds, taken together, must exercise.
#[derive(Clone, Copy, Debug, Default)]
struct Coverage {
    quiesced: u32,
    woken_by_request: u32,
    woken_by_message: u32,
    /// A peer host timed out or restarted.
    woken_by_lost_peer: u32,
    /// A quiesced follower learned that its leader is no longer quiesced.
    woken_by_active_leader: u32,
    torn_writes: u32,
    replicas_destroyed: u32,
    disks_lost: u32,
    membership_changes: u32,
    compactions: u32,
    events: u64,
}

/// The situations that a run exercised, and the checks that it failed.
struct RunReport {
    coverage: Coverage,
    failures: Vec<String>,
}

struct FaultRun<A: TestApp> {
    world: World<Host<A>>,
    rng: Rng,
    /// One invariant checker for each group, indexed by group ID.
    checkers: Vec<RaftChecker>,
    coverage: Coverage,
    host_count: u32,
    /// A disk or replica was lost. A replica without its data counts toward no quorum until the
    /// other two readmit it, so a run allows only one such loss.
    has_lost_data: bool,
    next_command: u32,
}

impl<A: TestApp> FaultRun<A> {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::derive(seed, /* stream */ 99);
        let host_count = 3 + 2 * rng.below(2) as u32;
        let groups = 2 + rng.below(12) as u32;
        let links = LinkProfile {
            loss_ppm: 3_000,
            duplicate_ppm: 3_000,
            reorder_ppm: 10_000,
            ..LinkProfile::default()
        };
        let mut world = World::new(seed, links);
        // `linger` is how long a host batches writes and messages before flushing them.
        let linger = [Duration::ZERO, Duration::micros(500)][rng.below(2) as usize];
        for host in 0..host_count {
            let members = |group: u32| {
                // With five hosts, groups get different replica sets.
                Membership::from_voters((0..3).map(|offset| NodeId((group + offset) % host_count)))
            };
            let with_members =
                |group| InitialGroup { id: GroupId(group), members: Rc::new(members(group)) };
            let is_local = |group: &InitialGroup| group.members.contains(NodeId(host));
            let config = Config {
                groups: (0..groups).map(with_members).filter(is_local).collect(),
                seed: Rng::derive(seed, u64::from(host)).next_u64(),
                linger,
                // A small log limit forces frequent compaction.
                max_log_bytes: 600,
                raft: raft::Config { retained_entries: 4, ..raft::Config::default() },
                ..Config::default()
            };
            let rng_stream = u64::from(host);
            world.add_node(rng_stream, Rc::new(config), DiskProfile::default());
        }
        let checkers = (0..groups).map(|_| RaftChecker::new()).collect();
        let mut run = Self {
            world,
            rng,
            checkers,
            coverage: Coverage::default(),
            host_count,
            has_lost_data: false,
            next_command: 0,
        };
        for host in 0..host_count {
            run.with_world(|world, out| world.start(NodeId(host), out));
        }
        run
    }

    fn with_world<T>(
        &mut self,
        action: impl FnOnce(&mut World<Host<A>>, &mut Vec<Event<Host<A>>>) -> T,
    ) -> T {
        let mut out = Vec::new();
        let result = action(&mut self.world, &mut out);
        self.observe(&out);
        result
    }

    fn run_for(&mut self, duration: Duration) {
        let until = self.world.now() + duration;
        self.with_world(|world, out| {
            while world.next_due().is_some_and(|due| due <= until) {
                world.step(out);
            }
            world.advance_to(until);
        });
    }

    fn observe(&mut self, events: &[Event<Host<A>>]) {
        self.coverage.events += events.len() as u64;
        for event in events {
            let (at, seq, node) = (event.at, event.seq, event.node);
            match &event.kind {
                SimEventKind::Traced(HostEvent::Raft(group, raft_event)) => {
                    self.coverage.disks_lost +=
                        u32::from(matches!(raft_event, raft::RaftEvent::DiskLost { .. }));
                    self.checkers[group.0 as usize].observe(at, seq, node, raft_event);
                }
                SimEventKind::Traced(HostEvent::Quiesced(..)) => self.coverage.quiesced += 1,
                SimEventKind::Traced(HostEvent::Woke(_, reason)) => match reason {
                    WakeReason::Request => self.coverage.woken_by_request += 1,
                    WakeReason::Message => self.coverage.woken_by_message += 1,
                    WakeReason::PeerLost => self.coverage.woken_by_lost_peer += 1,
                    WakeReason::LeaderNotQuiesced => self.coverage.woken_by_active_leader += 1,
                },
                SimEventKind::Traced(HostEvent::Destroyed(group, _)) => {
                    self.coverage.replicas_destroyed += 1;
                    // To the group's checker, this is a disk wipe followed by a restart.
                    self.checkers[group.0 as usize].on_wiped(node);
                    self.checkers[group.0 as usize].on_started(node);
                }
                SimEventKind::Fault(Fault::Started) => {
                    self.checkers.iter_mut().for_each(|checker| checker.on_started(node));
                }
                SimEventKind::Fault(Fault::Wiped) => {
                    self.checkers.iter_mut().for_each(|checker| checker.on_wiped(node));
                }
                SimEventKind::Fault(Fault::WritesTorn { torn, .. }) => {
                    self.coverage.torn_writes += torn;
                }
                _ => {}
            }
        }
    }

    fn random_host(&mut self) -> NodeId {
        NodeId(self.rng.below(u64::from(self.host_count)) as u32)
    }

    fn random_group(&mut self) -> GroupId {
        GroupId(self.rng.below(self.checkers.len() as u64) as u32)
    }

    fn replica_hosts(&self, group: GroupId) -> Vec<NodeId> {
        (0..3).map(|offset| NodeId((group.0 + offset) % self.host_count)).collect()
    }

    fn leaders(&self, group: GroupId) -> Vec<NodeId> {
        let is_leader = |host: &NodeId| {
            let member = self.world.machine(*host).and_then(|machine| machine.replica(group));
            member.is_some_and(|member| member.node().role() == Role::Leader)
        };
        (0..self.host_count).map(NodeId).filter(is_leader).collect()
    }

    fn send_request(&mut self, host: NodeId, group: GroupId, request: RaftRequest<A>) {
        self.with_world(|world, out| world.request(host, Request::Group(group, request), out));
    }

    fn propose(&mut self, group: GroupId) {
        for leader in self.leaders(group) {
            let commands = (self.next_command..self.next_command + 3).map(A::command).collect();
            self.next_command += 3;
            self.send_request(leader, group, RaftRequest::Propose(commands));
        }
    }

    fn perform_random_action(&mut self) {
        let host = self.random_host();
        let group = self.random_group();
        match self.rng.below(20) {
            0..6 => {
                for _ in 0..self.rng.below(20) {
                    let group = self.random_group();
                    self.propose(group);
                }
            }
            6 | 7 => {
                if self.rng.below(2) == 0 {
                    self.with_world(|world, out| world.enable_torn_writes(host, out));
                }
                // Crash while writes are in flight.
                for group in (0..self.checkers.len() as u32).map(GroupId) {
                    self.propose(group);
                }
                let delay_micros = self.rng.below(2_500);
                self.run_for(Duration::micros(delay_micros));
                self.with_world(|world, out| world.crash(host, out));
            }
            8..11 => {
                let down = (0..self.host_count)
                    .map(NodeId)
                    .find(|host| self.world.power(*host) == PowerState::Down);
                if let Some(host) = down {
                    self.with_world(|world, out| world.start(host, out));
                }
            }
            11 => self.with_world(|world, out| world.pause(host, out)),
            12 => self.with_world(|world, out| world.resume(host, out)),
            13 => {
                let (left, right) =
                    (NodeSelector::Only(vec![host]), NodeSelector::AllExcept(vec![host]));
                let one_way = self.rng.below(2) == 0;
                self.with_world(|world, out| {
                    world.partition(NetworkPartition { left, right, one_way }, out);
                });
            }
            14 => self.with_world(World::heal_partitions),
            15 => self.send_request(host, group, RaftRequest::Read { lease: false }),
            16 => {
                // Transfer the group's leadership to `host`.
                for leader in self.leaders(group) {
                    self.send_request(leader, group, RaftRequest::TransferLeadership(host));
                }
            }
            17 => {
                // Restore all three voters, or sometimes remove one. After data loss none is
                // removed: if one of two voters has lost its data, the group has no quorum.
                let mut voters = self.replica_hosts(group);
                if self.rng.below(3) == 0 && !self.has_lost_data {
                    voters.retain(|voter| *voter != host);
                }
                for leader in self.leaders(group) {
                    self.send_request(
                        leader,
                        group,
                        RaftRequest::ChangeMembership {
                            voters: voters.clone(),
                            learners: Vec::new(),
                        },
                    );
                }
            }
            18 => self.run_for(Duration::seconds(2)),
            _ if !self.has_lost_data && self.rng.below(2) == 0 => self.lose_data(host, group),
            _ => {}
        }
        let idle_ms = self.rng.below(200);
        self.run_for(Duration::millis(idle_ms));
    }

    /// Wipes a host's disk or destroys one of its replicas.
    fn lose_data(&mut self, host: NodeId, group: GroupId) {
        self.has_lost_data = true;
        // Restore three voters first: two tolerate no data loss.
        self.heal_all();
        self.restore_memberships();
        self.run_for(Duration::seconds(3));
        if self.rng.below(2) == 0 {
            self.with_world(|world, out| world.wipe(host, out));
            self.with_world(|world, out| world.start(host, out));
        } else {
            self.with_world(|world, out| world.request(host, Request::Destroy(group), out));
            let downtime_ms = self.rng.below(3_000);
            self.run_for(Duration::millis(downtime_ms));
            let voters = self.replica_hosts(group);
            if voters.contains(&host) {
                self.with_world(|world, out| {
                    world.request(host, Request::Create(group, voters), out)
                });
            }
        }
        self.run_for(Duration::seconds(3));
    }

    fn heal_all(&mut self) {
        self.with_world(World::heal_partitions);
        for host in (0..self.host_count).map(NodeId) {
            self.with_world(|world, out| world.resume(host, out));
            if self.world.power(host) == PowerState::Down {
                self.with_world(|world, out| world.start(host, out));
            }
        }
        self.run_for(Duration::seconds(4));
    }

    fn restore_memberships(&mut self) {
        for group in (0..self.checkers.len() as u32).map(GroupId) {
            let voters = self.replica_hosts(group);
            for leader in self.leaders(group) {
                self.send_request(
                    leader,
                    group,
                    RaftRequest::ChangeMembership { voters: voters.clone(), learners: Vec::new() },
                );
            }
        }
    }

    /// Injects random faults, heals them, and returns the coverage and any failures.
    fn run_and_check(mut self) -> RunReport {
        for _ in 0..STEPS {
            self.perform_random_action();
        }
        let mut failures = Vec::new();
        self.heal_all();
        self.restore_memberships();
        self.run_for(Duration::seconds(4));
        let groups: Vec<GroupId> = (0..self.checkers.len() as u32).map(GroupId).collect();
        for group in &groups {
            let leaders = self.leaders(*group);
            if leaders.len() != 1 {
                failures
                    .push(format!("{group:?} should have exactly one leader, found {leaders:?}"));
            }
            self.propose(*group);
        }
        self.run_for(Duration::seconds(4));
        for group in &groups {
            let running_hosts =
                (0..self.host_count).filter_map(|host| self.world.machine(NodeId(host)));
            let replicas: Vec<_> = running_hosts.filter_map(|host| host.replica(*group)).collect();
            let digest = |member: &GroupReplica<A>| A::state_digest(member.state());
            if replicas.len() != 3
                || replicas.iter().any(|replica| digest(replica) != digest(replicas[0]))
            {
                let states: Vec<_> = replicas.iter().map(|replica| replica.state()).collect();
                failures.push(format!("{group:?} has missing or divergent replicas: {states:?}"));
            }
            let applied_size = replicas.first().map_or(0, |replica| A::state_size(replica.state()));
            if applied_size == 0 {
                failures.push(format!("{group:?} applied no commands"));
            }
            if !replicas.iter().all(|replica| replica.is_quiesced()) {
                let describe = |replica: &&GroupReplica<A>| {
                    let node = replica.node();
                    let membership = node.members();
                    let last = node.log().last();
                    let matched: Vec<_> = node
                        .progress()
                        .iter()
                        .map(|raft::progress::Peer { node: id, progress }| {
                            (*id, progress.matched, progress.acked_heartbeat_round)
                        })
                        .collect();
                    format!(
                        "{:?} {:?} {last} commit {:?} quiesced {} {membership:?} {matched:?}",
                        node.role(),
                        node.term(),
                        node.commit_index(),
                        replica.is_quiesced()
                    )
                };
                let details: Vec<_> = replicas.iter().map(describe).collect();
                failures.push(format!("{group:?} did not quiesce: {details:#?}"));
            }
        }
        for (group, checker) in self.checkers.iter().enumerate() {
            for violation in checker.violations().iter().take(3) {
                failures.push(format!(
                    "group {group}: {:?} at {}: {}",
                    violation.invariant, violation.seq, violation.message
                ));
            }
            let counts = checker.coverage();
            self.coverage.membership_changes += counts.membership_changes;
            self.coverage.compactions += counts.compactions;
        }
        RunReport { coverage: self.coverage, failures }
    }
}

#[test]
fn groups_stay_safe_under_faults_and_quiesce() {
    let mut total = Coverage::default();
    let mut failed_runs = Vec::new();
    // The default test run samples 8 of these seeds; a soak run uses them all.
    for seed in scale::seeds(8, 0..=99) {
        let RunReport { coverage, failures } = match seed % 2 {
            0 => FaultRun::<ChecksumApp>::new(seed).run_and_check(),
            _ => FaultRun::<Kv>::new(seed).run_and_check(),
        };
        let add = |sum: &mut u32, count: u32| *sum += count;
        add(&mut total.quiesced, coverage.quiesced);
        add(&mut total.woken_by_request, coverage.woken_by_request);
        add(&mut total.woken_by_message, coverage.woken_by_message);
        add(&mut total.woken_by_lost_peer, coverage.woken_by_lost_peer);
        add(&mut total.woken_by_active_leader, coverage.woken_by_active_leader);
        add(&mut total.torn_writes, coverage.torn_writes);
        add(&mut total.replicas_destroyed, coverage.replicas_destroyed);
        add(&mut total.disks_lost, coverage.disks_lost);
        add(&mut total.membership_changes, coverage.membership_changes);
        add(&mut total.compactions, coverage.compactions);
        total.events += coverage.events;
        if !failures.is_empty() {
            failed_runs.push(format!("seed {seed}: {failures:#?}"));
        }
    }
    println!("{total:?}");
    assert!(
        failed_runs.is_empty(),
        "{} failing seeds:\n{}",
        failed_runs.len(),
        failed_runs[..failed_runs.len().min(8)].join("\n")
    );
    let counts = [
        ("a group quiesced", total.quiesced),
        ("a request woke a group", total.woken_by_request),
        ("a message woke a group", total.woken_by_message),
        ("a lost peer woke a group", total.woken_by_lost_peer),
        ("an active leader woke a quiesced follower", total.woken_by_active_leader),
        ("a batched disk write was torn", total.torn_writes),
        ("a replica was destroyed", total.replicas_destroyed),
        ("a disk was lost", total.disks_lost),
        ("a membership changed", total.membership_changes),
        ("a log was compacted", total.compactions),
    ];
    // When a developer replays one failing seed, it cannot cover every situation.
    for (label, count) in counts {
        assert!(scale::is_replay() || count > 0, "not covered by any seed: {label}");
    }
}
