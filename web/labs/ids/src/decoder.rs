//! Detects the format of a pasted ID and shows its bit fields.

use leptos::either::Either;
use leptos::prelude::*;
use web_sys::Event;

use shardlab_lab_ids::view_model;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{DecodedField, DecodedId, decode_id, format_timestamp};
use shardlab_ui::widgets::button::Button;

const EXAMPLES: [(&str, &str); 5] = [
    ("UUIDv4", "9b2f0c1e-6d3a-4f57-8a41-2f6d1c0b7e93"),
    ("UUIDv7", "017f22e2-79b0-7cc3-98c4-dc0c0c07398f"),
    ("ULID", "01ARZ3NDEKTSV4RRFFQ69G5FAV"),
    ("Snowflake", "1541815603606036480"),
    ("Instagram", "1387263000000005002"),
];

#[component]
pub fn IdDecoder(player: Player) -> impl IntoView {
    let text = RwSignal::new(String::new());
    let found = Memo::new(move |_| text.with(|text| decode_id(text)));
    let empty = move || text.with(String::is_empty);
    let recent = player.watch(view_model::recent_ids);
    // Buttons are keyed by group, so that they stay in place while new IDs are generated.
    let groups = move || recent.get().into_iter().map(|(name, _)| name).enumerate();
    let recent_button = move |(index, name): (usize, String)| {
        let fill = move |()| {
            if let Some((_, id)) = recent.read_untracked().get(index) {
                text.set(id.clone());
            }
        };
        view! { <Button label=format!("Latest from {name}") class="small" on_press=fill /> }
    };
    let example_button = move |(name, id): (&'static str, &'static str)| {
        view! { <Button label=name class="small" on_press=move |()| text.set(id.to_owned()) /> }
    };
    view! {
        <div class="where" data-role="id-bench">
            <label class="where-field">
                "ID (integer, UUID or ULID)"
                <input class="field" type="text" data-role="id" spellcheck="false" autocomplete="off"
                    prop:value=move || text.get()
                    on:input=move |event: Event| text.set(event_target_value(&event)) />
            </label>
            <Show when=empty>
                <div class="button-row" role="group" aria-label="Example IDs">
                    <For each=groups key=Clone::clone children=recent_button />
                    {EXAMPLES.into_iter().map(example_button).collect_view()}
                </div>
            </Show>
            {move || (!empty()).then(|| match found.get() {
                Ok(readings) => Either::Left(readings.iter().enumerate().map(|(at, decoded)| interpretation(decoded, at == 0)).collect_view()),
                Err(error) => Either::Right(view! { <p class="state fault" role="alert">{error.message()}</p> }),
            })}
        </div>
    }
}

/// One possible decoding of the ID, collapsed unless `open`.
fn interpretation(decoded: &DecodedId, open: bool) -> impl IntoView + use<> {
    let mut line = decoded.name.clone();
    if let Some(created_at) = decoded.timestamp {
        line += &format!(", created {}", format_timestamp(created_at));
    }
    if let Some(by) = decoded.node_id {
        line += &format!(", node {by}");
    }
    if !decoded.likely {
        line += " (unlikely)";
    }
    let (id, total_bits) = (decoded.id, decoded.bits);
    view! {
        <details class="id-reading" data-role="id-reading" open=open>
            <summary>{line}</summary>
            <ol class="bits" aria-hidden="true">
                {decoded.parts.iter().enumerate().map(|(at, part)| view! {
                    <li class="bits-part" style=("flex-grow", part.bits.to_string()) style=("--hue", format!("var(--node-{})", at % 8 + 1))>
                        // Omit the name if the field is too narrow for it.
                        <span>{if part.bits * 5 > part.name.len() as u32 * 2 { part.name } else { "" }}</span>
                    </li>
                }).collect_view()}
            </ol>
            <dl class="rows bits-rows">
                {decoded.parts.iter().enumerate().map(|(at, part)| view! {
                    <div style=("--hue", format!("var(--node-{})", at % 8 + 1))>
                        <dt><i class="bits-key"></i>{part.name}<small>{bit_range(part)}</small></dt>
                        <dd>{part.description.clone()}<code>{field_bits(part, id, total_bits)}</code></dd>
                    </div>
                }).collect_view()}
            </dl>
        </details>
    }
}

/// Bit positions count from the most significant bit.
fn bit_range(part: &DecodedField) -> String {
    match part.bits {
        1 => format!(" bit {}", part.offset),
        bits => format!(" bits {} to {}", part.offset, part.offset + bits - 1),
    }
}

/// Formats a field's bits in groups of eight.
fn field_bits(part: &DecodedField, id: u128, total_bits: u32) -> String {
    let mut text = String::new();
    for at in part.offset..part.offset + part.bits {
        if at > part.offset && (at - part.offset).is_multiple_of(8) {
            text.push(' ');
        }
        let shift = total_bits.saturating_sub(at + 1);
        text.push(if id.checked_shr(shift).unwrap_or(0) & 1 == 1 { '1' } else { '0' });
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_field_bits() {
        let part = DecodedField { name: "x", offset: 2, bits: 10, value: 0, is_valid: true, description: String::new() };
        assert_eq!(field_bits(&part, 0b1101_0110_0101_1110, 16), "01011001 01");
        assert_eq!(bit_range(&part), " bits 2 to 11");
    }

    #[test]
    fn every_example_is_recognised() {
        for (name, id) in EXAMPLES {
            let readings = decode_id(id).expect(name);
            assert!(
                readings.iter().any(|decoded| decoded.likely
                    && decoded.name.to_lowercase().contains(&name.to_lowercase())),
                "{name}: {readings:?}"
            );
        }
    }
}
