//! Checks an imported history, which is a log of client operations, for consistency violations.
//!
//! The checker's search can take minutes, so it advances in steps with a progress report after
//! each. The cost of a step depends on the history. Its budget is therefore doubled after a fast
//! step and halved after a slow one. The finished check is kept, so that the page can ask for other
//! keys without repeating it.

use std::cell::RefCell;

use shardlab::session::HistoryFileCheck;
use shardlab_worker::history::{
    ErrorLocation, HistoryJob, HistoryResponse, ImportError, Selection, to_history_report,
};

use super::{REPORT_INTERVAL_MS, now_ms, respond, yield_now};

/// How many operations the checker's search may visit in its first step. The budget then adapts
/// until a step takes about one progress report interval.
const INITIAL_BUDGET: u64 = 200_000;
/// The most that an error message quotes from the offending line.
const MAX_EXCERPT_CHARS: usize = 160;

thread_local! {
    static COMPLETED_CHECK: RefCell<Option<HistoryFileCheck>> = const { RefCell::new(None) };
}

pub(super) async fn run(job: HistoryJob) {
    let started = now_ms();
    let mut check = match parse(&job) {
        Ok(check) => check,
        Err(error) => return respond::<HistoryJob>(HistoryResponse::Invalid(error)),
    };
    let mut budget = INITIAL_BUDGET;
    loop {
        let step_started = now_ms();
        // `advance` returns true once the check is complete.
        if check.advance(budget) {
            break;
        }
        let step_ms = now_ms() - step_started;
        if step_ms < REPORT_INTERVAL_MS / 2.0 {
            budget = budget.saturating_mul(2);
        } else if step_ms > REPORT_INTERVAL_MS * 2.0 {
            budget = budget.div_ceil(2);
        }
        let progress = check.progress();
        let (done, total) = (progress.decided_operations, progress.total_operations);
        respond::<HistoryJob>(HistoryResponse::Progress { done, total });
        yield_now().await;
    }
    let report = to_history_report(check.to_view(/* key */ None, /* counterexample_only */ true));
    respond::<HistoryJob>(HistoryResponse::Checked { report, elapsed_ms: now_ms() - started });
    COMPLETED_CHECK.set(Some(check));
}

/// Responds with the selected part of the most recently checked history.
pub(super) fn select(selection: &Selection) {
    COMPLETED_CHECK.with_borrow(|check| {
        let Some(check) = check else { return };
        let view = check.to_view(selection.key.as_deref(), selection.counterexample_only);
        respond::<HistoryJob>(HistoryResponse::Selected(to_history_report(view)));
    });
}

fn parse(job: &HistoryJob) -> Result<HistoryFileCheck, ImportError> {
    let bytes = job.bytes.0.to_vec();
    // Each growth of wasm memory can trigger a browser garbage collection, so grow it once up front
    // by allocating and freeing a rough estimate of what parsing needs: four times the file's size.
    let mut reserve = Vec::<u8>::new();
    // A failure is harmless, since parsing may need less than the estimate.
    let _ = reserve.try_reserve(bytes.len().saturating_mul(4));
    drop(std::hint::black_box(reserve));

    // An empty format name selects automatic detection.
    HistoryFileCheck::open(job.format.as_deref().unwrap_or_default(), &bytes).map_err(|error| {
        let (line, message) = (error.line, error.message);
        let text = String::from_utf8_lossy(&bytes);
        let source = text.lines().nth(line.saturating_sub(1) as usize).unwrap_or_default();
        let excerpt = source.chars().take(MAX_EXCERPT_CHARS).collect();
        ImportError { location: Some(ErrorLocation { line, excerpt }), message }
    })
}
