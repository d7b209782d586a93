//! One shard's card, and the link on which its messages travel to and from the gateway.
//!
//! The column tells stored rows from copies by their place. Stored rows are in the card's tables.
//! A copy travels on the link, and then rests either in the *inbox* at the gateway's end or, if the
//! shard needs it for a join, in the *tray* at the bottom of the card.
//!
//! A message's position is the share of its real transit time that has passed, so a slow link is
//! visibly slow.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{Flight, ShardCard};
use shardlab_layout::chord::transit_fraction;
use shardlab_ui::closeup::is_hidden;
use shardlab_ui::player::{SelectedItem, Target};
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;
use shardlab_ui::widgets::transient_list::{positional_list, transient_list};

use super::grid::{grid, grids};
use super::{Closeup, crowd, nodes, roles, shuffle, splits};

/// A shard that the statement has not asked is marked as idle, but only once another has been
/// asked.
pub(super) fn column(closeup: Closeup, shard: ReadSignal<ShardCard>) -> AnyView {
    let (player, id) = (closeup.player, shard.read_untracked().id);
    let is_asked = move || shard.read().traffic.status.is_some();
    let is_down = move || shard.read().tables.is_none();
    let is_any_asked = closeup.select(|model| {
        model.statement.as_ref().is_some_and(|statement| !statement.asked_shards.is_empty())
    });
    let tables = positional_list(
        move || {
            let mut tables = shard.read().tables.clone().unwrap_or_default();
            if is_hidden(&player.text.read(), "empty-tables") {
                tables.retain(|table| !table.rows.is_empty());
                // Each table then appears on one shard, so its range says nothing.
                tables.iter_mut().for_each(|table| table.caption.clear());
            }
            tables
        },
        move |table| (move || grid(closeup, &table.read())).into_any(),
    );
    let placeholder = move || match shard.read().tables.as_deref() {
        None => Some("No running machine has these rows."),
        Some([]) => Some("No tables yet"),
        Some(_) => None,
    };
    let title = move || roles::shard_title(&player.text.read(), &closeup.model.read(), id);
    let flights = transient_list(
        move || {
            let mut flights = shard.read().traffic.flights.clone();
            flights.retain(|flight| !shuffle::is_drawn_as_arcs(flight));
            flights
        },
        |flight| flight.send_seq,
        move |flight| message(closeup, id, flight),
    );
    view! {
        <div class="rows-column" class:rows-asked=is_asked
            class:rows-idle=move || is_any_asked.get() && !is_asked()>
            <div class="closeup-card rows-shard" class:down=is_down
                role="group" aria-label=format!("Shard {id}")
                data-evidence=move || player.is_highlighted(&Target::Shard(id as u64))>
                <div class="rows-card-title">
                    <b data-pictogram=move || if is_down() { "bolt" } else { "database" }>{title}</b>
                    <span class="closeup-label">{move || shard.read().region.clone()}</span>
                    {nodes::buttons(player, move || shard.read().replicas.clone())}
                </div>
                {tables}
                {move || placeholder().map(|text| view! { <p class="closeup-label">{text}</p> })}
                {move || tray(closeup, &shard.read())}
            </div>
            {splits::handle(closeup, id)}
            <div class="rows-link">
                {move || crowd::queue(&closeup.visitors.read(), id).or_else(|| inbox(closeup, &shard.read()))}
                {flights}
            </div>
        </div>
    }
    .into_any()
}

/// The replies that the gateway has received from the shard, which rest at the gateway's end of the link.
fn inbox(closeup: Closeup, ShardCard { id, traffic, .. }: &ShardCard) -> Option<AnyView> {
    // A message in flight says more than the status would.
    let is_empty = traffic.replies.is_empty() && traffic.flights.is_empty();
    let status = traffic.status.clone().filter(|_| is_empty);
    (status.is_some() || !traffic.replies.is_empty()).then(|| {
        view! {
            <div class="rows-inbox" role="group" aria-label=format!("From shard {id}")
                data-evidence=closeup.highlights_on("replies", *id)>
                {status.map(|status| view! { <div class="closeup-label">{status}</div> })}
                {grids(closeup, &traffic.replies)}
            </div>
        }
        .into_any()
    })
}

/// The rows that the shard has been sent for the statement. An empty tray appears only if highlighted.
fn tray(closeup: Closeup, shard: &ShardCard) -> Option<AnyView> {
    let inputs = &shard.traffic.join_inputs;
    let label = if inputs.is_empty() { "no rows received" } else { "received for this query" };
    let is_highlighted = closeup.highlights_on("received", shard.id);
    (!inputs.is_empty() || is_highlighted).then(|| {
        view! {
            <div class="rows-tray" data-evidence=is_highlighted>
                <span class="closeup-label">{label}</span>
                {grids(closeup, inputs)}
            </div>
        }
        .into_any()
    })
}

/// A message on the link. The style sheet places it by `--distance`, which is 0 at the shard and 1
/// at the gateway.
fn message(closeup: Closeup, shard: usize, flight: ReadSignal<Flight>) -> AnyView {
    let player = closeup.player;
    let Flight { send_seq, is_request, label, .. } = flight.get_untracked();
    let period = player.watch_snapshot(move |snapshot| {
        let message = snapshot.in_flight.iter().find(|message| message.seq == send_seq)?;
        Some(message.sent_at.0..message.due.0)
    });
    let distance_from_shard = move || {
        unsubscribe_on_cleanup();
        // A message that has left the network is waiting for its busy or paused recipient.
        let progress = period
            .get()
            .map_or(1.0, |period| transit_fraction(period.start, period.end, player.render_time()));
        format!("{:.3}", if is_request { 1.0 - progress } else { progress })
    };
    let (arrow, direction) = if is_request { ("↑", "to") } else { ("↓", "from") };
    let description = format!("Message {direction} shard {shard}: {label}");
    let caption = move || {
        let flight = flight.read();
        flight.payload.is_empty().then(|| format!(" {}", flight.label))
    };
    view! {
        <div class="rows-flight" style=("--distance", distance_from_shard)
            data-evidence=move || closeup.highlights_on("messages", shard)>
            <button type="button" aria-label=description
                on:click=move |_| player.toggle_selection(SelectedItem::Message(send_seq), false)>
                <span class="rows-arrow">{arrow}</span>{caption}
            </button>
            {move || grids(closeup, &flight.read().payload)}
        </div>
    }
    .into_any()
}
