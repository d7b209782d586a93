//! Describes the result of a parameter sweep in a few sentences, which appear above its charts.

use super::plotting::numeric_variants;
use shardlab_layout::placement_comparison::{VARIATION_CURVE, VNODES_PARAMETER};
use shardlab_layout::scaling::{self, describe};
use shardlab_layout::summary::{SweepLatency, describe_knee};
use shardlab_worker::parameter_sweep::VariantResult;

/// Describes how the number of virtual nodes affects balance.
fn vnode_summary(variants: &[VariantResult], cluster_name: &str) -> Option<String> {
    let samples = numeric_variants(variants);
    let (low, high) = (samples.first()?.variant, samples.last()?.variant);
    let formatted = |variant: &VariantResult| {
        Some(variant.metric(VARIATION_CURVE.metric, cluster_name)?.formatted.clone())
    };
    Some(format!(
        "From {} to {} virtual nodes, the coefficient of variation goes from {} to {}. In \
         theory, quadrupling the virtual nodes halves it.",
        low.value,
        high.value,
        formatted(low)?,
        formatted(high)?,
    ))
}

/// Describes how a cluster scales with the parameter.
fn scaling_summary(
    variants: &[VariantResult],
    cluster_name: &str,
    parameter: &str,
) -> Option<String> {
    if parameter == VNODES_PARAMETER {
        return vnode_summary(variants, cluster_name);
    }
    // Only these parameters measure concurrency, against which scalability is defined.
    if !matches!(parameter, "clients" | "nodes") {
        return None;
    }
    let point = |variant: &VariantResult| {
        let throughput = variant.metric("throughput", cluster_name)?.value;
        Some(scaling::Sample { n: variant.numeric_value?, throughput })
    };
    describe(&variants.iter().filter_map(point).collect::<Vec<_>>(), parameter)
}

/// Describes each cluster's scaling and its *knee*, the value at which latency begins to climb.
pub(super) fn summarize(
    variants: &[VariantResult],
    cluster_names: &[String],
    parameter: &str,
) -> String {
    let mut summaries = Vec::new();
    for name in cluster_names {
        // Time metrics are in seconds.
        let latency = |variant: &VariantResult| {
            let p99_micros = variant.metric("p99", name)?.value * 1e6;
            Some(SweepLatency { value: variant.value.clone(), p99_micros })
        };
        let latencies: Vec<_> = variants.iter().filter_map(latency).collect();
        let knee = describe_knee(&latencies, parameter);
        let scaling = scaling_summary(variants, name, parameter);
        let text = Vec::from_iter(knee.into_iter().chain(scaling)).join(" ");
        if !text.is_empty() {
            summaries.push(if cluster_names.len() > 1 { format!("{name}: {text}") } else { text });
        }
    }
    summaries.join(" ")
}

/// Says why a variant has no metrics, or has them for only a part of its run.
pub(super) fn describe_problem(variant: &VariantResult) -> Option<String> {
    let value = &variant.value;
    if let Some(error) = &variant.error {
        return Some(format!("The value “{value}” is invalid: {error}"));
    }
    let reason = variant.truncation_reason.as_ref()?;
    Some(format!("The results for “{value}” are incomplete. {reason}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn invalid_and_truncated_variants_are_explained() {
        let mut variant = VariantResult {
            value: "50".to_owned(),
            numeric_value: Some(50.0),
            scenario: String::new(),
            metrics: Vec::new(),
            error: None,
            truncation_reason: None,
        };
        assert_eq!(describe_problem(&variant), None);
        variant.truncation_reason = Some("Too many events.".to_owned());
        assert!(describe_problem(&variant).unwrap().ends_with("incomplete. Too many events."));
        variant.error = Some("expected a unit".to_owned());
        assert!(describe_problem(&variant).unwrap().ends_with("“50” is invalid: expected a unit"));
        assert!(numeric_variants(&[variant]).is_empty());
    }
}
