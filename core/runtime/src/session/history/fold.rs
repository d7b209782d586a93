//! A run's trace, read as histories: what the clients of each cluster asked, and what they were told.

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

/// The name of the writer of keys that are there before the start.
pub(super) const LOADER: &str = "loaded";

/// One cluster's history while it is read.
#[derive(Clone, Debug, Default)]
struct Page {
    history: History,
    /// The operation that a client has open under its number for it, and which access of a batch it is.
    open: BTreeMap<(NodeId, u32), (u32, u32)>,
    /// Who asked last, and in which turn: what a client asks in one turn is one operation.
    turn: Option<(NodeId, u32)>,
    /// What keys held at the start, and by which event, until somebody asks for them.
    loaded: BTreeMap<Symbol, (Symbol, u32)>,
    clients: BTreeMap<NodeId, u32>,
    /// Scans that are open: how many keys they want, and the events that began them.
    scans: BTreeMap<(NodeId, u32), (u16, u32)>,
    /// Where somebody scans: the keys that were loaded, with their values until somebody writes them, and all that were written.
    keys: CowMap<Item>,
    /// How many reads of the past were left out.
    of_past: u64,
}

/// The histories of all clusters, while a trace is read.
#[derive(Clone, Debug)]
pub(super) struct Reader {
    pages: Vec<Page>,
    /// Whether anybody has scanned. The trace is read once for that, and then again for the histories.
    scans: Option<bool>,
    /// The next event.
    next: u32,
}

fn is_scan(event: &Event<Process>) -> bool {
    matches!(&event.kind, Kind::Noted(Note::Client(client::Note::Asked(it))) if matches!(it.verb, Verb::Scan(_)))
}

impl Reader {
    pub(super) fn new(clusters: usize) -> Self {
        Self { pages: alloc::vec![Page::default(); clusters], scans: None, next: 0 }
    }

    /// Reads so many events more; true once there are none.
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

    /// True if anybody has scanned.
    pub(super) fn has_scans(&self) -> bool {
        self.scans == Some(true)
    }

    /// Gives up the history of the last cluster that still has one, with its place and how many reads of the past it leaves out.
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
            // A read of the past has a judge of its own.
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
                    // What is appended is a text, also where somebody wrote null.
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
    /// The history, what was loaded at its beginning.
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

    /// What was there at the start was written before anybody asked.
    fn load(&mut self, key: Symbol) {
        if let Some((value, loaded)) = self.loaded.remove(&key) {
            let client = self.client(NodeId::WORLD, LOADER);
            self.push(client, key, Input::Put(value), loaded);
            self.end(Output::Done, loaded);
        }
    }

    /// A key may hold something else than at the start.
    fn know(&mut self, key: &Key) {
        self.keys.put(Item { key: key.clone(), version: Version(0), value: Value::Gone });
    }

    /// A scan is a read of each key that it came by, found or not. A key that nobody has written, and that it found as it
    /// was loaded, is right in every order and left out, but for the one at which it begins.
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

    /// Another access of the operation that was asked last; its place in the batch.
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
        // Something that was loaded may have come before it.
        let at = self.history.operations.len() as u32;
        for before in op.saturating_sub(count)..op {
            if let Some(open) = self.open.get_mut(&(node, before)) {
                open.0 = at;
            }
        }
        self.history.operations.push(operation);
        count
    }

    /// A call or a return has its moment: twice its event, so that what was loaded lasts a moment too.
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

    /// The operation that was written down last ends with an event.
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

    /// What an outcome tells to who asked.
    fn output(&mut self, asked: Input, outcome: &Outcome) -> Output {
        let output = match outcome {
            Outcome::Found(item) => Output::Found(self.value(&item.value)),
            Outcome::Absent => Output::Found(ABSENT),
            Outcome::Written(_) | Outcome::Committed => Output::Done,
            Outcome::Differs(value) => Output::Found(self.value(value)),
            Outcome::Refused | Outcome::RolledBack => Output::Never,
            Outcome::Unknown | Outcome::Rows(_) => Output::Unknown,
        };
        // An answer that tells nothing of the question leaves it open.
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

/// What came of a batch: it is done once all of it is, and never happened if any of it did not.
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
