//! Extracts one operation history per cluster from the trace, for the linearizability checker.
//!
//! Trace events are identified by sequence number (`seq`), and `op` is a client's request ID. A
//! *batch* is an atomic operation made of several single-key *accesses*. *Loaded* keys are those
//! that the scenario stores directly, without a client.
//!
//! A history interns keys and values as `Symbol`s; `ABSENT` is the value of a missing key. An
//! operation's `call_ref` and `return_ref` are the `seq`s of its two events.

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

#[derive(Clone, Debug, Default)]
struct HistoryBuilder {
    history: History,
    /// Maps `(client, request ID)` to `(operation index, index within the batch)`.
    pending: BTreeMap<(NodeId, u32), (u32, u32)>,
    /// The client of the last invocation and the `seq` of the event that caused it. Invocations
    /// that share both come from one step of the client, and form one batch.
    last_step: Option<(NodeId, u32)>,
    /// Initial value and load event of each key not yet accessed.
    unaccessed_loaded_keys: BTreeMap<Symbol, (Symbol, u32)>,
    client_indexes: BTreeMap<NodeId, u32>,
    /// Row limit and invocation event of each pending scan.
    pending_scans: BTreeMap<(NodeId, u32), (u16, u32)>,
    /// All loaded or written keys, tracked only if the run has scans. A loaded key maps to its
    /// initial value. A written key maps to a tombstone, which never equals a scanned value, so
    /// that `record_scan` never omits the key as unchanged.
    keys: CowMap<Item>,
    /// Number of historical reads (reads at a past timestamp) excluded from the history.
    historical_reads: u64,
}

#[derive(Clone, Debug)]
pub(super) struct HistoryExtractor {
    builders: Vec<HistoryBuilder>,
    /// Whether the trace contains a scan. `None` during the first pass, which determines only this.
    has_scans: Option<bool>,
    /// Sequence number of the next event to read.
    next: u32,
}

fn is_scan(event: &Event<Process>) -> bool {
    matches!(&event.kind, SimEventKind::Traced(TraceEvent::Client(client::ClientEvent::Invoked(invocation))) if matches!(invocation.kind, OpKind::Scan(_)))
}

impl HistoryExtractor {
    pub(super) fn new(clusters: usize) -> Self {
        Self {
            builders: alloc::vec![HistoryBuilder::default(); clusters],
            has_scans: None,
            next: 0,
        }
    }

    /// Reads up to `max_events` events per pass. Returns true once the second pass is complete.
    pub(super) fn read(&mut self, trace: &Trace<Process>, run: &Run, max_events: u32) -> bool {
        let mut events = trace.since(self.next).take(max_events as usize);
        self.next = self.next.saturating_add(max_events);
        let at_end = self.next >= trace.len();
        let Some(has_scans) = self.has_scans else {
            let found = events.any(is_scan);
            if found || at_end {
                (self.has_scans, self.next) = (Some(found), 0);
            }
            return at_end && self.read(trace, run, max_events);
        };
        events.for_each(|event| self.record_event(event, run, has_scans));
        at_end
    }

    pub(super) fn has_scans(&self) -> bool {
        self.has_scans == Some(true)
    }

    /// Removes the last cluster's history, as `(cluster index, history, excluded historical
    /// reads)`.
    pub(super) fn pop(&mut self) -> Option<(usize, History, u64)> {
        let builder = self.builders.pop()?;
        let historical_reads = builder.historical_reads;
        Some((self.builders.len(), builder.finish(), historical_reads))
    }

    fn record_event(&mut self, event: &Event<Process>, run: &Run, has_scans: bool) {
        let SimEventKind::Traced(traced) = &event.kind else { return };
        let Some(node_info) = run.nodes.get(event.node) else { return };
        let Some(builder) = self.builders.get_mut(node_info.cluster) else { return };
        if let TraceEvent::Script(ScriptEvent::Loaded(batch)) = traced {
            for item in &batch.items {
                let key = builder.history.symbols.intern(item.key.text());
                let value = builder.intern_value(&item.value);
                builder.unaccessed_loaded_keys.entry(key).or_insert((value, event.seq));
                if has_scans {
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
                let client::Invocation { op, kind, key, value, expected, .. } = &**invocation;
                if has_scans && !kind.is_read() {
                    builder.mark_written(key);
                }
                let key = builder.history.symbols.intern(key.text());
                let mut intern = |value: Option<&Value>| {
                    value.map_or(ABSENT, |value| builder.intern_value(value))
                };
                let (written, expected) = (intern(value.as_ref()), intern(expected.as_ref()));
                let input =
                    match kind {
                        OpKind::Get => Input::Get,
                        OpKind::Scan(count) => {
                            builder.pending_scans.insert((event.node, *op), (*count, event.seq));
                            return;
                        }
                        OpKind::Put => Input::Put(written),
                        OpKind::Delete => Input::Delete,
                        OpKind::Cas => Input::Cas { expected, new: written },
                        // A scenario's `null` parses as a tombstone, but appending it appends the
                        // text "null". `intern_value` would turn it into `ABSENT` instead.
                        OpKind::Append => Input::Append(value.as_ref().map_or(ABSENT, |value| {
                            builder.history.symbols.intern(&value.format())
                        })),
                    };
                builder.record_invocation(
                    (event.node, event.cause),
                    *op,
                    &node_info.name,
                    key,
                    input,
                    event.seq,
                );
            }
            client::ClientEvent::Completed { op, outcome: Outcome::Rows(rows) } => {
                builder.record_scan((event.node, *op), &node_info.name, rows, event.seq);
            }
            client::ClientEvent::Completed { op, outcome } => {
                builder.record_response(event.node, *op, outcome, event.seq);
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
        self.history.operations.sort_by_key(|it| (it.call_time, it.key));
        self.history
    }

    fn intern_value(&mut self, value: &Value) -> Symbol {
        match value {
            Value::Tombstone => ABSENT,
            Value::Text(text) => self.history.symbols.intern(text),
            Value::Filler { .. } => self.history.symbols.intern(&value.format()),
        }
    }

    fn record_invocation(
        &mut self,
        step: (NodeId, u32),
        op: u32,
        client_name: &str,
        key: Symbol,
        input: Input,
        seq: u32,
    ) {
        let (node, _) = step;
        let operation_to_extend =
            (self.last_step == Some(step)).then(|| self.history.operations.pop()).flatten();
        self.record_initial_write(key);
        let op_index = self.history.operations.len() as u32;
        let batch_index = match operation_to_extend {
            Some(operation) => self.extend_batch(node, op, operation, (key, input)),
            None => {
                let client = self.client_index(node, client_name);
                self.push_open_operation(client, key, input, seq);
                0
            }
        };
        self.last_step = Some(step);
        self.pending.insert((node, op), (op_index, batch_index));
    }

    /// On first access to a preloaded key, records its value as a write that completed at load
    /// time.
    fn record_initial_write(&mut self, key: Symbol) {
        if let Some((value, load_seq)) = self.unaccessed_loaded_keys.remove(&key) {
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
    fn record_scan(
        &mut self,
        scan_id: (NodeId, u32),
        client_name: &str,
        rows: &ScanRows,
        seq: u32,
    ) {
        let (node, _) = scan_id;
        let Some((limit, invoked_seq)) = self.pending_scans.remove(&scan_id) else { return };
        // A returned key that nobody loaded or wrote must be checked too, so it counts as changed.
        for item in &rows.items {
            if self.keys.get(&item.key).is_none() {
                self.mark_written(&item.key);
            }
        }
        let covered = self
            .keys
            .iter_in_text_order(rows.from.text())
            .take_while(|it| rows.covers(limit, &it.key));
        let relevant = covered.filter(|item| {
            item.key != rows.from
                && rows.get(&item.key).is_none_or(|found| found.value != item.value)
        });
        let mut keys: Vec<Key> = relevant.map(|it| it.key.clone()).collect();
        keys.push(rows.from.clone());
        for key in keys {
            let found = rows.get(&key).map_or(ABSENT, |item| self.intern_value(&item.value));
            let key = self.history.symbols.intern(key.text());
            self.record_initial_write(key);
            let client = self.client_index(node, client_name);
            self.push_open_operation(client, key, Input::Get, invoked_seq);
            self.complete_last(Output::Found(found), seq);
        }
    }

    /// Adds an access to `operation`, which the caller popped from the history, and pushes it back.
    /// Returns the access's index in the batch.
    fn extend_batch(
        &mut self,
        node: NodeId,
        op: u32,
        mut operation: Operation,
        (key, input): (Symbol, Input),
    ) -> u32 {
        let output = Output::Unknown;
        let accesses = &mut self.history.accesses;
        let (first, count) = match operation.input {
            Input::Batch { offset: first, len: count } => (first, count),
            single => {
                accesses.push(Access { key: operation.key, input: single, output });
                (accesses.len() as u32 - 1, 1)
            }
        };
        accesses.push(Access { key, input, output });
        operation.input = Input::Batch { offset: first, len: count + 1 };
        // An initial write may have been inserted ahead of the batch, shifting its index.
        // The batch's earlier accesses have the request IDs just before `op`.
        let op_index = self.history.operations.len() as u32;
        for earlier_op in op.saturating_sub(count)..op {
            if let Some((pending_index, _)) = self.pending.get_mut(&(node, earlier_op)) {
                *pending_index = op_index;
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
            (last.output, last.return_time, last.return_ref) = (output, seq * 2 + 1, seq);
        }
    }

    fn record_response(&mut self, node: NodeId, op: u32, outcome: &Outcome, seq: u32) {
        let Some((op_index, batch_index)) = self.pending.remove(&(node, op)) else { return };
        let input = self.history.operations[op_index as usize].input;
        let (request, access) = match input {
            Input::Batch { offset: first, .. } => {
                let access = (first + batch_index) as usize;
                (self.history.accesses[access].input, Some(access))
            }
            single => (single, None),
        };
        let output = self.output(request, outcome);
        let output = match (input, access) {
            (Input::Batch { offset: first, len: count }, Some(access)) => {
                self.history.accesses[access].output = output;
                batch_output(&self.history.accesses[first as usize..(first + count) as usize])
            }
            _ => output,
        };
        let operation = &mut self.history.operations[op_index as usize];
        operation.output = output;
        operation.return_ref = seq;
        if output != Output::Unknown {
            operation.return_time = seq * 2;
        }
        let completes_batch = matches!(input, Input::Batch { len, .. } if batch_index + 1 == len);
        if completes_batch && *outcome == Outcome::Refused {
            self.split_off_false_comparison(op_index as usize);
        }
    }

    /// A refused batch has no effect, but claims that one of its conditions was false. If it has
    /// only one, that compare-and-set becomes an operation of its own, so that the claim is checked.
    fn split_off_false_comparison(&mut self, op_index: usize) {
        let batch = &mut self.history.operations[op_index];
        let Input::Batch { offset, len } = batch.input else { return };
        let accesses = &mut self.history.accesses[offset as usize..(offset + len) as usize];
        let Some(position) = sole_condition(accesses) else { return };
        let Access { key, input, .. } = accesses[position];
        let comparison = Operation { key, input, output: Output::Mismatch, ..*batch };
        accesses[position..].rotate_left(1);
        (batch.key, batch.input) = (accesses[0].key, Input::Batch { offset, len: len - 1 });
        self.history.operations.push(comparison);
    }

    fn output(&mut self, request: Input, outcome: &Outcome) -> Output {
        let output = match outcome {
            Outcome::Found(item) => Output::Found(self.intern_value(&item.value)),
            Outcome::Absent => Output::Found(ABSENT),
            Outcome::Written(_) => Output::Done,
            Outcome::CasMismatch(value) => Output::Found(self.intern_value(value)),
            Outcome::Refused => Output::Failed,
            Outcome::Unknown | Outcome::Rows(_) => Output::Unknown,
        };
        // A response of the wrong type leaves the outcome unknown.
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
    let has_one_condition = conditions.count() == 1;
    accesses.iter().position(is_comparison).filter(|_| has_one_condition)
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
