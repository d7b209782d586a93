//! Minimizes a failing scenario.

use shardlab::LABS;
use shardlab::session::shrink::Shrinker;
use shardlab_worker::shrink::{ShrinkJob, ShrinkResponse};

use super::{REPORT_INTERVAL_MS, now_ms, respond, yield_now};

pub(super) async fn run(job: ShrinkJob) {
    let mut shrink =
        Shrinker::new(LABS, &job.scenario, &job.expectation).with_files(job.files.into_files());
    let mut next_report = 0.0;
    while !shrink.step() {
        if now_ms() >= next_report {
            report(&shrink, None);
            yield_now().await;
            next_report = now_ms() + REPORT_INTERVAL_MS;
        }
    }
    report(&shrink, Some(shrink.text()));
}

fn report(shrink: &Shrinker, minimized: Option<String>) {
    let (attempts, statements) = (shrink.attempts(), shrink.remaining_statements() as u32);
    respond::<ShrinkJob>(ShrinkResponse { attempts, statements, minimized });
}
