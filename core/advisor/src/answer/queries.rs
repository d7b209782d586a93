//! Lists the statements that should change under the recommended design.
//!
//! The routing analysis supplies each statement's route on the target, with the reason and a
//! remedy. This module only selects the statements that need attention, and adds their frequencies.

use super::total_calls;
use crate::Advisor;
use crate::access::RoutedDesign;
use crate::model::{Design, QueryAdvice};
use alloc::vec::Vec;

/// Advice for each statement that has a problem, with the most frequent statement first.
pub(super) fn queries(advisor: &Advisor, design: &Design) -> Vec<QueryAdvice> {
    // The search makes only valid designs, so the error is not expected.
    let Ok(routed) = RoutedDesign::new(&advisor.input.schema, design, advisor.options.target)
    else {
        return Vec::new();
    };
    let router = routed.router();
    let templates = &advisor.input.workload.templates;
    let all_calls = total_calls(templates).max(1) as f64;
    let mut advice: Vec<QueryAdvice> = Vec::new();
    for (template, shape) in templates.iter().zip(&advisor.analysis.shapes) {
        let Ok(shape) = shape else { continue };
        let explanation = router.explain(shape, &router.plan(shape));
        if explanation.needs_attention {
            advice.push(QueryAdvice {
                sql: template.sql.clone(),
                share: template.calls as f64 / all_calls,
                route: Some(explanation.route),
                problem: explanation.reason,
                change: explanation.remedy,
            });
        }
    }
    advice.sort_by(|left, right| right.share.total_cmp(&left.share));
    advice
}
