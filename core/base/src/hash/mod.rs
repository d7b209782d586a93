//! Hashing: where a key lies, and the one number that tells two runs apart.
//!
//! One published hash a file, thin over a well-kept crate where there is one. None of them keeps a
//! secret here; what counts is that every bit is the one that the products compute.

mod crc;
mod family;
mod fnv;
mod fold;
mod md5;
pub mod merkle;
mod murmur3;
mod siphash;
mod xxhash;

pub use crc::crc16;
pub use family::Family;
pub use fnv::{fnv1a_32, fnv1a_64};
pub use fold::{Digest, Fold, Published};
pub use md5::{md5, random_token};
pub use murmur3::{Tail, cassandra_token, murmur3};
pub use siphash::{sip13, sip24};
pub use xxhash::{xxh3, xxh3_128, xxh64};

/// Spreads 64 bits over 64 bits, one to one (the finalizer of SplitMix64).
#[must_use]
#[inline]
pub const fn mix(bits: u64) -> u64 {
    let bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

/// Where a text lies among 2^64 places (XXH3).
#[must_use]
pub fn position(text: &str) -> u64 {
    twox_hash::XxHash3_64::oneshot(text.as_bytes())
}

/// The digest of an enum with fields: each variant counts by a tag of its own, so that variants can be
/// moved and added without changing the hash of a run that never has them. (`#[repr(u8)]` would give
/// them numbers too, and lay their fields out in the order of the text.)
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
