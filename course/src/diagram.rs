//! Diagrams of real products, whose architecture the simulator does not reproduce.
//!
//! A run of our own database would draw MongoDB with our components and our names. A lesson about a
//! product therefore describes its components as boxes and arrows, which contain no measurements.
//! The diagram replaces the run's picture during each beat that highlights one of its parts.
//! It only introduces the components; the step then shows their mechanism in a run.

use serde::Deserialize;
use shardlab_runtime::scenario::evidence::Target;

use crate::Beat;

/// The contents of a `diagram` fence. Coordinates are percentages of the picture's size.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Diagram {
    /// Later boxes are drawn over earlier ones.
    pub boxes: Vec<DiagramBox>,
    pub arrows: Vec<DiagramArrow>,
}

/// A component of the product.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiagramBox {
    /// The title, by which a cue highlights all boxes of that name.
    pub name: String,
    /// A second line of text.
    pub note: Option<String>,
    /// The name of one of the page's pictograms, such as `router`.
    pub pictogram: Option<String>,
    /// The left edge, the top edge, the width and the height.
    pub at: [u8; 4],
    /// The shard whose color the box takes.
    pub shard: Option<u16>,
    /// A frame surrounds other boxes, so its title is at the top.
    #[serde(default)]
    pub frame: bool,
}

/// A straight arrow between two points.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiagramArrow {
    pub from: [u8; 2],
    pub to: [u8; 2],
    /// The box or label with which the arrow is introduced and highlighted.
    pub part: String,
    pub label: Option<String>,
}

impl Diagram {
    /// Whether `beat` highlights a box or an arrow, and so is told on the diagram.
    #[must_use]
    pub fn illustrates(&self, beat: Beat<'_>) -> bool {
        let boxes = self.boxes.iter().map(|component| &component.name);
        boxes.chain(self.arrows.iter().map(|arrow| &arrow.part)).any(|part| beat.highlights(part))
    }
}

impl Beat<'_> {
    /// Whether the cue has the highlight `part "NAME"`.
    #[must_use]
    pub fn highlights(self, name: &str) -> bool {
        self.cue
            .highlights
            .iter()
            .any(|target| matches!(target, Target::Part(part) if part == name))
    }
}
