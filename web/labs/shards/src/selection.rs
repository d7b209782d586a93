//! Lets the user select cells of a store's heat map, to zoom in or list their operations.
//!
//! A selection is the rectangle between a fixed corner, the *anchor*, and a moving one, the
//! *cursor*. Dragging or holding Shift moves only the cursor. The selection is stored as an *area*,
//! a range of time and of shards or keys, because the map's cells change as the run goes on.

use leptos::prelude::*;
use shardlab_lab_shards::view::heat::{CellPosition, CellRange, HeatArea, HeatMap, RowRange};
use shardlab_lab_shards::view::view_model;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::views::event::EventList;
use shardlab_ui::views::heat::Gesture;
use shardlab_ui::widgets::button::Button;

const MAX_LISTED_OPERATIONS: usize = 8;

#[derive(Clone, Copy, Default)]
struct Corners {
    anchor: CellPosition,
    cursor: CellPosition,
}

/// The reactive state of the selection and zoom of one store's heat map.
#[derive(Clone, Copy)]
pub struct HeatSelection {
    player: Player,
    cluster: usize,
    map: Memo<Option<HeatMap>>,
    /// The area that the map is zoomed to.
    zoom: RwSignal<Option<HeatArea>>,
    /// The selected area.
    area: RwSignal<Option<HeatArea>>,
    corners: StoredValue<Corners>,
}

impl HeatSelection {
    pub(super) fn new(
        player: Player,
        cluster: usize,
        map: Memo<Option<HeatMap>>,
        zoom: RwSignal<Option<HeatArea>>,
    ) -> Self {
        Self {
            player,
            cluster,
            map,
            zoom,
            area: RwSignal::new(None),
            corners: StoredValue::new(Corners::default()),
        }
    }

    /// The selected cells of the map as it is now.
    pub(super) fn cells(self) -> Option<CellRange> {
        let area = self.area.get()?;
        self.map.read().as_ref().map(|map| map.cells(&area))
    }

    /// Moves the cursor, and also the anchor unless the move `extends` the selection.
    fn move_cursor(self, cell: CellPosition, extends: bool) {
        // Pause, or the map would change during selection.
        self.player.pause();
        let Some(map) = self.map.get_untracked() else { return };
        let size = map.grid.size();
        let cursor = size.clamp(cell);
        let anchor = if extends { size.clamp(self.corners.get_value().anchor) } else { cursor };
        self.corners.set_value(Corners { anchor, cursor });
        let area = map.area(&CellRange::between(anchor, cursor));
        if self.area.get_untracked() != area {
            self.area.set(area);
        }
    }

    /// Returns whether the gesture was used.
    pub(super) fn on_gesture(self, gesture: Gesture) -> bool {
        let has_selection = self.area.with_untracked(Option::is_some);
        let is_zoomed = self.zoom.with_untracked(Option::is_some);
        let cursor = self.corners.get_value().cursor;
        match gesture {
            Gesture::Press { cell, extends } => self.move_cursor(cell, extends),
            Gesture::Arrow { step, extends } if has_selection => {
                self.move_cursor(step.apply(cursor), extends);
            }
            // Without a selection, the first key press selects the cursor's cell without moving.
            Gesture::Arrow { .. } => self.move_cursor(cursor, /* extends */ false),
            Gesture::Enter if has_selection => self.zoom_to(self.area.get_untracked()),
            Gesture::Escape if has_selection || is_zoomed => self.zoom_to(None),
            _ => return false,
        }
        true
    }

    /// `None` zooms out.
    fn zoom_to(self, area: Option<HeatArea>) {
        self.zoom.set(area);
        self.area.set(None);
        self.corners.set_value(Corners::default());
    }
}

/// Zoom buttons and the slowest operations in the selected cells.
#[component]
pub(crate) fn SelectionDetails(selection: HeatSelection) -> impl IntoView {
    let HeatSelection { player, cluster, zoom, area, .. } = selection;
    // Scanning the trace is slow, so follow changes to the simulation only at a throttled rate.
    let operations = Memo::new(move |_| {
        let Some(area) = area.get() else { return view_model::Operations::default() };
        player.coarse_revision.track();
        player
            .read(|session| view_model::operations(session, cluster, &area, MAX_LISTED_OPERATIONS))
    });
    let status = move || match (area.get(), zoom.get()) {
        (Some(area), _) => selection_summary(&area, &operations.read()),
        (None, Some(zoom)) => format!("{}.", area_label(&zoom)),
        (None, None) => "Select cells to see their operations.".to_owned(),
    };
    let events = Memo::new(move |_| operations.read().slowest.clone());
    view! {
        <p class="muted" role="status" data-role="heat-selection">{status}</p>
        <div class="button-row">
            <Button label="Zoom in" class="small" data_role="heat-zoom-in"
                disabled=Signal::derive(move || area.read().is_none())
                on_press=move |()| selection.zoom_to(area.get_untracked()) />
            <Button label="Zoom out" class="small" data_role="heat-zoom-out"
                disabled=Signal::derive(move || zoom.read().is_none())
                on_press=move |()| selection.zoom_to(None) />
        </div>
        <div data-role="heat-operations"><EventList player events /></div>
    }
}

/// Describes an area, as in `Shards 1 to 3, 2 s to 4 s`.
fn area_label(area: &HeatArea) -> String {
    let range_label = match &area.range {
        RowRange::Shards(shards) if shards.len() == 1 => format!("Shard {}", shards.start),
        RowRange::Shards(shards) => format!("Shards {} to {}", shards.start, shards.end - 1),
        RowRange::Keys { start, end } => {
            let from = if start.is_empty() { String::new() } else { format!(" from {start}") };
            let before = end.as_ref().map_or_default(|end| format!(" before {end}"));
            format!("Keys{from}{before}")
        }
    };
    let (from, until) = (unit::time(area.from.0 as f64), unit::time(area.until.0 as f64));
    format!("{range_label}, {from} to {until}")
}

/// Says how many operations were in flight during the area's time interval.
fn selection_summary(area: &HeatArea, operations: &view_model::Operations) -> String {
    let count = operations.count;
    let count_label = match count {
        0 => "no operations in flight".to_owned(),
        1 => "1 operation in flight".to_owned(),
        _ => {
            format!(
                "{} operations in flight; the slowest are listed",
                unit::with_commas(count as u64)
            )
        }
    };
    let caveat = operations.cut_to.as_ref().map_or_else(String::new, |searched| {
        let (from, until) = (unit::timestamp(searched.start.0), unit::timestamp(searched.end.0));
        format!(" Only those that began between {from} and {until} were searched.")
    });
    format!("{}: {count_label}.{caveat}", area_label(area))
}
