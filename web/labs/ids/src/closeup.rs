//! The close-up of ID generators: the latest IDs split into their fields, and their sorted order.
//!
//! Each row is one ID, in the order of issue. A line leads from it to its place among the sorted
//! IDs, so the lines are parallel for a time-ordered scheme and tangled for a random one.
//!
//! Three other diagrams can replace this table: `bits` takes one ID apart, `pages` shows where new
//! IDs land in an index, and `timeline` compares a single generator's IDs with its clock. In a
//! task, `corrections` lets the learner choose when that clock is set back.

mod bits;
mod corrections;
mod pages;
mod timeline;

use leptos::prelude::*;
use shardlab_lab_ids::view::view_model::{IdOrder, IdView};
use shardlab_layout::palette::hue_color;
use shardlab_ui::closeup::marks::{highlights_node, highlights_part};
use shardlab_ui::closeup::publish_name_colors;
use shardlab_ui::player::Target;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::widgets::transient_list::positional_list;

use crate::scene::{issuing_machine, sorted_positions};
use crate::wording::{self, IdPart};
use crate::{Model, watch_model};

/// The rows share the table's height. Up to this many, a new ID does not resize the earlier ones.
const MIN_ROWS: usize = 6;
const MAX_ROWS: usize = 9;
const MAX_MACHINES: usize = 6;

pub(crate) fn closeup(player: Player, cluster: usize) -> AnyView {
    let model = watch_model(player, cluster);
    publish_name_colors(move || {
        let machines = model.get().machines.into_iter().enumerate();
        machines
            .map(|(index, machine)| (machine.node.label().to_owned(), hue_color(index)))
            .collect()
    });
    let machines = positional_list(
        move || machine_cards(player, &model.read()),
        move |card| machine_button(player, card),
    );
    let headline = Memo::new(move |_| model.with(wording::headline));
    let hidden_machines = move || model.read().machines.len().saturating_sub(MAX_MACHINES);
    view! {
        <div class="id-closeup" data-role="id-closeup" class:picking=move || player.node_picker.read().is_some()>
            <div class="id-closeup-machines">
                {machines}
                <span hidden=move || hidden_machines() == 0>"+ "{hidden_machines}" more"</span>
            </div>
            {move || diagram(player, &model.read())}
            {corrections::gaps(player)}
            <p data-tone=move || headline.read().tone.class()>{move || headline.get().text}"."</p>
        </div>
    }
    .into_any()
}

/// The contents of a generator's button.
#[derive(Clone, PartialEq)]
struct MachineCard {
    index: usize,
    name: String,
    full_name: String,
    status: String,
    is_down: bool,
    is_highlighted: bool,
}

fn machine_cards(player: Player, model: &Model) -> Vec<MachineCard> {
    let cards = model.machines.iter().take(MAX_MACHINES).enumerate().map(|(index, machine)| {
        let node = &machine.node;
        // A pause before the first ID only delays a generator's start.
        let has_started = model
            .ids
            .nodes
            .iter()
            .any(|generator| generator.name == node.name && generator.issued > 0);
        let fault = node.fault().filter(|_| has_started || node.is_down);
        let status = fault.unwrap_or_else(|| wording::caption(model, machine));
        MachineCard {
            index,
            name: node.label().to_owned(),
            full_name: node.name.clone(),
            status: status.text,
            is_down: node.is_down,
            is_highlighted: highlights_node(player, &node.name),
        }
    });
    cards.collect()
}

fn machine_button(player: Player, card: ReadSignal<MachineCard>) -> AnyView {
    let select =
        move |_| player.toggle_selection(SelectedItem::Node(card.get_untracked().full_name), false);
    view! {
        <button type="button" class="closeup-card" class:down=move || card.read().is_down
            data-pictogram=move || if card.read().is_down { "bolt" } else { "server" }
            data-node=move || card.get().full_name data-evidence=move || card.read().is_highlighted
            style=("--hue", move || hue_color(card.read().index)) on:click=select>
            <b>{move || card.get().name}</b>" "{move || card.get().status}
        </button>
    }
    .into_any()
}

/// Worker IDs start at 1, whereas the palette starts at 0.
fn issuer_color(id: &IdView) -> String {
    hue_color(id.worker_id.saturating_sub(1) as usize)
}

/// The bits or the index pages if a lesson asks for them and they can be drawn, else the timeline
/// if it suits the run, and otherwise the table.
fn diagram(player: Player, model: &Model) -> AnyView {
    let requested = if highlights_part(player, "bits") {
        bits::latest_id(model)
    } else if highlights_part(player, "pages") {
        pages::index(model)
    } else {
        None
    };
    requested.or_else(|| timeline::chart(player, model)).unwrap_or_else(|| table(player, model))
}

/// The latest IDs twice, as issued and as sorted, with a line between the two places of each.
fn table(player: Player, model: &Model) -> AnyView {
    let ids = &model.ids.recent[model.ids.recent.len().saturating_sub(MAX_ROWS)..];
    let rows = ids.len().max(MIN_ROWS);
    let headings = wording::id_parts(model.scheme, /* id */ 0).into_iter().map(|part| {
        field(
            &part,
            format!("{}\n{} bits", part.name, part.bits),
            highlights_part(player, part.name),
        )
    });
    let issued = ids.iter().enumerate().map(|(index, id)| {
        issued_row(model, id, index + 1 == ids.len() && highlights_part(player, "latest"))
    });
    let lines = ids.iter().zip(sorted_positions(ids)).enumerate().map(|(from, (id, to))| {
        // The drawing is one unit wide and each row is one unit tall, so `.5` is a row's middle.
        let data = format!("M0 {from}.5C0.5 {from}.5 0.5 {to}.5 1 {to}.5");
        view! { <path d=data style=("--hue", issuer_color(id))></path> }
    });
    let mut sorted = Vec::from_iter(ids);
    sorted.sort_by_key(|id| id.bytes);
    let sorted = sorted.into_iter().map(|id| sorted_row(player, model, id));
    let is_unsorted = highlights_part(player, "issued only");
    view! {
        <div class="id-closeup-table" class:issued-only=is_unsorted style=("--rows", rows.to_string())>
            <div class="id-closeup-headings"><b>"Issued ↓"</b>{headings.collect_view()}</div>
            <span></span>
            <b>"Sorted ↓"</b>
            <ol aria-label="The latest IDs as issued">{issued.collect_view()}</ol>
            <svg viewBox=format!("0 0 1 {rows}") preserveAspectRatio="none" aria-hidden="true">{lines.collect_view()}</svg>
            <ol aria-label="The same IDs, sorted" data-evidence=highlights_part(player, "sorted")>
                {sorted.collect_view()}
            </ol>
        </div>
    }
    .into_any()
}

/// A field with more bits is wider.
fn field(part: &IdPart, text: String, is_highlighted: bool) -> AnyView {
    let (name, bits) = (part.name, part.bits.to_string());
    view! { <span data-field=name data-evidence=is_highlighted style=("--bits", bits)>{text}</span> }.into_any()
}

/// An ID as its generator's name followed by its fields.
fn issued_row(model: &Model, id: &IdView, is_highlighted: bool) -> AnyView {
    let issuer = issuing_machine(model, id).map(|machine| machine.node.label().to_owned());
    let parts = wording::id_parts(model.scheme, u128::from_be_bytes(id.bytes));
    let fields = parts.iter().map(|part| {
        let unit = if part.name == "time" { " s" } else { "" };
        field(part, format!("{}{unit}", part.value), /* is_highlighted */ false)
    });
    view! {
        <li data-evidence=is_highlighted style=("--hue", issuer_color(id))><b>{issuer}</b>{fields.collect_view()}</li>
    }
    .into_any()
}

/// Repeats the fields of the issued row. The ID's usual text would hide why it sorts where it does.
fn sorted_row(player: Player, model: &Model, id: &IdView) -> AnyView {
    let parts = wording::id_parts(model.scheme, u128::from_be_bytes(id.bytes));
    let text = Vec::from_iter(parts.into_iter().map(|part| part.value)).join(" · ");
    let is_duplicate = id.order == IdOrder::Duplicate;
    let is_highlighted = player.is_highlighted(&Target::Row(id.text.clone()))
        || (is_duplicate && highlights_part(player, "duplicates"));
    view! {
        <li class="closeup-chip" data-duplicate=is_duplicate data-evidence=is_highlighted
            title=id.text.clone() style=("--hue", issuer_color(id))>
            <span>{text}</span>
            <em hidden=!is_duplicate>"duplicate"</em>
        </li>
    }
    .into_any()
}
