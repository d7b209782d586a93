//! A heat map of the load on each node over time, in which an overloaded node's row stands out.
//!
//! The user chooses the metric: CPU, messages, bytes, responses, latency or queue length. Only
//! the metrics that have data in this run are offered.

use leptos::prelude::*;

use shardlab_layout::chart::Shading;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{
    ClusterLoadView, LoadCell, NodeLoadSeries, Session, fill_last_bucket,
};
use shardlab_ui::views::chart::{HeatMap, HeatMapData, HeatScale};

/// One of the quantities that the heat map can show.
struct LoadMetric {
    label: &'static str,
    title: &'static str,
    scale: HeatScale,
    /// Extracts the metric from one node's load in one time bucket.
    value: fn(&LoadCell) -> u64,
}

const LOAD_METRICS: [LoadMetric; 6] = [
    LoadMetric {
        label: "CPU",
        title: "CPU utilization per node",
        scale: HeatScale { unit: "%", per_second: true, shading: Shading::Percent },
        value: |cell| cell.busy_time.0,
    },
    LoadMetric {
        label: "Messages",
        title: "Messages received per node",
        scale: HeatScale { unit: "messages/s", per_second: true, shading: Shading::Linear },
        value: |cell| u64::from(cell.messages),
    },
    LoadMetric {
        label: "Bytes",
        title: "Bytes received per node",
        scale: HeatScale { unit: "bytes/s", per_second: true, shading: Shading::Linear },
        value: |cell| cell.bytes,
    },
    LoadMetric {
        label: "Responses",
        title: "Requests completed per node",
        scale: HeatScale { unit: "requests/s", per_second: true, shading: Shading::Linear },
        value: |cell| u64::from(cell.completed),
    },
    LoadMetric {
        label: "Latency",
        title: "Mean request latency per node",
        scale: HeatScale { unit: "us", per_second: false, shading: Shading::Linear },
        value: |cell| cell.total_latency.0.checked_div(u64::from(cell.completed)).unwrap_or(0),
    },
    LoadMetric {
        label: "Queue",
        title: "Peak queue length per node",
        scale: HeatScale { unit: "messages", per_second: false, shading: Shading::Logarithmic },
        value: |cell| u64::from(cell.peak_queue_len),
    },
];

/// The state of the metric selector, as indices into `LOAD_METRICS`.
#[derive(Clone, Debug, PartialEq)]
struct MetricChoice {
    /// The metrics that have data.
    available: Vec<usize>,
    shown: usize,
}

/// The heat map of all clusters, and the metric that it shows.
#[derive(PartialEq)]
struct LoadModel {
    heat: HeatMapData,
    choice: MetricChoice,
}

/// Decides which metric to show. Editing the scenario may leave the selected one without data.
fn resolve_metric(loads: &[ClusterLoadView], selected: usize) -> MetricChoice {
    let cells = || loads.iter().flat_map(|load| &load.nodes).flat_map(|node| &node.cells);
    let has_data = |index: &usize| cells().any(|cell| (LOAD_METRICS[*index].value)(cell) > 0);
    let available: Vec<usize> = (0..LOAD_METRICS.len()).filter(has_data).collect();
    let first = available.first().copied().unwrap_or(0);
    let shown = if available.contains(&selected) { selected } else { first };
    MetricChoice { available, shown }
}

fn build_heat_map(session: &Session, selected: usize) -> LoadModel {
    let loads = session.node_loads();
    let choice = resolve_metric(&loads, selected);
    let metric = &LOAD_METRICS[choice.shown];
    let has_multiple_clusters = loads.len() > 1;
    let end_micros = session.end().0 as f64;
    let mut heat = HeatMapData {
        title: metric.title,
        scale: metric.scale,
        end_micros,
        ..HeatMapData::default()
    };
    for load in &loads {
        heat.bucket_micros = load.bucket_width.0 as f64;
        for NodeLoadSeries { name: node, cells } in &load.nodes {
            heat.row_names.push(if has_multiple_clusters {
                format!("{} {node}", load.name)
            } else {
                node.clone()
            });
            let mut row: Vec<f64> = cells.iter().map(|cell| (metric.value)(cell) as f64).collect();
            if metric.scale.per_second {
                fill_last_bucket(&mut row, load.bucket_width, session.frontier_time());
            }
            if metric.scale.shading == Shading::Percent {
                for busy_micros in &mut row {
                    *busy_micros = (100.0 * *busy_micros / heat.bucket_micros).ceil().min(100.0);
                }
            }
            heat.rows.push(row.into_iter().map(|value| value.round() as u64).collect());
        }
    }
    LoadModel { heat, choice }
}

/// The heat map and its metric selector. Hidden if there is no data.
#[component]
pub fn LoadHeatMap(
    player: Player,
    /// Incremented whenever more of the run has been simulated.
    revision: RwSignal<u64>,
) -> impl IntoView {
    let selected = RwSignal::new(0_usize);
    let model = Memo::new(move |_| {
        revision.track();
        let selected = selected.get();
        player.read(|session| build_heat_map(session, selected))
    });
    let available = Memo::new(move |_| model.with(|model| model.choice.available.clone()));
    let shown_index = Memo::new(move |_| model.with(|model| model.choice.shown));
    let map = Memo::new(move |_| model.with(|model| model.heat.clone()));
    let button = move |index: usize| {
        let label = LOAD_METRICS[index].label;
        view! {
            <button type="button" data-load=label
                aria-pressed=move || (shown_index.get() == index).to_string()
                on:click=move |_| selected.set(index)>{label}</button>
        }
    };
    view! {
        <Show when=move || !available.with(Vec::is_empty)>
            <div data-role="load">
                <div class="switch quantiles" role="group" aria-label="Heat map metric">
                    {move || available.get().into_iter().map(button).collect_view()}
                </div>
                <HeatMap player=player heat=map />
            </div>
        </Show>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_ui::player::session::Duration;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn selection_falls_back_to_available_metric() {
        let busy = LoadCell { messages: 3, bytes: 90, peak_queue_len: 2, ..LoadCell::default() };
        let unqueued = LoadCell { peak_queue_len: 0, ..busy };
        let loads = |cell: LoadCell| {
            [ClusterLoadView {
                name: String::new(),
                bucket_width: Duration(1),
                nodes: vec![NodeLoadSeries { name: "n1".into(), cells: vec![cell] }],
            }]
        };
        let queue = LOAD_METRICS.len() - 1;
        assert_eq!(
            resolve_metric(&loads(busy), queue),
            MetricChoice { available: vec![1, 2, queue], shown: queue }
        );
        // Without queued messages, the queue metric has no data, so the first metric is shown.
        assert_eq!(
            resolve_metric(&loads(unqueued), queue),
            MetricChoice { available: vec![1, 2], shown: 1 }
        );
        assert_eq!(resolve_metric(&[], queue), MetricChoice { available: vec![], shown: 0 });
    }
}
