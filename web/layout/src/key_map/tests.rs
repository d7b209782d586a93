use std::f64::consts::TAU;

use shardlab_placement_view::{KeyCopy, NodeLoad, Partition, RingToken};

use super::*;

const PERCENT: u64 = u64::MAX / 100;
const LESSON: Size = Size { width: 1_200.0, height: 500.0 };

fn tokens() -> Vec<RingToken> {
    let token =
        |(percent, id): (u64, u32)| RingToken { position: percent * PERCENT, owner: NodeId(id) };
    [10, 30, 80].into_iter().zip(0..).map(token).collect()
}

fn ranges() -> Scheme {
    let range = |(label, id): (&str, u32)| Partition { label: label.to_owned(), owner: NodeId(id) };
    Scheme::Ranges(["", "e", "i"].into_iter().zip(0..).map(range).collect())
}

/// Twelve keys on three nodes.
fn scene(scheme: Scheme, inputs: &[Input], size: Size) -> Scene {
    highlighted_scene(scheme, inputs, &[], size)
}

fn highlighted_scene(scheme: Scheme, inputs: &[Input], highlights: &[&str], size: Size) -> Scene {
    let highlights = Vec::from_iter(highlights.iter().map(|name| (*name).to_owned()));
    let names = "ann bob cyd dan eve fay gus hal ida jon kim lea".split(' ');
    let keys = names.zip(0_u32..).map(|(name, index)| PlacedKey {
        name: name.to_owned(),
        position: u64::from(index),
        owners: vec![NodeId(index / 4)],
        copies: vec![KeyCopy { node: NodeId(index / 4), source: Some(NodeId(0)), value: None }],
        is_lost: false,
    });
    let nodes = (0..3).map(|id| {
        let name = format!("n{}", id + 1);
        NodeLoad {
            id: NodeId(id),
            full_name: name.clone(),
            name,
            is_member: true,
            copies: 4,
            received: 0,
        }
    });
    let map = KeyMap { scheme, keys: keys.collect(), nodes: nodes.collect(), ..KeyMap::default() };
    lay_out(
        Subject {
            map: &map,
            statuses: &BTreeMap::new(),
            highlights: &highlights,
            inputs,
            total_moved: 0,
            focus: None,
        },
        size,
    )
}

fn input(binding: &str, allowed: &str, items: &str) -> [Input; 1] {
    let words = |text: &str| text.split(' ').map(str::to_owned).collect();
    [Input { binding: binding.to_owned(), allowed: words(allowed), items: words(items) }]
}

#[test]
fn a_dozen_keys_appear_at_every_size() {
    for [width, height] in [[1_200.0, 500.0], [900.0, 560.0], [590.0, 480.0], [366.0, 400.0]] {
        let shards = Scheme::Shards((0..12).map(|shard| NodeId(shard / 4)).collect());
        // A ring and a line show each key twice: in the diagram, and on its node's card.
        for (scheme, expected) in
            [(Scheme::Ring(tokens()), 24), (Scheme::Modulo, 12), (ranges(), 24), (shards, 12)]
        {
            let scene = scene(scheme, &[], Size { width, height });
            let chips =
                scene.marks.iter().filter(|mark| mark.id.ends_with(&format!("key {}", mark.text)));
            assert_eq!(chips.count(), expected, "{width}");
            for Mark { id, frame, .. } in &scene.marks {
                assert!(frame.x >= 0.0 && (frame.x + frame.width) * scene.zoom <= width, "{id}");
                assert!(frame.y >= 0.0 && (frame.y + frame.height) * scene.zoom <= height, "{id}");
            }
        }
    }
}

#[test]
fn nodes_are_drawn_at_their_tokens() {
    let marks = scene(Scheme::Ring(tokens()), &[], LESSON).marks;
    let center = marks.iter().find(|mark| mark.id == "ring center").unwrap().frame.center();
    for (name, fraction) in [("n1", 0.1), ("n2", 0.3), ("n3", 0.8)] {
        let disc = marks.iter().find(|mark| mark.class == "token" && mark.text == name).unwrap();
        let place = disc.frame.center();
        assert!(center.polar(fraction * TAU, center.distance(place)).distance(place) < 0.5);
    }
}

#[test]
fn a_walk_passes_zero_and_ends_at_the_last_replica() {
    let key = PlacedKey {
        position: 90 * PERCENT,
        owners: vec![NodeId(0), NodeId(1)],
        ..PlacedKey::default()
    };
    assert!((hash_ring::walk_angle(&key, &tokens()) - 0.4 * TAU).abs() < 1e-3);
}

#[test]
fn a_node_has_a_handle_before_it_joins() {
    let scene = scene(Scheme::Ring(tokens()), &input("tokens n4", "0% 25% 50%", "50%"), LESSON);
    assert_eq!(scene.sliders[0].stop_after_key("ArrowRight"), Some(0));
}

#[test]
fn a_split_point_stops_before_its_neighbor() {
    let scene = scene(ranges(), &input("splits", "c e g i k", "e i"), LESSON);
    let values = Vec::from_iter(scene.sliders[0].stops.iter().map(|stop| stop.value.as_str()));
    assert_eq!(values, ["c", "e", "g"]);
}

#[test]
fn a_short_hash_keeps_the_remainder_or_shows_that_it_is_cut() {
    let hash = 5_137_547_146_118_623_684;
    for modulus in 1..=8 {
        let short: u64 = short_hash::for_modulus(hash, modulus).parse().unwrap();
        assert_eq!(short % modulus, hash % modulus);
    }
    assert_eq!(short_hash::for_modulus(hash, 9), "…684");
}

#[test]
fn a_short_hash_gives_the_position_on_the_ring_too() {
    for percent in 0..=100 {
        let hash = percent * PERCENT;
        let short = short_hash::on_ring(hash);
        assert!(short.parse::<u64>().unwrap().abs_diff(percent * 100) <= 60);
        assert!((1..=6).all(|modulus| short_hash::for_modulus(hash, modulus) == short));
    }
}

#[test]
fn a_gray_ring_reveals_only_the_owner_of_the_key_that_walks() {
    let highlights = ["no owners", "row ann", "row bob"];
    let scene = highlighted_scene(Scheme::Ring(tokens()), &[], &highlights, LESSON);
    let chips = scene.marks.iter().filter(|mark| mark.class.starts_with("chip"));
    let colored = chips.filter(|chip| chip.hue.is_some()).map(|chip| chip.text.as_str());
    assert_eq!(Vec::from_iter(colored), ["ann"]);
    assert!(!scene.strokes.iter().any(|stroke| stroke.class.starts_with("area")));
}

#[test]
fn a_card_shows_its_free_slots_and_its_excess_keys() {
    let highlights = ["limit n1 6", "limit n2 3"];
    let marks = highlighted_scene(Scheme::Ring(tokens()), &[], &highlights, LESSON).marks;
    let count = |class: &str| marks.iter().filter(|mark| mark.class == class).count();
    assert_eq!([count("vacancy"), count("chip excess")], [2, 1]);
}

#[test]
fn an_arc_is_lost_only_with_all_of_its_keys() {
    let key = |percent: u64, is_lost| PlacedKey {
        position: percent * PERCENT,
        is_lost,
        ..PlacedKey::default()
    };
    let arcs =
        arcs::occupied(&tokens(), &[key(90, true), key(5, true), key(40, true), key(50, false)]);
    assert_eq!(Vec::from_iter(arcs.iter().map(|arc| arc.is_lost)), [true, false]);
    assert!((arcs[0].end - arcs[0].start - 0.3 * TAU).abs() < 1e-3);
}
