//! The clients of a Maelstrom run: they send random requests and record the history.
//!
//! A client has one request outstanding at a time, which it sends to a random node. As in Jepsen,
//! the request ends in one of three ways: `ok`, `fail` (it certainly had no effect) or `info` (its
//! outcome is unknown, as after a timeout). A write that timed out may still take effect at any
//! later time, so its *process*, the name under which a client appears in the history, never
//! finishes it. The client continues under a new name: after `c1.0` times out, its next request
//! comes from `c1.1`.
//!
//! Every operation is logged in `history_lines`. Single-key operations also go to `recorder`, which
//! builds the linearizability checker's input; transactions do not.

use std::time::{Duration, Instant};

use serde_json::{Value as Json, json};
use shardlab::base::Rng;
use shardlab::check::{History, HistoryError, HistoryRecorder, Input, Output};

/// A workload of Maelstrom.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Workload {
    /// Reads, writes and compare-and-set of single keys.
    LinKv,
    /// Transactions that read lists and append to them.
    TxnListAppend,
    /// Transactions that read and write registers.
    TxnRwRegister,
}

/// Transactions pick keys from a window that slides by one key after this many writes, so that no
/// key's list grows without bound.
const WRITES_PER_WINDOW_SHIFT: u64 = 32;

/// The requests that the clients generate.
#[derive(Clone, Copy)]
pub(super) struct LoadConfig {
    /// Total operations per second.
    pub rate: f64,
    pub keys: u32,
    pub workload: Workload,
}

const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// Maelstrom error codes.
const KEY_DOES_NOT_EXIST: u64 = 20;
const PRECONDITION_FAILED: u64 = 22;
/// Other codes that guarantee the request had no effect: node-not-found, not-supported,
/// temporarily-unavailable, malformed-request, abort, key-already-exists and txn-conflict.
const DEFINITE_ERRORS: [u64; 7] = [1, 10, 11, 12, 14, 21, 30];

/// Probability that an operation in a transaction is a read, in parts per million.
const TXN_READ_PPM: u32 = 500_000;
/// Separates the clients' random numbers from others derived from the same seed.
const RNG_STREAM: u64 = 2;
/// Key-value requests use few distinct values, so that compare-and-set often succeeds.
const DISTINCT_VALUES: u64 = 5;
const MAX_REQUEST_INTERVAL_SECS: f64 = 3_600.0;

/// An operation on a single key.
#[derive(Clone, Copy)]
enum KvOperation {
    Read,
    Write { value: u64 },
    Cas { new: u64, expected: u64 },
}

impl KvOperation {
    /// A read (50 %), a write (30 %) or a compare-and-set (20 %).
    fn random(rng: &mut Rng) -> Self {
        match rng.below(10) {
            0..5 => Self::Read,
            5..8 => Self::Write { value: rng.below(DISTINCT_VALUES) },
            _ => {
                Self::Cas { new: rng.below(DISTINCT_VALUES), expected: rng.below(DISTINCT_VALUES) }
            }
        }
    }

    /// The body of the Maelstrom request, without its `msg_id`.
    fn body(self, key: u64) -> Json {
        match self {
            Self::Read => json!({ "type": "read", "key": key }),
            Self::Write { value } => json!({ "type": "write", "key": key, "value": value }),
            Self::Cas { new, expected } => {
                json!({ "type": "cas", "key": key, "to": new, "from": expected })
            }
        }
    }
}

#[derive(Clone, Copy)]
struct PendingRequest {
    msg_id: u64,
    sent_at: Instant,
    /// Whether this is a single-key read, for which "key does not exist" is a successful result.
    is_read: bool,
}

struct Client {
    name: String,
    /// Incremented after an unknown outcome, to start a new process.
    incarnation: u32,
    next_request_at: Instant,
    pending: Option<PendingRequest>,
    last_msg_id: u64,
}

impl Client {
    /// The client's current name in the history.
    fn process(&self) -> String {
        format!("{}.{}", self.name, self.incarnation)
    }
}

/// The number of requests that ended in each way.
#[derive(Clone, Copy, Default)]
struct CompletionCounts {
    ok: u64,
    failed: u64,
    unknown: u64,
}

/// All clients and their history.
pub(super) struct Clients {
    clients: Vec<Client>,
    nodes: Vec<String>,
    config: LoadConfig,
    rng: Rng,
    recorder: HistoryRecorder,
    /// Counts invocations and completions, to order them for `recorder`.
    logical_time: u32,
    history_lines: Vec<String>,
    completion_counts: CompletionCounts,
    /// Writes generated in transactions. Also serves as the written value, which is thus unique.
    write_count: u64,
}

impl Clients {
    pub(super) fn new(count: u32, nodes: &[String], config: LoadConfig, seed: u64) -> Self {
        let now = Instant::now();
        let clients = (1..=count).map(|number| Client {
            name: format!("c{number}"),
            incarnation: 0,
            next_request_at: now,
            pending: None,
            last_msg_id: 0,
        });
        Self {
            clients: clients.collect(),
            nodes: nodes.to_vec(),
            config,
            rng: Rng::derive(seed, RNG_STREAM),
            recorder: HistoryRecorder::new(/* initial_value */ None),
            logical_time: 0,
            history_lines: Vec::new(),
            completion_counts: CompletionCounts::default(),
            write_count: 0,
        }
    }

    /// Number of outstanding requests.
    pub(super) fn pending_count(&self) -> usize {
        self.clients.iter().filter(|client| client.pending.is_some()).count()
    }

    pub(super) fn completed(&self) -> u64 {
        let CompletionCounts { ok, failed, unknown } = self.completion_counts;
        ok + failed + unknown
    }

    /// The earliest time at which a request times out or the next one is due.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let next_deadline = |client: &Client| match client.pending {
            Some(request) => request.sent_at + REQUEST_TIMEOUT,
            None => client.next_request_at,
        };
        self.clients.iter().map(next_deadline).min()
    }

    /// Returns a new request from each idle client that is due to send one. Fails if the history is
    /// full, because a history that omits operations cannot be checked.
    pub(super) fn issue_requests(&mut self, now: Instant) -> Result<Vec<Json>, HistoryError> {
        let mut messages = Vec::new();
        let interval = self.clients.len() as f64 / self.config.rate;
        for index in 0..self.clients.len() {
            if self.clients[index].pending.is_some() || self.clients[index].next_request_at > now {
                continue;
            }
            // Vary the interval from 50 % to 150 %, so that the clients do not stay in step.
            let jitter = 0.5 + self.rng.below(1_000) as f64 / 1_000.0;
            self.clients[index].next_request_at =
                now + Duration::from_secs_f64((interval * jitter).min(MAX_REQUEST_INTERVAL_SECS));
            messages.push(match self.config.workload {
                Workload::LinKv => self.kv_request(index, now)?,
                Workload::TxnListAppend => self.txn_request(index, now, "append"),
                Workload::TxnRwRegister => self.txn_request(index, now, "w"),
            });
        }
        Ok(messages)
    }

    /// Generates a request for a single key, and records its invocation for the checker.
    fn kv_request(&mut self, index: usize, now: Instant) -> Result<Json, HistoryError> {
        let key = self.rng.below(u64::from(self.config.keys));
        let operation = KvOperation::random(&mut self.rng);
        // The checker works on small integers that stand for keys and values.
        let mut intern = |number: u64| self.recorder.intern(&number.to_string());
        let input = match operation {
            KvOperation::Read => Input::Get,
            KvOperation::Write { value } => Input::Put(intern(value)),
            KvOperation::Cas { new, expected } => {
                Input::Cas { expected: intern(expected), new: intern(new) }
            }
        };
        let interned_key = intern(key);
        self.logical_time += 1;
        let process = self.clients[index].process();
        self.recorder.call(&process, interned_key, input, self.logical_time)?;
        Ok(self.invoke(index, now, operation.body(key)))
    }

    /// Generates a transaction of one to four operations. `write_function` is `append` or `w`.
    fn txn_request(&mut self, index: usize, now: Instant, write_function: &str) -> Json {
        let micro_ops = (0..self.rng.between(1, 4)).map(|_| {
            let key = self.write_count / WRITES_PER_WINDOW_SHIFT
                + self.rng.below(self.config.keys.into());
            if self.rng.bernoulli(TXN_READ_PPM) {
                return json!(["r", key, null]);
            }
            self.write_count += 1;
            json!([write_function, key, self.write_count])
        });
        let txn: Json = micro_ops.collect();
        self.invoke(index, now, json!({ "type": "txn", "txn": txn }))
    }

    /// Makes `body` the client's pending request, logs it, and addresses it to a random node.
    fn invoke(&mut self, index: usize, now: Instant, mut body: Json) -> Json {
        let node = self.nodes[self.rng.below(self.nodes.len() as u64) as usize].clone();
        let client = &mut self.clients[index];
        client.last_msg_id += 1;
        let msg_id = client.last_msg_id;
        body["msg_id"] = json!(msg_id);
        let is_read = body["type"] == "read";
        client.pending = Some(PendingRequest { msg_id, sent_at: now, is_read });
        let (name, process) = (client.name.clone(), client.process());
        self.log_event(&process, "invoke", &body);
        json!({ "src": name, "dest": node, "body": body })
    }

    pub(super) fn succeeded(&self) -> u64 {
        self.completion_counts.ok
    }

    /// Completes a request. A reply that arrives after its request timed out is ignored.
    pub(super) fn handle_reply(&mut self, message: &Json) {
        let body = &message["body"];
        let to = message["dest"].as_str().unwrap_or_default();
        let Some(index) = self.clients.iter().position(|client| client.name == to) else { return };
        let Some(request) = self.clients[index].pending else { return };
        if body["in_reply_to"].as_u64() != Some(request.msg_id) {
            return;
        }
        let output = match body["type"].as_str().unwrap_or_default() {
            "read_ok" => Output::Found(self.recorder.intern(&body["value"].to_string())),
            "write_ok" | "cas_ok" | "txn_ok" => Output::Done,
            _ => match body["code"].as_u64() {
                Some(KEY_DOES_NOT_EXIST) if request.is_read => {
                    Output::Found(shardlab::check::ABSENT)
                }
                // Unlike `Failed`, a mismatch shows that the key did not hold the expected value.
                Some(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED) => Output::Mismatch,
                Some(code) if DEFINITE_ERRORS.contains(&code) => Output::Failed,
                _ => Output::Unknown,
            },
        };
        self.complete(index, output, body);
    }

    /// Records timed-out requests as unknown.
    pub(super) fn expire_requests(&mut self, now: Instant) {
        for index in 0..self.clients.len() {
            let has_expired =
                |sent_at: Instant| now.saturating_duration_since(sent_at) >= REQUEST_TIMEOUT;
            if self.clients[index].pending.is_some_and(|request| has_expired(request.sent_at)) {
                self.complete(index, Output::Unknown, &json!({ "type": "timeout" }));
            }
        }
    }

    fn complete(&mut self, index: usize, output: Output, body: &Json) {
        let client = &mut self.clients[index];
        client.pending = None;
        let process = client.process();
        self.logical_time += 1;
        // A reply of the wrong type, such as `read_ok` for a write, does not tell whether the
        // operation took effect. The recorder rejects such a reply and leaves the operation open.
        let is_rejected = match self.config.workload {
            Workload::LinKv => self.recorder.complete(&process, output, self.logical_time).is_err(),
            Workload::TxnListAppend | Workload::TxnRwRegister => {
                body["type"] != "txn_ok" && body["type"] != "error"
            }
        };
        let output = if is_rejected { Output::Unknown } else { output };
        if output == Output::Unknown {
            client.incarnation += 1;
        }
        let (count, kind) = match output {
            Output::Unknown => (&mut self.completion_counts.unknown, "info"),
            Output::Failed | Output::Mismatch => (&mut self.completion_counts.failed, "fail"),
            _ => (&mut self.completion_counts.ok, "ok"),
        };
        *count += 1;
        self.log_event(&process, kind, body);
    }

    fn log_event(&mut self, process: &str, kind: &str, body: &Json) {
        let line = match self.config.workload {
            Workload::LinKv => json!({ "process": process, "type": kind, "body": body }),
            // The format of Elle, Jepsen's transaction checker.
            _ => json!({ "process": process, "type": kind, "value": body["txn"] }),
        };
        self.history_lines.push(line.to_string());
    }

    /// The history as JSON lines.
    pub(super) fn history_lines(&self) -> &[String] {
        &self.history_lines
    }

    pub(super) fn summary(&self) -> String {
        let CompletionCounts { ok, failed, unknown } = self.completion_counts;
        format!("{ok} ok, {failed} failed, {unknown} indeterminate")
    }

    pub(super) fn history(self) -> History {
        self.recorder.into_history()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reply_of_the_wrong_type_is_indeterminate() {
        let config = LoadConfig { rate: 1.0, keys: 1, workload: Workload::LinKv };
        let mut clients = Clients::new(1, &["n1".to_owned()], config, /* seed */ 1);
        let (process, key) = (clients.clients[0].process(), clients.recorder.intern("0"));
        clients.recorder.call(&process, key, Input::Get, /* call_ref */ 0).unwrap();
        let request = clients.invoke(0, Instant::now(), KvOperation::Read.body(0));
        let body = json!({ "type": "write_ok", "in_reply_to": request["body"]["msg_id"] });
        clients.handle_reply(&json!({ "dest": "c1", "body": body }));
        assert_eq!(clients.summary(), "0 ok, 0 failed, 1 indeterminate");
    }

    #[test]
    fn transaction_answered_as_a_write_is_indeterminate() {
        let config = LoadConfig { rate: 1.0, keys: 1, workload: Workload::TxnListAppend };
        let mut clients = Clients::new(1, &["n1".to_owned()], config, /* seed */ 1);
        let request = clients.txn_request(0, Instant::now(), "append");
        let body = json!({ "type": "write_ok", "in_reply_to": request["body"]["msg_id"] });
        clients.handle_reply(&json!({ "dest": "c1", "body": body }));
        assert_eq!(clients.summary(), "0 ok, 0 failed, 1 indeterminate");
    }
}
