//! Property tests: IDs are unique and decodable, and malformed input is rejected.
//!
//! An ID's text does not identify its scheme, so `decode` returns one *candidate* per valid
//! interpretation. Clocks are in Unix milliseconds, and `node` is the generator's worker ID.

use std::collections::BTreeSet;

use proptest::prelude::*;
use shardlab_base::Rng;
use shardlab_ids::layout::{pack, unpack};
use shardlab_ids::{
    ClockRegressionPolicy, GenerateError, IdComponents, IdGenerator, IdScheme, LeafInsert,
    LeafPages, decode,
};
use shardlab_test_scale as scale;

fn scheme() -> impl Strategy<Value = IdScheme> {
    prop::sample::select(IdScheme::ALL.to_vec())
}

/// Clock steps in milliseconds: mostly forward, sometimes zero, backward or extreme.
fn clock_steps() -> impl Strategy<Value = Vec<i64>> {
    let step = prop_oneof![
        // Each arm is `relative weight => step`.
        6 => 0..3_i64,
        2 => 1..2_000_i64,
        2 => -2_000..0_i64,
        1 => any::<i64>(),
    ];
    prop::collection::vec(step, 1..200)
}

proptest! {
    // 64 cases in a quick test run, 400 in a full one.
    #![proptest_config(ProptestConfig::with_cases(scale::count(64, 400) as u32))]

    #[test]
    fn ids_are_unique_under_clock_jumps(
        scheme in scheme(), node in any::<u64>(), steps in clock_steps(), wait in any::<bool>(), seed in any::<u64>(),
    ) {
        let policy = if wait { ClockRegressionPolicy::Wait } else { ClockRegressionPolicy::Refuse };
        let mut generator = IdGenerator::new(scheme, node, policy);
        let mut rng = Rng::derive(seed, 1);
        let (mut seen, mut now) = (BTreeSet::new(), 1_700_000_000_000_u64);
        for step in steps {
            now = now.saturating_add_signed(step);
            match generator.generate(now, &mut rng) {
                Ok(id) => {
                    prop_assert!(seen.insert(id), "duplicate ID {}", scheme.format(id));
                    prop_assert!(scheme.node_id(id).is_none_or(|node_id| node_id == node));
                    let candidates = decode(&scheme.format(id)).map_err(|error| TestCaseError::fail(error.message()))?;
                    prop_assert!(candidates.iter().any(|candidate| candidate.scheme == Some(scheme) && candidate.id == id));
                    for candidate in candidates {
                        let bits: u32 = candidate.fields.iter().map(|part| part.bits).sum();
                        prop_assert_eq!(bits, candidate.bits);
                    }
                }
                Err(GenerateError::WaitForSequence(until)) => prop_assert_eq!(until, now + 1),
                Err(GenerateError::WaitForClock(until)) => prop_assert!(until > now, "retry time should be in the future"),
                Err(GenerateError::NodeOutOfRange) => prop_assert!(node >= scheme.max_nodes()),
                Err(GenerateError::ClockRegression(_) | GenerateError::Exhausted | GenerateError::TimeOutOfRange) => {}
            }
        }
    }

    #[test]
    fn distinct_worker_ids_never_collide(nodes in 2..20_u64, steps in clock_steps()) {
        for scheme in [IdScheme::Snowflake, IdScheme::Discord, IdScheme::Instagram, IdScheme::Composite] {
            let (mut seen, mut rng) = (BTreeSet::new(), Rng::derive(1, 1));
            for node in 0..nodes {
                let mut generator = IdGenerator::new(scheme, node, ClockRegressionPolicy::Refuse);
                let mut now = 1_700_000_000_000_u64;
                for step in &steps {
                    now = now.saturating_add_signed(*step);
                    if let Ok(id) = generator.generate(now, &mut rng) {
                        prop_assert!(seen.insert(id));
                    }
                }
            }
        }
    }

    #[test]
    fn ids_increase_with_a_monotonic_clock(steps in prop::collection::vec(0..3_u64, 1..300)) {
        for scheme in [IdScheme::Increment, IdScheme::Uuid7, IdScheme::Ulid, IdScheme::Snowflake, IdScheme::Composite] {
            let node = 3;
            let mut generator = IdGenerator::new(scheme, node, ClockRegressionPolicy::Refuse);
            let (mut rng, mut now, mut last) = (Rng::derive(2, 2), 1_700_000_000_000, 0);
            for step in &steps {
                now += step;
                if let Ok(id) = generator.generate(now, &mut rng) {
                    prop_assert!(id > last);
                    last = id;
                }
            }
        }
    }

    #[test]
    fn pack_unpack_round_trips(
        scheme in scheme(), time in any::<u64>(), node in any::<u64>(), sequence in any::<u64>(), random in any::<u128>(),
    ) {
        let id = pack(scheme.fields(), IdComponents { time, node, type_tag: 0, sequence, random });
        prop_assert_eq!(pack(scheme.fields(), unpack(scheme.fields(), id)), id);
    }

    #[test]
    fn decoding_arbitrary_text_never_panics(text in "\\PC{0,60}", digits in "[0-9]{0,45}", hex in "[0-9a-fA-F{}-]{30,46}") {
        for text in [text, digits, hex] {
            match decode(&text) {
                Ok(candidates) => prop_assert!(!candidates.is_empty()),
                Err(error) => prop_assert!(error.message().starts_with("expected ")),
            }
        }
    }

    #[test]
    fn every_u64_decodes(number in any::<u64>()) {
        let candidates = decode(&number.to_string()).map_err(|error| TestCaseError::fail(error.message()))?;
        prop_assert!(candidates.iter().any(|candidate| candidate.scheme == Some(IdScheme::Increment)));
        prop_assert!(candidates.iter().all(|candidate| candidate.id == u128::from(number)));
    }

    /// `LeafPages` models the leaf level of a B-tree index on the IDs.
    #[test]
    fn leaves_hold_every_key_once(capacity in 0..12_usize, keys in prop::collection::vec(0..500_u128, 0..600)) {
        let (mut leaves, mut expected) = (LeafPages::new(capacity), BTreeSet::new());
        for key in keys {
            prop_assert_eq!(leaves.insert(key) != LeafInsert::Duplicate, expected.insert(key));
        }
        prop_assert_eq!(leaves.len(), expected.len() as u64);
        prop_assert_eq!(leaves.leaf_sizes().sum::<usize>(), expected.len());
        // A capacity below 2 is raised to 2, so that a leaf can split.
        prop_assert!(leaves.leaf_sizes().all(|size| size <= capacity.max(2)));
        // The fill factor and the share of inserts into the last leaf are in parts per million.
        prop_assert!(leaves.fill_ppm() <= 1_000_000 && leaves.rightmost_insert_ppm() <= 1_000_000);
        prop_assert_eq!(leaves.leaf_count(), leaves.splits() + 1);
    }
}

#[test]
fn rejects_megabyte_input() {
    for text in ["9", "Z", "é", "{", "\u{0}", "-"] {
        assert!(decode(&text.repeat(1_000_000)).is_err());
    }
}
