//! Extracts one operation history per cluster from the trace, for the linearizability checker.
//!
//! The trace has one event for each invocation and one for each response, and this module joins
//! them into operations. Three things need more than that:
//!
//! - The checker assumes an empty store, so a key that the scenario *loaded* before the run gets a
//!   synthetic write ahead of its first access.
//! - A batch (see [`crate::client`]) becomes one operation of several single-key *accesses*. Each
//!   access is traced on its own, so the invocations that come from one step of a client are merged
//!   again.
//! - A scan becomes one read for each key in its range. For example, a scan that returns a and c
//!   after b was written becomes three reads, of which the second found nothing. This needs the set
//!   of all keys, which is costly, so a first pass over the trace checks whether there is any scan.
//!
//! A history interns keys and values as `Symbol`s, and `ABSENT` is the value of a missing key. An
//! operation's `call_ref` and `return_ref` are the sequence numbers (`seq`) of its two events.

use crate::client::{self, OpKind, Outcome, ScanRows};
use crate::lab::{Process, ScriptEvent, TraceEvent};
use crate::session::run::Run;
use crate::session::view_model::Role;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_check::{ABSENT, Access, History, Input, OPEN, Operation, Output, Symbol};
use shardlab_sim::{Event, SimEventKind, Trace};
use shardlab_storage::{CowMap, Item, Key, Value, Version};

/// Name of the synthetic client that writes preloaded keys.
pub(super) const PRELOAD_CLIENT_NAME: &str = "loaded";

/// Identifies an access or a scan. Each client numbers its own requests consecutively.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RequestId {
    client: NodeId,
    op: u32,
}

/// One step of a client's state machine, identified by the event that caused it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ClientStep {
    client: NodeId,
    cause_seq: u32,
}

/// Where the response to an access belongs in the history.
#[derive(Clone, Copy, Debug)]
struct PendingAccess {
    /// Index into `History::operations`.
    op_index: u32,
    /// The position of the access within its batch; zero outside a batch.
    batch_index: u32,
}

#[derive(Clone, Copy, Debug)]
struct PendingScan {
    /// The most rows that the scan may return.
    limit: u16,
    invoked_seq: u32,
}

#[derive(Clone, Copy, Debug)]
struct LoadedValue {
    value: Symbol,
    load_seq: u32,
}

/// The finished history of the cluster with index `cluster`.
pub(super) struct ExtractedHistory {
    pub(super) cluster: usize,
    pub(super) history: History,
    /// The number of reads at past timestamps, which the history leaves out.
    pub(super) historical_reads: u64,
}

/// The history of one cluster, as far as the trace has been read.
#[derive(Clone, Debug, Default)]
struct HistoryBuilder {
    history: History,
    pending: BTreeMap<RequestId, PendingAccess>,
    /// The step of the last invocation. Invocations from the same step form one batch.
    last_step: Option<ClientStep>,
    /// The loaded keys that have no synthetic write yet.
    unaccessed_loaded_keys: BTreeMap<Symbol, LoadedValue>,
    /// Each client's index into `History::clients`.
    client_indexes: BTreeMap<NodeId, u32>,
    pending_scans: BTreeMap<RequestId, PendingScan>,
    /// All loaded or written keys, tracked only if the run has scans. A loaded key maps to its
    /// initial value. A written key maps to a tombstone, which never equals a scanned value, so
    /// that `record_scan` never omits the key as unchanged.
    keys: CowMap<Item>,
    /// Number of historical reads (reads at a past timestamp) excluded from the history.
    historical_reads: u64,
}

/// The purpose of the current pass over the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pass {
    /// Finds out whether the trace contains a scan, and stops at the first.
    FindScans,
    BuildHistories {
        has_scans: bool,
    },
}

/// Reads the trace in steps, and builds the histories of all clusters at once.
#[derive(Clone, Debug)]
pub(super) struct HistoryExtractor {
    builders: Vec<HistoryBuilder>,
    pass: Pass,
    /// Sequence number of the next event to read.
    next: u32,
}

fn is_scan(event: &Event<Process>) -> bool {
    let SimEventKind::Traced(TraceEvent::Client(traced)) = &event.kind else { return false };
    let client::ClientEvent::Invoked(invocation) = traced else { return false };
    matches!(invocation.kind, OpKind::Scan(_))
}

impl HistoryExtractor {
    pub(super) fn new(clusters: usize) -> Self {
        Self {
            builders: alloc::vec![HistoryBuilder::default(); clusters],
            pass: Pass::FindScans,
            next: 0,
        }
    }

    /// Reads up to `max_events` events per pass. Returns true once the second pass is complete.
    pub(super) fn read(&mut self, trace: &Trace<Process>, run: &Run, max_events: u32) -> bool {
        let mut events = trace.since(self.next).take(max_events as usize);
        self.next = self.next.saturating_add(max_events);
        let at_end = self.next >= trace.len();
        match self.pass {
            Pass::FindScans => {
                let has_scans = events.any(is_scan);
                if has_scans || at_end {
                    self.pass = Pass::BuildHistories { has_scans };
                    self.next = 0;
                }
                // Begin the second pass at once, so that an unlimited call finishes both.
                at_end && self.read(trace, run, max_events)
            }
            Pass::BuildHistories { has_scans } => {
                events.for_each(|event| self.record_event(event, run, has_scans));
                at_end
            }
        }
    }

    pub(super) fn has_scans(&self) -> bool {
        matches!(self.pass, Pass::BuildHistories { has_scans: true })
    }

    /// Removes the last cluster's history.
    pub(super) fn pop(&mut self) -> Option<ExtractedHistory> {
        let builder = self.builders.pop()?;
        let historical_reads = builder.historical_reads;
        let cluster = self.builders.len();
        Some(ExtractedHistory { cluster, history: builder.finish(), historical_reads })
    }

    fn record_event(&mut self, event: &Event<Process>, run: &Run, has_scans: bool) {
        let SimEventKind::Traced(traced) = &event.kind else { return };
        let Some(node_info) = run.nodes.get(event.node) else { return };
        let Some(builder) = self.builders.get_mut(node_info.cluster) else { return };
        if let TraceEvent::Script(ScriptEvent::Loaded(batch)) = traced {
            for item in &batch.items {
                let key = builder.history.symbols.intern(item.key.text());
                let value = builder.intern_value(&item.value);
                let loaded = LoadedValue { value, load_seq: event.seq };
                // A key that is loaded twice keeps its first value.
                builder.unaccessed_loaded_keys.entry(key).or_insert(loaded);
                if has_scans && builder.keys.get(&item.key).is_none() {
                    builder.keys.put(item.clone());
                }
            }
        }
        let TraceEvent::Client(traced) = traced else { return };
        match traced {
            // A read at a past timestamp need not be linearizable; a separate invariant checks it.
            client::ClientEvent::Invoked(invocation) if invocation.is_historical => {
                builder.historical_reads += 1;
            }
            client::ClientEvent::Invoked(invocation) if node_info.role == Role::Client => {
                if has_scans && !invocation.kind.is_read() {
                    builder.mark_written(&invocation.key);
                }
                builder.record_invocation(event, invocation, &node_info.name);
            }
            client::ClientEvent::Completed { op, outcome } => {
                let request = RequestId { client: event.node, op: *op };
                match outcome {
                    Outcome::Rows(rows) => {
                        builder.record_scan(request, &node_info.name, rows, event.seq);
                    }
                    _ => builder.record_response(request, outcome, event.seq),
                }
            }
            client::ClientEvent::Invoked(_)
            | client::ClientEvent::Redirected { .. }
            | client::ClientEvent::Retried { .. }
            | client::ClientEvent::Rejected { .. } => {}
        }
    }
}

impl HistoryBuilder {
    /// Sorts by invocation time, which moves the initial writes to the front.
    fn finish(mut self) -> History {
        self.history.operations.sort_by_key(|operation| (operation.call_time, operation.key));
        self.history
    }

    fn intern_value(&mut self, value: &Value) -> Symbol {
        match value {
            Value::Tombstone => ABSENT,
            Value::Text(text) => self.history.symbols.intern(text),
            Value::Filler { .. } => self.history.symbols.intern(&value.format()),
        }
    }

    /// Opens an operation, or extends the batch that the client is invoking. A scan is only noted,
    /// because its keys are unknown until it returns.
    fn record_invocation(
        &mut self,
        event: &Event<Process>,
        invocation: &client::Invocation,
        client_name: &str,
    ) {
        let client::Invocation { op, kind, key, value, expected, .. } = invocation;
        let request = RequestId { client: event.node, op: *op };
        let key = self.history.symbols.intern(key.text());
        let mut intern =
            |value: Option<&Value>| value.map_or(ABSENT, |value| self.intern_value(value));
        let (written, expected) = (intern(value.as_ref()), intern(expected.as_ref()));
        let input = match kind {
            OpKind::Get => Input::Get,
            OpKind::Scan(limit) => {
                let scan = PendingScan { limit: *limit, invoked_seq: event.seq };
                self.pending_scans.insert(request, scan);
                return;
            }
            OpKind::Put => Input::Put(written),
            OpKind::Delete => Input::Delete,
            OpKind::Cas => Input::Cas { expected, new: written },
            // A scenario's `null` parses as a tombstone, but appending it appends the text "null".
            // `intern_value` would turn it into `ABSENT` instead.
            OpKind::Append => Input::Append(
                value.as_ref().map_or(ABSENT, |value| self.history.symbols.intern(&value.format())),
            ),
        };

        // The batch is taken off the history meanwhile, so that an initial write goes ahead of it.
        let step = ClientStep { client: event.node, cause_seq: event.cause };
        let continues_batch = self.last_step == Some(step);
        let batch = if continues_batch { self.history.operations.pop() } else { None };
        self.record_initial_write(key);
        let op_index = self.history.operations.len() as u32;
        let batch_index = match batch {
            Some(operation) => self.extend_batch(request, operation, key, input),
            None => {
                let client = self.client_index(event.node, client_name);
                self.push_open_operation(client, key, input, event.seq);
                0
            }
        };
        self.last_step = Some(step);
        self.pending.insert(request, PendingAccess { op_index, batch_index });
    }

    /// On first access to a preloaded key, records its value as a write that completed at load
    /// time.
    fn record_initial_write(&mut self, key: Symbol) {
        if let Some(LoadedValue { value, load_seq }) = self.unaccessed_loaded_keys.remove(&key) {
            // The loader is not a real node, so it uses the simulator's own ID.
            let client = self.client_index(NodeId::WORLD, PRELOAD_CLIENT_NAME);
            self.push_open_operation(client, key, Input::Put(value), load_seq);
            self.complete_last(Output::Done, load_seq);
        }
    }

    /// Records that `key` may no longer have its initial value.
    fn mark_written(&mut self, key: &Key) {
        self.keys.put(Item { key: key.clone(), version: Version(0), value: Value::Tombstone });
    }

    /// Records a scan as one read per known key in the scanned range, whether returned or not.
    /// Unwritten keys found with their initial value fit any linearization and are omitted. The
    /// start key (`rows.from`) is always recorded, so every scan appears in the history.
    fn record_scan(&mut self, request: RequestId, client_name: &str, rows: &ScanRows, seq: u32) {
        let Some(scan) = self.pending_scans.remove(&request) else { return };
        // A returned key that nobody loaded or wrote must be checked too, so it counts as changed.
        for item in &rows.items {
            if self.keys.get(&item.key).is_none() {
                self.mark_written(&item.key);
            }
        }
        let covered = self
            .keys
            .iter_in_text_order(rows.from.text())
            .take_while(|item| rows.covers(scan.limit, &item.key));
        let relevant = covered.filter(|item| {
            item.key != rows.from
                && rows.get(&item.key).is_none_or(|found| found.value != item.value)
        });
        let mut keys: Vec<Key> = relevant.map(|item| item.key.clone()).collect();
        if keys.is_empty() && rows.get(&rows.from).is_none() {
            // Keep one of the omitted reads, as evidence that the scan found stored values.
            keys.extend(rows.items.first().map(|item| item.key.clone()));
        }
        keys.push(rows.from.clone());
        for key in keys {
            let found = rows.get(&key).map_or(ABSENT, |item| self.intern_value(&item.value));
            let key = self.history.symbols.intern(key.text());
            self.record_initial_write(key);
            let client = self.client_index(request.client, client_name);
            self.push_open_operation(client, key, Input::Get, scan.invoked_seq);
            self.complete_last(Output::Found(found), seq);
        }
    }

    /// Adds an access to `operation`, which the caller popped from the history, and pushes it back.
    /// Returns the access's index in the batch.
    fn extend_batch(
        &mut self,
        request: RequestId,
        mut operation: Operation,
        key: Symbol,
        input: Input,
    ) -> u32 {
        let output = Output::Unknown;
        let accesses = &mut self.history.accesses;
        let (first, count) = match operation.input {
            Input::Batch { offset: first, len: count } => (first, count),
            // The second access turns a single operation into a batch.
            single => {
                accesses.push(Access { key: operation.key, input: single, output });
                (accesses.len() as u32 - 1, 1)
            }
        };
        accesses.push(Access { key, input, output });
        operation.input = Input::Batch { offset: first, len: count + 1 };
        // An initial write may have been inserted ahead of the batch, shifting its index.
        // The batch's earlier accesses have the request IDs just before this one.
        let op_index = self.history.operations.len() as u32;
        for op in request.op.saturating_sub(count)..request.op {
            if let Some(earlier) = self.pending.get_mut(&RequestId { op, ..request }) {
                earlier.op_index = op_index;
            }
        }
        self.history.operations.push(operation);
        count
    }

    /// Appends an operation that has not returned yet. Logical timestamps are `2 * seq`, so that an
    /// initial write, invoked and completed by one event, can return one tick after its invocation.
    fn push_open_operation(&mut self, client: u32, key: Symbol, input: Input, seq: u32) {
        self.history.operations.push(Operation {
            client,
            key,
            input,
            output: Output::Unknown,
            call_time: seq * 2,
            return_time: OPEN,
            call_ref: seq,
            return_ref: seq,
        });
    }

    /// Completes the most recently pushed operation at event `seq`.
    fn complete_last(&mut self, output: Output, seq: u32) {
        if let Some(last) = self.history.operations.last_mut() {
            last.output = output;
            last.return_time = seq * 2 + 1;
            last.return_ref = seq;
        }
    }

    /// Completes an access. An operation with an unknown outcome stays open, because it may still
    /// take effect at any later time.
    fn record_response(&mut self, request: RequestId, outcome: &Outcome, seq: u32) {
        let Some(PendingAccess { op_index, batch_index }) = self.pending.remove(&request) else {
            return;
        };
        let input = self.history.operations[op_index as usize].input;
        let output = match input {
            Input::Batch { offset, len } => {
                let access = (offset + batch_index) as usize;
                let access_input = self.history.accesses[access].input;
                let access_output = self.output(access_input, outcome);
                self.history.accesses[access].output = access_output;
                batch_output(&self.history.accesses[offset as usize..(offset + len) as usize])
            }
            single => self.output(single, outcome),
        };
        let operation = &mut self.history.operations[op_index as usize];
        operation.output = output;
        operation.return_ref = seq;
        if output != Output::Unknown {
            operation.return_time = seq * 2;
        }
        // The accesses of a refused batch all report the refusal, so act only on the last one.
        let completes_batch = matches!(input, Input::Batch { len, .. } if batch_index + 1 == len);
        if completes_batch && *outcome == Outcome::Refused {
            self.split_off_false_comparison(op_index as usize);
        }
    }

    /// A refused batch has no effect, but claims that one of its conditions was false. If it has
    /// only one, that compare-and-set becomes an operation of its own, so that the claim is
    /// checked.
    fn split_off_false_comparison(&mut self, op_index: usize) {
        let batch = &mut self.history.operations[op_index];
        let Input::Batch { offset, len } = batch.input else { return };
        let accesses = &mut self.history.accesses[offset as usize..(offset + len) as usize];
        let Some(position) = sole_condition(accesses) else { return };
        let Access { key, input, .. } = accesses[position];
        let comparison = Operation { key, input, output: Output::Mismatch, ..*batch };
        // Move the comparison to the end of the batch, and shorten the batch to exclude it.
        accesses[position..].rotate_left(1);
        (batch.key, batch.input) = (accesses[0].key, Input::Batch { offset, len: len - 1 });
        self.history.operations.push(comparison);
    }

    /// Translates a client's outcome into the checker's terms.
    fn output(&mut self, request: Input, outcome: &Outcome) -> Output {
        let output = match outcome {
            Outcome::Found(item) => Output::Found(self.intern_value(&item.value)),
            Outcome::Absent => Output::Found(ABSENT),
            Outcome::Written(_) => Output::Done,
            Outcome::CasMismatch(value) => Output::Found(self.intern_value(value)),
            Outcome::Refused => Output::Failed,
            Outcome::Unknown | Outcome::Rows(_) => Output::Unknown,
        };
        // A response of the wrong type leaves the outcome unknown. A read must return a value, a
        // compare-and-set returns one if it does not match, and other writes never do.
        let is_compatible = match (request, output) {
            (Input::Get, Output::Done) => false,
            (Input::Get | Input::Cas { .. }, _) => true,
            (_, output) => !matches!(output, Output::Found(_)),
        };
        if is_compatible { output } else { Output::Unknown }
    }

    fn client_index(&mut self, node: NodeId, client_name: &str) -> u32 {
        if let Some(client) = self.client_indexes.get(&node) {
            return *client;
        }
        let symbol = self.history.symbols.intern(client_name);
        let client = self.history.clients.len() as u32;
        self.history.clients.push(symbol);
        self.client_indexes.insert(node, client);
        client
    }
}

/// The position of a batch's compare-and-set, if no other access can cause a refusal. An append is
/// refused if the value would grow too large.
fn sole_condition(accesses: &[Access]) -> Option<usize> {
    let is_comparison = |access: &Access| matches!(access.input, Input::Cas { .. });
    let conditions = accesses
        .iter()
        .filter(|access| is_comparison(access) || matches!(access.input, Input::Append(_)));
    if conditions.count() != 1 {
        return None;
    }
    accesses.iter().position(is_comparison)
}

/// A batch failed if any access failed, and succeeded once all have succeeded.
fn batch_output(accesses: &[Access]) -> Output {
    let any = |output: Output| accesses.iter().any(|access| access.output == output);
    if any(Output::Failed) {
        Output::Failed
    } else if any(Output::Unknown) {
        Output::Unknown
    } else {
        Output::Done
    }
}
