//! Snowflake IDs: a timestamp, a machine number and a sequence in 64 bits.
//!
//! Machines generate IDs without talking to each other. The machine number keeps their IDs apart,
//! and the sequence those of one machine within a millisecond, of which there can be 4,096. The
//! timestamp comes first, so IDs sort by time across machines. For example, the fourth ID of
//! machine 34 in the millisecond 1000 after the epoch is `1000 << 22 | 34 << 12 | 3`.
//!
//! A generator can produce duplicates if its clock moves backwards. Epochs are in Unix
//! milliseconds.

use super::layout::{BitField, FieldRole};

/// 2010-11-04T01:42:54.657Z.
pub const TWITTER_EPOCH: u64 = 1_288_834_974_657;
/// 2015-01-01T00:00:00Z.
pub const DISCORD_EPOCH: u64 = 1_420_070_400_000;

/// Twitter's layout, most significant field first. The two node fields together are the machine
/// number.
pub const TWITTER: &[BitField] = &[
    BitField::new("sign", 1, FieldRole::Fixed(0)),
    BitField::new("time", 41, FieldRole::Time { epoch: TWITTER_EPOCH }),
    BitField::new("datacenter", 5, FieldRole::Node),
    BitField::new("worker", 5, FieldRole::Node),
    BitField::new("sequence", 12, FieldRole::Sequence),
];

/// Discord's layout, which also uses the sign bit for the timestamp.
pub const DISCORD: &[BitField] = &[
    BitField::new("time", 42, FieldRole::Time { epoch: DISCORD_EPOCH }),
    BitField::new("worker", 5, FieldRole::Node),
    BitField::new("process", 5, FieldRole::Node),
    BitField::new("increment", 12, FieldRole::Sequence),
];

#[cfg(test)]
mod tests {
    use super::super::layout::{IdComponents, pack, unpack};
    use super::*;

    #[test]
    fn decodes_published_ids() {
        let tweet = unpack(TWITTER, 1_541_815_603_606_036_480);
        assert_eq!(tweet.time + TWITTER_EPOCH, 1_656_432_460_105);
        assert_eq!((tweet.node, tweet.sequence), (378, 0));
        let message = unpack(DISCORD, 175_928_847_299_117_063);
        assert_eq!(message.time + DISCORD_EPOCH, 1_462_015_105_796);
        assert_eq!((message.node, message.sequence), (32, 7));
    }

    #[test]
    fn packs_id_one_second_after_epoch() {
        // `node` concatenates the two 5-bit node fields: datacenter 1 and worker 2.
        let parts =
            IdComponents { time: 1_000, node: 32 + 2, sequence: 3, ..IdComponents::default() };
        assert_eq!(pack(TWITTER, parts), 4_194_443_267);
        assert_eq!(pack(TWITTER, IdComponents::default()), 0);
    }
}
