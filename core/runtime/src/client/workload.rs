//! Generated work: how often, what, on which keys.

use super::Verb;
use super::pattern::Pattern;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::fixed::{exp2, exponential, log2};
use shardlab_base::hash::{Fold, tagged};
use shardlab_base::{Rng, Span};
use shardlab_storage::{Key, Value};

/// A written value has so many bytes if the text states no size.
pub const VALUE_BYTES: u32 = 100;

/// Work for one client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workload {
    /// The mean time between two operations; arrivals are independent of answers, unless the loop is closed.
    pub every: Span,
    /// Reads, of a million operations.
    pub gets: u32,
    /// Writes, of a million operations.
    pub puts: u32,
    /// Appends, of a million operations.
    pub appends: u32,
    /// Compare-and-swaps, of a million operations.
    pub swaps: u32,
    /// Scans, of a million operations; the rest deletes.
    pub scans: u32,
    /// What its writes are like.
    pub writes: Writes,
    /// Which keys.
    pub keys: Keys,
    /// How many bytes a written value has.
    pub value_bytes: u32,
    /// The text states that size; without it a store may write short values that can be read.
    pub sized: bool,
    /// The next operation comes so long after the answer to the last one, and not after its beginning.
    pub closed: bool,
    /// This client's number among those that share the work, and how many they are.
    pub turn: (u32, u32),
}

/// What the writes of a workload are like.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Writes {
    /// To a key that is drawn, whatever it holds.
    Blind = 0,
    /// Read, modify, write: two operations, one when the other is answered.
    AfterRead = 1,
    /// Each makes a new key.
    Inserts = 2,
}

/// A scan of a workload wants from one to so many keys, as in YCSB.
const SCANNED_MAX: u64 = 100;

/// A choice of keys.
#[derive(Clone, Debug)]
pub struct Keys {
    /// The text of a key, with `{n}` where its number stands.
    pub pattern: Rc<str>,
    /// How many there are; sequential keys go on behind it.
    pub count: u32,
    /// Which of them.
    pub choice: Choice,
    weights: Rc<Vec<u64>>,
    read: Rc<Pattern>,
    /// The first keys by name, as a table has them: what stands there often is asked for often. And their hash, as
    /// every client has them.
    listed: (Rc<[Key]>, u64),
    /// The first keys of the pattern, as a store has them. They change nothing but how quickly keys are made and compared.
    shared: Rc<[Key]>,
}

/// Which of the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Choice {
    /// Each as likely as any other.
    Uniform,
    /// The k-th with a weight of 1/k^s; s in thousandths.
    Zipf(u32),
    /// One after the other, new ones on and on.
    Sequential,
    /// Some keys get a share of all operations: both in millionths.
    Hot {
        /// How many of the keys.
        keys: u32,
        /// How many of the operations.
        share: u32,
    },
    /// Writes make new keys one after the other; reads look for the k-th newest that their client knows with a
    /// weight of 1/k^s; s in thousandths.
    Latest(u32),
}

tagged!(Choice {
    0 Uniform,
    1 Zipf(a),
    2 Sequential,
    3 Hot { keys, share },
    4 Latest(a),
});

/// Zipf weights are worked out for each of so many keys; behind them for stretches of keys that hardly differ.
const ZIPF_MAX: u32 = 100_000;

/// The stretch of ranks that begins behind so many: a hundredth of them, as far as there are any.
fn stretch(behind: u32, count: u32) -> u32 {
    (behind / 100).min(count - behind)
}

impl Keys {
    /// A choice of keys; the weights are worked out once and shared by copies.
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

    /// A choice of these keys. A new one has a text by the pattern.
    #[must_use]
    pub fn listed(keys: Vec<Key>, pattern: &str, choice: Choice) -> Self {
        let count = u32::try_from(keys.len()).unwrap_or(u32::MAX);
        let hash = Fold::of(&keys);
        Self { listed: (keys.into(), hash), ..Self::new(pattern, count, choice) }
    }

    /// The same choice, which gives copies of these keys as far as they are those of its pattern.
    #[must_use]
    pub fn sharing(self, keys: &[Key]) -> Self {
        let same =
            (0..).zip(keys).take_while(|(number, key)| self.read.text(*number) == key.text());
        Self { shared: keys[..same.count()].into(), ..self }
    }

    /// The key of that number.
    #[must_use]
    pub fn key(&self, number: u64) -> Key {
        let at = usize::try_from(number).ok();
        let known = at.and_then(|at| self.listed.0.get(at).or_else(|| self.shared.get(at)));
        known.cloned().unwrap_or_else(|| Key::new(&self.read.text(number)))
    }

    /// The number of the new key of a client that has made so many.
    #[must_use]
    pub fn fresh(&self, made: u64, turn: (u32, u32)) -> u64 {
        u64::from(self.count) + made * u64::from(turn.1.max(1)) + u64::from(turn.0)
    }

    /// Draws the number of a key for an operation; `made` is how many this client has made in sequence.
    pub fn draw(&self, verb: Verb, rng: &mut Rng, made: u64, turn: (u32, u32)) -> u64 {
        let own = |made: u64| self.fresh(made, turn);
        match self.choice {
            Choice::Uniform => rng.below(u64::from(self.count)),
            Choice::Latest(_) if !verb.reads() => own(made),
            Choice::Latest(_) => {
                let back = self.rank(rng);
                // Its own are the newest that it knows; behind them lie those that were there before.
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

    /// Draws a rank by its weight, the first with nought.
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
        // Where none are listed, a trace is what it was before they could be.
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

/// What is not stated counts nothing, so that a trace with such work is what it was before sizes could be.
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
    /// Draws what to do next.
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

    /// Draws a value of the size that is written.
    #[must_use]
    pub fn filler(&self, rng: &mut Rng) -> Value {
        Value::Filler { stamp: rng.bits() as u32, bytes: self.value_bytes }
    }

    /// How long until the next operation.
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
