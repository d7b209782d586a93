//! `shardlab maelstrom`: a minimal version of Maelstrom, Jepsen's test harness.
//!
//! Maelstrom tests a distributed system written in any language. Each node is a process that reads
//! and writes one JSON message per line, such as
//! `{"src": "c1", "dest": "n2", "body": {"type": "read", "msg_id": 7, "key": 3}}`. The harness
//! plays both the network and the clients. It forwards messages between the nodes, with latency,
//! loss and partitions (`network`), and sends them random requests (`client`). At the end, it
//! checks the clients' history for linearizability or transaction isolation.
//!
//! With `--move-interval`, the harness also tests shard migration, by an extension of the protocol.
//! It sends `move` requests to the nodes, which answer with `moved` when a shard has arrived at its
//! new replica group. Such a run fails if no shard moved, since it then tested no migration.
//!
//! Nodes are named `n1`, `n2` and so on, and clients `c1`, `c2` and so on. The harness itself is
//! `c0`. Unlike a simulation, a run takes real time, and the same seed does not reproduce it.

mod client;
mod network;
mod process;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use serde_json::{Value as Json, json};
use shardlab::base::number::pluralize;
use shardlab::check::isolation::LEVELS;
use shardlab::check::{
    Budget, HistoryError, LinearizabilityChecker, MissingEvidence, ModelKind, Verdict,
};

use self::client::{Clients, LoadConfig, Workload};
use self::network::Network;
use self::process::{NodeOutput, NodeProcesses};
use crate::check::elle::{ElleFormat, check_history};
use crate::{fs, terminal};

/// How long outstanding requests may still complete after the clients have stopped.
const DRAIN_TIME: Duration = Duration::from_secs(2);
/// Bounds on one wait for output. The lower prevents spinning, and the upper keeps faults on time.
const MIN_WAIT: Duration = Duration::from_micros(200);
const MAX_WAIT: Duration = Duration::from_millis(10);
/// The limits of the options. `Duration::from_secs_f64` would panic on an unchecked value.
const MAX_INTERVAL_SECS: f64 = 1e6;
const MAX_MEAN_LATENCY_MS: f64 = 10_000.0;
const MIN_MOVE_INTERVAL_SECS: f64 = 0.01;
const MIN_OPS_PER_SEC: f64 = 0.1;
const MAX_OPS_PER_SEC: f64 = 10_000.0;
const MIN_RUN_SECS: f64 = 1.0;
const MAX_RUN_SECS: f64 = 3_600.0;

/// The run ended without a verdict.
#[derive(Debug, thiserror::Error)]
pub enum MaelstromError {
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
    #[error("not every node answered `init`, so no request was sent")]
    NotInitialized,
    #[error("cannot record an operation: {0}")]
    Record(HistoryError),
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
    #[arg(long, default_value_t = 100.0, value_parser = number_in(MIN_OPS_PER_SEC, MAX_OPS_PER_SEC))]
    rate: f64,
    /// Number of keys.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=1000))]
    keys: u32,
    /// Duration in seconds.
    #[arg(long, default_value_t = 10.0, value_parser = number_in(MIN_RUN_SECS, MAX_RUN_SECS))]
    seconds: f64,
    /// Mean latency between nodes, in milliseconds.
    #[arg(long, default_value_t = 5.0, value_parser = number_in(0.0, MAX_MEAN_LATENCY_MS))]
    latency: f64,
    /// Percentage of messages between nodes to drop.
    #[arg(long, default_value_t = 0.0, value_parser = number_in(0.0, 100.0))]
    loss: f64,
    /// Seconds between the starts of network partitions, each of which lasts half that time; 0
    /// disables them.
    #[arg(long, alias = "cuts", default_value_t = 4.0)]
    #[arg(value_parser = number_in(0.0, MAX_INTERVAL_SECS))]
    partition_interval: f64,
    /// Seconds between shard moves, for nodes with `--shards`; 0 disables them.
    #[arg(long, alias = "moves", default_value_t = 0.0, value_parser = parse_move_interval)]
    move_interval: f64,
    /// Random seed of the router and clients.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Write the history to this file as JSON Lines.
    #[arg(long)]
    history: Option<PathBuf>,
}

/// Returns whether the history is valid. An unknown verdict counts as a failure.
pub fn run(args: &MaelstromArgs) -> Result<bool, MaelstromError> {
    if let Some(path) = &args.history {
        fs::protect_inputs(path, &args.program)?;
        // The program may be an interpreter, whose script is an argument.
        fs::protect_inputs(path, &args.arguments)?;
    }
    let mut harness = Harness::start(args)?;
    harness.run_workload()?;
    let Harness { nodes, network, clients, move_requests, completed_moves, .. } = harness;
    // Stop the nodes, so that they do not compete with the checker for the CPU.
    drop(nodes);
    if let Some(path) = &args.history {
        fs::write(path, clients.history_lines().join("\n") + "\n")?;
    }
    let tests_moves = args.move_interval > 0.0;
    if tests_moves {
        let hint = if completed_moves.is_empty() {
            " (moves require `-- --shards N` and at least two groups)"
        } else {
            ""
        };
        println!(
            "{} moved after {}{hint}",
            pluralize(completed_moves.len(), "shard"),
            pluralize(move_requests, "move request")
        );
    }
    let is_valid = match args.workload {
        Workload::LinKv => check_linearizability(clients, &network)?,
        Workload::TxnListAppend => {
            check_isolation(&clients, &network, ElleFormat::ListAppend, &args.level)?
        }
        Workload::TxnRwRegister => {
            check_isolation(&clients, &network, ElleFormat::Register, &args.level)?
        }
    };
    // A migration test in which no shard moved fails.
    let is_vacuous = tests_moves && completed_moves.is_empty();
    Ok(is_valid && !is_vacuous)
}

/// Prints the report on a history of transactions, and returns whether it satisfies `level`.
fn check_isolation(
    clients: &Clients,
    network: &Network,
    format: ElleFormat,
    level: &str,
) -> Result<bool, MaelstromError> {
    let history = clients.history_lines().join("\n");
    let report = check_history("history".to_owned(), history.as_bytes(), format)?;
    println!("{} transactions: {}", clients.completed(), clients.summary());
    println!("{}", network.summary());
    print!("{}", report.render(/* explain */ true));
    Ok(clients.succeeded() > 0 && report.allows(level) == Some(true))
}

/// The nodes, the network and the clients of a run in progress.
struct Harness<'a> {
    args: &'a MaelstromArgs,
    nodes: NodeProcesses,
    node_names: Vec<String>,
    node_outputs: Receiver<NodeOutput>,
    network: Network,
    clients: Clients,
    start: Instant,
    /// The time after `start` at which the network is next partitioned or healed.
    next_partition_toggle: Duration,
    move_requests: u32,
    /// The bodies of the `moved` messages. Every replica of the new owner sends the same one.
    completed_moves: BTreeSet<String>,
}

impl<'a> Harness<'a> {
    /// Starts the node processes, and sends each its name and those of its peers.
    fn start(args: &'a MaelstromArgs) -> Result<Self, MaelstromError> {
        let (sender, node_outputs) = mpsc::channel();
        let nodes =
            NodeProcesses::start(args.program.as_deref(), &args.arguments, args.nodes, &sender)?;
        let mut network = Network::new(args);
        let node_names: Vec<String> = nodes.names().map(str::to_owned).collect();
        for name in &node_names {
            let body =
                json!({ "type": "init", "msg_id": 1, "node_id": name, "node_ids": node_names });
            network.send(json!({ "src": "c0", "dest": name, "body": body }));
        }
        let load = LoadConfig { rate: args.rate, keys: args.keys, workload: args.workload };
        Ok(Self {
            args,
            nodes,
            clients: Clients::new(args.clients, &node_names, load, args.seed),
            node_names,
            node_outputs,
            network,
            start: Instant::now(),
            next_partition_toggle: Duration::from_secs_f64(args.partition_interval),
            move_requests: 0,
            completed_moves: BTreeSet::new(),
        })
    }

    /// The event loop. Runs for the requested time, and then until no request is outstanding.
    fn run_workload(&mut self) -> Result<(), MaelstromError> {
        let end = self.start + Duration::from_secs_f64(self.args.seconds);
        let spinner = terminal::spinner("maelstrom");
        loop {
            let now = Instant::now();
            if now >= end + DRAIN_TIME || (now >= end && self.clients.pending_count() == 0) {
                break;
            }
            let is_under_load = now < end && self.nodes.all_ready();
            if is_under_load {
                self.request_move_if_due(now);
            }
            self.toggle_partition_if_due(now);
            self.deliver_messages(now);
            if is_under_load {
                for message in self.clients.issue_requests(now).map_err(MaelstromError::Record)? {
                    self.network.send(message);
                }
            }
            self.clients.expire_requests(now);
            if let Ok(output) = self.node_outputs.recv_timeout(self.time_to_wait(now)) {
                self.handle_output(output)?;
            }
            spinner.set_message(format!("{} operations", self.clients.completed()));
        }
        spinner.finish_and_clear();
        if self.nodes.all_ready() { Ok(()) } else { Err(MaelstromError::NotInitialized) }
    }

    /// Asks to move a random shard to a random replica group.
    fn request_move_if_due(&mut self, now: Instant) {
        let interval = self.args.move_interval;
        let due_secs = interval * f64::from(self.move_requests + 1);
        if interval <= 0.0 || (now - self.start).as_secs_f64() <= due_secs {
            return;
        }
        self.move_requests += 1;
        // The nodes reduce these numbers modulo their shard and group counts.
        let shard = self.network.rng.below(1 << 32);
        let group = self.network.rng.below(1 << 32);
        // Every node gets the request, and the shared `msg_id` makes it take effect once.
        let body =
            json!({ "type": "move", "msg_id": self.move_requests, "shard": shard, "group": group });
        for name in &self.node_names {
            self.network.send(json!({ "src": "c0", "dest": name, "body": body }));
        }
    }

    /// The network is partitioned for half of each interval and healed for the other half.
    fn toggle_partition_if_due(&mut self, now: Instant) {
        let interval = self.args.partition_interval;
        if interval > 0.0 && now - self.start >= self.next_partition_toggle {
            self.next_partition_toggle += Duration::from_secs_f64(interval / 2.0);
            self.network.toggle_partition(&self.node_names);
        }
    }

    fn deliver_messages(&mut self, now: Instant) {
        while let Some(message) = self.network.take_due(now) {
            let recipient = message["dest"].as_str().unwrap_or_default();
            if recipient.starts_with('c') {
                self.clients.handle_reply(&message);
            } else if !self.nodes.send(recipient, &message) {
                // An error reply to an unknown sender would bounce back and forth forever.
                let is_known_sender = self.nodes.names().any(|name| message["src"] == name);
                if is_known_sender {
                    self.network.send(node_not_found(recipient, &message));
                }
            }
        }
    }

    /// The time until the next delivery, request or timeout.
    fn time_to_wait(&self, now: Instant) -> Duration {
        let deadlines = [self.network.next_delivery(), self.clients.next_deadline()];
        let Some(earliest) = deadlines.into_iter().flatten().min() else { return MAX_WAIT };
        earliest.saturating_duration_since(now).clamp(MIN_WAIT, MAX_WAIT)
    }

    fn handle_output(&mut self, output: NodeOutput) -> Result<(), MaelstromError> {
        let message = match output {
            NodeOutput::Message(message) => message,
            NodeOutput::Invalid { node, line } => {
                return Err(MaelstromError::InvalidMessage { node, line });
            }
            NodeOutput::Exited(node) => return Err(MaelstromError::NodeExited(node)),
        };
        match message["body"]["type"].as_str() {
            Some("init_ok") => self.nodes.mark_ready(message["src"].as_str().unwrap_or_default()),
            Some("moved") => {
                self.completed_moves.insert(message["body"].to_string());
            }
            _ => self.network.send(message),
        }
        Ok(())
    }
}

/// Maelstrom's error reply to a message for a node that does not exist.
fn node_not_found(recipient: &str, message: &Json) -> Json {
    const NODE_NOT_FOUND: u64 = 1;
    let text = format!("node {recipient} not found");
    let msg_id = &message["body"]["msg_id"];
    let body =
        json!({ "type": "error", "in_reply_to": msg_id, "code": NODE_NOT_FOUND, "text": text });
    json!({ "src": recipient, "dest": message["src"], "body": body })
}

fn check_linearizability(clients: Clients, network: &Network) -> Result<bool, MaelstromError> {
    let counts = clients.summary();
    let history = Rc::new(clients.history());
    let count = history.operations.len();
    // `ModelKind::Store` is the sequential specification of a key-value store.
    let mut checker = LinearizabilityChecker::new(history, ModelKind::Store, Budget::default())
        .map_err(|_| MaelstromError::UnsupportedOperation)?;
    let verdict = checker.decide();
    println!("{count} operations: {counts}");
    println!("{}", network.summary());
    if verdict == Verdict::Linearizable
        && let Some(missing) = MissingEvidence::in_imported(checker.history())
    {
        println!("{}: {}", Verdict::Unknown, missing.reason());
        return Ok(false);
    }
    println!("{verdict}");
    Ok(verdict == Verdict::Linearizable)
}

#[derive(Debug, thiserror::Error)]
#[error("expected a number from {min} to {max}")]
struct InvalidNumber {
    min: f64,
    max: f64,
}

/// Returns a parser for the numbers from `min` to `max`.
fn number_in(
    min: f64,
    max: f64,
) -> impl Fn(&str) -> Result<f64, InvalidNumber> + Clone + Send + Sync {
    move |text: &str| {
        let number = text.parse::<f64>().ok();
        number.filter(|number| (min..=max).contains(number)).ok_or(InvalidNumber { min, max })
    }
}

/// Also accepts zero, which disables the moves.
fn parse_move_interval(text: &str) -> Result<f64, InvalidNumber> {
    if text.parse::<f64>() == Ok(0.0) {
        return Ok(0.0);
    }
    number_in(MIN_MOVE_INTERVAL_SECS, MAX_INTERVAL_SECS)(text)
}
