//! Explains a plan: why a statement has its route, and what would improve it.
//!
//! Each part of the plan that keeps the statement from one shard becomes a *finding*, with the most
//! specific remedy that applies. `rows` has the findings on how rows are found and joined, and
//! `writes` those on side effects and refusals. `changes` has those on a statement that the target
//! accepts, but does not run as its author means. The most serious ones make up the explanation.
//!
//! For example, if `orders` is sharded by `customer_id`, a lookup by its primary key `id` goes to
//! every shard. The advice is to pass `customer_id` along with `id` and to filter by both.

mod changes;
mod rows;
mod writes;

use crate::shape::{Access, Shape};
use crate::{Plan, Reach, Route, Router};
use alloc::{format, string::String, vec::Vec};
use core::cmp::Reverse;

const MAX_FINDINGS: usize = 3;

/// A statement's route, with its reason and a remedy, each in complete sentences.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Explanation {
    /// The route of the statement as it is written. That is `Refused` if it would fail or change
    /// its meaning, whereas its `Plan` describes it after the necessary change.
    pub route: Route,
    pub reason: String,
    pub remedy: String,
    /// False if the statement needs one shard and can stay as it is.
    pub needs_attention: bool,
}

/// One problem of a statement and the change that solves it.
struct Finding {
    /// The route that the statement would have with this problem alone, which ranks the finding.
    route: Route,
    problem: String,
    change: String,
}

/// A statement with its plan.
struct Explainer<'a> {
    router: &'a Router<'a>,
    shape: &'a Shape,
    plan: &'a Plan,
}

impl Router<'_> {
    /// Explains only the first of the plan's side effects that writes another shard, if any does.
    pub(crate) fn explain_remote_write(&self, shape: &Shape, plan: &Plan) -> Option<Explanation> {
        let effect = plan.side_effects.iter().find(|effect| effect.kind.is_write())?;
        let Finding { route, problem, change } =
            Explainer { router: self, shape, plan }.side_effect(effect);
        Some(Explanation { route, reason: problem, remedy: change, needs_attention: true })
    }

    /// Like `explain`, for one call. Its `arguments` may refute an assumption of the plan.
    pub(crate) fn explain_call(
        &self,
        shape: &Shape,
        plan: &Plan,
        arguments: &[String],
    ) -> Explanation {
        let mut explanation = self.explain(shape, plan);
        let mut accesses = shape.accesses.iter();
        if accesses.clone().any(|access| self.fails_to_move_row(shape, access, arguments)) {
            // The explanation already has the condition under which the assignment fails.
            explanation.route = Route::Refused;
        } else if explanation.route < Route::Scatter
            && let Some(access) =
                accesses.find(|access| self.converts_key(shape, access, arguments))
        {
            let key = Explainer { router: self, shape, plan }.qualified_key(access);
            explanation = Explanation {
                route: Route::Scatter,
                reason: format!(
                    "Comparing {key} with a decimal number converts it, so every shard is asked."
                ),
                remedy: "Pass the value as an integer.".into(),
                needs_attention: true,
            };
        }
        explanation
    }

    /// Explains the plan that this router made for `shape`.
    #[must_use]
    pub fn explain(&self, shape: &Shape, plan: &Plan) -> Explanation {
        let explainer = Explainer { router: self, shape, plan };
        let mut findings = explainer.required_changes();
        let route = if findings.is_empty() { plan.route() } else { Route::Refused };
        findings.extend(explainer.write_findings());
        findings.extend(explainer.needless_locks());
        findings.extend(explainer.row_findings());
        findings.sort_by_key(|finding| Reverse(finding.route));
        if findings.is_empty() {
            let remedy = "No change is needed.".into();
            return Explanation {
                route,
                reason: explainer.why_local(),
                remedy,
                needs_attention: false,
            };
        }
        let (mut problems, mut changes) = (Vec::new(), Vec::new());
        for Finding { problem, change, .. } in findings {
            if problems.len() < MAX_FINDINGS && !problems.contains(&problem) {
                problems.push(problem);
                if !changes.contains(&change) {
                    changes.push(change);
                }
            }
        }
        let (reason, remedy) = (problems.join(" "), changes.join(" "));
        Explanation { route, reason, remedy, needs_attention: true }
    }
}

impl Explainer<'_> {
    /// The reason why a statement without findings needs only one shard.
    fn why_local(&self) -> String {
        let mut steps = self.shape.accesses.iter().zip(&self.plan.steps);
        match steps.find(|(_, step)| step.site.is_some()) {
            Some((access, step)) if step.reach == Reach::FirstShard => {
                format!("The table {} is not sharded.", self.name(access))
            }
            Some((access, _)) => format!("It has one value for {}.", self.qualified_key(access)),
            None => "Any shard can answer it, since it uses no table that is divided.".into(),
        }
    }

    fn name(&self, access: &Access) -> &str {
        &self.router.table(access).name
    }

    /// The columns of the shard key; none if the table is not sharded.
    fn key_columns(&self, access: &Access) -> &[usize] {
        self.router.sharding(access).map_or(&[], |sharding| &sharding.key)
    }

    fn column(&self, access: &Access, column: usize) -> &str {
        &self.router.table(access).columns[column].name
    }

    fn qualified_column(&self, access: &Access, column: usize) -> String {
        format!("{}.{}", self.name(access), self.column(access, column))
    }

    /// Names columns as in "a, b and c".
    fn columns(&self, access: &Access, columns: &[usize]) -> String {
        let names: Vec<&str> = columns.iter().map(|&column| self.column(access, column)).collect();
        match names.split_last() {
            None => "an expression".into(),
            Some((last, [])) => (*last).into(),
            Some((last, others)) => format!("{} and {last}", others.join(", ")),
        }
    }

    fn key(&self, access: &Access) -> String {
        self.columns(access, self.key_columns(access))
    }

    /// The shard key with its table, as in `orders.customer_id`.
    fn qualified_key(&self, access: &Access) -> String {
        format!("{}.{}", self.name(access), self.key(access))
    }

    /// The condition that would give the shard key, such as `orders.customer_id = ?`.
    fn key_filter(&self, access: &Access) -> String {
        let columns = self.key_columns(access).iter();
        let conditions = columns.map(|&column| self.qualified_column(access, column) + " = ?");
        conditions.collect::<Vec<_>>().join(" AND ")
    }
}
