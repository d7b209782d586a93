//! Extracts one operation history per cluster from the trace.

use crate::client::{self, Outcome, Rows, Verb};
use crate::lab::{Note, Process, ScriptNote};
use crate::session::fact::Role;
use crate::session::run::Run;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_check::{ABSENT, Access, History, Input, OPEN, Operation, Output, Symbol};
use shardlab_sim::{Event, Kind, Trace};
use shardlab_storage::{CowMap, Item, Key, Value, Version};

/// Name of the synthetic client that writes preloaded keys.
pub(super) const LOADER: &str = "loaded";

#[derive(Clone, Debug, Default)]
struct Page {
    history: History,
    /// Maps `(client, request ID)` to `(operation index, index within the batch)`.
    open: BTreeMap<(NodeId, u32), (u32, u32)>,
    /// Client and causing event of the last invocation. Invocations from the same step form one
    /// batch.
    turn: Option<(NodeId, u32)>,
    /// Initial value and load event of each key not yet accessed.
    loaded: BTreeMap<Symbol, (Symbol, u32)>,
    clients: BTreeMap<NodeId, u32>,
    /// Row limit and invocation event of each pending scan.
    scans: BTreeMap<(NodeId, u32), (u16, u32)>,
    /// All loaded or written keys, tracked only if the run has scans. Written keys map to a
    /// tombstone.
    keys: CowMap<Item>,
    /// Number of historical reads excluded from the history.
    of_past: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Reader {
    pages: Vec<Page>,
    /// Whether the trace contains a scan. `None` during the first pass, which determines only this.
    scans: Option<bool>,
    /// Sequence number of the next event to read.
    next: u32,
}

fn is_scan(event: &Event<Process>) -> bool {
    matches!(&event.kind, Kind::Noted(Note::Client(client::Note::Asked(it))) if matches!(it.verb, Verb::Scan(_)))
}

impl Reader {
    pub(super) fn new(clusters: usize) -> Self {
        Self { pages: alloc::vec![Page::default(); clusters], scans: None, next: 0 }
    }

    /// Reads up to `max_events` events. Returns true at the end of the trace.
    pub(super) fn read(&mut self, trace: &Trace<Process>, run: &Run, most: u32) -> bool {
        let mut events = trace.since(self.next).take(most as usize);
        self.next = self.next.saturating_add(most);
        let is_through = self.next >= trace.len();
        let Some(scans) = self.scans else {
            let found = events.any(is_scan);
            if found || is_through {
                (self.scans, self.next) = (Some(found), 0);
            }
            return is_through && self.read(trace, run, most);
        };
        events.for_each(|event| self.take(event, run, scans));
        is_through
    }

    pub(super) fn has_scans(&self) -> bool {
        self.scans == Some(true)
    }

    /// Removes the last cluster's history, as `(cluster index, history, excluded historical
    /// reads)`.
    pub(super) fn pop(&mut self) -> Option<(usize, History, u64)> {
        let page = self.pages.pop()?;
        let of_past = page.of_past;
        Some((self.pages.len(), page.done(), of_past))
    }

    fn take(&mut self, event: &Event<Process>, run: &Run, scans: bool) {
        let Kind::Noted(note) = &event.kind else { return };
        let Some(actor) = run.nodes.get(event.node) else { return };
        let Some(page) = self.pages.get_mut(actor.cluster) else { return };
        if let Note::Script(ScriptNote::Loaded(batch)) = note {
            for item in &batch.items {
                let key = page.history.words.take(item.key.text());
                let value = page.value(&item.value);
                page.loaded.entry(key).or_insert((value, event.seq));
                if scans {
                    page.keys.put(item.clone());
                }
            }
        }
        let Note::Client(note) = note else { return };
        match note {
            // Historical reads are checked by the `true-past` invariant.
            client::Note::Asked(asked) if asked.is_of_past => page.of_past += 1,
            client::Note::Asked(asked) if actor.role == Role::Client => {
                let client::Asked { op, verb, key, value, expected, .. } = &**asked;
                if scans && !verb.reads() {
                    page.know(key);
                }
                let key = page.history.words.take(key.text());
                let mut word =
                    |value: Option<&Value>| value.map_or(ABSENT, |value| page.value(value));
                let (written, expected) = (word(value.as_ref()), word(expected.as_ref()));
                let input = match verb {
                    Verb::Get => Input::Get,
                    Verb::Scan(count) => {
                        page.scans.insert((event.node, *op), (*count, event.seq));
                        return;
                    }
                    Verb::Put => Input::Put(written),
                    Verb::Delete => Input::Delete,
                    Verb::Cas => Input::Cas(expected, written),
                    // An appended value is always a string, even `null`.
                    Verb::Append => Input::Append(
                        value
                            .as_ref()
                            .map_or(ABSENT, |value| page.history.words.take(&value.shown())),
                    ),
                };
                page.ask((event.node, event.cause), *op, &actor.name, key, input, event.seq);
            }
            client::Note::Answered { op, outcome: Outcome::Rows(rows) } => {
                page.scanned((event.node, *op), &actor.name, rows, event.seq);
            }
            client::Note::Answered { op, outcome } => {
                page.answer(event.node, *op, outcome, event.seq);
            }
            client::Note::Asked(_)
            | client::Note::Redirected { .. }
            | client::Note::Retried { .. }
            | client::Note::NotBegun { .. } => {}
        }
    }
}

impl Page {
    /// Sorts by invocation time, which moves the initial writes to the front.
    fn done(mut self) -> History {
        self.history.operations.sort_by_key(|it| (it.call, it.key));
        self.history
    }

    fn value(&mut self, value: &Value) -> Symbol {
        match value {
            Value::Gone => ABSENT,
            Value::Text(text) => self.history.words.take(text),
            Value::Filler { .. } => self.history.words.take(&value.shown()),
        }
    }

    fn ask(
        &mut self,
        turn: (NodeId, u32),
        op: u32,
        name: &str,
        key: Symbol,
        input: Input,
        seq: u32,
    ) {
        let asked = (self.turn == Some(turn)).then(|| self.history.operations.pop()).flatten();
        self.load(key);
        let at = self.history.operations.len() as u32;
        let place = match asked {
            Some(operation) => self.join(turn.0, op, operation, (key, input)),
            None => {
                let client = self.client(turn.0, name);
                self.push(client, key, input, seq);
                0
            }
        };
        self.turn = Some(turn);
        self.open.insert((turn.0, op), (at, place));
    }

    /// On first access to a preloaded key, records its value as a write that completed at load
    /// time.
    fn load(&mut self, key: Symbol) {
        if let Some((value, loaded)) = self.loaded.remove(&key) {
            let client = self.client(NodeId::WORLD, LOADER);
            self.push(client, key, Input::Put(value), loaded);
            self.end(Output::Done, loaded);
        }
    }

    /// Records that `key` may no longer have its initial value.
    fn know(&mut self, key: &Key) {
        self.keys.put(Item { key: key.clone(), version: Version(0), value: Value::Gone });
    }

    /// Records a scan as one read per covered key, present or not. Unwritten keys found with their
    /// initial value fit any linearization and are omitted, except for the start key.
    fn scanned(&mut self, whose: (NodeId, u32), name: &str, rows: &Rows, seq: u32) {
        let Some((wanted, called)) = self.scans.remove(&whose) else { return };
        for item in &rows.items {
            if self.keys.get(&item.key).is_none() {
                self.know(&item.key);
            }
        }
        let passed =
            self.keys.by_text(rows.from.text()).take_while(|it| rows.reaches(wanted, &it.key));
        let telling = passed.filter(|it| {
            it.key != rows.from && rows.get(&it.key).is_none_or(|found| found.value != it.value)
        });
        let mut keys: Vec<Key> = telling.map(|it| it.key.clone()).collect();
        keys.push(rows.from.clone());
        for key in keys {
            let found = rows.get(&key).map_or(ABSENT, |item| self.value(&item.value));
            let key = self.history.words.take(key.text());
            self.load(key);
            let client = self.client(whose.0, name);
            self.push(client, key, Input::Get, called);
            self.end(Output::Found(found), seq);
        }
    }

    /// Adds an access to the latest operation and returns its index in the batch.
    fn join(
        &mut self,
        node: NodeId,
        op: u32,
        mut operation: Operation,
        (key, input): (Symbol, Input),
    ) -> u32 {
        let output = Output::Unknown;
        let accesses = &mut self.history.accesses;
        let (first, count) = match operation.input {
            Input::Batch(first, count) => (first, count),
            alone => {
                accesses.push(Access { key: operation.key, input: alone, output });
                (accesses.len() as u32 - 1, 1)
            }
        };
        accesses.push(Access { key, input, output });
        operation.input = Input::Batch(first, count + 1);
        // An initial write may have been inserted ahead of the batch, shifting its index.
        let at = self.history.operations.len() as u32;
        for before in op.saturating_sub(count)..op {
            if let Some(open) = self.open.get_mut(&(node, before)) {
                open.0 = at;
            }
        }
        self.history.operations.push(operation);
        count
    }

    /// Logical timestamps are `2 * seq`, so that an initial write can return one tick after its
    /// invocation.
    fn push(&mut self, client: u32, key: Symbol, input: Input, seq: u32) {
        self.history.operations.push(Operation {
            client,
            key,
            input,
            output: Output::Unknown,
            call: seq * 2,
            back: OPEN,
            called: seq,
            returned: seq,
        });
    }

    /// Completes the most recently pushed operation at event `seq`.
    fn end(&mut self, output: Output, seq: u32) {
        if let Some(last) = self.history.operations.last_mut() {
            (last.output, last.back, last.returned) = (output, seq * 2 + 1, seq);
        }
    }

    fn answer(&mut self, node: NodeId, op: u32, outcome: &Outcome, seq: u32) {
        let Some((at, place)) = self.open.remove(&(node, op)) else { return };
        let input = self.history.operations[at as usize].input;
        let (asked, access) = match input {
            Input::Batch(first, _) => {
                let access = (first + place) as usize;
                (self.history.accesses[access].input, Some(access))
            }
            alone => (alone, None),
        };
        let output = self.output(asked, outcome);
        let output = match (input, access) {
            (Input::Batch(first, count), Some(access)) => {
                self.history.accesses[access].output = output;
                whole(&self.history.accesses[first as usize..(first + count) as usize])
            }
            _ => output,
        };
        let operation = &mut self.history.operations[at as usize];
        operation.output = output;
        operation.returned = seq;
        if output != Output::Unknown {
            operation.back = seq * 2;
        }
    }

    fn output(&mut self, asked: Input, outcome: &Outcome) -> Output {
        let output = match outcome {
            Outcome::Found(item) => Output::Found(self.value(&item.value)),
            Outcome::Absent => Output::Found(ABSENT),
            Outcome::Written(_) | Outcome::Committed => Output::Done,
            Outcome::Differs(value) => Output::Found(self.value(value)),
            Outcome::Refused | Outcome::RolledBack => Output::Never,
            Outcome::Unknown | Outcome::Rows(_) => Output::Unknown,
        };
        // A response of the wrong type leaves the outcome unknown.
        let fits = match (asked, output) {
            (Input::Get, Output::Done) => false,
            (Input::Get | Input::Cas(..), _) => true,
            (_, output) => !matches!(output, Output::Found(_)),
        };
        if fits { output } else { Output::Unknown }
    }

    fn client(&mut self, node: NodeId, name: &str) -> u32 {
        if let Some(client) = self.clients.get(&node) {
            return *client;
        }
        let word = self.history.words.take(name);
        let client = self.history.clients.len() as u32;
        self.history.clients.push(word);
        self.clients.insert(node, client);
        client
    }
}

/// A batch failed if any access failed, and succeeded once all have succeeded.
fn whole(accesses: &[Access]) -> Output {
    let any = |output: Output| accesses.iter().any(|access| access.output == output);
    if any(Output::Never) {
        Output::Never
    } else if any(Output::Unknown) {
        Output::Unknown
    } else {
        Output::Done
    }
}
