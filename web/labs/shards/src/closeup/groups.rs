//! The lower row: each group with its copies of shards, key by key.
//!
//! There are two arrangements. A card for each group suits a migration, since the source's and the
//! target's copies then stand side by side. A column for each machine suits replication: every
//! replica shows its own ranges and its own log, so a follower visibly trails its leader.

use leptos::prelude::*;
use shardlab_lab_shards::view::closeup::{
    CopyRole, GroupCard, KeyRow, KeyState, LogEntryView, ShardCopy, StoreCloseup,
};
use shardlab_layout::unit;
use shardlab_ui::closeup::marks::{highlights_part, node_chip};
use shardlab_ui::player::{Player, Target};
use shardlab_ui::views::display::short_name;

use super::key_line::{MIN_REQUESTS, share_of_requests};
use super::shard_color;
use super::style::{Cards, MapStyle, Style, Vocabulary};

/// More machines than this would be too narrow to read, so their groups are drawn instead.
const MAX_MACHINES: usize = 7;

pub(super) fn row(player: Player, store: &StoreCloseup, style: Style) -> AnyView {
    let cards = store.groups.iter().map(|group| card(player, group, store, style));
    view! { <div class="kv-row kv-groups">{cards.collect_view()}</div> }.into_any()
}

/// The machines that host the drawn groups, in the order of their numbers.
pub(super) fn machines(store: &StoreCloseup) -> Vec<&String> {
    let mut machines = Vec::from_iter(store.groups.iter().flat_map(|group| &group.machines));
    machines.sort_by_key(|name| (name.len(), *name));
    machines.dedup();
    machines
}

/// The cards that are actually drawn, at which messages must aim.
pub(super) fn arrangement(store: &StoreCloseup, style: Style) -> Cards {
    if style.cards == Cards::Machines && machines(store).len() <= MAX_MACHINES {
        Cards::Machines
    } else {
        Cards::Groups
    }
}

/// A column for each machine and a row for each group, so that the replicas of a group line up.
pub(super) fn by_machine(player: Player, store: &StoreCloseup, style: Style) -> AnyView {
    let machines = machines(store);
    let column = |machine: &String| {
        let replicas =
            store.groups.iter().map(|group| replica(player, group, machine, store, style));
        view! {
            <div class="closeup-card">
                <div class="kv-heading" data-pictogram="server">{node_chip(player, machine)}</div>
                {replicas.collect_view()}
            </div>
        }
        .into_any()
    };
    let columns = machines.into_iter().map(column).collect_view();
    view! { <div class="kv-row kv-machines">{columns}</div> }.into_any()
}

/// The group's replica on `machine`, or an empty cell.
fn replica(
    player: Player,
    group: &GroupCard,
    machine: &String,
    store: &StoreCloseup,
    style: Style,
) -> AnyView {
    if !group.machines.contains(machine) {
        return view! { <div class="kv-replica"></div> }.into_any();
    }
    let is_leader = group.leader.as_ref() == Some(machine);
    let mark = is_leader && highlights_part(player, "leaders");
    let role = if is_leader { "leader" } else { "follower" };
    let running = group.replicas.iter().find(|replica| replica.machine == *machine);
    // A crashed machine has no state to read. The group's shards mark its place, but without their
    // keys, which may have been written since the crash.
    let placeholder =
        |copy: &ShardCopy| ShardCopy { rows: Vec::new(), omitted_keys: 0, ..copy.clone() };
    let copies: Vec<ShardCopy> = match running {
        Some(replica) => replica.shards.clone(),
        None => group.shards.iter().map(placeholder).collect(),
    };
    let copies = copies.iter().map(|copy| shard(player, copy, short_name(machine), store, style));
    view! {
        <div class="kv-replica" data-replica=role data-evidence=mark>
            <small data-pictogram=is_leader.then_some("crown")>{role}</small>
            <div class="kv-shards">{copies.collect_view()}</div>
            {running.and_then(|replica| log(player, &replica.log))}
        </div>
    }
    .into_any()
}

/// A replica's latest log entries, which are dashed until it knows that they are committed.
fn log(player: Player, entries: &[LogEntryView]) -> Option<AnyView> {
    let cell = |entry: &LogEntryView| {
        view! {
            <li class:kv-split-entry=entry.is_split class:kv-uncommitted=!entry.is_committed
                data-evidence=highlights_part(player, &entry.text)>{entry.text.clone()}</li>
        }
        .into_any()
    };
    let cells = entries.iter().map(cell).collect_view();
    (!entries.is_empty()).then(|| {
        view! { <div class="kv-log"><small>"Raft log"</small><ol>{cells}</ol></div> }.into_any()
    })
}

/// A group's machines, its share of the load and its shards.
fn card(player: Player, group: &GroupCard, store: &StoreCloseup, style: Style) -> AnyView {
    // Vitess knows a group only as a shard, so machine names would be a second set of names.
    let named_machines = group.machines.iter().filter(|_| style.words != Vocabulary::Vitess);
    let machines = named_machines.map(|node| node_chip(player, node));
    let title =
        style.words.is_product().then(|| view! { <b>{style.words.group(&group.label, store)}</b> });
    // Groups on the same machines differ only in the number that ends their labels.
    let ordinal = group.label.find('(').map(|start| group.label[start..].to_owned());
    let version = group.map_version.filter(|version| *version > 0);
    let is_behind = version.is_some_and(|version| version < store.map.version);
    let shown_version =
        version.filter(|_| style.maps == MapStyle::History || (style.has_lag && is_behind));
    let placeholder = group.shards.is_empty().then_some(match version {
        None if group.map_version.is_some() => "Empty",
        None => "Not serving",
        Some(_) if store.omitted_shards > 0 => "None of the shards shown",
        Some(_) => "Empty",
    });
    let copies = group.shards.iter().map(|copy| shard(player, copy, &group.label, store, style));
    view! {
        <div class="closeup-card" data-evidence=highlights_part(player, &format!("group {}", group.label))>
            <div class="kv-heading" data-pictogram="server">
                {title}{machines.collect_view()}{ordinal}{load_meter(group, store)}
                <span class="kv-version closeup-label" data-tone=is_behind.then_some("waiting")>
                    {shown_version.map(|version| format!("on map v{version}"))}
                </span>
            </div>
            <div class="kv-shards">{copies.collect_view()}</div>
            {placeholder.map(|text| view! { <p class="kv-empty closeup-label">{text}</p> })}
        </div>
    }
    .into_any()
}

/// The share of recent requests that were for the ranges which the group serves now.
fn load_meter(group: &GroupCard, store: &StoreCloseup) -> Option<AnyView> {
    if store.ranges.is_empty() || store.request_count < MIN_REQUESTS {
        return None;
    }
    let serves = |shard: u16| {
        group.shards.iter().any(|copy| copy.shard == shard && copy.role != CopyRole::Incoming)
    };
    let ranges = store.ranges.iter().filter(|range| serves(range.shard));
    let requests: u64 = ranges.flat_map(|range| range.requests.values()).sum();
    let share = share_of_requests(requests, store);
    let text = format!("{share} of load");
    let meter =
        view! { <span class="kv-meter"><i style=("--load", share)></i><b>{text}</b></span> };
    Some(meter.into_any())
}

/// The keys that a move's source has changed since it copied them, and so must send again.
fn changed_keys<'s>(store: &'s StoreCloseup, source: &ShardCopy) -> Vec<&'s str> {
    if !matches!(source.role, CopyRole::Serving | CopyRole::Frozen) {
        return Vec::new();
    }
    let copies = store.groups.iter().flat_map(|group| &group.shards);
    let targets =
        copies.filter(|copy| copy.shard == source.shard && copy.role == CopyRole::Incoming);
    let outdated =
        targets.flat_map(|copy| &copy.rows).filter(|row| row.state == KeyState::Outdated);
    outdated.map(|row| row.key.as_str()).collect()
}

/// One copy of a shard. A lesson can highlight it on a single group, as in `s1 on n2`.
fn shard(
    player: Player,
    copy: &ShardCopy,
    group: &str,
    store: &StoreCloseup,
    style: Style,
) -> AnyView {
    let (tone, role) = match copy.role {
        CopyRole::Serving => ("plain", "serving"),
        CopyRole::StillServing => ("waiting", "still serving"),
        CopyRole::Frozen => ("waiting", "frozen"),
        CopyRole::Incoming => ("moved", "incoming"),
        CopyRole::Fetching => ("moved", "serving, fetching"),
    };
    let pictogram = if copy.role == CopyRole::Frozen { "lock" } else { "database" };
    let changed_keys = changed_keys(store, copy);
    let name = format!("s{}", copy.shard);
    let mark = player.is_highlighted(&Target::Shard(copy.shard.into()))
        || highlights_part(player, &format!("{name} on {group}"));
    let rows = copy
        .rows
        .iter()
        .map(|row| key_row(player, row, group, changed_keys.contains(&row.key.as_str())));
    // The count of a sample would understate the backlog.
    let backlog = (!changed_keys.is_empty() && copy.omitted_keys == 0)
        .then(|| format!("{} to resend", changed_keys.len()));
    let omitted =
        (copy.omitted_keys > 0).then(|| format!("+ {} more", unit::with_commas(copy.omitted_keys)));
    view! {
        <div class="kv-shard" data-copy=role data-evidence=mark style=("--hue", shard_color(copy.shard))>
            <div class="kv-heading">
                <b data-pictogram=pictogram>{style.words.shard(copy.shard, store)}</b><span class="closeup-label" data-tone=tone>{role}</span>
                {backlog.map(|text| view! { <small class="kv-backlog">{text}</small> })}
            </div>
            <ul>
                {rows.collect_view()}
                {omitted.map(|text| view! { <li class="closeup-label">{text}</li> })}
            </ul>
            {copy.recorded_requests.as_deref().map(recorded_requests)}
        </div>
    }
    .into_any()
}

/// The requests that this copy would recognize if a client retried them.
fn recorded_requests(requests: &[String]) -> AnyView {
    let is_empty = requests.is_empty();
    let text = if is_empty { "nothing".to_owned() } else { requests.join(", ") };
    view! {
        <p class="kv-record" class:kv-no-record=is_empty><small>"Already applied"</small><code>{text}</code></p>
    }
    .into_any()
}

/// A key with its value. A note about a migration or a loss takes precedence over its old values.
fn key_row(player: Player, row: &KeyRow, group: &str, is_changed: bool) -> AnyView {
    let (state, note) = match row.state {
        KeyState::Current if is_changed => ("changed", Some("changed")),
        KeyState::Current => ("current", None),
        KeyState::Missing => ("missing", Some("not yet")),
        KeyState::Outdated => ("outdated", Some("old")),
        KeyState::Lost if row.is_stored => ("lost", Some("(newer write lost)")),
        KeyState::Lost => ("lost", Some("lost")),
    };
    let mark = player.is_highlighted(&Target::Row(row.key.clone()))
        || highlights_part(player, &format!("{} on {group}", row.key))
        || (is_changed && highlights_part(player, "changed"));
    let history =
        (!row.old_values.is_empty()).then(|| format!("was {}", row.old_values.join(", ")));
    let note = note.map(String::from).or(history);
    view! {
        <li class="closeup-chip kv-key" data-state=state data-evidence=mark>
            <span>{row.key.clone()}</span>
            <b>{row.value.clone()}</b>
            {note.map(|note| view! { <small>{note}</small> })}
        </li>
    }
    .into_any()
}
