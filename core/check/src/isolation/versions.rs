//! Infers version orders and dependencies from reads, and detects the anomalies that need no cycle
//! search.

use super::Anomaly;
use super::graph::{Evidence, Graph, Kind};
use super::history::{Access, Fate, Transaction, Transactions};
use crate::symbol::{ABSENT, Symbol};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default)]
pub(super) struct Found {
    pub(super) graph: Graph,
    pub(super) anomalies: Vec<Anomaly>,
    pub(super) committed: usize,
}

/// A transaction, with evidence of the last list element it wrote or read.
type Place = (u32, Evidence);

/// Transaction index, statement index and the list read.
type ListRead<'h> = (u32, usize, &'h [Symbol]);

/// A write is intermediate if its transaction writes the key again.
#[derive(Clone, Copy, Debug)]
struct Write {
    by: u32,
    again: bool,
}

/// Above this many edges from a list's last readers to its unobserved appenders, a hub replaces
/// them.
const DIRECT_MAX: usize = 4_096;

struct Reader<'h> {
    history: &'h Transactions,
    /// Indexed by key, then sorted by value.
    writes: Vec<Vec<(Symbol, Write)>>,
    committed: Vec<bool>,
    graph: Graph,
    anomalies: Vec<Anomaly>,
}

pub(super) fn read(history: &Transactions) -> Found {
    let count = history.all.len();
    let mut writes: Vec<Vec<_>> = Vec::new();
    for (by, transaction) in (0..).zip(&history.all) {
        let last = |key: Symbol, at: usize| {
            !transaction.accesses[at + 1..]
                .iter()
                .any(|it| it.key() == key && it.written().is_some())
        };
        for (at, access) in transaction.accesses.iter().enumerate() {
            if let Some(value) = access.written() {
                let key = access.key().0 as usize;
                writes.resize(writes.len().max(key + 1), Vec::new());
                writes[key].push((value, Write { by, again: !last(access.key(), at) }));
            }
        }
    }
    for of_key in &mut writes {
        of_key.sort_by_key(|(value, _)| *value);
    }
    let mut reader = Reader {
        history,
        writes,
        committed: history.all.iter().map(|it| it.fate == Fate::Committed).collect(),
        graph: Graph::new(count as u32),
        anomalies: Vec::new(),
    };
    reader.settle_fates();
    reader.each_alone();
    reader.lists();
    reader.registers();
    reader.graph.order(&history.all, |at| reader.committed[at]);
    reader.graph.settle();
    let committed = reader.committed.iter().filter(|it| **it).count();
    Found { graph: reader.graph, anomalies: reader.anomalies, committed }
}

impl<'h> Reader<'h> {
    fn transactions(&self) -> impl Iterator<Item = (u32, &'h Transaction)> + use<'_, 'h> {
        let all = (0..).zip(&self.history.all);
        all.filter(|(at, it)| it.fate == Fate::Committed && self.committed[*at as usize])
    }

    fn writer(&self, key: Symbol, value: Symbol) -> Option<Write> {
        let writes = self.writes.get(key.0 as usize)?;
        writes
            .get(writes.partition_point(|(of, _)| *of < value))
            .filter(|(of, _)| *of == value)
            .map(|(_, write)| *write)
    }

    fn say(&mut self, name: &'static str, words: impl FnOnce(&Self) -> String) {
        if !self.anomalies.iter().any(|it| it.name == name) {
            let words = words(self);
            self.anomalies.push(Anomaly { name, words, cycle: Vec::new(), links: Vec::new() });
        }
    }

    fn name(&self, transaction: u32) -> String {
        format!("T{}", self.history.all.get(transaction as usize).map_or(0, |it| it.place))
    }

    fn word(&self, word: Symbol) -> &str {
        self.history.words.shown(word)
    }

    /// An indeterminate transaction committed if a committed one read its write.
    fn settle_fates(&mut self) {
        let mut seen = Vec::new();
        for (_, transaction) in self.transactions() {
            for access in &transaction.accesses {
                let (key, values) = match access {
                    Access::List(key, values) => (*key, values.as_slice()),
                    Access::Value(key, value) => (*key, core::slice::from_ref(value)),
                    Access::Append(..) | Access::Write(..) => continue,
                };
                seen.extend(values.iter().filter_map(|value| self.writer(key, *value)));
            }
        }
        for write in seen {
            let by = write.by as usize;
            self.committed[by] |= self.history.all[by].fate == Fate::Unknown;
        }
    }

    /// Checks each transaction's internal consistency and the origin of the values it read.
    fn each_alone(&mut self) {
        let all: Vec<_> = self.transactions().collect();
        for (at, transaction) in all {
            // Per key: the whole expected value (true), or only the suffix this transaction
            // appended (false).
            let mut known: BTreeMap<Symbol, (bool, Vec<Symbol>)> = BTreeMap::new();
            for (place, access) in transaction.accesses.iter().enumerate() {
                self.foresees(at, access, &transaction.accesses[place + 1..]);
                match access {
                    Access::Append(key, value) => known.entry(*key).or_default().1.push(*value),
                    Access::Write(key, value) => {
                        known.insert(*key, (true, Vec::from([*value])));
                    }
                    Access::List(key, values) => {
                        if let Some((whole, own)) = known.get(key) {
                            let fits = if *whole { values == own } else { values.ends_with(own) };
                            if !fits {
                                self.contradicts(at, *key);
                            }
                        }
                        known.insert(*key, (true, values.clone()));
                        self.look(at, *key, values);
                    }
                    Access::Value(key, value) => {
                        if known.get(key).is_some_and(|(_, own)| own.last() != Some(value)) {
                            self.contradicts(at, *key);
                        }
                        known.insert(*key, (true, Vec::from([*value])));
                        if *value != ABSENT {
                            self.look(at, *key, core::slice::from_ref(value));
                        }
                    }
                }
            }
        }
    }

    /// Reports a read of a value that the same transaction writes later.
    fn foresees(&mut self, at: u32, read: &Access, later: &[Access]) {
        let (key, values) = match read {
            Access::List(key, values) => (*key, values.as_slice()),
            Access::Value(key, value) => (*key, core::slice::from_ref(value)),
            Access::Append(..) | Access::Write(..) => return,
        };
        let mut written = later.iter().filter(|it| it.key() == key).filter_map(Access::written);
        if let Some(value) = written.find(|value| *value != ABSENT && values.contains(value)) {
            self.say("future-read", |this| {
                let (key, value) = (this.word(key), this.word(value));
                format!("{} read {key} = {value} before it wrote that itself", this.name(at))
            });
        }
    }

    /// Finds a committed version that was built on an aborted one.
    fn builds_on(&mut self, key: Symbol, before: u32, after: u32) {
        if self.history.all[before as usize].fate == Fate::Aborted && self.committed[after as usize]
        {
            self.say("dirty-update", |this| {
                let (before, after) = (this.name(before), this.name(after));
                format!("{after} wrote {} on top of {before}, which aborted", this.word(key))
            });
        }
    }

    /// Reports a cycle in a register's version order. `before` maps (key, writer) to the previous
    /// version's writer.
    fn cyclic(&mut self, before: &BTreeMap<(Symbol, u32), u32>) {
        let mut reached: BTreeMap<(Symbol, u32), u32> = BTreeMap::new();
        for &(key, start) in before.keys() {
            let mut at = start;
            while let Some(next) =
                before.get(&(key, at)).filter(|_| !reached.contains_key(&(key, at)))
            {
                reached.insert((key, at), start);
                at = *next;
            }
            if reached.get(&(key, at)) == Some(&start) {
                return self.say("cyclic-versions", |this| {
                    format!(
                        "the version of {} that {} wrote comes before itself",
                        this.word(key),
                        this.name(at)
                    )
                });
            }
        }
    }

    fn contradicts(&mut self, at: u32, key: Symbol) {
        self.say("internal", |this| {
            format!("{} read {} otherwise than it knew it to be", this.name(at), this.word(key))
        });
    }

    /// Reports reads of unwritten, aborted (G1a) and intermediate (G1b) values.
    fn look(&mut self, at: u32, key: Symbol, values: &[Symbol]) {
        for (place, value) in values.iter().enumerate() {
            let Some(write) = self.writer(key, *value) else {
                self.say("unwritten-read", |this| {
                    let (key, value) = (this.word(key), this.word(*value));
                    format!("{} read {key} = {value}, which nobody has written", this.name(at))
                });
                continue;
            };
            if write.by == at {
                continue;
            }
            if self.history.all[write.by as usize].fate == Fate::Aborted {
                self.say("G1a", |this| {
                    let (key, value) = (this.word(key), this.word(*value));
                    let by = this.name(write.by);
                    format!(
                        "{} read {key} = {value}, which {by} wrote and then aborted",
                        this.name(at)
                    )
                });
            } else if write.again && place + 1 == values.len() {
                self.say("G1b", |this| {
                    let (key, value) = (this.word(key), this.word(*value));
                    let by = this.name(write.by);
                    format!(
                        "{} read {key} = {value}, and {by} was not through with it",
                        this.name(at)
                    )
                });
            }
        }
    }

    /// Reports two transactions that read the same version and both wrote the key.
    fn lost(&mut self, mut updates: Vec<((Symbol, u32), u32)>) {
        updates.sort();
        updates.dedup();
        let same = updates.windows(2).find(|pair| pair[0].0 == pair[1].0);
        if let Some(&[((key, _), one), (_, other)]) = same {
            self.say("lost-update", |this| {
                let (one, other) = (this.name(one), this.name(other));
                format!("{one} and {other} both read the same {} and then wrote it", this.word(key))
            });
        }
    }

    fn lists(&mut self) {
        let mut reads: BTreeMap<Symbol, Vec<ListRead<'h>>> = BTreeMap::new();
        let mut appends: BTreeMap<Symbol, Vec<(u32, Symbol)>> = BTreeMap::new();
        for (at, transaction) in self.transactions() {
            for (step, access) in transaction.accesses.iter().enumerate() {
                match access {
                    Access::List(key, values) => {
                        reads.entry(*key).or_default().push((at, step, values));
                    }
                    Access::Append(key, value) => {
                        appends.entry(*key).or_default().push((at, *value));
                    }
                    Access::Write(..) | Access::Value(..) => {}
                }
            }
        }
        let mut updates = Vec::new();
        for (key, reads) in reads {
            let longest = reads.iter().copied().max_by_key(|(.., values)| values.len());
            let (witness, step, order) = longest.unwrap_or_default();
            let ordered = |value| Evidence { key, value, step, source: Some(witness) };
            let seen: BTreeSet<Symbol> = order.iter().copied().collect();
            if seen.len() < order.len() {
                self.say("duplicate-elements", |this| {
                    format!("{} holds a value twice", this.word(key))
                });
                continue;
            }
            let writers: Vec<Option<u32>> =
                order.iter().map(|value| self.writer(key, *value).map(|it| it.by)).collect();
            for (pair, value) in writers.windows(2).zip(order.get(1..).unwrap_or_default()) {
                if let [Some(before), Some(after)] = pair {
                    self.graph.derive((*before, *after), Kind::Ww, ordered(*value));
                    self.builds_on(key, *before, *after);
                }
            }
            // Unobserved appends follow all observed ones.
            let of_key = appends.get(&key).map(Vec::as_slice).unwrap_or_default();
            let mut unseen: Vec<u32> = of_key
                .iter()
                .filter(|(_, value)| !seen.contains(value))
                .map(|(by, _)| *by)
                .collect();
            unseen.dedup();
            let mut last_readers = Vec::new();
            for (at, step, values) in reads {
                if !order.starts_with(values) {
                    self.say("incompatible-order", |this| {
                        format!(
                            "{} read {} in another order than others",
                            this.name(at),
                            this.word(key)
                        )
                    });
                    continue;
                }
                // Ignore the reader's own trailing appends.
                let own = |place: &usize| writers[*place] == Some(at);
                let length =
                    (0..values.len()).rev().find(|place| !own(place)).map_or(0, |it| it + 1);
                let (value, source) = length
                    .checked_sub(1)
                    .map_or((ABSENT, None), |place| (values[place], writers[place]));
                let read = Evidence { key, value, step, source };
                if let Some(writer) = source {
                    self.graph.derive((writer, at), Kind::Wr, read);
                }
                if of_key.binary_search_by_key(&at, |(by, _)| *by).is_ok() {
                    updates.push(((key, length as u32), at));
                }
                match writers.get(values.len()) {
                    Some(Some(next)) => self.graph.derive((at, *next), Kind::Rw, read),
                    Some(None) => {}
                    None => last_readers.push((at, read)),
                }
            }
            let last =
                writers.last().copied().flatten().map(|by| (by, ordered(order[order.len() - 1])));
            self.onward(key, (last, &last_readers), &unseen);
        }
        self.lost(updates);
    }

    /// Orders unobserved appenders after the last observed writer and the readers of the longest
    /// list.
    fn onward(&mut self, key: Symbol, (last, readers): (Option<Place>, &[Place]), unseen: &[u32]) {
        let from = readers.iter().map(|(at, read)| (*at, *read, Kind::Rw));
        let from = from.chain(last.map(|(at, read)| (at, read, Kind::Ww)));
        if readers.len().saturating_mul(unseen.len()) <= DIRECT_MAX {
            for (at, read, kind) in from {
                for by in unseen {
                    self.graph.derive((at, *by), kind, read);
                }
            }
            return;
        }
        let hub = self.graph.hub();
        for (at, read, kind) in from {
            self.graph.derive((at, hub), kind, read);
        }
        for by in unseen {
            self.graph.add((hub, *by), Kind::Pass, key, ABSENT);
        }
    }

    fn registers(&mut self) {
        // Per version: its external readers, and those of them that then wrote the key.
        let mut readers: BTreeMap<(Symbol, Symbol), Vec<(u32, usize)>> = BTreeMap::new();
        let mut heirs: BTreeMap<(Symbol, Symbol), Vec<u32>> = BTreeMap::new();
        let mut writers: BTreeMap<Symbol, Vec<u32>> = BTreeMap::new();
        for (at, transaction) in self.transactions() {
            let mut first: BTreeMap<Symbol, Option<Symbol>> = BTreeMap::new();
            for (step, access) in transaction.accesses.iter().enumerate() {
                match access {
                    Access::Value(key, value) if !first.contains_key(key) => {
                        first.insert(*key, Some(*value));
                        readers.entry((*key, *value)).or_default().push((at, step));
                    }
                    // A repeated read before any own write.
                    Access::Value(key, value) if first.get(key) != Some(&None) => {
                        readers.entry((*key, *value)).or_default().push((at, step));
                    }
                    Access::Write(key, _) => {
                        if let Some(value) = first.entry(*key).or_insert(None).take() {
                            heirs.entry((*key, value)).or_default().push(at);
                        }
                        let writers = writers.entry(*key).or_default();
                        if writers.last() != Some(&at) {
                            writers.push(at);
                        }
                    }
                    _ => {}
                }
            }
        }
        let mut updates = Vec::new();
        let mut before = BTreeMap::new();
        for ((key, value), readers) in readers {
            let writer = self.writer(key, value).filter(|_| value != ABSENT).map(|write| write.by);
            let mut next = heirs.remove(&(key, value)).unwrap_or_default();
            updates.extend(next.iter().map(|at| ((key, value.0), *at)));
            let read = |step| Evidence { key, value, step, source: writer };
            for (at, step) in &readers {
                if let Some(writer) = writer {
                    self.graph.derive((writer, *at), Kind::Wr, read(*step));
                }
            }
            for at in &next {
                if let Some(writer) = writer {
                    self.graph.derive(
                        (writer, *at),
                        Kind::Ww,
                        Evidence { source: Some(*at), ..read(0) },
                    );
                    self.builds_on(key, writer, *at);
                    if writer != *at {
                        before.insert((key, *at), writer);
                    }
                }
            }
            // Every write follows the initial, absent version.
            if value == ABSENT {
                next = writers.get(&key).cloned().unwrap_or_default();
            }
            if !next.is_empty() {
                let hub = self.graph.hub();
                for (at, step) in readers {
                    self.graph.derive((at, hub), Kind::Rw, read(step));
                }
                for at in next {
                    self.graph.add((hub, at), Kind::Pass, key, value);
                }
            }
        }
        self.cyclic(&before);
        self.lost(updates);
    }
}
