//! Shrinks a failing scenario inside the web worker. The algorithm is in `Shrinker`; this module
//! drives it and reports its progress to the page.

use shardlab::session::shrink::Shrinker;
use shardlab_worker::shrink::{ShrinkJob, ShrinkResponse};

use super::{REPORT_INTERVAL_MS, now_ms, respond, yield_now};
use crate::labs::engines;

pub(super) async fn run(job: ShrinkJob) {
    let mut shrinker = Shrinker::new(engines(), &job.scenario, &job.expectation)
        .with_files(job.files.into_files());
    let mut next_report = 0.0;
    // `step` tries one reduction and returns true once shrinking is done.
    while !shrinker.step() {
        if now_ms() >= next_report {
            report(&shrinker, None);
            yield_now().await;
            next_report = now_ms() + REPORT_INTERVAL_MS;
        }
    }
    report(&shrinker, Some(shrinker.text()));
}

/// Reports progress to the page. `minimized` is the final scenario, or `None` while shrinking.
fn report(shrinker: &Shrinker, minimized: Option<String>) {
    let (attempts, statements) = (shrinker.attempts(), shrinker.remaining_statements() as u32);
    respond::<ShrinkJob>(ShrinkResponse { attempts, statements, minimized });
}
