//! Throughput, latency and wasted work of a generated workload.

use super::message::{End, Met, Note, Tried};
use shardlab_base::number::{Number, part};
use shardlab_base::{Span, Time};
use shardlab_runtime::metric::{Common, Histogram};

#[derive(Clone, Debug, Default)]
pub struct Busy {
    pub committed: u64,
    /// Attempts aborted by the database.
    pub refused: u64,
    /// The latest conflict and the client that it aborted.
    pub conflict: (u32, Met),
    /// Attempts abandoned before commit.
    pub silent: u64,
    /// Commits whose outcome the client never learned. Not counted as aborts.
    unknown: u64,
    /// Reads tracked by SSI before and since the database last opened.
    tracked: (u64, u64),
    retries: u64,
    steps: u64,
    wasted: u64,
    /// Time from the first attempt to the commit acknowledgement.
    latency: Histogram,
}

impl Busy {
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

    #[must_use]
    pub fn is_there(&self) -> bool {
        self.committed > 0 || self.tries() > 0
    }

    fn tries(&self) -> u64 {
        self.latency.total() + self.refused + self.silent + self.unknown
    }
}

/// Aggregates a metric over clusters. `None` without attempts, or for a latency without commits.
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
