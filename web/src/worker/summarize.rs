//! Runs one side of a what-if, or a trial of the statements view.

use shardlab::labs::sql::view::profile::Profile;
use shardlab::session::{Limits, Session};
use shardlab_ui_sql::statements::trials::{MeasuredRun, ProfileJob, ProfileResponse};
use shardlab_worker::summarize::{SummarizeJob, SummarizeResponse};

use super::{REPORT_INTERVAL_MS, now_ms, respond, yield_now};
use crate::labs::engines;

const EVENTS_PER_STEP: u32 = 2_000;

pub(super) async fn run(job: SummarizeJob) {
    let report = |fraction| respond::<SummarizeJob>(SummarizeResponse::Progress(fraction));
    run_each(job, report, |session| {
        respond::<SummarizeJob>(SummarizeResponse::Finished(session.run_summary()));
    })
    .await;
}

pub(super) async fn profile(job: SummarizeJob) {
    let report = |fraction| respond::<ProfileJob>(ProfileResponse::Progress(fraction));
    run_each(job, report, |session| {
        let run = MeasuredRun { summary: session.run_summary(), profile: Profile::of_run(session) };
        respond::<ProfileJob>(ProfileResponse::Finished(Box::new(run)));
    })
    .await;
}

async fn run_each(job: SummarizeJob, report_progress: fn(f64), report_end: fn(&Session)) {
    let files = job.files.into_files();
    for scenario in job.scenarios {
        let session = Session::open_incremental_with_files(engines(), &scenario, files.clone());
        let (mut session, mut reported_at) = (session.with_limits(Limits::LONG_BATCH), now_ms());
        while !session.compute_without_checkpoints(EVENTS_PER_STEP) {
            if now_ms() - reported_at >= REPORT_INTERVAL_MS {
                let fraction = session.frontier_time().0 as f64 / session.end().0.max(1) as f64;
                report_progress(fraction);
                yield_now().await;
                reported_at = now_ms();
            }
        }
        report_end(&session);
    }
}
