//! Isolation checking with a known version order, including predicate reads (Adya, 1999).
//!
//! The engine reports which versions each statement saw and in which order versions were written,
//! so nothing is inferred. A write that makes a row match an earlier predicate read is a predicate
//! anti-dependency (a phantom).

use super::graph::{Evidence, Graph, Kind};
use super::{Anomaly, Dependence, Fate, Isolation, Link, Transaction, Transactions, cycle};
use crate::history::OPEN;
use crate::symbol::{ABSENT, Symbol};
use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::Cell;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Version {
    /// Transaction index; `None` for the initial version.
    pub by: Option<u32>,
    pub key: Symbol,
    /// Increases with each version of the key.
    pub number: u64,
    /// `ABSENT` for a deletion.
    pub value: Symbol,
    /// False if undone by a partial rollback.
    pub is_kept: bool,
}

/// A statement's read, by key or by predicate. A transaction's reads must be listed in statement
/// order.
#[derive(Clone, Debug)]
pub struct Look<F> {
    /// Transaction index.
    pub by: u32,
    /// `None` for a scan of all keys.
    pub keys: Option<Vec<Symbol>>,
    /// Whether a key and value match the read.
    pub fits: F,
    /// Visible versions as (key, number). Other keys were seen as absent.
    pub seen: Vec<(Symbol, u64)>,
}

/// A committed transaction's final version of a key.
#[derive(Clone, Copy, Debug)]
struct Installed {
    by: Option<u32>,
    value: Symbol,
    number: u64,
}

/// A key's versions in order. The flag in `all` marks each writer's final version.
#[derive(Clone, Debug, Default)]
struct Chain {
    all: Vec<(Version, bool)>,
    installed: Vec<Installed>,
    /// Last search positions in `all` and `installed`.
    hints: [Cell<usize>; 2],
}

/// Like `partition_point`, but starts at the previous result: reads arrive roughly in version
/// order.
fn seek<T>(items: &[T], hint: &Cell<usize>, is_before: impl Fn(&T) -> bool) -> usize {
    let (mut low, mut high, mut step) = (hint.get(), hint.get(), 1);
    while low > 0 && !is_before(&items[low - 1]) {
        (low, step) = (low.saturating_sub(step), step * 2);
    }
    while items.get(high).is_some_and(&is_before) {
        (high, step) = (items.len().min(high + step), step * 2);
    }
    hint.set(low + items[low..high].partition_point(is_before));
    hint.get()
}

impl Chain {
    fn find(&self, number: u64) -> Option<(Version, bool)> {
        let at = seek(&self.all, &self.hints[0], |(it, _)| it.number < number);
        self.all.get(at).filter(|(it, _)| it.number == number).copied()
    }

    /// Counts the installed versions with a lower number.
    fn before(&self, number: u64) -> usize {
        seek(&self.installed, &self.hints[1], |it| it.number < number)
    }
}

struct Judge<'h> {
    history: &'h Transactions,
    versions: BTreeMap<Symbol, Rc<Chain>>,
    graph: Graph,
    anomalies: Vec<Anomaly>,
    steps: Vec<u32>,
}

/// Finds anomalies from `versions` and `statements`. Ignores the accesses in `history`.
#[must_use]
pub fn judge_exact<F: Fn(Symbol, Symbol) -> bool>(
    history: &Transactions,
    versions: &[Version],
    looks: &[Look<F>],
) -> Isolation {
    let graph = Graph::new(history.all.len() as u32);
    let (chains, anomalies) = (by_key(history, versions), Vec::new());
    let steps = alloc::vec![0; history.all.len()];
    let mut judge = Judge { history, versions: chains, graph, anomalies, steps };
    judge.replacements();
    for look in looks {
        if judge.has_committed(Some(look.by)) {
            judge.look(look);
            judge.steps[look.by as usize] += 1;
        }
    }
    judge.lost_updates(versions, looks);
    if history.all.iter().any(|it| it.back != OPEN) {
        judge.graph.order(&history.all, |at| history.all[at].fate == Fate::Committed);
    }
    judge.graph.settle();
    let (graph, mut anomalies) = (judge.graph, judge.anomalies);
    let exhausted = cycle::find(history, &graph, &mut anomalies);
    let committed = history.all.iter().filter(|it| it.fate == Fate::Committed).count();
    Isolation { anomalies, committed, exhausted }
}

fn by_key(history: &Transactions, versions: &[Version]) -> BTreeMap<Symbol, Rc<Chain>> {
    let mut keys: BTreeMap<Symbol, Vec<Version>> = BTreeMap::new();
    for version in versions {
        keys.entry(version.key).or_default().push(*version);
    }
    // The key on which each transaction was last seen; identifies final writes in a newest-first
    // scan.
    let mut met: Vec<Option<Symbol>> = alloc::vec![None; history.all.len()];
    let chain = |(key, mut all): (Symbol, Vec<Version>)| {
        if !all.is_sorted_by_key(|version| version.number) {
            all.sort_by_key(|version| version.number);
        }
        let mut chain = Chain::default();
        for version in all.into_iter().rev() {
            let known = version.by.and_then(|by| met.get_mut(by as usize));
            let is_last = version.is_kept && known.as_deref() != Some(&Some(key));
            if let Some(known) = known.filter(|_| version.is_kept) {
                *known = Some(key);
            }
            if is_last && is_committed(history, version.by) {
                let Version { by, value, number, .. } = version;
                chain.installed.push(Installed { by, value, number });
            }
            chain.all.push((version, is_last));
        }
        chain.all.reverse();
        chain.installed.reverse();
        (key, Rc::new(chain))
    };
    keys.into_iter().map(chain).collect()
}

fn is_committed(history: &Transactions, by: Option<u32>) -> bool {
    let fate = |by: u32| history.all.get(by as usize).map(|transaction| transaction.fate);
    by.is_none_or(|by| fate(by) == Some(Fate::Committed))
}

impl Judge<'_> {
    fn has_committed(&self, by: Option<u32>) -> bool {
        is_committed(self.history, by)
    }

    fn name(&self, by: u32) -> String {
        self.history.all.get(by as usize).map_or_else(String::new, Transaction::name)
    }

    fn depend(&mut self, (from, to): (Option<u32>, Option<u32>), kind: Kind, by: Evidence) {
        if let (Some(from), Some(to)) = (from, to) {
            self.graph.derive((from, to), kind, by);
        }
    }

    fn say(&mut self, name: &'static str, (key, by): (Symbol, [u32; 2]), words: String) {
        if !self.anomalies.iter().any(|it| it.name == name) {
            let key = String::from(self.history.words.shown(key));
            let [from, to] = by;
            let link =
                Link { from, to, how: Dependence::Read, key, value: String::new(), source: None };
            self.anomalies.push(Anomaly { name, words, cycle: Vec::new(), links: [link].into() });
        }
    }

    fn replacements(&mut self) {
        let (versions, graph) = (&self.versions, &mut self.graph);
        for (key, chain) in versions.iter() {
            for pair in chain.installed.windows(2) {
                if let (Some(from), Some(to)) = (pair[0].by, pair[1].by) {
                    graph.add((from, to), Kind::Ww, *key, pair[1].value);
                }
            }
        }
    }

    fn look<F: Fn(Symbol, Symbol) -> bool>(&mut self, look: &Look<F>) {
        let all: Vec<Symbol>;
        let keys = match &look.keys {
            Some(keys) => keys,
            None => {
                all = self.versions.keys().copied().collect();
                &all
            }
        };
        let mut seen = Cow::from(&look.seen);
        if !seen.is_sorted() {
            seen.to_mut().sort();
        }
        for key in keys.iter().copied() {
            let Some(chain) = self.versions.get(&key).cloned() else { continue };
            let seen = &seen[seen.partition_point(|(of, _)| *of < key)..];
            let seen = seen.iter().take_while(|(of, _)| *of == key).map(|(_, number)| *number);
            let newest = seen.clone().max();
            // A transaction that reinserts a row it can still see observes two versions of the key.
            let is_there = |number: &u64| {
                let fits = |it: &Version| it.value != ABSENT && (look.fits)(key, it.value);
                Some(*number) != newest && chain.find(*number).is_some_and(|(it, _)| fits(&it))
            };
            let others: Vec<u64> = seen.filter(is_there).collect();
            for seen in others.into_iter().map(Some).chain([newest]) {
                self.look_at(look, (key, &chain), seen);
            }
        }
    }

    /// Checks a statement's read of one key; `seen` is the visible version, if any.
    fn look_at<F: Fn(Symbol, Symbol) -> bool>(
        &mut self,
        look: &Look<F>,
        (key, chain): (Symbol, &Chain),
        seen: Option<u64>,
    ) {
        let fits = |value: Symbol| value != ABSENT && (look.fits)(key, value);
        let installed = &chain.installed;
        let (version, is_last) = match seen.and_then(|seen| chain.find(seen)) {
            Some((version, is_last)) => (Some(version), is_last || version.by.is_none()),
            None => (None, true),
        };
        let counts = |value: Symbol| look.keys.is_some() || fits(value);
        // A rolled-back version may have hidden a matching row.
        let hides = |it: &Version| {
            let before = chain.before(it.number).checked_sub(1).map(|at| installed[at]);
            !(it.is_kept && self.has_committed(it.by)) && before.is_some_and(|it| fits(it.value))
        };
        let foreign = version.filter(|it| it.by != Some(look.by));
        if let Some(version) = foreign.filter(|it| counts(it.value) || hides(it)) {
            self.dirty(look.by, &version, is_last);
        }
        let first = installed.first().filter(|it| it.by.is_none() && fits(it.value));
        if version.is_none() && first.is_some() {
            let (row, reader) = (self.history.words.shown(key), self.name(look.by));
            let words = format!("{reader} saw no {row}, which was there all the time");
            self.say("unwritten-read", (key, [look.by, look.by]), words);
            if look.keys.is_none() && installed.iter().all(|it| fits(it.value)) {
                let words =
                    format!("a search of {reader} missed {row}, though each of its versions fits");
                self.say("predicate-read-miss", (key, [look.by, look.by]), words);
            }
        }
        // Reading one's own write adds no dependency.
        if version.is_some_and(|version| version.by == Some(look.by)) {
            return;
        }
        // Intermediate and rolled-back versions fall between installed ones.
        let next = version.map_or(0, |version| chain.before(version.number + 1));
        let (past, future) = installed.split_at(next);
        let between = version.filter(|it| past.last().is_none_or(|last| last.number != it.number));
        let between =
            between.map(|Version { by, value, number, .. }| Installed { by, value, number });
        self.place(look, key, (past, between, future));
    }

    /// Orders the reader after the writer of the version it saw and before the next writer.
    fn place<F: Fn(Symbol, Symbol) -> bool>(
        &mut self,
        look: &Look<F>,
        key: Symbol,
        (past, between, future): (&[Installed], Option<Installed>, &[Installed]),
    ) {
        let reader = Some(look.by);
        let fits = |it: &Installed| it.value != ABSENT && (look.fits)(key, it.value);
        let (seen, step) =
            (between.as_ref().or(past.last()), self.steps[look.by as usize] as usize);
        let read = |value| Evidence { key, value, step, source: seen.and_then(|it| it.by) };
        if let Some(seen) = seen.filter(|seen| fits(seen)) {
            self.depend((seen.by, reader), Kind::Wr, read(seen.value));
            if let Some(next) = future.first() {
                self.depend((reader, next.by), Kind::Rw, read(seen.value));
            }
            return;
        }
        // No row matched: the reader follows the write that removed the last match and precedes the
        // next write that matches.
        let newest_first = || between.iter().chain(past.iter().rev());
        let mut pairs = newest_first().zip(newest_first().skip(1));
        if let Some((gone, _)) = pairs.find(|(after, before)| fits(before) && !fits(after)) {
            self.depend((gone.by, reader), Kind::Wr, read(gone.value));
        }
        if let Some(next) = future.iter().find(|it| fits(it)) {
            self.depend((reader, next.by), Kind::Search, read(next.value));
        }
    }

    /// Reports aborted reads (G1a) and intermediate reads (G1b).
    fn dirty(&mut self, reader: u32, version: &Version, is_last: bool) {
        let Some(by) = version.by else { return };
        let words = &self.history.words;
        let (key, value) = (words.shown(version.key), words.shown(version.value));
        let read = format!("{} read {key} = {value}", self.name(reader));
        let about = (version.key, [by, reader]);
        let fate = self.history.all.get(by as usize).map(|it| it.fate);
        if fate == Some(Fate::Aborted) || !version.is_kept {
            let words = format!("{}, which {} wrote and then took back", read, self.name(by));
            self.say("G1a", about, words);
        } else if !is_last && self.has_committed(version.by) {
            let words = format!("{}, and {} was not through with it", read, self.name(by));
            self.say("G1b", about, words);
        }
    }

    /// Reports a transaction that read a key and then overwrote an intervening write.
    fn lost_updates<F: Fn(Symbol, Symbol) -> bool>(
        &mut self,
        versions: &[Version],
        looks: &[Look<F>],
    ) {
        let mut lost: Option<(Symbol, u32, u32)> = None;
        // Each transaction's highest version number bounds the search for its write.
        let mut last = alloc::vec![0; self.history.all.len()];
        for version in versions {
            if let Some(last) = version.by.and_then(|by| last.get_mut(by as usize)) {
                *last = version.number.max(*last);
            }
        }
        for look in looks.iter().filter(|look| look.keys.is_some()) {
            let last = last.get(look.by as usize).copied().unwrap_or(0);
            for (key, number) in look.seen.iter().filter(|(_, number)| *number < last) {
                let Some(chain) = self.versions.get(key) else { continue };
                let later = chain.installed[chain.before(number + 1)..].windows(2);
                let own = later
                    .take_while(|pair| pair[1].number <= last)
                    .find(|pair| pair[1].by == Some(look.by));
                if let Some(other) = own.and_then(|pair| pair[0].by)
                    && chain.find(*number).is_some_and(|(it, _)| it.value != ABSENT)
                {
                    lost = lost.into_iter().chain([(*key, other, look.by)]).min();
                }
            }
        }
        if let Some((key, other, by)) = lost {
            let (other_name, name) = (self.name(other), self.name(by));
            let words = format!(
                "{name} read {} before {other_name} wrote it, and then wrote over that",
                self.history.words.shown(key)
            );
            let key = String::from(self.history.words.shown(key));
            let edges = [(by, other, Dependence::Outdated), (other, by, Dependence::Replaced)];
            let links = edges.map(|(from, to, how)| Link {
                from,
                to,
                how,
                key: key.clone(),
                value: String::new(),
                source: None,
            });
            self.anomalies.push(Anomaly {
                name: "lost-update",
                words,
                cycle: Vec::new(),
                links: links.into(),
            });
        }
    }
}
