//! Detects the loss of a standby's source, promotes the copy, and redirects statements to it.
//!
//! A standby keeps an asynchronous copy of a *source* table. A worker copies batches of changes,
//! and advances a *cursor* row by compare-and-set with each. A `Monitor` on the clients' node
//! periodically probes the source and reads that cursor. If neither answers, the fault may be
//! anywhere, and a promotion could not commit. If only the cursor answers for the time
//! `promote-after`, the monitor marks the cursor as promoted. The worker's compare-and-set fails
//! from then on, so no late batch can overwrite the application's writes to the copy.
//!
//! A promotion discards writes, so the monitor must not mistake a healthy source for a lost one. It
//! therefore probes through every gateway, and counts a table that a schema change holds as alive.
//!
//! The monitor announces the promotion, and each node's `Router` then replaces the source's name in
//! its statements. Only a transaction block that has already used the source stays there until it
//! ends. A node that has just restarted may have missed the promotion, so it fails the statements
//! that use the source until it learns the route.
//!
//! For example, after the shard of `orders` is lost, `select * from orders` fails until the
//! promotion, and then runs as `select * from orders_copy`. The copy is asynchronous, so it lacks
//! any commits beyond the cursor, even acknowledged ones.
//!
//! A promotion is final. It is stored in the cursor's row, so a restarted monitor learns it from
//! there.
//!
//! The parent module defines *backfill*, and the crate root defines `clients` and the other
//! application nodes.

use super::cursor::Cursor;
use super::health::{Health, HealthReport};
use super::mentions::{redirect, table_mentions};
use super::pipeline::Pipeline;
use super::standby::Standby;
use super::{FeedEvent, is_transient};
use crate::usage::Usage;
use crate::{Call, ClientId, Notice, Part, PartContext, PartResult, Payload};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_sql::shard::ShardingRule;
use shardlab_sql::{SqlError, SqlState};

/// The token of the monitor's only timer.
const PROBE_TIMER: u64 = 0;
const FIRST_PROBE_DELAY: Duration = Duration::millis(1);
/// The number of probes within `promote-after`, unless that would put them less than
/// `MIN_PROBE_INTERVAL` or more than a tick apart.
const PROBES_PER_TIMEOUT: u64 = 10;
const MIN_PROBE_INTERVAL: Duration = Duration::millis(10);
/// The replies that the cursor must give before a promotion. One is not enough, because after an
/// outage of the whole cluster, the cursor may merely be the first to answer.
const MIN_CURSOR_REPLIES: u32 = 3;

/// The monitor's statements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Request {
    Probe { gateway: u32 },
    ReadCursor,
    Promote,
}

impl Request {
    fn token(self) -> u64 {
        match self {
            Self::ReadCursor => 0,
            Self::Promote => 1,
            Self::Probe { gateway } => 2 + u64::from(gateway),
        }
    }

    fn from_token(token: u64) -> Self {
        match token {
            0 => Self::ReadCursor,
            1 => Self::Promote,
            _ => Self::Probe { gateway: (token - 2) as u32 },
        }
    }
}

/// The table that serves statements. The clients' node decides, and keeps telling the others.
/// `Standby` is the greater value, so that a delayed message cannot undo a promotion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Route {
    Source,
    Standby,
}

impl Payload for Route {
    fn kind(&self) -> &'static str {
        "standby-route"
    }

    fn describe(&self) -> String {
        if *self == Self::Source { "use the source table" } else { "use the standby" }.into()
    }
}

/// The trace event that announces that statements on the table `from` now run on its standby `to`.
/// The observers of other parts need it to find their rows.
#[derive(Debug)]
pub(crate) struct Redirected {
    pub(crate) from: Rc<str>,
    pub(crate) to: Rc<str>,
}

impl Payload for Redirected {
    fn kind(&self) -> &'static str {
        "redirected"
    }

    fn describe(&self) -> String {
        format!("redirects statements from {} to {}", self.from, self.to)
    }
}

/// Applies the current `Route` to the statements of one node.
#[derive(Clone, Debug)]
struct Router {
    spec: Rc<Standby>,
    /// `None` on a node that has just started, and may have missed the promotion.
    route: Option<Route>,
    /// Sessions whose transaction has used the source, and must not be split between the tables.
    sessions_on_source: BTreeSet<ClientId>,
}

impl Router {
    /// Passes a call on, with the copy's name in place of the source's after a promotion. Fails the
    /// call if the route is unknown, or if it would still reach the replaced source through a view
    /// or a partition.
    fn on_call(&mut self, mut call: Call, cx: &mut PartContext<'_>) -> Option<Call> {
        if !call.in_block {
            self.sessions_on_source.remove(&call.session);
        }
        let source = &self.spec.subscription.source;
        let mentions = table_mentions(&call.sql, source);
        let uses_source = !mentions.is_empty() || self.reaches_source(&call, cx);
        match self.route {
            _ if !uses_source || self.sessions_on_source.contains(&call.session) => {}
            None => {
                let message = "the node does not yet know whether the standby is promoted";
                cx.respond(&call, Err(SqlError::new(SqlState::SerializationFailure, message)));
                return None;
            }
            Some(Route::Source) => {
                if call.in_block {
                    self.sessions_on_source.insert(call.session.clone());
                }
            }
            Some(Route::Standby) => {
                let Some(sql) = redirect(&call.sql, &mentions, source, &self.spec.copy) else {
                    let message = "a WITH query would hide the promoted standby; rename the query";
                    cx.respond(&call, Err(SqlError::new(SqlState::FeatureNotSupported, message)));
                    return None;
                };
                call.sql = sql.into();
            }
        }
        if self.reaches_replaced_source(&call, cx) {
            let message = "a view or a partition cannot be redirected to the promoted standby";
            cx.respond(&call, Err(SqlError::new(SqlState::FeatureNotSupported, message)));
            return None;
        }
        Some(call)
    }

    /// Whether a redirected statement still uses the source under another name. It would read
    /// outdated rows there, or write rows that the copy never receives.
    fn reaches_replaced_source(&self, call: &Call, cx: &PartContext<'_>) -> bool {
        self.route == Some(Route::Standby)
            && !self.sessions_on_source.contains(&call.session)
            && self.reaches_source(call, cx)
    }

    /// Whether a statement reads or writes the source, even through a view or a partition.
    fn reaches_source(&self, call: &Call, cx: &PartContext<'_>) -> bool {
        let source = &self.spec.subscription.source;
        let usage = call.sql.statement().map(|statement| Usage::of(statement, source, cx.catalog));
        usage.is_some_and(|usage| usage.mentions > 0)
    }
}

/// A standby's state on every application node except `clients`. It redirects the node's statements
/// as the monitor announces. On a worker, it also has the pipeline that copies rows while on duty.
#[derive(Clone, Debug)]
pub(super) struct Follower {
    router: Router,
    pipeline: Option<Pipeline>,
}

impl Follower {
    pub(super) fn new(spec: Rc<Standby>, pipeline: Option<Pipeline>) -> Self {
        Self { router: Router { spec, route: None, sessions_on_source: BTreeSet::new() }, pipeline }
    }
}

impl Part for Follower {
    fn intercepted_table(&self) -> Option<&str> {
        Some(&self.router.spec.subscription.source)
    }

    fn on_call(&mut self, call: Call, cx: &mut PartContext<'_>) -> Option<Call> {
        self.router.on_call(call, cx)
    }

    fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        if let Some(pipeline) = &mut self.pipeline {
            pipeline.on_result(token, result, cx);
        }
    }

    fn on_message(&mut self, _: NodeId, message: &dyn Payload, _: &mut PartContext<'_>) {
        // An unknown route orders before `Source`, and that before `Standby`, so the route can only
        // advance, in whatever order the announcements arrive.
        self.router.route = self.router.route.max(message.get::<Route>().copied());
    }

    fn on_timer(&mut self, token: u64, cx: &mut PartContext<'_>) {
        if let Some(pipeline) = &mut self.pipeline {
            pipeline.on_timer(token, cx);
        }
    }
}

/// A period in which the cursor has answered, but the source has not.
#[derive(Clone, Copy, Debug)]
struct Suspicion {
    since: Time,
    cursor_replies: u32,
}

/// A standby's state on `clients`: the failure detector, which decides on the promotion and
/// announces the route to the other nodes.
#[derive(Clone, Debug)]
pub(super) struct Monitor {
    router: Router,
    /// The running statements. At most one of each kind runs at a time.
    outstanding: BTreeSet<Request>,
    /// When the source last answered a probe.
    source_seen_at: Time,
    /// Whether `source_seen_at` is only the time of a restart, with no probe answered since.
    has_forgotten_probe: bool,
    suspicion: Option<Suspicion>,
    /// Whether the latest read of the cursor showed that the backfill is complete.
    is_copy_ready: bool,
    /// Whether the monitor has decided to promote. The decision is final, because a promotion with
    /// an unknown outcome may have stopped the copier.
    is_promoting: bool,
    /// Whether `warn_if_unprotected` has raised its alert.
    has_warned: bool,
    latest_report: Option<HealthReport>,
}

impl Monitor {
    pub(super) fn start(spec: Rc<Standby>, cx: &mut PartContext<'_>) -> Self {
        cx.set_timer(PROBE_TIMER, FIRST_PROBE_DELAY);
        Self {
            router: Router {
                spec,
                route: Some(Route::Source),
                sessions_on_source: BTreeSet::new(),
            },
            outstanding: BTreeSet::new(),
            source_seen_at: cx.now(),
            has_forgotten_probe: false,
            suspicion: None,
            is_copy_ready: false,
            is_promoting: false,
            has_warned: false,
            latest_report: None,
        }
    }

    /// Runs a statement, unless it is still running.
    fn request(&mut self, request: Request, cx: &mut PartContext<'_>) {
        if self.outstanding.insert(request) {
            let cursor = self.router.spec.subscription.cursor_table(&cx.config.options);
            let sql = match request {
                Request::Probe { .. } => self.router.spec.probe.clone(),
                // The lock waits for a promotion from before a crash whose outcome is in doubt.
                Request::ReadCursor if self.router.route.is_none() => cursor.read() + " for update",
                Request::ReadCursor => cursor.read(),
                Request::Promote => cursor.promote(),
            };
            match request {
                // An overloaded shard sheds statements from the shared sessions like any client's.
                // A busy source would then pass for a lost one, and its latest writes be discarded.
                Request::Probe { gateway } => cx.probe(gateway, sql, request.token()),
                Request::ReadCursor | Request::Promote => cx.query(sql, request.token()),
            }
        }
    }

    /// Clears the suspicion unless the probe failed with a transient error. A permanent error, such
    /// as an unknown column, says nothing against the source's shards.
    fn on_probe(&mut self, result: &PartResult, cx: &mut PartContext<'_>) {
        match result {
            // Only a running shard can report that the table is held.
            Err(error) if error.state == SqlState::LockNotAvailable => {}
            Err(error) if is_transient(error) => return,
            // Before the backfill, the scenario may simply not have created the source yet.
            Err(error) if self.is_copy_ready => {
                cx.report_error(format!("the standby's probe is invalid: {error}"));
            }
            _ => {}
        }
        self.source_seen_at = cx.now();
        self.has_forgotten_probe = false;
        self.suspicion = None;
    }

    /// Handles a read of the cursor, and promotes the standby once the source has been suspected
    /// for long enough. A copy whose backfill is incomplete is never promoted.
    fn on_cursor(&mut self, result: PartResult, cx: &mut PartContext<'_>) {
        let is_answered = !result.as_ref().is_err_and(is_transient);
        let cursor = result.ok().and_then(|reply| Cursor::from_row(reply.rows.first()?));
        if cursor.is_some_and(|cursor| cursor.is_promoted) {
            return self.redirect(cx);
        }
        // Even a missing table or row is an answer, and shows that there has been no promotion.
        if is_answered {
            self.router.route = Some(Route::Source);
        }
        self.warn_if_unprotected(is_answered, cx);
        self.is_copy_ready = cursor.is_some_and(Cursor::is_backfilled);
        // An unreachable cursor ends the suspicion too, because the fault may then be anywhere.
        if !self.is_copy_ready {
            self.suspicion = None;
            return;
        }
        // Every reply of the cursor adds to the suspicion, and every answered probe clears it. It
        // can therefore grow only while the source is silent.
        let now = cx.now();
        let suspicion = self.suspicion.get_or_insert(Suspicion { since: now, cursor_replies: 0 });
        suspicion.cursor_replies += 1;
        if suspicion.cursor_replies >= MIN_CURSOR_REPLIES
            && now.since(suspicion.since) >= self.router.spec.promote_after
        {
            self.warn_if_stopped(cx);
            self.warn_if_column_is_missing(cx);
            self.is_promoting = true;
            self.request(Request::Promote, cx);
        }
    }

    /// Raises an alert if the promotion may lose more than the usual lag.
    fn warn_if_stopped(&self, cx: &mut PartContext<'_>) {
        let Standby { subscription, promote_after, .. } = &*self.router.spec;
        let stoppage = match &self.latest_report {
            Some(report) => {
                report.stoppage(self.source_seen_at, subscription.poll + *promote_after)
            }
            None => Some("it may have stopped copying, since no worker has reported".into()),
        };
        if let Some(stoppage) = stoppage {
            let name = &subscription.name;
            cx.report_error(format!("standby `{name}` is promoted although {stoppage}"));
        }
    }

    /// Raises an alert if statements that use a column of the source will fail on the copy.
    fn warn_if_column_is_missing(&self, cx: &mut PartContext<'_>) {
        let Standby { subscription, copy, .. } = &*self.router.spec;
        if let Some(source) = cx.catalog.table(&subscription.source)
            && let Some(copy) = cx.catalog.table(copy)
            && let Some(missing) =
                source.columns.iter().find(|column| copy.column_position(&column.name).is_none())
        {
            cx.report_error(format!(
                "standby `{}` is promoted although `{}` lacks the column `{}`",
                subscription.name, copy.name, missing.name
            ));
        }
    }

    /// Raises one alert if the standby is likely to fail together with its source, or has done so.
    fn warn_if_unprotected(&mut self, is_cursor_up: bool, cx: &mut PartContext<'_>) {
        let Standby { subscription, copy, promote_after, .. } = &*self.router.spec;
        let outage = cx.now().since(self.source_seen_at);
        let is_copy_scattered = cx.catalog.tables.get(copy).is_some_and(|table| {
            matches!(
                table.sharding.rule,
                ShardingRule::Split(_)
                    | ShardingRule::Hash
                    | ShardingRule::Vendor(..)
                    | ShardingRule::Ring(_)
            )
        });
        let problem = if is_copy_scattered {
            format!(
                "may fail with its source, because `{copy}` may be on any shard; \
                 place it by range or list, on a cluster that has not been resharded"
            )
        } else if !is_cursor_up && outage > *promote_after + cx.config.statement_timeout {
            "cannot take over, because its cursor is as unreachable as its source".into()
        } else {
            return;
        };
        if !self.has_warned {
            self.has_warned = true;
            cx.report_error(format!("standby `{}` {problem}", subscription.name));
        }
    }

    /// Sends all further statements to the standby, whose promotion has committed.
    fn redirect(&mut self, cx: &mut PartContext<'_>) {
        self.router.route = Some(Route::Standby);
        self.is_promoting = true;
        let Standby { subscription, copy, .. } = &*self.router.spec;
        cx.trace(Redirected { from: subscription.source[..].into(), to: copy[..].into() });
        self.announce(cx);
    }

    fn announce(&self, cx: &mut PartContext<'_>) {
        let Some(route) = self.router.route else { return };
        let config = cx.config;
        config.caches_and_workers().for_each(|node| cx.send(node, route));
    }
}

impl Part for Monitor {
    fn intercepted_table(&self) -> Option<&str> {
        Some(&self.router.spec.subscription.source)
    }

    fn on_notice(&mut self, notice: Notice, _: &mut PartContext<'_>) {
        // The standby may have been promoted before the crash, which the cursor will tell.
        if notice == Notice::Recovered {
            self.router.route = None;
            self.has_forgotten_probe = true;
        }
    }

    fn on_call(&mut self, call: Call, cx: &mut PartContext<'_>) -> Option<Call> {
        self.router.on_call(call, cx)
    }

    fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        let request = Request::from_token(token);
        self.outstanding.remove(&request);
        match request {
            Request::Promote if result.is_ok() => {
                self.redirect(cx);
                let outage =
                    (!self.has_forgotten_probe).then(|| cx.now().since(self.source_seen_at));
                cx.trace(FeedEvent::Promoted { outage });
            }
            // The decision is final, so late probes no longer matter. The timer repeats a failed
            // promotion.
            _ if self.is_promoting => {}
            Request::Probe { .. } => self.on_probe(&result, cx),
            Request::ReadCursor => self.on_cursor(result, cx),
            Request::Promote => {}
        }
    }

    fn on_message(&mut self, _: NodeId, message: &dyn Payload, cx: &mut PartContext<'_>) {
        if let Some(health) = message.get::<Health>().cloned() {
            self.latest_report = Some(HealthReport { health, received_at: cx.now() });
        }
    }

    fn on_timer(&mut self, _: u64, cx: &mut PartContext<'_>) {
        let interval = Duration(self.router.spec.promote_after.0 / PROBES_PER_TIMEOUT);
        cx.set_timer(PROBE_TIMER, interval.max(MIN_PROBE_INTERVAL).min(cx.config.tick));
        self.announce(cx);
        if !self.is_promoting {
            for gateway in 0..cx.config.gateways.len() as u32 {
                self.request(Request::Probe { gateway }, cx);
            }
            self.request(Request::ReadCursor, cx);
        } else if self.router.route == Some(Route::Source) {
            // The promotion has been decided, but is not known to have committed.
            self.request(Request::Promote, cx);
        }
    }
}
