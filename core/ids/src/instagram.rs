//! Instagram's IDs: a timestamp, a logical shard and a per-shard sequence in 64 bits.
//!
//! Each shard generates its own IDs inside the database, so no separate ID service is needed. The
//! shard number keeps the IDs of different shards apart, and tells a reader where the row is. The
//! last field is the shard's counter modulo 1,024, which separates the IDs of one millisecond. For
//! example, with 2,000 shards, user 31,341 is on shard 1,341. If that shard's counter is at 5,001,
//! the ID is `time << 23 | 1341 << 10 | 905`.
//!
//! Instagram's published `next_id` function would repeat an ID after 1,024 of them in one
//! millisecond. Our `IdGenerator` instead makes the 1,025th wait for the next millisecond.

use super::layout::{BitField, FieldRole};

/// 2011-08-24T21:07:01.721Z in Unix milliseconds, as in the published code.
pub const EPOCH: u64 = 1_314_220_021_721;

/// Each field's name, width in bits and role, most significant first.
pub const FIELDS: &[BitField] = &[
    BitField::new("time", 41, FieldRole::Time { epoch: EPOCH }),
    BitField::new("shard", 13, FieldRole::Node),
    BitField::new("sequence", 10, FieldRole::Sequence),
];

#[cfg(test)]
mod tests {
    use super::super::layout::{IdComponents, pack};
    use super::*;

    #[test]
    fn encodes_published_example() {
        let (user, shards, sequence_value) = (31_341, 2_000, 5_001);
        let parts = IdComponents {
            time: 1_387_263_000, // Milliseconds since `EPOCH`.
            node: user % shards,
            sequence: sequence_value % 1_024,
            ..IdComponents::default()
        };
        assert_eq!((parts.node, parts.sequence), (1_341, 905));
        assert_eq!(pack(FIELDS, parts), 11_637_205_501_278_089);
    }
}
