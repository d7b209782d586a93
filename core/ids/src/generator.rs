//! Generates the IDs of one node, from its clock, a counter and random bits.
//!
//! A node must never repeat an ID, although its clock may return the same millisecond many times,
//! or even move backwards. Each family of schemes has its own answer:
//!
//! - Counter schemes ignore the clock, and UUIDv4 relies on its random bits alone.
//! - UUIDv7 and ULID draw fresh random bits in each new millisecond. Until the clock advances, they
//!   keep the last timestamp and increment those bits.
//! - Snowflake, Discord and Instagram number the IDs within a millisecond, and wait for the next
//!   one when the numbers run out. If the clock moves backwards, a [`ClockRegressionPolicy`]
//!   decides.
//!
//! For example, a Snowflake node issues sequence number 0 at 100 ms and again at 107 ms, and then
//! its clock is set back to 100 ms. If it trusts the clock, it issues its first ID a second time.
//!
//! The crate's root defines *field*, *epoch* and *sequence*.

use super::layout::{FieldRole, IdComponents, low_bits, pack, width};
use super::scheme::IdScheme;
use shardlab_base::Rng;
use shardlab_base::hash::tagged;

/// The reaction of a Snowflake-style generator to a clock that is behind its last timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum ClockRegressionPolicy {
    /// Fail until the clock catches up.
    Refuse = 0,
    /// Wait until the clock catches up.
    Wait = 1,
    /// Use the clock anyway, risking duplicates.
    Trust = 2,
}

impl ClockRegressionPolicy {
    pub const ALL: [Self; 3] = [Self::Refuse, Self::Wait, Self::Trust];

    /// The scenario keyword.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Refuse => "refuse",
            Self::Wait => "wait",
            Self::Trust => "trust",
        }
    }

    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::Refuse => "reject requests until a regressed clock catches up",
            Self::Wait => "defer requests until a regressed clock catches up",
            Self::Trust => "use a regressed clock anyway, risking duplicate IDs",
        }
    }
}

/// The reason why a generator issued no ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GenerateError {
    /// The clock moved back by this many milliseconds.
    ClockRegression(u64),
    /// This millisecond's sequence numbers are used up. Retry at this time, in Unix milliseconds.
    WaitForSequence(u64),
    /// The clock moved back. Retry when it has reached this time, in Unix milliseconds.
    WaitForClock(u64),
    /// The counter, or this millisecond's random component, is exhausted.
    Exhausted,
    /// The time is out of range for the scheme.
    TimeOutOfRange,
    /// The node number is out of range for the scheme.
    NodeOutOfRange,
}

// Implements `Hash` with fixed variant tags, which keeps trace hashes stable.
tagged!(GenerateError {
    0 ClockRegression(millis),
    1 WaitForSequence(unix_millis),
    2 Exhausted,
    3 TimeOutOfRange,
    4 NodeOutOfRange,
    5 WaitForClock(unix_millis),
});

/// The state that one node needs to issue IDs of one scheme.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IdGenerator {
    scheme: IdScheme,
    /// The node or shard number; unused if the scheme has no field for it.
    node: u64,
    regression_policy: ClockRegressionPolicy,
    /// Timestamp of the last ID, in milliseconds since the scheme's epoch.
    last_time: Option<u64>,
    /// The sequence counter. Snowflake and Discord reset it every millisecond; Instagram does not.
    sequence: u64,
    /// `sequence` at the start of the millisecond, to detect wraparound.
    first_sequence: u64,
    /// Random component of the last UUIDv7 or ULID.
    random: u128,
}

impl IdGenerator {
    #[must_use]
    pub const fn new(
        scheme: IdScheme,
        node: u64,
        regression_policy: ClockRegressionPolicy,
    ) -> Self {
        Self {
            scheme,
            node,
            regression_policy,
            last_time: None,
            sequence: 0,
            first_sequence: 0,
            random: 0,
        }
    }

    /// Continues after `issued` IDs under the counter-based schemes: auto-increment and Pinterest's
    /// composite of shard, type and counter. Other schemes are unaffected.
    #[must_use]
    pub const fn with_issued(mut self, issued: u64) -> Self {
        if matches!(self.scheme, IdScheme::Increment | IdScheme::Composite) {
            self.sequence = issued;
        }
        self
    }

    /// A generator whose last ID was `id`, for predicting the ID that follows it. For Instagram,
    /// `id` must have been the first of its millisecond.
    #[must_use]
    pub fn resume_after(scheme: IdScheme, id: u128) -> Self {
        let parts = scheme.components(id);
        let mut generator = Self::new(scheme, parts.node, ClockRegressionPolicy::Refuse);
        generator.last_time = Some(parts.time);
        generator.sequence = parts.sequence;
        // Snowflake starts each millisecond at 0. Instagram continues its sequence.
        generator.first_sequence = if scheme == IdScheme::Instagram { parts.sequence } else { 0 };
        generator.random = parts.random;
        generator
    }

    #[must_use]
    pub const fn scheme(&self) -> IdScheme {
        self.scheme
    }

    /// `now_millis` is the local clock, in Unix milliseconds.
    pub fn generate(&mut self, now_millis: u64, rng: &mut Rng) -> Result<u128, GenerateError> {
        let fields = self.scheme.fields();
        let max_nodes = self.scheme.max_nodes();
        // Zero means that the scheme has no node field.
        if max_nodes > 0 && self.node >= max_nodes {
            return Err(GenerateError::NodeOutOfRange);
        }
        let mut parts = IdComponents { node: self.node, ..IdComponents::default() };
        match self.scheme {
            IdScheme::Increment | IdScheme::Composite => parts.sequence = self.next_count()?,
            IdScheme::Uuid4 => parts.random = random_u128(rng),
            IdScheme::Uuid7 | IdScheme::Ulid => {
                let time = self.since_epoch(now_millis)?;
                parts.random = self.next_random(time, rng)?;
                // The timestamp never decreases, even if the clock does.
                parts.time = self.last_time.map_or(time, |last| last.max(time));
                self.last_time = Some(parts.time);
            }
            IdScheme::Snowflake | IdScheme::Discord | IdScheme::Instagram => {
                parts.time = self.since_epoch(now_millis)?;
                parts.sequence = self.next_sequence(parts.time)?;
                self.last_time = Some(parts.time);
            }
        }
        Ok(pack(fields, parts))
    }

    /// The next value of a counter that never resets. Fails if it does not fit its field.
    fn next_count(&mut self) -> Result<u64, GenerateError> {
        let bits = width(self.scheme.fields(), |role| role == FieldRole::Sequence);
        let max_count = low_bits(u128::MAX, bits);
        if u128::from(self.sequence) >= max_count {
            return Err(GenerateError::Exhausted);
        }
        self.sequence += 1;
        Ok(self.sequence)
    }

    /// The random bits for an ID at `time`: fresh ones in a new millisecond, and otherwise the last
    /// ones plus 1, so that IDs keep ascending.
    fn next_random(&mut self, time: u64, rng: &mut Rng) -> Result<u128, GenerateError> {
        let bits = width(self.scheme.fields(), |role| role == FieldRole::Random);
        if self.last_time.is_none_or(|last| time > last) {
            self.random = low_bits(random_u128(rng), bits);
        } else if self.random == low_bits(u128::MAX, bits) {
            return Err(GenerateError::Exhausted);
        } else {
            self.random += 1;
        }
        Ok(self.random)
    }

    /// Converts Unix milliseconds to the scheme's timestamp. Fails if that does not fit its field.
    fn since_epoch(&self, now_millis: u64) -> Result<u64, GenerateError> {
        let bits = width(self.scheme.fields(), |role| matches!(role, FieldRole::Time { .. }));
        let time = now_millis
            .checked_sub(self.scheme.epoch().unwrap_or(0))
            .ok_or(GenerateError::TimeOutOfRange)?;
        let fits_field = time >> bits == 0;
        if fits_field { Ok(time) } else { Err(GenerateError::TimeOutOfRange) }
    }

    /// The sequence field for an ID at `time`, in milliseconds since the epoch. Fails if the clock
    /// has regressed (unless trusted), or if this millisecond has used every value of the field.
    fn next_sequence(&mut self, time: u64) -> Result<u64, GenerateError> {
        let bits = width(self.scheme.fields(), |role| role == FieldRole::Sequence);
        let epoch = self.scheme.epoch().unwrap_or(0);
        if let Some(last) = self.last_time
            && time < last
        {
            match self.regression_policy {
                ClockRegressionPolicy::Refuse => {
                    return Err(GenerateError::ClockRegression(last - time));
                }
                ClockRegressionPolicy::Wait => {
                    return Err(GenerateError::WaitForClock(epoch + last));
                }
                // The earlier millisecond is treated as a new one.
                ClockRegressionPolicy::Trust => {}
            }
        }
        let next = self.sequence.wrapping_add(1);
        if self.last_time == Some(time) {
            let ids_this_millisecond = next.wrapping_sub(self.first_sequence);
            if ids_this_millisecond >= 1 << bits {
                return Err(GenerateError::WaitForSequence(epoch + time + 1));
            }
            self.sequence = next;
        } else {
            // Instagram uses a database sequence, which never resets.
            self.sequence = if self.scheme == IdScheme::Instagram { next } else { 0 };
            self.first_sequence = self.sequence;
        }
        Ok(low_bits(u128::from(self.sequence), bits) as u64)
    }
}

fn random_u128(rng: &mut Rng) -> u128 {
    u128::from(rng.next_u64()) << 64 | u128::from(rng.next_u64())
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    const NOW: u64 = 1_700_000_000_000;

    fn rng() -> Rng {
        Rng::derive(1, 1)
    }

    #[test]
    fn snowflake_waits_after_4096_ids_per_millisecond() {
        let mut generator = IdGenerator::new(IdScheme::Snowflake, 5, ClockRegressionPolicy::Refuse);
        let mut rng = rng();
        let ids: Vec<u128> =
            (0..4_096).map_while(|_| generator.generate(NOW, &mut rng).ok()).collect();
        assert_eq!(ids.len(), 4_096);
        assert!(ids.windows(2).all(|pair| pair[1] == pair[0] + 1));
        assert_eq!(generator.generate(NOW, &mut rng), Err(GenerateError::WaitForSequence(NOW + 1)));
        let next = generator.generate(NOW + 1, &mut rng).unwrap();
        assert_eq!(IdScheme::Snowflake.components(next).sequence, 0);
        assert_eq!(IdScheme::Snowflake.node_id(next), Some(5));
        assert_eq!(IdScheme::Snowflake.timestamp(next), Some(NOW + 1));
    }

    #[test]
    fn instagram_waits_after_1024_distinct_ids_per_millisecond() {
        let mut generator =
            IdGenerator::new(IdScheme::Instagram, 1_341, ClockRegressionPolicy::Refuse);
        let mut rng = rng();
        generator.generate(NOW - 1, &mut rng).unwrap();
        let mut ids: Vec<u128> =
            (0..1_024).map_while(|_| generator.generate(NOW, &mut rng).ok()).collect();
        assert_eq!(generator.generate(NOW, &mut rng), Err(GenerateError::WaitForSequence(NOW + 1)));
        ids.sort_unstable();
        ids.dedup();
        assert_eq!(ids.len(), 1_024);
    }

    #[test]
    fn clock_regression_follows_policy() {
        // Returns the first ID and the result after the clock moves back by 7 ms.
        let generate = |regression_policy| {
            let mut generator = IdGenerator::new(IdScheme::Snowflake, 1, regression_policy);
            let mut rng = rng();
            let first = generator.generate(NOW, &mut rng);
            generator.generate(NOW + 7, &mut rng).unwrap();
            (first, generator.generate(NOW, &mut rng))
        };
        assert_eq!(
            generate(ClockRegressionPolicy::Refuse).1,
            Err(GenerateError::ClockRegression(7))
        );
        assert_eq!(
            generate(ClockRegressionPolicy::Wait).1,
            Err(GenerateError::WaitForClock(NOW + 7))
        );
        let (first, after_regression) = generate(ClockRegressionPolicy::Trust);
        assert_eq!(
            first, after_regression,
            "trusting a regressed clock should produce a duplicate"
        );
    }

    #[test]
    fn uuid7_and_ulid_are_monotonic_despite_clock_regression() {
        for scheme in [IdScheme::Uuid7, IdScheme::Ulid] {
            let mut generator = IdGenerator::new(scheme, 0, ClockRegressionPolicy::Refuse);
            let mut rng = rng();
            let mut last = 0;
            for now_millis in [NOW, NOW, NOW + 3, NOW - 900, NOW + 3, NOW + 4] {
                let id = generator.generate(now_millis, &mut rng).unwrap();
                assert!(id > last);
                last = id;
            }
            assert_eq!(scheme.timestamp(last), Some(NOW + 4));
        }
    }

    #[test]
    fn ulid_overflow_is_an_error() {
        let mut generator = IdGenerator::new(IdScheme::Ulid, 0, ClockRegressionPolicy::Refuse);
        generator.last_time = Some(NOW);
        // One below the maximum of a ULID's 80 random bits.
        generator.random = (1 << 80) - 2;
        let mut rng = rng();
        let last = generator.generate(NOW, &mut rng).unwrap();
        // The random bits are the lowest ones, and are now all set.
        assert_eq!(last as u16, u16::MAX);
        assert_eq!(generator.generate(NOW, &mut rng), Err(GenerateError::Exhausted));
        assert!(generator.generate(NOW + 1, &mut rng).is_ok());
    }

    #[test]
    fn out_of_range_components_are_errors() {
        let mut rng = rng();
        let mut generate = |scheme, node, now_millis| {
            IdGenerator::new(scheme, node, ClockRegressionPolicy::Trust)
                .generate(now_millis, &mut rng)
        };
        for scheme in [
            IdScheme::Snowflake,
            IdScheme::Discord,
            IdScheme::Instagram,
            IdScheme::Ulid,
            IdScheme::Uuid7,
        ] {
            assert_eq!(generate(scheme, 0, u64::MAX), Err(GenerateError::TimeOutOfRange));
        }
        assert_eq!(generate(IdScheme::Snowflake, 0, 0), Err(GenerateError::TimeOutOfRange));
        assert_eq!(generate(IdScheme::Snowflake, 1_024, NOW), Err(GenerateError::NodeOutOfRange));
        assert_eq!(generate(IdScheme::Composite, 65_536, NOW), Err(GenerateError::NodeOutOfRange));
        for scheme in [IdScheme::Increment, IdScheme::Uuid4, IdScheme::Composite] {
            assert!(generate(scheme, 9, u64::MAX).is_ok());
        }
        let mut generator = IdGenerator::new(IdScheme::Composite, 0, ClockRegressionPolicy::Trust);
        // The composite scheme's counter has 36 bits.
        generator.sequence = (1 << 36) - 1;
        assert_eq!(generator.generate(0, &mut rng), Err(GenerateError::Exhausted));
        let mut generator = IdGenerator::new(IdScheme::Increment, 0, ClockRegressionPolicy::Trust);
        generator.sequence = u64::MAX;
        assert_eq!(generator.generate(0, &mut rng), Err(GenerateError::Exhausted));
    }
}
