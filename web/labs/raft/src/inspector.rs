//! This lab's two hooks into the inspector, the page's panel for the selected item.
//!
//! A log entry gets a panel of its own. A replica gets the panel of every node, to which this
//! module adds a status badge and Raft's actions.

use leptos::prelude::*;

use super::appearance::ReplicaState;
use super::entry::EntryPanel;
use super::replicas;
use shardlab_lab_raft::view::view_model::{MembershipStatus, ReplicaView};
use shardlab_ui::lab::{NodeDetails, StatusBadge};
use shardlab_ui::player::session::{NodeSnapshot, PowerState};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::action::{ScenarioAction, action};

/// `None` unless a log entry is selected.
pub(super) fn log_entry_panel(player: Player, selected: &SelectedItem) -> Option<AnyView> {
    let SelectedItem::LogEntry { node: name, index } = selected.clone() else { return None };
    Some(view! { <EntryPanel player=player name=name index=index /> }.into_any())
}

/// `None` if the node is not a Raft replica.
pub(super) fn node_details(player: Player, node: &NodeSnapshot) -> Option<NodeDetails> {
    replicas(player).with(|replicas| {
        let replica = replicas.iter().find(|replica| replica.id == node.id)?;
        let state = ReplicaState::of(node, replica);
        Some(NodeDetails {
            status_badge: StatusBadge { class: state.css_class(), label: state.label() },
            actions: actions(node, replica, replicas),
        })
    })
}

/// Raft-specific actions, in addition to those of every node. Each has a label, an icon name and
/// the scenario statement that it adds.
fn actions(
    node: &NodeSnapshot,
    replica: &ReplicaView,
    replicas: &[ReplicaView],
) -> Vec<ScenarioAction> {
    let name = &node.name;
    let mut actions = Vec::new();
    if node.power == PowerState::Up {
        let has_leader =
            replicas.iter().any(|peer| peer.cluster == replica.cluster && peer.is_leader());
        if !replica.is_leader() && replica.membership == MembershipStatus::Voter {
            actions.push(action("Start election", "next", format!("campaign {name}")));
            if has_leader {
                // A node name may be qualified by its cluster, as in `a.n1`.
                let statement = match name.split_once('.') {
                    Some((cluster, short_name)) => {
                        format!("{cluster}: transfer leader to {short_name}")
                    }
                    None => format!("transfer leader to {name}"),
                };
                actions.push(action("Transfer leadership", "redo", statement));
            }
        }
        actions.push(action("Snapshot", "export", format!("snapshot {name}")));
    }
    if replica.membership != MembershipStatus::NonMember {
        actions.push(action("Remove", "leave", format!("leave {name}")));
    }
    actions
}
