//! Explanations for the UI: abort causes, locks, version visibility and dependency edges.

use super::database::Database;
use super::fact::{DatabaseFact, StepFact, VersionFact};
use super::history::Fate;
use super::message::Met;
use super::spec::NAMED_MAX;
use super::step::{Rows, Step};
use super::verdict::looked_for;
use super::{Dependence, Link};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::many;
use shardlab_isolation::{Filter, Holding, Key, Mode, On, Statement, TransactionId};

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LockFact {
    pub session: Arc<str>,
    /// A row, or a gap.
    pub on: String,
    /// `shared`, `update` or `exclusive`.
    pub mode: &'static str,
    pub granted: bool,
}

impl Database {
    fn text(&self, statement: Statement) -> String {
        if let Statement::Read(Filter::Range(first, count)) = statement {
            return format!("read {} from {}", many(count, "row"), self.name(first));
        }
        let rows = |filter: Filter| match filter {
            Filter::All => Rows::All,
            Filter::Value(value) => Rows::Value(value),
            Filter::Multiple(of) => Rows::Multiple(of),
            Filter::Key(key) => Rows::Named(Vec::from([self.name(key)])),
            Filter::Keys(_) | Filter::Range(..) => {
                let keys = (0..NAMED_MAX as Key).filter(|key| filter.is_about(*key));
                Rows::Named(keys.map(|key| self.name(key)).collect())
            }
        };
        let step = match statement {
            Statement::Read(filter) => Step::Read(rows(filter), None),
            Statement::Lock(filter, busy) => Step::Read(rows(filter), Some(busy)),
            Statement::Update(filter, change) => Step::Write(rows(filter), change),
            Statement::Delete(filter) => Step::Remove(rows(filter)),
            Statement::Insert(key, value) => Step::Insert(self.name(key), value),
        };
        step.text()
    }

    /// The conflict that just aborted a transaction.
    pub(super) fn met(&mut self, id: TransactionId) -> Option<Met> {
        let clash = self.engine.clash(id)?;
        let (own, theirs) = (self.text(clash.own), self.text(clash.theirs));
        let client = self.askers.get(&clash.other).map(|it| format!("client {}", it + 1).into());
        let (other, row) = (client.unwrap_or_else(|| self.of(clash.other)), self.name(clash.key));
        let text = Some(format!("its \"{own}\" met {other}'s \"{theirs}\" on {row}").into());
        let cycle = clash.cycle.iter().map(|(id, key)| (self.of(*id), self.name(*key))).collect();
        Some(Met { text, cycle })
    }

    pub(super) fn locks(&self) -> Vec<LockFact> {
        let fact = |Holding { by, on, mode, granted }| {
            let on = match on {
                On::Row(key) => self.name(key).to_string(),
                On::New(key) => format!("the gap for {}", self.name(key)),
                On::Gap(Key::MIN, Key::MAX) => String::from("the empty table"),
                On::Gap(low, Key::MAX) => format!("the gap after {}", self.name(low)),
                On::Gap(_, high) => format!("the gap before {}", self.name(high)),
            };
            let mode = match mode {
                Mode::Shared => "shared",
                Mode::Announced => "update",
                Mode::Exclusive => "exclusive",
            };
            LockFact { session: self.of(by), on, mode, granted }
        };
        self.engine.holdings().into_iter().map(fact).collect()
    }
}

/// The dependency graph of committed transactions: one edge per ordered pair, and whether it is
/// part of an anomaly. Predicate anti-dependencies appear only in anomalies.
#[must_use]
pub fn dependencies(fact: &DatabaseFact) -> Vec<(Link, bool)> {
    let mut all: Vec<(Link, bool)> = Vec::new();
    let mut add = |link: Link, is_lit| {
        if link.from != link.to
            && all.iter().all(|(it, _)| (it.from, it.to) != (link.from, link.to))
        {
            all.push((link, is_lit));
        }
    };
    for link in fact.findings.iter().flat_map(|it| &it.links) {
        add(link.clone(), true);
    }
    for step in &fact.steps {
        let own = step.transaction.filter(|it| fact.transactions[*it].fate == Fate::Committed);
        for (places, how) in [
            (&step.wrote, Dependence::Replaced),
            (&step.read, Dependence::Read),
            (&step.read, Dependence::Outdated),
        ] {
            for (row, at) in places {
                let (chain, version) = (&fact.rows[*row], &fact.rows[*row].versions[*at]);
                let next = chain.versions[at + 1..].iter().find(|it| it.fate == Fate::Committed);
                let ends = if how == Dependence::Read {
                    version.by.zip(own)
                } else {
                    own.zip(next.and_then(|it| it.by))
                };
                if let Some((from, to)) = ends.filter(|_| version.fate == Fate::Committed) {
                    let source =
                        version.by.filter(|by| ![from, to].contains(by)).map(|by| by as u32);
                    let value = version.value.map(|it| it.to_string()).unwrap_or_default();
                    add(
                        Link {
                            from: from as u32,
                            to: to as u32,
                            how,
                            key: chain.name.to_string(),
                            value,
                            source,
                        },
                        false,
                    );
                }
            }
        }
    }
    all
}

/// Explains which version of each row a step read, and why newer ones were invisible.
#[must_use]
pub fn sources(fact: &DatabaseFact, place: usize) -> Vec<String> {
    let Some(step) = fact.steps.get(place) else { return Vec::new() };
    let now = step.until.unwrap_or(place as u32).max(place as u32);
    let is_settled = |it: &VersionFact| it.settled.is_some_and(|settled| settled <= now);
    let is_committed = |it: &VersionFact| is_settled(it) && it.fate == Fate::Committed;
    let writer = |it: &VersionFact| it.by.map_or("", |by| &*fact.transactions[by].name);
    let source = |(row, at): &(usize, usize)| {
        let chain = &fact.rows[*row];
        let taken = &chain.versions[*at];
        let whose = match taken.by {
            None => String::from("the initial version"),
            by if by == step.transaction => String::from("its own write"),
            _ if is_committed(taken) => format!("{}'s version", writer(taken)),
            _ => format!("{}'s uncommitted version", writer(taken)),
        };
        let newer = || chain.versions[at + 1..].iter().rev().filter(|it| it.from <= now);
        let passed = newer().find(|it| is_committed(it)).map(|it| {
            match it.settled.is_some_and(|settled| settled > place as u32) {
                true => (it, "was committed while it waited"),
                false => (it, "is newer than its snapshot"),
            }
        });
        let passed =
            passed.or_else(|| Some((newer().find(|it| !is_settled(it))?, "is not committed")));
        let why = passed.filter(|(it, _)| it.by.is_some() && taken.by != step.transaction);
        let why = why.map_or_else(String::new, |(it, why)| {
            let what = it.value.map_or_else(|| String::from("delete"), |value| value.to_string());
            format!("; {}'s {what} {why}", writer(it))
        });
        match step.read.len() {
            1 => format!("{whose}{why}"),
            _ => format!("{}: {whose}{why}", chain.name),
        }
    };
    step.read.iter().map(source).collect()
}

/// One end of a dependency: a step index and the value read or written (`None` for an absent row).
pub type Witness = (usize, Option<i64>);

/// The steps behind a dependency edge: source, then target.
#[must_use]
pub fn witnesses(fact: &DatabaseFact, link: &Link) -> Option<[Witness; 2]> {
    let row = fact.rows.iter().position(|row| *row.name == link.key)?;
    let chain = &fact.rows[row];
    let version = |of: &[(usize, usize)]| of.iter().find(|(of, _)| *of == row).map(|(_, at)| *at);
    let touched = |step: &StepFact, writes: bool| {
        if writes {
            return version(&step.wrote).filter(|_| step.step != Step::Commit).map(Some);
        }
        let rows = looked_for(&step.step)?;
        (!matches!(rows, Rows::Named(names) if !names.contains(&chain.name)))
            .then(|| version(&step.saw))
    };
    let ends = |of: u32, writes: bool| {
        let own = fact
            .steps
            .iter()
            .enumerate()
            .filter(move |(_, it)| it.transaction == Some(of as usize));
        own.filter_map(move |(at, step)| Some((at, touched(step, writes)?)))
    };
    let (first_writes, second_writes) = match link.how {
        Dependence::Replaced => (true, true),
        Dependence::Read => (true, false),
        Dependence::Outdated | Dependence::Appeared => (false, true),
        Dependence::Later => return None,
    };
    let both = ends(link.from, first_writes).rev().find_map(|first| {
        let follows = |at: Option<usize>| if second_writes { first.1 < at } else { first.1 <= at };
        Some([first, ends(link.to, second_writes).find(|(_, at)| follows(*at))?])
    })?;
    Some(both.map(|(step, at)| (step, at.and_then(|at| chain.versions[at].value))))
}
