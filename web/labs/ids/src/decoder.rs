//! The inspector panel that takes a pasted ID apart and shows its bit fields.
//!
//! `shardlab_ids::decode` does the decoding. A 64-bit integer does not say which scheme made it, so
//! one ID can have several decodings. The panel lists them all and expands the first.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_layout::palette::hue_color;
use web_sys::Event;

use shardlab_ids::timestamp::format_timestamp;
use shardlab_ids::{DecodedField, DecodedId, decode as decode_id};
use shardlab_lab_ids::view::view_model;
use shardlab_ui::player::Player;
use shardlab_ui::widgets::button::Button;

/// The name of a scheme and an ID in it, offered as buttons while the input is empty.
const EXAMPLES: [(&str, &str); 5] = [
    ("UUIDv4", "9b2f0c1e-6d3a-4f57-8a41-2f6d1c0b7e93"),
    ("UUIDv7", "017f22e2-79b0-7cc3-98c4-dc0c0c07398f"),
    ("ULID", "01ARZ3NDEKTSV4RRFFQ69G5FAV"),
    ("Snowflake", "1541815603606036480"),
    ("Instagram", "1387263000000005002"),
];

/// A text field for an ID, and the decodings of its contents.
#[component]
pub fn IdDecoder(player: Player) -> impl IntoView {
    let text = RwSignal::new(String::new());
    let decodings = Memo::new(move |_| text.with(|text| decode_id(text)));
    let is_empty = move || text.with(String::is_empty);
    let recent = player.watch(view_model::recent_ids);
    // Buttons are keyed by cluster, so that they stay in place while new IDs are generated.
    let clusters = move || recent.get().into_iter().map(|latest| latest.cluster_name).enumerate();
    let recent_button = move |(index, name): (usize, String)| {
        let fill_input = move |()| {
            if let Some(latest) = recent.read_untracked().get(index) {
                text.set(latest.id.clone());
            }
        };
        view! { <Button label=format!("Latest from {name}") class="small" on_press=fill_input /> }
    };
    let example_button = move |(name, id): (&'static str, &'static str)| {
        view! { <Button label=name class="small" on_press=move |()| text.set(id.to_owned()) /> }
    };
    view! {
        <div class="lookup" data-role="id-decoder">
            <label class="lookup-field">
                "ID (integer, UUID or ULID)"
                <input class="field" type="text" data-role="id" spellcheck="false"
                    autocomplete="off" prop:value=move || text.get()
                    on:input=move |event: Event| text.set(event_target_value(&event)) />
            </label>
            <Show when=is_empty>
                <div class="button-row" role="group" aria-label="Example IDs">
                    <For each=clusters key=Clone::clone children=recent_button />
                    {EXAMPLES.into_iter().map(example_button).collect_view()}
                </div>
            </Show>
            {move || {
                (!is_empty()).then(|| match decodings.get() {
                    Ok(decodings) => {
                        let numbered = decodings.iter().enumerate();
                        Either::Left(
                            numbered
                                .map(|(index, decoded)| interpretation(decoded, index == 0))
                                .collect_view(),
                        )
                    }
                    Err(error) => Either::Right(
                        view! { <p class="state fault" role="alert">{error.message()}</p> },
                    ),
                })
            }}
        </div>
    }
}

/// One possible decoding of the ID, collapsed unless `open`: a bar in which each field is as wide
/// as its bit count, and a list of the fields' values.
fn interpretation(decoded: &DecodedId, open: bool) -> impl IntoView + use<> {
    let mut summary = decoded.name.clone();
    if let Some(created_at) = decoded.timestamp {
        summary += &format!(", created {}", format_timestamp(created_at));
    }
    if let Some(node_id) = decoded.node_id {
        summary += &format!(", node {node_id}");
    }
    if !decoded.is_plausible {
        summary += " (unlikely)";
    }
    let (id, total_bits) = (decoded.id, decoded.bits);
    let bar_parts = decoded.fields.iter().enumerate().map(|(index, field)| {
        view! {
            <li class="bits-part" style=("flex-grow", field.bits.to_string())
                style=("--hue", hue_color(index))
            >
                <span>{if has_room_for_name(field) { field.name } else { "" }}</span>
            </li>
        }
    });
    let rows = decoded.fields.iter().enumerate().map(|(index, field)| {
        view! {
            <div style=("--hue", hue_color(index))>
                <dt><i class="bits-legend"></i>{field.name}<small>{bit_range(field)}</small></dt>
                <dd>{field.description.clone()}<code>{field_bits(field, id, total_bits)}</code></dd>
            </div>
        }
    });
    view! {
        <details class="id-decoded" data-role="id-decoded" open=open>
            <summary>{summary}</summary>
            <ol class="bits" aria-hidden="true">{bar_parts.collect_view()}</ol>
            <dl class="rows bits-rows">{rows.collect_view()}</dl>
        </details>
    }
}

/// A field's part of the bar fits its name if the field has more than 2 bits for every 5 letters.
fn has_room_for_name(field: &DecodedField) -> bool {
    field.bits * 5 > field.name.len() as u32 * 2
}

/// Bit positions count from the most significant bit.
fn bit_range(field: &DecodedField) -> String {
    match field.bits {
        1 => format!(" bit {}", field.offset),
        bits => format!(" bits {} to {}", field.offset, field.offset + bits - 1),
    }
}

/// Formats a field's bits in groups of eight.
fn field_bits(field: &DecodedField, id: u128, total_bits: u32) -> String {
    let mut text = String::new();
    for index in field.offset..field.offset + field.bits {
        if index > field.offset && (index - field.offset).is_multiple_of(8) {
            text.push(' ');
        }
        let shift = total_bits.saturating_sub(index + 1);
        let bit = id.checked_shr(shift).unwrap_or(0) & 1;
        text.push(if bit == 1 { '1' } else { '0' });
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn formats_field_bits() {
        let field = DecodedField {
            name: "x",
            offset: 2,
            bits: 10,
            value: 0,
            is_valid: true,
            description: String::new(),
        };
        assert_eq!(field_bits(&field, 0b1101_0110_0101_1110, 16), "01011001 01");
        assert_eq!(bit_range(&field), " bits 2 to 11");
    }

    #[wasm_bindgen_test]
    fn every_example_is_recognised() {
        for (name, id) in EXAMPLES {
            let decodings = decode_id(id).expect(name);
            assert!(
                decodings.iter().any(|decoded| decoded.is_plausible
                    && decoded.name.to_lowercase().contains(&name.to_lowercase())),
                "{name}: {decodings:?}"
            );
        }
    }
}
