//! Enlarges the sequence diagram, and lays buttons over the labels that can be selected.
//!
//! The diagram is an SVG image whose shapes are redrawn as messages move. Its buttons are separate
//! HTML elements, keyed by row, so that they outlive a redraw.
//!
//! A reader follows one message at a time. Only the latest lines are therefore shown, and those
//! that are neither new, in flight nor highlighted are drawn in grey, as a separate layer.

use leptos::html;
use leptos::prelude::*;
use shardlab_lab_commit::view::sequence::{
    Delivery, Lifeline, RowKind, SequenceRow, SequenceView, add_concurrent_debit, sequence,
};
use shardlab_layout::chord::transit_fraction;
use shardlab_layout::figure::Figure;
use shardlab_layout::point::{Rect, Size};
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::closeup::{CloseupOptions, is_in_task, publish_message_labels};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::display::short_name;
use shardlab_ui::views::figure;
use shardlab_ui::widgets::measure::use_element_size;
use shardlab_ui::widgets::transient_list::{positional_list, transient_list};

use super::{Scene, actors, labels, phases, saga, viewpoint};
use crate::heads::idle_sequence;
use crate::sequence::{
    Columns, Drawing, FlightProgress, HEAD_HEIGHT, newest_part, without_pending_retries,
};

/// A two-phase commit needs this much room before it is enlarged.
const NATURAL_SIZE: Size = Size { width: 440.0, height: 340.0 };
const MIN_ZOOM: f64 = 1.05;
const MAX_ZOOM: f64 = 1.35;

/// The label of a row that is highlighted, or whose message is in flight.
#[derive(Clone, PartialEq)]
struct Hotspot {
    row: usize,
    /// In percent of the diagram's size.
    bounds: Rect,
    label: String,
    item: SelectedItem,
    is_highlighted: bool,
}

pub(super) fn diagram(scene: Scene) -> AnyView {
    let Scene { player, bank, nodes, shows_logs, observer, .. } = scene;
    let container = NodeRef::<html::Div>::new();
    let measured = use_element_size(container);
    let size = Memo::new(move |_| layout_size(measured.get()));
    let uses_run_clock = is_in_task();
    let all_events = Memo::new(move |_| {
        let events = events(scene)?;
        Some(if uses_run_clock { counted_from_start_of_run(player, events) } else { events })
    });
    let events = Memo::new(move |_| {
        let mut events = without_pending_retries(all_events.get()?);
        if let Some(observer) = observer.get() {
            viewpoint::restrict(&mut events, &observer);
        }
        Some(events)
    });
    publish_message_labels(scene.cluster, move || {
        let rows = all_events.get().into_iter().flat_map(|events| events.rows);
        let messages = rows.filter(|row| matches!(row.kind, RowKind::Message { .. }));
        messages.map(|row| (row.seq, row.label)).collect()
    });
    let flights =
        Memo::new(move |_| events.get().map_or_default(|events| flight_progress(player, &events)));
    let drawing = Memo::new(move |_| {
        let flights = flights.get();
        let Some(events) = events.get() else { return Drawing::default() };
        let first_highlighted =
            events.rows.iter().position(|row| is_highlighted(player, &events, row));
        newest_part(&events, size.get(), &flights, shows_logs.get(), first_highlighted)
    });
    let layers = move || {
        let events = events.get()?;
        let fades_past = observer.read().is_none();
        let layers =
            split_layers(drawing.get(), |index| fades_past && is_past(player, &events, index));
        Some(view! {
            {figure::shapes(layers.lifelines)}
            <g class="past">{figure::shapes(layers.past)}</g>
            <g class="present">{figure::shapes(layers.present)}</g>
        })
    };
    let heads = move || match (bank.get(), nodes.get(), events.get()) {
        (Some(bank), nodes, Some(events)) => {
            actors::model(&bank, &nodes, &events, size.get().width, observer.get().as_deref())
        }
        _ => Vec::new(),
    };
    let is_narrow = move || {
        let count = events.read().as_ref().map_or(0, |events| events.lifelines.len());
        Columns::new(count, size.get().width).is_narrow()
    };
    let bands = move || {
        let (events, width) = (events.get()?, size.get().width);
        let protocol = bank.read().as_ref()?.protocol;
        let marks = match protocol {
            "two-phase" if shows_logs.get() => phases::bands(&events, &drawing.read(), width),
            "percolator" => phases::primary_commit(&events, &drawing.read(), width),
            _ => return None,
        };
        Some(figure::shapes(marks))
    };
    let spots = move || {
        let size = size.get();
        events.get().map_or_default(|events| hotspots(player, &events, &drawing.read(), size))
    };
    view! {
        <div class="sequence sequence-frame" class:narrow=is_narrow node_ref=container>
            <svg role="group" aria-label="Transfer" viewBox=move || format!("0 0 {} {}", size.get().width, size.get().height)>
                <g aria-hidden="true">{bands}</g>
                <g role="img" aria-label=move || drawing.read().figure.description.clone()>
                    {layers}
                </g>
            </svg>
            <div class="bank-actors" style:height=move || format!("{:.2}%", HEAD_HEIGHT * 100.0 / size.get().height)>
                {positional_list(heads, move |actor| actors::head(player, actor))}
            </div>
            {transient_list(spots, |spot: &Hotspot| spot.row, move |spot| button(player, spot))}
        </div>
    }
    .into_any()
}

/// The shapes of a diagram, from back to front.
#[derive(Default)]
struct Layers {
    /// Everything that belongs to no row: the lifelines, their spans and the times.
    lifelines: Figure,
    past: Figure,
    present: Figure,
}

fn split_layers(drawing: Drawing, is_past_row: impl Fn(usize) -> bool) -> Layers {
    let mut layers = Layers::default();
    let mut drawn = 0;
    let shapes = drawing.figure.shapes;
    for (row, range) in drawing.row_shapes {
        layers.lifelines.shapes.extend_from_slice(&shapes[drawn..range.start]);
        drawn = range.end;
        let layer = if is_past_row(row) { &mut layers.past } else { &mut layers.present };
        layer.shapes.extend_from_slice(&shapes[range]);
    }
    layers.lifelines.shapes.extend_from_slice(&shapes[drawn..]);
    layers
}

/// Whether the row is over and done with, so that it should not compete for attention.
fn is_past(player: Player, events: &SequenceView, index: usize) -> bool {
    let (Some(row), Some(newest)) = (events.rows.get(index), events.rows.last()) else {
        return false;
    };
    let is_in_flight = matches!(row.kind, RowKind::Message { delivery: Delivery::InFlight, .. });
    row.elapsed.0 < newest.elapsed.0 && !is_in_flight && !is_highlighted(player, events, row)
}

/// The row's label, preceded by its node's name, as in `n2 vote YES`.
fn qualified_label(events: &SequenceView, row: &SequenceRow) -> String {
    let lifeline = events.lifelines.iter().find(|lifeline| lifeline.node == row.node);
    format!("{} {}", lifeline.map_or("", |lifeline| short_name(&lifeline.title)), row.label)
}

/// A lesson highlights a row by its label, either alone or preceded by its node's name.
fn is_highlighted(player: Player, events: &SequenceView, row: &SequenceRow) -> bool {
    highlights_part(player, &row.label) || highlights_part(player, &qualified_label(events, row))
}

/// The size for which to lay out a diagram that is then scaled up to the measured size.
fn layout_size(Size { width, height }: Size) -> Size {
    if width == 0.0 || height == 0.0 {
        return NATURAL_SIZE;
    }
    let zoom =
        (width / NATURAL_SIZE.width).min(height / NATURAL_SIZE.height).clamp(MIN_ZOOM, MAX_ZOOM);
    Size { width: width / zoom, height: height / zoom }
}

/// A task's slider and the learner's actions use the run's clock, so the diagram must agree with it.
fn counted_from_start_of_run(player: Player, mut events: SequenceView) -> SequenceView {
    let transfer_start = events.rows.first().and_then(|first| {
        let event = player.read(|session| session.event(first.seq))?;
        event.at.0.checked_sub(first.elapsed.0)
    });
    for row in &mut events.rows {
        row.elapsed.0 += transfer_start.unwrap_or(0);
    }
    events
}

/// The rows and lifelines of the shown transfer, or bare lifelines before the first one.
fn events(
    Scene { player, cluster, bank, transfer, details, nodes, shows_logs, .. }: Scene,
) -> Option<SequenceView> {
    player.coarse_revision.track();
    let idle = idle_sequence(&bank.get()?, &nodes.read());
    let Some(transfer) = transfer.get() else { return Some(idle) };
    let mut shown = player.read(|session| sequence(session, cluster, &transfer.name))?;
    let bank = bank.get()?;
    crate::wording::relabel(&mut shown, &bank);
    let mut concurrent_lifelines = Vec::<Lifeline>::new();
    if saga::has_plan(&details.read()) && shows_logs.get() {
        saga::name_steps(&mut shown, &bank, &details.read());
        saga::name_log_writes(&mut shown);
        // A followed client's saga stays in view when another one begins.
        let is_following = CloseupOptions::parse(&player.text.read()).followed_client.is_some();
        let newer = bank.transfers.first().filter(|newest| newest.name != transfer.name);
        if let Some(newer) = newer.filter(|_| is_following)
            && let Some(other) = player.read(|session| sequence(session, cluster, &newer.name))
        {
            let amount = format!("${}", newer.payment.amount);
            concurrent_lifelines.clone_from(&other.lifelines);
            player.read(|session| add_concurrent_debit(session, &mut shown, other, &amount));
        }
    }
    if bank.protocol == "parallel" {
        super::parallel::name_intents(&mut shown);
    }
    labels::adapt(&mut shown, &details.read(), shows_logs.get());
    // Every machine keeps its column, even before the transfer reaches it.
    let has_column = |node| idle.lifelines.iter().any(|lifeline| lifeline.node == node);
    if shown.lifelines.iter().all(|lifeline| has_column(lifeline.node)) {
        shown.lifelines = idle.lifelines;
    }
    // The newer saga's messages may involve machines that the shown one does not.
    for lifeline in concurrent_lifelines {
        let is_drawn = shown.lifelines.iter().any(|drawn| drawn.node == lifeline.node);
        let is_involved = shown.rows.iter().any(|row| {
            row.node == lifeline.node
                || matches!(row.kind, RowKind::Message { to, .. } if to == lifeline.node)
        });
        if is_involved && !is_drawn {
            shown.lifelines.push(lifeline);
        }
    }
    Some(shown)
}

/// The share of its transit time that each drawn message in flight has completed.
fn flight_progress(player: Player, events: &SequenceView) -> FlightProgress {
    let now = player.render_time();
    player.snapshot.with(|snapshot| {
        let drawn = events.rows.iter().filter_map(|row| {
            let message = snapshot.in_flight.iter().find(|message| message.seq == row.seq)?;
            Some((row.seq, transit_fraction(message.sent_at.0, message.due.0, now)))
        });
        drawn.collect()
    })
}

/// The visible labels that get a button.
fn hotspots(player: Player, events: &SequenceView, drawing: &Drawing, size: Size) -> Vec<Hotspot> {
    let (x_scale, y_scale) = (100.0 / size.width, 100.0 / size.height);
    let hotspots = drawing.labels.iter().filter_map(|(&index, bounds)| {
        let row = events.rows.get(index)?;
        let label = qualified_label(events, row);
        let is_highlighted = is_highlighted(player, events, row);
        let item = match row.kind {
            RowKind::Message { delivery: Delivery::InFlight, .. } => SelectedItem::Message(row.seq),
            _ if is_highlighted => SelectedItem::Event(row.seq),
            _ => return None,
        };
        let bounds = Rect {
            x: bounds.x * x_scale,
            y: bounds.y * y_scale,
            width: bounds.width * x_scale,
            height: bounds.height * y_scale,
        };
        Some(Hotspot { row: index, bounds, label, item, is_highlighted })
    });
    hotspots.collect()
}

fn button(player: Player, spot: ReadSignal<Hotspot>) -> AnyView {
    let percent = move |side: fn(Rect) -> f64| move || format!("{:.2}%", side(spot.read().bounds));
    view! {
        <button type="button" class="bank-hotspot" aria-label=move || spot.get().label
            data-evidence=move || spot.read().is_highlighted
            style:left=percent(|bounds| bounds.x) style:top=percent(|bounds| bounds.y)
            style:width=percent(|bounds| bounds.width) style:height=percent(|bounds| bounds.height)
            on:click=move |_| player.toggle_selection(spot.get_untracked().item, false)
        ></button>
    }
    .into_any()
}
