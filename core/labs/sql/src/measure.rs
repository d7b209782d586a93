//! Statement counts, latencies and costs.

use super::message::{Came, Note, Outcome};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{NodeId, Span, Time};
use shardlab_runtime::lab::{Measure, Tried};
use shardlab_runtime::metric::{Common, Histogram};
use shardlab_sql::Value;

const KEPT: usize = 64;

#[derive(Clone, Debug)]
pub struct Ended {
    pub at: Time,
    /// Sequence number of the completion event.
    pub seq: u32,
    pub outcome: Rc<Outcome>,
}

#[derive(Clone, Debug, Default)]
pub struct Measures {
    /// The last `MAX_HISTORY` statements, oldest first.
    pub ended: Vec<Ended>,
    people: Vec<(Rc<str>, Had)>,
    all: Had,
    silent_at: Option<u32>,
}

#[derive(Clone, Debug, Default)]
struct Had {
    last: Option<Ended>,
    queries: Histogram,
    unanswered: u64,
    partial: u64,
    /// Successful statements that read from all shards.
    scatters: u64,
    /// Shard reads: total, hedged, and won by the hedge.
    questions: (u64, u64, u64),
}

impl Had {
    fn add(&mut self, ended: &Ended) {
        let outcome = &ended.outcome;
        self.unanswered += u64::from(outcome.is_unanswered());
        if outcome.is_query() && !outcome.late {
            self.queries.add(outcome.took);
        }
        self.partial += u64::from(matches!(outcome.came, Came::Part(..)));
        self.scatters += u64::from(outcome.came.reply().is_some_and(|it| it.traffic.scatters));
        let (questions, hedges, won) = &mut self.questions;
        *questions += u64::from(outcome.hedged.questions);
        *hedges += outcome.hedged.shards.len() as u64;
        *won += outcome.hedged.shards.iter().filter(|(_, won)| *won).count() as u64;
        self.last = Some(ended.clone());
    }

    fn number(&self, word: &str, now: Time) -> Option<Number> {
        let time = |span: Span| (self.queries.total() > 0).then(|| Number::time(span.0));
        match word {
            "unanswered" | "failed" => Some(Number::count(self.unanswered)),
            "incomplete" => Some(Number::count(self.partial)),
            "scatters" => Some(Number::count(self.scatters)),
            "questions" => Some(Number::count(self.questions.0)),
            "hedges" => Some(Number::count(self.questions.1)),
            "hedges-won" => Some(Number::count(self.questions.2)),
            "throughput" => {
                let done = u128::from(self.queries.total());
                Some(Number::rate(done * 1_000_000_000_000 / u128::from(now.0.max(1))))
            }
            "latency" => time(self.queries.mean()),
            "p50" => time(self.queries.quantile(500)),
            "p99" => time(self.queries.quantile(990)),
            _ => of(word, &self.last.as_ref()?.outcome),
        }
    }
}

fn of(word: &str, outcome: &Outcome) -> Option<Number> {
    let cost = &outcome.cost;
    Some(match word {
        "shards-touched" => Number::count(cost.shards.len() as u64),
        "rows-moved" => Number::count(cost.sum(|share| share.rows)),
        "bytes-moved" => Number::bytes(cost.sum(|share| share.bytes)),
        "rows-read" => Number::count(cost.sum(|share| share.work)),
        "query-time" => Number::time(outcome.took.0),
        "answer" => {
            let millionths = match outcome.came.reply()?.rows.first()?.first()? {
                Value::Integer(number) => number.saturating_mul(1_000_000),
                Value::Real(number) => (number * 1e6) as i64,
                Value::Numeric(number) => (number.real() * 1e6) as i64,
                _ => return None,
            };
            Number { millionths, ..Number::count(0) }
        }
        _ => return None,
    })
}

impl Measures {
    fn add(&mut self, ended: Ended) {
        let person = &ended.outcome.person;
        if ended.outcome.is_unanswered() {
            self.silent_at.get_or_insert(ended.seq);
        }
        self.all.add(&ended);
        match self.people.iter_mut().find(|(known, _)| known == person) {
            Some((_, had)) => had.add(&ended),
            None => {
                let mut had = Had::default();
                had.add(&ended);
                self.people.push((person.clone(), had));
            }
        }
        if self.ended.len() == KEPT {
            self.ended.remove(0);
        }
        self.ended.push(ended);
    }
}

impl Measure for Measures {
    type Note = Note;

    fn fold(&mut self, _: NodeId, at: Time, seq: u32, note: &Note, common: &mut Common) {
        let Note::Ended(outcome) = note else { return };
        let stretch = common.series.at(at);
        match outcome.came {
            Came::Done(_) | Came::Part(..) if !outcome.late => {
                stretch.good += 1;
                stretch.latency_sum += outcome.took.0;
                stretch.latency_max = stretch.latency_max.max(outcome.took.0);
            }
            Came::Done(_) | Came::Part(..) | Came::Refused(_) => {}
            Came::Silent(_) | Came::Open(_) => stretch.bad += 1,
        }
        self.add(Ended { at, seq, outcome: outcome.clone() });
    }

    /// Aggregates clusters by taking the maximum.
    fn number<'m>(
        word: &str,
        each: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        let all = each.clone().filter_map(|one| one.all.number(word, now));
        all.reduce(|most, other| if other.millionths > most.millionths { other } else { most })
    }

    fn tried(note: &Note) -> Option<Tried> {
        match note {
            Note::Ended(outcome) => match outcome.came {
                Came::Done(_) | Came::Part(..) if outcome.is_query() => {
                    Some(Tried::Done(outcome.took))
                }
                Came::Silent(_) | Came::Open(_) => Some(Tried::Failed),
                Came::Done(_) | Came::Part(..) | Came::Refused(_) => None,
            },
            Note::Began(..)
            | Note::Within(..)
            | Note::Waits(..)
            | Note::Back(_)
            | Note::Aborted { .. } => None,
        }
    }

    fn evidence(&self, word: &str, _: &Common) -> Option<u32> {
        match word {
            "unanswered" => self.silent_at,
            _ if super::words::METRICS.iter().any(|(it, _)| *it == word) => {
                self.ended.last().map(|ended| ended.seq)
            }
            _ => None,
        }
    }

    fn of_name(&self, word: &str, name: &str) -> Option<Number> {
        let (_, had) = self.people.iter().find(|(known, _)| **known == *name)?;
        had.number(word, had.last.as_ref().map_or(Time::ZERO, |last| last.at))
    }
}
