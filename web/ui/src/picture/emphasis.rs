//! Finds the parts of a cluster picture that should stand out, in the same way for every lab.
//!
//! A leader is *new* if it has recently ended an outage. The picture takes that from the measured
//! actions, so that it names the same machine as the sentence under "What happened".

use leptos::prelude::*;
use shardlab_layout::picture::model::{Emphasis, RECENT};
use shardlab_layout::picture::scene::Scene;
use shardlab_layout::picture::shape::Shape;
use shardlab_layout::point::{Rect, format_px};

use crate::player::session::Session;
use crate::player::{Player, Target};

pub(super) fn watch(
    player: Player,
    cluster: usize,
    chosen_shard: RwSignal<Option<String>>,
) -> Memo<Emphasis> {
    Memo::new(move |_| {
        player.coarse_revision.track();
        let shard_id = |target: &Target| match target {
            Target::Shard(id) => usize::try_from(*id).ok(),
            _ => None,
        };
        let highlights = player.highlights.get();
        let mut emphasis = Emphasis {
            selected_shard: chosen_shard.get(),
            evidence: highlights.iter().flatten().filter_map(shard_id).collect(),
            ..Emphasis::default()
        };
        player.read(|session| mark_leader_changes(&mut emphasis, session, cluster));
        emphasis
    })
}

/// Records who led each shard before and after its current or recent outage.
fn mark_leader_changes(emphasis: &mut Emphasis, session: &Session, cluster: usize) {
    let actions = session.actions();
    let effects = actions.iter().filter_map(|action| action.effects.get(cluster));
    for outage in effects.flat_map(|effect| &effect.outages) {
        if outage.until.is_some_and(|end| session.now().since(end) >= RECENT) {
            continue;
        }
        let shards = || outage.group.shards.iter().map(|shard| usize::from(*shard));
        if let Some(leader) = outage.group.leader {
            emphasis.old_leaders.extend(shards().map(|shard| (shard, leader.0)));
        }
        if let Some(successor) = outage.successor
            && outage.group.leader != Some(successor)
            && outage.until.is_some()
        {
            emphasis.new_leaders.extend(shards().map(|shard| (shard, successor.0)));
        }
    }
}

/// Cells are combined into a few paths, so those that are evidence need elements of their own.
pub(super) fn evidence_cells(scene: Memo<Scene>) -> AnyView {
    let cells = Memo::new(move |_| scene.read().evidence_cells.clone());
    let outline = |cell: Rect| {
        let [x, y, width, height] = [cell.x, cell.y, cell.width, cell.height].map(format_px);
        view! { <rect data-evidence="" fill="none" x=x y=y width=width height=height></rect> }
    };
    view! { <g>{move || cells.get().into_iter().map(outline).collect_view()}</g> }.into_any()
}

/// Repeats the number of the latest action on the corner of each node that it named.
pub(super) fn action_badges(player: Player, scene: Memo<Scene>) -> AnyView {
    let shapes = Memo::new(move |_| {
        player.coarse_revision.track();
        let scene = scene.get();
        player.read(|session| badges(session, &scene))
    });
    let elements = super::changing_elements(move || shapes.get());
    view! { <g class="picture-layer" aria-hidden="true">{elements}</g> }.into_any()
}

fn badges(session: &Session, scene: &Scene) -> Vec<Shape> {
    let Some(action) =
        session.actions().pop().filter(|action| !action.is_request && !action.is_setup)
    else {
        return Vec::new();
    };
    let targets = action.commands.iter().flat_map(|command| command.targets.values().flatten());
    let ids: Vec<u32> = targets.map(|id| id.0).collect();
    let mut shapes = Vec::new();
    for target in &scene.nodes {
        let Rect { x, y, width, .. } = target.port.frame;
        if width >= 56.0 && ids.contains(&target.node.id) {
            let class = if target.node.is_down { "picture-badge down" } else { "picture-badge" };
            let frame = Rect { x: x + width - 17.0, y: y - 12.0, width: 20.0, height: 20.0 };
            let (center, number) = (frame.center(), action.display_number.to_string());
            shapes.push(Shape::rect(class, frame, 10.0));
            shapes.push(Shape::text("centered inverse", center.x, center.y, number));
        }
    }
    shapes
}
