//! Inspector content for replicas and log entries.

use leptos::prelude::*;

use super::entry::EntryPanel;
use super::face::State;
use super::replicas;
use shardlab_lab_raft::view_model::{Belongs, ReplicaFact};
use shardlab_ui::lab::NodeDetails;
use shardlab_ui::player::fact::{NodeFact, Power};
use shardlab_ui::player::{Chosen, Player};
use shardlab_ui::views::action::{Action, action, of_links};

pub(super) fn entry(player: Player, chosen: &Chosen) -> Option<AnyView> {
    let Chosen::Entry(name, index) = chosen.clone() else { return None };
    Some(view! { <EntryPanel player=player name=name index=index /> }.into_any())
}

pub(super) fn node(player: Player, node: &NodeFact) -> Option<NodeDetails> {
    replicas(player).with(|all| {
        let fact = all.iter().find(|fact| fact.id == node.id)?;
        let state = State::of(node, fact);
        Some(NodeDetails {
            state: (state.meaning(), state.word()),
            actions: actions(node, fact, all),
        })
    })
}

/// Raft-specific actions, in addition to those of every node.
fn actions(node: &NodeFact, fact: &ReplicaFact, all: &[ReplicaFact]) -> Vec<Action> {
    let name = &node.name;
    let mut list = Vec::new();
    if node.power == Power::Up {
        let led = all.iter().any(|one| one.cluster == fact.cluster && one.leads());
        if !fact.leads() && fact.standing == Belongs::Voter {
            list.push(action("Stand for election", "next", format!("campaign {name}")));
            if led {
                let to = match name.split_once('.') {
                    Some((of, short)) => format!("{of}: transfer leader to {short}"),
                    None => format!("transfer leader to {name}"),
                };
                list.push(action("Let it lead", "redo", to));
            }
        }
        list.push(action("Snapshot", "export", format!("snapshot {name}")));
    }
    if fact.standing != Belongs::Outside {
        list.push(action("Remove", "leave", format!("leave {name}")));
    }
    list.extend(of_links(node));
    list.push(action("Clock +50 ms", "plus", format!("skew {name} 50ms")));
    list.push(action("Fast clock", "plus", format!("drift {name} 20%")));
    list
}
