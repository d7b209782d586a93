//! `shardlab maelstrom`: a minimal version of Maelstrom, Jepsen's test harness. Starts node
//! processes, routes their JSON messages with latency, loss and partitions, and checks the client
//! history.

mod client;
mod process;

use std::collections::{BTreeSet, BinaryHeap};
use std::path::PathBuf;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use client::{Clients, LoadConfig, Workload};
use process::{NodeOutput, NodeProcesses};
use serde_json::{Value as Json, json};
use shardlab::base::Rng;
use shardlab::check::isolation::LEVELS;
use shardlab::check::{Budget, LinearizabilityChecker, ModelKind, Verdict};

use crate::check::elle::check_history;
use crate::{fs, terminal};

/// The run ended without a verdict.
#[derive(Debug, thiserror::Error)]
pub enum RouterError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error(transparent)]
    Check(#[from] crate::check::CheckError),
    #[error("cannot locate the shardlab executable")]
    CurrentExe(#[source] std::io::Error),
    #[error("cannot start {program}")]
    Spawn { program: PathBuf, source: std::io::Error },
    #[error("{node}: expected a JSON message, found `{line}`")]
    InvalidMessage { node: String, line: String },
    #[error("node {0} exited unexpectedly")]
    NodeExited(String),
    #[error("the history has an operation that the checker does not support")]
    UnsupportedOperation,
}

/// Arguments of `shardlab maelstrom`.
#[derive(Debug, Clone, clap::Args)]
pub struct MaelstromArgs {
    /// Node executable; `shardlab conformance node` by default.
    program: Option<PathBuf>,
    /// Arguments for the program.
    #[arg(last = true)]
    arguments: Vec<String>,
    /// Client workload.
    #[arg(long, value_enum, default_value_t = Workload::LinKv)]
    workload: Workload,
    /// Isolation level that transactions must satisfy.
    #[arg(long, default_value = "strict-serializable", value_parser = LEVELS)]
    level: String,
    /// Number of nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=25))]
    nodes: u32,
    /// Number of clients; each runs one operation at a time.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u32).range(1..=100))]
    clients: u32,
    /// Total operations per second.
    #[arg(long, default_value_t = 100.0, value_parser = parse_non_negative)]
    rate: f64,
    /// Number of keys.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=1000))]
    keys: u32,
    /// Duration in seconds.
    #[arg(long, default_value_t = 10.0, value_parser = parse_non_negative)]
    seconds: f64,
    /// Mean latency between nodes, in milliseconds.
    #[arg(long, default_value_t = 5.0, value_parser = parse_non_negative)]
    latency: f64,
    /// Percentage of messages between nodes to drop.
    #[arg(long, default_value_t = 0.0, value_parser = parse_non_negative)]
    loss: f64,
    /// Seconds between the starts of network partitions, each of which lasts half that time; 0
    /// disables them.
    #[arg(long, alias = "cuts", default_value_t = 4.0, value_parser = parse_non_negative)]
    partition_interval: f64,
    /// Seconds between shard moves, for nodes with `--shards`; 0 disables them.
    #[arg(long, alias = "moves", default_value_t = 0.0, value_parser = parse_non_negative)]
    move_interval: f64,
    /// Random seed of the router and clients.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Write the history to this file as JSON Lines.
    #[arg(long)]
    history: Option<PathBuf>,
}

/// Ordered so that a max-heap yields the earliest delivery first.
struct InFlightMessage {
    due: Instant,
    seq: u64,
    to: String,
    message: Json,
}

impl PartialEq for InFlightMessage {
    fn eq(&self, other: &Self) -> bool {
        self.seq == other.seq
    }
}
impl Eq for InFlightMessage {}
impl PartialOrd for InFlightMessage {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for InFlightMessage {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (other.due, other.seq).cmp(&(self.due, self.seq))
    }
}

/// The network between the processes.
struct Network {
    rng: Rng,
    mean_latency_ms: f64,
    loss_percent: f64,
    /// One side of the current partition; empty when healed.
    partition_side: Vec<String>,
    in_flight: BinaryHeap<InFlightMessage>,
    sent: u64,
    lost: u64,
}

impl Network {
    fn send(&mut self, message: Json) {
        let name = |field: &str| message[field].as_str().unwrap_or_default().to_owned();
        let (from, to) = (name("src"), name("dest"));
        // Maelstrom names nodes `n1`, `n2`, … and clients `c1`, `c2`, …; `c0` is this router.
        let between_nodes = from.starts_with('n') && to.starts_with('n');
        self.sent += 1;
        let partitioned = between_nodes
            && self.partition_side.contains(&from) != self.partition_side.contains(&to);
        let loss_ppm = (self.loss_percent * 10_000.0) as u32;
        let dropped = between_nodes && self.rng.bernoulli(loss_ppm);
        if partitioned || dropped {
            self.lost += 1;
            return;
        }
        // Exponential latency, as in Maelstrom, from a 53-bit uniform sample in (0, 1].
        let uniform = (self.rng.below(1 << 53) as f64 + 1.0) / (1_u64 << 53) as f64;
        let delay_ms = if between_nodes { -uniform.ln() * self.mean_latency_ms } else { 0.0 };
        let due = Instant::now() + Duration::from_secs_f64(delay_ms.min(10_000.0) / 1_000.0);
        self.in_flight.push(InFlightMessage { due, seq: self.sent, to, message });
    }
}

/// Returns whether the history is valid. An unknown verdict counts as a failure.
pub fn run(args: &MaelstromArgs) -> Result<bool, RouterError> {
    let (sender, node_outputs) = mpsc::channel();
    let mut nodes =
        NodeProcesses::start(args.program.as_deref(), &args.arguments, args.nodes, &sender)?;
    let mut network = Network {
        rng: Rng::derive(args.seed, /* stream */ 1),
        mean_latency_ms: args.latency.max(0.0),
        loss_percent: args.loss.clamp(0.0, 100.0),
        partition_side: Vec::new(),
        in_flight: BinaryHeap::new(),
        sent: 0,
        lost: 0,
    };
    let names: Vec<String> = nodes.names().map(str::to_owned).collect();
    for name in &names {
        let body = json!({ "type": "init", "msg_id": 1, "node_id": name, "node_ids": names });
        network.send(json!({ "src": "c0", "dest": name, "body": body }));
    }
    let load = LoadConfig {
        rate: args.rate.clamp(0.1, 10_000.0),
        keys: args.keys,
        workload: args.workload,
    };
    let mut clients = Clients::new(args.clients, &names, load, args.seed);
    let start = Instant::now();
    let end = start + Duration::from_secs_f64(args.seconds.clamp(1.0, 3_600.0));
    // Grace period for outstanding requests.
    let drain_deadline = end + Duration::from_secs(2);
    let spinner = terminal::spinner("maelstrom");
    let mut next_partition_toggle = Duration::from_secs_f64(args.partition_interval.max(0.0));
    let (mut move_requests, mut completed_moves) = (0, BTreeSet::new());
    loop {
        let now = Instant::now();
        let is_move_due = args.move_interval > 0.0
            && (now - start).as_secs_f64()
                > args.move_interval.max(0.01) * f64::from(move_requests + 1);
        if is_move_due && now < end && nodes.all_ready() {
            move_requests += 1;
            // Move a random shard to a random replica group. The nodes reduce these numbers modulo
            // their shard and group counts. Every node gets the request, and the shared `msg_id`
            // makes it take effect once.
            let [shard, group] = [(); 2].map(|()| network.rng.below(1 << 32));
            let body =
                json!({ "type": "move", "msg_id": move_requests, "shard": shard, "group": group });
            names
                .iter()
                .for_each(|name| network.send(json!({ "src": "c0", "dest": name, "body": body })));
        }
        if now >= drain_deadline || (now >= end && clients.pending_count() == 0) {
            break;
        }
        if args.partition_interval > 0.0 && now - start >= next_partition_toggle {
            // The network is partitioned for half of each interval and healed for the other half.
            next_partition_toggle += Duration::from_secs_f64(args.partition_interval / 2.0);
            network.partition_side = match network.partition_side.is_empty() {
                true => random_partition(&names, &mut network.rng),
                false => Vec::new(),
            };
        }
        while network.in_flight.peek().is_some_and(|envelope| envelope.due <= now) {
            let Some(envelope) = network.in_flight.pop() else { break };
            if envelope.to.starts_with('c') {
                clients.handle_reply(&envelope.message);
            } else if !nodes.send(&envelope.to, &envelope.message) {
                reply_node_not_found(&mut network, &envelope);
            }
        }
        if now < end && nodes.all_ready() {
            for message in clients.issue_requests(now) {
                network.send(message);
            }
        }
        clients.expire_requests(now);
        let next_delivery = network.in_flight.peek().map(|next_delivery| next_delivery.due);
        let next_deadline = [next_delivery, clients.next_deadline()].into_iter().flatten().min();
        let wait = next_deadline
            .map_or(Duration::from_millis(10), |due| due.saturating_duration_since(now));
        match node_outputs
            .recv_timeout(wait.clamp(Duration::from_micros(200), Duration::from_millis(10)))
        {
            Ok(NodeOutput::Message(message)) => {
                if message["body"]["type"] == "init_ok" {
                    nodes.mark_ready(message["src"].as_str().unwrap_or_default());
                } else if message["body"]["type"] == "moved" {
                    // Deduplicate: every replica of the new owner reports the move.
                    completed_moves.insert(message["body"].to_string());
                } else {
                    network.send(message);
                }
            }
            Ok(NodeOutput::Invalid { node, line }) => {
                return Err(RouterError::InvalidMessage { node, line });
            }
            Ok(NodeOutput::Exited(node)) => return Err(RouterError::NodeExited(node)),
            Err(_) => {}
        }
        spinner.set_message(format!("{} operations", clients.completed()));
    }
    spinner.finish_and_clear();
    drop(nodes);
    if let Some(path) = &args.history {
        fs::write(path, clients.history_lines().join("\n") + "\n")?;
    }
    if args.move_interval > 0.0 {
        let hint = if completed_moves.is_empty() {
            " (moves require `-- --shards N` and at least two groups)"
        } else {
            ""
        };
        println!(
            "{} shards moved after {move_requests} move requests{hint}",
            completed_moves.len()
        );
    }
    if args.workload == Workload::LinKv {
        // A migration test in which no shard moved fails.
        return Ok(check_linearizability(clients, &network)?
            && (args.move_interval <= 0.0 || !completed_moves.is_empty()));
    }
    let is_list_append = args.workload == Workload::TxnListAppend;
    let report = check_history(
        "history".to_owned(),
        clients.history_lines().join("\n").as_bytes(),
        is_list_append,
    )?;
    println!("{} transactions: {}", clients.completed(), clients.summary());
    println!("{} messages, {} dropped by loss or partitions", network.sent, network.lost);
    let explain_anomalies = true;
    print!("{}", report.render(explain_anomalies));
    Ok(clients.succeeded() > 0 && report.allows(&args.level) == Some(true))
}

/// A random proper subset of the nodes, non-empty if there are at least two.
fn random_partition(names: &[String], rng: &mut Rng) -> Vec<String> {
    let count = 1 + rng.below((names.len() as u64 - 1).max(1)) as usize;
    let mut remaining = names.to_vec();
    let mut side = Vec::new();
    while side.len() < count && remaining.len() > 1 {
        side.push(remaining.swap_remove(rng.below(remaining.len() as u64) as usize));
    }
    side
}

fn reply_node_not_found(network: &mut Network, envelope: &InFlightMessage) {
    const NODE_NOT_FOUND: u64 = 1;
    let text = format!("node {} not found", envelope.to);
    let msg_id = &envelope.message["body"]["msg_id"];
    let body =
        json!({ "type": "error", "in_reply_to": msg_id, "code": NODE_NOT_FOUND, "text": text });
    let reply = json!({ "src": envelope.to, "dest": envelope.message["src"], "body": body });
    network.send(reply);
}

fn check_linearizability(clients: Clients, network: &Network) -> Result<bool, RouterError> {
    let counts = clients.summary();
    let history = std::rc::Rc::new(clients.history());
    let count = history.operations.len();
    // `ModelKind::Store` is the sequential specification of a key-value store.
    let mut checker = LinearizabilityChecker::new(history, ModelKind::Store, Budget::default())
        .map_err(|_| RouterError::UnsupportedOperation)?;
    let verdict = checker.decide();
    println!("{count} operations: {counts}");
    println!("{} messages, {} dropped by loss or partitions", network.sent, network.lost);
    println!("{verdict}");
    Ok(verdict == Verdict::Linearizable)
}

#[derive(Debug, thiserror::Error)]
#[error("expected a number from 0 to 1000000")]
struct InvalidNumber;

/// Rejects values that `Duration::from_secs_f64` would panic on.
fn parse_non_negative(text: &str) -> std::result::Result<f64, InvalidNumber> {
    text.parse().ok().filter(|number| (0.0..=1e6).contains(number)).ok_or(InvalidNumber)
}
