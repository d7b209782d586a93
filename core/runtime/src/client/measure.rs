//! Client metrics: operation counts, latency and staleness.

use super::absence::Absence;
use super::{Asked, Note, Outcome, Rows, Verb};
use crate::metric::ledger::Newest;
use crate::metric::overwritten::Overwritten;
use crate::metric::{Common, Histogram};
use alloc::collections::BTreeMap;
use shardlab_base::number::{Number, part};
use shardlab_base::{NodeId, Span, Time};
use shardlab_storage::{Item, Key, Value};

#[derive(Clone, Debug)]
struct Open {
    at: Time,
    waited: Span,
    verb: Verb,
    deletes: bool,
    is_of_past: bool,
    key: Key,
    /// The key's newest acknowledged write when the operation started.
    newest: Option<Newest>,
}

#[derive(Clone, Debug)]
pub struct Ended {
    pub key: Key,
    pub verb: Verb,
    /// Includes queue time; zero for a rejected operation.
    pub took: Span,
    /// False if the operation failed or was rejected.
    pub is_answered: bool,
}

/// Metrics of all clients of one cluster.
#[derive(Clone, Debug, Default)]
pub struct Measures {
    /// Latency of answered operations, including queue time.
    pub latency: Histogram,
    /// Operations that got no answer in time or were rolled back, and reads that were refused.
    pub failed: u64,
    /// Operations that their client dropped before starting them.
    pub not_begun: u64,
    pub not_begun_at: Option<u32>,
    /// Writes invoked.
    pub writes: u64,
    /// A storage node received a message from a client that had a write in flight.
    pub reached: bool,
    /// Reads that could have missed a write: one of their key was acknowledged before they began.
    pub checked: u64,
    /// Reads that missed a write acknowledged before they began.
    pub wrong: u64,
    pub wrong_at: Option<u32>,
    pub failed_at: Option<u32>,
    pub redirects: u64,
    pub retries: u64,
    /// Latency of answered reads, excluding queue time.
    pub read_latency: Histogram,
    /// Time from the overwrite of the returned value to the start of the read; zero for a fresh
    /// read.
    pub staleness: Histogram,
    /// Invocation time of the first operation.
    began: Option<Time>,
    overwritten: Overwritten,
    absence: Absence,
    open: BTreeMap<(NodeId, u32), Open>,
}

impl Measures {
    /// Returns the operation that the event completes, if any.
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

    /// Records that a storage node received a message from `from`.
    pub fn arrived(&mut self, from: NodeId) {
        if self.writes > 0 && !self.reached {
            let mut open = self.open.iter().filter(|((node, _), _)| *node == from);
            self.reached = open.any(|(_, open)| !open.verb.reads());
        }
    }

    /// Forgets a crashed client's operations; its deletes become indeterminate.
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
        // A historical read contributes to staleness, but is no violation.
        let bad = missed.is_some() && !open.is_of_past;
        if bad {
            self.wrong += 1;
            self.wrong_at.get_or_insert(seq);
        }
        if open.verb.reads() {
            let old = missed.map_or(Span::ZERO, |since| open.at.since(since));
            // Queue time says nothing about the read mode, so it is excluded.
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

    /// If a read that started at `at` missed a write, returns when that write was acknowledged.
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

    /// Applies `stale_since` to every key that a scan covers, except those written during the scan.
    fn scanned(&mut self, open: &Open, rows: &Rows, common: &mut Common) -> Option<Time> {
        let Verb::Scan(wanted) = open.verb else { return None };
        let mut keys = common.ledger.keys_from(&open.key, &|key| rows.reaches(wanted, key));
        keys.retain(|key| !self.overwritten.is_written_since(key, open.at));
        let is_known = |key| common.ledger.newest(key).is_some();
        self.checked += u64::from(!open.is_of_past && keys.iter().any(is_known));
        let missed = |key| self.missed(key, rows.get(key), common.ledger.newest(key), open.at);
        keys.iter().filter_map(missed).min()
    }

    pub fn acknowledge(&mut self, item: &Item, (began, now): (Time, Time), common: &mut Common) {
        self.overwritten.acknowledge(item, common.ledger.newest(&item.key), began, now);
        common.ledger.acknowledge(item, began, now);
    }

    /// Sequence numbers of the events that best explain a metric.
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

    pub fn unended(&self, now: Time) -> impl Iterator<Item = Ended> {
        self.open.values().map(move |open| Ended {
            key: open.key.clone(),
            verb: open.verb,
            took: now.since(open.at) + open.waited,
            is_answered: false,
        })
    }

    /// Counts operations pending for longer than `timeout`, plus those queued behind them.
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

    #[must_use]
    pub fn answered_count(&self) -> u64 {
        self.latency.total()
    }
}

/// The reason why a metric has no samples, if it has none.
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

#[must_use]
pub fn is_of_reads(word: &str) -> bool {
    word.starts_with("read-p") || word.starts_with("staleness") || word == "messages-per-read"
}

pub const NEVER_CHECKED: &str = "nobody read a key after a write of it was acknowledged";

/// Aggregates a metric over clusters. Overdue operations count against availability.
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
    // Latency is undefined without answers, and availability without requests.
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
