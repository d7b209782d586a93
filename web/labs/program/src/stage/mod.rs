//! Draws the members of a cluster and the messages between them.
//!
//! `scene` lays the picture out, and the shared cluster picture renders it, so that a node is
//! selected, crashed and partitioned as in every other lab.

mod card;
mod scene;

use leptos::prelude::*;
use shardlab_lab_program::view::view_model;
use shardlab_layout::picture::model::ClusterModel;
use shardlab_layout::picture::shape::shortened;
use shardlab_layout::point::{Rect, Size};
use shardlab_ui::lab::{StageContext, StageLayers};
use shardlab_ui::picture::{Picture, describe_partition, draw_thumbnail};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{InFlightMessageView, MessageClass, Session};

use scene::{Cluster, ScaledScene};

const MAX_LABEL_WIDTH: f64 = 130.0;

pub(crate) fn layers(context: StageContext) -> StageLayers {
    let StageContext { player, thumbnail, clusters, .. } = context;
    let drawing = view! {
        <For each=move || clusters.get() key=|cluster| *cluster
            children=move |cluster| picture(player, cluster, context.frame(cluster), thumbnail) />
    };
    StageLayers { drawing: drawing.into_any(), ..StageLayers::default() }
}

fn picture(player: Player, cluster: usize, frame: Memo<Rect>, is_thumbnail: bool) -> AnyView {
    let picture = Picture::new(player, cluster, Memo::new(|_| ClusterModel::default()));
    // Inspecting a node runs JavaScript, and nobody could read its variables at every event.
    let contents = Memo::new(move |previous: Option<&Cluster>| {
        player.text.track();
        player.coarse_revision.track();
        let nodes = picture.nodes().get();
        let snapshot = player.snapshot.read_untracked();
        let partitions = snapshot.partitions.iter();
        let partitions = partitions.filter_map(|split| describe_partition(split, &nodes)).collect();
        player.read(|session| {
            let names = Vec::from_iter(session.scenario().cluster_names());
            let name = names.get(cluster).filter(|_| names.len() > 1).map(ToString::to_string);
            let members = view_model::members(session, cluster);
            let line_counts = members.iter().map(card::line_count);
            let card_lines = line_counts.chain(previous.map(|shown| shown.card_lines)).max();
            Cluster { name, members, nodes, partitions, card_lines: card_lines.unwrap_or(0) }
        })
    });
    let scaled = Memo::new(move |_| {
        let Rect { width, height, .. } = frame.get();
        ScaledScene::new(&contents.read(), Size { width, height })
    });
    let scene = Memo::new(move |_| scaled.read().scene.clone());
    let transform = Memo::new(move |_| {
        let Rect { x, y, .. } = frame.get();
        format!("translate({x:.1} {y:.1}) scale({:.3})", scaled.read().scale)
    });
    let drawing = if is_thumbnail {
        draw_thumbnail(scene)
    } else {
        picture.draw_with_labels(scene, Signal::stored(true), message_label)
    };
    view! {
        <g class="picture program-picture" data-role="program-picture"
            transform=move || transform.get()>{drawing}</g>
    }
    .into_any()
}

/// Labels a message with the type that its program gave it. Raft's heartbeats are left out, because
/// the picture has room for one message on each link, and they would usually be that one.
fn message_label(_: &Session, message: &InFlightMessageView) -> Option<String> {
    // No message of a program has one of these classes, whatever its type.
    let is_from_raft = matches!(message.class, MessageClass::Heartbeat | MessageClass::Ack);
    let is_heartbeat = is_from_raft && message.kind.starts_with("heartbeat");
    (!is_heartbeat).then(|| shortened(&message.kind, MAX_LABEL_WIDTH))
}
