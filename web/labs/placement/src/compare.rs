//! The table that compares placement strategies on the same keys, measured in a Web Worker.
//!
//! Each row is a *placement*: one `place` statement of the scenario, with its name and strategy.
//! The worker first assigns the keys to nodes under every placement. It then measures the
//! placements one by one, trying out membership changes to count the keys that move.

use leptos::prelude::*;

use shardlab_lab_placement::Process;
use shardlab_lab_placement::view::views::{COLUMNS, place_arguments_per_strategy};
use shardlab_ui::export;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Edit, Session, csv};
use shardlab_ui::views::chart::Tables;
use shardlab_ui::views::chart::export_menu::without_formula;
use shardlab_ui::widgets::button::Button;
use shardlab_worker::compare::{CompareJob, CompareResponse, Row};
use shardlab_worker::{Attachments, Worker};

/// The last column, which the worker adds to those that the engine computes.
const LOOKUP_HEADING: Heading = Heading {
    name: "lookup",
    tooltip: "wall-clock time to look up a key's node, measured in this browser",
};
const NAME_HEADING: Heading = Heading { name: "placement", tooltip: "placement name and strategy" };
/// Node count for "Compare all strategies" if the scenario has no placement to take it from.
const DEFAULT_NODE_COUNT: usize = 10;

#[derive(Clone, Copy)]
struct Heading {
    name: &'static str,
    tooltip: &'static str,
}

/// The state of the scenario that a measurement describes.
#[derive(Clone, Default)]
struct MeasuredState {
    scenario: String,
    /// The playback position.
    at_micros: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Column {
    Name,
    /// An index into `Row::values` (the sort keys) and `Row::cells` (their formatted text).
    Metric(usize),
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct SortOrder {
    column: Column,
    descending: bool,
}

/// The reactive state of the table. `player` holds the scenario text and the playback position.
#[derive(Clone, Copy)]
struct Comparison {
    player: Player,
    rows: RwSignal<Vec<Row>>,
    /// The number of rows to expect; 0 while the worker is still assigning keys.
    placement_count: RwSignal<u32>,
    /// Percentage of keys placed.
    percent_placed: RwSignal<u32>,
    measured_state: RwSignal<MeasuredState>,
    /// `None` keeps the scenario's order.
    sort: RwSignal<Option<SortOrder>>,
    worker: Worker,
}

impl Comparison {
    fn new(player: Player) -> Self {
        Self {
            player,
            rows: RwSignal::new(Vec::new()),
            placement_count: RwSignal::new(0),
            percent_placed: RwSignal::new(0),
            measured_state: RwSignal::new(MeasuredState::default()),
            sort: RwSignal::new(None),
            worker: Worker::default(),
        }
    }

    /// Discards the rows, and has the worker measure the scenario at the playback position.
    fn start(self) {
        self.rows.set(Vec::new());
        self.placement_count.set(0);
        self.percent_placed.set(0);
        let scenario = self.player.text.get_untracked();
        let at_micros = self.player.clock.get_untracked();
        self.measured_state.set(MeasuredState { scenario, at_micros });
        let scenario = self.player.read(Session::finite_text);
        let files = self.player.read(|session| Attachments::new(&session.files()));
        self.worker.start(
            CompareJob { scenario, files, at_micros },
            move |response| match response {
                CompareResponse::Placing { percent, .. } => self.percent_placed.set(percent),
                CompareResponse::RowCount(total) => {
                    self.percent_placed.set(100);
                    self.placement_count.set(total);
                }
                CompareResponse::Row(row) => self.rows.update(|rows| rows.push(row)),
                CompareResponse::Done => self.worker.stop(),
            },
        );
    }

    fn sorted_rows(self) -> Vec<Row> {
        let mut rows = self.rows.get();
        if let Some(SortOrder { column, descending }) = self.sort.get() {
            rows.sort_by(|left, right| {
                let (left, right) = if descending { (right, left) } else { (left, right) };
                let Column::Metric(index) = column else { return left.name.cmp(&right.name) };
                match (left.values.get(index), right.values.get(index)) {
                    (Some(left), Some(right)) => left.total_cmp(right),
                    _ => left.name.cmp(&right.name),
                }
            });
        }
        rows
    }

    /// Out of 200: the first half is the assignment of keys, and the second the rows measured.
    fn progress(self) -> usize {
        let (done, total) = (self.rows.with(Vec::len), self.placement_count.get().max(1));
        self.percent_placed.get() as usize + done * 100 / total as usize
    }

    /// `is_stale` tells whether the scenario or the playback position has changed since `start`.
    fn status(self, is_stale: Memo<bool>) -> String {
        let (done, total) = (self.rows.with(Vec::len), self.placement_count.get());
        if let Some(error) = self.worker.error() {
            return error.to_string();
        }
        let is_running = self.worker.is_running();
        if is_running && total == 0 {
            format!("Placing keys: {} %", self.percent_placed.get())
        } else if is_running {
            format!("{done} of {total} measured")
        } else if is_stale.get() {
            "The results are out of date. Measure again.".to_owned()
        } else {
            String::new()
        }
    }

    /// The table as rows of cells, header first.
    fn export_rows(self) -> Vec<Vec<String>> {
        let mut lines = vec![vec!["name".to_owned(), "strategy".to_owned()]];
        lines[0].extend(headings().into_iter().map(|heading| heading.name.to_owned()));
        for row in untrack(|| self.sorted_rows()) {
            let mut line = vec![row.name, row.strategy];
            line.extend(row.cells);
            lines.push(line);
        }
        lines
    }
}

/// The heading of each metric column.
fn headings() -> Vec<Heading> {
    let computed = COLUMNS.into_iter().map(|(name, tooltip)| Heading { name, tooltip });
    computed.chain([LOOKUP_HEADING]).collect()
}

/// Rewrites the scenario to have one `place` statement for each strategy.
fn declare_all_strategies(player: Player) {
    // Use the initial node count; later joins and leaves are already in the scenario.
    let node_count = player.read(|session| {
        // Only the clusters of `place` statements are analyses.
        let clusters = session.scenario().key_holding_clusters();
        let placements = clusters.filter(|spec| spec.lab_spec.get::<Process>().is_some());
        placements.map(|spec| spec.capabilities().nodes as usize).max()
    });
    let declarations = place_arguments_per_strategy(node_count.unwrap_or(DEFAULT_NODE_COUNT));
    player.apply_edit(&Edit::Clusters { keyword: "place", declarations });
}

fn csv(lines: &[Vec<String>]) -> String {
    let mut table = Vec::new();
    for line in lines {
        csv::push_row(&mut table, line.iter().map(String::as_str).map(without_formula));
    }
    String::from_utf8_lossy_owned(table)
}

fn markdown(lines: &[Vec<String>]) -> String {
    let mut text = String::new();
    for (index, line) in lines.iter().enumerate() {
        text += &format!("| {} |\n", line.join(" | "));
        if index == 0 {
            text += &format!("|{}\n", " --- |".repeat(line.len()));
        }
    }
    text
}

/// The "Compare" panel: buttons that start a measurement, its progress, and the sortable results.
#[component]
pub fn Compare(player: Player) -> impl IntoView {
    let table = Comparison::new(player);
    let label =
        Memo::new(move |_| if table.worker.is_running() { "Stop" } else { "Measure" }.to_owned());
    let is_stale = Memo::new(move |_| {
        let MeasuredState { scenario, at_micros } = table.measured_state.get();
        !table.rows.with(Vec::is_empty)
            && (player.text.get() != scenario || player.clock.get() != at_micros)
    });
    view! {
        <div class="compare" data-role="compare">
            <p class="muted">"Compares all placements at the current time: balance, keys moved \
             by a membership change, memory and lookup time."</p>
            <div class="button-row">
                <Button label=label class="small" data_role="compare-start" on_press=move |()| {
                    if table.worker.is_running() { table.worker.stop() } else { table.start() }
                } />
                <Button label="Compare all strategies on these keys" class="small"
                    data_role="compare-all"
                    on_press=move |()| declare_all_strategies(player) />
            </div>
            <Show when=move || table.worker.is_running()>
                <progress aria-label="Strategies measured" max="200"
                    prop:value=move || table.progress().to_string()
                ></progress>
            </Show>
            <p role="status" data-role="compare-status">{move || table.status(is_stale)}</p>
            <Show when=move || !table.rows.with(Vec::is_empty)>
                {results(table)}
            </Show>
        </div>
    }
}

/// The sortable table, and the buttons that export it.
fn results(table: Comparison) -> impl IntoView {
    let metric_header = move |(index, heading): (usize, Heading)| {
        sortable_header(table, Column::Metric(index), heading)
    };
    view! {
        <Tables title="Strategies">
            <div class="compare-scroll" tabindex="0" role="region"
                aria-label="Comparison of strategies"
            >
                <table class="metrics compare-table">
                    <thead><tr>
                        {sortable_header(table, Column::Name, NAME_HEADING)}
                        {headings().into_iter().enumerate().map(metric_header).collect_view()}
                    </tr></thead>
                    <tbody>
                        {move || table.sorted_rows().into_iter().map(row).collect_view()}
                    </tbody>
                </table>
            </div>
        </Tables>
        <div class="button-row">
            <Button label="Export CSV" class="small" data_role="compare-csv"
                on_press=move |()| {
                    export::download_text("strategies.csv", "text/csv", &csv(&table.export_rows()));
                } />
            <Button label="Export Markdown" class="small" data_role="compare-markdown"
                on_press=move |()| {
                    export::download_text(
                        "strategies.md",
                        "text/markdown",
                        &markdown(&table.export_rows()),
                    );
                } />
        </div>
    }
}

/// A click sorts by the column in ascending order, and a second click reverses the order.
fn sortable_header(table: Comparison, column: Column, heading: Heading) -> impl IntoView {
    let Heading { name, tooltip } = heading;
    let own_sort = move || table.sort.get().filter(|sort| sort.column == column);
    let aria_sort =
        move || own_sort().map(|sort| if sort.descending { "descending" } else { "ascending" });
    let arrow = move || match own_sort() {
        Some(sort) if sort.descending => " ↓",
        Some(_) => " ↑",
        None => "",
    };
    view! {
        <th scope="col" aria-sort=aria_sort>
            <button type="button" title=tooltip data-role="compare-sort"
                on:click=move |_| {
                    let was_ascending =
                        table.sort.get_untracked() == Some(SortOrder { column, descending: false });
                    table.sort.set(Some(SortOrder { column, descending: was_ascending }));
                }
            >
                {name}
                {arrow}
            </button>
        </th>
    }
}

fn row(row: Row) -> impl IntoView {
    let has_own_name = row.name != row.strategy && !row.name.is_empty();
    let label =
        if has_own_name { format!("{} · {}", row.name, row.strategy) } else { row.strategy };
    view! {
        <tr data-placement=row.name>
            <th scope="row">{label}</th>
            {row.cells.into_iter().map(|cell| view! { <td>{cell}</td> }).collect_view()}
        </tr>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn exports_csv_and_markdown() {
        let lines =
            [vec!["name".to_owned(), "moved".to_owned()], vec!["a".to_owned(), "9 %".to_owned()]];
        assert_eq!(csv(&lines), "\"name\",\"moved\"\n\"a\",\"9 %\"\n");
        assert_eq!(markdown(&lines), "| name | moved |\n| --- | --- |\n| a | 9 % |\n");
    }

    /// `place @SUM(1+1): jump, 3 nodes` is a valid statement, and may come from a stranger's link.
    #[wasm_bindgen_test]
    fn name_of_a_placement_is_not_exported_as_a_formula() {
        assert_eq!(csv(&[vec!["@SUM(1+1)".to_owned()]]), "\"'@SUM(1+1)\"\n");
    }
}
