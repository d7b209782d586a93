//! The planner's "Run this plan" section, which simulates the planned cluster in a web worker and
//! shows the measurements beside the plan's estimates.
//!
//! The view is rebuilt when the plan changes, which stops its worker.

use leptos::prelude::*;
use shardlab_capacity::{LoadTest, Plan};
use shardlab_ui::player::encode_link;
use shardlab_ui::widgets::button::Button;
use shardlab_worker::Worker;
use shardlab_worker::load_test::{LoadTestJob, LoadTestResponse};

use crate::panels::worker_boundary::WorkerBoundary;

pub(super) fn view(plan: &Plan) -> AnyView {
    let test = match LoadTest::new(plan) {
        Ok(test) => test,
        Err(reason) => {
            return view! { <p class="muted">"This plan cannot be run: "{reason}"."</p> }
                .into_any();
        }
    };
    let worker = Worker::default();
    let inputs = plan.inputs;
    let status = RwSignal::new(LoadTestResponse::Progress(0.0));
    let toggle = move |()| {
        if untrack(|| worker.is_running()) {
            return worker.stop();
        }
        status.set(LoadTestResponse::Progress(0.0));
        worker.start(LoadTestJob(Box::new(inputs)), move |response| {
            status.set(response);
            if !matches!(response, LoadTestResponse::Progress(_)) {
                worker.stop();
            }
        });
    };
    let label: Signal<String> = Signal::derive(move || {
        String::from(if worker.is_running() { "Cancel" } else { "Run this plan" })
    });
    let description = test.description();
    let link = format!("#{}", encode_link(&test.scenario()));
    view! {
        <div class="button-row">
            <Button label=label class="main" data_role="plan-run" on_press=toggle />
            <a class="button" data-role="plan-open" href=link>"Open in the playground"</a>
        </div>
        <p class="muted">{description}</p>
        <WorkerBoundary worker=worker />
        <div aria-live="polite">{move || result(&test, status.get(), worker.is_running())}</div>
    }
    .into_any()
}

fn result(test: &LoadTest, status: LoadTestResponse, is_running: bool) -> AnyView {
    match status {
        LoadTestResponse::Progress(_) if !is_running => ().into_any(),
        LoadTestResponse::Progress(fraction) => {
            view! { <progress aria-label="Simulation progress" value=fraction></progress> }
                .into_any()
        }
        LoadTestResponse::Failed => view! { <p>"The simulation did not finish."</p> }.into_any(),
        LoadTestResponse::Done(measured) => view! {
            <h3 data-keeps-up=measured.keeps_up().to_string()>{test.conclusion(&measured)}</h3>
            {super::table(test.comparison_table(&measured))}
        }
        .into_any(),
    }
}
