//! Checks an application's traffic against a saved design, for `shardlab record --design`.
//!
//! `shardlab_routing` classifies each call and each transaction, and its `Tally` groups them into
//! findings. This module feeds it the events of all sessions. `verdict` then decides whether the
//! run has passed, with the exceptions that `accepted` reads from the user's file.
//!
//! For example, if `orders` is sharded by `tenant_id`, all calls of `SELECT * FROM orders WHERE
//! id = $1` form one finding in the category `scatter`, which fails the run by default.
//!
//! Invariant: the values of calls are only compared in memory, and never reach the report.

mod accepted;
mod verdict;

pub use accepted::AcceptedFindings;
pub use verdict::{Policy, Verdict};

use crate::{Call, Event, Sink, UnanalyzedReason, lock};
use shardlab_advisor::access::RoutedDesign;
use shardlab_routing::{Category, Entry, Schema, Shape, Tally, TransactionLog};
use std::collections::{BTreeSet, HashMap};
use std::sync::Mutex;

/// The limit on the total length of the templates whose shapes are cached.
const MAX_CACHED_TEMPLATE_BYTES: usize = 1 << 20;

/// The sink that routes live traffic under one design.
pub struct DesignCheck {
    design: RoutedDesign,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    observed: Observed,
    /// The open transactions, by session.
    transactions: HashMap<u64, TransactionLog>,
    shapes: ShapeCache,
}

/// The results of a run, before a policy has judged them.
#[derive(Clone, Default)]
struct Observed {
    tally: Tally,
    /// Whether any call has used a table of the design.
    uses_design: bool,
    /// The number of statements that the server has rejected.
    rejected: u64,
    unanalyzed: BTreeSet<UnanalyzedReason>,
}

/// The shapes of recent templates, or the reasons why they were not understood.
#[derive(Default)]
struct ShapeCache {
    by_template: HashMap<String, Result<Shape, String>>,
    template_bytes: usize,
}

impl DesignCheck {
    #[must_use]
    pub fn new(design: RoutedDesign) -> Self {
        Self { design, state: Mutex::default() }
    }

    /// Judges the traffic so far. Stopping the proxy ends the transactions that are still open.
    #[must_use]
    pub fn verdict(&self, policy: Policy) -> Verdict {
        let target = self.design.router().abilities.name;
        Verdict::new(target, lock(&self.state).observed.clone(), policy)
    }
}

impl Sink for DesignCheck {
    fn consume(&self, session: u64, event: Event) {
        let state = &mut *lock(&self.state);
        match event {
            Event::Call(call) => state.add_call(&self.design, session, &call),
            Event::TransactionEnd => {
                let log = state.transactions.remove(&session).unwrap_or_default();
                state.observed.tally.add_transaction(&log);
            }
            Event::Unanalyzed(reason) => state.observed.add_unanalyzed(reason),
            Event::Rejected => state.observed.rejected += 1,
        }
    }
}

impl State {
    fn add_call(&mut self, design: &RoutedDesign, session: u64, call: &Call) {
        let Observed { tally, uses_design, .. } = &mut self.observed;
        match self.shapes.get(&design.schema, &call.template) {
            Ok(shape) => {
                *uses_design |= !shape.accesses.is_empty();
                let log = self.transactions.entry(session).or_default();
                tally.add_statement(log, &design.router(), &call.template, shape, &call.arguments);
            }
            Err(error) => {
                let reason = format!("It was not understood: {error}.");
                tally.add_failure(Category::NotAnalyzed, &call.template, &reason);
            }
        }
    }
}

impl Observed {
    fn add_unanalyzed(&mut self, reason: UnanalyzedReason) {
        self.unanalyzed.insert(reason);
        let explanation = "The proxy cannot tell which rows it uses.";
        self.tally.add_failure(Category::NotAnalyzed, reason.description(), explanation);
    }

    /// Whether a finding stands for any number of different statements, as `COPY` does.
    fn is_collective(&self, finding: &Entry) -> bool {
        finding.is_overflow()
            || self.unanalyzed.iter().any(|reason| reason.description() == finding.text)
    }
}

impl ShapeCache {
    fn get(&mut self, schema: &Schema, template: &str) -> &Result<Shape, String> {
        if !self.by_template.contains_key(template) {
            if self.template_bytes > MAX_CACHED_TEMPLATE_BYTES {
                *self = Self::default();
            }
            self.template_bytes += template.len();
            self.by_template.insert(template.into(), schema.analyze(template));
        }
        &self.by_template[template]
    }
}
