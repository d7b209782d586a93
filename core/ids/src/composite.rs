//! Pinterest's shard-prefixed IDs. The ID locates its row, and each shard has its own counter.

use super::layout::{BitField, FieldRole};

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
