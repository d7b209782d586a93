//! A card for each generator, with its latest ID and its faults. Pressing a card selects the node,
//! or applies the armed fault to it.

use leptos::prelude::*;
use shardlab_lab_ids::view_model::GeneratorsView;
use shardlab_layout::unit;
use shardlab_ui::player::session::{NodeSnapshot, PowerState, Role};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::display::{fault_suffix, short_name, status_label};

const MAX_CARDS: usize = 8;
/// IDs count whole milliseconds, so a smaller clock error is not worth showing.
const MIN_CLOCK_ERROR_MICROS: u64 = 1_000;

#[component]
pub(crate) fn NodeCards(
    player: Player,
    cluster: usize,
    ids: Memo<Option<GeneratorsView>>,
) -> impl IntoView {
    let names = player.watch_snapshot(move |snapshot| {
        let is_generator = |node: &&NodeSnapshot| {
            node.role == Role::IdGenerator && node.cluster as usize == cluster
        };
        let generators = snapshot.nodes.iter().filter(is_generator).take(MAX_CARDS);
        generators.map(|node| node.name.clone()).collect::<Vec<_>>()
    });
    view! {
        <ul class="latest" aria-label="Generators and their latest IDs">
            <For each=move || names.get() key=String::clone let:name>{card(player, name, ids)}</For>
        </ul>
    }
}

fn card(player: Player, name: String, ids: Memo<Option<GeneratorsView>>) -> impl IntoView {
    let label = short_name(&name).to_owned();
    let name = StoredValue::new(name);
    let trouble = player.watch_snapshot(move |snapshot| {
        snapshot.nodes.iter().find(|node| node.name == *name.read_value()).and_then(trouble)
    });
    let latest_id = move || {
        let (ids, name) = (ids.read(), name.get_value());
        let mut all = ids.iter().flat_map(|ids| &ids.last_ids);
        let own = all.find(|last| short_name(&last.node_name) == short_name(&name));
        own.map_or_else(|| "–".to_owned(), |last| last.id.clone())
    };
    let fields = move || {
        let scheme = ids.with(|ids| ids.as_ref().map_or("", |ids| ids.scheme));
        id_parts(&latest_id(), scheme).into_iter().map(part_view).collect_view()
    };
    let item = move || SelectedItem::Node(name.get_value());
    view! {
        <li>
            <button type="button" data-node=name.get_value()
                class:troubled=move || trouble.read().is_some()
                aria-pressed=move || player.selection.read().contains(&item()).to_string()
                on:click=move |_| player.toggle_selection(item(), /* extend */ false)>
                <b>{label}</b>
                <span>{move || trouble.get().unwrap_or_else(|| "latest ID".to_owned())}</span>
                <code>{latest_id}</code>
                <span class="id-parts">{fields}</span>
            </button>
        </li>
    }
}

/// One component of an ID, short enough to compare between cards.
struct IdPart {
    name: &'static str,
    value: String,
}

/// The time of day, machine and sequence number in an ID, as far as its scheme has them.
fn id_parts(id: &str, scheme: &str) -> Vec<IdPart> {
    let readings = shardlab_ids::decode(id).unwrap_or_default();
    let Some(decoded) = readings.iter().find(|decoded| decoded.name == scheme) else {
        return Vec::new();
    };
    let time = decoded.timestamp.and_then(|millis| {
        let timestamp = shardlab_ids::timestamp::format_timestamp(millis);
        let (_, time) = timestamp.split_once('T')?;
        Some(IdPart { name: "time", value: time.trim_end_matches('Z').to_owned() })
    });
    let machine = decoded.node_id.map(|node| IdPart { name: "machine", value: node.to_string() });
    // Every scheme that numbers its nodes ends with a sequence number.
    let sequence = decoded
        .fields
        .last()
        .filter(|_| machine.is_some())
        .map(|field| IdPart { name: field.name, value: field.value.to_string() });
    [time, machine, sequence].into_iter().flatten().collect()
}

fn part_view(IdPart { name, value }: IdPart) -> impl IntoView {
    view! { <small>{name}<b>{value}</b></small> }
}

/// Such as `, clock 500 ms ahead`; empty if the clock is right.
fn clock_suffix(error_micros: i64) -> String {
    if error_micros.unsigned_abs() < MIN_CLOCK_ERROR_MICROS {
        return String::new();
    }
    let direction = if error_micros > 0 { "ahead" } else { "behind" };
    format!(", clock {} {direction}", unit::time(error_micros.unsigned_abs() as f64))
}

/// Returns `None` for a healthy node.
fn trouble(node: &NodeSnapshot) -> Option<String> {
    match node.power {
        PowerState::Up => {
            let faults = clock_suffix(node.clock_error_micros) + &fault_suffix(node);
            faults.strip_prefix(", ").map(str::to_owned)
        }
        PowerState::Down | PowerState::Paused => Some(status_label(node).to_owned()),
    }
}
