//! A Venn diagram of a key's write set and read set, shown beside the ring.
//!
//! The *write set* is the nodes whose acknowledgments completed a write, and the *read set* is
//! those whose answers completed the read that followed. If R + W > N, the two must share a node,
//! through which the read finds the write. The diagram shows whether they did. It puts the nodes in
//! one row, ordered so that each set is contiguous, and draws a rounded box around each set:
//!
//! ```text
//! ╭─ write set ────╮
//! │   n1    ╭──────┼─────────╮
//! │         │  n2  │    n3   │    n4
//! ╰─────────┼──────╯         │
//!           ╰───── read set ─╯
//! ```
//!
//! Lengths are in pixels. The crate root defines the other terms.

use leptos::prelude::*;
use shardlab_lab_quorum::quorum_sets::{QuorumSet, QuorumSetsView, quorum_sets};
use shardlab_lab_quorum::view_model::KeyReplicaView;
use shardlab_layout::figure::{CHAR_WIDTH, Figure, centered};
use shardlab_layout::point::Rect;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::views::display::short_name;
use shardlab_ui::views::figure;

use crate::reads;

/// Under traffic, one read stays in the diagram for this long, so that it can be studied.
const HOLD_MICROS: u64 = 1_500_000;
const MIN_SIDE_BY_SIDE_WIDTH: f64 = 640.0;
/// The height of the diagram's panel when it is above the ring instead of beside it.
const STACKED_HEIGHT: f64 = 360.0;
const MIN_RING_HEIGHT: f64 = 180.0;
/// A panel that exceeds both of these sizes gets the tall diagram.
const TALL_PANEL_WIDTH: f64 = 480.0;
const TALL_PANEL_HEIGHT: f64 = 420.0;
const TALL_DIAGRAM_HEIGHT: f64 = 230.0;
const SHORT_DIAGRAM_HEIGHT: f64 = 176.0;
/// The part of the diagram's height that a set's box leaves free, for the labels of both sets.
const LABELS_HEIGHT: f64 = 62.0;
const BOLD_CHAR_WIDTH: f64 = CHAR_WIDTH * 1.25;

/// The two parts of a cluster's frame on the stage.
pub(crate) struct FrameParts {
    /// `None` if the diagram does not fit.
    pub(crate) diagram: Option<Rect>,
    pub(crate) ring: Rect,
}

/// Puts the diagram left of the ring, or else above it.
pub(crate) fn split_frame(frame: Rect) -> FrameParts {
    if frame.width >= MIN_SIDE_BY_SIDE_WIDTH {
        let half = Rect { width: frame.width / 2.0, ..frame };
        FrameParts { diagram: Some(half), ring: Rect { x: frame.x + half.width, ..half } }
    } else if frame.height >= STACKED_HEIGHT + MIN_RING_HEIGHT {
        let ring =
            Rect { y: frame.y + STACKED_HEIGHT, height: frame.height - STACKED_HEIGHT, ..frame };
        FrameParts { diagram: Some(Rect { height: STACKED_HEIGHT, ..frame }), ring }
    } else {
        FrameParts { diagram: None, ring: frame }
    }
}

/// The panel of one cluster: the quorum inequality, the diagram, and a sentence on the outcome.
#[component]
pub(crate) fn QuorumSets(player: Player, cluster: usize, frame: Memo<Rect>) -> impl IntoView {
    let latest = player.watch_text(move |session| {
        // `watch_text` reruns on scenario edits; this also follows playback, at a limited rate.
        player.coarse_revision.track();
        quorum_sets(session, cluster, &player.lookup_key.read()).unwrap_or_default()
    });
    let sets = held(player, latest);
    let bounds = move || split_frame(frame.get()).diagram;
    let px = move |side: fn(Rect) -> f64| move || format!("{}px", bounds().map_or(0.0, side));
    let is_tall = move || {
        bounds()
            .is_some_and(|panel| panel.height > TALL_PANEL_HEIGHT && panel.width > TALL_PANEL_WIDTH)
    };
    let draw = move |width: f64| {
        let sets = sets.read();
        let height = if is_tall() { TALL_DIAGRAM_HEIGHT } else { SHORT_DIAGRAM_HEIGHT };
        Some(diagram(&sets, width, height))
    };
    view! {
        <div class="quorum-sets" class:tall=is_tall data-role="quorum-sets"
            hidden=move || bounds().is_none() tabindex="0" role="group"
            aria-label="Read and write sets" style:left=px(|rect| rect.x)
            style:top=px(|rect| rect.y) style:width=px(|rect| rect.width)
            style:height=px(|rect| rect.height)
        >
            <p class="quorum-rule" data-role="quorum-rule">
                <b>{move || sets.with(headline)}</b>
                {move || sets.with(|sets| format!("{}. {}", inequality(sets), guarantee(sets)))}
            </p>
            {figure::responsive("quorum-venn", draw)}
            <p class="quorum-outcome" class:fault=move || sets.read().is_stale
                data-role="quorum-outcome"
            >
                {move || sets.with(outcome)}
            </p>
            {reads::tally(latest)}
        </div>
    }
}

/// Follows `latest`, but during playback under traffic only every `HOLD_MICROS`, or when the quorums
/// change or reads begin or cease to be stale.
fn held(player: Player, latest: Memo<QuorumSetsView>) -> Memo<QuorumSetsView> {
    let shown_at = StoredValue::new(0_u64);
    Memo::new(move |shown: Option<&QuorumSetsView>| {
        let (latest, now) = (latest.get(), player.clock.get_untracked());
        let is_busy = player.playing.get() && !latest.recent_reads.is_empty();
        if let Some(shown) = shown
            && is_busy
            && now.abs_diff(shown_at.get_value()) < HOLD_MICROS
            && shown.is_stale == latest.is_stale
            && inequality(shown) == inequality(&latest)
        {
            return shown.clone();
        }
        shown_at.set_value(now);
        latest
    })
}

fn must_overlap(sets: &QuorumSetsView) -> bool {
    sets.read_quorum + sets.write_quorum > sets.replicas
}

/// Says in words what W, R and N are.
fn headline(sets: &QuorumSetsView) -> String {
    format!("Write {} and read {} of {} copies", sets.write_quorum, sets.read_quorum, sets.replicas)
}

fn inequality(sets: &QuorumSetsView) -> String {
    let sign = if must_overlap(sets) { '>' } else { '≤' };
    format!("R + W {sign} N: {} + {} {sign} {}", sets.read_quorum, sets.write_quorum, sets.replicas)
}

/// What the configured N, R and W promise, whatever happened to this request.
fn guarantee(sets: &QuorumSetsView) -> &'static str {
    if sets.write.iter().chain(&sets.read).any(|set| set.level.is_some()) {
        "The requests shown here used another consistency level."
    } else if !must_overlap(sets) {
        "A read can miss a write."
    } else if sets.is_sloppy {
        "Fallbacks count toward W, so the sets can still miss."
    } else {
        "The sets always overlap."
    }
}

/// The sets to which a node belongs. The variants are in the diagram's order from left to right.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Membership {
    WriteOnly,
    Both,
    ReadOnly,
    Neither,
}

fn membership(sets: &QuorumSetsView, node: &KeyReplicaView) -> Membership {
    let is_in = |set: &QuorumSet| set.members.contains(&node.node);
    let in_write_set = sets.write.as_ref().is_some_and(is_in);
    let in_read_set = sets.read.as_ref().is_some_and(is_in);
    if in_write_set && in_read_set {
        Membership::Both
    } else if in_write_set {
        Membership::WriteOnly
    } else if in_read_set {
        Membership::ReadOnly
    } else {
        Membership::Neither
    }
}

/// A sentence on what became of the write and the read.
fn outcome(sets: &QuorumSetsView) -> String {
    let key = &sets.key;
    let missed_quorum = |set: &QuorumSet| set.value.is_none();
    match (&sets.write, &sets.read) {
        (None, None) => "Waiting for a read or write.".to_owned(),
        (_, Some(read)) if missed_quorum(read) => {
            format!("Too few replicas answered the read of {key}.")
        }
        (Some(write), _) if missed_quorum(write) => {
            format!("Too few nodes acknowledged the write of {key}.")
        }
        (Some(_), None) => format!("The write of {key} is acknowledged; no read has followed."),
        (None, Some(_)) => format!("No recent write of {key} finished before this read."),
        (Some(_), Some(_)) => overlap_outcome(sets),
    }
}

/// The outcome when both the write and the read succeeded. An overlap does not settle it: a node
/// can lose a write, and a write also reaches replicas that were too slow to join its set.
fn overlap_outcome(sets: &QuorumSetsView) -> String {
    let shared = sets.nodes.iter().filter(|node| membership(sets, node) == Membership::Both);
    let shared = shared.map(|node| short_name(&node.name)).collect::<Vec<_>>().join(", ");
    let overlaps = !shared.is_empty();
    let pair = sets.write.as_ref().zip(sets.read.as_ref());
    let found_more = pair.is_some_and(|(write, read)| write.value != read.value);
    if overlaps && sets.read_covers_write && found_more {
        format!("The sets overlap at {shared}, so the read found the write or a newer one.")
    } else if overlaps && sets.read_covers_write {
        format!("The sets overlap at {shared}, so the read found the write.")
    } else if overlaps {
        format!("The sets overlap at {shared}, but the write was no longer there.")
    } else if sets.read_covers_write {
        "No overlap, but the write had reached the read set in time.".to_owned()
    } else if sets.is_stale {
        "A stale read: with no overlap, the read missed an acknowledged write.".to_owned()
    } else if !sets.recent_reads.is_empty() {
        "No overlap, so nothing guaranteed that this read was fresh.".to_owned()
    } else {
        "No overlap: the read missed the write.".to_owned()
    }
}

/// The number in a value that a workload generated, such as `#1391241164 (100 B)`.
fn generated_number(value: &str) -> Option<u64> {
    let (number, _size) = value.strip_prefix('#')?.split_once(" (")?;
    number.parse().ok()
}

/// Shortens each generated value among the siblings to its last four digits.
fn abbreviate(values: &str) -> String {
    let siblings = values.split(" | ").map(|value| match generated_number(value) {
        Some(number) => format!("#{}", number % 10_000),
        None => value.to_owned(),
    });
    siblings.collect::<Vec<_>>().join(" | ")
}

/// How the value that was read relates to the one that was written.
fn read_summary(sets: &QuorumSetsView) -> &'static str {
    if sets.is_stale {
        "older value"
    } else if sets.read_covers_write {
        "fresh value"
    } else {
        "a value"
    }
}

/// Under traffic, words replace a generated value, whose random digits would look like a version.
fn set_label(style: &SetStyle, sets: &QuorumSetsView, set: &QuorumSet) -> String {
    let (title, key) = (style.title, &sets.key);
    let level = set.level.map(|level| format!(" ({level})")).unwrap_or_default();
    match &set.value {
        Some(value) if !sets.recent_reads.is_empty() && generated_number(value).is_some() => {
            format!("{title}{level}: {} of {key}", style.value_summary)
        }
        Some(value) => format!("{title}{level}: {key} = {}", abbreviate(value)),
        None => format!("{title}{level}: no quorum"),
    }
}

/// How the box of one set is drawn. The two boxes are offset, so that their outlines stay apart.
struct SetStyle {
    title: &'static str,
    value_summary: &'static str,
    box_class: &'static str,
    label_class: &'static str,
    top: f64,
    /// The gap between the box and the outer edges of its members' columns.
    inset: f64,
    label_y: f64,
}

fn diagram(sets: &QuorumSetsView, width: f64, height: f64) -> Figure {
    let mut figure = Figure { height, description: outcome(sets), ..Figure::default() };
    let mut nodes: Vec<&KeyReplicaView> = sets.nodes.iter().collect();
    nodes.sort_by_key(|node| membership(sets, node));
    let column_width = width / nodes.len().max(1) as f64;

    let write_style = SetStyle {
        title: "Write set",
        value_summary: "new value",
        box_class: "write-set",
        label_class: "strong moved",
        top: 24.0,
        inset: 2.0,
        label_y: 10.0,
    };
    let read_style = SetStyle {
        title: "Read set",
        value_summary: read_summary(sets),
        box_class: if sets.is_stale { "read-set fault" } else { "read-set" },
        label_class: if sets.is_stale { "strong fault" } else { "strong good" },
        top: 38.0,
        inset: 6.0,
        label_y: height - 10.0,
    };
    for (set, style) in [(&sets.write, write_style), (&sets.read, read_style)] {
        let Some(set) = set else { continue };
        let first_column =
            nodes.iter().position(|node| set.members.contains(&node.node)).unwrap_or(0);
        let bounds = Rect {
            x: first_column as f64 * column_width + style.inset,
            y: style.top,
            width: set.members.len() as f64 * column_width - 2.0 * style.inset,
            height: height - LABELS_HEIGHT,
        };
        // If no node responded, the box would have a negative width, which SVG rejects.
        if !set.members.is_empty() {
            figure.rect(style.box_class, bounds, /* corner_radius */ 20.0);
        }
        // The label is centered on the box as far as the figure's edges allow.
        let label = unit::truncate(set_label(&style, sets, set), width / BOLD_CHAR_WIDTH);
        let half_label = label.chars().count() as f64 * BOLD_CHAR_WIDTH / 2.0;
        let label_x = bounds.center().x.min(width - half_label).max(half_label);
        figure.text(style.label_class, label_x, style.label_y, label);
    }

    for (column, node) in nodes.into_iter().enumerate() {
        let x = (column as f64 + 0.5) * column_width;
        draw_node(&mut figure, sets, node, x, column_width);
    }
    figure
}

/// Replaces a node's present value under traffic, where later writes have long overwritten it.
fn part_played(membership: Membership, is_stale: bool) -> &'static str {
    match membership {
        Membership::WriteOnly => "took write",
        Membership::Both => "did both",
        Membership::ReadOnly if is_stale => "was behind",
        Membership::ReadOnly => "served read",
        Membership::Neither => "not awaited",
    }
}

/// Draws a node as a circle in a column of `width` centered on `x`. Two lines below it give its
/// role and what it stores now, which may be newer than the request shown.
fn draw_node(
    figure: &mut Figure,
    sets: &QuorumSetsView,
    node: &KeyReplicaView,
    x: f64,
    width: f64,
) {
    let membership = membership(sets, node);
    let y = figure.height / 2.0 - 18.0;
    let size = (figure.height * 0.23).min(width - 16.0);
    let circle_class = if node.is_up { "box" } else { "box fault" };
    figure.rect(circle_class, centered(x, y, size, size), size / 2.0);
    figure.text("strong", x, y, short_name(&node.name));
    let (class, role) = match node.preference_rank {
        _ if membership == Membership::Both => ("strong", "overlap"),
        Some(_) => ("", "replica"),
        None => ("", "fallback"),
    };
    let state = if !node.is_up {
        "now down".to_owned()
    } else if !sets.recent_reads.is_empty() {
        part_played(membership, sets.is_stale).to_owned()
    } else if !node.values.is_empty() {
        format!("now {}", abbreviate(&node.values.join(" | ")))
    } else if let Some(hint) = node.hints.first() {
        format!("hint for {}", short_name(&hint.target))
    } else {
        "now empty".to_owned()
    };
    let fit = |text| unit::truncate(text, (width - 20.0) / CHAR_WIDTH);
    figure.text(class, x, y + size / 2.0 + 14.0, fit(role.to_owned()));
    figure.text("small", x, y + size / 2.0 + 32.0, fit(state));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_set_has_no_box() {
        let write = Some(QuorumSet { members: Vec::new(), value: None, level: None });
        let sets = QuorumSetsView { write, ..QuorumSetsView::default() };
        let figure = diagram(&sets, 400.0, SHORT_DIAGRAM_HEIGHT);
        assert!(figure.shapes.iter().all(|shape| shape.class != "write-set"));
    }
}
