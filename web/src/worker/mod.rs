//! The jobs that run inside the web worker. See [`shardlab_worker`] for the protocol.

mod advisor;
mod compare;
mod dry_run;
mod grade;
mod history;
mod load_test;
mod parameter_sweep;
mod shrink;
mod summarize;
mod sweep;

use js_sys::{Function, Promise};
use shardlab::labs::sql::language::own_tables;
use shardlab_ui_sql::statements::trials::OwnTablesJob;
use shardlab_worker::compare::CompareJob;
use shardlab_worker::dry_run::DryRunJob;
use shardlab_worker::grade::GradeJob;
use shardlab_worker::history::{HistoryJob, Selection};
use shardlab_worker::load_test::LoadTestJob;
use shardlab_worker::parameter_sweep::ParameterSweepJob;
use shardlab_worker::shrink::ShrinkJob;
use shardlab_worker::summarize::SummarizeJob;
use shardlab_worker::sweep::SweepJob;
use shardlab_worker::{Encoded, Job, Request, encode};
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::JsFuture;

use crate::parts::{Pending, load_from};

/// The minimum time between progress reports, each of which updates the page.
const REPORT_INTERVAL_MS: f64 = 100.0;

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_name = postMessage)]
    fn post_message(message: &JsValue);

    #[wasm_bindgen(js_name = setTimeout)]
    fn set_timeout(callback: &Function);

    #[wasm_bindgen(js_namespace = performance, js_name = now)]
    fn now_ms() -> f64;
}

/// Reports panics to the page as job errors.
pub fn set_panic_hook() {
    std::panic::set_hook(Box::new(|panic| {
        console_error_panic_hook::hook(panic);
        fail(&panic.to_string());
    }));
}

/// Runs one request. Called by `static/worker.js`.
///
/// # Errors
/// If the message is not a [`Request`].
#[wasm_bindgen(skip_typescript)]
pub async fn handle_worker_request(
    message: JsValue,
    quickjs_url: Option<String>,
) -> Result<(), JsValue> {
    if let Some(url) = quickjs_url {
        shardlab_web_quickjs::set_url(url);
    }
    if let Err(reason) = run_request(serde_wasm_bindgen::from_value(message)?).await {
        fail(&reason);
    }
    Ok(())
}

/// Loads the part `$part` of the module, and evaluates `$run` in it. `$run` may use `$job` and
/// await.
macro_rules! run_in {
    ($part:ident, $job:ident: $type:ty => $run:expr) => {{
        type Run = fn($type) -> Pending<()>;
        let run = load_from!($part, Run, |$job| Box::pin(async move { $run })).await;
        run.map_err(|cause| format!("The worker could not be loaded. {cause}"))?($job).await
    }};
}

/// Downloads the labs and the part that a request needs, and then runs its job. A job reports its
/// own failures, so the error here always describes a download.
async fn run_request(request: Request) -> Result<(), String> {
    if let Some(scenario) = scenario_of(&request) {
        crate::LABS.load_for(&scenario).await?;
    }
    match request {
        Request::Sweep(job) => run_in!(jobs, job: SweepJob => sweep::run(job).await),
        Request::Shrink(job) => run_in!(jobs, job: ShrinkJob => shrink::run(job).await),
        Request::ParameterSweep(job) => {
            run_in!(jobs, job: ParameterSweepJob => parameter_sweep::run(job).await);
        }
        Request::Summarize(job) => run_in!(jobs, job: SummarizeJob => summarize::run(job).await),
        Request::LoadTest(job) => run_in!(jobs, job: LoadTestJob => load_test::run(job).await),
        Request::History(job) => run_in!(jobs, job: HistoryJob => history::run(job).await),
        Request::HistorySelection(job) => run_in!(jobs, job: Selection => history::select(&job)),
        Request::Compare(job) => run_in!(placement, job: CompareJob => compare::run(job)),
        Request::DryRun(job) => run_in!(sql, job: DryRunJob => dry_run::run(job)),
        Request::Profile(job) => run_in!(sql, job: SummarizeJob => summarize::profile(job).await),
        // Only the advisor's part has the importer and the generator of rows, which are large.
        Request::OwnTables(schema) => {
            run_in!(advisor, schema: String => respond::<OwnTablesJob>(own_tables::scenario(&schema)));
        }
        Request::Advise(job) => run_in!(advisor, job: Encoded => advisor::run(job.decode()).await),
        Request::ShareAdvice(job) => {
            run_in!(advisor, job: Encoded => advisor::share::run(&job.decode()));
        }
        Request::Grade(job) => run_in!(course, job: GradeJob => grade::run(job).await),
        Request::GradeProgram(job) => {
            run_in!(course, job: Encoded => grade::run_program(job.decode()).await);
        }
    }
    Ok(())
}

/// A scenario that needs the same labs as the request's job, or `None` if the job needs no lab.
fn scenario_of(request: &Request) -> Option<String> {
    match request {
        Request::Sweep(SweepJob { scenario, .. })
        | Request::Shrink(ShrinkJob { scenario, .. })
        | Request::ParameterSweep(ParameterSweepJob { scenario, .. })
        | Request::Compare(CompareJob { scenario, .. })
        | Request::DryRun(DryRunJob { scenario, .. }) => Some(scenario.clone()),
        Request::Summarize(job) | Request::Profile(job) => job.scenarios.first().cloned(),
        Request::LoadTest(job) => load_test::scenario(job),
        // The trials of one answer differ only in their seeds.
        Request::Grade(job) => job.trials.first()?.scenario().map(str::to_owned),
        Request::GradeProgram(_) => Some(shardlab_ui_program::STARTER_DECLARATION.to_owned()),
        Request::Advise(_)
        | Request::OwnTables(_)
        | Request::ShareAdvice(_)
        | Request::History(_)
        | Request::HistorySelection(_) => None,
    }
}

/// Reports a failure of the worker itself, upon which the page terminates it.
fn fail(message: &str) {
    post_message(&encode(&Err::<(), _>(message)));
}

/// Sends one response of a job of type `J` to the page.
fn respond<J: Job>(response: J::Response) {
    post_message(&encode(&Ok::<_, String>(response)));
}

/// Returns to the event loop. Browsers may let a terminated worker run on for seconds otherwise.
async fn yield_now() {
    // The promise is never rejected.
    let _ = JsFuture::from(Promise::new(&mut |resolve, _| set_timeout(&resolve))).await;
}
