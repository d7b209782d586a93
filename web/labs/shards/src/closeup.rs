//! The close-up of a sharded store: who believes that a shard is where, and where its keys are.
//!
//! The controller and the clients form the upper row, and the groups the lower one. Messages
//! travel in the gap between the rows, so that they never cover the keys. Two groups stand apart,
//! and a shard moves through the lane between them. Ranges add a key line at the top.

mod groups;
mod key_line;
mod maps;
mod network;
mod network_card;
mod style;
mod summary;

use shardlab_layout::palette::hue_color;
use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_lab_shards::view::closeup::{StoreCloseup, store_closeup};
use shardlab_ui::closeup::{CloseupOptions, publish_message_labels, publish_name_colors};
use shardlab_ui::player::Player;

use style::{Cards, MapStyle, Style, Vocabulary};

pub(crate) fn closeup(player: Player, cluster: usize) -> AnyView {
    let style = Memo::new(move |_| Style::new(&CloseupOptions::parse(&player.text.read())));
    let store = player.watch_sampled(move |session| {
        let mut store = store_closeup(session, cluster).unwrap_or_default();
        let options = CloseupOptions::parse(session.text());
        style::remove_hidden(&mut store, &options);
        store
    });
    publish_message_labels(cluster, move || {
        store
            .read()
            .messages
            .iter()
            .map(|message| (message.send_seq, message.text.clone()))
            .collect()
    });
    publish_name_colors(move || name_colors(&store.read()));
    (move || picture(player, store, style.get())).into_any()
}

fn picture(player: Player, store: Memo<StoreCloseup>, style: Style) -> AnyView {
    let cards = move || match groups::arrangement(&store.read(), style) {
        Cards::Groups => groups::row(player, &store.read(), style),
        Cards::Machines => groups::by_machine(player, &store.read(), style),
    };
    view! {
        <div class="kv-closeup" class:kv-large-map={style.maps == MapStyle::Large}
            class:kv-no-maps={style.maps == MapStyle::Hidden}
            class:kv-products=style.words.is_product()
            class:kv-router-below={style.words == Vocabulary::Vitess} data-role="shards-closeup">
            {move || store.read().network_card.as_ref().map(network_card::chart)}
            {move || key_line::line(player, &store.read(), style)}
            {key_line::split_sliders()}
            {move || maps::row(player, &store.read(), style)}
            {network::band(player, store, style)}
            <div class="kv-floor">{cards}{network::lane(player, store, style)}</div>
            {move || summary::footer(player, &store.read(), style)}
        </div>
    }
    .into_any()
}

fn shard_color(shard: u16) -> String {
    hue_color(shard.into())
}

/// A key has the color of its shard.
fn name_colors(store: &StoreCloseup) -> BTreeMap<String, String> {
    let mut colors = BTreeMap::new();
    for copy in store.groups.iter().flat_map(|group| &group.shards) {
        let names =
            ["s", "shard ", "range ", "chunk "].map(|prefix| format!("{prefix}{}", copy.shard));
        let keys = copy.rows.iter().map(|row| row.key.clone());
        colors.extend(keys.chain(names).map(|name| (name, shard_color(copy.shard))));
    }
    colors
}
