//! The *overview*: the picture of key placement on the stage, where keys are counted and not named.
//!
//! It has the close-up's diagram, beside a column for each machine. A machine has one color for its
//! arcs and for the bar of its data, so a join appears as a few new arcs and one new bar. A lab
//! describes its cluster as an [`Overview`]. `areas` divides the frame, `machines` lays out the
//! columns and the traffic between them, and `texts` everything that is written around them.
//!
//! With three replicas, a fifth machine takes a copy of 60 % of the keys, but that is only 20 % of
//! the stored data. Every count and share here is therefore of *copies*, so that they agree with
//! each other and with the rule that a join moves 1/N of the data.

mod areas;
mod machines;
mod texts;

use std::collections::BTreeMap;

use shardlab_placement_view::Partition;

use super::zoom::RingZoom;
use super::{
    KeyMap, Mark, PlacedKey, Scene, Scheme, Stroke, Subject, hash_ring, ranges, shards, tables,
};
use crate::palette::hue_class;
use crate::picture::model::{Flow, Node, Note};
use crate::picture::scene as picture;
use crate::picture::shape::{Shape, first_fitting};
use crate::point::{Circle, Rect};
use crate::unit;
pub use areas::Areas;
pub use machines::MAX_SEPARATE_MACHINES;

/// A smaller diagram of ranges or of a directory is a grid with a square for each entry.
const MIN_LABELLED_WIDTH: f64 = 380.0;
const MIN_LABELLED_HEIGHT: f64 = 220.0;

/// One cluster at the playhead.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Overview {
    pub map: KeyMap,
    /// Wordings of the headline and of the sentence below it, from the longest to the shortest.
    pub headlines: Vec<String>,
    pub explanations: Vec<String>,
    pub summary: Summary,
    /// In the order of `map.nodes`.
    pub machines: Vec<Machine>,
    pub transfers: Vec<Transfer>,
    /// The copies on the fullest machine of any cluster, so that compared bars share a scale.
    pub max_copies: u64,
    /// False if the lab only computes owners, so that it has no clients, messages or links.
    pub is_simulated: bool,
}

/// The most important figure of the moment, such as "20 %", and the lines that explain it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Summary {
    pub figure: Note,
    /// The most important line comes first, because a small picture omits the last ones.
    pub lines: Vec<String>,
}

/// A node that stores keys, or has just stopped doing so.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Machine {
    /// The node's index in `KeyMap::nodes`, which also selects its color.
    pub index: usize,
    /// Relative capacity in hundredths; zero unless the node is a member.
    pub weight: u32,
    /// Whether the latest change added this machine.
    pub is_new: bool,
    /// The membership status, unless the machine is simply serving.
    pub status: Option<Note>,
}

/// Data that one machine is sending to another, or has sent in the latest change.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Transfer {
    /// The indexes of the source and the destination in `KeyMap::nodes`.
    pub ends: [usize; 2],
    /// Zero for a catch-up, which moves no ownership.
    pub moved_copies: u64,
    pub is_flowing: bool,
}

/// The things to which the user has directed the picture.
#[derive(Clone, Copy, Debug, Default)]
pub struct Focus<'a> {
    pub zoom: RingZoom,
    /// The key in the page's lookup field, which need not be among the sampled ones.
    pub key: Option<&'a PlacedKey>,
}

/// A strategy's diagram, reduced to SVG so that the stage can be exported as an image.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Diagram {
    pub strokes: Vec<Stroke>,
    pub shapes: Vec<Shape>,
    /// The ring after zooming, if the strategy has one.
    pub ring: Option<Circle>,
}

impl Overview {
    /// Without replication, a copy is simply called a key.
    #[must_use]
    pub fn noun(&self) -> &'static str {
        if self.map.replicas > 1 { "copies" } else { "keys" }
    }

    /// The copies that the latest change has moved to the machine with this index.
    #[must_use]
    pub fn received_copies(&self, index: usize) -> u64 {
        let incoming = self.transfers.iter().filter(|transfer| transfer.ends[1] == index);
        incoming.map(|transfer| transfer.moved_copies).sum()
    }

    #[must_use]
    pub fn moved_copies(&self) -> u64 {
        self.transfers.iter().map(|transfer| transfer.moved_copies).sum()
    }

    /// Draws the strategy's diagram. The arcs of the `selected` nodes stand out, or else those of
    /// the new ones. `statuses` are by full name, as in [`Subject`].
    #[must_use]
    pub fn diagram(
        &self,
        statuses: &BTreeMap<String, Note>,
        selected: &[usize],
        focus: Focus<'_>,
        area: Rect,
    ) -> Diagram {
        let new = self.machines.iter().filter(|machine| machine.is_new);
        let stressed = if selected.is_empty() {
            new.map(|machine| machine.index).collect()
        } else {
            selected.to_vec()
        };
        let highlight = |index: usize| format!("arc {}", self.map.nodes[index].name);
        let highlights = Vec::from_iter(stressed.into_iter().map(highlight));
        let subject = Subject {
            map: &self.map,
            statuses,
            highlights: &highlights,
            inputs: &[],
            total_moved: 0,
            focus: Some(focus),
        };
        let is_labelled = area.width >= MIN_LABELLED_WIDTH && area.height >= MIN_LABELLED_HEIGHT;
        let (mut scene, mut ring) = (Scene::default(), None);
        match &self.map.scheme {
            _ if area.width <= 0.0 => {}
            Scheme::Ring(tokens) => {
                ring = Some(hash_ring::draw_overview(&mut scene, subject, tokens, area));
            }
            Scheme::Ranges(entries) if is_labelled => {
                ranges::draw(&mut scene, subject, entries, area);
            }
            Scheme::Directory(entries) if is_labelled => {
                tables::draw_directory(&mut scene, subject, entries, area);
            }
            Scheme::Ranges(entries) | Scheme::Directory(entries) => {
                let owners = Vec::from_iter(entries.iter().map(|Partition { owner, .. }| *owner));
                shards::draw(&mut scene, subject, &owners, area);
            }
            Scheme::Shards(owners) => shards::draw(&mut scene, subject, owners, area),
            Scheme::Modulo | Scheme::Buckets => {}
        }
        scene.strokes.retain(|stroke| !stroke.data.is_empty());
        Diagram {
            strokes: scene.strokes,
            shapes: scene.marks.iter().flat_map(mark_shapes).collect(),
            ring,
        }
    }

    /// Lays out everything except the diagram. `nodes` and `flows` are the cluster's simulated ones.
    #[must_use]
    pub fn scene(
        &self,
        nodes: &[Node],
        flows: &[Flow],
        focus: Focus<'_>,
        areas: &Areas,
    ) -> picture::Scene {
        let mut scene = machines::lay_out(self, nodes, flows, focus.key, areas);
        scene.backdrop.extend(texts::lay_out(self, focus, areas));
        scene
    }
}

/// The status of a member about which there is nothing to say but an unusual weight.
#[must_use]
pub fn weight_note(weight: u32) -> Option<Note> {
    let text = format!("weight {}", unit::significant(f64::from(weight) / 100.0));
    (weight != 100).then(|| Note { text, ..Note::default() })
}

/// A mark's text, on a box if the mark has an owner's color.
fn mark_shapes(mark: &Mark) -> Vec<Shape> {
    let Mark { frame, text, hue, .. } = mark;
    let (center, text) = (frame.center(), first_fitting(&[text], frame.width + 8.0));
    match hue {
        // A zone only groups the keys of a range, which have their owner's color anyway.
        Some(_) if mark.class == "zone" => Vec::new(),
        Some(hue) => {
            let radius = if frame.width == frame.height { frame.width / 2.0 } else { 6.0 };
            vec![
                Shape::rect(format!("key-box {}", hue_class(*hue)), *frame, radius),
                Shape::text("centered inverse", center.x, center.y, text),
            ]
        }
        None => vec![Shape::text("centered", center.x, center.y, text)],
    }
}
