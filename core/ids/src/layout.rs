//! Packs and unpacks the bit fields of an ID.
//!
//! All schemes are built from the same few ingredients, so a layout is just a list of fields, each
//! with a width and a *role*. Generators and decoders work with one value per role, the
//! *components*, and need not know where the bits go.
//!
//! A role may have several fields, which share its value from the most significant bits down. For
//! example, Snowflake has two 5-bit node fields, so node 34 (`0b00001_00010`) becomes datacenter 1
//! and worker 2.

/// The kind of value that a field holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldRole {
    /// Always has this value, like a sign bit or a UUID version.
    Fixed(u64),
    /// Milliseconds since `epoch`, which is in Unix milliseconds.
    Time { epoch: u64 },
    /// Node, machine or shard number.
    Node,
    /// The type of the identified entity.
    TypeTag,
    /// A counter that the generator increments.
    Sequence,
    /// Bits drawn from the RNG, which make collisions unlikely without coordination.
    Random,
}

/// A run of adjacent bits in an ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BitField {
    /// The name used in the scheme's specification.
    pub name: &'static str,
    pub bits: u32,
    pub role: FieldRole,
}

impl BitField {
    #[must_use]
    pub const fn new(name: &'static str, bits: u32, role: FieldRole) -> Self {
        Self { name, bits, role }
    }
}

/// One value per role. A role with several fields is split across them, most significant bits
/// first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IdComponents {
    /// Milliseconds since the layout's epoch.
    pub time: u64,
    pub node: u64,
    pub type_tag: u64,
    pub sequence: u64,
    pub random: u128,
}

/// The least significant `bits` bits of `number`.
#[must_use]
pub const fn low_bits(number: u128, bits: u32) -> u128 {
    if bits >= 128 { number } else { number & ((1 << bits) - 1) }
}

/// Total bits of the fields whose role matches.
#[must_use]
pub fn width(fields: &[BitField], predicate: impl Fn(FieldRole) -> bool) -> u32 {
    fields.iter().filter(|field| predicate(field.role)).map(|field| field.bits).sum()
}

/// Builds an ID, truncating components to their field widths.
#[must_use]
pub fn pack(fields: &[BitField], mut components: IdComponents) -> u128 {
    let (mut id, mut shift) = (0, 0);
    // Starting at the least significant field, each one consumes the low bits of its component.
    for field in fields.iter().rev() {
        let take_bits = |component: &mut u64| {
            let value = low_bits(u128::from(*component), field.bits);
            *component = component.checked_shr(field.bits).unwrap_or(0);
            value
        };
        let value = match field.role {
            FieldRole::Fixed(constant) => low_bits(u128::from(constant), field.bits),
            FieldRole::Time { .. } => take_bits(&mut components.time),
            FieldRole::Node => take_bits(&mut components.node),
            FieldRole::TypeTag => take_bits(&mut components.type_tag),
            FieldRole::Sequence => take_bits(&mut components.sequence),
            FieldRole::Random => {
                let value = low_bits(components.random, field.bits);
                components.random = components.random.checked_shr(field.bits).unwrap_or(0);
                value
            }
        };
        id |= value << shift;
        shift += field.bits;
    }
    id
}

/// A field of a layout, and the bits that one ID has in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FieldValue {
    pub field: BitField,
    pub value: u128,
}

/// Each field with its value, most significant first.
pub fn field_values(fields: &[BitField], id: u128) -> impl Iterator<Item = FieldValue> {
    let mut remaining = fields.iter().map(|field| field.bits).sum::<u32>();
    fields.iter().map(move |field| {
        remaining -= field.bits;
        FieldValue { field: *field, value: low_bits(id >> remaining, field.bits) }
    })
}

/// The inverse of [`pack`]. Fixed fields are not checked.
#[must_use]
pub fn unpack(fields: &[BitField], id: u128) -> IdComponents {
    let mut components = IdComponents::default();
    for FieldValue { field, value } in field_values(fields, id) {
        let append_bits = |number: &mut u64| {
            *number = number.checked_shl(field.bits).unwrap_or(0) | value as u64;
        };
        match field.role {
            FieldRole::Fixed(_) => {}
            FieldRole::Time { .. } => append_bits(&mut components.time),
            FieldRole::Node => append_bits(&mut components.node),
            FieldRole::TypeTag => append_bits(&mut components.type_tag),
            FieldRole::Sequence => append_bits(&mut components.sequence),
            FieldRole::Random => {
                components.random = components.random.checked_shl(field.bits).unwrap_or(0) | value;
            }
        }
    }
    components
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn split_component_round_trips() {
        let fields = [
            BitField::new("time", 8, FieldRole::Time { epoch: 0 }),
            BitField::new("high", 4, FieldRole::Random),
            BitField::new("variant", 2, FieldRole::Fixed(2)),
            BitField::new("low", 6, FieldRole::Random),
        ];
        let components =
            IdComponents { time: 0x12, random: 0b10_1100_0111, ..IdComponents::default() };
        let id = pack(&fields, components);
        assert_eq!(id, 0b0001_0010_1011_1000_0111);
        assert_eq!(unpack(&fields, id), components);
        assert_eq!(width(&fields, |role| role == FieldRole::Random), 10);
    }

    #[test]
    fn full_width_fields_do_not_overflow() {
        let fields = [BitField::new("count", 64, FieldRole::Sequence)];
        let components =
            IdComponents { sequence: u64::MAX, random: u128::MAX, ..IdComponents::default() };
        assert_eq!(unpack(&fields, pack(&fields, components)).sequence, u64::MAX);
        let fields = [BitField::new("random", 128, FieldRole::Random)];
        assert_eq!(pack(&fields, components), u128::MAX);
        assert_eq!(unpack(&fields, u128::MAX).random, u128::MAX);
    }
}
