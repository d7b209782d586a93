//! Results: the bank's imbalance over time, and commit costs compared with published numbers.
//!
//! Each cluster is a bank that transfers money between accounts on different shards. The imbalance
//! is how far the sum of the balances that a reader sees is from the correct total.

use leptos::prelude::*;
use shardlab_lab_commit::view::cost::{CountRange, SPANNER_LATENCIES, TransferCost};
use shardlab_lab_commit::view::view_model::{self, Imbalance};
use shardlab_layout::chart::{AxisSpec, Plot, PlotPoint, PlotSeries};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::views::chart::{Chart, Tables};

fn imbalance_plot(banks: &[Imbalance]) -> Plot {
    let lines = banks.iter().enumerate().map(|(palette_index, bank)| {
        // `peaks` holds the largest imbalance in each time bucket of `bucket_width` microseconds.
        let point = |(bucket, peak): (usize, &u64)| {
            PlotPoint::new(bucket as f64 * bank.bucket_width.0 as f64, *peak as f64)
        };
        PlotSeries {
            name: bank.name.clone(),
            palette_index,
            points: bank.peaks.iter().enumerate().map(point).collect(),
        }
    });
    Plot {
        title: "Error in the total balance seen by a reader".to_owned(),
        x_axis: AxisSpec { title: "time", unit: "us", log: false },
        y_axis: AxisSpec { title: "imbalance", unit: "", log: false },
        lines: lines.collect(),
        ..Plot::default()
    }
}

/// A table of text whose first column holds the row headers.
#[component]
fn Table(
    label: &'static str,
    columns: [&'static str; 4],
    rows: Signal<Vec<[String; 4]>>,
) -> impl IntoView {
    let row = |[name, cells @ ..]: [String; 4]| {
        view! {
            <tr>
                <th scope="row">{name}</th>
                {cells.map(|cell| view! { <td>{cell}</td> }).collect_view()}
            </tr>
        }
    };
    view! {
        <Tables title=label>
            <table class="metrics">
                <thead>
                    <tr>
                        {columns.map(|name| view! { <th scope="col">{name}</th> }).collect_view()}
                    </tr>
                </thead>
                <tbody>{move || rows.get().into_iter().map(row).collect_view()}</tbody>
            </table>
        </Tables>
    }
}

/// How many shards the bank's transfers touch, such as `2` or `2 to 5`.
fn shard_counts(cost: &TransferCost) -> String {
    let CountRange { min, max } = cost.participant_count_range;
    if min == max { min.to_string() } else { format!("{min} to {max}") }
}

/// A row of the cost table. Each measured count is followed by its prediction from the number of
/// shards n, if the protocol has one, as in `8.2 (4n = 8)`.
fn cost_row(cost: &TransferCost) -> [String; 4] {
    // The indices into `messages_and_writes` and `formulas`.
    const MESSAGES: usize = 0;
    const FORCED_WRITES: usize = 1;
    let cell = |index: usize| {
        let measured = cost.messages_and_writes[index].format();
        match cost.formulas.map(|formulas| formulas[index]) {
            Some(formula) => format!("{measured} ({} = {})", formula.text, formula.value),
            None => measured,
        }
    };
    [cost.name.clone(), shard_counts(cost), cell(MESSAGES), cell(FORCED_WRITES)]
}

/// The rows of the latency table: one for each bank, followed by Spanner's published numbers.
fn latency_rows(costs: &[TransferCost]) -> Vec<[String; 4]> {
    let measured = costs.iter().map(|cost| {
        let [mean, p99] = cost.mean_and_p99_latency.map(|time| unit::time(time.0 as f64));
        [cost.name.clone(), shard_counts(cost), mean, p99]
    });
    let published = SPANNER_LATENCIES.iter().map(|latency| {
        let [mean, p99] = [latency.mean, latency.p99].map(|time| unit::time(time.0 as f64));
        ["Spanner (published)".to_owned(), latency.participants.to_string(), mean, p99]
    });
    measured.chain(published).collect()
}

/// The imbalance chart and the cost tables, shown once a transfer has committed.
#[component]
pub(crate) fn Charts(player: Player) -> impl IntoView {
    let costs = player.watch_whole_run(view_model::transfer_costs);
    let imbalances = player.watch_whole_run(view_model::imbalances);
    let plot = Memo::new(move |_| imbalance_plot(&imbalances.read()));
    let cost_rows = Signal::derive(move || costs.read().iter().map(cost_row).collect());
    let latencies = Signal::derive(move || latency_rows(&costs.read()));
    view! {
        <Show when=move || !costs.read().is_empty()>
            <Chart player plot time_axis=true />
            <div data-role="transfer-costs">
                <Table label="Cost per transfer"
                    columns=["Protocol", "Shards (n)", "Messages", "Forced writes"]
                    rows=cost_rows />
                <p class="muted" style:font-size="var(--font-size-2)">
                    "In parentheses: the cost without conflicts or faults. Gray and Lamport count \
                     3n − 3 messages and n + 1 writes "
                    "for two-phase commit with the coordinator on a participant. Here each shard \
                     also logs and acknowledges the decision, so that the coordinator can discard \
                     it."
                </p>
            </div>
            <div data-role="transfer-times">
                <Table label="Latency by participants"
                    columns=["Protocol", "Shards", "Mean", "p99"] rows=latencies />
                <p class="muted">"The Spanner rows are from Table 4 of the Spanner paper (OSDI \
                 2012). The network differs, so compare only the trend."</p>
            </div>
        </Show>
    }
}
