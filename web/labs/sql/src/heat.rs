//! The heat map of a workload: a row for each shard, and a column for each interval of time.
//!
//! A cell's shade shows the shard's load against capacity. Selecting a cell lists its busiest
//! keys with their statements. If one key stands out, the panel offers *cures*: commands that add a
//! cache, for example. A cure takes effect at the playhead, so that the map then shows the
//! load before and after it. `shardlab_lab_sql::view::heat` computes all of this.

use leptos::prelude::*;
use shardlab_builder::parts::with_requirement;
use shardlab_lab_sql::view::heat::{
    CellDetails, CellPosition, CellRange, Cure, HeatMap, KeyLoad, StatementCount, cell_details,
    first_hot_cell, heat_map,
};
use shardlab_layout::chart::Shading;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::player::session::{PlannedStatement, Session, Time};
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
    /// Confirms the last cure.
    notice: RwSignal<String>,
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
        self.notice.set(String::new());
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

    /// Adds the cure's commands to the scenario at the playhead, and plays on.
    fn apply(self, cure: &Cure) {
        let player = self.cluster.player;
        let at = player.read(Session::seek_target);
        let name = self.cluster.view.with_untracked(|view| view.name.clone());
        // The button is about to be removed, so the map takes over its focus.
        if let Some(frame) = self.frame.get_untracked() {
            let _ = frame.focus();
        }
        self.selected.set(None);
        self.notice.set(format!(
            "Added at {}: {}",
            unit::time(at.0 as f64),
            cure.commands.join("; ")
        ));
        // A cure may need a cluster option that the scenario lacks, such as a cache node.
        let labs = player.labs.simulation_registry;
        let scenario = with_requirement(labs, &player.text.get_untracked(), &name, cure.requires);
        let statements: Vec<_> = cure.commands.iter().map(PlannedStatement::now).collect();
        player.replace_and_inject(&scenario, &statements);
    }
}

/// The map with the details of its selected cell. It is hidden until a workload has started.
pub(crate) fn panel(cluster: Cluster) -> AnyView {
    let Cluster { player, index, .. } = cluster;
    let map = Memo::new(move |_| {
        player.text.track();
        player.coarse_revision.track();
        player.read(|session| heat_map(session, index)).unwrap_or_default()
    });
    let state = Heat {
        cluster,
        map,
        selected: RwSignal::new(None),
        notice: RwSignal::new(String::new()),
        frame: NodeRef::new(),
    };
    let details = Memo::new(move |_| {
        let Selection { time, row } = state.selected.get()?;
        map.track();
        player.read(|session| cell_details(session, index, time, row))
    });
    let status = move || {
        details.with(|details| details.as_ref().map(summary)).unwrap_or_else(|| state.notice.get())
    };
    let is_hidden = move || map.read().rows.is_empty() && state.notice.read().is_empty();
    view! {
        <div class="sql-heat" data-role="sql-heat" hidden=is_hidden>
            <div class="sql-toolbar">
                <h4>"Load per shard"</h4>
                <Button label="Inspect hot spot" class="small" data_role="sql-heat-inspect"
                    on_press=move |()| state.select_hot_cell() />
            </div>
            {figure(state)}
            <p role="status" data-role="sql-heat-status">{status}</p>
            {move || details.get().map(|details| cures_and_keys(state, &details))}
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
        "{}, {from} to {until}: {count} of {total} statements{sample}. {}",
        readable(&cell.row_name),
        readable(&cell.diagnosis)
    )
}

fn cures_and_keys(state: Heat, details: &CellDetails) -> AnyView {
    let cures = details.cures.iter().cloned().map(|cure| {
        let (label, trade_off) = (cure.label, cure.trade_off);
        let role = format!("sql-cure-{}", label.to_lowercase());
        view! {
            <li>
                <Button label=label class="small" data_role=role
                    on_press=move |()| state.apply(&cure) />
                {trade_off}
            </li>
        }
    });
    let cures = cures.collect_view();
    let keys = details.keys.iter().map(|load| key_entry(load, details.sampled)).collect_view();
    view! {
        <ul class="sql-cures" aria-label="Cures">{cures}</ul>
        <dl data-role="sql-heat-keys">{keys}</dl>
    }
    .into_any()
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
