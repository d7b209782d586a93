//! The figures that the picture shows, and their wording.
//!
//! With three replicas, a fifth machine takes a copy of 60 % of the keys, but that is only 20 % of
//! the stored data. Every count and share here is therefore of *copies*, so that they agree with
//! each other and with the rule that a join moves 1/N of the data.

use std::collections::BTreeMap;

use shardlab_lab_ring::view::view_model::{MigrationView, latest_migration, split_points};
use shardlab_layout::picture::model::{Note, Tone};
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::cluster::strategy_heading;
use shardlab_ui::player::session::{
    ClusterSnapshot, Duration, MemberStatus, NodeSnapshot, Role, Session, Snapshot,
};
use shardlab_ui::views::display::short_name;

/// In an endless run, a finished change stays highlighted for this long.
const MIGRATION_SHOWN_FOR: Duration = Duration::seconds(15);

/// One cluster at the playhead.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct RingModel {
    pub(crate) name: String,
    /// Whether the scenario has other clusters.
    pub(crate) is_compared: bool,
    /// Wordings of the title, from the longest to the shortest.
    pub(crate) titles: Vec<String>,
    /// A sentence that tells a newcomer how to read the ring.
    pub(crate) explanation: String,
    /// Replaces the ring under modulo hashing, where a machine's keys form no arcs.
    pub(crate) modulus: Option<usize>,
    pub(crate) replicas: u64,
    pub(crate) live_keys: u64,
    pub(crate) unavailable_keys: u64,
    pub(crate) lost_keys: u64,
    /// The change in progress, such as `n5 joins`.
    pub(crate) activity: Option<String>,
    /// The copies on the fullest machine of any cluster, so that compared bars share a scale.
    pub(crate) max_copies: u64,
    pub(crate) machines: Vec<Machine>,
    pub(crate) transfers: Vec<Transfer>,
}

/// A storage node and the data on it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Machine {
    pub(crate) id: u32,
    pub(crate) name: String,
    pub(crate) copies: u64,
    /// Whether the latest change added this machine.
    pub(crate) is_new: bool,
    /// The membership status, unless the machine is simply serving.
    pub(crate) status: Option<Note>,
}

/// Data that one machine is sending to another, or has sent in the latest change.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Transfer {
    /// The IDs of the source and the destination.
    pub(crate) ends: [u32; 2],
    /// Zero for a catch-up, which moves no ownership.
    pub(crate) moved_copies: u64,
    pub(crate) is_flowing: bool,
}

/// The most important figure of the moment, such as "20 %", and the lines that explain it.
pub(crate) struct Summary {
    pub(crate) figure: Note,
    pub(crate) lines: Vec<String>,
}

impl RingModel {
    pub(crate) fn read(session: &Session, snapshot: &Snapshot, cluster: usize) -> Option<Self> {
        let state = snapshot.clusters.get(cluster)?;
        let is_shown = |migration: &MigrationView| {
            !session.is_endless() || migration.age.is_none_or(|age| age < MIGRATION_SHOWN_FOR)
        };
        let migration = latest_migration(session, cluster).filter(is_shown).unwrap_or_default();
        let nodes: Vec<&NodeSnapshot> = storage_nodes(snapshot, cluster).collect();
        let owner_count = nodes.iter().filter(|node| node.key_space_ppm > 0).count();
        let member_count =
            nodes.iter().filter(|node| node.member_status != MemberStatus::NonMember).count();
        let modulus = (state.strategy == "modulo").then_some(owner_count);
        let all_machines = snapshot.nodes.iter().filter(|node| node.role == Role::Storage);
        Some(Self {
            name: state.name.clone(),
            is_compared: snapshot.clusters.len() > 1,
            titles: titles(
                state,
                nodes.iter().any(|node| node.key_space_ppm > 0 && node.weight != 100),
            ),
            explanation: split_points(session, cluster)
                .map_or_else(|| explanation(state, modulus), |splits| range_explanation(&splits)),
            modulus,
            replicas: u64::from(state.replicas).min(member_count as u64).max(1),
            live_keys: state.live_keys,
            unavailable_keys: state.unavailable_keys,
            lost_keys: state.lost_keys,
            activity: state.activity.as_deref().map(readable),
            max_copies: all_machines.map(|node| node.keys).max().unwrap_or(0),
            machines: nodes.iter().map(|node| Machine::new(node, &migration)).collect(),
            transfers: transfers(&migration, snapshot),
        })
    }

    /// Without replication, a copy is simply called a key.
    pub(crate) fn noun(&self) -> &'static str {
        if self.replicas > 1 { "copies" } else { "keys" }
    }

    pub(crate) fn received_copies(&self, machine: &Machine) -> u64 {
        let incoming = self.transfers.iter().filter(|transfer| transfer.ends[1] == machine.id);
        incoming.map(|transfer| transfer.moved_copies).sum()
    }

    pub(crate) fn sent_copies(&self, machine: &Machine) -> u64 {
        let outgoing = self.transfers.iter().filter(|transfer| transfer.ends[0] == machine.id);
        outgoing.map(|transfer| transfer.moved_copies).sum()
    }

    /// The result of the latest change, if it is complete and all of its data went to one new machine.
    pub(crate) fn join_headline(&self) -> Option<String> {
        let joiner = self.machines.iter().find(|machine| machine.is_new)?;
        let taken = self.received_copies(joiner);
        (self.activity.is_none() && taken > 0 && taken == self.moved_copies()).then(|| {
            let total = unit::quantity(self.live_keys * self.replicas, self.noun());
            format!("{} joined and took {} of {total}", joiner.name, unit::count(taken as f64))
        })
    }

    pub(crate) fn moved_copies(&self) -> u64 {
        self.transfers.iter().map(|transfer| transfer.moved_copies).sum()
    }

    pub(crate) fn summary(&self) -> Summary {
        let count = |value: u64| unit::count(value as f64);
        let summary = |tone, figure, lines| Summary { figure: Note::new(tone, figure), lines };
        let of_all_keys = |state: &str| vec![format!("of {} keys {state}", count(self.live_keys))];
        let (moved, total) = (self.moved_copies(), self.live_keys * self.replicas);
        if self.lost_keys > 0 {
            // A key that is still stored counts as lost if its last write is on no disk.
            let stored: u64 = self.machines.iter().map(|machine| machine.copies).sum();
            let state = if stored < total { "lost" } else { "not durable" };
            summary(Tone::Fault, count(self.lost_keys), of_all_keys(state))
        } else if self.unavailable_keys > 0 {
            summary(Tone::Waiting, count(self.unavailable_keys), of_all_keys("unavailable"))
        } else if moved > 0 && total > 0 {
            let lines = vec![
                "of the data moved".to_owned(),
                format!("{} of {} {}", count(moved), count(total), self.noun()),
                self.activity.clone().unwrap_or_else(|| "in the last change".to_owned()),
            ];
            summary(Tone::Moved, unit::percent(moved as f64 / total as f64), lines)
        } else {
            let mut lines = vec![if self.live_keys == 1 { "key" } else { "keys" }.to_owned()];
            lines.extend(
                (self.replicas > 1).then(|| format!("replication factor {}", self.replicas)),
            );
            lines.extend(self.activity.clone());
            summary(Tone::Neutral, count(self.live_keys), lines)
        }
    }
}

impl Machine {
    fn new(node: &NodeSnapshot, migration: &MigrationView) -> Self {
        // An interrupted join leaves the machine outside the cluster.
        let is_new =
            migration.joiners.contains(&node.id) && node.member_status != MemberStatus::NonMember;
        let note = |tone, text: &str| Some(Note::new(tone, text.to_owned()));
        let status = match node.member_status {
            MemberStatus::Joining => note(Tone::Moved, "joining"),
            MemberStatus::Leaving => note(Tone::Moved, "leaving"),
            MemberStatus::Behind => note(Tone::Waiting, "catching up"),
            MemberStatus::Suspected => note(Tone::Waiting, "suspected"),
            MemberStatus::NonMember => note(Tone::Neutral, "not in use"),
            MemberStatus::Serving if is_new => note(Tone::Moved, "joined"),
            MemberStatus::Serving if node.weight != 100 => {
                note(Tone::Neutral, &format!("weight {}", f64::from(node.weight) / 100.0))
            }
            MemberStatus::Serving => None,
        };
        Self {
            id: node.id.0,
            name: short_name(&node.name).to_owned(),
            copies: node.keys,
            is_new,
            status,
        }
    }
}

pub(crate) fn storage_nodes(
    snapshot: &Snapshot,
    cluster: usize,
) -> impl Iterator<Item = &NodeSnapshot> {
    let nodes = snapshot.nodes.iter();
    nodes.filter(move |node| node.cluster as usize == cluster && node.role == Role::Storage)
}

fn transfers(migration: &MigrationView, snapshot: &Snapshot) -> Vec<Transfer> {
    let moves = migration.moves.iter().map(|moved| Transfer {
        ends: [moved.source.0, moved.destination.0],
        moved_copies: moved.count,
        is_flowing: false,
    });
    let mut transfers: Vec<Transfer> = moves.collect();
    for stream in &snapshot.streams {
        let ends = [stream.from.0, stream.to.0];
        match transfers.iter_mut().find(|transfer| transfer.ends == ends) {
            Some(transfer) => transfer.is_flowing = true,
            None => transfers.push(Transfer { ends, moved_copies: 0, is_flowing: true }),
        }
    }
    transfers
}

/// The number of slots of each machine that owns any. Empty under other strategies.
fn slot_counts(state: &ClusterSnapshot) -> Vec<u64> {
    let mut counts: BTreeMap<u32, u64> = BTreeMap::new();
    if state.strategy == "slots" {
        for run in &state.slot_runs {
            *counts.entry(run.owner.0).or_default() += u64::from(run.length);
        }
    }
    counts.into_values().collect()
}

fn titles(state: &ClusterSnapshot, is_weighted: bool) -> Vec<String> {
    let mut heading = strategy_heading(&state.strategy);
    if !state.name.is_empty() && state.name != state.strategy {
        heading = format!("{} · {heading}", state.name);
    }
    let mut titles = Vec::new();
    let slot_count: u64 = slot_counts(state).iter().sum();
    if slot_count > 0 {
        titles.push(format!("{heading}: {}", unit::quantity(slot_count, "shards")));
    }
    if state.vnodes > 1 {
        let basis = if is_weighted { "unit of weight" } else { "machine" };
        titles.push(format!("{heading} with {} virtual nodes per {basis}", state.vnodes));
        titles.push(format!("{heading}, {} virtual nodes", state.vnodes));
    }
    titles.extend([heading, state.name.clone()]);
    titles
}

/// All ranges have arcs of one length, which must not be mistaken for equal amounts of data.
fn range_explanation(splits: &[String]) -> String {
    const MAX_LISTED_CHARS: usize = 30;
    let rule = "An arc is one range, however full it is.";
    let listed = splits.join("”, “");
    if (1..=MAX_LISTED_CHARS).contains(&listed.chars().count()) {
        format!("{rule} The splits are at “{listed}”.")
    } else {
        rule.to_owned()
    }
}

fn explanation(state: &ClusterSnapshot, modulus: Option<usize>) -> String {
    let slots = slot_counts(state);
    if let Some((&fewest, &most)) = slots.iter().min().zip(slots.iter().max()) {
        let from = if fewest == most {
            String::new()
        } else {
            format!("{} to ", unit::count(fewest as f64))
        };
        let owned = unit::quantity(most, "shards");
        format!("An arc is a run of whole shards. Each owner has {from}{owned}.")
    } else if let Some(modulus) = modulus {
        format!("A key belongs to the machine at position hash(key) mod {modulus}.")
    } else if state.ring_points.is_empty() {
        "The circle stands for all keys. An arc has the color of the machine that owns it."
            .to_owned()
    } else if state.replicas > 1 {
        "Each tick is a key. It is stored by the machine of its arc and the next ones clockwise."
            .to_owned()
    } else {
        "Each tick is a key. It is stored by the machine that has the color of its arc.".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn moved_share_counts_copies_and_yields_to_lost_keys() {
        let transfers = vec![Transfer { moved_copies: 600, ..Transfer::default() }];
        let model = RingModel { replicas: 3, live_keys: 1_000, transfers, ..RingModel::default() };
        assert_eq!(model.summary().figure.text, unit::percent(0.2));
        assert_eq!(model.summary().lines[1], "600 of 3,000 copies");
        assert_eq!(RingModel { lost_keys: 7, ..model }.summary().figure.text, "7");
    }
}
