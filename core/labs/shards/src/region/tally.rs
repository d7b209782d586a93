//! Per-region request rate, with key sampling while the region is hot.

use super::split::{Sample, Verdict};
use alloc::rc::Rc;
use shardlab_base::{Rng, Span, Time};

const SECOND: Span = Span::seconds(1);
const SECONDS: usize = 4;
const RECORDED: Span = Span::seconds(2);

#[derive(Clone, Debug)]
pub struct Tally {
    /// Start of the current second.
    since: Time,
    count: u64,
    /// Counts of previous seconds, newest first.
    before: [Option<u64>; SECONDS],
    sample: Option<(Time, Sample<Rc<str>>)>,
}

impl Tally {
    #[must_use]
    pub fn new(now: Time) -> Self {
        Self { since: now, count: 0, before: [None; SECONDS], sample: None }
    }

    /// Closes elapsed seconds. Sampling runs while the rate is at least `threshold`.
    pub fn roll(&mut self, now: Time, busy: u64) {
        while now.since(self.since) >= SECOND {
            self.before.rotate_right(1);
            self.before[0] = Some(core::mem::take(&mut self.count));
            self.since += SECOND;
            if now.since(self.since) > Span(SECOND.0 * SECONDS as u64) {
                *self = Self { before: [Some(0); SECONDS], ..Self::new(now) };
            }
            match self.before[0] {
                Some(count) if count >= busy => {
                    self.sample.get_or_insert_with(|| (now, Sample::default()));
                }
                _ => self.sample = None,
            }
        }
    }

    pub fn count(&mut self, key: &Rc<str>, now: Time, busy: u64, rng: &mut Rng) {
        self.roll(now, busy);
        self.count += 1;
        if let Some((_, sample)) = &mut self.sample {
            sample.record(key, rng);
        }
    }

    /// Recent mean and peak operations per second; `None` during the first second.
    #[must_use]
    pub fn rate(&self) -> Option<(u64, u64)> {
        let known = || self.before.iter().flatten();
        let most = known().max()?;
        Some((known().sum::<u64>() / known().count().max(1) as u64, *most))
    }

    #[must_use]
    pub fn verdict(&self, now: Time) -> Verdict<Rc<str>> {
        match &self.sample {
            Some((since, sample)) if now.since(*since) >= RECORDED => sample.verdict(),
            _ => Verdict::Early,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_region_says_where_to_cut_after_two_seconds() {
        let (mut tally, mut rng) = (Tally::new(Time(0)), Rng::derive(1, 1));
        let keys: [Rc<str>; 4] = ["a", "b", "c", "d"].map(Rc::from);
        let mut work = |tally: &mut Tally, from: u64, upto: u64| {
            for at in from * 100..upto * 100 {
                let key = &keys[rng.below(4) as usize];
                tally.count(key, Time(at * 10_000), 100, &mut rng.clone());
                rng.bits();
            }
        };
        work(&mut tally, 0, 1);
        assert_eq!(tally.rate(), None);
        work(&mut tally, 1, 3);
        assert_eq!(
            (tally.rate(), tally.verdict(Time(2_900_000))),
            (Some((100, 100)), Verdict::Early)
        );
        work(&mut tally, 3, 5);
        assert_eq!(tally.verdict(Time(5_000_000)), Verdict::Cut("c".into()));
        // After a long idle period.
        tally.roll(Time(60_000_000), 100);
        assert_eq!((tally.rate(), tally.verdict(Time(60_000_000))), (Some((0, 0)), Verdict::Early));
    }
}
