//! Sliding-window isolation checking of workload transactions.
//!
//! The transaction that closes a dependency cycle must precede one that has already committed: it
//! read a version that the other replaced, or wrote an earlier one. Only such transactions trigger
//! a check, which covers the last `WINDOW_SIZE` transactions. Checking stops after `MAX_CHECKS`.
//!
//! Cycles that exceed the window, and predicate anti-dependencies, are missed.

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

pub const BESIDE: usize = 128;
pub const JUDGED_MAX: u32 = 4_000;

#[derive(Debug)]
struct Ended {
    is_kept: bool,
    touches: Vec<Touch>,
}

impl Ended {
    /// Whether a rollback to a savepoint undid the version.
    fn took_back(&self, version: VersionId) -> bool {
        self.touches.iter().any(|it| matches!(it, Touch::TookBack(_, own) if *own == version))
    }

    /// The final version written to each key.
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

    /// Versions read from other transactions, grouped by statement.
    fn reads(&self) -> impl Iterator<Item = impl Iterator<Item = (Key, VersionId)>> {
        let looked = self.touches.iter().filter_map(|touch| match touch {
            Touch::Looked(_, seen) => Some(seen),
            Touch::Wrote(..) | Touch::TookBack(..) => None,
        });
        looked.map(|seen| seen.iter().copied().filter(|(_, version)| !self.has_written(*version)))
    }
}

#[derive(Clone, Debug, Default)]
pub struct Watch {
    /// Row names, indexed by key.
    names: Rc<[Arc<str>]>,
    /// The newest committed version of each row.
    newest: BTreeMap<Key, VersionId>,
    /// Versions whose reader committed before their writer finished.
    early: BTreeSet<VersionId>,
    open: BTreeMap<TransactionId, Vec<Touch>>,
    recent: VecDeque<Rc<Ended>>,
    judged: u32,
    findings: Vec<Finding>,
    missed: Vec<Level>,
}

impl Watch {
    /// Returns true if the event reveals a new anomaly or violated level.
    pub(super) fn read(&mut self, note: &Note) -> bool {
        match note {
            Note::Opened(rows) => {
                // Open transactions are lost and version IDs restart.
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

    #[must_use]
    pub fn is_given_up(&self) -> bool {
        self.judged > JUDGED_MAX
    }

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

    /// Whether the transaction precedes one that already finished, or is involved in a dirty read.
    /// Also updates `newest` and `dirty_reads`.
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

    /// Returns true on a new anomaly or violated level.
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
                        // The writer is outside the window.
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
                // Workload transactions are not displayed, so edges cannot refer to them.
                finding.links.clear();
                self.findings.push(finding);
                has_found = true;
            }
        }
        has_found
    }
}
