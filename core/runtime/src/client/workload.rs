//! Workload generation in the style of YCSB (Cooper et al., 2010): arrivals, operation mix and key
//! distribution.

use super::Verb;
use super::pattern::Pattern;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::fixed::{exp2, exponential, log2};
use shardlab_base::hash::{Fold, tagged};
use shardlab_base::{Rng, Span};
use shardlab_storage::{Key, Value};

pub const VALUE_BYTES: u32 = 100;

/// One client's workload. The operation mix is in parts per million; the remainder is deletes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workload {
    /// Mean inter-arrival time, or mean think time in a closed loop.
    pub every: Span,
    pub gets: u32,
    pub puts: u32,
    pub appends: u32,
    pub swaps: u32,
    pub scans: u32,
    pub writes: Writes,
    pub keys: Keys,
    pub value_bytes: u32,
    /// The scenario sets `value_bytes`. Otherwise a store may write short, readable values.
    pub sized: bool,
    /// The interval starts when the previous operation completes.
    pub closed: bool,
    /// This client's index, and the number of clients that share the workload.
    pub turn: (u32, u32),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Writes {
    /// Overwrites a sampled key without reading it.
    Blind = 0,
    /// A read followed by a separate write.
    AfterRead = 1,
    /// Each write creates a key.
    Inserts = 2,
}

/// Scan lengths are uniform from 1 to this, as in YCSB.
const SCANNED_MAX: u64 = 100;

#[derive(Clone, Debug)]
pub struct Keys {
    pub pattern: Rc<str>,
    /// Size of the initial key space; inserted keys are numbered from here.
    pub count: u32,
    pub choice: Choice,
    weights: Rc<Vec<u64>>,
    read: Rc<Pattern>,
    /// Explicit keys, where duplicates raise a key's frequency, and their precomputed hash.
    listed: (Rc<[Key]>, u64),
    /// The pattern's first keys, shared with the store. Only speeds up creation and comparison.
    shared: Rc<[Key]>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Choice {
    Uniform,
    /// Rank k has weight 1/k^s; s is in thousandths.
    Zipf(u32),
    /// New keys in increasing order.
    Sequential,
    /// The fraction `keys` of all keys receives the fraction `share` of operations, both in parts
    /// per million.
    Hot {
        keys: u32,
        share: u32,
    },
    /// Writes insert sequentially. Reads pick the client's k-th newest key with weight 1/k^s; s is
    /// in thousandths.
    Latest(u32),
}

tagged!(Choice {
    0 Uniform,
    1 Zipf(a),
    2 Sequential,
    3 Hot { keys, share },
    4 Latest(a),
});

/// Higher ranks are approximated by buckets of nearly equal weight.
const ZIPF_MAX: u32 = 100_000;

/// Length of the bucket that begins after rank `start`.
fn stretch(behind: u32, count: u32) -> u32 {
    (behind / 100).min(count - behind)
}

impl Keys {
    /// Precomputes the weights, which clones share.
    #[must_use]
    pub fn new(pattern: &str, count: u32, choice: Choice) -> Self {
        let mut weights = Vec::new();
        if let Choice::Zipf(exponent) | Choice::Latest(exponent) = choice {
            let mut sum = 0_u64;
            let weight = |rank: u32| {
                let log = i128::from(log2(u64::from(rank))) * i128::from(exponent) / 1_000;
                let power = (-log).clamp(i64::MIN.into(), 0) as i64;
                exp2(power).max(1)
            };
            for rank in 1..=count.min(ZIPF_MAX) {
                sum += weight(rank);
                weights.push(sum);
            }
            let mut behind = ZIPF_MAX;
            while behind < count {
                let ranks = stretch(behind, count);
                sum = sum.saturating_add(weight(behind + ranks.div_ceil(2)) * u64::from(ranks));
                weights.push(sum);
                behind += ranks;
            }
        }
        Self {
            pattern: pattern.into(),
            count: count.max(1),
            choice,
            weights: Rc::new(weights),
            read: Rc::new(Pattern::new(pattern, 1)),
            listed: (Rc::default(), 0),
            shared: Rc::default(),
        }
    }

    /// Samples from `keys`; inserted keys follow `pattern`.
    #[must_use]
    pub fn listed(keys: Vec<Key>, pattern: &str, choice: Choice) -> Self {
        let count = u32::try_from(keys.len()).unwrap_or(u32::MAX);
        let hash = Fold::of(&keys);
        Self { listed: (keys.into(), hash), ..Self::new(pattern, count, choice) }
    }

    /// Reuses the allocations of the longest prefix of `keys` that matches the pattern.
    #[must_use]
    pub fn sharing(self, keys: &[Key]) -> Self {
        let same =
            (0..).zip(keys).take_while(|(number, key)| self.read.text(*number) == key.text());
        Self { shared: keys[..same.count()].into(), ..self }
    }

    #[must_use]
    pub fn key(&self, number: u64) -> Key {
        let at = usize::try_from(number).ok();
        let known = at.and_then(|at| self.listed.0.get(at).or_else(|| self.shared.get(at)));
        known.cloned().unwrap_or_else(|| Key::new(&self.read.text(number)))
    }

    /// The number of a client's next new key. Clients use disjoint numbers.
    #[must_use]
    pub fn fresh(&self, made: u64, turn: (u32, u32)) -> u64 {
        u64::from(self.count) + made * u64::from(turn.1.max(1)) + u64::from(turn.0)
    }

    /// Samples a key number.
    pub fn draw(&self, verb: Verb, rng: &mut Rng, made: u64, turn: (u32, u32)) -> u64 {
        let own = |made: u64| self.fresh(made, turn);
        match self.choice {
            Choice::Uniform => rng.below(u64::from(self.count)),
            Choice::Latest(_) if !verb.reads() => own(made),
            Choice::Latest(_) => {
                let back = self.rank(rng);
                // The client's own inserts are the newest, followed by the preloaded keys.
                match made.checked_sub(back + 1) {
                    Some(newer) => own(newer),
                    None => u64::from(self.count) - 1 - (back - made),
                }
            }
            Choice::Zipf(_) => self.rank(rng),
            Choice::Sequential => own(made),
            Choice::Hot { keys, share } => {
                let count = u64::from(self.count);
                let hot = (count * u64::from(keys) / 1_000_000).clamp(1, count);
                if rng.chance(share) || hot == count {
                    rng.below(hot)
                } else {
                    hot + rng.below(count - hot)
                }
            }
        }
    }

    /// Samples a zero-based Zipf rank.
    fn rank(&self, rng: &mut Rng) -> u64 {
        let sum = self.weights.last().copied().unwrap_or(0);
        let at = rng.below(sum);
        let place = self.weights.partition_point(|&weight| weight <= at) as u64;
        let Some(further) = place.checked_sub(u64::from(ZIPF_MAX)) else { return place };
        let mut behind = ZIPF_MAX;
        for _ in 0..further {
            behind += stretch(behind, self.count);
        }
        u64::from(behind) + rng.below(u64::from(stretch(behind, self.count)))
    }
}

impl Hash for Keys {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&*self.pattern, self.count, self.choice).hash(state);
        // An empty list is skipped to keep existing trace hashes stable.
        if !self.listed.0.is_empty() {
            self.listed.1.hash(state);
        }
    }
}

impl PartialEq for Keys {
    fn eq(&self, other: &Self) -> bool {
        (&self.pattern, self.count, self.choice) == (&other.pattern, other.count, other.choice)
            && self.listed.1 == other.listed.1
    }
}
impl Eq for Keys {}

/// Optional fields are skipped at their defaults to keep existing trace hashes stable.
impl Hash for Workload {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self {
            every,
            gets,
            puts,
            appends,
            swaps,
            scans,
            writes,
            keys,
            value_bytes,
            sized,
            closed,
            turn,
        } = self;
        (every, gets, puts, appends, swaps, keys, value_bytes, turn).hash(state);
        if *sized {
            sized.hash(state);
        }
        if (*scans, *writes) != (0, Writes::Blind) {
            (scans, writes).hash(state);
        }
        if *closed {
            (closed, 0_u8).hash(state);
        }
    }
}

impl Workload {
    #[must_use]
    pub fn verb(&self, rng: &mut Rng) -> Verb {
        let dice = rng.below(1_000_000) as u32;
        let mut upto = 0;
        let shares = [
            (self.gets, Verb::Get),
            (self.puts, Verb::Put),
            (self.appends, Verb::Append),
            (self.swaps, Verb::Cas),
        ];
        for (share, verb) in shares {
            upto += share;
            if dice < upto {
                return verb;
            }
        }
        if dice < upto + self.scans {
            return Verb::Scan(1 + rng.below(SCANNED_MAX) as u16);
        }
        Verb::Delete
    }

    /// A random opaque value of `value_bytes`.
    #[must_use]
    pub fn filler(&self, rng: &mut Rng) -> Value {
        Value::Filler { stamp: rng.bits() as u32, bytes: self.value_bytes }
    }

    /// Samples an exponentially distributed interval.
    pub fn wait(&self, rng: &mut Rng) -> Span {
        let factor = exponential(rng.bits());
        Span(((u128::from(self.every.0) * u128::from(factor)) >> 32).clamp(1, 1 << 50) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_the_same_whatever_they_are_shared_with() {
        let plain = Keys::new("k{n}", 10, Choice::Uniform);
        let loaded = [plain.key(0), plain.key(1), Key::new("other"), plain.key(3)];
        let keys = plain.clone().sharing(&loaded);
        assert!((0..12).all(|number| keys.key(number) == plain.key(number)));
        assert!(core::ptr::eq(keys.key(1).text(), loaded[1].text()));
        assert_eq!(Fold::of(&keys), Fold::of(&plain));
    }

    fn counts(choice: Choice) -> Vec<u32> {
        let keys = Keys::new("k{n}", 100, choice);
        let mut rng = Rng::derive(2, 2);
        let mut counts = alloc::vec![0; 100];
        for _ in 0..100_000 {
            counts[keys.draw(Verb::Put, &mut rng, 0, (0, 1)) as usize] += 1;
        }
        counts
    }

    #[test]
    fn zipf_follows_its_law_and_a_hot_set_gets_its_share() {
        let zipf = counts(Choice::Zipf(1_000));
        // Of 100 keys under 1/k, the first gets 1/H(100) = 19.28 per cent.
        assert!((18_800..19_800).contains(&zipf[0]), "{}", zipf[0]);
        assert!((9_200..10_100).contains(&zipf[1]), "{}", zipf[1]);
        let hot = counts(Choice::Hot { keys: 20_000, share: 900_000 });
        assert!((89_000..91_000).contains(&(hot[0] + hot[1])), "{}", hot[0] + hot[1]);
        // Of 400,000 keys under 1/k^0.5 half of all operations go to the last 300,000.
        let (keys, mut rng) = (Keys::new("k{n}", 400_000, Choice::Zipf(500)), Rng::derive(2, 2));
        let drawn: Vec<u64> =
            (0..100_000).map(|_| keys.draw(Verb::Put, &mut rng, 0, (0, 1))).collect();
        let behind = |rank: u64| drawn.iter().filter(|number| **number >= rank).count();
        assert!((49_000..51_000).contains(&behind(100_000)), "{}", behind(100_000));
        assert!((12_600..14_200).contains(&behind(300_000)), "{}", behind(300_000));
        assert!(drawn.iter().all(|number| *number < 400_000));
        let even = counts(Choice::Uniform);
        assert!(even.iter().all(|count| (850..1_150).contains(count)));
    }

    #[test]
    fn the_latest_keys_are_read_most_and_none_that_nobody_has_written() {
        let keys = Keys::new("k{n}", 1_000, Choice::Latest(990));
        let mut rng = Rng::derive(2, 2);
        let turn = (1, 4);
        let written: Vec<u64> =
            (0..50).map(|made| keys.draw(Verb::Put, &mut rng, made, turn)).collect();
        assert_eq!(written[..3], [1_001, 1_005, 1_009]);
        let mut counts = alloc::collections::BTreeMap::new();
        for _ in 0..20_000 {
            let read = keys.draw(Verb::Get, &mut rng, 50, turn);
            assert!(read < 1_000 || written.contains(&read), "{read}");
            *counts.entry(read).or_insert(0) += 1;
        }
        let most = counts.iter().max_by_key(|(_, count)| **count);
        assert_eq!(most.map(|(key, _)| *key), written.last().copied());
    }

    #[test]
    fn clients_that_share_sequential_work_never_make_the_same_key() {
        let keys = Keys::new("k{n}", 10, Choice::Sequential);
        let mut rng = Rng::derive(2, 2);
        let mut made: Vec<u64> = Vec::new();
        for client in 0..3 {
            for count in 0..5 {
                made.push(keys.draw(Verb::Put, &mut rng, count, (client, 3)));
            }
        }
        made.sort_unstable();
        assert_eq!(made, (10..25).collect::<Vec<_>>());
    }
}
