//! Compares operation statistics before and after a point in time.

use super::Session;
use super::fact::{HalfFact, HalvesFact};
use super::study::times;
use crate::metric::Histogram;
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_base::{Span, Time};

/// Completion time and, if answered, latency.
type Ended = (Time, Option<Span>);

fn half(ended: &[Ended], span: Span) -> HalfFact {
    let mut all = Histogram::default();
    ended.iter().filter_map(|one| one.1).for_each(|took| all.add(took));
    HalfFact {
        span,
        answered: all.total(),
        failed: ended.len() as u64 - all.total(),
        mean: all.mean(),
        times: times(&all),
    }
}

impl Session {
    /// Per-cluster statistics for `from..split` and `split..`, by completion time. Covers the
    /// events read by `update_time_series`.
    #[must_use]
    pub fn halves(&self, from: Time, moment: Time) -> Vec<HalvesFact> {
        let names = self.script.scenario.parties();
        let parties = names.zip(&self.study.parties).filter(|(_, it)| !it.ended.is_empty());
        let fact = |(name, it): (&str, &super::study::Party)| {
            let (before, after) =
                it.ended.split_at(it.ended.partition_point(|ended| ended.0 < moment));
            HalvesFact {
                name: name.to_string(),
                before: half(
                    &before[before.partition_point(|ended| ended.0 < from)..],
                    moment.min(self.front()).since(from),
                ),
                after: half(after, self.front().since(moment)),
            }
        };
        parties.map(fact).collect()
    }
}
