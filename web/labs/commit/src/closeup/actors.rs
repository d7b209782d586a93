//! Heads each lifeline of the sequence diagram with a pictogram and a name.
//!
//! The cards beside the diagram show the machines' state, so a head only says who acts: a person
//! for the client, a signpost for the coordinator, and a database in its own color for each shard.
//! A Raft group has one lifeline, which its present leader heads.

use leptos::prelude::*;
use shardlab_lab_commit::view::inspect::{BankRole, BankView};
use shardlab_lab_commit::view::sequence::SequenceView;
use shardlab_layout::palette::hue_color;
use shardlab_layout::picture::model::Node;
use shardlab_ui::closeup::marks::machine_buttons;
use shardlab_ui::player::Player;
use shardlab_ui::views::display::short_name;

use crate::heads::groups;
use crate::sequence::Columns;

/// The head of one lifeline.
#[derive(Clone, PartialEq)]
pub(super) struct Actor {
    node: Node,
    pictogram: &'static str,
    color: String,
    /// The position of the lifeline, in percent of the diagram's width.
    left: f64,
    is_observer: bool,
}

/// The heads of a diagram that is laid out for `width`. An `observer` cannot see the faults of
/// other machines, so their heads then show none.
pub(super) fn model(
    bank: &BankView,
    nodes: &[Node],
    sequence: &SequenceView,
    width: f64,
    observer: Option<&str>,
) -> Vec<Actor> {
    let columns = Columns::new(sequence.lifelines.len(), width);
    let actors = sequence.lifelines.iter().enumerate().filter_map(|(column, lifeline)| {
        let node = nodes.iter().find(|node| node.ids().any(|id| id == lifeline.node.0))?;
        let shard = bank
            .shards
            .iter()
            .position(|shard| shard.nodes.iter().any(|replica| replica.name == node.name));
        let pictogram = match shard {
            Some(_) => "database",
            None if node.is_client => "person",
            None if bank.role_of(&node.name) == Some(BankRole::Oracle) => "clock",
            None => "router",
        };
        let mut node = group_leader(bank, nodes, node).unwrap_or(node).clone();
        if node.is_client {
            // The heading already gives the outcome, and "client 1 failed" would read as a crash.
            node.warning = None;
        }
        let is_observer = observer == Some(short_name(&node.name));
        if observer.is_some() && !is_observer {
            node = Node { is_down: false, is_cut_off: false, warning: None, ..node };
        }
        Some(Actor {
            is_observer,
            node,
            pictogram,
            color: shard.map_or_else(|| "var(--text-secondary)".to_owned(), hue_color),
            left: columns.x(column) * 100.0 / width,
        })
    });
    actors.collect()
}

fn group_leader<'n>(bank: &BankView, nodes: &'n [Node], member: &Node) -> Option<&'n Node> {
    let group =
        groups(bank).find(|group| group.iter().any(|replica| replica.name == member.name))?;
    let leader = group.iter().find(|replica| replica.is_leader)?;
    nodes.iter().find(|node| node.name == leader.name)
}

pub(super) fn head(player: Player, actor: ReadSignal<Actor>) -> AnyView {
    view! {
        <div class="bank-actor" class:down=move || actor.read().node.is_down
            class:observer=move || actor.read().is_observer
            style:left=move || format!("{:.2}%", actor.read().left)
            style=("--hue", move || actor.read().color.clone())
            style=("--actor", move || format!("var(--pictogram-{})", actor.read().pictogram))
        >
            {machine_buttons(player, move || vec![actor.read().node.clone()])}
        </div>
    }
    .into_any()
}
