//! Checks that retries stay within their budget and the attempt limit.
//!
//! The observer keeps its own account of each node's budget, from the statements that the node has
//! sent. A wrong balance in the part therefore cannot hide a violation. The observer does trust the
//! part's attempt numbers, since a retry otherwise looks like a new statement with the same text.
//!
//! For example, under `budget 10%`, a third retry is a violation if fewer than 30 statements have
//! been sent. A long healthy period does not excuse a retry storm either, because a node can save
//! only `MAX_SAVED_RETRIES`.

use super::{INVARIANT, MAX_SAVED_RETRIES, MILLION, RetrySpec};
use crate::limits::{Refill, TokenLevel};
use crate::{
    Observation, Observer, ObserverView, Payload, Status, StatusLine, Tables, Tally, Verdict,
};
use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::{format, vec};
use shardlab_base::number::{Number, fraction_millionths, pluralize};
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::EventMeta;

/// A trace event of the retry policy.
#[derive(Debug)]
pub(super) enum RetryEvent {
    /// A statement is sent. Its attempts are numbered from 1.
    Attempt(u64),
    /// A statement will be retried after a pause.
    Granted,
    /// A statement is not retried, because the budget is spent.
    Denied,
}

impl Payload for RetryEvent {
    fn tally(&self) -> Option<Tally> {
        matches!(self, Self::Attempt(2..)).then_some(Tally::Retry)
    }

    fn kind(&self) -> &'static str {
        match self {
            Self::Attempt(_) => "attempt",
            Self::Granted => "retry granted",
            Self::Denied => "retry denied",
        }
    }

    fn describe(&self) -> String {
        match self {
            Self::Attempt(number) => format!("sends attempt {number} of a statement"),
            Self::Granted => "will retry a statement after a pause".into(),
            Self::Denied => "gives up: the retry budget is spent".into(),
        }
    }
}

/// Checks `bounded-retries` on all application nodes.
#[derive(Clone, Debug)]
pub(super) struct RetryObserver {
    spec: RetrySpec,
    statements: u64,
    retries: u64,
    /// The retries that each node has been granted and has not yet sent.
    unused_grants: BTreeMap<NodeId, u64>,
    denied: u64,
    /// The retries that each node has earned and not spent, in millionths.
    savings: BTreeMap<NodeId, u64>,
    /// Whether a statement has used the last attempt that the policy allows.
    has_last_attempt: bool,
    violation: Option<Verdict>,
}

impl RetryObserver {
    pub(super) fn new(spec: RetrySpec) -> Self {
        Self {
            spec,
            statements: 0,
            retries: 0,
            unused_grants: BTreeMap::new(),
            denied: 0,
            savings: BTreeMap::new(),
            has_last_attempt: false,
            violation: None,
        }
    }

    fn on_statement(&mut self, node: NodeId) {
        self.statements += 1;
        let saved = self.savings.entry(node).or_default();
        *saved = (*saved + self.spec.budget.unwrap_or(0)).min(MAX_SAVED_RETRIES * MILLION);
    }

    /// The budget is charged when a retry is granted, because the pauses reorder the retries.
    fn on_granted(&mut self, meta: EventMeta) {
        *self.unused_grants.entry(meta.node).or_default() += 1;
        let saved = self.savings.entry(meta.node).or_default();
        let is_over_budget = self.spec.budget.is_some() && *saved < MILLION;
        *saved = saved.saturating_sub(MILLION);
        if is_over_budget {
            self.report("a node retried although its budget was spent", meta.seq);
        }
    }

    fn on_retry(&mut self, attempt: u64, meta: EventMeta) {
        let grants = self.unused_grants.entry(meta.node).or_default();
        let is_granted = *grants > 0;
        *grants = grants.saturating_sub(1);
        self.retries += 1;
        self.has_last_attempt |= attempt == self.spec.attempts;
        if attempt > self.spec.attempts {
            self.report("a statement exceeded the attempt limit", meta.seq);
        } else if !is_granted {
            self.report("a node retried without consulting its budget", meta.seq);
        }
    }

    fn report(&mut self, problem: &str, seq: u32) {
        if self.violation.is_none() {
            let description = format!("{problem}, after {}", self.summary());
            self.violation = Some(Verdict::Violated(description, seq));
        }
    }

    fn summary(&self) -> String {
        let noun = if self.retries == 1 { "retry" } else { "retries" };
        format!("{} {noun} for {}", self.retries, pluralize(self.statements, "statement"))
    }
}

impl Observer for RetryObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        let Observation::Own(event) = observation else { return };
        match event.get() {
            Some(RetryEvent::Attempt(1)) => self.on_statement(meta.node),
            Some(RetryEvent::Attempt(number)) => self.on_retry(*number, meta),
            Some(RetryEvent::Granted) => self.on_granted(meta),
            Some(RetryEvent::Denied) => self.denied += 1,
            None => {}
        }
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        Some(match keyword {
            "retry-amplification" if self.statements > 0 => {
                Number::ratio(fraction_millionths(self.statements + self.retries, self.statements))
            }
            "denied-retries" => Number::count(self.denied),
            _ => return None,
        })
    }

    fn metric_weight(&self, keyword: &str) -> u64 {
        if keyword == "retry-amplification" { self.statements } else { 0 }
    }

    fn relies_on_rows(&self, _: &str) -> bool {
        false
    }

    fn verdict(&self, keyword: &str, _: Tables<'_>) -> Option<Verdict> {
        (keyword == INVARIANT).then(|| match &self.violation {
            Some(violation) => violation.clone(),
            None if self.retries == 0 => Verdict::Untested("no statement was retried"),
            // A policy that never had to give up has not shown that it can enforce its limits.
            None if self.denied == 0 && !self.has_last_attempt => {
                Verdict::Untested("the retries reached neither the attempt limit nor the budget")
            }
            None => Verdict::Holds(self.summary()),
        })
    }

    fn view(&self) -> Option<ObserverView<'_>> {
        let statements_per_retry = (MILLION * MILLION).checked_div(self.spec.budget?)?;
        Some(ObserverView::RetryBudget(TokenLevel {
            tokens: self.savings.values().map(|saved| saved / MILLION).sum(),
            capacity: MAX_SAVED_RETRIES * self.savings.len().max(1) as u64,
            refill: Refill::PerStatements(statements_per_retry),
        }))
    }

    fn status(&self, _: Time) -> Status {
        vec![
            StatusLine::new("Statements", self.statements.to_string()),
            StatusLine::new("Retries", self.retries.to_string()),
            StatusLine::new("Denied", self.denied.to_string()),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::{EventMeta, RetryObserver, RetrySpec};
    use shardlab_base::{Duration, NodeId, Time};

    #[test]
    fn a_node_cannot_use_the_grant_of_another() {
        let spec = RetrySpec { attempts: 3, backoff: Duration::millis(20), budget: None };
        let event_on = |node| EventMeta { at: Time::default(), seq: 0, node: NodeId(node) };
        for (node, is_violation) in [(0, false), (1, true)] {
            let mut observer = RetryObserver::new(spec);
            observer.on_granted(event_on(0));
            observer.on_retry(2, event_on(node));
            assert_eq!(observer.violation.is_some(), is_violation);
        }
    }
}
