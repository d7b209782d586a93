//! Clients' transactions, judged one by one as they commit.
//!
//! ```text
//! a transaction commits ─▶ all that it saw is the newest, and so is what it wrote ─▶ it may stand behind all others
//!                      └─▶ somebody was faster ─▶ judged, with those that committed last beside it
//! ```
//!
//! Whoever closes a circle as the last one comes before somebody who has committed already: it has read what that one
//! replaced, or wrote before it. Others need no look. Those that do are judged beside the [`BESIDE`] transactions that ended
//! before them, at most [`JUDGED_MAX`] of a database. A circle over more transactions than that is missed, and so are
//! rows that a session looked for and did not find.

use super::message::{Note, Story};
use super::verdict::{Finding, Verdict, findings};
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_check::isolation::{
    Fate, Level, Look, Transaction, Transactions, Version, judge_exact,
};
use shardlab_check::{ABSENT, OPEN, Symbol, Symbols};
use shardlab_isolation::{Key, Touch, TransactionId, VersionId};

/// A transaction is judged beside so many that ended before it.
pub const BESIDE: usize = 128;
/// So many transactions of a database are judged at most.
pub const JUDGED_MAX: u32 = 4_000;

/// A transaction that has ended.
#[derive(Debug)]
struct Ended {
    is_kept: bool,
    touches: Vec<Touch>,
}

impl Ended {
    /// Whether it took a version back, and went on.
    fn took_back(&self, version: VersionId) -> bool {
        self.touches.iter().any(|it| matches!(it, Touch::TookBack(_, own) if *own == version))
    }

    /// The versions that it left of each key.
    fn writes(&self) -> BTreeMap<Key, VersionId> {
        let mut writes = BTreeMap::new();
        for touch in &self.touches {
            if let Touch::Wrote(key, version, _) = touch
                && !self.took_back(*version)
            {
                writes.insert(*key, *version);
            }
        }
        writes
    }

    fn has_written(&self, version: VersionId) -> bool {
        self.touches.iter().any(|it| matches!(it, Touch::Wrote(_, own, _) if *own == version))
    }

    /// The versions of others that it saw, statement by statement.
    fn reads(&self) -> impl Iterator<Item = impl Iterator<Item = (Key, VersionId)>> {
        let looked = self.touches.iter().filter_map(|touch| match touch {
            Touch::Looked(_, seen) => Some(seen),
            Touch::Wrote(..) | Touch::TookBack(..) => None,
        });
        looked.map(|seen| seen.iter().copied().filter(|(_, version)| !self.has_written(*version)))
    }
}

/// What clients' transactions of a database saw and wrote.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    /// The names of rows, by their keys.
    names: Rc<[Arc<str>]>,
    /// The newest committed version of each row.
    newest: BTreeMap<Key, VersionId>,
    /// Versions that somebody has seen and committed on before their writer had ended.
    early: BTreeSet<VersionId>,
    open: BTreeMap<TransactionId, Vec<Touch>>,
    recent: VecDeque<Rc<Ended>>,
    judged: u32,
    findings: Vec<Finding>,
    missed: Vec<Level>,
}

impl Watch {
    /// Reads a note; true if something was found that was not known.
    pub(super) fn read(&mut self, note: &Note) -> bool {
        match note {
            Note::Opened(rows) => {
                // What was open is lost, and versions are numbered anew.
                self.names = rows.iter().map(|row| row.row.clone()).collect();
                self.newest = (0..).zip(rows.iter()).map(|(key, it)| (key, it.version)).collect();
                (self.early, self.open) = (BTreeSet::new(), BTreeMap::new());
                self.recent.clear();
                false
            }
            Note::Kept(left) => self.follow(&left.story),
            Note::Did(_) | Note::Tried(_) | Note::TookBack(_) | Note::Raft(_) | Note::Found(..) => {
                false
            }
        }
    }

    /// True if there was more to judge than it may.
    #[must_use]
    pub fn is_given_up(&self) -> bool {
        self.judged > JUDGED_MAX
    }

    /// A verdict with what was found here.
    pub(super) fn and(&self, mut verdict: Verdict) -> Verdict {
        for finding in &self.findings {
            if !verdict.findings.iter().any(|known| known.phenomenon == finding.phenomenon) {
                verdict.findings.push(finding.clone());
            }
        }
        verdict.findings.sort_by_key(|it| it.phenomenon);
        let news = self.missed.iter().filter(|level| !verdict.missed.contains(level));
        let news: Vec<Level> = news.copied().collect();
        verdict.missed.extend(news);
        verdict
    }

    fn follow(&mut self, story: &Story) -> bool {
        for access in &story.accesses {
            self.open.entry(access.by).or_default().push(access.what.clone());
        }
        let mut has_found = false;
        for (id, is_kept) in &story.ended {
            let touches = self.open.remove(id).unwrap_or_default();
            let ended = Ended { is_kept: *is_kept, touches };
            let is_met = self.meets(&ended);
            self.recent.push_back(Rc::new(ended));
            if self.recent.len() > BESIDE {
                self.recent.pop_front();
            }
            if is_met && !self.is_given_up() {
                self.judged += 1;
                has_found |= self.judge();
            }
        }
        has_found
    }

    /// Whether a transaction that ends comes before one that has ended already, or has shown it what it takes back.
    fn meets(&mut self, ended: &Ended) -> bool {
        let mut is_met = ended.touches.iter().any(|touch| match touch {
            Touch::Wrote(_, version, _) => self.early.contains(version),
            Touch::Looked(..) | Touch::TookBack(..) => false,
        });
        if !ended.is_kept {
            return is_met;
        }
        for (key, version) in ended.reads().flatten() {
            let newest = self.newest.get(&key).copied().unwrap_or(0);
            is_met |= version != newest;
            if version > newest {
                self.early.insert(version);
            }
        }
        for (key, version) in ended.writes().iter() {
            let newest = self.newest.entry(*key).or_default();
            is_met |= *version < *newest;
            *newest = (*newest).max(*version);
        }
        is_met
    }

    /// Judges those that have ended last; true if it finds what was not known.
    fn judge(&mut self) -> bool {
        let (mut words, names) = (Symbols::default(), &self.names);
        let name = |key: Key| usize::try_from(key).ok().and_then(|at| names.get(at));
        let row = |words: &mut Symbols, key: Key| match name(key) {
            Some(name) => words.take(name),
            None => words.take(&alloc::format!("row {}", key + 1)),
        };
        let (mut versions, mut looks) = (Vec::new(), Vec::new());
        let mut known: BTreeSet<VersionId> = BTreeSet::new();
        for (by, ended) in (0..).zip(&self.recent) {
            for touch in &ended.touches {
                let Touch::Wrote(key, number, value) = touch else { continue };
                let (key, number, by) = (row(&mut words, *key), *number, Some(by));
                let value = value.map_or(ABSENT, |value| words.take(&value.to_string()));
                let is_kept = !ended.took_back(number);
                versions.push(Version { by, key, number, value, is_kept });
                known.insert(number);
            }
        }
        let fits = |_: Symbol, _: Symbol| true;
        for (by, ended) in (0..).zip(&self.recent) {
            for statement in ended.reads() {
                let mut seen = Vec::new();
                for (key, number) in statement {
                    let key = row(&mut words, key);
                    if known.insert(number) {
                        // Its writer has ended long before.
                        let value = words.take("an older value");
                        versions.push(Version { by: None, key, number, value, is_kept: true });
                    }
                    seen.push((key, number));
                }
                let keys = Some(seen.iter().map(|(key, _)| *key).collect());
                looks.push(Look { by, keys, fits, seen });
            }
        }
        let all = (1..).zip(&self.recent).map(|(place, ended)| Transaction {
            client: ABSENT,
            call: place,
            back: OPEN,
            fate: if ended.is_kept { Fate::Committed } else { Fate::Aborted },
            accesses: Vec::new(),
            place,
        });
        let history = Transactions { all: all.collect(), words };
        let found = judge_exact(&history, &versions, &looks);
        let (weakest, stronger) = found.missed();
        let mut has_found = false;
        for level in weakest.into_iter().chain(stronger) {
            if !self.missed.contains(&level) {
                self.missed.push(level);
                has_found = true;
            }
        }
        let writes = |at: u32| versions.iter().any(|version| version.by == Some(at));
        for mut finding in findings(&writes, found.anomalies) {
            if !self.findings.iter().any(|known| known.phenomenon == finding.phenomenon) {
                // Nobody is shown these transactions, so nothing can point at them.
                finding.links.clear();
                self.findings.push(finding);
                has_found = true;
            }
        }
        has_found
    }
}
