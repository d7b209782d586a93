//! Heat map of per-node load: messages, bytes, responses, latency or queue length.

use leptos::prelude::*;

use shardlab_ui::player::Player;
use shardlab_ui::player::session::{ClusterLoadView, LoadCell, Session};
use shardlab_ui::views::chart::{HeatMap, HeatMapData, HeatScale};

struct LoadMetric {
    label: &'static str,
    title: &'static str,
    scale: HeatScale,
    /// Extracts the metric from one node's load in one time bucket.
    value: fn(&LoadCell) -> u64,
}

const LOAD_METRICS: [LoadMetric; 5] = [
    LoadMetric {
        label: "Messages",
        title: "Messages received per node",
        scale: HeatScale { unit: "messages/s", per_second: true, log: false },
        value: |cell| u64::from(cell.messages),
    },
    LoadMetric {
        label: "Bytes",
        title: "Bytes received per node",
        scale: HeatScale { unit: "bytes/s", per_second: true, log: false },
        value: |cell| cell.bytes,
    },
    LoadMetric {
        label: "Responses",
        title: "Requests completed per node",
        scale: HeatScale { unit: "requests/s", per_second: true, log: false },
        value: |cell| u64::from(cell.completed),
    },
    LoadMetric {
        label: "Latency",
        title: "Mean request latency per node",
        scale: HeatScale { unit: "us", per_second: false, log: false },
        value: |cell| cell.total_latency.0.checked_div(u64::from(cell.completed)).unwrap_or(0),
    },
    LoadMetric {
        label: "Queue",
        title: "Peak queue length per node",
        scale: HeatScale { unit: "messages", per_second: false, log: true },
        value: |cell| u64::from(cell.peak_queue_len),
    },
];

/// Returns the indices of the metrics that have data, and the one to show. Editing the scenario may
/// leave the selected metric without data.
fn resolve_metric(loads: &[ClusterLoadView], selected: usize) -> (Vec<usize>, usize) {
    let cells = || loads.iter().flat_map(|load| &load.nodes).flat_map(|(_, cells)| cells);
    let has_data = |index: &usize| cells().any(|cell| (LOAD_METRICS[*index].value)(cell) > 0);
    let available: Vec<usize> = (0..LOAD_METRICS.len()).filter(has_data).collect();
    let first = available.first().copied().unwrap_or(0);
    let shown_index = if available.contains(&selected) { selected } else { first };
    (available, shown_index)
}

/// Returns the heat map of all clusters and the result of `resolve_metric`.
fn build_heat_map(session: &Session, selected: usize) -> (HeatMapData, (Vec<usize>, usize)) {
    let loads = session.node_loads();
    let (available, shown_index) = resolve_metric(&loads, selected);
    let metric = &LOAD_METRICS[shown_index];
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
        for (node, cells) in &load.nodes {
            heat.row_names.push(if has_multiple_clusters {
                format!("{} {node}", load.name)
            } else {
                node.clone()
            });
            heat.rows.push(cells.iter().map(metric.value).collect());
        }
    }
    (heat, (available, shown_index))
}

/// The heat map and its metric selector. Hidden if there is no data.
#[component]
pub fn LoadHeatMap(
    player: Player,
    /// Incremented whenever more of the trace has been aggregated.
    revision: RwSignal<u64>,
) -> impl IntoView {
    let selected = RwSignal::new(0_usize);
    let model = Memo::new(move |_| {
        revision.track();
        let selected = selected.get();
        player.read(|session| build_heat_map(session, selected))
    });
    let available = Memo::new(move |_| model.with(|(_, (available, _))| available.clone()));
    let shown_index = Memo::new(move |_| model.with(|(_, (_, index))| *index));
    let map = Memo::new(move |_| model.with(|(heat_map, _)| heat_map.clone()));
    let button = move |index: usize| {
        view! {
            <button type="button" data-load=LOAD_METRICS[index].label aria-pressed=move || (shown_index.get() == index).to_string() on:click=move |_| selected.set(index)>{LOAD_METRICS[index].label}</button>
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

    #[test]
    fn selection_falls_back_to_available_metric() {
        let busy = LoadCell { messages: 3, bytes: 90, peak_queue_len: 2, ..LoadCell::default() };
        let unqueued = LoadCell { peak_queue_len: 0, ..busy };
        let loads = |cell: LoadCell| {
            [ClusterLoadView {
                name: String::new(),
                bucket_width: Duration(1),
                nodes: vec![("n1".into(), vec![cell])],
            }]
        };
        let queue = LOAD_METRICS.len() - 1;
        assert_eq!(resolve_metric(&loads(busy), queue), (vec![0, 1, queue], queue));
        // Without queued messages, the queue metric has no data, so the first metric is shown.
        assert_eq!(resolve_metric(&loads(unqueued), queue), (vec![0, 1], 0));
        assert_eq!(resolve_metric(&[], queue), (vec![], 0));
    }
}
