//! The location and faults of each node, and descriptions of partitions.

use shardlab_layout::picture::model::Node;

use crate::player::session::{
    NetworkPartitionView, NodeId, NodeSnapshot, PowerState, Role, Session, Snapshot,
};
use crate::views::display::short_name;

pub(super) fn nodes(session: &Session, snapshot: &Snapshot, cluster: usize) -> Vec<Node> {
    let node = |node: &NodeSnapshot| Node {
        id: node.id.0,
        name: node.name.clone(),
        zone: zone(session, &node.name),
        is_client: node.role == Role::Client,
        is_down: node.power == PowerState::Down,
        is_cut_off: snapshot.partitions.iter().any(|it| smaller_side(it).contains(&node.id)),
        warning: match node.power {
            PowerState::Paused => Some("paused".to_owned()),
            _ => node.fault_labels.first().cloned(),
        },
    };
    snapshot.nodes.iter().filter(|it| it.cluster as usize == cluster).map(node).collect()
}

fn zone(session: &Session, node: &str) -> String {
    let names = [(true, "region"), (false, "rack")].into_iter().filter_map(|(is_region, noun)| {
        let mut locations =
            session.scenario().locations.iter().filter(|it| it.is_region == is_region);
        let location =
            locations.find(|it| it.nodes.iter().any(|it| it == node || it == short_name(node)))?;
        Some(format!("{noun} {}", location.name))
    });
    names.collect::<Vec<_>>().join(", ")
}

/// An empty side stands for all other nodes, so it counts as the larger one.
fn smaller_side(partition: &NetworkPartitionView) -> &[NodeId] {
    let sides = [&partition.left[..], &partition.right[..]].into_iter();
    sides.filter(|it| !it.is_empty()).min_by_key(|it| it.len()).unwrap_or_default()
}

/// `None` if the partition concerns another cluster.
pub(super) fn describe_partition(
    partition: &NetworkPartitionView,
    nodes: &[Node],
) -> Option<String> {
    let names = |side: &[NodeId]| {
        if side.is_empty() {
            return Some("the others".to_owned());
        }
        let members = nodes.iter().filter(|it| side.contains(&NodeId(it.id)));
        let names: Vec<_> = members.map(|it| short_name(&it.name)).collect();
        (!names.is_empty()).then(|| names.join(", "))
    };
    let (left, right) = (names(&partition.left)?, names(&partition.right)?);
    Some(match partition.one_way {
        true => format!("Messages from {left} to {right} are lost."),
        false => format!("A partition separates {left} from {right}."),
    })
}
