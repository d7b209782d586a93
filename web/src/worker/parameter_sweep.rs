//! Runs a scenario once per seed, or once per value of its `vary` statement.

use shardlab::session::MetricView;
use shardlab::session::sweep::ParameterSweep;
use shardlab_worker::parameter_sweep::{
    Metric, ParameterSweepJob, ParameterSweepResponse, VariantResult, Variants,
};

use super::{respond, yield_now};
use crate::labs::engines;

/// The most events to simulate in one call. A variant may need several calls.
const EVENTS_PER_STEP: u32 = 50_000;

pub(super) async fn run(job: ParameterSweepJob) {
    let sweep = match job.variants {
        Variants::Parameter => ParameterSweep::new(engines(), &job.scenario),
        Variants::Seeds(count) => ParameterSweep::seeds(engines(), &job.scenario, count.into()),
    };
    let mut sweep = sweep.with_files(job.files.into_files());
    respond::<ParameterSweepJob>(ParameterSweepResponse::Total(sweep.len() as u32));
    while !sweep.is_done() {
        let Some(variant) = sweep.step(EVENTS_PER_STEP) else { continue };
        respond::<ParameterSweepJob>(ParameterSweepResponse::Variant(VariantResult {
            value: variant.value,
            numeric_value: variant.numeric_value.filter(|numeric_value| numeric_value.is_finite()),
            scenario: variant.scenario_text,
            metrics: variant.metrics.into_iter().map(metric).collect(),
            error: variant.error,
            truncation_reason: variant.truncation_reason,
        }));
        yield_now().await;
    }
    respond::<ParameterSweepJob>(ParameterSweepResponse::Done);
}

fn metric(view: MetricView) -> Metric {
    // `view.value` is in millionths.
    Metric { name: view.name, value: view.value as f64 / 1e6, formatted: view.formatted }
}
