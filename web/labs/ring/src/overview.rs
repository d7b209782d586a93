//! Describes a simulated cluster for the stage's picture, and words its figures.

use leptos::prelude::*;
use shardlab_lab_ring::view::view_model::{MigrationView, key_map, latest_migration};
use shardlab_layout::key_map::overview::{Machine, Overview, Summary, Transfer, weight_note};
use shardlab_layout::key_map::{KeyMap, Scheme, rule};
use shardlab_layout::picture::model::{Note, Tone};
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::cluster::strategy_heading;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{
    ClusterSnapshot, Duration, MemberStatus, NodeSnapshot, Role, Session, Snapshot,
};

/// In an endless run, a finished change stays highlighted for this long.
const MIGRATION_SHOWN_FOR: Duration = Duration::seconds(15);

/// Follows playback a few times a second, and not on every frame.
pub(crate) fn watch(player: Player, cluster: usize) -> Memo<Overview> {
    Memo::new(move |_| {
        player.text.track();
        player.coarse_revision.track();
        let snapshot = player.snapshot.read_untracked();
        player.read(|session| read(session, &snapshot, cluster)).unwrap_or_default()
    })
}

pub(crate) fn read(session: &Session, snapshot: &Snapshot, cluster: usize) -> Option<Overview> {
    let (state, map) = (snapshot.clusters.get(cluster)?, key_map(session, cluster)?);
    let is_shown = |migration: &MigrationView| {
        !session.is_endless() || migration.age.is_none_or(|age| age < MIGRATION_SHOWN_FOR)
    };
    let migration = latest_migration(session, cluster).filter(is_shown).unwrap_or_default();
    let machines = map.nodes.iter().enumerate().filter_map(|(index, load)| {
        Some(machine(index, snapshot.nodes.get(load.id.index())?, &migration))
    });
    let all_machines = snapshot.nodes.iter().filter(|node| node.role == Role::Storage);
    let mut overview = Overview {
        machines: machines.collect(),
        transfers: transfers(&map, &migration, snapshot),
        max_copies: all_machines.map(|node| node.keys).max().unwrap_or(0),
        is_simulated: true,
        map,
        ..Overview::default()
    };
    let activity = state.activity.as_deref().map(readable);
    let is_weighted = overview.machines.iter().any(|machine| ![0, 100].contains(&machine.weight));
    let titles = titles(state, &overview.map.scheme, is_weighted);
    let explanation = format!("{} A line marks each machine's fair share.", rule(&overview.map));
    // Side by side, a picture's headline must tell it from the others.
    let join =
        join_headline(&overview).filter(|_| activity.is_none() && snapshot.clusters.len() == 1);
    overview.explanations.extend(join.is_some().then(|| format!("{}. {explanation}", titles[0])));
    overview.explanations.push(explanation);
    overview.headlines = join.into_iter().chain(titles).collect();
    overview.summary = summary(&overview, activity);
    Some(overview)
}

fn machine(index: usize, node: &NodeSnapshot, migration: &MigrationView) -> Machine {
    let is_member = node.member_status != MemberStatus::NonMember;
    // An interrupted join leaves the machine outside the cluster.
    let is_new = is_member && migration.joiners.contains(&node.id);
    let note = |tone, text: &str| Some(Note::new(tone, text.to_owned()));
    let status = match node.member_status {
        MemberStatus::Joining => note(Tone::Moved, "joining"),
        MemberStatus::Leaving => note(Tone::Moved, "leaving"),
        MemberStatus::Behind => note(Tone::Waiting, "catching up"),
        MemberStatus::Suspected => note(Tone::Waiting, "suspected"),
        MemberStatus::NonMember => note(Tone::Neutral, "not in use"),
        MemberStatus::Serving if is_new => note(Tone::Moved, "joined"),
        MemberStatus::Serving => weight_note(node.weight),
    };
    Machine { index, weight: if is_member { node.weight } else { 0 }, is_new, status }
}

fn transfers(map: &KeyMap, migration: &MigrationView, snapshot: &Snapshot) -> Vec<Transfer> {
    let ends = |from, to| Some([map.node_index(from)?, map.node_index(to)?]);
    let moves = migration.moves.iter().filter_map(|moved| {
        Some(Transfer {
            ends: ends(moved.source, moved.destination)?,
            moved_copies: moved.count,
            is_flowing: false,
        })
    });
    let mut transfers: Vec<Transfer> = moves.collect();
    for ends in snapshot.streams.iter().filter_map(|stream| ends(stream.from, stream.to)) {
        match transfers.iter_mut().find(|transfer| transfer.ends == ends) {
            Some(transfer) => transfer.is_flowing = true,
            None => transfers.push(Transfer { ends, moved_copies: 0, is_flowing: true }),
        }
    }
    transfers
}

/// The copies that the cluster should store.
fn total_copies(map: &KeyMap) -> u64 {
    let members = map.nodes.iter().filter(|node| node.is_member).count();
    map.key_count * map.replicas.min(members).max(1) as u64
}

/// The result of the latest change, if all of its data went to one new machine.
fn join_headline(overview: &Overview) -> Option<String> {
    let joiner = overview.machines.iter().find(|machine| machine.is_new)?;
    let taken = overview.received_copies(joiner.index);
    (taken > 0 && taken == overview.moved_copies()).then(|| {
        let total = unit::quantity(total_copies(&overview.map), overview.noun());
        let name = &overview.map.nodes[joiner.index].name;
        format!("{name} joined and took {} of {total}", unit::count(taken as f64))
    })
}

/// `activity` is the change in progress, such as `n5 joins`.
fn summary(overview: &Overview, activity: Option<String>) -> Summary {
    let map = &overview.map;
    let count = |value: u64| unit::count(value as f64);
    let summary = |tone, figure, lines| Summary { figure: Note::new(tone, figure), lines };
    let of_all_keys = |state: &str| vec![format!("of {} keys {state}", count(map.key_count))];
    let (moved, total) = (overview.moved_copies(), total_copies(map));
    if map.lost_count > 0 {
        // A key that is still stored counts as lost if its last write is on no disk.
        let stored: u64 = map.nodes.iter().map(|node| node.copies).sum();
        let state = if stored < total { "lost" } else { "not durable" };
        summary(Tone::Fault, count(map.lost_count), of_all_keys(state))
    } else if map.unavailable_count > 0 {
        summary(Tone::Waiting, count(map.unavailable_count), of_all_keys("unavailable"))
    } else if moved > 0 && total > 0 {
        let lines = vec![
            "of the data moved".to_owned(),
            format!("{} of {} {}", count(moved), count(total), overview.noun()),
            activity.unwrap_or_else(|| "in the last change".to_owned()),
        ];
        summary(Tone::Moved, unit::percent(moved as f64 / total as f64), lines)
    } else {
        let mut lines = vec![if map.key_count == 1 { "key" } else { "keys" }.to_owned()];
        lines.extend((map.replicas > 1).then(|| format!("replication factor {}", map.replicas)));
        lines.extend(activity);
        summary(Tone::Neutral, count(map.key_count), lines)
    }
}

fn titles(state: &ClusterSnapshot, scheme: &Scheme, is_weighted: bool) -> Vec<String> {
    let mut heading = strategy_heading(&state.strategy);
    if !state.name.is_empty() && state.name != state.strategy {
        heading = format!("{} · {heading}", state.name);
    }
    let mut titles = Vec::new();
    if let Scheme::Shards(owners) = scheme {
        titles.push(format!("{heading}: {}", unit::quantity(owners.len() as u64, "shards")));
    }
    if state.vnodes > 1 {
        let basis = if is_weighted { "unit of weight" } else { "machine" };
        titles.push(format!("{heading} with {} virtual nodes per {basis}", state.vnodes));
        titles.push(format!("{heading}, {} virtual nodes", state.vnodes));
    }
    titles.push(heading);
    titles
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::finished;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn moved_share_counts_copies_and_yields_to_lost_keys() {
        let session = finished("ring 4 nodes, 3 replicas\nload 1000 keys");
        let mut overview = read(&session, &session.snapshot(), 0).unwrap();
        overview.transfers = vec![Transfer { moved_copies: 600, ..Transfer::default() }];
        assert_eq!(summary(&overview, None).figure.text, unit::percent(0.2));
        assert_eq!(summary(&overview, None).lines[1], "600 of 3,000 copies");
        overview.map.lost_count = 7;
        assert_eq!(summary(&overview, None).figure.text, "7");
    }
}
