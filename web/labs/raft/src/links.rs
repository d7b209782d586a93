//! The arrows beside the cards: from each client to the replica that it takes for the leader, and
//! from each leader to its followers. An arrow is crossed out if its messages cannot arrive.

use shardlab_layout::picture::route::Route;
use shardlab_layout::picture::scene::NodeBox;
use shardlab_layout::picture::shape::Shape;
use shardlab_ui::player::session::NodeId;

use crate::scene::Group;
use crate::term_class;

/// Without a wall, the picture also shows every other pair of replicas that a partition separates.
pub(crate) fn shapes(group: &Group<'_>, nodes: &[NodeBox], has_wall: bool) -> Vec<Shape> {
    let mut shapes = Vec::new();
    for from in nodes {
        for to in nodes.iter().filter(|to| !to.node.is_client && to.node.id != from.node.id) {
            let is_separated = group.separates(&from.node, &to.node);
            let route = Route::beside(from.port, to.port);
            match arrow_class(group, from, to) {
                Some(_) if is_separated || to.node.is_down => shapes.extend(blocked(route)),
                Some(class) => shapes.extend(arrow(route, &class)),
                None if is_separated
                    && !has_wall
                    && from.node.id < to.node.id
                    && arrow_class(group, to, from).is_none() =>
                {
                    shapes.extend(blocked(route));
                }
                None => {}
            }
        }
    }
    shapes
}

/// The color of the arrow between two nodes, or `None` if the first sends no requests to the second.
fn arrow_class(group: &Group<'_>, from: &NodeBox, to: &NodeBox) -> Option<String> {
    let receiver = NodeId(to.node.id);
    if from.node.is_client {
        return group.targets_of(&from.node).contains(&receiver).then(String::new);
    }
    let sender = group.members().find(|replica| replica.id.0 == from.node.id)?;
    sender.progress.iter().any(|peer| peer.node == receiver).then(|| term_class(sender.term))
}

fn arrow(route: Route, class: &str) -> [Shape; 2] {
    let tip = route.at(1.0);
    let head = format!("M{:.1} {:.1}l-8 -5v10z", tip.x, tip.y);
    [
        Shape::Path { class: format!("raft-link {class}"), data: route.path() },
        Shape::Path { class: format!("raft-arrowhead {class}"), data: head },
    ]
}

fn blocked(route: Route) -> [Shape; 2] {
    // Near its receiver, a route is clear of the others from the same sender.
    let center = route.at(0.75);
    let cross = format!("M{:.1} {:.1}m-4 -4l8 8m0 -8l-8 8", center.x, center.y);
    [
        Shape::Path { class: "raft-link blocked".to_owned(), data: route.path() },
        Shape::Path { class: "raft-cross".to_owned(), data: cross },
    ]
}
