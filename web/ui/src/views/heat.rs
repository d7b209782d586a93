//! A heat map whose cells can be selected, for the labs with shards.
//!
//! This module draws a grid and translates pointer and keyboard events into gestures. The lab owns
//! the selection, and decides what each gesture does to it.

use std::ops::Range;

use leptos::html::Div;
use leptos::prelude::*;
use shardlab_layout::chart::{SHADES, Shading, heat_map_paths, percent_of_capacity};
use shardlab_layout::point::Size;
use shardlab_layout::wording::readable;
use shardlab_runtime::session::{ClusterLoadView, Session, Time, fill_last_bucket};
use shardlab_sharding::heat::{CellPosition, CellRange, GridSize, HeatGrid};
use wasm_bindgen::JsCast;
use web_sys::{Element, KeyboardEvent, MouseEvent, PointerEvent};

/// The size of a cell in the SVG's coordinates, which an overlay shares.
pub const CELL_WIDTH: usize = 10;
pub const CELL_HEIGHT: usize = 12;
/// The value of `PointerEvent::buttons` while only the primary button is held.
const PRIMARY_BUTTON: u16 = 1;

/// Utilization is averaged over at least this time. In a shorter one, a few requests that happen to
/// arrive together would look like overload.
const MIN_PERIOD_MICROS: u64 = 2_000_000;

/// The move that an arrow key asks for, in cells.
#[derive(Clone, Copy)]
pub struct Step {
    right: isize,
    down: isize,
}

impl Step {
    /// The neighbor of `cell`. It may lie beyond the last row or column.
    #[must_use]
    pub fn apply(self, cell: CellPosition) -> CellPosition {
        CellPosition {
            column: cell.column.saturating_add_signed(self.right),
            row: cell.row.saturating_add_signed(self.down),
        }
    }
}

/// An input from the user. With `extends`, it should extend the selection instead of replacing it.
#[derive(Clone, Copy)]
pub enum Gesture {
    /// The pointer went down on a cell, or was dragged to it.
    Press {
        cell: CellPosition,
        extends: bool,
    },
    /// A completed click. Unlike a press, it does not occur when a touch only scrolls the page.
    Click(CellPosition),
    Arrow {
        step: Step,
        extends: bool,
    },
    Enter,
    Escape,
}

/// Completes the totals of a last column that has elapsed only until `now`, which would otherwise
/// look like a drop in load. Empty cells stay empty.
#[must_use]
pub fn fill_last_column(mut grid: HeatGrid<u64>, now: Time) -> HeatGrid<u64> {
    let elapsed = Time(now.since(grid.column_start(grid.size().columns.saturating_sub(2))).0);
    for row in &mut grid.rows {
        if let [.., previous, last] = row.as_mut_slice()
            && *last > 0
        {
            let mut totals = [*previous as f64, *last as f64];
            fill_last_bucket(&mut totals, grid.column_width, elapsed);
            *last = totals[1] as u64;
        }
    }
    grid
}

/// The load of a cluster's shards as percentages, for [`Shading::Percent`].
#[derive(Clone, Default, PartialEq)]
pub struct RelativeLoad {
    pub grid: HeatGrid<u64>,
    /// Says what the percentages are relative to.
    pub explanation: &'static str,
}

impl RelativeLoad {
    /// Relates the request counts in `grid` to the CPU time that the cluster's machines have used.
    #[must_use]
    pub fn new(session: &Session, cluster: usize, mut grid: HeatGrid<u64>) -> Self {
        let name = session.scenario().cluster_names().nth(cluster);
        let load = session.node_loads().into_iter().find(|load| {
            let mut cells = load.nodes.iter().flat_map(|node| &node.cells);
            Some(load.name.as_str()) == name && cells.any(|cell| cell.busy_time.0 > 0)
        });
        grid.rows = percent_of_capacity(&grid.rows, |column| {
            let end = grid.column_start(column + 1);
            let start =
                grid.column_start(column).min(Time(end.0.saturating_sub(MIN_PERIOD_MICROS)));
            let period = start..end;
            Some(peak_utilization(load.as_ref()?, period, session.frontier_time()))
        });
        let explanation = if load.is_some() {
            "The busiest shard is shaded by the CPU use of the busiest machine, and the others in \
             proportion. The strongest shade is over 80 % of capacity."
        } else {
            "These machines have no CPU limit, so a shade is a share of all requests. The \
             strongest is over 80 %."
        };
        Self { grid, explanation }
    }
}

/// The CPU utilization of the busiest machine, over the buckets that overlap `period`. The last
/// bucket has elapsed only until `frontier`.
fn peak_utilization(load: &ClusterLoadView, period: Range<Time>, frontier: Time) -> f64 {
    let width = load.bucket_width.0.max(1);
    let (first, end) = (period.start.0 / width, period.end.0.div_ceil(width));
    let busy_micros = load.nodes.iter().map(|node| {
        let cells = node.cells.iter().take(end as usize).skip(first as usize);
        cells.map(|cell| cell.busy_time.0).sum::<u64>()
    });
    let elapsed_micros = (end * width).min(frontier.0).saturating_sub(first * width);
    busy_micros.max().unwrap_or(0) as f64 / elapsed_micros.max(1) as f64
}

/// The labeled rows of a heat map, to be placed in a `<figure class="heat">`.
pub struct SelectableGrid {
    pub grid: Memo<HeatGrid<u64>>,
    pub shading: Signal<Shading>,
    /// The cells to outline.
    pub selected: Signal<Option<CellRange>>,
    /// SVG elements to draw over the cells.
    pub overlay: Option<AnyView>,
    /// Returns whether it used the gesture. A key that it did not use keeps its usual effect.
    pub on_gesture: Callback<Gesture, bool>,
    /// Receives the element that has the keyboard focus while the map is in use.
    pub frame: NodeRef<Div>,
    pub data_role: &'static str,
    /// Names the map and its keys for a screen reader.
    pub label: &'static str,
}

impl SelectableGrid {
    pub fn render(self) -> AnyView {
        let Self { grid, shading, selected, overlay, on_gesture, frame, data_role, label } = self;
        let names = move || {
            let names = grid.read().row_names.clone();
            names.into_iter().map(|name| view! { <li>{readable(&name)}</li> }).collect_view()
        };
        let view_box = move || {
            let size = grid.read().size();
            format!("0 0 {} {}", size.columns * CELL_WIDTH, size.rows * CELL_HEIGHT)
        };
        let paths = Memo::new(move |_| shade_paths(&grid.read(), shading.get()));
        let shades = (0..SHADES).map(|shade| {
            let outlines = move || paths.with(|paths| paths[shade].clone());
            view! { <path class=format!("heat-{}", shade + 1) d=outlines></path> }
        });
        let selection =
            move || selected.get().and_then(|cells| outline(&cells, grid.read().size()));

        let cell_under =
            move |event: &MouseEvent| cell_at_pointer(event, grid.with_untracked(HeatGrid::size));
        let press = move |event: &PointerEvent, extends: bool| {
            if let Some(cell) = cell_under(event) {
                on_gesture.run(Gesture::Press { cell, extends });
            }
        };
        let on_pointer_down = move |event: PointerEvent| press(&event, event.shift_key());
        let on_pointer_move = move |event: PointerEvent| {
            let is_dragging = event.buttons() == PRIMARY_BUTTON;
            if is_dragging {
                press(&event, /* extends */ true);
            }
        };
        let on_click = move |event: MouseEvent| {
            if let Some(cell) = cell_under(&event) {
                on_gesture.run(Gesture::Click(cell));
            }
        };
        let on_key = move |event: KeyboardEvent| {
            if key_gesture(&event).is_some_and(|gesture| on_gesture.run(gesture)) {
                event.prevent_default();
                event.stop_propagation();
            }
        };
        view! {
            <div>
                <ol aria-hidden="true">{names}</ol>
                <div class="heat-frame" data-role=data_role tabindex="0" role="application"
                    node_ref=frame aria-label=label on:keydown=on_key on:click=on_click
                    on:pointerdown=on_pointer_down on:pointermove=on_pointer_move>
                    <svg viewBox=view_box preserveAspectRatio="none" aria-hidden="true">
                        {shades.collect_view()}{overlay}
                    </svg>
                    {selection}
                </div>
            </div>
        }
        .into_any()
    }
}

/// One SVG path for each shade.
fn shade_paths(grid: &HeatGrid<u64>, shading: Shading) -> [String; SHADES] {
    let rows: Vec<&[u64]> = grid.rows.iter().map(Vec::as_slice).collect();
    let size = grid.size();
    let (width, height) = ((size.columns * CELL_WIDTH) as f64, (size.rows * CELL_HEIGHT) as f64);
    heat_map_paths(&rows, size.columns, Size { width, height }, shading)
}

/// A frame around `cells`, unless there are none.
fn outline(cells: &CellRange, size: GridSize) -> Option<AnyView> {
    let CellRange { columns, rows } = cells;
    let percent = |part: usize, total: usize| format!("{:.1}%", part as f64 * 100.0 / total as f64);
    let [left, width] = [columns.start, columns.len()].map(|count| percent(count, size.columns));
    let [top, height] = [rows.start, rows.len()].map(|count| percent(count, size.rows));
    let is_visible = !columns.is_empty() && !rows.is_empty();
    is_visible.then(|| {
        view! { <i style:left=left style:width=width style:top=top style:height=height></i> }
            .into_any()
    })
}

/// The cell nearest to the pointer, in a grid that fills the element that handles the event.
fn cell_at_pointer(event: &MouseEvent, size: GridSize) -> Option<CellPosition> {
    let frame = event.current_target()?.unchecked_into::<Element>().get_bounding_client_rect();
    let across = (f64::from(event.client_x()) - frame.left()) / frame.width();
    let down = (f64::from(event.client_y()) - frame.top()) / frame.height();
    let (column, row) = (across * size.columns as f64, down * size.rows as f64);
    Some(size.clamp(CellPosition { column: column as usize, row: row as usize }))
}

fn key_gesture(event: &KeyboardEvent) -> Option<Gesture> {
    let step = match &*event.key() {
        "ArrowLeft" => Step { right: -1, down: 0 },
        "ArrowRight" => Step { right: 1, down: 0 },
        "ArrowUp" => Step { right: 0, down: -1 },
        "ArrowDown" => Step { right: 0, down: 1 },
        "Enter" => return Some(Gesture::Enter),
        "Escape" => return Some(Gesture::Escape),
        _ => return None,
    };
    Some(Gesture::Arrow { step, extends: event.shift_key() })
}
