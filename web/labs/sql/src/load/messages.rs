//! A sequence diagram of the workload's messages to a cache and to the database.
//!
//! Rates cannot show the order of a few requests, on which a miss, an invalidation or a race
//! depends. The clients stand between the two machines, so that no arrow crosses a lane. The
//! database's lane includes its gateway, and messages within the database are left out.
//!
//! Arrows are listed in the order of their arrival, followed by those still in flight. A delayed
//! `set` therefore appears below the `delete` that has overtaken it.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::load::{Arrow, Conversation, Peer};
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;

const MAX_ARROWS: usize = 10;

pub(super) fn draw(player: Player, conversation: &Conversation) -> AnyView {
    let arrived = conversation.arrived.iter().map(|arrow| (arrow, false));
    let in_flight = conversation.in_flight.values().map(|arrow| (arrow, true));
    let omitted = (arrived.len() + in_flight.len()).saturating_sub(MAX_ARROWS);
    let item = |(arrow, is_in_flight): (&Arrow, bool)| {
        let is_to_cache = arrow.peer == Peer::Cache;
        let points_left = is_to_cache != arrow.is_reply;
        let verb = arrow.label.split(' ').next().unwrap_or_default();
        let is_highlighted = highlights_part(player, verb);
        view! {
            <li class:cache=is_to_cache class:leftward=points_left class:write=arrow.is_write
                class:in-flight=is_in_flight class:marked=is_highlighted>
                <span>{arrow.label.clone()}</span>
            </li>
        }
    };
    let items = Vec::from_iter(arrived.chain(in_flight).skip(omitted).map(item));
    view! { <ol class="load-messages" aria-label="Messages of the clients">{items}</ol> }.into_any()
}
