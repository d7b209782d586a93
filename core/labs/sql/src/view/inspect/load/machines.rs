//! The machines of the load picture, each with its incoming requests, its utilization and its queue.
//!
//! A machine's rate is the sum of the request flows that end at it. Its bars divide that rate, but
//! are not all counted directly. For example, if a shard receives 1,000 requests per second and one
//! key has 80% of the heat map's samples, that key's bar shows an estimate of 800.

use super::charts::peak_arrival_rate;
use super::contents::{self, Bucket, Contents};
use super::retries::RetryHistory;
use super::tallies::{Counted, Tallies, flush_target};
use super::{Options, WINDOW, count};
use crate::Process;
use crate::parts::{ObservedPart, Tally};
use crate::view::heat;
use crate::view::inspect::{
    ClusterState, FlowView, GroupView, NodeView, SqlClusterView, activity_view, cluster_view,
};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::cmp::Reverse;
use serde::Serialize;
use shardlab_base::{NodeId, Role};
use shardlab_runtime::session::{NodeSnapshot, Session};
use shardlab_sim::PowerState;

const MAX_MACHINES_PER_TIER: usize = 8;
const MAX_KEYS: usize = 4;
/// The scenario command that deploys a cache, which identifies that kind of part.
const CACHE_COMMAND: &str = "cache";

/// The load on a cluster's machines during the last second.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct LoadView {
    /// The requests that the clients send, including their retries.
    pub requests_per_second: u64,
    pub retries_per_second: u64,
    pub retry_budget: Option<Bucket>,
    /// The rate that fills a pipe or a bar: the run's highest rate of attempts, so that widths are
    /// comparable. In a closed loop, the clients' present rate may replace it.
    pub full_rate: u64,
    /// The machines in rows, in the order in which a request passes them.
    pub tiers: Vec<Vec<Machine>>,
}

/// The job that a machine does, which decides how it is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum MachineKind {
    Gateway,
    WriteBuffer,
    Cache,
    Storage,
}

/// The card of one machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Machine {
    pub name: String,
    pub kind: MachineKind,
    /// Such as `Shard 2`. It is empty for a gateway, whose name already says so.
    pub role: String,
    /// A label such as `down`; `None` for a healthy machine.
    pub fault: Option<String>,
    /// The requests that are sent to the machine, whether or not it answers them.
    pub requests_per_second: u64,
    /// The average number of writes that a write buffer has combined into one of those requests.
    /// The average covers all flushes, so only a machine that receives all of them has one.
    pub writes_per_request: Option<u64>,
    /// `None` unless the scenario simulates the machine's processor.
    pub busy_percent: Option<u32>,
    pub queue: Option<Queue>,
    pub bars: Vec<Bar>,
    pub contents: Option<Contents>,
}

/// The messages, requests or writes that a machine has yet to handle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Queue {
    pub length: u64,
    /// The words that go with the length, such as `waiting` or `in memory`.
    pub label: &'static str,
    /// The confirmed writes that a crash has destroyed.
    pub lost: u64,
    /// The part of `length` whose clients have given up. Those requests are the oldest.
    pub abandoned: u64,
}

impl Queue {
    fn waiting(length: u64) -> Self {
        Self { length, label: "waiting", lost: 0, abandoned: 0 }
    }
}

/// The part of a machine's requests that has one key, one outcome or one source of data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Bar {
    pub label: String,
    pub per_second: u64,
}

impl Bar {
    fn new(label: &str, per_second: u64) -> Self {
        Self { label: label.into(), per_second }
    }
}

/// The load at the playhead; `None` until the cluster has been built.
#[must_use]
pub fn load_view(session: &Session, cluster: usize) -> Option<LoadView> {
    let view = session.lab_view::<Process>(cluster)?;
    // The statements before the workload only set up the scenario.
    let has_workload = heat::heat_map(session, cluster).is_some();
    let scene = Scene {
        session,
        cluster_index: cluster,
        state: ClusterState::new(view)?,
        tallies: if has_workload { Tallies::recent(session, cluster) } else { Tallies::default() },
        cluster: cluster_view(view)?,
        nodes: session.snapshot().nodes,
        flows: if has_workload { activity_view(session, cluster).flows } else { Vec::new() },
        options: Options::of(session.text()),
        retries: RetryHistory::scan(session, cluster).unwrap_or_default(),
    };
    // Clients ask a cache and the database separately, so the two stand side by side.
    let mut tiers = vec![
        [scene.gateways(), scene.write_buffers()].concat(),
        [scene.caches(), scene.servers()].concat(),
    ];
    tiers.retain(|tier| !tier.is_empty());
    for tier in &mut tiers {
        tier.truncate(MAX_MACHINES_PER_TIER);
    }
    let requests_per_second = scene.client_rate();
    Some(LoadView {
        requests_per_second,
        retries_per_second: scene.tallies.total_rate(Counted::Part(Tally::Retry)),
        retry_budget: contents::retry_budget(&scene.state),
        full_rate: peak_arrival_rate(session, cluster, &scene.retries).max(requests_per_second),
        tiers,
    })
}

/// The state from which all cards are built.
struct Scene<'s> {
    session: &'s Session,
    cluster_index: usize,
    state: ClusterState<'s>,
    tallies: Tallies,
    cluster: SqlClusterView,
    nodes: Vec<NodeSnapshot>,
    flows: Vec<FlowView>,
    options: Options,
    retries: RetryHistory,
}

impl Scene<'_> {
    fn rate(&self, includes: impl Fn(&FlowView) -> bool) -> u64 {
        self.flows.iter().filter(|flow| includes(flow)).map(|flow| flow.requests_per_second).sum()
    }

    fn client_rate(&self) -> u64 {
        self.rate(|flow| {
            self.nodes.iter().any(|node| node.id == flow.from && node.role == Role::Client)
        })
    }

    fn count(&self, keyword: &str) -> Option<u64> {
        count(self.session, self.cluster_index, keyword)
    }

    fn node(&self, view: &NodeView) -> Option<&NodeSnapshot> {
        self.nodes.iter().find(|node| node.name == view.name)
    }

    /// The measurements that all kinds of machine share. Callers add the bars and the contents.
    fn machine(&self, view: &NodeView, kind: MachineKind, role: &str) -> Option<Machine> {
        let node = self.node(view)?;
        let is_down = node.power == PowerState::Down;
        // The message at the front of the processor's queue is in service, not waiting.
        let queue_length = node.cpu_queue_len.filter(|_| self.options.shows_gauges);
        let waiting = queue_length.map(|length| u64::from(length.saturating_sub(1)));
        Some(Machine {
            name: node.name.clone(),
            kind,
            role: role.into(),
            fault: if is_down { Some("down".into()) } else { node.fault_labels().pop() },
            requests_per_second: self.rate(|flow| flow.to == node.id),
            // Utilization is in millionths, and is rounded to the nearest percent.
            busy_percent: waiting.map(|_| (node.recent_utilization + 5_000) / 10_000),
            queue: waiting.map(Queue::waiting),
            writes_per_request: None,
            bars: Vec::new(),
            contents: None,
        })
    }

    fn gateways(&self) -> Vec<Machine> {
        let gateways = self.cluster.gateways.iter();
        if self.options.shows_gateways {
            gateways.filter_map(|view| self.machine(view, MachineKind::Gateway, "")).collect()
        } else if self.options.shows_throttle {
            gateways.filter_map(|view| self.throttle(view)).collect()
        } else {
            Vec::new()
        }
    }

    /// Shows a gateway by its tokens, and by the statements that it admits and refuses.
    fn throttle(&self, view: &NodeView) -> Option<Machine> {
        let (gateway, node) = (self.machine(view, MachineKind::Gateway, "")?, self.node(view)?.id);
        let refused = self.tallies.rate(node, Counted::Part(Tally::Throttled));
        let bars = vec![
            Bar::new("Admitted", gateway.requests_per_second.saturating_sub(refused)),
            Bar::new("Refused", refused),
        ];
        let contents = contents::buckets(&self.state, node);
        Some(Machine { bars, contents, busy_percent: None, queue: None, ..gateway })
    }

    fn observed_parts(&self) -> impl Iterator<Item = &ObservedPart> {
        self.state.view.lab_metrics().into_iter().flat_map(|lab| lab.parts.iter())
    }

    /// The sum of a metric over the write buffers on `worker`; `None` if it has none. A buffer that
    /// has yet to accept a write is empty, and counts for every worker.
    fn buffered(&self, worker: NodeId, keyword: &str) -> Option<u64> {
        let parts = self.observed_parts();
        let own = parts.filter(|part| part.buffering_worker().is_none_or(|node| node == worker));
        let counts = own.filter_map(|part| part.observer.metric(keyword, self.session.now()));
        counts.map(|count| count.millionths.unsigned_abs() / 1_000_000).reduce(u64::saturating_add)
    }

    /// The workers that hold a write buffer.
    fn write_buffers(&self) -> Vec<Machine> {
        let write_buffer = |view| {
            let worker = self.machine(view, MachineKind::WriteBuffer, "Write buffer")?;
            let node = self.node(view)?.id;
            let queue = Queue {
                length: self.buffered(node, "unflushed-writes")?,
                label: "in memory",
                lost: self.buffered(node, "lost-increments").unwrap_or(0),
                abandoned: 0,
            };
            Some(Machine {
                // A client repeats a write that waits long for its flush, which is no further load.
                requests_per_second: self.tallies.rate(node, Counted::Part(Tally::BufferedWrite)),
                queue: Some(queue),
                busy_percent: None,
                ..worker
            })
        };
        self.cluster.workers.iter().filter_map(write_buffer).collect()
    }

    /// The cache nodes, which exist from the start but are shown only while a cache is deployed.
    fn caches(&self) -> Vec<Machine> {
        let mut parts = contents::parts_in_force(&self.state);
        if !parts.any(|part| part.deployment.kind().command.keyword == CACHE_COMMAND) {
            return Vec::new();
        }
        self.cluster.caches.iter().filter_map(|view| self.cache(view)).collect()
    }

    fn cache(&self, view: &NodeView) -> Option<Machine> {
        let (cache, node) = (self.machine(view, MachineKind::Cache, "Cache")?, self.node(view)?.id);
        let bar = |label, tally| Bar::new(label, self.tallies.rate(node, Counted::Part(tally)));
        let mut bars = vec![bar("Hits", Tally::CacheHit), bar("Misses", Tally::CacheMiss)];
        bars.extend(Some(bar("Told to wait", Tally::CacheWait)).filter(|bar| bar.per_second > 0));
        let contents = contents::cache_entries(&self.state, node);
        Some(Machine { bars, contents, queue: None, busy_percent: None, ..cache })
    }

    /// One card for each storage machine, however many groups have a replica on it.
    fn servers(&self) -> Vec<Machine> {
        let mut hosts: Vec<&NodeView> = Vec::new();
        for replica in self.cluster.groups.iter().flat_map(|group| &group.replicas) {
            let is_new = hosts.iter().all(|host| host.name != replica.name);
            if is_new && hosts.len() < MAX_MACHINES_PER_TIER {
                hosts.push(replica);
            }
        }
        let workers = self.observed_parts().filter_map(ObservedPart::buffering_worker);
        let workers = Vec::from_iter(workers);
        let flushed_to = if workers.is_empty() {
            None
        } else {
            flush_target(self.session, self.cluster_index, &workers)
        };
        hosts.into_iter().filter_map(|host| self.server(host, flushed_to)).collect()
    }

    /// A storage machine. If it hosts a single shard, the scenario's options choose one detail to
    /// show, because a card has room for no more.
    fn server(&self, host: &NodeView, flushed_to: Option<NodeId>) -> Option<Machine> {
        let is_hosted =
            |group: &&GroupView| group.replicas.iter().any(|replica| replica.name == host.name);
        let groups = self.cluster.groups.iter().filter(is_hosted);
        let shards = Vec::from_iter(groups.flat_map(|group| group.shards.iter().copied()));
        let role = match shards[..] {
            _ if self.cluster.shards.len() == 1 => String::from("Database"),
            [shard] => format!("Shard {shard}"),
            _ => format!("{} shards", shards.len()),
        };
        let mut server = self.machine(host, MachineKind::Storage, &role)?;
        let node = self.node(host)?.id;
        if flushed_to == Some(node) {
            server.writes_per_request = self.count("writes-per-flush").filter(|writes| *writes > 0);
        }
        if let Some(queue) = &mut server.queue {
            queue.abandoned = self.retries.abandoned_calls.min(queue.length);
        }
        let [shard] = shards[..] else { return Some(server) };
        if self.options.shows_memory {
            // Reads that wait for the disk are counted only for the whole cluster.
            if self.cluster.machines().count() == 1 {
                server.queue = self.count("unfinished-requests").map(Queue::waiting);
            }
            server.bars = vec![
                Bar::new("From memory", self.tallies.rate(node, Counted::MemoryRead)),
                Bar::new("From disk", self.tallies.rate(node, Counted::DiskRead)),
            ];
            server.contents = contents::memory(&self.state, node, shard);
        } else if self.options.shows_keys {
            server.bars = self.busiest_keys(shard, server.requests_per_second);
        } else if self.options.shows_first_row {
            server.contents = contents::first_row(&self.state, shard);
        } else if self.options.shows_gateways {
            server.contents = contents::connections(&self.state, shard);
        }
        Some(server)
    }

    /// Divides a shard's rate among its keys, in proportion to the heat map's samples.
    fn busiest_keys(&self, shard: usize, requests_per_second: u64) -> Vec<Bar> {
        let counts = heat::recent_key_counts(self.state.view, shard, WINDOW).unwrap_or_default();
        let sampled = counts.values().sum::<u64>().max(1);
        let bar = |(label, count): (String, u64)| Bar {
            label,
            per_second: (requests_per_second * count + sampled / 2) / sampled,
        };
        let mut bars = Vec::from_iter(counts.into_iter().map(bar));
        bars.sort_by_key(|bar| Reverse(bar.per_second));
        bars.truncate(MAX_KEYS);
        // In order of their names, the bars keep their places during playback.
        bars.sort_by(|first, second| first.label.cmp(&second.label));
        bars
    }
}
