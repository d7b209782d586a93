//! What clients that work by themselves came to: how much got done, how long it took, and how much was for nothing.

use super::message::{End, Met, Note, Tried};
use shardlab_base::number::{Number, part};
use shardlab_base::{Span, Time};
use shardlab_runtime::metric::{Common, Histogram};

/// The numbers of such clients.
#[derive(Clone, Debug, Default)]
pub struct Busy {
    /// Transactions that the database has committed for them.
    pub committed: u64,
    /// Tries that it refused.
    pub refused: u64,
    /// The last client that was refused for a conflict, and that conflict.
    pub conflict: (u32, Met),
    /// Tries that were given up before their commit, for want of an answer.
    pub silent: u64,
    /// Commits whose outcome the client never learned: they are no aborts.
    unknown: u64,
    /// Reads that SSI has tracked: before the database was opened last, and since.
    tracked: (u64, u64),
    /// Tries after the first one of a transaction.
    retries: u64,
    /// Statements that were asked for, and those of them that were for nothing.
    steps: u64,
    wasted: u64,
    /// From the begin of a transaction to the answer that it is committed.
    latency: Histogram,
}

impl Busy {
    /// Reads a note.
    pub fn fold(&mut self, at: Time, note: &Note, common: &mut Common) {
        let Tried { client, took, steps, again, end, why } = match note {
            Note::Opened(_) => {
                self.tracked = (self.tracked.0 + self.tracked.1, 0);
                return;
            }
            Note::Kept(left) => {
                self.tracked.1 = left.story.tracked;
                self.committed += 1;
                return;
            }
            Note::Tried(tried) => &**tried,
            Note::Did(_) | Note::TookBack(_) | Note::Raft(_) | Note::Found(..) => return,
        };
        let steps = u64::from(*steps);
        self.steps += steps;
        self.retries += u64::from(*again);
        let stretch = common.series.at(at);
        match end {
            End::Committed => {
                self.latency.add(*took);
                stretch.good += 1;
                stretch.latency_sum += took.0;
                stretch.latency_max = stretch.latency_max.max(took.0);
                return;
            }
            End::Unknown => {
                self.unknown += 1;
                stretch.bad += 1;
                return;
            }
            End::Silent => self.silent += 1,
            End::Refused => self.refused += 1,
        }
        if why.text.is_some() {
            self.conflict = (*client, why.clone());
        }
        self.wasted += steps;
        stretch.bad += 1;
    }

    /// True if there are such clients.
    #[must_use]
    pub fn is_there(&self) -> bool {
        self.committed > 0 || self.tries() > 0
    }

    fn tries(&self) -> u64 {
        self.latency.total() + self.refused + self.silent + self.unknown
    }
}

/// The number of that name of all these; nothing if no client works by itself, or no transaction was committed.
pub fn number<'m>(
    word: &str,
    each: &(impl Iterator<Item = &'m Busy> + Clone),
    now: Time,
) -> Option<Number> {
    let sum = |of: fn(&Busy) -> u64| -> u64 { each.clone().map(of).sum() };
    let tries = sum(Busy::tries);
    let done = sum(|busy| busy.latency.total());
    let longest = |of: &dyn Fn(&Busy) -> Span| {
        (done > 0).then(|| Number::time(each.clone().map(|busy| of(busy).0).max().unwrap_or(0)))
    };
    if tries == 0 {
        return None;
    }
    Some(match word {
        "throughput" => {
            Number::rate(u128::from(done) * 1_000_000_000_000 / u128::from(now.0.max(1)))
        }
        "latency" => longest(&|busy| busy.latency.mean())?,
        "p50" => longest(&|busy| busy.latency.quantile(500))?,
        "p99" => longest(&|busy| busy.latency.quantile(990))?,
        "retries" => Number::count(sum(|busy| busy.retries)),
        "failed" => Number::count(sum(|busy| busy.silent + busy.unknown)),
        "unknown-commits" => Number::count(sum(|busy| busy.unknown)),
        "tracked-reads" => Number::count(sum(|busy| busy.tracked.0 + busy.tracked.1)),
        "abort-rate" => Number::share(part(sum(|busy| busy.refused + busy.silent), tries)),
        "wasted" => Number::share(part(sum(|busy| busy.wasted), sum(|busy| busy.steps))),
        _ => return None,
    })
}
