//! The board on the stage, where a banner and the clients' routes take the place of a narration.

use leptos::prelude::*;
use shardlab_lab_raft::view::view_model;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::NodeId;
use shardlab_ui::replica_board::{Board, BoardContext, Describe, Tile};

use crate::{closeup, majority, newest_leader, replicas};

pub(crate) fn describer(player: Player, cluster: usize) -> Describe {
    let crashed_leader = watch_crashed_leader(player, cluster);
    Box::new(move |context| {
        let clients = view_model::clients(context.session).into_iter();
        let contacts = clients.map(|client| (client.id, Vec::from_iter(client.target))).collect();
        let banner = banner(context, crashed_leader.get());
        Board { banner, contacts, ..closeup::board(context) }
    })
}

/// The leader before the present one, if it went down in its own term and is still down. A crash
/// erases a replica's role, so only the record of terms can tell.
fn watch_crashed_leader(player: Player, cluster: usize) -> Memo<Option<NodeId>> {
    let replicas = replicas(player);
    Memo::new(move |_| {
        let now = player.snapshot.read().now;
        let (lanes, replicas) = (player.timeline_lanes.read(), replicas.read());
        let present = newest_leader(&replicas, cluster).map_or(u32::MAX, |leader| leader.term);
        let earlier = lanes.terms.iter().filter(|term| {
            term.cluster as usize == cluster && term.from.0 <= now.0 && term.term < present
        });
        let previous = earlier.max_by_key(|term| term.term)?;
        let replica = replicas.iter().find(|replica| replica.id == previous.leader)?;
        (replica.role.is_none() && replica.term == previous.term).then_some(replica.id)
    })
}

fn banner(context: BoardContext<'_>, crashed_leader: Option<NodeId>) -> Vec<Tile> {
    let replicas = view_model::replicas(context.session);
    let mut status =
        majority::explain(context.session, context.snapshot, &replicas, context.cluster);
    if status.class == "good"
        && let Some((old, new)) = crashed_leader.zip(newest_leader(&replicas, context.cluster))
    {
        status.headline =
            format!("Leader {} crashed; {} was elected", context.name(old), context.name(new.id));
    }
    let seats = status.tally.iter().map(|voter| {
        Tile::new(if voter.is_counted { "voter" } else { "voter unreachable" }, &voter.name)
    });
    vec![
        Tile::new(status.class, context.cluster_prefix() + &status.headline),
        Tile::new("detail", format!("{} {}", status.count, status.detail)),
        Tile { parts: seats.collect(), ..Tile::new("tally", "") },
    ]
}
