//! Messages for parameter sweeps: scenarios that differ in one parameter or in the seed.
//!
//! A *variant* is one of these scenarios. The worker runs them in turn and reports the final
//! metrics of each, from which the page draws curves or estimates how much a result depends on the
//! seed.

use serde::{Deserialize, Serialize};
use shardlab_runtime::session::MetricView;

use crate::{Attachments, Job, Request};

/// Runs each variant of a scenario and reports its metrics.
#[derive(Serialize, Deserialize)]
pub struct ParameterSweepJob {
    /// The scenario source.
    pub scenario: String,
    /// Data files that the scenario refers to.
    pub files: Attachments,
    /// The variants to run.
    pub variants: Variants,
}

impl Job for ParameterSweepJob {
    type Response = ParameterSweepResponse;

    fn into_request(self) -> Request {
        Request::ParameterSweep(self)
    }
}

/// A response to a [`ParameterSweepJob`]. `Total` comes first, and `Done` last.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ParameterSweepResponse {
    /// The number of results that will follow.
    Total(u32),
    /// The next finished run.
    Variant(VariantResult),
    /// All variants have run.
    Done,
}

/// Selects what differs between the runs of a sweep.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub enum Variants {
    /// One variant for each value of the scenario's `vary` statement.
    Parameter,
    /// One variant for each seed from 1 to this number.
    Seeds(u32),
}

/// The result of one variant.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VariantResult {
    /// The parameter value or seed, as written.
    pub value: String,
    /// The value as a number, if it is numeric.
    pub numeric_value: Option<f64>,
    /// The scenario source of this variant.
    pub scenario: String,
    /// The metrics at the end of the run.
    pub metrics: Vec<Metric>,
    /// The error that the value causes in the scenario, if any. `metrics` is then empty.
    pub error: Option<String>,
    /// The reason why the run stopped early, if it did.
    pub truncation_reason: Option<String>,
}

impl VariantResult {
    /// Finds a cluster's metric. Names are qualified only in scenarios with several clusters.
    #[must_use]
    pub fn metric(&self, name: &str, cluster: &str) -> Option<&Metric> {
        let qualified = MetricView::qualified_name(name, Some(cluster));
        self.metrics.iter().find(|metric| metric.name == qualified || metric.name == name)
    }
}

/// One measurement of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Metric {
    /// The name, possibly qualified by a cluster.
    pub name: String,
    /// The value in the metric's base unit, such as seconds or bytes.
    pub value: f64,
    /// The value with its unit, for display.
    pub formatted: String,
}
