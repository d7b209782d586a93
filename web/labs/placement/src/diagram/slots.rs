//! The diagram of a strategy with fixed hash slots: a grid of cells, colored by owner.
//!
//! The slots fill the grid row by row. If there are more slots than cells, as with the 16,384 of
//! Redis Cluster, the grid shows an evenly spaced sample. The crate root defines the terms.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_placement::view::view_model::AnalysisView;
use shardlab_layout::placement_analysis::cells_path;
use shardlab_layout::point::Rect;
use shardlab_layout::unit;

use super::{BASELINE_OFFSET, gesture_area, node_path, paths_by_hue};
use crate::geometry::{Geometry, index_of, node_hue};
use crate::labels::truncate_to_width;
use crate::{StageState, svg_label};

/// The owner index of a slot that belongs to no listed node. It is not drawn.
const NO_OWNER: usize = usize::MAX;
/// The room that a node's name needs.
const LABEL_WIDTH: f64 = 26.0;
const LABEL_HEIGHT: f64 = 12.0;

/// Draws every `stride`-th slot as a cell of a grid that fills `frame`.
pub(super) fn slot_map(
    stage_state: StageState,
    placement: &AnalysisView,
    frame: Rect,
    columns: usize,
    stride: usize,
    geometry: &Geometry,
) -> impl IntoView + use<> {
    // For each cell, the index of its owner in `placement.nodes`.
    let owners: Vec<usize> = placement
        .slot_owners
        .iter()
        .step_by(stride.max(1))
        .map(|node| index_of(placement, *node).unwrap_or(NO_OWNER))
        .collect();
    let slot_count = unit::with_commas(placement.slot_owners.len() as u64);
    let caption = if stride > 1 {
        format!("{slot_count} slots, sampled 1 in {stride}, row by row")
    } else {
        format!("{slot_count} slots, row by row")
    };
    let names = geometry.has_labels.then(|| slot_run_labels(placement, &owners, columns, frame));
    let cells = if stage_state.has_too_many_nodes(placement) {
        // As in the bars, the hue follows the node's ID, which stays when other nodes leave.
        let hue_of = |&owner: &usize| match placement.nodes.get(owner) {
            Some(node_view) => node_hue(node_view.node),
            None => NO_OWNER,
        };
        let hues: Vec<usize> = owners.iter().map(hue_of).collect();
        Either::Left(paths_by_hue("placement-cells", &|hue| cells_path(&hues, hue, columns, frame)))
    } else {
        let paths = placement.nodes.iter().enumerate().map(|(owner, node)| {
            let path = cells_path(&owners, owner, columns, frame);
            node_path("placement-cells", node.node, path, node.name.clone())
        });
        Either::Right(paths.collect_view())
    };
    view! {
        {gesture_area(geometry.frame)}
        {cells}
        {names}
        {geometry.has_labels.then(|| {
            svg_label(
                "placement-note",
                frame.center().x,
                frame.y + frame.height + 13.0,
                truncate_to_width(caption, frame.width),
            )
        })}
    }
}

/// Writes the owner's name in the middle of each run of consecutive cells that has room for it.
fn slot_run_labels(
    placement: &AnalysisView,
    owners: &[usize],
    columns: usize,
    frame: Rect,
) -> impl IntoView + use<> {
    let columns = columns.max(1);
    let cell_width = frame.width / columns as f64;
    let cell_height = frame.height / owners.len().div_ceil(columns).max(1) as f64;
    let mut names = Vec::new();
    let mut run_start = 0;
    for run in owners.chunk_by(|owner, next_owner| owner == next_owner) {
        let run_end = run_start + run.len();
        let middle = run_start + run.len() / 2;
        let (row, column) = (middle / columns, middle % columns);
        // Only the part of the run in its middle row can hold the label.
        let cells_in_middle_row = run_end.min((row + 1) * columns) - run_start.max(row * columns);
        let run_height = cell_height * (run.len() as f64 / columns as f64).max(1.0);
        if run_height >= LABEL_HEIGHT
            && cells_in_middle_row as f64 * cell_width > LABEL_WIDTH
            && let Some(node) = placement.nodes.get(run[0])
        {
            let x = frame.x + (column as f64 + 0.5) * cell_width;
            let y = frame.y + (row as f64 + 0.5) * cell_height + BASELINE_OFFSET;
            names.push(svg_label("placement-label", x, y, node.name.clone()));
        }
        run_start = run_end;
    }
    names
}
