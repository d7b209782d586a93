//! Reproduces results from Probabilistically Bounded Staleness (Bailis et al., VLDB 2012).
//!
//! The lab's nodes run under the paper's WARS latency model: write, acknowledgement, read and
//! response. As in the paper, coordinators are not replicas. Disks and clients add no latency.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::rc::Rc;

use shardlab_base::machine::{Context, Effect, Input, Machine};
use shardlab_base::{Duration, NodeId, Rng, Time};
use shardlab_lab_quorum::system::layout::{Layout, Member};
use shardlab_lab_quorum::system::message::PutRequest;
use shardlab_lab_quorum::system::record::Cell;
use shardlab_lab_quorum::system::replication::{Actor, Dot, NodeLocation, VersionVector};
use shardlab_lab_quorum::{Config, Durable, Message, Process, Spec, Timer};
use shardlab_storage::{Key, Value, Version};

const NODES: u32 = 5;
const CLIENT: NodeId = NodeId(99);

/// One-way latency in milliseconds: a mixture of a Pareto and an exponential distribution.
#[derive(Clone, Copy)]
struct LatencyModel {
    pareto_share: f64,
    pareto_min: f64,
    pareto_shape: f64,
    exponential_rate: f64,
}

impl LatencyModel {
    #[expect(clippy::disallowed_methods, reason = "results are compared with a tolerance")]
    fn sample(&self, rng: &mut Rng) -> Duration {
        // 53 random bits give a float strictly between 0 and 1.
        let mut uniform = || ((rng.next_u64() >> 11) as f64 + 0.5) / (1_u64 << 53) as f64;
        let millis = match uniform() < self.pareto_share {
            true => self.pareto_min / uniform().powf(1.0 / self.pareto_shape),
            false => -uniform().ln() / self.exponential_rate,
        };
        Duration((millis * 1_000.0) as u64)
    }
}

// The paper's fits to production latencies at LinkedIn (LNKD-SSD, LNKD-DISK) and Yammer (YMMR).

const SSD: LatencyModel = LatencyModel {
    pareto_share: 0.9122,
    pareto_min: 0.235,
    pareto_shape: 10.0,
    exponential_rate: 1.66,
};
const DISK_WRITE: LatencyModel = LatencyModel {
    pareto_share: 0.38,
    pareto_min: 1.05,
    pareto_shape: 1.51,
    exponential_rate: 0.183,
};
const YAMMER_WRITE: LatencyModel = LatencyModel {
    pareto_share: 0.939,
    pareto_min: 3.0,
    pareto_shape: 3.35,
    exponential_rate: 0.0028,
};
const YAMMER_OTHER: LatencyModel = LatencyModel {
    pareto_share: 0.982,
    pareto_min: 1.5,
    pareto_shape: 3.8,
    exponential_rate: 0.0217,
};

#[derive(Clone, Copy)]
enum NetworkModel {
    /// One distribution for writes and another for all other messages.
    Latency { write: LatencyModel, other: LatencyModel },
    /// Each request reaches a single random replica.
    RandomReplica,
}

/// Min-heap entry: (due time in microseconds, index into `sent_messages`, recipient's node ID).
type Delivery = Reverse<(u64, u64, u32)>;

/// A reply to the client, and the time at which it was sent.
struct ClientReply {
    at: Time,
    message: Message,
}

struct TestCluster {
    nodes: Vec<Process>,
    /// The number of completed disk writes, by node.
    completed_writes: Vec<u32>,
    rng: Rng,
    network: NetworkModel,
    now: Time,
    queue: BinaryHeap<Delivery>,
    /// Every message sent, with its sender; `None` once delivered.
    sent_messages: Vec<Option<(NodeId, Message)>>,
    replies: Vec<ClientReply>,
    layout: Rc<Layout>,
}

impl TestCluster {
    fn new(seed: u64, read_quorum: u32, write_quorum: u32, network: NetworkModel) -> Self {
        let members: Vec<Member> = (0..NODES)
            .map(|node| Member {
                node: NodeId(node),
                name: format!("n{node}").into(),
                location: NodeLocation::default(),
            })
            .collect();
        let spec = Spec {
            read: Some(read_quorum),
            write: Some(write_quorum),
            lww: true,
            read_repair: false,
            hinted_handoff: false,
            anti_entropy_interval: None,
            ..Spec::default()
        };
        let layout = Rc::new(Layout::new(&members, spec.replicas as usize));
        let config = Config::Node(Rc::new(spec.node_config(layout.clone(), /* bugs */ &[])));
        let mut rng = Rng::derive(seed, 5);
        let nodes = (0..NODES)
            .map(|node| {
                let mut effects = Vec::new();
                let mut ctx = Context::new(NodeId(node), Time::ZERO, &mut rng, &mut effects);
                Process::boot(&config, &Durable::default(), &mut ctx)
            })
            .collect();
        Self {
            nodes,
            completed_writes: vec![0; NODES as usize],
            rng,
            network,
            now: Time::ZERO,
            queue: BinaryHeap::new(),
            sent_messages: Vec::new(),
            replies: Vec::new(),
            layout,
        }
    }

    fn step(&mut self, node: NodeId, input: Input<Process>) {
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            let mut effects = Vec::new();
            let mut ctx = Context::new(node, self.now, &mut self.rng, &mut effects);
            ctx.completed_writes = self.completed_writes[node.index()];
            self.nodes[node.index()].step(input, &mut ctx);
            let is_replica_request = |effect: &Effect<Process>| {
                matches!(
                    effect,
                    Effect::Send { message: Message::Replicate { .. } | Message::Read { .. }, .. }
                )
            };
            // Under `RandomReplica`, only the request with this index is delivered.
            let request_count = effects.iter().filter(|effect| is_replica_request(effect)).count();
            let chosen_request = self.rng.below(request_count.max(1) as u64);
            let mut request_index = 0;
            for effect in effects {
                let to_replica = is_replica_request(&effect);
                match effect {
                    Effect::Persist(_) => self.completed_writes[node.index()] += 1,
                    // Disks are instant, so this timer fires at once. All other timers are ignored.
                    Effect::SetTimer { timer: timer @ Timer::LocalWriteDurable { .. }, .. } => {
                        inputs.push(Input::Timer(timer));
                    }
                    Effect::Send { to, message, .. } if to == CLIENT => {
                        self.replies.push(ClientReply { at: self.now, message });
                    }
                    Effect::Send { to, message, .. } => {
                        let delay = match self.network {
                            NetworkModel::Latency { write, other } => match &message {
                                Message::Replicate { .. } => Some(write.sample(&mut self.rng)),
                                _ => Some(other.sample(&mut self.rng)),
                            },
                            NetworkModel::RandomReplica => (!to_replica
                                || request_index == chosen_request)
                                .then_some(Duration::ZERO),
                        };
                        request_index += u64::from(to_replica);
                        if let Some(delay) = delay {
                            let due = self.now + delay;
                            let seq = self.sent_messages.len() as u64;
                            self.sent_messages.push(Some((node, message)));
                            self.queue.push(Reverse((due.0, seq, to.0)));
                        }
                    }
                    _ => {}
                }
            }
        }
    }

    /// Delivers messages up to `until` or, if `None`, until the client gets a reply.
    fn run(&mut self, until: Option<Time>) {
        while let Some(Reverse((at, seq, to))) = self.queue.peek().copied() {
            if until.map_or(!self.replies.is_empty(), |until| at > until.0) {
                return;
            }
            self.queue.pop();
            self.now = self.now.max(Time(at));
            if let Some((from, message)) = self.sent_messages[seq as usize].take() {
                self.step(NodeId(to), Input::Message { from, message });
            }
        }
    }

    fn execute(&mut self, coordinator: NodeId, message: Message) -> ClientReply {
        self.replies.clear();
        self.step(coordinator, Input::Message { from: CLIENT, message });
        self.run(None);
        self.replies.remove(0)
    }

    fn put(&mut self, coordinator: NodeId, key: &Key, version: u64) -> Time {
        let cell = Cell {
            version: Version(version),
            // A synthetic 8-byte value, whose `stamp` stands in for its contents.
            value: Value::Filler { stamp: version as u32, bytes: 8 },
        };
        let (op, key, context) = (version as u32, key.clone(), VersionVector::default());
        // A dot uniquely identifies a write. `level: None` uses the configured quorum.
        let dot = Dot { actor: Actor(1), counter: version };
        let put = PutRequest { op, key, cell, dot, context, level: None };
        let ClientReply { at: acked_at, .. } =
            self.execute(coordinator, Message::Put(Box::new(put)));
        acked_at
    }

    /// Returns the newest version read.
    fn get(&mut self, coordinator: NodeId, key: &Key) -> u64 {
        let message = Message::Get { op: 0, key: key.clone(), level: None };
        let ClientReply { message: reply, .. } = self.execute(coordinator, message);
        match reply {
            Message::GetReply { cells, .. } => {
                cells.iter().map(|cell| cell.version.0).max().unwrap_or(0)
            }
            other => panic!("{other:?}"),
        }
    }
}

/// Percentage of reads that observe a write when started `after_ms` after its acknowledgement.
fn t_visibility(
    network: NetworkModel,
    read_quorum: u32,
    write_quorum: u32,
    after_ms: f64,
    trials: u64,
) -> f64 {
    let mut fresh_reads = 0_u64;
    for trial in 0..trials {
        let mut cluster = TestCluster::new(trial, read_quorum, write_quorum, network);
        let key = Key::new("k");
        let non_replicas = cluster.layout.preference_list(&key).fallbacks;
        cluster.put(non_replicas[0], &key, 1);
        let at = cluster.now + Duration((after_ms * 1_000.0) as u64);
        cluster.run(Some(at));
        cluster.now = at;
        // The version read is 1 if the write is visible and 0 otherwise.
        fresh_reads += cluster.get(non_replicas[1], &key);
    }
    fresh_reads as f64 * 100.0 / trials as f64
}

/// Percentage of reads that return one of the last `k` versions.
fn k_staleness(k: u64, trials: u64) -> f64 {
    let mut fresh_reads = 0;
    for trial in 0..trials {
        let mut cluster = TestCluster::new(trial, 1, 1, NetworkModel::RandomReplica);
        let key = Key::new("k");
        let non_replicas = cluster.layout.preference_list(&key).fallbacks;
        // Write a few more versions than count as fresh, so that a read can return an older one.
        let write_count = k + 3;
        for version in 1..=write_count {
            cluster.put(non_replicas[0], &key, version);
            cluster.run(Some(cluster.now));
        }
        fresh_reads += u64::from(cluster.get(non_replicas[1], &key) + k > write_count);
    }
    fresh_reads as f64 * 100.0 / trials as f64
}

#[test]
#[ignore = "full tier: the estimates need 84,000 trials"]
fn staleness_matches_pbs_paper() {
    let ssd = NetworkModel::Latency { write: SSD, other: SSD };
    let disk = NetworkModel::Latency { write: DISK_WRITE, other: SSD };
    let yammer = NetworkModel::Latency { write: YAMMER_WRITE, other: YAMMER_OTHER };
    println!("model  R W   after      paper measured");
    let mut mismatches = Vec::new();
    // `quorum` is (R, W). `published` and `tolerance` are percentages of fresh reads.
    for (name, network, quorum, after_ms, published, tolerance) in [
        ("SSD", ssd, (1, 1), 0.0, 97.4, 0.6),
        ("SSD", ssd, (1, 1), 1.85, 99.9, 0.1),
        ("disk", disk, (1, 1), 0.0, 43.9, 1.5),
        ("disk", disk, (1, 1), 45.5, 99.9, 0.15),
        ("YMMR", yammer, (1, 1), 1364.0, 99.9, 0.15),
        ("YMMR", yammer, (2, 1), 202.0, 99.9, 0.25),
        ("SSD", ssd, (2, 2), 0.0, 100.0, 0.0),
        ("disk", disk, (2, 2), 0.0, 100.0, 0.0),
    ] {
        let (read_quorum, write_quorum) = quorum;
        let measured = t_visibility(network, read_quorum, write_quorum, after_ms, 8_000);
        println!(
            "{name:6} {read_quorum} {write_quorum} {after_ms:7.2} ms \
             {published:7.2} % {measured:7.2} %"
        );
        if (measured - published).abs() > tolerance + 1e-9 {
            mismatches.push(format!(
                "{name} {quorum:?} after {after_ms} ms: published {published}, measured {measured}"
            ));
        }
    }
    println!("k-staleness, N=3 R=W=1: found within the last k versions");
    for (versions, published) in [(1, 33.3), (2, 55.6), (3, 70.4), (5, 86.8), (10, 98.3)] {
        let measured = k_staleness(versions, 4_000);
        println!("k={versions:2}  {published:6.1} % {measured:6.1} %");
        if (measured - published).abs() > 2.5 {
            mismatches.push(format!("k={versions}: published {published}, measured {measured}"));
        }
    }
    assert!(mismatches.is_empty(), "\n{}", mismatches.join("\n"));
}
