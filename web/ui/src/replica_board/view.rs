//! Renders a board as HTML. Elements outlive changes of their text, so they keep the keyboard focus
//! and the style sheet can animate their colors.
//!
//! Nodes and clients share their markup: a pictogram, a name and some notes. The style sheet makes
//! a machine's card of the former, and a person with a speech bubble of the latter.

use crate::export::query_all;
use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_layout::chord::transit_fraction;
use shardlab_layout::unit;
use wasm_bindgen::JsCast;
use web_sys::{Element, HtmlElement, KeyboardEvent, MouseEvent};

use super::messages::gutter;
use super::scene::{NodeCard, Scene};
use super::{Bar, Board, BoardContext, OnStage, Tile, Timer};
use crate::closeup::{CloseupOptions, is_in_course, publish_message_labels, publish_name_colors};
use crate::player::session::PowerState;
use crate::player::{Player, SelectedItem};
use crate::subscriptions::unsubscribe_on_cleanup;
use crate::views::display::short_name;
use crate::widgets::keyboard::consume_press;
use crate::widgets::measure::use_element_size;
use crate::widgets::transient_list::{positional_list, transient_list};

/// Must match the container query that moves the clients above the rows.
const MAX_STACKED_WIDTH_PX: f64 = 720.0;
const NEUTRAL_HUE: &str = "var(--text-secondary)";

/// Draws the board that `describe` builds, with a lab's own `inset` below the rows.
pub fn replica_board(
    player: Player,
    cluster: usize,
    describe: fn(BoardContext<'_>) -> Board,
    inset: AnyView,
) -> AnyView {
    let scene = watch_board(player, cluster, move |context| Scene::new(context, describe(context)));
    draw(player, cluster, scene, inset, MAX_STACKED_WIDTH_PX)
}

/// Draws a scene. Up to the width `max_stacked_width`, the clients stand above the rows.
pub(super) fn draw(
    player: Player,
    cluster: usize,
    scene: Memo<Scene>,
    inset: AnyView,
    max_stacked_width: f64,
) -> AnyView {
    publish_message_labels(cluster, move || scene.read().board.message_labels.clone());
    publish_name_colors(move || name_colors(&scene.read()));
    let element = NodeRef::<leptos::html::Div>::new();
    let size = use_element_size(element);
    let has_clients_on_top = Memo::new(move |_| size.get().width <= max_stacked_width);
    let cards = move |select: fn(&Scene) -> &[NodeCard]| {
        transient_list(
            move || select(&scene.read()).to_vec(),
            |node: &NodeCard| node.full_name.clone(),
            move |node| card(player, node),
        )
    };
    let (clients, rows) = (cards(|scene| &scene.clients), cards(|scene| &scene.rows));
    view! {
        <div class="board" node_ref=element data-role="replica-board"
            class:board-divided=move || scene.read().are_clients_divided
            class:board-picking=move || player.node_picker.read().is_some()
            style=("--rows", move || scene.read().rows.len().max(1).to_string())>
            <div class="board-clients" role="group" aria-label="Clients">{clients}</div>
            <div class="board-headings">
                <span class="board-corner">{move || scene.read().board.corner.clone()}</span>
                <div class="board-columns">{tiles(move || scene.read().board.headings.clone())}</div>
            </div>
            <div class="board-rows" role="group" aria-label="Nodes"
                on:keydown=|event| _ = focus_neighbor(&event)>{rows}</div>
            {gutter(player, scene, has_clients_on_top)}
            <div class="board-history" role="group" aria-label="Operations over time">
                {tiles(move || scene.read().history.clone())}
            </div>
            <div class="board-footer">{inset}{tiles(move || scene.read().board.footer.clone())}</div>
        </div>
    }
    .into_any()
}

/// Calls `build` whenever the playhead moves, but only a few times a second while a long run plays.
pub fn watch_board<T: PartialEq + Send + Sync + 'static>(
    player: Player,
    cluster: usize,
    build: impl Fn(BoardContext<'_>) -> T + Send + Sync + 'static,
) -> Memo<T> {
    watch_context(player, cluster, Signal::stored(None), build)
}

pub(super) fn watch_context<T: PartialEq + Send + Sync + 'static>(
    player: Player,
    cluster: usize,
    on_stage: Signal<Option<OnStage>>,
    build: impl Fn(BoardContext<'_>) -> T + Send + Sync + 'static,
) -> Memo<T> {
    let is_in_course = is_in_course();
    Memo::new(move |_| {
        unsubscribe_on_cleanup();
        player.track_sampled();
        let highlights = player.highlights.get().unwrap_or_default();
        let on_stage = on_stage.get();
        let snapshot = player.snapshot.read_untracked();
        player.read(|session| {
            let context = BoardContext {
                session,
                snapshot: &snapshot,
                cluster,
                highlights: &highlights,
                options: &CloseupOptions::parse(session.text()),
                is_in_course,
                on_stage,
            };
            build(context)
        })
    })
}

fn color(hue: Option<&str>) -> String {
    hue.unwrap_or(NEUTRAL_HUE).to_owned()
}

/// The colors for bold names in the narration. A node is listed with and without its cluster. A
/// replica stays neutral, because its color changes with its term while a sentence may be about its log.
fn name_colors(scene: &Scene) -> BTreeMap<String, String> {
    let mut colors = scene.board.colors.clone();
    let replicas = scene.rows.iter().map(|node| (node, None));
    let clients = scene.clients.iter().map(|node| (node, node.card.hue.as_deref()));
    for (node, hue) in replicas.chain(clients) {
        for name in [node.full_name.as_str(), short_name(&node.full_name)] {
            colors.insert(name.to_owned(), color(hue));
        }
    }
    colors
}

/// Draws a list of tiles, each with its parts nested inside.
pub fn tiles(items: impl Fn() -> Vec<Tile> + Send + 'static) -> AnyView {
    positional_list(items, tile)
}

fn tile(tile: ReadSignal<Tile>) -> AnyView {
    let description = move || tile.read().description.clone();
    view! {
        <span class="board-tile" data-look=move || tile.read().look
            role=move || description().map(|_| "img") aria-label=description title=description
            data-evidence=move || tile.read().is_highlighted
            style=("--hue", move || color(tile.read().hue.as_deref()))>
            {tile_contents(tile)}
        </span>
    }
    .into_any()
}

fn tile_contents(tile: ReadSignal<Tile>) -> AnyView {
    view! {
        <bdi>{move || tile.read().text.clone()}</bdi>" "
        <small hidden=move || tile.read().caption.is_empty()>{move || tile.read().caption.clone()}</small>
        {positional_list(move || tile.read().bars.clone(), bar)}
        {tiles(move || tile.read().parts.clone())}
    }
    .into_any()
}

/// A tile in a row, which is a button while it has something to select. The arrow keys lead to it
/// from its node. A button is named by its visible text, so that voice control can reach it.
fn cell(player: Player, tile: ReadSignal<Tile>) -> AnyView {
    let description = move || tile.read().description.clone();
    let is_button = Memo::new(move |_| tile.read().selects.is_some());
    let is_pressed = move || {
        unsubscribe_on_cleanup();
        let selection = player.selection.read();
        tile.read().selects.as_ref().map(|item| selection.contains(item).to_string())
    };
    let select = move || {
        if let Some(item) = tile.get_untracked().selects {
            player.toggle_selection(item, /* extend */ false);
        }
    };
    view! {
        <span class="board-tile" data-look=move || tile.read().look
            role=move || if is_button.get() { Some("button") } else { description().map(|_| "img") }
            tabindex=move || is_button.get().then_some("-1") aria-pressed=is_pressed
            aria-label=move || description().filter(|_| !is_button.get()) title=description data-evidence=move || tile.read().is_highlighted
            style=("--hue", move || color(tile.read().hue.as_deref()))
            on:click=move |_| select()
            on:keydown=move |event: KeyboardEvent| if consume_press(&event) { select() }>
            {tile_contents(tile)}
        </span>
    }
    .into_any()
}

/// Moves the focus among the nodes and their selectable cells, in the direction of an arrow key.
fn focus_neighbor(event: &KeyboardEvent) -> Option<()> {
    let buttons_of = |row: &Element| query_all(row, ".board-node, [role=button]");
    let focused = event_target::<Element>(event);
    let row = focused.closest(".board-slot:has([role=button])").ok()??;
    let column = buttons_of(&row).iter().position(|button| *button == focused)?;
    let (row, column) = match event.key().as_str() {
        "ArrowLeft" => (Some(row), column.saturating_sub(1)),
        "ArrowRight" => (Some(row), column + 1),
        "ArrowUp" => (row.previous_element_sibling(), column),
        "ArrowDown" => (row.next_element_sibling(), column),
        _ => return None,
    };
    event.prevent_default();
    event.stop_propagation();
    let buttons = buttons_of(&row?);
    buttons.get(column).or(buttons.last())?.unchecked_ref::<HtmlElement>().focus().ok()
}

fn bar(bar: ReadSignal<Bar>) -> AnyView {
    view! {
        <span class="board-bar" data-look=move || bar.read().look
            style:left=move || format!("{:.2}%", bar.read().percent.start)
            style:right=move || format!("{:.2}%", 100.0 - bar.read().percent.end)>
            {move || bar.read().text.clone()}
        </span>
    }
    .into_any()
}

/// The outer element takes the card's slot, which `messages` relies on to find the card's port.
fn card(player: Player, node: ReadSignal<NodeCard>) -> AnyView {
    view! {
        <div class="board-slot" class:board-partition=move || node.read().is_below_partition
            style=("--top", move || format!("{:.1}%", node.read().slot.start))
            style=("--bottom", move || format!("{:.1}%", 100.0 - node.read().slot.end))>
            <div class="board-card" data-card=node.read_untracked().full_name.clone()
                class:board-in-charge=move || node.read().card.is_in_charge
                class:board-crashed=move || node.read().power == PowerState::Down
                class:board-paused=move || node.read().power == PowerState::Paused
                class:board-cut-off=move || node.read().is_cut_off
                data-evidence=move || node.read().is_highlighted
                style=("--hue", move || color(node.read().card.hue.as_deref()))>
                {node_button(player, node)}
                <div class="board-columns board-cells">
                    {positional_list(move || node.read().card.cells.clone(), move |tile| cell(player, tile))}
                </div>
            </div>
        </div>
    }
    .into_any()
}

/// The button that selects a node. The ring around its pictogram empties as its timer runs down.
fn node_button(player: Player, node: ReadSignal<NodeCard>) -> AnyView {
    let full_name = node.read_untracked().full_name.clone();
    let item = move || SelectedItem::Node(node.read_untracked().full_name.clone());
    let select = move |event: MouseEvent| {
        event.stop_propagation();
        player.toggle_selection(item(), /* extend */ false);
    };
    let is_selected = move || {
        unsubscribe_on_cleanup();
        player.selection.read().contains(&item()).to_string()
    };
    let timer = move || node.read().card.timer.clone();
    let remaining_share = move || {
        unsubscribe_on_cleanup();
        let elapsed = timer().map_or(1.0, |timer| {
            transit_fraction(timer.micros.start, timer.micros.end, player.render_time())
        });
        format!("{:.0}%", 100.0 * (1.0 - elapsed))
    };
    let timer_notes = move || {
        let written_out = timer().filter(|timer| timer.is_highlighted);
        Vec::from_iter(written_out.map(|timer| timer_note(&timer, player.render_time())))
    };
    view! {
        <button type="button" class="board-node" data-node=full_name data-state=move || node.read().card.state
            aria-pressed=is_selected on:click=select>
            <span class="board-ring" style=("--remaining", remaining_share)></span>
            <b class="board-name">{move || node.read().title.clone()}</b>
            <span class="board-notes">
                {tiles(move || node.read().card.notes.clone())}
                {tiles(timer_notes)}
            </span>
        </button>
    }
    .into_any()
}

/// Rounds up to a whole millisecond, so that a running timer never reads as zero.
fn timer_note(timer: &Timer, now: u64) -> Tile {
    let text = match timer.micros.end.saturating_sub(now).next_multiple_of(1_000) {
        0 => "timer expired".to_owned(),
        micros => format!("timer: {} left", unit::time(micros as f64)),
    };
    Tile::new("", text).highlight(timer.is_highlighted)
}
