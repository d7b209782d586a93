//! Heat maps of load per shard or key range over time, with migrations and region boundaries.
//!
//! Each store has two. The results panel shows a chart with a time axis (`Charts`), and the side
//! panel a grid whose cells can be selected and zoomed (`HeatPanel`). Both draw the view model of
//! `shardlab_lab_shards::view::heat`, which defines the terms.

use leptos::prelude::*;
use shardlab_lab_shards::view::heat::{
    GridSize, HeatArea, HeatCell, HeatGrid, HeatMap, MigrationMark, RegionBoundary,
};
use shardlab_lab_shards::view::view_model;
use shardlab_layout::chart::Shading;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Session, Time};
use shardlab_ui::views::chart::{HeatMap as HeatChart, HeatMapData, HeatScale};
use shardlab_ui::views::heat::{
    CELL_HEIGHT, CELL_WIDTH, RelativeLoad, SelectableGrid, fill_last_column,
};
use shardlab_ui::widgets::button::Button;

use super::selection::{HeatSelection, SelectionDetails};

const MAX_SIZE: GridSize = GridSize { columns: 48, rows: 32 };

/// The quantity that decides the shade of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HeatMetric {
    Operations,
    Reads,
    Writes,
    Bytes,
    Cpu,
    Latency,
    Queue,
    Failed,
}

/// The label of each metric's button.
const METRICS: [(HeatMetric, &str); 8] = [
    (HeatMetric::Operations, "Load"),
    (HeatMetric::Reads, "Reads"),
    (HeatMetric::Writes, "Writes"),
    (HeatMetric::Bytes, "Bytes"),
    (HeatMetric::Cpu, "CPU"),
    (HeatMetric::Latency, "Latency"),
    (HeatMetric::Queue, "Queue"),
    (HeatMetric::Failed, "Failed"),
];

impl HeatMetric {
    /// Latency is a mean; queue is the total waiting time.
    fn value(self, cell: HeatCell) -> u64 {
        match self {
            Self::Operations => u64::from(cell.reads) + u64::from(cell.writes),
            Self::Reads => u64::from(cell.reads),
            Self::Writes => u64::from(cell.writes),
            Self::Bytes => cell.bytes,
            Self::Cpu => cell.service_time.0,
            Self::Queue => cell.outstanding_time.0,
            Self::Failed => u64::from(cell.failed),
            Self::Latency => {
                cell.total_latency.0.checked_div(u64::from(cell.completed)).unwrap_or(0)
            }
        }
    }

    /// The overall load is shaded against capacity. The other metrics have no limit to compare with.
    fn shading(self) -> Shading {
        if self == Self::Operations { Shading::Percent } else { Shading::Logarithmic }
    }

    /// The value by which each cell of the cluster's map is shaded.
    fn grid(self, session: &Session, cluster: usize, map: &HeatMap) -> HeatGrid<u64> {
        let grid = map.grid.to_values(|cell| self.value(*cell));
        if self.shading() == Shading::Percent {
            return RelativeLoad::new(session, cluster, grid).grid;
        }
        // A mean does not grow with the elapsed part of its column, and failures are not estimated.
        if matches!(self, Self::Latency | Self::Failed) {
            grid
        } else {
            fill_last_column(grid, session.now())
        }
    }

    /// The unit that `unit::format_value` takes; `us` is microseconds.
    fn unit(self) -> &'static str {
        match self {
            Self::Operations => "operations",
            Self::Reads => "reads",
            Self::Writes => "writes",
            Self::Bytes => "bytes",
            Self::Failed => "failures",
            Self::Cpu | Self::Latency | Self::Queue => "us",
        }
    }
}

#[component]
fn MetricButtons(metric: RwSignal<HeatMetric>) -> impl IntoView {
    let buttons = METRICS.map(|(option, label)| {
        view! {
            <Button label=label class="small"
                pressed=Memo::new(move |_| metric.get() == option)
                on_press=move |()| metric.set(option) />
        }
    });
    view! { <div class="button-row">{buttons.into_iter().collect_view()}</div> }
}

/// One heat map per sharded store, for the charts in the results panel.
#[component]
pub(crate) fn Charts(player: Player) -> impl IntoView {
    let metric = RwSignal::new(HeatMetric::Operations);
    let clusters = player.watch_text(view_model::clusters);
    view! {
        <For each=move || clusters.get() key=|cluster| *cluster let:cluster>
            <StoreChart player cluster metric />
        </For>
    }
}

#[component]
fn StoreChart(player: Player, cluster: usize, metric: RwSignal<HeatMetric>) -> impl IntoView {
    let name = player.watch_text(move |session| view_model::name(session, cluster));
    let map = player.watch(move |session| {
        view_model::heat_map(session, cluster, MAX_SIZE, /* zoom */ None)
    });
    let heat = Memo::new(move |_| {
        let (map, metric) = (map.read(), metric.get());
        let grid =
            map.as_ref().map(|map| player.read(|session| metric.grid(session, cluster, map)));
        grid.map_or_default(|grid| to_chart(&grid, metric))
    });
    view! {
        <Show when=move || map.read().is_some()>
            <div><b>{move || name.get()}</b><MetricButtons metric /><HeatChart player heat /></div>
        </Show>
    }
}

fn to_chart(grid: &HeatGrid<u64>, metric: HeatMetric) -> HeatMapData {
    // The total waiting time divided by the length of the interval is the mean queue length.
    let (unit, divisor) = match metric {
        HeatMetric::Queue => ("waiting", grid.column_width.0),
        HeatMetric::Operations => ("%", 1),
        _ => (metric.unit(), 1),
    };
    let grid = grid.to_values(|value| value.div_ceil(divisor));
    let interval = grid.column_width.0 as f64;
    HeatMapData {
        title: "Load per shard, up to the current time",
        bucket_micros: interval,
        end_micros: interval * grid.size().columns as f64,
        row_names: grid.row_names.iter().map(|name| readable(name)).collect(),
        rows: grid.rows,
        scale: HeatScale { unit, per_second: false, shading: metric.shading() },
    }
}

/// The heat maps in the side panel, which support selection and zooming.
#[component]
pub(crate) fn HeatPanel(player: Player) -> impl IntoView {
    let metric = RwSignal::new(HeatMetric::Operations);
    let clusters = player.watch_text(view_model::clusters);
    view! {
        <MetricButtons metric />
        <For each=move || clusters.get() key=|cluster| *cluster let:cluster>
            <ZoomableHeatMap player cluster metric />
        </For>
    }
}

#[component]
fn ZoomableHeatMap(player: Player, cluster: usize, metric: RwSignal<HeatMetric>) -> impl IntoView {
    let name = player.watch_text(move |session| view_model::name(session, cluster));
    let zoom = RwSignal::new(None::<HeatArea>);
    let map = player.watch(move |session| {
        view_model::heat_map(session, cluster, MAX_SIZE, zoom.read().as_ref())
            .filter(|map| map.grid.size().columns > 0)
    });
    let selection = HeatSelection::new(player, cluster, map, zoom);

    let describe = move || {
        let (map, metric) = (map.read(), metric.get());
        map.as_ref().map(|map| player.read(|session| caption(session, cluster, map, metric)))
    };
    let fallback = || view! { <p class="muted">"No reads or writes yet."</p> };
    view! {
        <Show when=move || map.read().is_some() fallback>
            <figure class="heat" data-role="heat">
                {move || name.get().map(|name| view! { <b>{name}</b> })}
                {selectable_grid(player, cluster, map, metric, selection)}
                <figcaption>{describe}</figcaption>
            </figure>
        </Show>
        <SelectionDetails selection />
    }
}

fn selectable_grid(
    player: Player,
    cluster: usize,
    map: Memo<Option<HeatMap>>,
    metric: RwSignal<HeatMetric>,
    selection: HeatSelection,
) -> AnyView {
    let grid = Memo::new(move |_| {
        let metric = metric.get();
        match map.read().as_ref() {
            Some(map) => player.read(|session| metric.grid(session, cluster, map)),
            None => HeatGrid::default(),
        }
    });
    let lines = view! {
        <path class="heat-moves" d=move || map.read().as_ref().map(migrations_path)></path>
        <path class="heat-edges" d=move || map.read().as_ref().map(boundaries_path)></path>
    };
    SelectableGrid {
        grid,
        shading: Signal::derive(move || metric.get().shading()),
        selected: Signal::derive(move || selection.cells()),
        overlay: Some(lines.into_any()),
        on_gesture: Callback::new(move |gesture| selection.on_gesture(gesture)),
        frame: NodeRef::new(),
        data_role: "heat-frame",
        label: "Heat map. Arrow keys select a cell, Shift extends the selection, Enter zooms in \
                and Escape zooms out.",
    }
    .render()
}

/// The horizontal position of a time in the grid's SVG coordinates.
fn time_to_x(map: &HeatMap, time: Time) -> f64 {
    (time.0 as f64 - map.grid.from.0 as f64) * CELL_WIDTH as f64 / map.grid.column_width.0 as f64
}

/// A vertical line for each migration, at the time when the new owner began to serve.
fn migrations_path(map: &HeatMap) -> String {
    let mut path = String::new();
    for &MigrationMark { row, at } in &map.migrations {
        path += &format!("M{:.1} {}v{}", time_to_x(map, at), row * CELL_HEIGHT, CELL_HEIGHT - 1);
    }
    path
}

/// A line at each region's start key, for the lifetime of that boundary.
fn boundaries_path(map: &HeatMap) -> String {
    let width = map.grid.size().columns * CELL_WIDTH;
    let mut path = String::new();
    for boundary in &map.boundaries {
        let y = f64::from(boundary.position) * CELL_HEIGHT as f64
            / RegionBoundary::UNITS_PER_ROW as f64;
        let end = boundary.until.map_or(width as f64, |until| time_to_x(map, until));
        path += &format!("M{:.1} {y:.1}H{end:.1}", time_to_x(map, boundary.from));
    }
    path
}

/// Only range-sharded stores have boundaries. Their rows are named after their start keys.
fn is_range_sharded(map: &HeatMap) -> bool {
    !map.boundaries.is_empty()
}

/// Names the busiest row, and explains the shades and lines.
fn caption(session: &Session, cluster: usize, map: &HeatMap, metric: HeatMetric) -> String {
    let column_duration = unit::time(map.grid.column_width.0 as f64);
    let max = map.grid.rows.iter().flatten().map(|cell| metric.value(*cell)).max().unwrap_or(0);
    // `cpu_overhead` is the CPU time that belongs to no key, and so to no cell.
    if max == 0 && metric == HeatMetric::Cpu && map.cpu_overhead.0 == 0 {
        return "This scenario has no CPU costs. Add a line such as \"node message 100us\" to set \
         one."
            .to_owned();
    }
    if max == 0 {
        return format!("No activity. Each column spans {column_duration}.");
    }
    let busiest = describe_busiest_row(map, metric).unwrap_or_default();
    let overhead_note = match metric {
        HeatMetric::Cpu => format!(
            " Work not tied to a key, such as heartbeats and acknowledgements, has taken {}.",
            unit::time(map.cpu_overhead.0 as f64)
        ),
        _ => String::new(),
    };
    let shades = if metric.shading() == Shading::Percent {
        RelativeLoad::new(session, cluster, HeatGrid::default()).explanation.to_owned()
    } else {
        let max = format_cell(map, metric, max as f64);
        format!("The strongest shade represents {max}, and each fainter shade half as much.")
    };
    let line_legend = if is_range_sharded(map) {
        "horizontal lines mark range boundaries, and vertical lines migrations"
    } else {
        "vertical lines mark migrations"
    };
    format!(
        "{busiest}.{overhead_note} {shades} Each column spans {column_duration}; {line_legend}."
    )
}

/// A clause such as "s2 has 40 % of 500 reads"; `None` if the map has no rows.
fn describe_busiest_row(map: &HeatMap, metric: HeatMetric) -> Option<String> {
    let row_value = |cells: &Vec<HeatCell>| {
        metric.value(cells.iter().copied().fold(HeatCell::default(), HeatCell::combine))
    };
    let values: Vec<u64> = map.grid.rows.iter().map(row_value).collect();
    let row = (0..values.len()).max_by_key(|row| values[*row])?;
    let (name, value) = (&map.grid.row_names[row], values[row] as f64);
    let subject = if is_range_sharded(map) {
        format!("The range starting at {name}")
    } else {
        readable(name)
    };
    Some(match metric {
        HeatMetric::Queue => {
            let mean = format_cell(map, metric, value / map.grid.size().columns as f64);
            format!("{subject} has the longest queue: {mean} on average")
        }
        HeatMetric::Latency => {
            let mean = format_cell(map, metric, value);
            format!("{subject} has the highest latency: {mean} on average")
        }
        _ => {
            let total: u64 = values.iter().sum();
            let share = unit::percent(value / total.max(1) as f64);
            format!("{subject} has {share} of {}", unit::format_value(total as f64, metric.unit()))
        }
    })
}

/// Formats the value of one cell. A total waiting time is shown as a mean queue length.
fn format_cell(map: &HeatMap, metric: HeatMetric, value: f64) -> String {
    if metric == HeatMetric::Queue {
        format!("{:.2} operations waiting", value / map.grid.column_width.0 as f64)
    } else {
        unit::format_value(value, metric.unit())
    }
}
