//! Retries autocommit statements that were throttled or timed out, within an optional budget.
//!
//! Retries add load just when the database has too much, and can keep it overloaded. Each retry
//! therefore waits for a random pause, whose upper bound doubles every time (exponential backoff
//! with full jitter). A budget also caps their number: with `budget 10%`, each new statement earns
//! a tenth of a retry, so a node sends at most one retry for every ten statements. The budget
//! starts empty, and saves up to `MAX_SAVED_RETRIES` retries for a burst.
//!
//! Like most drivers, this one does not tell the database when it will stop waiting. A shard
//! therefore cannot drop the attempts that have timed out, as it otherwise does, and may spend all
//! its time on them. This is the only way to get a retry storm in Shardlab.
//!
//! A statement with an unknown outcome is never retried, because it may have committed.
//!
//! The crate root defines *application node*, *call* and *planted bug*.

mod observer;

use super::{Limits, MILLION, next_option};
use crate::bugs::PartBug;
use crate::kind::{BackgroundWork, option_help};
use crate::{
    Call, ClusterOptions, Deployment, Observer, Part, PartContext, PartKind, PartResult, PartSpec,
    unhandled_option,
};
use alloc::collections::BTreeMap;
use alloc::{boxed::Box, rc::Rc, string::String};
use observer::{RetryEvent, RetryObserver};
use shardlab_base::text::{InvariantDoc, MetricDoc, ParseResult, Reader};
use shardlab_base::{Duration, command_doc};
use shardlab_runtime::client::Backoff;
use shardlab_runtime::lab::BugDoc;
use shardlab_sql::SqlState;
use shardlab_sql::parse::statement::Statement;

const INVARIANT: &str = "bounded-retries";
/// The retries that a node can save up while the database is healthy.
const MAX_SAVED_RETRIES: u64 = 10;

pub(crate) const KIND: PartKind = PartKind {
    command: command_doc!(
        "retry",
        "repeats SQL statements that were throttled or timed out",
        "retry driver"
    ),
    title: "Retry policy",
    example: "retry driver",
    requires: "",
    background_work: BackgroundWork::None,
    options: &[
        option_help!("attempts", "most attempts at a statement, including the first", "attempts 3"),
        option_help!(
            "backoff",
            "longest random pause before the first retry, which then doubles",
            "backoff 20ms"
        ),
        option_help!("budget", "most retries as a share of new statements", "budget 10%"),
    ],
    metrics: &[
        MetricDoc::ratio(
            "retry-amplification",
            "attempts per statement under a retry policy",
            "{subject} sent {value} attempt[s] per statement",
        ),
        MetricDoc::count(
            "denied-retries",
            "statements that failed because the retry budget was spent",
            "the budget denied {count} [retry|retries]",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: INVARIANT,
        help: "retries never exceed their budget or the attempt limit",
        held: "retries stayed within their limits",
        violated: "retries exceeded their limits",
    }],
    events: &[],
    bugs: &[
        BugDoc {
            bug: PartBug::RetriesEarnBudget,
            keyword: "retries-earn-budget",
            help: "a retry adds to the retry budget as if it were a new statement",
        },
        BugDoc {
            bug: PartBug::RetryUnknownOutcome,
            keyword: "retry-unknown-outcome",
            help: "a client repeats a write that may have committed",
        },
    ],
    parse,
};

/// The settings of a `retry` command.
#[derive(Clone, Copy, Debug)]
struct RetrySpec {
    /// The most attempts at one statement, including the first.
    attempts: u64,
    /// The upper bound of the pause before the first retry.
    backoff: Duration,
    /// The share of a retry that each new statement earns, in millionths.
    budget: Option<u64>,
}

fn parse(_: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut spec = RetrySpec { attempts: 3, backoff: Duration::millis(20), budget: None };
    while let Some(option) = next_option(reader, KIND.options)? {
        match option {
            "attempts" => spec.attempts = reader.count("a number of attempts", 1, 20)?,
            "backoff" => spec.backoff = reader.duration("a pause")?,
            "budget" => spec.budget = Some(reader.fraction("a share")?.into()),
            other => return unhandled_option(other, reader),
        }
    }
    if spec.backoff > Duration::seconds(60) {
        return reader.fail("expected a backoff of at most 60s".into());
    }
    Ok(Rc::new(spec))
}

impl PartSpec for RetrySpec {
    fn misconfiguration(&self, _: &ClusterOptions) -> Option<String> {
        None
    }

    fn conflict(&self, other: &Deployment) -> Option<&'static str> {
        let is_policy = other.kind().command == KIND.command;
        is_policy.then_some("each retry policy would repeat the retries of the other")
    }

    fn add_limits(&self, limits: &mut Limits, cx: &mut PartContext<'_>) {
        limits.retry = Some(cx.part);
    }

    fn start(self: Rc<Self>, _: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        Some(Box::new(Retrier { spec: *self, balance: 0, calls: BTreeMap::new(), last_token: 0 }))
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(RetryObserver::new(*self))
    }
}

/// A statement that is running, or pausing before a retry.
#[derive(Clone, Debug)]
struct PendingCall {
    call: Call,
    /// The number of times that it has been sent.
    attempts: u64,
}

/// The retry policy on one application node.
#[derive(Clone, Debug)]
struct Retrier {
    spec: RetrySpec,
    /// The available retries, in millionths.
    balance: u64,
    /// Keyed by the token of the statement and of its timer.
    calls: BTreeMap<u64, PendingCall>,
    last_token: u64,
}

fn is_autocommit_dml(call: &Call) -> bool {
    use Statement::{Delete, Insert, Query, Update};
    !call.in_block
        && matches!(call.sql.statement(), Some(Query(_) | Insert(_) | Update(_) | Delete(_)))
}

/// Whether the error is transient and proves that the statement had no effect.
fn is_retryable(result: &PartResult, cx: &PartContext<'_>) -> bool {
    result.as_ref().is_err_and(|error| match error.state {
        SqlState::ConfigurationLimitExceeded | SqlState::QueryCanceled => true,
        SqlState::StatementCompletionUnknown => cx.config.has_bug(PartBug::RetryUnknownOutcome),
        _ => false,
    })
}

impl Retrier {
    /// Sends a statement. Its first attempt earns a share of a retry.
    fn attempt(&mut self, token: u64, cx: &mut PartContext<'_>) {
        let Some(PendingCall { call, attempts }) = self.calls.get_mut(&token) else { return };
        *attempts += 1;
        if *attempts == 1 || cx.config.has_bug(PartBug::RetriesEarnBudget) {
            self.balance =
                (self.balance + self.spec.budget.unwrap_or(0)).min(MAX_SAVED_RETRIES * MILLION);
        }
        cx.trace(RetryEvent::Attempt(*attempts));
        cx.forward(call, call.sql.clone(), token);
    }

    /// Takes one retry from the budget. Returns false if the budget is spent.
    fn pay_for_retry(&mut self, cx: &mut PartContext<'_>) -> bool {
        if self.spec.budget.is_some() && self.balance < MILLION {
            cx.trace(RetryEvent::Denied);
            return false;
        }
        self.balance = self.balance.saturating_sub(MILLION);
        cx.trace(RetryEvent::Granted);
        true
    }
}

impl Part for Retrier {
    fn on_call(&mut self, call: Call, cx: &mut PartContext<'_>) -> Option<Call> {
        if !is_autocommit_dml(&call) {
            return Some(call);
        }
        self.last_token += 1;
        self.calls.insert(self.last_token, PendingCall { call, attempts: 0 });
        self.attempt(self.last_token, cx);
        None
    }

    fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        let Some(PendingCall { call, attempts }) = self.calls.remove(&token) else { return };
        if is_retryable(&result, cx) && attempts < self.spec.attempts && self.pay_for_retry(cx) {
            let earlier_retries = attempts as u32 - 1;
            let limit = Backoff::uncapped(self.spec.backoff).limit(earlier_retries);
            // This is full jitter, except that the pause stays strictly below the limit.
            let pause = Duration(cx.rng().below(limit.0));
            cx.set_timer(token, pause);
            self.calls.insert(token, PendingCall { call, attempts });
        } else {
            cx.respond(&call, result);
        }
    }

    fn on_timer(&mut self, token: u64, cx: &mut PartContext<'_>) {
        self.attempt(token, cx);
    }
}
