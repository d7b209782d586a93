//! Tests of whole scenes.

use super::machine_card;
use super::model::{
    ClusterModel, Emphasis, Flow, Group, IncomingCopy, Load, Node, Note, Shard, Tone,
};
use super::route::intersects;
use super::scene::{Bounds, NodeBox, Scene};
use super::shape::{Shape, shortened, text_width};
use crate::point::{Rect, Size};

const DESKTOP: Size = Size { width: 1060.0, height: 520.0 };
const PHONE: Size = Size { width: 360.0, height: 320.0 };

struct Cluster {
    model: ClusterModel,
    /// The client, and then `n1`, `n2` and so on.
    nodes: Vec<Node>,
    emphasis: Emphasis,
}

impl Cluster {
    /// Shard 0 is on `n1` to `n3`, Shard 1 on `n2` to `n4`, and so on. The first member leads.
    fn new(machines: usize, shards: usize) -> Self {
        let node = |id| Node { id, name: format!("n{id}"), is_client: id == 0, ..Node::default() };
        let group = |first: usize| {
            let members: Vec<_> =
                (first..first + 3).map(|index| format!("n{}", index % machines + 1)).collect();
            Group { leader: members.first().cloned(), members, ..Group::default() }
        };
        let shard = |id| Shard { id, group: Some(id), ..Shard::default() };
        let model = ClusterModel {
            groups: (0..shards).map(group).collect(),
            shards: (0..shards).map(shard).collect(),
            ..ClusterModel::default()
        };
        Self {
            model,
            nodes: (0..=machines as u32).map(node).collect(),
            emphasis: Emphasis::default(),
        }
    }

    fn scene(&self, size: Size) -> Scene {
        Scene::new(&self.model, &self.nodes, Bounds { size, fills_height: true }, &self.emphasis)
    }
}

fn texts(shapes: &[Shape]) -> Vec<&str> {
    let contents = shapes.iter().filter_map(|shape| match shape {
        Shape::Text { content, .. } if !content.is_empty() => Some(content.as_str()),
        _ => None,
    });
    contents.collect()
}

fn first_card(machine: &NodeBox) -> Vec<&str> {
    texts(&machine.cards[0].shapes)
}

#[test]
fn cards_and_headers_state_rate_lag_and_load() {
    let mut cluster = Cluster::new(5, 4);
    cluster.model.shards[0].requests_per_second = 49;
    cluster.model.groups[0].entries_behind = [("n2".into(), 0), ("n3".into(), 31)].into();
    cluster.nodes[1].load = Some(Load { cpu_percent: 96, queued: 41 });
    let nodes = cluster.scene(DESKTOP).nodes;
    assert_eq!(texts(&nodes[1].shapes), ["n1", "CPU 96 %", "41 queued"]);
    assert_eq!(first_card(&nodes[1]), ["★ leader", "49 requests/s"]);
    assert_eq!(first_card(&nodes[2]), ["follower", "up to date"]);
    assert_eq!(first_card(&nodes[3]), ["follower", "31 entries behind"]);
    assert_eq!(first_card(&nodes[4]), ["follower"], "an unknown lag is not stated");
}

#[test]
fn an_election_is_a_fault_only_if_a_member_has_failed() {
    let mut cluster = Cluster::new(5, 4);
    cluster.model.groups[0].leader = None;
    assert_eq!(texts(&cluster.scene(DESKTOP).rows[0].shapes), ["Shard 0", "electing"]);
    cluster.nodes[1].is_down = true;
    let scene = cluster.scene(DESKTOP);
    assert_eq!(texts(&scene.rows[0].shapes), ["Shard 0", "no leader"]);
    assert_eq!(first_card(&scene.nodes[1]), ["unreachable"]);
}

#[test]
fn an_outage_names_the_leader_that_was_lost() {
    let mut cluster = Cluster::new(5, 4);
    cluster.model.groups[0].leader = None;
    cluster.nodes[1].is_down = true;
    cluster.emphasis.old_leaders = [(0, 1)].into();
    let scene = cluster.scene(DESKTOP);
    assert_eq!(first_card(&scene.nodes[1]), ["☆ was leader"]);
    assert_eq!(texts(&scene.backdrop)[0], "n1 crashed; Shard 0 stalls");

    cluster.model.groups[0].leader = Some("n2".into());
    assert_eq!(
        texts(&cluster.scene(DESKTOP).backdrop),
        ["n1 crashed; n2 took over Shard 0", "Every shard still has at least 2 of 3 copies."]
    );
    cluster.nodes[2].load = Some(Load { cpu_percent: 99, queued: 7 });
    assert_eq!(
        texts(&cluster.scene(DESKTOP).backdrop)[0],
        "n1 crashed; n2 took Shard 0 and is now saturated"
    );
}

#[test]
fn a_move_shows_its_progress_and_then_its_outage() {
    let mut cluster = Cluster::new(5, 12);
    let copy = IncomingCopy { group: 1, phase: "copying 63 %".into(), ..IncomingCopy::default() };
    cluster.model.shards[0].incoming = Some(copy);
    let scene = cluster.scene(DESKTOP);
    assert_eq!(first_card(&scene.nodes[4]), ["copying 63 %"]);
    assert_eq!(scene.streams.iter().map(|stream| stream.ends).collect::<Vec<_>>(), [[1, 4]]);

    cluster.model.shards[0].status = Some(Note::new(Tone::Moved, "moved, 9 ms outage".into()));
    assert_eq!(texts(&cluster.scene(DESKTOP).rows[0].shapes), ["Shard 0", "moved, 9 ms outage"]);
    let tablet = cluster.scene(Size { width: 660.0, height: 400.0 });
    assert!(first_card(&tablet.nodes[1])[0].contains("9 ms"));
}

#[test]
fn ribbon_widths_are_proportional_to_rates() {
    let mut cluster = Cluster::new(5, 4);
    let flow = |to, requests_per_second| Flow { from: 0, to, shard: None, requests_per_second };
    cluster.model.flows = vec![flow(1, 200), flow(2, 50)];
    let ribbons = cluster.scene(DESKTOP).ribbons;
    let [Shape::Line { width: hot, .. }, Shape::Line { width: cold, .. }] = ribbons[..] else {
        panic!("expected two ribbons, found {ribbons:?}");
    };
    assert_eq!(hot / cold, 4.0);
}

#[test]
fn folded_clients_share_a_box_and_their_ribbons() {
    let mut cluster = Cluster::new(5, 4);
    cluster.nodes[0].folded_clients = vec![9];
    let flow = |from, requests_per_second| Flow { from, to: 1, shard: None, requests_per_second };
    cluster.model.flows = vec![flow(0, 10), flow(9, 15)];
    let folded = cluster.scene(DESKTOP);
    assert_eq!(texts(&folded.nodes[0].shapes)[0], "2 clients");
    cluster.model.flows = vec![flow(0, 25)];
    assert_eq!(folded.ribbons, cluster.scene(DESKTOP).ribbons);
}

#[test]
fn zones_and_then_groups_keep_their_machines_together() {
    let order = |cluster: &Cluster| -> Vec<u32> {
        cluster.scene(DESKTOP).nodes[1..].iter().map(|machine| machine.node.id).collect()
    };
    let mut cluster = Cluster::new(4, 2);
    cluster.model.groups[0].members = vec!["n1".into(), "n3".into()];
    cluster.model.groups[1].members = vec!["n2".into(), "n4".into()];
    assert_eq!(order(&cluster), [1, 3, 2, 4]);
    cluster.nodes[3].zone.region = Some("us".into());
    assert_eq!(order(&cluster), [1, 2, 4, 3]);
}

#[test]
fn a_large_cluster_takes_few_paths_and_one_tab_stop() {
    let scene = Cluster::new(16, 256).scene(DESKTOP);
    // Each color has one path for leaders and one for followers.
    assert_eq!((scene.rows.len(), scene.cells.len()), (0, 2 * crate::palette::HUES));
    assert_eq!(scene.cells.values().map(|path| path.matches('M').count()).sum::<usize>(), 768);
    assert_eq!(scene.nodes[1..].iter().filter(|machine| machine.is_tab_stop).count(), 1);
}

#[test]
fn nodes_stay_apart_and_within_the_bounds() {
    for (machines, shards) in [(0, 0), (3, 1), (5, 12), (12, 4), (16, 256), (96, 32)] {
        for size in [DESKTOP, PHONE] {
            let scene = Cluster::new(machines, shards).scene(size);
            assert!(scene.height <= size.height, "{machines} machines, {shards} shards");
            let frames: Vec<_> = scene.nodes.iter().map(|node| node.port.frame).collect();
            for (index, frame) in frames.iter().enumerate() {
                assert!(frame.x >= 0.0 && frame.x + frame.width <= size.width);
                assert!(!frames[..index].iter().any(|other| intersects(*other, *frame)));
            }
        }
    }
}

#[test]
fn a_grid_of_cells_outlines_each_replica_of_the_evidence() {
    let mut cluster = Cluster::new(16, 256);
    cluster.emphasis.evidence = vec![7];
    assert_eq!(cluster.scene(DESKTOP).evidence_cells.len(), 3);
}

#[test]
fn a_successor_is_marked_only_while_it_leads() {
    let mut cluster = Cluster::new(5, 4);
    cluster.emphasis.new_leaders = [(0, 2)].into();
    assert_eq!(first_card(&cluster.scene(DESKTOP).nodes[2])[0], "follower");
    cluster.model.groups[0].leader = Some("n2".into());
    assert_eq!(first_card(&cluster.scene(DESKTOP).nodes[2])[0], "★ new leader");
    cluster.emphasis.old_leaders = [(0, 2)].into();
    assert_eq!(first_card(&cluster.scene(DESKTOP).nodes[2])[0], "★ leader");
}

#[test]
fn a_narrow_label_drops_words_instead_of_cutting_them() {
    let mut cluster = Cluster::new(5, 4);
    cluster.model.shards[0].contents =
        vec!["user:0100 – user:0200".into(), "5,120 accounts".into()];
    assert_eq!(texts(&cluster.scene(PHONE).rows[0].shapes), ["Shard 0", "5,120"]);
}

#[test]
fn ribbons_count_every_shard_of_a_large_cluster() {
    let mut cluster = Cluster::new(16, 256);
    let flow = |shard: usize| Flow {
        from: 0,
        to: shard as u32 % 16 + 1,
        shard: Some(shard),
        requests_per_second: 1,
    };
    cluster.model.flows = (0..256).map(flow).collect();
    assert_eq!(cluster.scene(DESKTOP).ribbons.len(), 16);
}

#[test]
fn a_caption_hides_the_queue_but_the_tooltip_reports_it() {
    let load = Some(Load { cpu_percent: 96, queued: 41 });
    let node = Node { name: "n1".into(), load, ..Node::default() };
    let frame = Rect { x: 0.0, y: 0.0, width: 200.0, height: 80.0 };
    let card = machine_card(&node, frame, &Note::new(Tone::Moved, "joining".into()));
    assert_eq!(texts(&card.shapes), ["n1", "CPU 96 %", "joining"]);
    assert_eq!(card.description, "n1, machine, CPU 96 %, 41 queued, joining");
}

#[test]
fn no_outage_is_never_abbreviated_to_no() {
    let mut cluster = Cluster::new(5, 4);
    cluster.model.shards[0].status = Some(Note::new(Tone::Moved, "moved, no outage".into()));
    let scene = cluster.scene(PHONE);
    assert!(!first_card(&scene.nodes[1]).iter().any(|text| text.ends_with("no")));
}

#[test]
fn shortened_text_fits_even_if_its_letters_are_wide() {
    let text = shortened("commit among members", 90.0);
    assert!(text.starts_with("commit") && text_width(&text) <= 90.0, "{text}");
}
