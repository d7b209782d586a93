//! The upper row: the controller's shard map, and each client's copy and latest request.
//!
//! The controller assigns a shard to its new owner when a migration begins, but the source keeps
//! the shard until the cut-over. Drawing the maps literally would therefore call a client stale
//! while its requests still succeed. Instead, the controller's entry has the note "moving from", and
//! a cached entry is struck out only once it leads to the wrong group. The products change their
//! maps at the cut-over, so there the entry names the source, with the note "moving to".

use leptos::prelude::*;
use shardlab_lab_shards::view::closeup::{
    ClientCard, CopyRole, GroupCard, LatestRequest, MapEntry, RequestState, ShardMap, StoreCloseup,
};
use shardlab_layout::unit;
use shardlab_ui::closeup::marks::{highlights_part, node_chip};
use shardlab_ui::player::session::PowerState;
use shardlab_ui::player::{Player, Target};
use shardlab_ui::views::display::short_name;

use super::shard_color;
use super::style::{MapStyle, Style, Vocabulary};

pub(super) fn row(player: Player, store: &StoreCloseup, style: Style) -> AnyView {
    let clients = store.clients.iter().map(|client| client_card(player, client, store, style));
    view! {
        <div class="kv-row kv-maps">{controller_card(player, store, style)}{clients.collect_view()}</div>
    }
    .into_any()
}

fn controller_card(player: Player, store: &StoreCloseup, style: Style) -> Option<AnyView> {
    let map = match style.maps {
        MapStyle::Hidden => return None,
        MapStyle::History => history(player, store, style),
        MapStyle::Small | MapStyle::Large => {
            shard_map(player, store, &store.map, "Shard map", "map", style)
        }
    };
    let pending_move = store.pending_move.as_ref().map(|pending| {
        let text = format!("move shard {} to {}", pending.shard, pending.to);
        view! {
            <div class="kv-request" data-evidence=highlights_part(player, "request operator")>
                <b data-pictogram="person">"Operator: "</b>
                <code style=("--hue", shard_color(pending.shard))>{text}</code>
                " "<span data-tone="waiting">"not committed"</span>
            </div>
        }
        .into_any()
    });
    let card = view! {
        <div class="kv-actor">
            <div class="kv-figure" data-pictogram="map" data-evidence=highlights_part(player, "controller")>
                <b>{style.words.controller()}</b>{controller_machines(player, &store.controllers)}
            </div>
            {pending_move}
            {map}
        </div>
    };
    Some(card.into_any())
}

/// A replicated controller has a tile for each machine, and a count of those that are running.
fn controller_machines(player: Player, machines: &[String]) -> AnyView {
    let chips = machines.iter().map(|machine| node_chip(player, machine)).collect_view();
    let total = machines.len();
    if total <= 1 {
        return view! { <div>{chips}</div> }.into_any();
    }
    let running = player.snapshot.with(|snapshot| {
        let members = snapshot.nodes.iter().filter(|node| machines.contains(&node.name));
        members.filter(|node| matches!(node.power, PowerState::Up)).count()
    });
    let tone = if running > total / 2 { "plain" } else { "fault" };
    view! {
        <div class="kv-controllers">{chips}</div>
        <small data-tone=tone>{format!("{running} of {total} running")}</small>
    }
    .into_any()
}

/// Each recent version exactly as it was published, beside the groups that have reached it.
fn history(player: Player, store: &StoreCloseup, style: Style) -> AnyView {
    let version = |(index, map): (usize, &ShardMap)| {
        let previous = index.checked_sub(1).map(|index| &store.map_history[index]);
        let entry = |entry: &MapEntry| {
            let is_same = |old: &MapEntry| old.shard == entry.shard && old.owner == entry.owner;
            let is_unchanged = previous.is_some_and(|map| map.entries.iter().any(is_same));
            view! {
                <span class="closeup-chip" class:kv-unchanged=is_unchanged style=("--hue", shard_color(entry.shard))>
                    {format!("{} → {}", style.words.shard(entry.shard, store), entry.owner)}
                </span>
            }
            .into_any()
        };
        let groups = store.groups.iter().filter(|group| group.map_version == Some(map.version));
        let marker = |group: &GroupCard| {
            view! { <span data-pictogram="server">{group.label.clone()}</span> }.into_any()
        };
        view! {
            <li data-evidence=highlights_part(player, &format!("v{}", map.version))>
                <b>{format!("v{}", map.version)}</b>
                {map.entries.iter().map(entry).collect_view()}
                <small>{groups.map(marker).collect_view()}</small>
            </li>
        }
        .into_any()
    };
    let versions = store.map_history.iter().enumerate().map(version).collect_view();
    view! {
        <ol class="closeup-card kv-history" aria-label="Versions of the shard map">
            <li class="closeup-label" aria-hidden="true"><span>"Shard map"</span><span>"Machines on this version"</span></li>
            {versions}
        </ol>
    }
    .into_any()
}

/// A person or a router, with its cached map and its latest request in a speech bubble.
fn client_card(player: Player, client: &ClientCard, store: &StoreCloseup, style: Style) -> AnyView {
    let name = short_name(&client.node);
    let map = client
        .map
        .as_ref()
        .filter(|_| style.maps != MapStyle::Hidden)
        .map(|map| shard_map(player, store, map, "Cached map", &format!("map {name}"), style));
    let pictogram = if style.words.is_product() { "router" } else { "person" };
    let label = match style.maps {
        MapStyle::Hidden => view! { <b>{client_title(name, store, style)}</b> }.into_any(),
        _ => node_chip(player, &client.node),
    };
    view! {
        <div class="kv-actor">
            <div class="kv-figure" data-pictogram=pictogram><div>{label}</div></div>
            {map}
            <div class="kv-request" data-evidence=highlights_part(player, &format!("request {name}"))>
                {client.request.as_ref().map(request)}
            </div>
        </div>
    }
    .into_any()
}

/// A client's name as a story tells it. A workload numbers its clients, even if it has only one.
fn client_title(name: &str, store: &StoreCloseup, style: Style) -> String {
    if style.words == Vocabulary::Vitess {
        return "VTGate".to_owned();
    }
    let stem = name.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let namesakes = store.clients.iter().filter(|other| short_name(&other.node).starts_with(stem));
    if namesakes.count() == 1 { stem } else { name }.to_owned()
}

/// The group that still has the shard although the controller has assigned it to another.
/// `None` from the cut-over on, when the new owner serves the shard.
fn source_before_cut_over(store: &StoreCloseup, shard: u16) -> Option<&str> {
    let owner = &store.map.entries.iter().find(|entry| entry.shard == shard)?.owner;
    let role = |group: &GroupCard| {
        group.shards.iter().find(|copy| copy.shard == shard).map(|copy| copy.role)
    };
    let target = store.groups.iter().find(|group| group.label == *owner)?;
    if target.map_version.is_none() || role(target).is_some_and(|role| role != CopyRole::Incoming) {
        return None;
    }
    let has_shard = |group: &&GroupCard| role(group).is_some_and(|role| role != CopyRole::Incoming);
    store.groups.iter().find(has_shard).map(|group| group.label.as_str())
}

/// Draws the controller's map or a cached one. `part` is the name by which a lesson highlights it.
fn shard_map(
    player: Player,
    store: &StoreCloseup,
    map: &ShardMap,
    title: &str,
    part: &str,
    style: Style,
) -> AnyView {
    // A cached entry that names the source leads to the right group until the cut-over.
    let is_misleading = |entry: &MapEntry| {
        entry.is_stale && source_before_cut_over(store, entry.shard) != Some(entry.owner.as_str())
    };
    let entry = |entry: &MapEntry| {
        let mark = player.is_highlighted(&Target::Shard(entry.shard.into()));
        let source = source_before_cut_over(store, entry.shard).filter(|_| !entry.is_stale);
        let assigned = style.words.group(&entry.owner, store);
        let (owner, moving) = match source {
            Some(source) if style.words.is_product() => {
                (style.words.group(source, store), Some(format!("moving to {assigned}")))
            }
            Some(source) => (assigned, Some(format!("moving from {source}"))),
            None => (assigned, None),
        };
        let is_stale = is_misleading(entry);
        view! {
            <li class:kv-stale=is_stale data-evidence=mark
                style=("--hue", shard_color(entry.shard))>
                <b>{entry.bounds.clone().unwrap_or_else(|| style.words.shard(entry.shard, store))}</b>
                <span data-pictogram="server" role=is_stale.then_some("deletion")>{owner}</span>
                {moving.map(|text| view! { <small class="kv-moving">{text}</small> })}
            </li>
        }
    };
    let is_stale = map.entries.iter().any(is_misleading);
    view! {
        <div class="closeup-card kv-sheet" data-evidence=highlights_part(player, part)>
            <div class="kv-map-title">
                {format!("{title} v{}", map.version)}
                <b data-tone="waiting">{is_stale.then_some(" · stale")}</b>
            </div>
            <ul class="kv-map">{map.entries.iter().map(entry).collect_view()}</ul>
        </div>
    }
    .into_any()
}

/// The request and its outcome so far, including the detours that it took.
fn request(request: &LatestRequest) -> AnyView {
    let (tone, mut status) = match &request.state {
        RequestState::Waiting => ("waiting", "waiting".to_owned()),
        // An answer may be stale, so it does not get the color that means "good".
        RequestState::Answered { answer, latency } => {
            ("plain", format!("→ {answer} in {}", unit::time(latency.0 as f64)))
        }
        RequestState::Failed(reason) => ("fault", reason.clone()),
    };
    for (count, noun) in [(request.redirects, "refusals"), (request.timeouts, "timeouts")] {
        if count > 0 {
            status += &format!(", {}", unit::quantity(count, noun));
        }
    }
    view! {
        <code style=("--hue", shard_color(request.shard))>{request.text.clone()}</code>
        " "<span data-tone=tone>{status}</span>
    }
    .into_any()
}
