//! The log grid: one row per replica, one column per index, colored by term.
//!
//! All rows show the same *window* of log indices, so that entries which must agree lie above one
//! another. The grid handles the events of all its cells, and finds out which cell was meant from
//! the `data-node` and `data-index` attributes.
//!
//! The grid shares a Raft group's frame with the drawing of its nodes. `index` is a log index, and
//! `id` is a node ID.

use leptos::either::Either;
use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{Event, KeyboardEvent, MouseEvent};

use super::cell::{EntryCell, FollowerProgress, ReplicaLog, replica_log};
use super::leader_or_most_recent_replica;
use super::node::term_color;
use super::replicas;
use shardlab_lab_raft::view_model::ReplicaView;
use shardlab_layout::point::{Rect, format_px};
use shardlab_layout::replica_group::{log_window, split_frame};
use shardlab_ui::player::session::PowerState;
use shardlab_ui::player::{Player, SelectedItem, Target};
use shardlab_ui::views::display::short_name;
use shardlab_ui::widgets::transient_list::transient_list;

/// Longer logs show only their end.
const MAX_COLUMNS: u64 = 32;

/// At most this many columns are shown past the end of the leader's log.
const MAX_TAIL_COLUMNS: u64 = 12;
// Horizontal sizes, in pixels.
/// Width that is unavailable to cells, mainly for the node names.
const ROW_HEADER_WIDTH: f64 = 80.0;
const CELL_GAP: f64 = 2.0;
const MIN_CELL_WIDTH: f64 = 24.0;
const MAX_CELL_WIDTH: f64 = 88.0;
const MIN_CELL_WIDTH_FOR_COMMANDS: u32 = 64;

/// The index range shown in every row.
#[derive(Clone, Debug, Default, PartialEq)]
struct LogWindow {
    first_index: u64,
    last_index: u64,
    /// The last index of the longest log, which may lie beyond the window.
    longest_log_end: u64,
}

impl LogWindow {
    fn new(replicas: &[ReplicaView], cluster: usize) -> Self {
        let members = || replicas.iter().filter(move |replica| replica.cluster as usize == cluster);
        // The prefix that every replica has compacted needs only one column.
        let min_snapshot = members().map(|replica| replica.snapshot_index).min().unwrap_or(0);
        let longest_log_end = members().map(|replica| replica.last_index).max().unwrap_or(0);
        // A long divergent tail must not push the shared entries out of view.
        // Without a leader, the replica with the highest term and longest log stands in.
        let leader_last = leader_or_most_recent_replica(replicas, cluster)
            .map_or(longest_log_end, |replica| replica.last_index);
        let end = longest_log_end.min(leader_last + MAX_TAIL_COLUMNS);
        let indexes = log_window(min_snapshot, end, MAX_COLUMNS);
        Self { first_index: *indexes.start(), last_index: *indexes.end(), longest_log_end }
    }

    fn column_count(&self) -> u64 {
        self.last_index + 1 - self.first_index
    }
}

#[derive(Clone, Copy, PartialEq)]
struct CellPosition {
    node_id: u32,
    index: u64,
}

/// The replica with whose log the others are compared. A deposed leader may still claim the role,
/// so the highest term decides.
pub(crate) fn newest_leader(replicas: &[ReplicaView], cluster: usize) -> Option<&ReplicaView> {
    let members = replicas.iter().filter(|replica| replica.cluster as usize == cluster);
    members.filter(|replica| replica.is_leader()).max_by_key(|replica| replica.term)
}

/// The text below the grid about one cell; `None` if the cell no longer exists.
fn describe_cell(replicas: &[ReplicaView], cluster: usize, cell: CellPosition) -> Option<String> {
    let CellPosition { node_id, index } = cell;
    let replica = replicas.iter().find(|replica| replica.id.0 == node_id)?;
    let leader = newest_leader(replicas, cluster);
    let row = replica_log(replica, leader, /* first_index */ index);
    let cell = row.cells.into_iter().find(|cell| cell.index == index)?;
    Some(format!("{}: {}", replica.name, cell.description))
}

/// The grid of one Raft group. Hovering over a cell describes it, and a click selects its entry.
#[component]
pub fn Logs(
    player: Player,
    cluster: usize,
    /// The area for both the drawing and the grid.
    #[prop(into)]
    frame: Signal<Rect>,
) -> impl IntoView {
    let in_cluster = move |replica: &&ReplicaView| replica.cluster as usize == cluster;
    let ids = Memo::new(move |_| {
        replicas(player).with(|replicas| {
            replicas.iter().filter(in_cluster).map(|replica| replica.id.0).collect::<Vec<_>>()
        })
    });
    let visible_range =
        Memo::new(move |_| replicas(player).with(|replicas| LogWindow::new(replicas, cluster)));

    // The cell that was last hovered or focused.
    let hovered = RwSignal::new(None::<CellPosition>);
    let hovered_description = Memo::new(move |_| {
        let cell = hovered.get()?;
        replicas(player).with(|replicas| describe_cell(replicas, cluster, cell))
    });
    // Roving tabindex: one cell is a tab stop, and arrow keys reach the others.
    let tab_stop = Memo::new(move |_| {
        let (window, hovered) = (visible_range.get(), hovered.get());
        replicas(player).with(|replicas| choose_tab_stop(replicas, cluster, &window, hovered))
    });

    let grid_frame = move || split_frame(frame.get(), ids.with(Vec::len)).logs;
    let has_room = Memo::new(move |_| grid_frame().height >= 1.0);
    // With few columns, cells are wide enough to show their commands.
    let column_width = Memo::new(move |_| {
        let columns = visible_range.get().column_count() as f64;
        let available = (grid_frame().width - ROW_HEADER_WIDTH) / columns - CELL_GAP;
        available.clamp(MIN_CELL_WIDTH, MAX_CELL_WIDTH) as u32
    });
    let show_commands = Memo::new(move |_| column_width.get() >= MIN_CELL_WIDTH_FOR_COMMANDS);
    let grid = Grid {
        player,
        cluster,
        ids,
        visible_range,
        hovered,
        tab_stop,
        column_width,
        show_commands,
    };
    let window_caption = move || {
        let LogWindow { first_index, last_index, longest_log_end } = visible_range.get();
        shardlab_layout::replica_group::window_caption(first_index, last_index, longest_log_end)
    };
    view! {
        <Show when=move || has_room.get()><div
            class="logs"
            data-role="logs"
            style:left=move || format!("{}px", format_px(grid_frame().x))
            style:top=move || format!("{}px", format_px(grid_frame().y))
            style:width=move || format!("{}px", format_px(grid_frame().width))
            style:height=move || format!("{}px", format_px(grid_frame().height))
        >
            <div class="logs-scroll">
                {grid.render()}
            </div>
            <p class="logs-detail" data-role="cell-detail">
                {move || match hovered_description.get() {
                    Some(text) => Either::Left(view! { <span>{text}". "</span> }),
                    None => Either::Right(legend()),
                }}
                <span class="muted">{window_caption}</span>
            </p>
        </div></Show>
    }
}

/// The reactive state that the rows of one grid share.
#[derive(Clone, Copy)]
struct Grid {
    player: Player,
    cluster: usize,
    /// The node ID of each row.
    ids: Memo<Vec<u32>>,
    visible_range: Memo<LogWindow>,
    hovered: RwSignal<Option<CellPosition>>,
    tab_stop: Memo<Option<CellPosition>>,
    column_width: Memo<u32>,
    show_commands: Memo<bool>,
}

impl Grid {
    /// The header row and the replicas' rows, inside the element that handles their events.
    fn render(self) -> impl IntoView {
        let Self { player, cluster, ids, visible_range, hovered, .. } = self;
        let Self { tab_stop, column_width, show_commands, .. } = self;
        let on_hover = move |event: Event| {
            if let Some(position) = event_cell(&event) {
                hovered.set(Some(position));
            }
        };
        let on_keydown = move |event: KeyboardEvent| {
            if matches!(event.key().as_str(), "Enter" | " ") {
                event.prevent_default();
                select_entry(player, &event);
            } else {
                move_focus(&event);
            }
        };
        view! {
            <div
                class="logs-grid"
                role="grid"
                aria-label="Logs"
                style=("--columns", move || visible_range.get().column_count().to_string())
                style=("--column-width", move || format!("{}px", column_width.get()))
                on:mouseover=move |event: MouseEvent| on_hover(event.into())
                on:focusin=move |event| on_hover(event.into())
                on:click=move |event: MouseEvent| select_entry(player, &event)
                on:keydown=on_keydown
            >
                <div class="log-row head" role="row">
                    <span role="columnheader" class="log-name">"Entry"</span>
                    {move || index_headers(&visible_range.get())}
                </div>
                <For each=move || ids.get() key=|id| *id let:id>
                    <LogRow player=player cluster=cluster id=id visible_range=visible_range
                        tab_stop=tab_stop show_commands=show_commands />
                </For>
            </div>
        }
    }
}

/// The hovered cell while it is shown, or else the last cell of the first row that has any. A cell
/// disappears if its entry is truncated or compacted, or if the window moves past it.
fn choose_tab_stop(
    replicas: &[ReplicaView],
    cluster: usize,
    window: &LogWindow,
    hovered: Option<CellPosition>,
) -> Option<CellPosition> {
    let mut shown = Vec::new();
    for replica in replicas.iter().filter(|replica| replica.cluster as usize == cluster) {
        for entry in replica.entries.iter().rev() {
            if (window.first_index..=window.last_index).contains(&entry.index) {
                shown.push(CellPosition { node_id: replica.id.0, index: entry.index });
            }
        }
    }
    hovered.filter(|cell| shown.contains(cell)).or(shown.first().copied())
}

fn index_headers(window: &LogWindow) -> impl IntoView + use<> {
    let header = |index: u64| view! { <span role="columnheader">{index.to_string()}</span> };
    (window.first_index..=window.last_index).map(header).collect_view()
}

fn legend() -> impl IntoView {
    // The CSS classes of each sample, and its caption.
    const LEGEND: [(&str, &str); 6] = [
        ("cell committed applied", "applied"),
        ("cell committed", "committed"),
        ("cell", "uncommitted"),
        ("cell on-disk", "on disk"),
        ("cell differs", "differs from leader"),
        ("log-match-index", "acknowledged"),
    ];
    let entry = |(class, text): (&'static str, &'static str)| {
        view! { <span class="log-legend"><i class=class></i>{text}</span> }
    };
    let entries = LEGEND.into_iter().map(entry).collect_view();
    view! { <span class="log-key">"Each cell shows its term."</span>{entries} }
}

/// One replica's name and term, followed by its snapshot, its entries and the leader's marks.
#[component]
fn LogRow(
    player: Player,
    cluster: usize,
    id: u32,
    visible_range: Memo<LogWindow>,
    tab_stop: Memo<Option<CellPosition>>,
    show_commands: Memo<bool>,
) -> impl IntoView {
    let first_index = Memo::new(move |_| visible_range.get().first_index);
    let log = Memo::new(move |_| {
        replicas(player).with(|replicas| {
            let replica = replicas.iter().find(|replica| replica.id.0 == id)?;
            let leader = newest_leader(replicas, cluster);
            let mut row = replica_log(replica, leader, first_index.get());
            row.cells.retain(|cell| cell.index <= visible_range.get().last_index);
            Some(row)
        })
    });
    let selected_index = Memo::new(move |_| {
        let name = log.with(|log| log.as_ref().map(|log| log.name.clone()).unwrap_or_default());
        player.selection.with(|selection| {
            selection.iter().find_map(|item| match item {
                SelectedItem::LogEntry { node: node_name, index } if *node_name == name => {
                    Some(*index)
                }
                _ => None,
            })
        })
    });
    let name = Memo::new(move |_| {
        log.read().as_ref().map(|log| short_name(&log.name).to_owned()).unwrap_or_default()
    });
    let term = Memo::new(move |_| {
        replicas(player).with(|replicas| {
            replicas.iter().find(|replica| replica.id.0 == id).map_or(0, |replica| replica.term)
        })
    });
    let term = move || format!("t{}", term.get());
    let is_down = player.watch_snapshot(move |snapshot| {
        snapshot.nodes.iter().any(|node| node.id.0 == id && node.power == PowerState::Down)
    });
    let snapshot_index =
        Memo::new(move |_| log.read().as_ref().map_or(0, |log| log.snapshot_index));
    let progress = Memo::new(move |_| log.read().as_ref()?.progress);
    let cells = move || {
        // Each memo is read before those that derive from it.
        let first_index = first_index.get();
        let entries = log.get().map(|log| log.cells).unwrap_or_default();
        let (selected_index, tab_stop) = (selected_index.get(), tab_stop.get());
        let shows_command = show_commands.get();
        let is_auto_placed = can_auto_place(&entries, snapshot_index.get(), first_index);
        let place = |entry: EntryCell| PlacedCell {
            column: (!is_auto_placed).then_some(grid_column(entry.index, first_index)),
            is_selected: selected_index == Some(entry.index),
            is_tab_stop: tab_stop == Some(CellPosition { node_id: id, index: entry.index }),
            shows_command,
            entry,
        };
        entries.into_iter().map(place).collect::<Vec<_>>()
    };
    let cells =
        transient_list(cells, |cell: &PlacedCell| cell.entry.index, move |cell| log_cell(id, cell));
    let end_note = move || {
        let last_shown_index = visible_range.get().last_index;
        log.with(|log| log.as_ref()?.end_note(last_shown_index))
    };
    view! {
        <div class="log-row" role="row" data-log=name data-end-note=end_note>
            <span role="rowheader" class="log-name" class:fault=move || is_down.get()>
                {name}
                <small>{term}</small>
            </span>
            {move || snapshot_block(snapshot_index.get(), first_index.get())}
            {cells}
            {move || evidence_mark(player, &visible_range.get(), log.read().as_ref()?)}
            {move || progress.get().map(|progress| progress_marks(progress, first_index.get()))}
        </div>
    }
}

/// A log entry with its place and state in the grid.
#[derive(Clone, PartialEq)]
struct PlacedCell {
    entry: EntryCell,
    /// `None` leaves the cell to the browser, which puts it in the row's next free column.
    column: Option<u64>,
    is_selected: bool,
    is_tab_stop: bool,
    shows_command: bool,
}

/// One log entry. Its element lives as long as the entry is shown, which preserves keyboard focus.
fn log_cell(id: u32, cell: ReadSignal<PlacedCell>) -> AnyView {
    let index = cell.with_untracked(|cell| cell.entry.index);
    let is_tab_stop = Memo::new(move |_| cell.read().is_tab_stop);
    let description = move || cell.read().entry.description.clone();
    let class = move || {
        cell.with(|cell| cell.entry.class.clone() + if cell.is_selected { " selected" } else { "" })
    };
    let column =
        move || cell.read().column.map_or_else(|| "auto".to_owned(), |column| column.to_string());
    let command = move || {
        let text = cell.with(|cell| cell.shows_command.then(|| cell.entry.text.clone()));
        text.map(|text| view! { <small>{text}</small> })
    };
    view! {
        <span role="gridcell" class=class
            tabindex=move || if is_tab_stop.get() { "0" } else { "-1" }
            style:grid-column=column
            style=("--hue", move || term_color(cell.read().entry.term))
            data-node=id data-index=index title=description
        >
            <b>{move || cell.read().entry.term}</b>
            {command}
        </span>
    }
    .into_any()
}

/// CSS numbers grid columns from 1, and the first holds the node's name.
const FIRST_ENTRY_COLUMN: u64 = 2;

/// The grid column of a log index. An index before the window maps to the window's first column.
fn grid_column(index: u64, first_index: u64) -> u64 {
    FIRST_ENTRY_COLUMN + index.saturating_sub(first_index)
}

/// Whether a row's entries begin in its first free column, and so need no column numbers. Numbers
/// change whenever the window moves, and restyling every cell takes most of a frame.
fn can_auto_place(entries: &[EntryCell], snapshot_index: u64, first_index: u64) -> bool {
    entries.first().is_some_and(|entry| entry.index == first_index.max(snapshot_index + 1))
}

/// A `grid-column` value that spans the visible entries up to and including `index`.
fn columns_through(index: u64, first_index: u64) -> String {
    format!("{FIRST_ENTRY_COLUMN}/{}", grid_column(index, first_index) + 1)
}

/// Outlines the entries of a log that the scenario's evidence points at. The mark spans columns
/// instead of styling cells, because the evidence may be that the entries are gone.
fn evidence_mark(player: Player, window: &LogWindow, log: &ReplicaLog) -> Option<AnyView> {
    let indexes = player.find_highlight(|target| match target {
        Target::Entries { node, indexes } if *node == log.name => Some(indexes.clone()),
        _ => None,
    })?;
    let first = window.first_index.max(*indexes.start());
    let last = window.last_index.min(*indexes.end());
    if first > last {
        return None;
    }
    let columns = format!("{} / span {}", grid_column(first, window.first_index), last - first + 1);
    let is_missing = first > log.cells.last().map_or(log.snapshot_index, |cell| cell.index);
    let mark = view! {
        <span class="log-evidence" data-evidence="" aria-hidden="true" style:grid-column=columns>
            {is_missing.then_some("missing")}
        </span>
    };
    Some(mark.into_any())
}

/// The compacted prefix of a log, if it reaches the visible columns.
fn snapshot_block(snapshot_index: u64, first_index: u64) -> impl IntoView {
    (snapshot_index >= first_index).then(|| {
        let label = format!("snapshot up to {snapshot_index}");
        let title = label.clone();
        view! {
            <span role="gridcell" class="log-snapshot"
                style:grid-column=columns_through(snapshot_index, first_index) title=title
            >
                {label}
            </span>
        }
    })
}

/// The leader's view of a follower: a line up to `matchIndex`, and a marker at `nextIndex` unless
/// that follows directly.
fn progress_marks(progress: FollowerProgress, first_index: u64) -> impl IntoView {
    let FollowerProgress { match_index, next_index } = progress;
    let line = (match_index >= first_index).then(|| {
        view! {
            <i class="log-match-index"
                style:grid-column=columns_through(match_index, first_index) aria-hidden="true"
            ></i>
        }
    });
    let marker = (next_index >= first_index && next_index > match_index + 1).then(|| {
        view! {
            <i class="log-next-index"
                style:grid-column=grid_column(next_index, first_index).to_string()
                aria-hidden="true"
            ></i>
        }
    });
    (line, marker)
}

/// The node ID and log index of the event's target cell.
fn event_cell(event: &Event) -> Option<CellPosition> {
    // The target may be a child of the cell.
    let element = event.target()?.dyn_into::<web_sys::Element>().ok()?;
    let element = element.closest("[data-index]").ok()??;
    let index = element.get_attribute("data-index")?.parse().ok()?;
    Some(CellPosition { node_id: element.get_attribute("data-node")?.parse().ok()?, index })
}

/// Toggles the selection of the entry in the event's target cell.
fn select_entry(player: Player, event: &Event) {
    let Some(CellPosition { node_id: id, index }) = event_cell(event) else { return };
    event.stop_propagation();
    let name = replicas(player).with_untracked(|replicas| {
        replicas.iter().find(|replica| replica.id.0 == id).map(|replica| replica.name.clone())
    });
    if let Some(name) = name {
        let extend_selection = false;
        player.toggle_selection(SelectedItem::LogEntry { node: name, index }, extend_selection);
    }
}

/// Moves the focus to the neighboring cell in the direction of an arrow key, if there is one.
fn move_focus(event: &KeyboardEvent) {
    let Some(CellPosition { index, .. }) = event_cell(event) else { return };
    let focused = event.target().and_then(|target| target.dyn_into::<web_sys::Element>().ok());
    let Some(row) = focused.and_then(|cell| cell.parent_element()) else { return };
    let (row, index) = match event.key().as_str() {
        "ArrowLeft" => (Some(row), index - 1),
        "ArrowRight" => (Some(row), index + 1),
        "ArrowUp" => (row.previous_element_sibling(), index),
        "ArrowDown" => (row.next_element_sibling(), index),
        _ => return,
    };
    event.prevent_default();
    event.stop_propagation();
    let cell = row.and_then(|row| row.query_selector(&format!("[data-index='{index}']")).ok()?);
    if let Some(cell) = cell.and_then(|cell| cell.dyn_into::<web_sys::HtmlElement>().ok()) {
        let _ = cell.focus();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::LABS;
    use shardlab_lab_raft::view_model::{self, RaftRole};
    use shardlab_ui::player::session::{Session, Time};

    #[test]
    fn only_entries_after_a_gap_need_column_numbers() {
        let entries = [EntryCell { index: 10, ..EntryCell::default() }];
        assert!(can_auto_place(&entries, 0, 10), "the window begins with the entry");
        assert!(can_auto_place(&entries, 9, 5), "the snapshot fills the earlier columns");
        assert!(!can_auto_place(&entries, 8, 5), "the column of index 9 must stay empty");
    }

    #[test]
    fn no_entry_differs_from_the_leader_while_there_is_none() {
        let mut session = Session::open(LABS, "raft a: 3 nodes\nat 1s c1: put x 1\nend 3s\n");
        session.seek(Time(2_500_000));
        let mut replicas = view_model::replicas(&session);
        for replica in &mut replicas {
            replica.role = Some(RaftRole::Follower);
        }
        // The replica with the highest term lacks the entry, but it does not lead.
        replicas[1].term += 1;
        replicas[1].entries.clear();
        let cell = CellPosition { node_id: replicas[0].id.0, index: replicas[0].last_index };
        let description = describe_cell(&replicas, 0, cell).expect("the entry exists");
        assert!(!description.contains("differs"), "{description}");
    }
}
