//! The text around a placement's diagram: its title above, and its metrics below, or else one
//! headline.
//!
//! SVG text does not wrap, so a line is shortened if its estimated width exceeds the frame's.
//! Lengths are in pixels. The crate root defines the terms.

use leptos::prelude::*;
use shardlab_lab_placement::view::view_model::AnalysisView;
use shardlab_layout::point::format_px;
use shardlab_layout::unit;
use shardlab_ui::cluster::strategy_heading;

use crate::cards::fair_share;
use crate::geometry::Geometry;
use crate::{display_name, svg_label};

/// The result of the last change, above a line that compares it with theory and rates the balance.
pub(crate) fn headline(placement: &AnalysisView, geometry: &Geometry) -> impl IntoView + use<> {
    /// The width of the headline's letters, relative to those that `max_chars` assumes.
    const FONT_SCALE: f64 = 1.43;
    let frame = geometry.frame;
    let share = |keys: f64| unit::percent(keys / f64::from(placement.keys.max(1)));
    let keys = unit::quantity(placement.keys.into(), "keys");
    let machines = unit::quantity(placement.nodes.len() as u64, "machines");
    let (moved, moved_share) =
        (unit::with_commas(placement.moved.into()), share(placement.moved.into()));
    let results = match &placement.change_label {
        Some(change) => vec![
            format!("{change}, and {moved} of {keys} move ({moved_share})"),
            format!("{change}: {moved_share} of the keys move"),
            format!("{moved_share} of the keys move"),
        ],
        None => vec![format!("{keys} on {machines}")],
    };
    let expected = unit::percent(placement.expected_total_moved_ppm as f64 / 1e6);
    let context = if placement.expected_total_moved_ppm == 0 {
        format!("{}.", strategy_heading(placement.strategy))
    } else if placement.total_moved == u64::from(placement.moved) {
        format!("In theory, this strategy moves {expected}.")
    } else {
        format!("In total {} moved; {expected} is typical.", share(placement.total_moved as f64))
    };
    let balance = placement.max_to_mean_load.format();
    let mut details = Vec::new();
    // Without keys there is no balance to rate.
    if placement.keys > 0 {
        let rating = format!("The fullest machine has {balance}× its fair share.");
        if let Some(contrast) = contrast_with_modulo(placement) {
            if let Some(cause) = cause_of_moves(placement) {
                details.push(format!("{contrast} {cause}{}", luck_of_newcomer(placement)));
                details.push(format!("{contrast} {cause}"));
            }
            details.push(format!("{contrast} {rating}"));
            details.push(contrast);
        } else if let Some(cause) = cause_of_moves(placement) {
            details.push(format!("{cause} {context} {rating}"));
            details.push(format!("{cause} {context}"));
            details.push(cause);
        }
        details.push(format!("{context} {rating}"));
    }
    details.push(context);
    let x = frame.x + 16.0;
    view! {
        <text class="placement-headline" x=format_px(x) y=format_px(frame.y + 26.0)
            data-role="placement-moved" data-moved=placement.total_moved>
            {longest_fitting(&results, frame.width / FONT_SCALE)}
        </text>
        <text class="placement-detail" x=format_px(x) y=format_px(frame.y + 46.0)>
            {longest_fitting(&details, frame.width)}
        </text>
    }
}

/// Between N and N + 1 machines, modulo hashing leaves only one key in N + 1 where it was.
fn contrast_with_modulo(placement: &AnalysisView) -> Option<String> {
    let is_single = placement.joined.len() + placement.removed.len() == 1;
    let machines = (placement.nodes.len() + placement.removed.len()) as f64;
    (is_single && placement.strategy != "modulo").then(|| {
        format!("In theory, modulo hashing moves {}.", unit::percent(1.0 - 1.0 / machines))
    })
}

/// A sentence to append if a newcomer's arcs miss its fair share by more than a tenth.
fn luck_of_newcomer(placement: &AnalysisView) -> &'static str {
    let newcomer = placement.nodes.iter().find(|node| placement.joined.contains(&node.name));
    match newcomer.map(|node| f64::from(node.key_space_ppm) / 1e6 / fair_share(placement, node)) {
        Some(ratio) if ratio < 0.9 => " Those arcs happen to be short.",
        Some(ratio) if ratio > 1.1 => " Those arcs happen to be long.",
        _ => "",
    }
}

/// Why a ring moves so few keys when one machine joins or leaves.
fn cause_of_moves(placement: &AnalysisView) -> Option<String> {
    let name = placement.joined.first().or(placement.removed.first())?;
    let is_local = placement.moves.iter().all(|flow| flow.to == *name || flow.from == *name);
    (is_local && !placement.ring_tokens.is_empty())
        .then(|| format!("Here only the keys on {name}'s arcs move."))
}

/// The name at the top of a compact frame, and the share of keys moved at the bottom.
pub(crate) fn compact_labels(
    placement: &AnalysisView,
    geometry: &Geometry,
) -> impl IntoView + use<> {
    let x = geometry.frame.center().x;
    let moved = placement.total_moved as f64 / f64::from(placement.keys.max(1));
    let name = display_name(placement);
    view! {
        {svg_label("placement-label", x, geometry.frame.y + 14.0, name.to_owned())}
        <text class="placement-note strong" text-anchor="middle" x=format_px(x)
            y=format_px(geometry.frame.y + geometry.frame.height - 7.0)
            data-role="placement-moved" data-moved=placement.total_moved
            data-expected=placement.expected_total_moved_ppm
        >
            {format!("moved {}", unit::percent(moved))}
        </text>
    }
}

/// The name and strategy, above a line that counts the placement's keys, nodes and partitions.
pub(crate) fn title(placement: &AnalysisView, geometry: &Geometry) -> impl IntoView + use<> {
    let (x, y) = (geometry.frame.center().x, geometry.frame.y);
    let mut heading = strategy_heading(placement.strategy);
    if !placement.name.is_empty() && placement.name != placement.strategy {
        heading = format!("{} · {}", placement.name, placement.strategy);
    }
    let mut subtitle = format!(
        "{} · {}",
        unit::quantity(placement.keys.into(), "keys"),
        unit::quantity(placement.nodes.len() as u64, "machines")
    );
    let mut append_count = |count: usize, noun: &str| {
        if count > 0 {
            subtitle += &format!(" · {}", unit::quantity(count as u64, noun));
        }
    };
    // Depending on the strategy, there are ring tokens (virtual nodes), fixed slots or key ranges.
    append_count(placement.ring_tokens.len(), "tokens");
    append_count(placement.slot_owners.len(), "slots");
    append_count(placement.ranges.len(), "ranges");
    view! {
        {svg_label("ring-title", x, y + 18.0, heading)}
        {svg_label("ring-subtitle", x, y + 35.0, truncate_to_width(subtitle, geometry.frame.width))}
    }
}

/// The width of the bar of moved keys, if the frame has room.
const MAX_MOVED_BAR_WIDTH: f64 = 220.0;
/// The caption below that bar has a wider font than `max_chars` assumes.
const CAPTION_CHAR_WIDTH: f64 = 8.0;
// The heights of the bar and the three lines of text above the bottom of the frame.
const MOVED_BAR_RISE: f64 = 62.0;
const CAPTION_RISE: f64 = 42.0;
const BALANCE_LINE_RISE: f64 = 25.0;
const COST_LINE_RISE: f64 = 9.0;

/// The metrics at the bottom of a frame. A bar shows the share of keys moved so far, with a tick at
/// the share that theory predicts. Two lines follow on balance and cost.
pub(crate) fn metric_labels(
    placement: &AnalysisView,
    geometry: &Geometry,
) -> impl IntoView + use<> {
    let frame_width = geometry.frame.width;
    let x = geometry.frame.center().x;
    let y = geometry.frame.y + geometry.frame.height;

    // Both shares are summed over all changes, so they can exceed 1.
    let moved = placement.total_moved as f64 / f64::from(placement.keys.max(1));
    let expected = placement.expected_total_moved_ppm as f64 / 1e6;
    let full_scale = moved.max(expected).max(1.0);
    let bar_width = (frame_width - 60.0).min(MAX_MOVED_BAR_WIDTH);
    let left = x - bar_width / 2.0;
    let mut caption = format!("moved {}", unit::percent(moved));
    if placement.expected_total_moved_ppm > 0 {
        let with_expected = format!("{caption}, expected {}", unit::percent(expected));
        if with_expected.chars().count() as f64 * CAPTION_CHAR_WIDTH < frame_width {
            caption = with_expected;
        }
    }

    // Each of the two lines has several wordings, and shows the longest that fits.
    let balance = placement.max_to_mean_load.format();
    let fan_out = unit::significant(f64::from(placement.fan_out_thousandths) / 1e3);
    let bytes = unit::bytes(placement.routing_bytes as f64);
    let balance_wordings =
        [format!("fullest machine: {balance}× its fair share"), format!("fullest: {balance}×")];
    let cost_wordings = [
        format!("machines per scan: {fan_out} · routing state: {bytes}"),
        format!("machines per scan: {fan_out} · {bytes}"),
        format!("machines/scan: {fan_out}"),
    ];

    let bar_top = y - MOVED_BAR_RISE;
    let moved_width = bar_width * moved / full_scale;
    // The tick sticks out by 3 pixels on both sides of the bar, which is 5 high.
    let expected_x = left + bar_width * expected / full_scale;
    let expected_tick = format!("M{} {}v11", format_px(expected_x), format_px(bar_top - 3.0));
    view! {
        <rect class="placement-track" x=format_px(left) y=format_px(bar_top)
            width=format_px(bar_width) height="5"
        ></rect>
        <rect class="placement-moved" x=format_px(left) y=format_px(bar_top)
            width=format_px(moved_width) height="5"
        ></rect>
        <path class="placement-expected" d=expected_tick></path>
        <text class="placement-metric" text-anchor="middle" x=format_px(x)
            y=format_px(y - CAPTION_RISE) data-role="placement-moved"
            data-moved=placement.total_moved data-expected=placement.expected_total_moved_ppm
        >
            {caption}
        </text>
        {svg_label(
            "ring-subtitle",
            x,
            y - BALANCE_LINE_RISE,
            longest_fitting(&balance_wordings, frame_width),
        )}
        {svg_label(
            "ring-subtitle",
            x,
            y - COST_LINE_RISE,
            longest_fitting(&cost_wordings, frame_width),
        )}
    }
}

/// How many characters of a subtitle fit into a frame of `width`.
fn max_chars(width: f64) -> f64 {
    const PADDING: f64 = 20.0;
    const CHAR_WIDTH: f64 = 6.9;
    (width - PADDING) / CHAR_WIDTH
}

pub(crate) fn truncate_to_width(text: String, width: f64) -> String {
    unit::truncate(text, max_chars(width))
}

/// The first of `lines` (ordered longest first) that fits, or else the last, truncated.
fn longest_fitting(lines: &[String], width: f64) -> String {
    let fitting = lines.iter().find(|line| line.chars().count() as f64 <= max_chars(width));
    truncate_to_width(fitting.or(lines.last()).cloned().unwrap_or_default(), width)
}
