//! One short number for a key's hash, which serves every picture.
//!
//! A real hash has up to 20 digits. Modulo hashing uses its remainder and a ring uses its size, so a
//! *short hash* must preserve both, or a key would seem to have two unrelated hashes. We scale the
//! hash to four digits, and take the nearest number that has the same remainders.
//!
//! For example, a hash at 27.85% of the ring scales to 2785. If dividing it by 60 leaves 4, its
//! short hash is 2764, which also leaves 4 and is less than a degree away on the ring.

/// Short hashes are below this number, which stands for a full turn of the ring.
pub(super) const RANGE: u64 = 10_000;
/// The least common multiples of 1 to 6 and of 1 to 8. Numbers that differ by the first have the
/// same remainders for up to six nodes, so a key keeps its short hash when such a cluster grows.
const PERIODS: [u64; 2] = [60, 840];

/// The short hash for a cluster of `modulus` nodes. If none preserves the remainder, the result is
/// the end of the real hash, with an ellipsis that marks the cut.
pub(super) fn for_modulus(hash: u64, modulus: u64) -> String {
    let Some(period) = PERIODS.into_iter().find(|period| period.is_multiple_of(modulus)) else {
        return format!("…{:03}", hash % 1_000);
    };
    let scaled = hash / (u64::MAX / RANGE);
    let same_remainders = (hash % period..RANGE).step_by(period as usize);
    same_remainders.min_by_key(|short| short.abs_diff(scaled)).unwrap_or(scaled).to_string()
}

/// The short hash on a ring, which is the one that a small cluster under modulo hashing shows.
pub(super) fn on_ring(hash: u64) -> String {
    for_modulus(hash, 1)
}
