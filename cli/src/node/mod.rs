//! `shardlab node`: a Maelstrom node on standard input and output, running the same state machines
//! as the simulator.
//!
//! Each request goes to a local client machine, which finds the leader and retries with the same
//! sequence number until it times out. Unknown outcomes map to indefinite errors.
//!
//! With `--shards` the protocol is extended: sending `{"type": "move", "shard": 3, "group": 1}`
//! with one `msg_id` to all nodes migrates a shard, and the sender receives a `moved` message for
//! each installed shard.

mod host;
mod service;
mod txn;
mod wire;

use std::collections::BTreeMap;
use std::io::{BufRead, Write};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use host::{Host, Out};
use serde_json::{Value as Json, json};
use service::{PLACES, Replicated, Service, Sharded};
use shardlab::base::NodeId;
use shardlab::client::Op;
use shardlab::client::{Outcome, Reply, Verb};
use shardlab::labs::raft::read_mode::ReadMode;
use shardlab::labs::shards::Spec;
use shardlab::labs::shards::way::WAYS;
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

/// Arguments of `shardlab node`.
#[derive(Debug, Clone, clap::Args)]
pub struct Node {
    /// Read mode: log, index, lease, follower, session, monotonic or local.
    #[arg(long, default_value = "index")]
    reads: String,
    /// Log size in bytes that triggers a snapshot.
    #[arg(long, default_value_t = 20_000)]
    snapshot: u64,
    /// Run a sharded store with this many shards instead of one Raft group. Reads go through the
    /// log, and transactions are not supported.
    #[arg(long, conflicts_with = "reads", value_parser = clap::value_parser!(u32).range(1..=1000))]
    shards: Option<u32>,
    /// Number of Raft groups.
    #[arg(long, requires = "shards", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    groups: u32,
    /// Migration strategy: stop-copy, catch-up, on-demand, dual-write or atomic-slot.
    #[arg(long, requires = "shards", default_value = "catch-up")]
    way: String,
}

/// Client IDs of node `i` start at `(i + 1) * CLIENT_ID_STRIDE`.
const CLIENTS: u32 = 1_000;

/// Maelstrom error codes. Only `TIMEOUT` is indefinite.
const TIMEOUT: u64 = 0;
const NOT_SUPPORTED: u64 = 10;
const UNAVAILABLE: u64 = 11;
const MALFORMED: u64 = 12;
const ABSENT: u64 = 20;
const DIFFERS: u64 = 22;

/// Runs until standard input ends.
pub fn node(args: &Node) -> Result<bool, NodeError> {
    if let Some(shards) = args.shards {
        let Some((way, ..)) = WAYS.iter().find(|(_, word, _)| *word == args.way) else {
            return Err(NodeError::UnknownMigration(args.way.clone()));
        };
        let mut spec = Spec::default();
        (spec.shards, spec.groups, spec.log_bytes) = (shards, args.groups, args.snapshot);
        (spec.way, spec.verifies) = (*way, true);
        return serve(Sharded(spec));
    }
    let Some(reading) = ReadMode::named(&args.reads) else {
        return Err(NodeError::UnknownReadMode(args.reads.clone()));
    };
    serve(Replicated { reading, snapshot: args.snapshot })
}

fn serve(service: impl Service) -> Result<bool, NodeError> {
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
    let mut talk = Talk::new(seed, service);
    loop {
        let wait = talk.host.due().unwrap_or(Duration::from_secs(1));
        match lines.recv_timeout(wait) {
            Ok(line) => talk.hear(&line),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Ok(true),
        }
        talk.host.ring();
        talk.speak().map_err(NodeError::Output)?;
    }
}

struct Asked {
    client: String,
    number: Json,
    cas: bool,
    txn: Option<Json>,
}

struct Talk<S: Service> {
    service: S,
    /// Recipient of `moved` notifications.
    mover: Option<String>,
    host: Host<S>,
    own: String,
    nodes: Vec<String>,
    clients: BTreeMap<String, NodeId>,
    asked: BTreeMap<RequestId, Asked>,
    say: Vec<Json>,
}

impl<S: Service> Talk<S> {
    fn new(seed: u64, service: S) -> Self {
        Self {
            service,
            mover: None,
            host: Host::new(seed),
            own: String::new(),
            nodes: Vec::new(),
            clients: BTreeMap::new(),
            asked: BTreeMap::new(),
            say: Vec::new(),
        }
    }

    fn place(&self) -> u32 {
        self.nodes.iter().position(|name| *name == self.own).unwrap_or(0) as u32
    }

    fn reply(&mut self, to: &str, number: &Json, mut body: Json) {
        body["in_reply_to"] = number.clone();
        self.say.push(json!({ "src": self.own, "dest": to, "body": body }));
    }

    fn error(&mut self, to: &str, number: &Json, code: u64, text: &str) {
        self.reply(to, number, json!({ "type": "error", "code": code, "text": text }));
    }

    fn hear(&mut self, line: &str) {
        let Ok(message) = serde_json::from_str::<Json>(line) else {
            eprintln!("not a message: {line}");
            return;
        };
        let from = message["src"].as_str().unwrap_or_default().to_owned();
        let body = &message["body"];
        let number = body["msg_id"].clone();
        match body["type"].as_str().unwrap_or_default() {
            "init" => self.init(&from, body),
            "inside" => {
                let node = |json: &Json| json.as_u64().map(|node| NodeId(node as u32));
                let inside = (node(&body["from"]), node(&body["to"]), wire::decode(&body["what"]));
                if let (Some(from), Some(to), Some(what)) = inside {
                    self.host.deliver(from, to, what);
                }
            }
            _ if self.nodes.is_empty() => {
                self.error(&from, &number, UNAVAILABLE, "not initialized");
            }
            "read" | "write" | "cas" => self.operate(&from, &number, body),
            "txn" => self.transact(&from, &number, &body["txn"]),
            "move" => self.order(&from, &number, body),
            other => {
                let text = format!("{other} is not supported");
                self.error(&from, &number, NOT_SUPPORTED, &text);
            }
        }
    }

    fn init(&mut self, from: &str, body: &Json) {
        let names = body["node_ids"].as_array().map(Vec::as_slice).unwrap_or_default();
        self.nodes = names.iter().filter_map(|name| name.as_str().map(str::to_owned)).collect();
        self.own = body["node_id"].as_str().unwrap_or_default().to_owned();
        let count = self.nodes.len() as u32;
        if !(1..=PLACES).contains(&count) {
            self.nodes.clear();
            return self.error(
                from,
                &body["msg_id"],
                MALFORMED,
                &format!("expected 1 to {PLACES} nodes"),
            );
        }
        for (node, config) in self.service.servers(self.place(), count) {
            self.host.add(node, &config);
        }
        self.reply(from, &body["msg_id"].clone(), json!({ "type": "init_ok" }));
    }

    fn order(&mut self, from: &str, number: &Json, body: &Json) {
        let [Some(order), Some(shard), Some(group)] =
            [number, &body["shard"], &body["group"]].map(Json::as_u64)
        else {
            return self.error(from, number, MALFORMED, "expected msg_id, shard and group");
        };
        let Some(request) = self.service.moves(order, shard, group) else {
            return self.error(from, number, NOT_SUPPORTED, "move requires --shards");
        };
        self.mover = Some(from.to_owned());
        self.host.request(NodeId(PLACES + self.place()), request);
    }

    /// Submits operations as one atomic request.
    fn call(&mut self, all: Vec<Op>, asked: Asked) {
        let Some(request) = S::request(all).filter(|_| S::TRANSACTS || asked.txn.is_none()) else {
            let text = "a sharded store has no transactions";
            return self.error(&asked.client, &asked.number, NOT_SUPPORTED, text);
        };
        let node = self.client(&asked.client);
        let id = self.host.request(node, request);
        self.asked.insert(id, asked);
    }

    /// Returns the client machine for a Maelstrom client, creating it on first use.
    fn client(&mut self, name: &str) -> NodeId {
        if let Some(node) = self.clients.get(name) {
            return *node;
        }
        let node = NodeId((self.place() + 1) * CLIENTS + self.clients.len() as u32 % CLIENTS);
        if !self.host.has(node) {
            self.host.add(node, &self.service.client(self.nodes.len() as u32));
        }
        self.clients.insert(name.to_owned(), node);
        node
    }

    fn operate(&mut self, from: &str, number: &Json, body: &Json) {
        let text = |json: &Json| Value::Text(json.to_string().into());
        let value = |name: &str| body.get(name).map(text);
        let (verb, value, expected) = match body["type"].as_str() {
            Some("read") => (Verb::Get, None, None),
            Some("write") => (Verb::Put, value("value"), None),
            _ => (Verb::Cas, value("to"), value("from")),
        };
        let whole = match verb {
            Verb::Get => true,
            Verb::Put => value.is_some(),
            _ => value.is_some() && expected.is_some(),
        };
        let Some(key) = body.get("key").filter(|_| whole) else {
            self.error(from, number, MALFORMED, "a key or a value is missing");
            return;
        };
        let cas = verb == Verb::Cas;
        let create = body["create_if_not_exists"].as_bool() == Some(true);
        let act = Op { verb, key: Key::new(&key.to_string()), value, expected };
        if cas && create {
            self.error(from, number, NOT_SUPPORTED, "create_if_not_exists is not supported");
            return;
        }
        self.call(
            vec![act],
            Asked { client: from.to_owned(), number: number.clone(), cas, txn: None },
        );
    }

    fn transact(&mut self, from: &str, number: &Json, txn: &Json) {
        match txn::operations(txn) {
            None => {
                self.error(from, number, MALFORMED, "expected a list of [f, key, value]");
            }
            Some(all) if all.is_empty() => {
                self.reply(from, number, json!({ "type": "txn_ok", "txn": [] }));
            }
            Some(all) => {
                let (client, number, txn) = (from.to_owned(), number.clone(), Some(txn.clone()));
                self.call(all, Asked { client, number, cas: false, txn });
            }
        }
    }

    fn speak(&mut self) -> std::io::Result<()> {
        for out in self.host.take() {
            match out {
                Out::Send { from, to, message } => {
                    let place = if to.0 < CLIENTS { to.0 % PLACES } else { to.0 / CLIENTS - 1 };
                    let Some(dest) = self.nodes.get(place as usize) else { continue };
                    let what = wire::encode(&message);
                    let body =
                        json!({ "type": "inside", "from": from.0, "to": to.0, "what": what });
                    self.say.push(json!({ "src": self.own, "dest": dest, "body": body }));
                }
                Out::Reply { id, reply: Reply::Ended(outcome), each } => {
                    self.answer(id, &outcome, &each);
                }
                Out::Reply { .. } => {}
                Out::Note(note) => {
                    let Some((to, (shard, number))) = self.mover.as_ref().zip(S::moved(&note))
                    else {
                        continue;
                    };
                    let body = json!({ "type": "moved", "shard": shard, "configuration": number });
                    self.say.push(json!({ "src": self.own, "dest": to, "body": body }));
                }
            }
        }
        let mut out = std::io::stdout().lock();
        for line in self.say.drain(..) {
            writeln!(out, "{line}")?;
        }
        out.flush()
    }

    fn answer(&mut self, id: RequestId, outcome: &Outcome, each: &[Outcome]) {
        let Some(Asked { client, number, cas, txn }) = self.asked.remove(&id) else { return };
        if let Some(txn) = txn.filter(|_| !matches!(outcome, Outcome::Refused | Outcome::Unknown)) {
            let body = json!({ "type": "txn_ok", "txn": txn::completed(txn, each) });
            return self.reply(&client, &number, body);
        }
        match outcome {
            Outcome::Found(item) => {
                let Value::Text(text) = &item.value else { return };
                let value: Json = serde_json::from_str(text).unwrap_or(Json::Null);
                self.reply(&client, &number, json!({ "type": "read_ok", "value": value }));
            }
            Outcome::Written(_) | Outcome::Committed => {
                let kind = if cas { "cas_ok" } else { "write_ok" };
                self.reply(&client, &number, json!({ "type": kind }));
            }
            Outcome::Absent | Outcome::Differs(Value::Gone) => {
                self.error(&client, &number, ABSENT, "the key does not exist");
            }
            Outcome::Differs(_) => {
                self.error(&client, &number, DIFFERS, "the key holds something else");
            }
            Outcome::Refused | Outcome::RolledBack => {
                self.error(&client, &number, UNAVAILABLE, "refused");
            }
            // The operation may have taken effect.
            Outcome::Unknown | Outcome::Rows(_) => {
                self.error(&client, &number, TIMEOUT, "no answer in time");
            }
        }
    }
}
