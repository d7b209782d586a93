//! Hash functions for key placement and trace digests.
//!
//! The standard algorithms must match real databases bit for bit. None is for security.

mod crc;
mod fnv;
mod function;
mod md5;
pub mod merkle;
mod murmur3;
mod siphash;
mod stable;
mod xxhash;

pub use crc::crc16;
pub use fnv::{fnv1a_32, fnv1a_64};
pub use function::HashFunction;
pub use md5::{md5, random_partitioner_token};
pub use murmur3::{TailMode, cassandra_token, murmur3};
pub use siphash::{sip13, sip24};
pub use stable::{Digest, Prehashed, StableHasher};
pub use xxhash::{xxh3, xxh3_128, xxh64};

/// The SplitMix64 finalizer, a bijection on `u64`.
#[must_use]
#[inline]
pub const fn mix(bits: u64) -> u64 {
    let bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

/// Position of a key on the 64-bit hash ring (XXH3).
#[must_use]
pub fn ring_position(text: &str) -> u64 {
    twox_hash::XxHash3_64::oneshot(text.as_bytes())
}

/// Implements `Hash` for an enum with explicit variant tags, so that adding or reordering variants
/// preserves trace hashes. Explicit discriminants would need `#[repr(u8)]`, which disables field
/// reordering.
#[macro_export]
macro_rules! tagged {
    ($T:ty $(where $P:ident: $Bound:ident)? {
        $($tag:literal $V:ident $({ $($f:ident),* $(,)? })? $(($($b:ident),* $(,)?))?),* $(,)?
    }) => {
        impl $(<$P: $Bound>)? core::hash::Hash for $T {
            fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
                match self {
                    $(Self::$V $({ $($f),* })? $(($($b),*))? => {
                        state.write_u8($tag);
                        $($(core::hash::Hash::hash($f, state);)*)?
                        $($(core::hash::Hash::hash($b, state);)*)?
                    })*
                }
            }
        }
    };
}

pub use tagged;
