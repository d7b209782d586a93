//! What became of the operations of clients: how many, how long they took, how old what they read was.

use super::absence::Absence;
use super::{Asked, Note, Outcome, Rows, Verb};
use crate::metric::ledger::Newest;
use crate::metric::overwritten::Overwritten;
use crate::metric::{Common, Histogram};
use alloc::collections::BTreeMap;
use shardlab_base::number::{Number, part};
use shardlab_base::{NodeId, Span, Time};
use shardlab_storage::{Item, Key, Value};

/// An operation that has not ended.
#[derive(Clone, Debug)]
struct Open {
    at: Time,
    /// How long it had waited in line by then.
    waited: Span,
    verb: Verb,
    /// It takes the value away.
    deletes: bool,
    /// It reads an earlier moment.
    is_of_past: bool,
    key: Key,
    /// What was acknowledged of its key when it began.
    newest: Option<Newest>,
}

/// An operation that has ended.
#[derive(Clone, Debug)]
pub struct Ended {
    /// Its key.
    pub key: Key,
    /// What it does.
    pub verb: Verb,
    /// How long after it was due; no time if it was not begun.
    pub took: Span,
    /// False if it was given up, or not begun.
    pub is_answered: bool,
}

/// The numbers of the clients of one cluster.
#[derive(Clone, Debug, Default)]
pub struct Measures {
    /// How long answered operations took.
    pub latency: Histogram,
    /// Operations that got no answer in time or were rolled back, and reads that were refused.
    pub failed: u64,
    /// Operations that could not be begun, as too many of their client's own were open.
    pub not_begun: u64,
    /// The event of the first of these.
    pub not_begun_at: Option<u32>,
    /// Operations that were asked for and would change something.
    pub writes: u64,
    /// A message of a client came to a node that keeps keys while a write of the client was open.
    pub reached: bool,
    /// Reads that could have missed a write: one of their key was acknowledged before they began.
    pub checked: u64,
    /// Reads that missed a write acknowledged before they began.
    pub wrong: u64,
    /// The event of the first such read.
    pub wrong_at: Option<u32>,
    /// The event of the first operation without an answer.
    pub failed_at: Option<u32>,
    /// Times that a client was sent elsewhere.
    pub redirects: u64,
    /// Times that a client tried again.
    pub retries: u64,
    /// How long answered reads took.
    pub read_latency: Histogram,
    /// How long before a read began what it found had been overwritten; zero for a fresh one.
    pub staleness: Histogram,
    /// When the first operation was asked for.
    began: Option<Time>,
    overwritten: Overwritten,
    absence: Absence,
    open: BTreeMap<(NodeId, u32), Open>,
}

impl Measures {
    /// Reads a note of a client; gives the operation that has ended by it.
    pub fn fold(
        &mut self,
        node: NodeId,
        at: Time,
        seq: u32,
        note: &Note,
        common: &mut Common,
    ) -> Option<Ended> {
        match note {
            Note::Asked(asked) => {
                let Asked { op, verb, key, value, waited, is_of_past, .. } = &**asked;
                let (verb, newest) = (*verb, common.ledger.newest(key));
                self.began.get_or_insert(at);
                self.writes += u64::from(!verb.reads());
                let deletes = verb == Verb::Delete || *value == Some(Value::Gone);
                if deletes {
                    self.absence.begin(key);
                }
                let (key, is_of_past) = (key.clone(), *is_of_past);
                let open = Open { at, waited: *waited, verb, deletes, is_of_past, key, newest };
                self.open.insert((node, *op), open);
            }
            Note::Answered { op, outcome } => {
                return self.answered((node, at, seq), *op, outcome, common);
            }
            Note::Redirected { .. } => self.redirects += 1,
            Note::Retried { .. } => self.retries += 1,
            Note::NotBegun { verb, key } => {
                self.not_begun += 1;
                self.not_begun_at.get_or_insert(seq);
                common.series.at(at).bad += 1;
                return Some(Ended {
                    key: key.clone(),
                    verb: *verb,
                    took: Span::ZERO,
                    is_answered: false,
                });
            }
        }
        None
    }

    /// A message has come to a node that keeps keys: it counts if it is of a client that waits for a write.
    pub fn arrived(&mut self, from: NodeId) {
        if self.writes > 0 && !self.reached {
            let mut open = self.open.iter().filter(|((node, _), _)| *node == from);
            self.reached = open.any(|(_, open)| !open.verb.reads());
        }
    }

    /// A client that is gone waits for nothing.
    pub fn gone(&mut self, client: NodeId) {
        let absence = &mut self.absence;
        self.open.retain(|(node, _), open| {
            let gone = *node == client;
            if gone && open.deletes {
                absence.end(&open.key, true);
            }
            !gone
        });
    }

    fn answered(
        &mut self,
        moment: (NodeId, Time, u32),
        op: u32,
        outcome: &Outcome,
        common: &mut Common,
    ) -> Option<Ended> {
        let (node, now, seq) = moment;
        let open = self.open.remove(&(node, op))?;
        let took = now.since(open.at) + open.waited;
        if open.deletes {
            self.absence.end(&open.key, matches!(outcome, Outcome::Unknown | Outcome::Committed));
        }
        let mut missed = None;
        let found = matches!(outcome, Outcome::Found(_) | Outcome::Absent);
        let is_checked = open.verb == Verb::Get && open.newest.is_some() && !open.is_of_past;
        self.checked += u64::from(is_checked && found);
        if outcome.fails(open.verb) {
            self.failed += 1;
            self.failed_at.get_or_insert(seq);
            common.series.at(now).bad += 1;
            return Some(Ended { key: open.key, verb: open.verb, took, is_answered: false });
        }
        match outcome {
            Outcome::Written(item) => self.acknowledge(item, (open.at, now), common),
            Outcome::Found(item) => {
                missed = self.missed(&open.key, Some(item), open.newest, open.at);
            }
            Outcome::Absent if open.verb == Verb::Get => {
                missed = self.missed(&open.key, None, open.newest, open.at);
            }
            Outcome::Rows(rows) => missed = self.scanned(&open, rows, common),
            Outcome::Absent
            | Outcome::Differs(_)
            | Outcome::Refused
            | Outcome::Unknown
            | Outcome::Committed
            | Outcome::RolledBack => {}
        }
        // Of a read of the past only the age is told.
        let bad = missed.is_some() && !open.is_of_past;
        if bad {
            self.wrong += 1;
            self.wrong_at.get_or_insert(seq);
        }
        if open.verb.reads() {
            let old = missed.map_or(Span::ZERO, |since| open.at.since(since));
            // How a way to read fares: what else the client had to do before is not its fault.
            self.read_latency.add(now.since(open.at));
            self.staleness.add(old);
        }
        self.latency.add(took);
        let stretch = common.series.at(now);
        stretch.good += u32::from(!bad);
        stretch.bad += u32::from(bad);
        stretch.wrong += u32::from(bad);
        stretch.latency_sum += took.0;
        stretch.latency_max = stretch.latency_max.max(took.0);
        Some(Ended { key: open.key, verb: open.verb, took, is_answered: true })
    }

    /// Since when a write is acknowledged that a read has missed which began `at`, when `newest` was.
    fn missed(
        &self,
        key: &Key,
        found: Option<&Item>,
        newest: Option<Newest>,
        at: Time,
    ) -> Option<Time> {
        let (newest, past) = (newest?, &self.overwritten);
        match found {
            Some(item) => past.missed(key, item.version, newest, at),
            None if self.absence.is_possible(key)
                || past.explains_absence(key, (newest.began, at)) =>
            {
                None
            }
            None if newest.gone => past.missed(key, newest.version, newest, at),
            None => Some(past.since(key, None, newest.version)),
        }
    }

    /// The same of a scan, which reads every key that it comes by. Those that were written meanwhile are left out.
    fn scanned(&mut self, open: &Open, rows: &Rows, common: &mut Common) -> Option<Time> {
        let Verb::Scan(wanted) = open.verb else { return None };
        let mut keys = common.ledger.keys_from(&open.key, &|key| rows.reaches(wanted, key));
        keys.retain(|key| !self.overwritten.is_written_since(key, open.at));
        let is_known = |key| common.ledger.newest(key).is_some();
        self.checked += u64::from(!open.is_of_past && keys.iter().any(is_known));
        let missed = |key| self.missed(key, rows.get(key), common.ledger.newest(key), open.at);
        keys.iter().filter_map(missed).min()
    }

    /// A write counts from now on that began at that time.
    pub fn acknowledge(&mut self, item: &Item, (began, now): (Time, Time), common: &mut Common) {
        self.overwritten.acknowledge(item, common.ledger.newest(&item.key), began, now);
        common.ledger.acknowledge(item, began, now);
    }

    /// The events that show the number of that name best.
    #[must_use]
    pub fn evidence(&self, word: &str, common: &Common) -> [Option<u32>; 2] {
        match word {
            "available" => [common.unavailable_at, self.failed_at.or(self.not_begun_at)],
            "not-begun" => [self.not_begun_at, None],
            "failed" => [self.failed_at, None],
            "wrong" => [self.wrong_at, None],
            _ => [None, None],
        }
    }

    /// The operations that are open, as if they were given up now.
    pub fn unended(&self, now: Time) -> impl Iterator<Item = Ended> {
        self.open.values().map(move |open| Ended {
            key: open.key.clone(),
            verb: open.verb,
            took: now.since(open.at) + open.waited,
            is_answered: false,
        })
    }

    /// The operations that have been open for longer than a timeout, and those that wait in line behind them.
    #[must_use]
    pub fn overdue(&self, now: Time, timeout: Span, in_line: &dyn Fn(NodeId) -> u64) -> u64 {
        let (mut count, mut last) = (0, None);
        for ((client, _), open) in self.open.iter() {
            if now.since(open.at) + open.waited > timeout {
                count +=
                    1 + if last.replace(client) == Some(client) { 0 } else { in_line(*client) };
            }
        }
        count
    }

    /// Operations that got an answer.
    #[must_use]
    pub fn answered_count(&self) -> u64 {
        self.latency.total()
    }
}

/// Why the number of that name of all these says nothing: what it is about never happened.
#[must_use]
pub fn nothing<'m>(
    word: &str,
    each: &(impl Iterator<Item = &'m Measures> + Clone),
) -> Option<&'static str> {
    let sum = |f: fn(&Measures) -> u64| -> u64 { each.clone().map(f).sum() };
    let (count, words) = match word {
        "latency" | "p50" | "p99" | "p999" => {
            (sum(Measures::answered_count), "no operation was answered")
        }
        "available" | "failed" => (
            sum(|m| m.answered_count() + m.failed + m.not_begun),
            "no operation was answered or failed",
        ),
        "wrong" => (sum(|m| m.checked), NEVER_CHECKED),
        _ if is_of_reads(word) => (sum(|m| m.read_latency.total()), "no read was answered"),
        _ => return None,
    };
    (count == 0).then_some(words)
}

/// True if the number is about reads that were answered.
#[must_use]
pub fn is_of_reads(word: &str) -> bool {
    word.starts_with("read-p") || word.starts_with("staleness") || word == "messages-per-read"
}

/// Why no read could have missed a write.
pub const NEVER_CHECKED: &str = "nobody read a key after a write of it was acknowledged";

/// The number of that name of all these, of whose operations so many are [`Measures::overdue`].
#[must_use]
pub fn number<'m>(
    word: &str,
    each: &(impl Iterator<Item = &'m Measures> + Clone),
    now: Time,
    overdue: impl Fn() -> u64,
) -> Option<Number> {
    let sum = |f: fn(&Measures) -> u64| -> u64 { each.clone().map(f).sum() };
    let mean = |f: fn(&Measures) -> &Histogram| {
        Number::time(each.clone().map(|m| f(m).mean().0).max().unwrap_or(0))
    };
    let quantile = |f: fn(&Measures) -> &Histogram, per_mille| {
        Number::time(each.clone().map(|m| f(m).quantile(per_mille).0).max().unwrap_or(0))
    };
    let answered = || sum(Measures::answered_count);
    // Where nothing was answered, no answer was quick; where nothing was asked, nobody was there for it.
    let of_answers = matches!(word, "latency" | "p50" | "p99" | "p999");
    let none = answered() == 0;
    let unanswered = || sum(|m| m.failed) + sum(|m| m.not_begun) + overdue();
    if none && (of_answers || word == "available" && unanswered() == 0) {
        return None;
    }
    Some(match word {
        "operations" => Number::count(answered() + sum(|m| m.failed)),
        "failed" => Number::count(sum(|m| m.failed)),
        "available" => {
            let all = answered() + unanswered();
            Number::share(part(answered(), all))
        }
        "not-begun" => Number::count(sum(|m| m.not_begun)),
        "wrong" => Number::count(sum(|m| m.wrong)),
        "latency" => mean(|m| &m.latency),
        "p50" => quantile(|m| &m.latency, 500),
        "p99" => quantile(|m| &m.latency, 990),
        "p999" => quantile(|m| &m.latency, 999),
        "read-p50" => quantile(|m| &m.read_latency, 500),
        "read-p99" => quantile(|m| &m.read_latency, 990),
        "read-p999" => quantile(|m| &m.read_latency, 999),
        "staleness" => mean(|m| &m.staleness),
        "staleness-p50" => quantile(|m| &m.staleness, 500),
        "staleness-p99" => quantile(|m| &m.staleness, 990),
        "staleness-p999" => quantile(|m| &m.staleness, 999),
        "staleness-max" => quantile(|m| &m.staleness, 1_000),
        "throughput" => {
            let began = each.clone().filter_map(|m| m.began).min().unwrap_or(Time::ZERO);
            Number::rate(
                u128::from(answered()) * 1_000_000_000_000 / u128::from(now.since(began).0.max(1)),
            )
        }
        "redirects" => Number::count(sum(|m| m.redirects)),
        "retries" => Number::count(sum(|m| m.retries)),
        _ => return None,
    })
}
