//! Runs a scenario with many seeds inside the web worker. A run can take less than a millisecond,
//! so the reports are sent to the page in batches rather than one by one.

use shardlab::session::{Session, with_seed};
use shardlab_js_api::report;
use shardlab_worker::sweep::{SeedReport, SweepJob, SweepResponse};

use super::{REPORT_INTERVAL_MS, now_ms, respond, yield_now};
use crate::labs::engines;

pub(super) async fn run(job: SweepJob) {
    let files = job.files.into_files();
    let mut batch = Vec::new();
    let mut next_report = 0.0;
    for seed in job.seeds {
        let mut session =
            Session::open_with_files(engines(), &with_seed(&job.scenario, seed), files.clone());
        session.run_to_end();
        batch.push(summarize(seed, &session));
        if now_ms() >= next_report {
            respond::<SweepJob>(SweepResponse::Batch(std::mem::take(&mut batch)));
            yield_now().await;
            next_report = now_ms() + REPORT_INTERVAL_MS;
        }
    }
    respond::<SweepJob>(SweepResponse::Batch(batch));
    respond::<SweepJob>(SweepResponse::Done);
}

/// Converts the JavaScript API's report to the worker's, adding the scenario's first error, if any.
fn summarize(seed: u64, session: &Session) -> SeedReport {
    let report::SeedReport {
        holds,
        failure_details,
        failed_expectations,
        undecided,
        untested,
        truncated,
        ..
    } = report::SeedReport::of(seed, session);
    let error = session.diagnostics().into_iter().find(|diagnostic| !diagnostic.is_warning);
    let error = error.map(|diagnostic| diagnostic.message);
    SeedReport {
        seed,
        holds,
        failure_details,
        failed_expectations,
        undecided,
        untested,
        truncated,
        error,
    }
}
