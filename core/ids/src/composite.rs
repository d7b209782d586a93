//! Pinterest's composite IDs, which consist of a shard, an object type and a counter.
//!
//! Each shard numbers its own rows, and the shard's number makes the ID globally unique. The ID
//! also says where its row is stored, so a lookup needs no directory, but a row can never change
//! its shard. For example, 241294492511762325 is object 7075733 of type 1 on shard 3429.

use super::layout::{BitField, FieldRole};

/// The layout, most significant field first.
pub const FIELDS: &[BitField] = &[
    BitField::new("reserved", 2, FieldRole::Fixed(0)),
    BitField::new("shard", 16, FieldRole::Node),
    BitField::new("type", 10, FieldRole::TypeTag),
    BitField::new("local id", 36, FieldRole::Sequence),
];

#[cfg(test)]
mod tests {
    use super::super::layout::{pack, unpack};
    use super::*;

    #[test]
    fn decodes_published_example() {
        let parts = unpack(FIELDS, 241_294_492_511_762_325);
        assert_eq!((parts.node, parts.type_tag, parts.sequence), (3_429, 1, 7_075_733));
        assert_eq!(pack(FIELDS, parts), 241_294_492_511_762_325);
    }
}
