//! Measures every placement strategy on the same keys.
//!
//! The job's scenario declares one cluster per strategy, and each becomes a row of the result.

#![expect(
    clippy::disallowed_methods,
    reason = "the benchmark needs direct access to the worker's own simulation state"
)]

use std::hint::black_box;

use shardlab::labs::placement::Process;
use shardlab::labs::placement::view::{view_model, views};
use shardlab::session::{Limits, Session, Time};
use shardlab_layout::unit;
use shardlab_worker::compare::{CompareJob, CompareResponse, Row};

use super::{now_ms, respond};
use crate::labs::engines;

/// The amount of simulation between two progress reports.
const EVENTS_PER_STEP: u32 = 12_500;
/// One lookup is far too fast for the browser's clock, so many are timed together.
const TIMED_LOOKUPS: usize = 100_000;
const NANOS_PER_MS: f64 = 1e6;

pub(super) fn run(job: CompareJob) {
    let mut session =
        Session::open_incremental_with_files(engines(), &job.scenario, job.files.into_files())
            .with_limits(Limits::LONG_BATCH);
    session.seek(Time(job.at_micros));
    while session.has_pending_work() {
        session.compute(EVENTS_PER_STEP);
        // During startup the simulation places the keys, one cluster after another.
        if let Some(progress) = session.startup_progress() {
            respond::<CompareJob>(CompareResponse::Placing {
                percent: (progress.done * 100 / progress.total.max(1)) as u32,
                clusters_placed: view_model::startup_stage(&session).clusters_done as u32,
            });
        }
    }
    let clusters = session.clusters_of::<Process>();
    respond::<CompareJob>(CompareResponse::RowCount(clusters.len() as u32));
    for cluster in clusters {
        let Some(row) = views::comparison_row(session.cluster_nodes(cluster)) else { continue };
        let elapsed_ms = best_time_ms(|| {
            views::benchmark_lookups(session.cluster_nodes(cluster), TIMED_LOOKUPS)
        });
        let lookup_ns = elapsed_ms * NANOS_PER_MS / TIMED_LOOKUPS as f64;
        // Each cell has a text to display and a number to sort by. The last is the lookup time.
        let mut cells = Vec::new();
        let mut values = Vec::new();
        for cell in &row.cells {
            cells.push(cell.format());
            values.push(cell.millionths as f64);
        }
        cells.push(format!("{} ns", unit::significant(lookup_ns)));
        values.push(lookup_ns);
        let row = Row { name: row.name, strategy: row.strategy.into(), cells, values };
        respond::<CompareJob>(CompareResponse::Row(row));
    }
    respond::<CompareJob>(CompareResponse::Done);
}

/// Takes the best of three timings, because the worker may share its core.
fn best_time_ms<T>(work: impl Fn() -> T) -> f64 {
    let time = |_| {
        let started = now_ms();
        black_box(work());
        now_ms() - started
    };
    (0..3).map(time).fold(f64::INFINITY, f64::min)
}
