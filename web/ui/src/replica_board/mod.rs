//! The *board*: the picture that the replication labs share, as a lesson's
//! [close-up](crate::closeup) and, with less detail, on the stage.
//!
//! Replication is about comparing copies, so each node is a row, and whatever should agree between
//! nodes, such as a log index or a key, is a column. The clients stand to the left of the rows, and
//! messages travel in the *gutter* between the two, where they cover nothing.
//!
//! A lab describes its cluster as a [`Board`] of [`Tile`]s. `scene` adds what is the same in every
//! lab, `messages` draws the gutter, `losses` finds its broken arrows, `track` lays out periods of
//! time, `contacts` finds the node that each client talked to, `view` draws the rest, and `stage`
//! fits boards into their frames.

mod contacts;
mod losses;
mod messages;
mod scene;
mod stage;
mod track;
mod view;

use std::collections::BTreeMap;
use std::ops::Range;

use shardlab_runtime::client::display::LatestRequest;
use shardlab_runtime::scenario::closeup::CloseupOptions;

pub use losses::{LostMessage, lost_messages};
pub use scene::{MAX_CLIENTS, client_hue};
pub use stage::{Describe, stage};
pub use track::{Bar, TimeAxis};
pub use view::{replica_board, tiles, watch_board};

use crate::player::session::{NodeId, NodeSnapshot, Session, Snapshot};
use crate::player::{SelectedItem, Target};
use crate::views::display::short_name;

/// A close-up counts further nodes, but does not draw them.
pub const MAX_ROWS: usize = 7;

/// Requests up to this time only prepare a lesson, by storing a first value or finding the leader.
pub const SETUP_END_MICROS: u64 = 200_000;
/// From this time on, the answered requests of the set-up are hidden.
pub const STORY_START_MICROS: u64 = 290_000;

/// The input from which a lab builds its board.
#[derive(Clone, Copy)]
pub struct BoardContext<'a> {
    pub session: &'a Session,
    pub snapshot: &'a Snapshot,
    /// The index of the cluster in the scenario.
    pub cluster: usize,
    /// The things to which the narration currently points.
    pub highlights: &'a [Target],
    /// The scenario's `# closeup:` comments.
    pub options: &'a CloseupOptions<'a>,
    /// The board is part of the course, whose scenarios begin with a set-up, and not of a lab.
    pub is_in_course: bool,
    /// `None` in a close-up.
    pub on_stage: Option<OnStage>,
}

/// The conditions of a board on the stage, which must stay legible in any run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct OnStage {
    /// The width of the cluster's frame, in pixels.
    pub width: f64,
    /// Generated traffic changes requests and values too quickly for anybody to read them.
    pub is_busy: bool,
}

impl<'a> BoardContext<'a> {
    #[must_use]
    pub fn node(self, id: NodeId) -> Option<&'a NodeSnapshot> {
        self.snapshot.nodes.iter().find(|node| node.id == id)
    }

    /// A node's name without its cluster.
    #[must_use]
    pub fn name(self, id: NodeId) -> &'a str {
        self.node(id).map_or("", |node| short_name(&node.name))
    }

    /// A node's name as the narration spells it, such as `Ann` or `n1`.
    #[must_use]
    pub fn display_name(self, id: NodeId) -> String {
        scene::display_name(self.name(id))
    }

    /// Whether `name`, with or without a cluster, refers to this node.
    #[must_use]
    pub fn is_name_of(self, name: &str, id: NodeId) -> bool {
        self.node(id).is_some_and(|node| node.name == name || short_name(&node.name) == name)
    }

    /// The names of the highlighted parts.
    pub fn parts(self) -> impl Iterator<Item = &'a str> {
        self.highlights.iter().filter_map(|target| match target {
            Target::Part(name) => Some(name.as_str()),
            _ => None,
        })
    }

    /// The keys of the highlighted rows.
    pub fn keys(self) -> impl Iterator<Item = &'a str> {
        self.highlights.iter().filter_map(|target| match target {
            Target::Row(key) => Some(key.as_str()),
            _ => None,
        })
    }

    #[must_use]
    pub fn has_part(self, part: &str) -> bool {
        self.parts().any(|name| name == part)
    }

    /// Whether the scenario's `# closeup: show` option lists `part`. Unlike a highlight, the option
    /// also holds between beats and in a task.
    #[must_use]
    pub fn always_shows(self, part: &str) -> bool {
        self.options.shows(part)
    }

    /// Whether the scenario's `# closeup: hide` option lists `part`.
    #[must_use]
    pub fn hides(self, part: &str) -> bool {
        self.options.hides(part)
    }

    #[must_use]
    pub fn is_busy(self) -> bool {
        self.on_stage.is_some_and(|stage| stage.is_busy)
    }

    /// The cluster's name as the beginning of a headline, if there are several to tell apart.
    #[must_use]
    pub fn cluster_prefix(self) -> String {
        let clusters = &self.snapshot.clusters;
        let compared = clusters.get(self.cluster).filter(|_| clusters.len() > 1);
        compared.map_or_default(|cluster| format!("{}: ", cluster.name))
    }

    /// Whether no partition separates the two nodes.
    #[must_use]
    pub fn are_connected(self, pair: [NodeId; 2]) -> bool {
        !self.snapshot.partitions.iter().any(|partition| partition.separates(pair))
    }

    /// Whether the request only prepared a lesson, and is no longer worth showing.
    #[must_use]
    pub fn is_finished_setup(self, latest: &LatestRequest) -> bool {
        let has_succeeded = latest.answer.is_some() && !latest.has_failed && !latest.is_stale;
        self.is_in_course
            && has_succeeded
            && latest.invoked_at <= SETUP_END_MICROS
            && self.snapshot.now.0 >= STORY_START_MICROS
    }

    /// Whether `part` is highlighted on all nodes, as in `timer`, or on this one, as in `timer n2`.
    #[must_use]
    pub fn has_part_on(self, part: &str, id: NodeId) -> bool {
        let mut qualified = self.parts().filter_map(|name| name.rsplit_once(' '));
        self.has_part(part)
            || qualified.any(|(name, node)| name == part && self.is_name_of(node, id))
    }
}

/// A lab's description of one cluster at the playhead.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Board {
    /// The sentences above the rows, which take the place of a lesson's narration on the stage.
    pub banner: Vec<Tile>,
    /// The text above the nodes' names, which says what the columns are.
    pub corner: String,
    /// One for each column.
    pub headings: Vec<Tile>,
    pub rows: Vec<Card>,
    /// The latest operation of each client.
    pub requests: BTreeMap<NodeId, LatestRequest>,
    /// A further note for a client's speech bubble, such as the version that its write carries.
    pub client_notes: BTreeMap<NodeId, Tile>,
    /// For the clients that have no entry in `requests`, the nodes with which they talk.
    pub contacts: BTreeMap<NodeId, Vec<NodeId>>,
    pub lost_messages: Vec<LostMessage>,
    /// By the sequence number of the send. A message with an empty label is drawn as a dot.
    pub message_labels: BTreeMap<u32, String>,
    /// Sentences and legends below the rows.
    pub footer: Vec<Tile>,
    /// The colors of names other than those of nodes. A message whose label ends in such a name
    /// takes its color.
    pub colors: BTreeMap<String, String>,
    /// How much faster than true time each node's clock runs, in parts per million.
    pub clock_drift_ppm: BTreeMap<NodeId, i32>,
}

/// A piece of text: a cell, a heading or a note, depending on where the board holds it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Tile {
    /// Words that the style sheet matches in the attribute `data-look`.
    pub look: &'static str,
    pub text: String,
    /// A smaller text that accompanies the main one, such as `term 2` for an entry.
    pub caption: String,
    /// For screen readers and the tooltip, if color or position carries part of the meaning.
    pub description: Option<String>,
    /// A CSS color. The lab decides what color means, such as a term or a value.
    pub hue: Option<String>,
    pub is_highlighted: bool,
    /// The item that pressing the tile shows in the inspector.
    pub selects: Option<SelectedItem>,
    /// Empty unless the tile is a track of a [`TimeAxis`].
    pub bars: Vec<Bar>,
    /// Tiles within this one, such as the counters of a version vector.
    pub parts: Vec<Self>,
}

impl Tile {
    #[must_use]
    pub fn new(look: &'static str, text: impl Into<String>) -> Self {
        Self { look, text: text.into(), ..Self::default() }
    }

    #[must_use]
    pub fn caption(self, caption: impl Into<String>) -> Self {
        Self { caption: caption.into(), ..self }
    }

    #[must_use]
    pub fn highlight(self, is_highlighted: bool) -> Self {
        Self { is_highlighted: self.is_highlighted || is_highlighted, ..self }
    }
}

/// A node's row, or a client with its speech bubble.
#[derive(Clone, Debug, PartialEq)]
pub struct Card {
    pub id: NodeId,
    pub hue: Option<String>,
    /// Set for a leader or a coordinator.
    pub is_in_charge: bool,
    /// A lab's own name for the node's state, such as `candidate`, for style sheets and tests.
    pub state: Option<&'static str>,
    /// Remarks on the node itself, such as its role or a fault.
    pub notes: Vec<Tile>,
    pub timer: Option<Timer>,
    /// One for each heading of the board.
    pub cells: Vec<Tile>,
}

/// An election timer, which is drawn as a ring around the node's pictogram.
#[derive(Clone, Debug, PartialEq)]
pub struct Timer {
    /// From the timer's last reset to its expiry.
    pub micros: Range<u64>,
    /// A highlighted timer also has its remaining time written out.
    pub is_highlighted: bool,
}

/// The time from the request to its answer, or to `now` if there is none yet.
fn request_period(latest: &LatestRequest, now: u64) -> Range<u64> {
    latest.invoked_at..latest.completed_at.unwrap_or(now)
}

/// The outcome of a request. A stale answer is a fault, unless the lesson permits staleness.
fn answer_tile(context: BoardContext<'_>, latest: &LatestRequest) -> Tile {
    let tile = match &latest.answer {
        None => Tile::new("line waiting", "waiting…"),
        Some(answer) if latest.is_stale && context.hides("warnings") => {
            Tile::new("line waiting", format!("✓ {answer} (stale)"))
        }
        Some(answer) if latest.is_stale => Tile::new("line fault", format!("✕ {answer} (stale)")),
        Some(answer) if latest.has_failed => Tile::new("line fault", format!("✕ {answer}")),
        Some(answer) => Tile::new("line good", format!("✓ {answer}")),
    };
    if latest.retries == 0 || context.hides("attempts") {
        return tile;
    }
    tile.caption(format!("attempt {}", latest.retries + 1))
}
