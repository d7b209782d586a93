//! Checks an application's traffic against a saved design, for `shardlab record --design`.
//!
//! `shardlab_routing` classifies each call and each transaction, and its `Tally` groups them into
//! findings. This module feeds it the events of all sessions. `verdict` then decides whether the
//! run has passed, with the exceptions that `accepted` reads from the user's file.
//!
//! For example, if `orders` is sharded by `tenant_id`, all calls of `SELECT * FROM orders WHERE
//! id = $1` form one finding in the category `scatter`, which fails the run by default.
//!
//! The analysis has a thread of its own, because a schema's syntax trees cannot be shared between
//! threads. Its queue is bounded, so a slow analysis delays the clients but never skips a call.
//!
//! Invariant: the values of calls are only compared in memory, and never reach the report.

mod accepted;
mod verdict;

pub use accepted::AcceptedFindings;
pub use verdict::{Policy, Verdict};

use crate::{Call, Event, Sink, UnanalyzedReason};
use shardlab_advisor::{SavedDesign, access::RoutedDesign};
use shardlab_routing::{Category, Entry, Schema, Shape, Tally, TransactionLog};
use std::collections::{BTreeSet, HashMap};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{self, Receiver, Sender, SyncSender};
use std::thread;

/// The limit on the total length of the templates whose shapes are cached.
const MAX_CACHED_TEMPLATE_BYTES: usize = 1 << 20;
const MAX_QUEUED_REQUESTS: usize = 32;

/// The sink that routes live traffic under one design.
pub struct DesignCheck {
    /// The name of the target.
    target: &'static str,
    requests: SyncSender<Request>,
}

/// A message to the thread of the analysis.
enum Request {
    Consume { session: u64, event: Event },
    Report { reply: Sender<Observed> },
}

/// The state of the analysis thread.
struct Analysis {
    design: RoutedDesign,
    observed: Observed,
    /// The open transactions, by session.
    transactions: HashMap<u64, TransactionLog>,
    shapes: ShapeCache,
}

/// The results of a run, before a `Policy` is applied to them.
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
    /// Starts the analysis thread. Fails if the design is inconsistent, with an error that may
    /// quote names from the design.
    pub fn start(saved: SavedDesign) -> Result<Self, String> {
        // The thread must prepare its own copy, so this one serves only to find errors.
        let target = saved.clone().into_routed()?.router().abilities.name;
        let (requests, queue) = mpsc::sync_channel(MAX_QUEUED_REQUESTS);
        let analyze = move || saved.into_routed().map(|design| Analysis::new(design).run(&queue));
        thread::Builder::new().spawn(analyze).map_err(|error| error.to_string())?;
        Ok(Self { target, requests })
    }

    /// Applies `policy` to the traffic so far. Call this after the proxy has stopped, because a
    /// transaction is counted only when it ends, and stopping ends those that are still open.
    #[must_use]
    pub fn verdict(&self, policy: Policy) -> Verdict {
        let (reply, response) = mpsc::channel();
        let _ = self.requests.send(Request::Report { reply });
        let observed = response.recv().expect("the analysis runs as long as the check exists");
        Verdict::new(self.target, observed, policy)
    }
}

impl Sink for DesignCheck {
    fn consume(&self, session: u64, event: Event) {
        // If the analysis had ended, `verdict` would fail. The client must not be affected.
        let _ = self.requests.send(Request::Consume { session, event });
    }
}

impl Analysis {
    fn new(design: RoutedDesign) -> Self {
        Self {
            design,
            observed: Observed::default(),
            transactions: HashMap::new(),
            shapes: ShapeCache::default(),
        }
    }

    fn run(mut self, queue: &Receiver<Request>) {
        for request in queue {
            match request {
                Request::Consume { session, event } => self.consume(session, event),
                Request::Report { reply } => drop(reply.send(self.observed.clone())),
            }
        }
    }

    fn consume(&mut self, session: u64, event: Event) {
        match event {
            Event::Call(call) => {
                // A bug in the analysis of one statement must not cost the report on all others.
                if catch_unwind(AssertUnwindSafe(|| self.add_call(session, &call))).is_err() {
                    let reason = "The analysis failed, which is a bug in Shardlab.";
                    self.observed.tally.add_failure(Category::NotAnalyzed, &call.template, reason);
                }
            }
            Event::TransactionEnd => {
                let log = self.transactions.remove(&session).unwrap_or_default();
                self.observed.tally.add_transaction(&log);
            }
            Event::Unanalyzed(reason) => self.observed.add_unanalyzed(reason),
            Event::Rejected => self.observed.rejected += 1,
        }
    }

    fn add_call(&mut self, session: u64, call: &Call) {
        let design = &self.design;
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

    /// Whether a finding is *collective*, which means that it stands for any number of different
    /// statements. For example, all COPY statements form one finding, because their texts are not
    /// kept.
    fn is_collective(&self, finding: &Entry) -> bool {
        finding.is_overflow()
            || self.unanalyzed.iter().any(|reason| reason.description() == finding.text)
    }
}

impl ShapeCache {
    /// Returns the shape of a template, and analyzes the template if it is new. A full cache is
    /// emptied, which bounds its memory without tracking when each entry was last used.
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
