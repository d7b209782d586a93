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
pub use murmur3::{Murmur3Hash, TailMode, cassandra_token, murmur3};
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

/// The position of a key on a consistent-hashing ring, which is its 64-bit XXH3 hash.
#[must_use]
pub fn ring_position(text: &str) -> u64 {
    twox_hash::XxHash3_64::oneshot(text.as_bytes())
}

/// Implements `Hash` for an enum with explicit variant tags, so that adding or reordering variants
/// preserves trace hashes. Explicit discriminants would need `#[repr(u8)]`, which disables field
/// reordering.
///
/// Each variant is listed with its tag and all its fields, which are hashed in that order:
///
/// ```text
/// tagged!(Shape { 0 Empty, 1 Circle(radius), 2 Rectangle { width, height } });
/// ```
#[macro_export]
macro_rules! tagged {
    ($Enum:ty $(where $Param:ident: $Bound:ident)? {
        $(
            $tag:literal $Variant:ident
            $({ $($field:ident),* $(,)? })?
            $(($($item:ident),* $(,)?))?
        ),* $(,)?
    }) => {
        impl $(<$Param: $Bound>)? core::hash::Hash for $Enum {
            fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
                match self {
                    $(Self::$Variant $({ $($field),* })? $(($($item),*))? => {
                        state.write_u8($tag);
                        $($(core::hash::Hash::hash($field, state);)*)?
                        $($(core::hash::Hash::hash($item, state);)*)?
                    })*
                }
            }
        }
    };
}

pub use tagged;
