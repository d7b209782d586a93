//! Instagram's IDs: timestamp, logical shard and per-shard sequence.
//!
//! Instagram's published `next_id` function wraps the sequence modulo 1,024 regardless of the
//! clock. Our `IdGenerator` instead makes the 1,025th ID in a millisecond wait for the next one.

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
