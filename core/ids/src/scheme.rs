//! The supported ID schemes.
//!
//! An [`IdScheme`] selects a bit layout, and derives from it everything else that the generator,
//! the decoder and the lab need to know, such as how many nodes fit. The crate's root defines
//! *layout* and *epoch*.

use super::layout::{BitField, FieldRole, IdComponents, unpack, width};
use super::{composite, increment, instagram, snowflake, ulid, uuid};
use alloc::string::{String, ToString};

/// A format of unique IDs. The discriminants are part of trace hashes and must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum IdScheme {
    /// A per-shard counter.
    Increment = 0,
    /// Random UUID.
    Uuid4 = 1,
    /// Time-ordered UUID.
    Uuid7 = 2,
    /// A timestamp and random bits, written in Base32.
    Ulid = 3,
    /// Twitter's Snowflake.
    Snowflake = 4,
    /// Discord's Snowflake.
    Discord = 5,
    /// Instagram's timestamp, shard and sequence.
    Instagram = 6,
    /// Pinterest's shard, type and counter.
    Composite = 7,
}

impl IdScheme {
    pub const ALL: [Self; 8] = [
        Self::Increment,
        Self::Uuid4,
        Self::Uuid7,
        Self::Ulid,
        Self::Snowflake,
        Self::Discord,
        Self::Instagram,
        Self::Composite,
    ];

    /// The scenario keyword.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Increment => "auto-increment",
            Self::Uuid4 => "uuidv4",
            Self::Uuid7 => "uuidv7",
            Self::Ulid => "ulid",
            Self::Snowflake => "snowflake",
            Self::Discord => "discord",
            Self::Instagram => "instagram",
            Self::Composite => "composite",
        }
    }

    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::Increment => "an independent counter on each shard",
            Self::Uuid4 => "122 random bits",
            Self::Uuid7 => "48-bit timestamp, 74 random bits",
            Self::Ulid => "48-bit timestamp, 80 random bits, as 26 Base32 characters",
            Self::Snowflake => "41-bit timestamp, 10-bit machine ID, 12-bit sequence",
            Self::Discord => "42-bit timestamp, 10-bit machine ID, 12-bit sequence",
            Self::Instagram => "41-bit timestamp, 13-bit shard ID, 10-bit sequence",
            Self::Composite => "16-bit shard ID, 10-bit type, 36-bit counter",
        }
    }

    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|scheme| scheme.name() == name)
    }

    /// The bit layout, most significant field first.
    #[must_use]
    pub const fn fields(self) -> &'static [BitField] {
        match self {
            Self::Increment => increment::FIELDS,
            Self::Uuid4 => uuid::V4_FIELDS,
            Self::Uuid7 => uuid::V7_FIELDS,
            Self::Ulid => ulid::FIELDS,
            Self::Snowflake => snowflake::TWITTER,
            Self::Discord => snowflake::DISCORD,
            Self::Instagram => instagram::FIELDS,
            Self::Composite => composite::FIELDS,
        }
    }

    /// The width of an ID: 64 or 128.
    #[must_use]
    pub fn bits(self) -> u32 {
        let every_role = |_| true;
        width(self.fields(), every_role)
    }

    /// The number of distinct node or shard numbers; 0 if the layout has no field for them.
    #[must_use]
    pub fn max_nodes(self) -> u64 {
        match width(self.fields(), |role| role == FieldRole::Node) {
            0 => 0,
            bits => 1 << bits,
        }
    }

    /// In Unix milliseconds; `None` if the layout has no timestamp.
    #[must_use]
    pub fn epoch(self) -> Option<u64> {
        self.fields().iter().find_map(|field| match field.role {
            FieldRole::Time { epoch } => Some(epoch),
            _ => None,
        })
    }

    /// The embedded creation time, in Unix milliseconds.
    #[must_use]
    pub fn timestamp(self, id: u128) -> Option<u64> {
        Some(self.epoch()?.saturating_add(self.components(id).time))
    }

    /// The embedded node or shard number.
    #[must_use]
    pub fn node_id(self, id: u128) -> Option<u64> {
        (self.max_nodes() > 0).then(|| self.components(id).node)
    }

    #[must_use]
    pub fn components(self, id: u128) -> IdComponents {
        unpack(self.fields(), id)
    }

    /// The canonical text form.
    #[must_use]
    pub fn format(self, id: u128) -> String {
        match self {
            Self::Uuid4 | Self::Uuid7 => uuid::encode(id),
            Self::Ulid => ulid::encode(id),
            Self::Increment
            | Self::Snowflake
            | Self::Discord
            | Self::Instagram
            | Self::Composite => (id as u64).to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scheme_names_widths_and_node_limits() {
        for scheme in IdScheme::ALL {
            assert_eq!(IdScheme::from_name(scheme.name()), Some(scheme));
            let is_128_bit = matches!(scheme, IdScheme::Uuid4 | IdScheme::Uuid7 | IdScheme::Ulid);
            assert_eq!(scheme.bits(), if is_128_bit { 128 } else { 64 });
        }
        assert_eq!(IdScheme::from_name("guid"), None);
        assert_eq!(IdScheme::Snowflake.max_nodes(), 1_024);
        assert_eq!(IdScheme::Instagram.max_nodes(), 8_192);
        assert_eq!(IdScheme::Composite.max_nodes(), 65_536);
        assert_eq!(IdScheme::Ulid.max_nodes(), 0);
    }
}
