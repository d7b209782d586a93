//! The latest ID as a strip of bits, with the field to which each belongs.
//!
//! The other diagrams show an ID as separate fields, whereas a database shows one long text. This
//! diagram connects the two. It also accounts for the constant bits that the others leave out.

use leptos::prelude::*;
use shardlab_ids::{FieldRole, IdScheme};

use super::issuer_color;
use crate::{Model, wording};

/// The time of a version 7 UUID fills the first two groups of its text.
const UUID_TIME_CHARS: usize = 13;
const FIXED: &str = "fixed";

/// One bit of an ID, and the name of its part.
#[derive(Debug, PartialEq)]
struct Bit {
    part: &'static str,
    is_set: bool,
}

/// All bits of `id`, most significant first.
fn split(scheme: IdScheme, id: u128) -> Vec<Bit> {
    let parts = scheme.fields().iter().flat_map(|field| {
        let part = match field.role {
            FieldRole::Time { .. } => "time",
            FieldRole::Node => "machine",
            FieldRole::Sequence => "sequence",
            FieldRole::Random => "random",
            FieldRole::Fixed(_) | FieldRole::TypeTag => FIXED,
        };
        std::iter::repeat_n(part, field.bits as usize)
    });
    let positions = (0..scheme.bits()).rev();
    parts.zip(positions).map(|(part, shift)| Bit { part, is_set: (id >> shift) & 1 == 1 }).collect()
}

/// The parts above the bits, and the ID's text below them; `None` before the first ID.
pub(super) fn latest_id(model: &Model) -> Option<AnyView> {
    let id = model.ids.recent.last()?;
    let value = u128::from_be_bytes(id.bytes);
    let bits = split(model.scheme, value);
    let cards = wording::id_parts(model.scheme, value).into_iter().map(|part| {
        let unit = if part.name == "time" { " s" } else { "" };
        let (name, value) = (part.name, format!("{}{unit}", part.value));
        let (width, size) = (part.bits.to_string(), format!("{} bits", part.bits));
        view! {
            <div data-part=name style=("--bits", width)>
                <span>{name}</span><code>{value}</code><span>{size}</span>
            </div>
        }
    });
    let cells = bits.iter().map(|bit| {
        let Bit { part, is_set } = *bit;
        let digit = if is_set { "1" } else { "0" };
        view! { <i data-part=part class:set=is_set>{digit}</i> }
    });
    let fixed_count = bits.iter().filter(|bit| bit.part == FIXED).count();
    let summary =
        format!("{} bits in all, with {fixed_count} fixed (gray), written as", bits.len());
    let time_chars = if model.scheme == IdScheme::Uuid7 { UUID_TIME_CHARS } else { 0 };
    let (time, rest) = id.text.split_at_checked(time_chars)?;
    let diagram = view! {
        <div class="id-bits" style=("--hue", issuer_color(id)) style=("--count", bits.len().to_string())>
            <div class="id-bit-parts">{cards.collect_view()}</div>
            <div class="id-bit-strip" aria-hidden="true">{cells.collect_view()}</div>
            <span>{summary}</span>
            <code><b>{time.to_owned()}</b>{rest.to_owned()}</code>
        </div>
    };
    Some(diagram.into_any())
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn a_snowflake_id_has_a_fixed_sign_bit_before_its_fields() {
        let bits = split(IdScheme::Snowflake, 1 << 12);
        assert_eq!(bits.len(), 64);
        assert_eq!(bits[0], Bit { part: FIXED, is_set: false });
        assert_eq!(bits[51], Bit { part: "machine", is_set: true });
        assert_eq!(bits[52], Bit { part: "sequence", is_set: false });
    }
}
