//! Lists the statements that should change under the recommended design.
//!
//! The routing analysis supplies each statement's route on the target, with the reason and a
//! remedy. This module only selects the statements that need attention, and adds their frequencies.
//!
//! Templates that differ only in the lengths of their lists come from one place in the application,
//! and one change repairs them all. They are listed as one statement if they have the same route,
//! as `shardlab record --design` lists them. For example, `id IN ($1)` and `id IN ($1, $2)` with
//! 2 % of the calls each make one entry with 4 %.

use super::total_calls;
use crate::Advisor;
use crate::access::RoutedDesign;
use crate::model::{Design, QueryAdvice};
use alloc::{collections::BTreeMap, vec::Vec};
use core::cmp::Reverse;
use shardlab_routing::fingerprint;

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
    // The position in `advice` of the entry for each route and fingerprint. A fingerprint ignores
    // the lengths of lists.
    let mut positions = BTreeMap::new();
    // The most frequent template of each entry comes first, and so supplies its text.
    let mut by_frequency: Vec<_> = templates.iter().zip(&advisor.analysis.shapes).collect();
    by_frequency.sort_by_key(|(template, _)| Reverse(template.calls));
    for (template, shape) in by_frequency {
        let Ok(shape) = shape else { continue };
        let explanation = router.explain(shape, &router.plan(shape));
        if !explanation.needs_attention {
            continue;
        }
        let key = (explanation.route, fingerprint(&template.sql));
        let position = *positions.entry(key).or_insert_with(|| {
            advice.push(QueryAdvice {
                sql: template.sql.clone(),
                share: 0.0,
                route: Some(explanation.route),
                problem: explanation.reason,
                change: explanation.remedy,
            });
            advice.len() - 1
        });
        advice[position].share += template.calls as f64 / all_calls;
    }
    advice.sort_by(|left, right| right.share.total_cmp(&left.share));
    advice
}
