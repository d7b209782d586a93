//! Workload generation in the style of YCSB (Cooper et al., 2010).
//!
//! A client makes three random choices for each operation. The pause before it is exponentially
//! distributed, so that open-loop arrivals form a Poisson process. Its kind is drawn from a mix,
//! such as 80 % gets and 20 % puts. Its key is drawn as a number from a [`KeyDistribution`], and a
//! pattern turns that number into text.
//!
//! Real traffic favors a few keys, which the Zipf distribution models by giving the key of rank k
//! the weight 1/k^s. It is sampled by drawing a number below the total weight, and searching for
//! that number among the running sums. For example, with s = 1, three keys have the sums 1, 1.5 and
//! 1.83, so a draw of 1.2 selects the second key. To keep the table small, the ranks above
//! `EXACT_ZIPF_RANKS` are grouped into buckets, within which the choice is uniform.

use super::OpKind;
use super::pattern::KeyPattern;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::fixed::{exp2, exponential, log2};
use shardlab_base::hash::{StableHasher, tagged};
use shardlab_base::{Duration, Rng, Time};
use shardlab_storage::{Key, Value};

/// The size of a written value unless the scenario sets one.
pub const DEFAULT_VALUE_BYTES: u32 = 100;

/// The whole, in parts per million.
const ALL_PPM: u64 = 1_000_000;
/// About 36 years. Longer intervals could overflow when they are added to a time.
const MAX_INTERVAL_MICROS: u128 = 1 << 50;

/// One client's workload. The operation mix is in parts per million; the remainder is deletes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workload {
    /// Mean inter-arrival time, or mean think time in a closed loop.
    pub mean_interval: Duration,
    pub get_ppm: u32,
    pub put_ppm: u32,
    pub append_ppm: u32,
    pub cas_ppm: u32,
    pub scan_ppm: u32,
    pub write_pattern: WritePattern,
    pub keys: KeyGenerator,
    pub value_bytes: u32,
    /// Whether the scenario set `value_bytes`. If not, a store may write short, readable values.
    pub has_explicit_value_size: bool,
    /// If true, each interval starts only when the previous operation completes.
    pub closed_loop: bool,
    /// If true, the clients of an open loop take turns at equal intervals.
    pub is_steady: bool,
    /// Lowers the number of operations that may wait at each client.
    pub backlog: Option<u32>,
    pub client_slot: ClientSlot,
}

/// A client's place among those that share a workload, which keeps their inserted keys apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ClientSlot {
    /// Zero-based.
    pub index: u32,
    /// The number of clients.
    pub count: u32,
}

impl ClientSlot {
    /// The slot of a workload's only client.
    pub const SOLE: Self = Self { index: 0, count: 1 };
}

/// How a workload carries out a put.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum WritePattern {
    /// Overwrites a sampled key without reading it.
    Blind = 0,
    /// A read followed by a separate write.
    ReadModifyWrite = 1,
    /// Each write creates a key.
    Inserts = 2,
}

/// Scan lengths are uniform from 1 to this, as in YCSB.
const MAX_SCAN_LENGTH: u64 = 100;

/// Chooses the keys of a workload's operations.
#[derive(Clone, Debug)]
pub struct KeyGenerator {
    /// A template such as `user:{n}`, which turns a key number into a key.
    pub pattern: Rc<str>,
    /// Size of the initial key space; inserted keys are numbered from here.
    pub count: u32,
    pub distribution: KeyDistribution,
    /// Running sums of the Zipf weights: first of single ranks, then of buckets of the later ranks.
    cumulative_weights: Rc<Vec<u64>>,
    parsed_pattern: Rc<KeyPattern>,
    /// Keys given as a list. Duplicates raise a key's frequency.
    explicit_keys: Rc<[Key]>,
    /// Stands in for the list, which may be long, in `Hash` and `PartialEq`.
    explicit_keys_hash: u64,
    /// The pattern's first keys, sharing their allocations with the preloaded data. This cache only
    /// speeds up creating and comparing keys.
    interned: Rc<[Key]>,
    hot_key: Option<HotKey>,
}

/// One key that takes a share of the operations. The others follow the usual distribution.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct HotKey {
    pub key: String,
    pub share_ppm: u32,
}

/// How often each key is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyDistribution {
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

// Implements `Hash` with fixed variant tags, which keeps trace hashes stable.
tagged!(KeyDistribution {
    0 Uniform,
    1 Zipf(payload),
    2 Sequential,
    3 Hot { keys, share },
    4 Latest(payload),
});

/// Ranks up to this have individual weights. Higher ranks are grouped into buckets, within which
/// all get the weight of the middle rank.
const EXACT_ZIPF_RANKS: u32 = 100_000;

/// Length of the bucket that begins after rank `start`: 1 % of `start`, up to the last rank.
fn bucket_len(start: u32, count: u32) -> u32 {
    (start / 100).min(count - start)
}

/// The running sums of the weights of `count` ranks. `exponent` is in thousandths.
fn cumulative_zipf_weights(count: u32, exponent: u32) -> Vec<u64> {
    let mut cumulative_weights = Vec::new();
    let mut sum = 0_u64;
    // 1/rank^s = 2^(-s · log2(rank)), in 32.32 fixed point.
    let weight = |rank: u32| {
        let log = i128::from(log2(u64::from(rank))) * i128::from(exponent) / 1_000;
        let power = (-log).clamp(i64::MIN.into(), 0) as i64;
        exp2(power).max(1)
    };
    for rank in 1..=count.min(EXACT_ZIPF_RANKS) {
        sum += weight(rank);
        cumulative_weights.push(sum);
    }
    let mut start = EXACT_ZIPF_RANKS;
    while start < count {
        let ranks = bucket_len(start, count);
        sum = sum.saturating_add(weight(start + ranks.div_ceil(2)) * u64::from(ranks));
        cumulative_weights.push(sum);
        start += ranks;
    }
    cumulative_weights
}

impl KeyGenerator {
    /// Precomputes the weights, which clones share.
    #[must_use]
    pub fn new(pattern: &str, count: u32, distribution: KeyDistribution) -> Self {
        let cumulative_weights = match distribution {
            KeyDistribution::Zipf(exponent) | KeyDistribution::Latest(exponent) => {
                cumulative_zipf_weights(count, exponent)
            }
            _ => Vec::new(),
        };
        Self {
            pattern: pattern.into(),
            count: count.max(1),
            distribution,
            cumulative_weights: Rc::new(cumulative_weights),
            parsed_pattern: Rc::new(KeyPattern::new(pattern, /* key_count */ 1)),
            explicit_keys: Rc::default(),
            explicit_keys_hash: 0,
            interned: Rc::default(),
            hot_key: None,
        }
    }

    /// Samples from `keys`; inserted keys follow `pattern`.
    #[must_use]
    pub fn from_list(keys: Vec<Key>, pattern: &str, distribution: KeyDistribution) -> Self {
        let count = u32::try_from(keys.len()).unwrap_or(u32::MAX);
        let hash = StableHasher::of(&keys);
        Self {
            explicit_keys: keys.into(),
            explicit_keys_hash: hash,
            ..Self::new(pattern, count, distribution)
        }
    }

    /// Reuses the allocations of the longest prefix of `keys` that matches the pattern.
    #[must_use]
    pub fn with_interned(self, keys: &[Key]) -> Self {
        let matching = (0..)
            .zip(keys)
            .take_while(|(number, key)| self.parsed_pattern.text(*number) == key.text());
        Self { interned: keys[..matching.count()].into(), ..self }
    }

    #[must_use]
    pub fn with_hot_key(self, hot_key: Option<HotKey>) -> Self {
        Self { hot_key, ..self }
    }

    /// The hot key, if there is one and the next operation goes to it.
    pub fn sample_hot_key(&self, rng: &mut Rng) -> Option<Key> {
        let hot = self.hot_key.as_ref()?;
        rng.bernoulli(hot.share_ppm).then(|| Key::new(&hot.key))
    }

    /// The key with this number: from the list if there is one, and otherwise from the pattern.
    #[must_use]
    pub fn key(&self, number: u64) -> Key {
        let index = usize::try_from(number).ok();
        let known = index
            .and_then(|index| self.explicit_keys.get(index).or_else(|| self.interned.get(index)));
        known.cloned().unwrap_or_else(|| Key::new(&self.parsed_pattern.text(number)))
    }

    /// The number of a client's next new key. The clients take turns, so their numbers are
    /// disjoint: after 10 initial keys, the first of three clients inserts 10, 13, 16 and so on.
    #[must_use]
    pub fn new_key_number(&self, write_count: u64, client_slot: ClientSlot) -> u64 {
        u64::from(self.count)
            + write_count * u64::from(client_slot.count.max(1))
            + u64::from(client_slot.index)
    }

    /// Samples a key number for the client in `client_slot`, which has made `write_count` writes.
    pub fn sample(
        &self,
        kind: OpKind,
        rng: &mut Rng,
        write_count: u64,
        client_slot: ClientSlot,
    ) -> u64 {
        let inserted = |write_count: u64| self.new_key_number(write_count, client_slot);
        match self.distribution {
            KeyDistribution::Uniform => rng.below(u64::from(self.count)),
            KeyDistribution::Latest(_) if !kind.is_read() => inserted(write_count),
            KeyDistribution::Latest(_) => {
                let recency_rank = self.sample_rank(rng);
                // The client's own inserts are the newest, followed by the preloaded keys.
                match write_count.checked_sub(recency_rank + 1) {
                    Some(write_index) => inserted(write_index),
                    None => {
                        let newest_preloaded = u64::from(self.count) - 1;
                        let rank_among_preloaded = recency_rank - write_count;
                        newest_preloaded - rank_among_preloaded
                    }
                }
            }
            KeyDistribution::Zipf(_) => self.sample_rank(rng),
            KeyDistribution::Sequential => inserted(write_count),
            KeyDistribution::Hot { keys, share } => {
                let count = u64::from(self.count);
                let hot = (count * u64::from(keys) / ALL_PPM).clamp(1, count);
                if rng.bernoulli(share) || hot == count {
                    rng.below(hot)
                } else {
                    hot + rng.below(count - hot)
                }
            }
        }
    }

    /// Samples a zero-based Zipf rank.
    fn sample_rank(&self, rng: &mut Rng) -> u64 {
        let sum = self.cumulative_weights.last().copied().unwrap_or(0);
        let target_weight = rng.below(sum);
        let index =
            self.cumulative_weights.partition_point(|&weight| weight <= target_weight) as u64;
        let Some(bucket) = index.checked_sub(u64::from(EXACT_ZIPF_RANKS)) else { return index };
        // The entry stands for a bucket. Find the bucket's first rank, and choose within it.
        let mut start = EXACT_ZIPF_RANKS;
        for _ in 0..bucket {
            start += bucket_len(start, self.count);
        }
        u64::from(start) + rng.below(u64::from(bucket_len(start, self.count)))
    }
}

impl Hash for KeyGenerator {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&*self.pattern, self.count, self.distribution).hash(state);
        // Tests pin the hashes of whole traces. Skipping an empty list keeps those unchanged.
        if !self.explicit_keys.is_empty() {
            self.explicit_keys_hash.hash(state);
        }
        if let Some(hot_key) = &self.hot_key {
            hot_key.hash(state);
        }
    }
}

/// Compares the inputs, from which the weights and caches follow. Lists are compared by their
/// 64-bit hashes, so a collision would make two different lists equal.
impl PartialEq for KeyGenerator {
    fn eq(&self, other: &Self) -> bool {
        (&self.pattern, self.count, self.distribution)
            == (&other.pattern, other.count, other.distribution)
            && self.explicit_keys_hash == other.explicit_keys_hash
            && self.hot_key == other.hot_key
    }
}
impl Eq for KeyGenerator {}

/// Optional fields are skipped at their defaults to keep existing trace hashes stable.
impl Hash for Workload {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self {
            mean_interval,
            get_ppm,
            put_ppm,
            append_ppm,
            cas_ppm,
            scan_ppm,
            write_pattern,
            keys,
            value_bytes,
            has_explicit_value_size,
            closed_loop,
            is_steady,
            backlog,
            client_slot,
        } = self;
        (mean_interval, get_ppm, put_ppm, append_ppm, cas_ppm, keys, value_bytes, client_slot)
            .hash(state);
        if *has_explicit_value_size {
            has_explicit_value_size.hash(state);
        }
        if (*scan_ppm, *write_pattern) != (0, WritePattern::Blind) {
            (scan_ppm, write_pattern).hash(state);
        }
        if *closed_loop {
            // The extra byte distinguishes this flag from `has_explicit_value_size`.
            (closed_loop, 0_u8).hash(state);
        }
        if let Some(backlog) = backlog {
            backlog.hash(state);
        }
        if *is_steady {
            (is_steady, 1_u8).hash(state);
        }
    }
}

impl Workload {
    /// Draws the kind of the next operation from the mix.
    #[must_use]
    pub fn sample_kind(&self, rng: &mut Rng) -> OpKind {
        let roll = rng.below(ALL_PPM) as u32;
        let mut cumulative = 0;
        let shares = [
            (self.get_ppm, OpKind::Get),
            (self.put_ppm, OpKind::Put),
            (self.append_ppm, OpKind::Append),
            (self.cas_ppm, OpKind::Cas),
        ];
        for (share, kind) in shares {
            cumulative += share;
            if roll < cumulative {
                return kind;
            }
        }
        if roll < cumulative + self.scan_ppm {
            return OpKind::Scan(1 + rng.below(MAX_SCAN_LENGTH) as u16);
        }
        OpKind::Delete
    }

    /// A value that counts as `value_bytes` long; a random `stamp` stands in for its contents.
    #[must_use]
    pub fn random_value(&self, rng: &mut Rng) -> Value {
        Value::Filler { stamp: rng.next_u64() as u32, bytes: self.value_bytes }
    }

    /// The wait of a steady client. Of four clients with an interval of 100 ms, the second has its
    /// turns at 25 ms, 125 ms and so on.
    #[must_use]
    pub fn time_to_next_turn(&self, now: Time) -> Duration {
        let interval = self.mean_interval.0.clamp(1, MAX_INTERVAL_MICROS as u64);
        let ClientSlot { index, count } = self.client_slot;
        let first_turn = interval / u64::from(count.max(1)) * u64::from(index);
        let wait = interval - (now.0 % interval + interval - first_turn) % interval;
        // Under clock drift a timer can fire just before its turn, which must not count twice.
        Duration(if wait < interval / 100 { wait + interval } else { wait })
    }

    /// Samples an exponentially distributed interval.
    pub fn sample_interval(&self, rng: &mut Rng) -> Duration {
        // The factor has mean 1 and is in 32.32 fixed point.
        let factor = exponential(rng.next_u64());
        let micros = (u128::from(self.mean_interval.0) * u128::from(factor)) >> 32;
        Duration(micros.clamp(1, MAX_INTERVAL_MICROS) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interning_does_not_change_keys() {
        let plain = KeyGenerator::new("k{n}", 10, KeyDistribution::Uniform);
        let loaded = [plain.key(0), plain.key(1), Key::new("other"), plain.key(3)];
        let keys = plain.clone().with_interned(&loaded);
        assert!((0..12).all(|number| keys.key(number) == plain.key(number)));
        assert!(core::ptr::eq(keys.key(1).text(), loaded[1].text()));
        assert_eq!(StableHasher::of(&keys), StableHasher::of(&plain));
    }

    fn counts(distribution: KeyDistribution) -> Vec<u32> {
        let keys = KeyGenerator::new("k{n}", 100, distribution);
        let mut rng = Rng::derive(2, 2);
        let mut counts = alloc::vec![0; 100];
        for _ in 0..100_000 {
            let number =
                keys.sample(OpKind::Put, &mut rng, /* write_count */ 0, ClientSlot::SOLE);
            counts[number as usize] += 1;
        }
        counts
    }

    #[test]
    fn distributions_match_expected_frequencies() {
        let zipf = counts(KeyDistribution::Zipf(1_000));
        // Of 100 keys under 1/k, the first gets 1/H(100) = 19.28 per cent.
        assert!((18_800..19_800).contains(&zipf[0]), "{}", zipf[0]);
        assert!((9_200..10_100).contains(&zipf[1]), "{}", zipf[1]);
        let hot = counts(KeyDistribution::Hot { keys: 20_000, share: 900_000 });
        assert!((89_000..91_000).contains(&(hot[0] + hot[1])), "{}", hot[0] + hot[1]);
        // Of 400,000 keys under 1/k^0.5 half of all operations go to the last 300,000.
        let (keys, mut rng) =
            (KeyGenerator::new("k{n}", 400_000, KeyDistribution::Zipf(500)), Rng::derive(2, 2));
        let samples: Vec<u64> = (0..100_000)
            .map(|_| keys.sample(OpKind::Put, &mut rng, /* write_count */ 0, ClientSlot::SOLE))
            .collect();
        let count_from = |rank: u64| samples.iter().filter(|number| **number >= rank).count();
        assert!((49_000..51_000).contains(&count_from(100_000)), "{}", count_from(100_000));
        assert!((12_600..14_200).contains(&count_from(300_000)), "{}", count_from(300_000));
        assert!(samples.iter().all(|number| *number < 400_000));
        let uniform = counts(KeyDistribution::Uniform);
        assert!(uniform.iter().all(|count| (850..1_150).contains(count)));
    }

    #[test]
    fn latest_favors_recent_existing_keys() {
        let keys = KeyGenerator::new("k{n}", 1_000, KeyDistribution::Latest(990));
        let mut rng = Rng::derive(2, 2);
        let client_slot = ClientSlot { index: 1, count: 4 };
        let written: Vec<u64> = (0..50)
            .map(|write_count| keys.sample(OpKind::Put, &mut rng, write_count, client_slot))
            .collect();
        assert_eq!(written[..3], [1_001, 1_005, 1_009]);
        let mut counts = alloc::collections::BTreeMap::new();
        for _ in 0..20_000 {
            let read = keys.sample(OpKind::Get, &mut rng, /* write_count */ 50, client_slot);
            assert!(read < 1_000 || written.contains(&read), "{read}");
            *counts.entry(read).or_insert(0) += 1;
        }
        let hottest = counts.iter().max_by_key(|(_, count)| **count);
        assert_eq!(hottest.map(|(key, _)| *key), written.last().copied());
    }

    #[test]
    fn sequential_keys_are_disjoint_across_clients() {
        let keys = KeyGenerator::new("k{n}", 10, KeyDistribution::Sequential);
        let mut rng = Rng::derive(2, 2);
        let mut numbers: Vec<u64> = Vec::new();
        for client in 0..3 {
            for count in 0..5 {
                numbers.push(keys.sample(
                    OpKind::Put,
                    &mut rng,
                    count,
                    ClientSlot { index: client, count: 3 },
                ));
            }
        }
        numbers.sort_unstable();
        assert_eq!(numbers, (10..25).collect::<Vec<_>>());
    }
}
