//! The heat map of a workload: a row for each shard, and a column for each interval of time.
//!
//! A cell's shade shows the shard's load against capacity. Selecting a cell lists its busiest
//! keys with their statements. `shardlab_lab_sql::view::heat` computes all of this.

use leptos::prelude::*;
use shardlab_lab_sql::view::heat::{
    CellDetails, CellPosition, CellRange, HeatMap, KeyLoad, StatementCount, cell_details,
    first_hot_cell, heat_map,
};
use shardlab_layout::chart::Shading;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::player::session::Time;
use shardlab_ui::views::heat::{Gesture, RelativeLoad, SelectableGrid};
use shardlab_ui::widgets::button::Button;

use crate::cluster::Cluster;

/// A selected cell. It has a time in place of a column, since columns merge as the run grows.
#[derive(Clone, Copy)]
struct Selection {
    time: Time,
    row: usize,
}

/// The reactive state of one cluster's heat map.
#[derive(Clone, Copy)]
struct Heat {
    cluster: Cluster,
    map: Memo<HeatMap>,
    selected: RwSignal<Option<Selection>>,
    /// The map's focusable element.
    frame: NodeRef<leptos::html::Div>,
}

impl Heat {
    /// The selected cell, if the map still has it.
    fn cursor(self) -> Option<CellPosition> {
        let (Selection { time, row }, map) = (self.selected.get()?, self.map.read());
        let column = map.column_at(time)?;
        (row < map.size().rows).then_some(CellPosition { column, row })
    }

    fn select(self, cell: Option<CellPosition>) {
        let map = self.map.get_untracked();
        let selection = cell.map(|cell| {
            let CellPosition { column, row } = map.size().clamp(cell);
            Selection { time: map.column_start(column), row }
        });
        // Pause, or the map would change under the selection.
        self.cluster.player.pause();
        self.selected.set(selection);
    }

    fn select_hot_cell(self) {
        self.select(self.map.with_untracked(first_hot_cell));
    }

    /// Returns whether the gesture was used.
    fn on_gesture(self, gesture: Gesture) -> bool {
        match (gesture, untrack(|| self.cursor())) {
            (Gesture::Click(cell), _) => self.select(Some(cell)),
            (Gesture::Arrow { step, .. }, Some(cursor)) => self.select(Some(step.apply(cursor))),
            (Gesture::Arrow { .. }, None) => self.select_hot_cell(),
            (Gesture::Escape, Some(_)) => self.select(None),
            _ => return false,
        }
        true
    }
}

/// The map with the details of its selected cell.
pub(super) fn panel(cluster: Cluster) -> AnyView {
    let Cluster { player, index, .. } = cluster;
    let map = Memo::new(move |_| {
        player.text.track();
        player.coarse_revision.track();
        player.read(|session| heat_map(session, index)).unwrap_or_default()
    });
    let state = Heat { cluster, map, selected: RwSignal::new(None), frame: NodeRef::new() };
    let details = Memo::new(move |_| {
        let Selection { time, row } = state.selected.get()?;
        map.track();
        player.read(|session| cell_details(session, index, time, row))
    });
    let status = move || details.read().as_ref().map(summary);
    view! {
        <div class="sql-heat" data-role="sql-heat">
            <div class="sql-toolbar">
                <Button label="Inspect hot spot" class="small" data_role="sql-heat-inspect"
                    on_press=move |()| state.select_hot_cell() />
            </div>
            {figure(state)}
            <p role="status" data-role="sql-heat-status">{status}</p>
            {move || details.get().map(|details| keys(&details))}
        </div>
    }
    .into_any()
}

fn figure(state: Heat) -> AnyView {
    let Heat { map, frame, .. } = state;
    let Cluster { player, index, .. } = state.cluster;
    let load = Memo::new(move |_| {
        let counts = map.get();
        player.read(|session| RelativeLoad::new(session, index, counts))
    });
    let grid = SelectableGrid {
        grid: Memo::new(move |_| load.read().grid.clone()),
        shading: Shading::Percent.into(),
        selected: Signal::derive(move || state.cursor().map(|cell| CellRange::between(cell, cell))),
        overlay: None,
        on_gesture: Callback::new(move |gesture| state.on_gesture(gesture)),
        frame,
        data_role: "sql-heat-frame",
        label: "Heat map of shards over time. Arrow keys select a cell, and Escape clears the \
                selection.",
    };
    view! {
        <figure class="heat">
            {grid.render()}
            <figcaption>{move || load.with(caption)}</figcaption>
        </figure>
    }
    .into_any()
}

fn caption(RelativeLoad { grid, explanation }: &RelativeLoad) -> String {
    let end = grid.column_start(grid.size().columns);
    format!("From 0 to {}. {explanation}", unit::time(end.0 as f64))
}

fn summary(cell: &CellDetails) -> String {
    let [from, until] = [cell.from, cell.until].map(|time| unit::time(time.0 as f64));
    let [count, total] = [cell.statements, cell.column_total].map(unit::with_commas);
    let sample = if cell.sampled < cell.statements {
        format!(" ({} sampled)", cell.sampled)
    } else {
        String::new()
    };
    format!(
        "{}, {from} to {until}: {count} of {total} statements{sample}.",
        readable(&cell.row_name)
    )
}

fn keys(details: &CellDetails) -> AnyView {
    let keys = details.keys.iter().map(|load| key_entry(load, details.sampled)).collect_view();
    view! { <dl data-role="sql-heat-keys">{keys}</dl> }.into_any()
}

/// A key with its share of the `total` sampled statements, and its most frequent ones.
fn key_entry(load: &KeyLoad, total: u64) -> AnyView {
    let statement = |StatementCount { sql, count }: &StatementCount| {
        let (title, text, count) = (sql.clone(), sql.clone(), format!("{count}×"));
        view! { <dd><code title=title>{text}</code><span>{count}</span></dd> }.into_any()
    };
    let (label, share) = (load.label(), unit::percent(load.count as f64 / total as f64));
    let statements = load.statements.iter().map(statement).collect_view();
    view! { <dt>{label}<span>{share}</span></dt>{statements} }.into_any()
}
