//! Draws the rows of a shuffle or a broadcast on arcs, from the shard that stores each to the shard
//! that needs it.
//!
//! The gateway relays these rows, so every arc dips down to it. A row has already come down as a
//! reply, and travels only the rest of its arc. Coordinates are percentages of the area of the links.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{CloseupView, ColumnLabel, Flight, GridRow};
use shardlab_layout::chord::transit_fraction;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;
use shardlab_ui::widgets::transient_list::positional_list;

use super::{Closeup, grid};

/// A cubic curve reaches three quarters of the depth of its control points, which is the gateway.
const CONTROL_DEPTH: f64 = 130.0;
/// The part of its arc that a row has behind it when the gateway sends it on.
const RELAY_POINT: f64 = 0.35;

/// One row on its way to a shard.
#[derive(Clone, PartialEq)]
struct Transfer {
    send_seq: u32,
    from_x: f64,
    to_x: f64,
    columns: Vec<ColumnLabel>,
    row: GridRow,
}

/// Whether the origin of every row in the message is known. Other messages stay on their link.
pub(super) fn is_drawn_as_arcs(flight: &Flight) -> bool {
    let row_count: usize = flight.payload.iter().map(|grid| grid.rows.len()).sum();
    row_count > 0 && flight.origins.len() == row_count
}

pub(super) fn arcs(closeup: Closeup) -> AnyView {
    let transfers = closeup.select(transfers);
    let arcs = positional_list(move || transfers.get(), move |transfer| arc(closeup, transfer));
    view! { <div class="rows-shuffle">{arcs}</div> }.into_any()
}

/// An arc starts in the middle of its shard, and ends beside the middle, so that it can be told from
/// the arcs that start there.
fn transfers(model: &CloseupView) -> Vec<Transfer> {
    let column_width = 100.0 / model.shards.len().max(1) as f64;
    let mut transfers = Vec::new();
    for (column, shard) in model.shards.iter().enumerate() {
        for flight in shard.traffic.flights.iter().filter(|flight| is_drawn_as_arcs(flight)) {
            let grids = flight.payload.iter();
            let rows = grids.flat_map(|grid| grid.rows.iter().map(move |row| (grid, row)));
            let mut arrivals: Vec<_> = flight.origins.iter().zip(rows).collect();
            arrivals.sort_by_key(|(origin, _)| **origin);
            let slot_count = arrivals.len().max(2) as f64;
            for (slot, (origin, (grid, row))) in arrivals.into_iter().enumerate() {
                let Some(source) = model.shards.iter().position(|other| other.id == *origin) else {
                    continue;
                };
                transfers.push(Transfer {
                    send_seq: flight.send_seq,
                    from_x: column_width * (source as f64 + 0.5),
                    to_x: column_width * (column as f64 + (slot as f64 + 0.5) / slot_count),
                    columns: grid.columns.clone(),
                    row: row.clone(),
                });
            }
        }
    }
    transfers
}

fn arc(closeup: Closeup, transfer: ReadSignal<Transfer>) -> AnyView {
    let player = closeup.player;
    let period = player.watch_snapshot(move |snapshot| {
        let send_seq = transfer.read().send_seq;
        let message = snapshot.in_flight.iter().find(|message| message.seq == send_seq)?;
        Some(message.sent_at.0..message.due.0)
    });
    let along = Memo::new(move |_| {
        unsubscribe_on_cleanup();
        let progress = period
            .get()
            .map_or(1.0, |period| transit_fraction(period.start, period.end, player.render_time()));
        RELAY_POINT + (1.0 - RELAY_POINT) * progress
    });
    // These two polynomials are the coordinates of the cubic Bézier curve that `path` draws.
    let left = move || {
        let (t, Transfer { from_x, to_x, .. }) = (along.get(), transfer.get());
        format!("{:.2}%", from_x + (to_x - from_x) * t * t * (3.0 - 2.0 * t))
    };
    let top = move || {
        let t = along.get();
        format!("{:.2}%", 3.0 * CONTROL_DEPTH * t * (1.0 - t))
    };
    let path = move || {
        let Transfer { from_x, to_x, .. } = transfer.get();
        format!("M{from_x} 0C{from_x} {CONTROL_DEPTH} {to_x} {CONTROL_DEPTH} {to_x} 0")
    };
    let row = move || {
        unsubscribe_on_cleanup();
        transfer.with(|transfer| grid::row(closeup, &transfer.columns, &transfer.row))
    };
    view! {
        <div class="rows-arc" style=("--hue", move || grid::hue(transfer.read().row.color))>
            <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true"><path d=path /></svg>
            <i style:left=move || format!("{}%", transfer.read().to_x)></i>
            <div role="table" aria-label="Travelling row" style:left=left style:top=top>{row}</div>
        </div>
    }
    .into_any()
}
