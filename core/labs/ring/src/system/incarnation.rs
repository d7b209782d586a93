//! Incarnation numbers, which identify one boot of a storage node.
//!
//! The controller must tell a restart from a delayed message of an earlier boot, so the numbers are
//! ordered. As with Cassandra's gossip generations, the high bits are the time of the boot, here on
//! the monotonic clock. The low bits are random, to distinguish boots within one microsecond.
//!
//! For example, a heartbeat acknowledgement from a boot at 0 s may arrive after the `Hello` of a
//! boot at 2 s. Its number is lower, so the controller ignores it instead of taking the node out of
//! service a second time.

use shardlab_base::{Rng, Time};

const RANDOM_BITS: u32 = 16;

/// A new incarnation number. It is never 0, which stands for an initial member's first boot.
pub(crate) fn generate(booted_at: Time, rng: &mut Rng) -> u64 {
    ((booted_at.0 + 1) << RANDOM_BITS) | (rng.next_u64() >> (u64::BITS - RANDOM_BITS))
}

/// Whether `incarnation` is known to have ended before `other` began.
pub(crate) fn precedes(incarnation: u64, other: u64) -> bool {
    incarnation >> RANDOM_BITS < other >> RANDOM_BITS
}
