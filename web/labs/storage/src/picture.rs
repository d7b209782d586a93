//! The picture of an engine: the path of a write through memory and disk.
//!
//! Updating sorted data on disk for every write would be slow. Both engines therefore append a
//! write to a log, apply it to a buffer in memory, and write that buffer back much later:
//!
//! ```text
//! Memory   n1 ── 2 apply ──▶ memtable or buffer pool
//! ─────────│─ 1 append ──────│─ 3 flush or checkpoint ──
//! Disk     log               levels of files or pages
//! ```
//!
//! A crash empties the upper half and leaves the lower, which shows why the log is needed.

use leptos::html;
use leptos::prelude::*;
use shardlab_lab_storage::view::inspect::{EngineLayout, EngineView};
use shardlab_layout::unit;
use shardlab_ui::picture::{NodeCard, watch_nodes};
use shardlab_ui::player::Player;
use shardlab_ui::widgets::measure::use_element_size;

use super::levels::{self, Level};
use super::{btree, labels, lsm};

/// The pixels of a level's row that its name takes.
const LEVEL_NAME_WIDTH: f64 = 96.0;
/// The log is a square grid with this many cells on a side.
const LOG_SIDE: u64 = 12;
const LOG_CELLS: u64 = LOG_SIDE * LOG_SIDE;

/// The parts of the picture that differ between the engines.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Structure {
    pub(crate) buffer_name: &'static str,
    pub(crate) buffer_contents: String,
    /// The used fraction of the buffer.
    pub(crate) buffer_fill: f64,
    /// The label of the arrow from the buffer to the levels.
    pub(crate) write_back: &'static str,
    /// Continues that label where there is room.
    pub(crate) write_back_detail: &'static str,
    pub(crate) is_writing_back: bool,
    pub(crate) levels: Vec<Level>,
}

fn structure(engine: &EngineView) -> Structure {
    let structure = match &engine.layout {
        EngineLayout::Lsm(tree) => lsm::structure(tree),
        EngineLayout::Btree(tree) => btree::structure(tree),
    };
    if engine.is_up {
        return structure;
    }
    Structure { buffer_contents: "lost in the crash".to_owned(), buffer_fill: 0.0, ..structure }
}

#[component]
pub(crate) fn EnginePicture(
    player: Player,
    cluster: usize,
    engine: Memo<Option<EngineView>>,
    is_thumbnail: bool,
) -> impl IntoView {
    let parts = Memo::new(move |_| engine.read().as_ref().map_or_default(structure));
    let is_down = move || engine.read().as_ref().is_some_and(|engine| !engine.is_up);
    let replayed = Memo::new(move |_| engine.read().as_ref().and_then(replayed_writes));
    let list = NodeRef::<html::Ol>::new();
    let size = use_element_size(list);
    // The levels change far less often than the buffer.
    let shown_levels = Memo::new(move |_| parts.read().levels.clone());
    let rows = move || {
        let width = if is_thumbnail { 0.0 } else { size.get().width - LEVEL_NAME_WIDTH };
        shown_levels.get().into_iter().map(|level| levels::row(level, width)).collect_view()
    };
    view! {
        <div class="engine-picture" class:down=is_down data-role="engine-drawing">
            <div class="engine-zone in-memory"><b>"Memory"</b><small>"lost in a crash"</small></div>
            {(!is_thumbnail).then(|| machine(player, cluster, engine))}
            <div class="engine-arrow to-log">"first append"</div>
            <div class="engine-arrow to-buffer"><span>"then apply"</span></div>
            {move || buffer(&parts.read(), replayed.get().is_some())}
            {move || replayed.get().map(replay_arrow)}
            <div class="engine-arrow to-levels" class:active=move || parts.read().is_writing_back>
                {move || parts.read().write_back}
                <span>{move || parts.read().write_back_detail}</span>
            </div>
            <div class="engine-zone on-disk"><b>"Disk"</b><small>"survives a crash"</small></div>
            {move || engine.read().as_ref().map(log)}
            <ol class="engine-levels" aria-label="Levels" node_ref=list>{rows}</ol>
        </div>
    }
    .into_any()
}

/// The machine's card, at which the fault bar can be pointed.
fn machine(player: Player, cluster: usize, engine: Memo<Option<EngineView>>) -> AnyView {
    let nodes = watch_nodes(player, cluster);
    let node = Memo::new(move |_| engine.read().as_ref().map(|engine| engine.node.clone()));
    let caption = Signal::derive(move || labels::activity(engine.read().as_ref()));
    (move || node.get().map(|name| view! { <NodeCard player nodes name caption /> })).into_any()
}

/// The writes with which the latest restart refilled the buffer, until the next crash.
fn replayed_writes(engine: &EngineView) -> Option<u64> {
    engine.replayed_writes.filter(|count| engine.is_up && *count > 0)
}

/// Leads from the log back up to the buffer.
fn replay_arrow(writes: u64) -> AnyView {
    let label = format!("{} replayed", unit::with_commas(writes));
    view! { <div class="engine-replay"><b>{label}<span>" at restart"</span></b><i></i></div> }
        .into_any()
}

fn buffer(parts: &Structure, was_rebuilt: bool) -> AnyView {
    let history =
        was_rebuilt.then(|| view! { <small>"rebuilt from the log at the restart"</small> });
    view! {
        <div class="engine-buffer">
            <b>{parts.buffer_name}</b>
            {history}
            <span>{parts.buffer_contents.clone()}</span>
            <svg aria-hidden="true">
                <rect width=format!("{:.1}%", parts.buffer_fill * 100.0) height="100%"></rect>
            </svg>
        </div>
    }
    .into_any()
}

/// The log has a cell for each write, or for each 10 or 100 writes once those would not fit.
fn log(engine: &EngineView) -> AnyView {
    let writes = engine.logged_writes;
    let mut writes_per_cell = 1;
    while writes.div_ceil(writes_per_cell) > LOG_CELLS {
        writes_per_cell *= 10;
    }
    let state = match &engine.layout {
        _ if !engine.is_up => " to replay",
        EngineLayout::Lsm(_) => " since the last flush",
        EngineLayout::Btree(_) => " awaiting a checkpoint",
    };
    let scale = format!("■ = {}", unit::quantity(writes_per_cell, "writes"));
    view! {
        <div class="engine-log" data-role="engine-log">
            <b>"Write-ahead log"</b>
            <span>{unit::quantity(writes, "writes")}{state}</span>
            <div>
                <svg viewBox=format!("0 0 {LOG_SIDE} {LOG_SIDE}") preserveAspectRatio="none"
                    aria-hidden="true"
                >
                    <path class="unused" d=log_cells(LOG_CELLS)></path>
                    <path d=log_cells(writes.div_ceil(writes_per_cell))></path>
                </svg>
            </div>
            <small aria-hidden="true">{scale}</small>
        </div>
    }
    .into_any()
}

/// A line for each row of cells, which the style sheet's dashes cut into single cells.
fn log_cells(count: u64) -> String {
    let line = |row: u64| format!("M0 {row}.5h{}", (count - row * LOG_SIDE).min(LOG_SIDE));
    (0..count.div_ceil(LOG_SIDE)).map(line).collect()
}
