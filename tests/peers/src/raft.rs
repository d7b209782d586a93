//! Compares our Raft with raft-rs on three in-memory nodes and one thread.
//!
//! Proposes 100,000 16-byte entries in batches of 1 or 64, running to quiescence after each batch.
//! There are no ticks, serialization or compaction. Reports the CPU time of the fastest round, and
//! message counts.
//!
//! raft-rs uses pre-vote, check-quorum, 256 in-flight messages of up to 1 MiB, no logging, and
//! `batch_append` for batches.
//!
//! Two more benchmarks measure only our simulator, in time per event: with bare Raft nodes, and
//! as a *session*, which runs a scenario with clients, invariant checks and metrics.

use std::collections::VecDeque;
use std::rc::Rc;

use raft::prelude::*;
use raft::storage::MemStorage;
use shardlab::LABS;
use shardlab::base::{Duration, NodeId, Rng, Time};
use shardlab::machine::{Context, Effect};
use shardlab::raft as ours;
use shardlab::session::benchmark::{RAFT_SCENARIO, run_events};
use shardlab::sim::{DiskProfile, LinkProfile, World};
use shardlab_bench_report::{Measurement, Peer};

use crate::measure::{best_nanos_per_event, cpu_seconds, linked_crate};

const PROPOSALS: usize = 100_000;
const ROUNDS: usize = 7;
const ENTRY_BYTES: usize = 16;
/// Events per round of the session benchmark.
const SESSION_EVENTS: u32 = 500_000;

#[derive(Clone, Copy, Debug)]
struct Cost {
    seconds: f64,
    messages: u64,
}

// --- raft-rs -------------------------------------------------------------------------------------

struct RaftRsCluster {
    nodes: Vec<RawNode<MemStorage>>,
    committed_per_node: [usize; 3],
    queue: VecDeque<Message>,
    messages: u64,
}

impl RaftRsCluster {
    fn new(batch_append: bool) -> Result<Self, raft::Error> {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let nodes = (1..=3)
            .map(|id| {
                let config = raft::Config {
                    id,
                    election_tick: 10,
                    heartbeat_tick: 1,
                    max_inflight_msgs: 256,
                    max_size_per_msg: 1 << 20,
                    check_quorum: true,
                    pre_vote: true,
                    batch_append,
                    ..raft::Config::default()
                };
                let storage =
                    MemStorage::new_with_conf_state((vec![1, 2, 3], /* learners */ vec![]));
                RawNode::new(&config, storage, &logger)
            })
            .collect::<Result<_, _>>()?;
        Ok(Self { nodes, committed_per_node: [0; 3], queue: VecDeque::new(), messages: 0 })
    }

    /// Counts proposals only, not the empty entry that a new leader appends.
    fn add_committed(committed: &mut usize, entries: &[Entry]) {
        *committed += entries.iter().filter(|entry| !entry.data.is_empty()).count();
    }

    fn run_until_idle(&mut self) -> Result<(), raft::Error> {
        loop {
            let mut idle = true;
            for (index, node) in self.nodes.iter_mut().enumerate() {
                if !node.has_ready() {
                    continue;
                }
                idle = false;
                let mut ready = node.ready();
                self.queue.extend(ready.take_messages());
                Self::add_committed(
                    &mut self.committed_per_node[index],
                    &ready.take_committed_entries(),
                );
                let store = node.raft.raft_log.store.clone();
                // In raft-rs, `wl` takes the write lock and `hs` is the changed hard state.
                if !ready.entries().is_empty() {
                    store.wl().append(ready.entries())?;
                }
                if let Some(hard) = ready.hs() {
                    store.wl().set_hardstate(hard.clone());
                }
                self.queue.extend(ready.take_persisted_messages());
                let mut light_ready = node.advance(ready);
                self.queue.extend(light_ready.take_messages());
                Self::add_committed(
                    &mut self.committed_per_node[index],
                    &light_ready.take_committed_entries(),
                );
                node.advance_apply();
            }
            while let Some(message) = self.queue.pop_front() {
                idle = false;
                self.messages += 1;
                self.nodes[message.to as usize - 1].step(message)?;
            }
            if idle {
                return Ok(());
            }
        }
    }

    fn run(batch_size: usize) -> Result<Cost, raft::Error> {
        let mut cluster = Self::new(batch_size > 1)?;
        cluster.nodes[0].campaign()?;
        cluster.run_until_idle()?;
        cluster.messages = 0;
        let started = cpu_seconds();
        let mut done = 0;
        while done < PROPOSALS {
            let batch_len = batch_size.min(PROPOSALS - done);
            for number in 0..batch_len {
                cluster.nodes[0]
                    .propose(/* context */ vec![], entry_payload(done + number))?;
            }
            done += batch_len;
            cluster.run_until_idle()?;
            assert_eq!(
                cluster.committed_per_node[0], done,
                "the raft-rs leader should have committed the batch"
            );
        }
        let seconds = cpu_seconds() - started;
        assert_eq!(
            cluster.committed_per_node, [PROPOSALS; 3],
            "every raft-rs node should have committed all entries"
        );
        Ok(Cost { seconds, messages: cluster.messages })
    }
}

fn entry_payload(number: usize) -> Vec<u8> {
    let mut data = vec![0; ENTRY_BYTES];
    data[..8].copy_from_slice(&(number as u64 + 1).to_le_bytes());
    data
}

// --- Ours ----------------------------------------------------------------------------------------

/// Selects byte strings as Raft commands, with no state machine to snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct BytesPayload;

impl ours::Payload for BytesPayload {
    type Command = Vec<u8>;
    type State = ();
    fn command_bytes(command: &Vec<u8>) -> u64 {
        command.len() as u64
    }
    fn state_bytes((): &()) -> u64 {
        0
    }
    fn state_digest((): &()) -> u64 {
        0
    }
}

type Node = ours::Node<BytesPayload>;

struct ShardlabCluster {
    nodes: Vec<(Node, ours::Durable<BytesPayload>, Rng)>,
    committed_per_node: [usize; 3],
    /// Undelivered messages as (sender, receiver, message).
    queue: VecDeque<(NodeId, NodeId, ours::Message<BytesPayload>)>,
    effects: Vec<Effect<Node>>,
    messages: u64,
}

impl ShardlabCluster {
    fn new() -> Self {
        let initial_members = ours::Membership::from_voters((0..3).map(NodeId)).into();
        let config = ours::Config {
            initial_members,
            max_inflight_appends: 256,
            max_append_bytes: 1 << 20,
            ..ours::Config::default()
        };
        let config = config.into();
        let mut effects = Vec::new();
        let nodes = (0..3).map(|id| {
            let durable = ours::Durable::default();
            let mut rng = Rng::derive(1, u64::from(id));
            let mut ctx = Context::new(NodeId(id), Time(0), &mut rng, &mut effects);
            let node = Node::start(&config, &durable, &mut ctx);
            (node, durable, rng)
        });
        let nodes = nodes.collect();
        effects.clear();
        Self { nodes, committed_per_node: [0; 3], queue: VecDeque::new(), effects, messages: 0 }
    }

    /// Runs `act` on one node, carries out its effects and counts its newly committed commands.
    fn with_node(&mut self, index: usize, act: impl FnOnce(&mut Node, &mut Context<'_, Node>)) {
        let mut effects = std::mem::take(&mut self.effects);
        let (node, durable, rng) = &mut self.nodes[index];
        let id = NodeId(index as u32);
        act(node, &mut Context::new(id, Time(0), rng, &mut effects));
        // A `Stored` timer tells the node that a disk write is durable, which here is immediate.
        // Other timers, such as election timeouts, never fire.
        while !effects.is_empty() {
            let mut stored_timer = None;
            for effect in effects.drain(..) {
                match effect {
                    Effect::Send { to, message, .. } => self.queue.push_back((id, to, message)),
                    Effect::Persist(write) => write.apply(durable),
                    Effect::SetTimer { timer: timer @ ours::Timer::Stored(_), .. } => {
                        stored_timer = Some(timer);
                    }
                    Effect::SetTimer { .. } | Effect::CancelTimer(_) | Effect::Notify(_) => {}
                    Effect::Fence | Effect::Reply { .. } | Effect::Trace(_) => {}
                    Effect::Halt | Effect::ReadDisk { .. } => {}
                }
            }
            if let Some(timer) = stored_timer {
                node.on_timer(timer, &mut Context::new(id, Time(0), rng, &mut effects));
            }
        }
        while let Some(ours::IndexedEntry { entry, .. }) = node.take_next_committed() {
            self.committed_per_node[index] +=
                usize::from(matches!(entry.data, ours::EntryData::Command(_)));
        }
        self.effects = effects;
    }

    fn run_until_idle(&mut self) {
        while let Some((from, to, message)) = self.queue.pop_front() {
            self.messages += 1;
            self.with_node(to.index(), |node, ctx| node.receive(from, &message, ctx));
        }
    }

    fn run(batch_size: usize) -> Cost {
        let mut cluster = Self::new();
        cluster.with_node(0, Node::campaign);
        cluster.run_until_idle();
        cluster.messages = 0;
        let started = cpu_seconds();
        let mut done = 0;
        while done < PROPOSALS {
            let batch_len = batch_size.min(PROPOSALS - done);
            let commands = (done..done + batch_len).map(entry_payload).collect();
            cluster.with_node(0, |node, ctx| assert!(node.propose(commands, ctx).is_ok()));
            done += batch_len;
            cluster.run_until_idle();
            assert_eq!(
                cluster.committed_per_node[0], done,
                "the leader should have committed the batch"
            );
        }
        let seconds = cpu_seconds() - started;
        assert_eq!(
            cluster.committed_per_node, [PROPOSALS; 3],
            "every node should have committed all entries"
        );
        Cost { seconds, messages: cluster.messages }
    }
}

// --- Side by side --------------------------------------------------------------------------------

/// Runs both implementations in turn, and reports their costs for one batch size.
fn compare(batch_size: usize, max_time_ratio: f64) {
    let round = |_| {
        let peer_cost = RaftRsCluster::run(batch_size).expect("raft-rs failed");
        (ShardlabCluster::run(batch_size), peer_cost)
    };
    let (our_costs, peer_costs): (Vec<Cost>, Vec<Cost>) = (0..ROUNDS).map(round).unzip();
    let peer = Peer { name: "raft-rs".to_owned(), ..linked_crate("raft") };

    let best_nanos = |costs: &[Cost]| {
        let seconds = costs.iter().map(|cost| cost.seconds).fold(f64::INFINITY, f64::min);
        seconds * 1e9 / PROPOSALS as f64
    };
    Measurement::new(format!("Proposal, in batches of {batch_size}"), best_nanos(&our_costs), "ns")
        .against(&peer, best_nanos(&peer_costs))
        .ratio_at_most(max_time_ratio)
        .report();

    // A batch may cost eight messages: for each of two followers, one round trip to append the
    // entries and one to announce the commit.
    let per_batch = |cost: Cost| cost.messages as f64 / PROPOSALS.div_ceil(batch_size) as f64;
    Measurement::new(format!("Messages per batch of {batch_size}"), per_batch(our_costs[0]), "")
        .against(&peer, per_batch(peer_costs[0]))
        .at_most(8.0)
        .report();
}

/// Simulates five nodes with network, disks and tracing, at one proposal per 200 µs. Returns the
/// number of events.
fn simulate_cluster(proposals: u64) -> u64 {
    let mut world: World<Node> = World::new(/* seed */ 7, LinkProfile::default());
    let initial_members = ours::Membership::from_voters((0..5).map(NodeId)).into();
    let config: Rc<_> = ours::Config { initial_members, ..ours::Config::default() }.into();
    let mut discarded_events = Vec::new();
    for node in 0..5 {
        world.add_node(node, config.clone(), DiskProfile::default());
    }
    for node in 0..5 {
        world.start(NodeId(node), &mut discarded_events);
    }
    let mut until = world.now();
    let mut run = |world: &mut World<Node>, span: Duration| {
        until += span;
        while world.next_due().is_some_and(|due| due <= until) {
            world.step(&mut discarded_events);
            if discarded_events.len() > 4_096 {
                discarded_events.clear();
            }
        }
        world.advance_to(until);
    };
    // Wait for an election.
    run(&mut world, Duration::seconds(1));
    let is_leader = |node: &NodeId| {
        world.machine(*node).is_some_and(|machine| machine.role() == ours::Role::Leader)
    };
    let leader = (0..5).map(NodeId).find(is_leader).expect("a leader should be elected");
    let mut events = Vec::new();
    for number in 0..proposals {
        let command = entry_payload(number as usize);
        world.request(leader, ours::machine::Request::Propose(vec![command]), &mut events);
        events.clear();
        run(&mut world, Duration::micros(200));
    }
    run(&mut world, Duration::seconds(1));
    let all = (0..5).map(NodeId).filter_map(|node| world.machine(node));
    assert!(
        all.into_iter().all(|node| node.applied_index().0 > proposals),
        "every node should have applied all entries"
    );
    // Events are numbered consecutively, so the sequence number is their count.
    u64::from(world.next_event_seq())
}

pub(crate) fn run() {
    compare(/* batch_size */ 1, /* max_time_ratio */ 0.28);
    compare(/* batch_size */ 64, /* max_time_ratio */ 0.7);
    for (name, nanos) in [
        ("Event of five simulated nodes", best_nanos_per_event(|| simulate_cluster(20_000))),
        ("Event of a session with five nodes", session_nanos_per_event()),
    ] {
        Measurement::new(name, nanos, "ns").at_most(1_000.0).report();
    }
}

/// The time per event of a full Raft session, configured as in the page.
pub(crate) fn session_nanos_per_event() -> f64 {
    let simulate = || u64::from(run_events(LABS, RAFT_SCENARIO, SESSION_EVENTS).event_count());
    best_nanos_per_event(simulate)
}
