//! `shardlab conformance node`: runs the simulator's state machines as a Maelstrom node.
//!
//! A protocol that has only ever run in our simulator might depend on a flaw of that simulator.
//! Maelstrom, Jepsen's test harness, gives an independent check. It starts several node processes,
//! exchanges JSON messages with them over standard input and output, and checks the clients'
//! history.
//!
//! Each process hosts a server, and one of our client state machines for each Maelstrom client that
//! contacts it (see `host`). Messages between machines of different processes travel inside
//! Maelstrom messages of type `internal` (see `wire`), so they suffer Maelstrom's partitions.
//!
//! For example, `{"type": "write", "key": 1, "value": 5}` from `c1` becomes a put on the local
//! client machine for `c1`. That machine finds the leader, and retries with the same sequence
//! number until it has an answer, which becomes `write_ok`. If it times out instead, the reply is
//! an *indefinite* error: the operation may or may not have taken effect.
//!
//! With `--shards` the protocol is extended: `{"type": "move", "shard": 3, "group": 1}` migrates a
//! shard. The *controller*, the Raft group that assigns shards, executes it. Send it to all nodes,
//! so that it reaches the controller's leader, and with one `msg_id`, so that it applies once. The
//! sender gets a `moved` message when a shard arrives at its new group.

pub mod error_code;
mod host;
mod service;
mod txn;
mod wire;

use std::collections::BTreeMap;
use std::io::{BufRead, Write};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use error_code::{
    KEY_DOES_NOT_EXIST, MALFORMED_REQUEST, NOT_SUPPORTED, PRECONDITION_FAILED,
    TEMPORARILY_UNAVAILABLE, TIMEOUT,
};
use host::{Host, HostOutput};
use serde_json::{Value as Json, json};
use service::{InstalledShard, MAX_NODES, Replicated, Service, Sharded};
use shardlab::base::NodeId;
use shardlab::client::Op;
use shardlab::client::{OpKind, Outcome, Reply};
use shardlab::labs::raft::system::read_mode::ReadMode;
use shardlab::labs::shards::Spec;
use shardlab::labs::shards::system::strategy::STRATEGIES;
use shardlab::machine::RequestId;
use shardlab::storage::{Key, Value};

/// The node could not start or reply.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    #[error("expected a migration strategy such as `catch-up` or `on-demand`, found `{0}`")]
    UnknownMigration(String),
    #[error("expected a read mode such as `index`, `lease` or `local`, found `{0}`")]
    UnknownReadMode(String),
    #[error("cannot obtain a random seed")]
    Seed(#[from] getrandom::Error),
    #[error("cannot write to standard output")]
    Output(#[source] std::io::Error),
}

/// Arguments of `shardlab conformance node`.
#[derive(Debug, Clone, clap::Args)]
pub struct NodeArgs {
    /// Read mode: log, index, lease, follower, session, monotonic or local.
    #[arg(long, default_value = "index")]
    reads: String,
    /// Log size in bytes that triggers a snapshot.
    #[arg(long, alias = "snapshot", default_value_t = 20_000)]
    snapshot_bytes: u64,
    /// Run a sharded store with this many shards instead of one Raft group. Reads go through the
    /// log, and transactions are not supported.
    #[arg(long, conflicts_with = "reads", value_parser = clap::value_parser!(u32).range(1..=1000))]
    shards: Option<u32>,
    /// Number of Raft groups.
    #[arg(long, requires = "shards", default_value_t = 3)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=100))]
    groups: u32,
    /// Migration strategy: stop-copy, catch-up, on-demand, dual-write or atomic-slot.
    #[arg(long, alias = "way", requires = "shards", default_value = "catch-up")]
    strategy: String,
}

/// A Maelstrom node hosts several state machines, each with a `NodeId`. On node `i`, the server is
/// `i`, a shard controller is `MAX_NODES + i`, and clients start at `(i + 1) * CLIENT_ID_STRIDE`.
const CLIENT_ID_STRIDE: u32 = 1_000;

/// The Maelstrom node that hosts a machine. This inverts the scheme of [`CLIENT_ID_STRIDE`].
fn hosting_node_index(NodeId(id): NodeId) -> usize {
    let is_client = id >= CLIENT_ID_STRIDE;
    let index = if is_client { id / CLIENT_ID_STRIDE - 1 } else { id % MAX_NODES };
    index as usize
}

/// Runs until standard input ends, then returns `true` for a successful exit status.
pub fn node(args: &NodeArgs) -> Result<bool, NodeError> {
    if let Some(shards) = args.shards {
        let Some((strategy, ..)) =
            STRATEGIES.iter().find(|(_, keyword, _)| *keyword == args.strategy)
        else {
            return Err(NodeError::UnknownMigration(args.strategy.clone()));
        };
        let mut spec = Spec::default();
        spec.shards = shards;
        spec.groups = args.groups;
        spec.max_log_bytes = args.snapshot_bytes;
        spec.strategy = *strategy;
        spec.verify_checksums = true;
        return serve(Sharded { spec });
    }
    let Some(read_mode) = ReadMode::from_keyword(&args.reads) else {
        return Err(NodeError::UnknownReadMode(args.reads.clone()));
    };
    serve(Replicated { read_mode, snapshot_bytes: args.snapshot_bytes })
}

/// The event loop: waits for a line of input or the next timer, and then writes the output.
fn serve(service: impl Service) -> Result<bool, NodeError> {
    // Reading standard input has no timeout, so a thread forwards the lines to a channel.
    let (sender, lines) = mpsc::channel();
    std::thread::spawn(move || {
        for line in std::io::stdin().lock().lines() {
            let Ok(line) = line else { break };
            if sender.send(line).is_err() {
                break;
            }
        }
    });
    // Each process needs its own seed, or election timeouts would coincide.
    let seed = getrandom::u64()?;
    let mut server = MaelstromNode::new(seed, service);
    loop {
        let wait = server.host.next_timeout().unwrap_or(Duration::from_secs(1));
        match lines.recv_timeout(wait) {
            Ok(line) => server.handle_line(&line),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Ok(true),
        }
        server.host.fire_timers();
        server.flush_output().map_err(NodeError::Output)?;
    }
}

/// A Maelstrom request that a client machine is working on.
struct PendingRequest {
    /// The name of the Maelstrom client, such as `c1`.
    client: String,
    msg_id: Json,
    kind: RequestKind,
}

/// The type of a Maelstrom request, which determines the type of its reply.
enum RequestKind {
    Read,
    Write,
    Cas,
    /// Holds the micro-operations, which the reply repeats with the reads filled in.
    Txn(Json),
}

/// The operation that a `read`, `write` or `cas` asks for; `None` if its key or a value is missing.
/// Keys and values may be any JSON, and are stored as text.
fn parse_kv_op(body: &Json, request_kind: &RequestKind) -> Option<Op> {
    let key = Key::new(&body.get("key")?.to_string());
    let field = |name: &str| body.get(name).map(|json| Value::Text(json.to_string().into()));
    let (kind, value, expected) = match request_kind {
        RequestKind::Read => (OpKind::Get, None, None),
        RequestKind::Write => (OpKind::Put, Some(field("value")?), None),
        RequestKind::Cas => (OpKind::Cas, Some(field("to")?), Some(field("from")?)),
        RequestKind::Txn(_) => return None,
    };
    Some(Op { kind, key, value, expected })
}

/// Translates between Maelstrom's messages and the state machines of this process.
struct MaelstromNode<S: Service> {
    service: S,
    /// The sender of the latest `move` request, which gets a `moved` message per installed shard.
    move_subscriber: Option<String>,
    /// Runs this process's state machines and their timers.
    host: Host<S>,
    /// The name of this node, such as `n1`.
    name: String,
    /// The names of all nodes. It is empty until the `init` message arrives.
    node_names: Vec<String>,
    /// The local client state machine of each Maelstrom client, by name.
    clients: BTreeMap<String, NodeId>,
    pending: BTreeMap<RequestId, PendingRequest>,
    /// Messages that have not yet been written to standard output.
    outbox: Vec<Json>,
}

impl<S: Service> MaelstromNode<S> {
    fn new(seed: u64, service: S) -> Self {
        Self {
            service,
            move_subscriber: None,
            host: Host::new(seed),
            name: String::new(),
            node_names: Vec::new(),
            clients: BTreeMap::new(),
            pending: BTreeMap::new(),
            outbox: Vec::new(),
        }
    }

    fn node_index(&self) -> u32 {
        self.node_names.iter().position(|name| *name == self.name).unwrap_or(0) as u32
    }

    fn reply(&mut self, to: &str, msg_id: &Json, mut body: Json) {
        body["in_reply_to"] = msg_id.clone();
        self.outbox.push(json!({ "src": self.name, "dest": to, "body": body }));
    }

    fn reply_error(&mut self, to: &str, msg_id: &Json, code: u64, text: &str) {
        self.reply(to, msg_id, json!({ "type": "error", "code": code, "text": text }));
    }

    fn handle_line(&mut self, line: &str) {
        let Ok(message) = serde_json::from_str::<Json>(line) else {
            eprintln!("expected a JSON message, found `{line}`");
            return;
        };
        let from = message["src"].as_str().unwrap_or_default().to_owned();
        let body = &message["body"];
        let msg_id = body["msg_id"].clone();
        match body["type"].as_str().unwrap_or_default() {
            "init" => self.init(&from, body),
            "internal" => self.handle_internal(body),
            _ if self.node_names.is_empty() => {
                self.reply_error(&from, &msg_id, TEMPORARILY_UNAVAILABLE, "not initialized");
            }
            "read" => self.handle_kv(&from, &msg_id, body, RequestKind::Read),
            "write" => self.handle_kv(&from, &msg_id, body, RequestKind::Write),
            "cas" => self.handle_kv(&from, &msg_id, body, RequestKind::Cas),
            "txn" => self.handle_txn(&from, &msg_id, &body["txn"]),
            "move" => self.handle_move(&from, &msg_id, body),
            other => {
                let text = format!("{other} is not supported");
                self.reply_error(&from, &msg_id, NOT_SUPPORTED, &text);
            }
        }
    }

    fn init(&mut self, from: &str, body: &Json) {
        // Booting again would erase the disks, and with them votes and acknowledged writes.
        if !self.node_names.is_empty() {
            return self.reply_error(
                from,
                &body["msg_id"],
                MALFORMED_REQUEST,
                "already initialized",
            );
        }
        let names = body["node_ids"].as_array().map_or_default(Vec::as_slice);
        self.node_names =
            names.iter().filter_map(|name| name.as_str().map(str::to_owned)).collect();
        self.name = body["node_id"].as_str().unwrap_or_default().to_owned();
        let count = self.node_names.len() as u32;
        if !(1..=MAX_NODES).contains(&count) || !self.node_names.contains(&self.name) {
            self.node_names.clear();
            return self.reply_error(
                from,
                &body["msg_id"],
                MALFORMED_REQUEST,
                &format!("expected 1 to {MAX_NODES} nodes, including this one"),
            );
        }
        for (node, config) in self.service.server_configs(self.node_index(), count) {
            self.host.add(node, &config);
        }
        self.reply(from, &body["msg_id"].clone(), json!({ "type": "init_ok" }));
    }

    /// Delivers a message between state machines (see `wire`). A malformed one is dropped, which
    /// the protocols tolerate as they do any lost message.
    fn handle_internal(&mut self, body: &Json) {
        let node = |json: &Json| json.as_u64().map(|id| NodeId(id as u32));
        if let Some(from) = node(&body["from"])
            && let Some(to) = node(&body["to"])
            && let Some(message) = wire::decode(&body["payload"])
        {
            self.host.deliver(from, to, message);
        }
    }

    /// Passes a move to this node's controller. The host drops the request if this node has none.
    /// Only an invalid request gets a reply; success is reported later, by a `moved` message.
    fn handle_move(&mut self, from: &str, msg_id: &Json, body: &Json) {
        let [Some(command_id), Some(shard), Some(group)] =
            [msg_id, &body["shard"], &body["group"]].map(Json::as_u64)
        else {
            return self.reply_error(
                from,
                msg_id,
                MALFORMED_REQUEST,
                "expected msg_id, shard and group",
            );
        };
        let Some(request) = self.service.move_request(command_id, shard, group) else {
            return self.reply_error(from, msg_id, NOT_SUPPORTED, "move requires --shards");
        };
        self.move_subscriber = Some(from.to_owned());
        let local_controller = NodeId(MAX_NODES + self.node_index());
        self.host.request(local_controller, request);
    }

    /// Submits operations as one atomic request.
    fn submit(&mut self, ops: Vec<Op>, pending: PendingRequest) {
        let is_supported = S::SUPPORTS_TXNS || !matches!(pending.kind, RequestKind::Txn(_));
        let request = if is_supported { S::request(ops) } else { None };
        let Some(request) = request else {
            let text = "transactions are not supported with --shards";
            return self.reply_error(&pending.client, &pending.msg_id, NOT_SUPPORTED, text);
        };
        let node = self.client(&pending.client);
        let id = self.host.request(node, request);
        self.pending.insert(id, pending);
    }

    /// Returns the client machine for a Maelstrom client, creating it on first use.
    fn client(&mut self, name: &str) -> NodeId {
        if let Some(node) = self.clients.get(name) {
            return *node;
        }
        // Once this node's IDs are used up, new clients share the existing machines.
        let first_id = (self.node_index() + 1) * CLIENT_ID_STRIDE;
        let node = NodeId(first_id + self.clients.len() as u32 % CLIENT_ID_STRIDE);
        if !self.host.contains(node) {
            self.host.add(node, &self.service.client_config(self.node_names.len() as u32));
        }
        self.clients.insert(name.to_owned(), node);
        node
    }

    /// Handles `read`, `write` and `cas`.
    fn handle_kv(&mut self, from: &str, msg_id: &Json, body: &Json, kind: RequestKind) {
        let Some(op) = parse_kv_op(body, &kind) else {
            return self.reply_error(from, msg_id, MALFORMED_REQUEST, "missing key or value");
        };
        if matches!(kind, RequestKind::Cas) && body["create_if_not_exists"] == true {
            let text = "create_if_not_exists is not supported";
            return self.reply_error(from, msg_id, NOT_SUPPORTED, text);
        }
        let pending = PendingRequest { client: from.to_owned(), msg_id: msg_id.clone(), kind };
        self.submit(vec![op], pending);
    }

    fn handle_txn(&mut self, from: &str, msg_id: &Json, txn: &Json) {
        match txn::parse_ops(txn) {
            None => {
                self.reply_error(
                    from,
                    msg_id,
                    MALFORMED_REQUEST,
                    "expected a list of [f, key, value]",
                );
            }
            Some(ops) if ops.is_empty() => {
                self.reply(from, msg_id, json!({ "type": "txn_ok", "txn": [] }));
            }
            Some(ops) => {
                let (client, kind) = (from.to_owned(), RequestKind::Txn(txn.clone()));
                self.submit(ops, PendingRequest { client, msg_id: msg_id.clone(), kind });
            }
        }
    }

    /// Sends `moved` to the subscriber, if there is one and the event ends a migration.
    fn announce_move(&mut self, event: &S::TraceEvent) {
        let Some(to) = &self.move_subscriber else { return };
        let Some(InstalledShard { shard, config_number }) = S::installed_shard(event) else {
            return;
        };
        let body = json!({ "type": "moved", "shard": shard, "configuration": config_number });
        self.outbox.push(json!({ "src": self.name, "dest": to, "body": body }));
    }

    /// Turns the machines' output into Maelstrom messages, and writes all queued messages.
    fn flush_output(&mut self) -> std::io::Result<()> {
        for output in self.host.take_output() {
            match output {
                HostOutput::Send { from, to, message } => {
                    let Some(dest) = self.node_names.get(hosting_node_index(to)) else { continue };
                    let payload = wire::encode(&message);
                    let body = json!({
                        "type": "internal", "from": from.0, "to": to.0, "payload": payload,
                    });
                    self.outbox.push(json!({ "src": self.name, "dest": dest, "body": body }));
                }
                HostOutput::Reply { id, reply: Reply::Completed(outcome), op_outcomes } => {
                    self.complete(id, &outcome, &op_outcomes);
                }
                HostOutput::Reply { .. } => {}
                HostOutput::Trace(event) => self.announce_move(&event),
            }
        }
        let mut out = std::io::stdout().lock();
        for line in self.outbox.drain(..) {
            writeln!(out, "{line}")?;
        }
        out.flush()
    }

    /// Answers a pending request. `outcome` is that of the whole request, and `op_outcomes` has one
    /// entry per operation of a transaction.
    fn complete(&mut self, id: RequestId, outcome: &Outcome, op_outcomes: &[Outcome]) {
        let Some(PendingRequest { client, msg_id, kind }) = self.pending.remove(&id) else {
            return;
        };
        let was_executed = !matches!(outcome, Outcome::Refused | Outcome::Unknown);
        let is_cas = matches!(kind, RequestKind::Cas);
        if was_executed && let RequestKind::Txn(txn) = kind {
            let body = json!({ "type": "txn_ok", "txn": txn::fill_reads(txn, op_outcomes) });
            return self.reply(&client, &msg_id, body);
        }
        match outcome {
            Outcome::Found(item) => {
                let Value::Text(text) = &item.value else { return };
                let value: Json = serde_json::from_str(text).unwrap_or(Json::Null);
                self.reply(&client, &msg_id, json!({ "type": "read_ok", "value": value }));
            }
            Outcome::Written(_) => {
                let reply_type = if is_cas { "cas_ok" } else { "write_ok" };
                self.reply(&client, &msg_id, json!({ "type": reply_type }));
            }
            Outcome::Absent | Outcome::CasMismatch(Value::Tombstone) => {
                self.reply_error(&client, &msg_id, KEY_DOES_NOT_EXIST, "the key does not exist");
            }
            Outcome::CasMismatch(_) => {
                self.reply_error(
                    &client,
                    &msg_id,
                    PRECONDITION_FAILED,
                    "the current value does not match `from`",
                );
            }
            Outcome::Refused => {
                self.reply_error(&client, &msg_id, TEMPORARILY_UNAVAILABLE, "request rejected");
            }
            // The operation may have taken effect. `Rows` answers scans, which are never submitted.
            Outcome::Unknown | Outcome::Rows(_) => {
                self.reply_error(&client, &msg_id, TIMEOUT, "request timed out");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn init_must_list_this_node_and_succeeds_once() {
        let mut node = MaelstromNode::new(
            /* seed */ 1,
            Replicated { read_mode: ReadMode::Lease, snapshot_bytes: 1_000 },
        );
        for (name, reply_type) in [("n9", "error"), ("n1", "init_ok"), ("n1", "error")] {
            node.init("c0", &json!({ "msg_id": 1, "node_id": name, "node_ids": ["n1"] }));
            assert_eq!(node.outbox.pop().unwrap()["body"]["type"], reply_type);
        }
    }
}
