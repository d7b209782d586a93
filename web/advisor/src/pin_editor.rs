//! The form that opens under a table in the list of pins. It lets the user fix the table's
//! placement, key and global indexes, and each change starts a new search.

use leptos::prelude::*;
use shardlab_advisor_model::{KeyCandidate, Pin, Placement};
use shardlab_layout::unit;
use shardlab_ui::widgets::button::Button;

use crate::protocol::TableChoices;
use crate::state::State;

const PLACEMENTS: [(Placement, &str); 3] = [
    (Placement::Sharded, "Shard"),
    (Placement::Reference, "Copy to every shard"),
    (Placement::Unsharded, "Leave unsharded"),
];
const KEY_HEADERS: [&str; 5] =
    ["Key", "Calls that give it", "Distinct values", "Most common value", "Drawbacks"];

/// The editor of one table. It holds only signals, so every event handler can have a copy.
#[derive(Clone, Copy)]
pub(crate) struct PinEditor {
    pub(crate) state: State,
    pub(crate) table: Memo<TableChoices>,
}

impl PinEditor {
    pub(crate) fn view(self) -> AnyView {
        view! {
            <div class="button-row" role="group" aria-label="Placement">
                {PLACEMENTS.map(|(placement, label)| self.placement_button(placement, label))}
            </div>
            <Show when=move || !self.table.read().keys.is_empty()>{self.key_table()}</Show>
            {self.other_key()}
            <fieldset hidden=move || !self.table.read().design.placement.has_key()>
                <legend>"Global indexes"</legend>
                <For each=move || self.table.get().columns key=String::clone
                    children=move |column| self.index_checkbox(column) />
            </fieldset>
        }
        .into_any()
    }

    pub(crate) fn unpin(self) {
        let table = self.table.get_untracked().design.table;
        self.state.change_options(|options| options.pins.retain(|pin| pin.table != table));
    }

    /// The table's present pin, or one that fixes nothing.
    fn pin(self) -> Pin {
        let table = self.table.read().design.table.clone();
        self.state.pin_of(&table).unwrap_or_else(|| Pin { table, ..Pin::default() })
    }

    fn set_pin(self, pin: Pin) {
        self.state.change_options(|options| {
            options.pins.retain(|other| other.table != pin.table);
            options.pins.push(pin);
        });
    }

    /// Pins the key but leaves the placement open, because the key decides between two
    /// placements: `Sharded`, or `Backfill` if the key is a new column to fill from parent rows.
    fn pin_key(self, key: Vec<String>) {
        self.set_pin(Pin { placement: None, key: Some(key), ..self.pin() });
    }

    fn placement_button(self, placement: Placement, label: &'static str) -> AnyView {
        let is_current = Signal::derive(move || {
            let current = self.table.read().design.placement;
            // `Placement::Backfill` has no button of its own, and shares the one for sharding.
            current == placement || (current.has_key() && placement.has_key())
        });
        // A pinned key or index may not suit the new placement, so the pin starts afresh.
        let on_press = move |()| {
            self.set_pin(Pin {
                table: self.pin().table,
                placement: Some(placement),
                ..Pin::default()
            });
        };
        let is_unavailable = Signal::derive(move || {
            let pin = Pin { placement: Some(placement), ..Pin::default() };
            !self.state.options.read().target.can_follow(&pin)
        });
        let role = format!("advisor-{}", placement.keyword());
        view! {
            <Button label=label class="small" data_role=role pressed=is_current
                disabled=is_unavailable on_press=on_press />
        }
        .into_any()
    }

    /// Compares the possible keys. A row's metrics are part of its identity, so that it is drawn
    /// again when they change.
    fn key_table(self) -> AnyView {
        let row_identity =
            |candidate: &KeyCandidate| (candidate.key.clone(), metric_cells(candidate));
        view! {
            <div class="compare-scroll">
                <table class="advisor-table advisor-keys">
                    <thead><tr>
                        {KEY_HEADERS.map(|title| view! { <th scope="col">{title}</th> })}
                    </tr></thead>
                    <tbody>
                        <For each=move || self.table.get().keys key=row_identity
                            children=move |candidate| self.key_row(candidate) />
                    </tbody>
                </table>
            </div>
        }
        .into_any()
    }

    fn key_row(self, candidate: KeyCandidate) -> AnyView {
        let cells = metric_cells(&candidate).map(|text| view! { <td>{text}</td> });
        let label = format!("Pin {}", candidate.key.join(", "));
        let key = StoredValue::new(candidate.key);
        let is_current = Signal::derive(move || self.table.read().design.key == key.get_value());
        view! {
            <tr>
                <th scope="row">
                    <Button label=label class="small" data_role="advisor-key" pressed=is_current
                        on_press=move |()| self.pin_key(key.get_value()) />
                </th>
                {cells}
            </tr>
        }
        .into_any()
    }

    /// A field for a key that is not among the suggested ones.
    fn other_key(self) -> AnyView {
        let text = RwSignal::new(String::new());
        let on_submit = move |event: leptos::ev::SubmitEvent| {
            event.prevent_default();
            self.pin_key(
                text.get()
                    .trim()
                    .split_terminator(',')
                    .map(|name| name.trim().to_owned())
                    .collect(),
            );
        };
        view! {
            <form class="advisor-form" on:submit=on_submit>
                <label>
                    "Another key"
                    <input class="field" required spellcheck="false" autocapitalize="off"
                        placeholder="column, column"
                        data-role="advisor-other-key" bind:value=text />
                </label>
                <button type="submit" class="button">"Pin key"</button>
            </form>
        }
        .into_any()
    }

    /// The pinned indexes, or else those of the recommended design.
    fn global_indexes(self) -> Vec<String> {
        self.pin().global_indexes.unwrap_or_else(|| self.table.read().design.global_indexes.clone())
    }

    fn index_checkbox(self, column: String) -> AnyView {
        let column = StoredValue::new(column);
        // The shard key needs no index. Its box is shown only while ticked, for clearing it.
        let is_key = move || self.table.read().design.key == [column.get_value()];
        let is_indexed = move || self.global_indexes().contains(&column.get_value());
        let on_change = move |event: web_sys::Event| {
            let mut columns = self.global_indexes();
            columns.retain(|other| *other != column.get_value());
            if event_target_checked(&event) {
                columns.push(column.get_value());
            }
            self.set_pin(Pin { global_indexes: Some(columns), ..self.pin() });
        };
        view! {
            <label class="advisor-check" hidden=move || is_key() && !is_indexed()>
                <input type="checkbox" prop:checked=is_indexed on:change=on_change />
                {column.get_value()}
            </label>
        }
        .into_any()
    }
}

/// The cells after the key, in the order of `KEY_HEADERS`.
fn metric_cells(candidate: &KeyCandidate) -> [String; 4] {
    let mut drawbacks = candidate.risks.clone();
    if candidate.needs_backfill {
        drawbacks.push("needs a backfill".to_owned());
    }
    [
        candidate.routed_share.map(unit::percent),
        candidate.distinct.map(|distinct| unit::count(distinct.round())),
        candidate.largest_value_share.map(unit::percent),
        Some(drawbacks.join(", ")),
    ]
    .map(|cell| cell.unwrap_or_else(|| "unknown".to_owned()))
}
