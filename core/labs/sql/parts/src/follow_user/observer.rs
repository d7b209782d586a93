//! Checks `reachable-users`: a statement must not come back empty while its user's row exists.
//!
//! The `follow-user` part caches the region that holds each user's row, which is the user's *home*.
//! The row can move, so that cache can be wrong. The part handles a request such as `where id = 7`
//! in up to three steps:
//!
//! 1. It traces `Routed`, and runs the statement in the cached home alone.
//! 2. If that matches no row, it runs the statement again in all regions.
//! 3. If it finally has to tell the client that there is no row, it traces `NotFound`.
//!
//! The observer follows the committed rows (see `ownership`). A `NotFound` is a violation if the
//! user has had a row without interruption since before the request's `Routed`. A row that was
//! inserted or deleted during the request may rightly be missed, but one that only moved may not.
//! For example, suppose that user 7's row moves from `eu` to `us` at 1 s. A part that skips the
//! second step looks only in `eu` at 2 s, and wrongly reports that the user has no row.
//!
//! Two kinds of miss are not the part's fault. A transaction block may be unable to see a committed
//! row, so a miss in all regions is ignored there. An asynchronous index on the user column may not
//! have received the row yet, so a miss with such an index leaves the invariant untested.
//!
//! If nothing was missed, `coverage` decides whether the run has shown enough for a pass.
//!
//! The crate root defines *untested* and *asynchronous index*.

use super::FollowSpec;
use super::coverage::Coverage;
use super::ownership::RowOwnership;
use crate::keyed::has_async_index;
use crate::pruning::RecentMap;
use crate::session::ClientId;
use crate::shape::literal;
use crate::{Observation, Observer, Payload, SentMessage, Status, StatusLine, Tables, Verdict};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::{format, vec};
use shardlab_base::Time;
use shardlab_base::number::Number;
use shardlab_runtime::lab::EventMeta;
use shardlab_runtime::lab::hooks::Transmission;
use shardlab_sql::Value;
use shardlab_sql::parse::{find_identifier, scanner::starts_with_keyword};
use shardlab_sql::shard::{Change, RowWrite};
use shardlab_workload::{ADMIN_CLIENT, TrafficEvent};

/// The trace event of a statement that was sent to its user's cached home.
#[derive(Debug)]
pub(super) struct Routed {
    /// Identifies the request, and links it to a later `NotFound`.
    pub(super) request: u64,
    pub(super) user: Value,
    /// Whether the request came from a region other than the cached home.
    pub(super) is_abroad: bool,
    /// The name of the session, if that belongs to the workload.
    pub(super) session: Option<String>,
}

impl Payload for Routed {
    fn kind(&self) -> &'static str {
        "routed home"
    }

    fn describe(&self) -> String {
        format!(
            "looks for a row in {} region",
            if self.is_abroad { "another" } else { "its user's" }
        )
    }
}

/// The trace event that records that a client was told that its statement matched no row.
#[derive(Debug)]
pub(super) struct NotFound {
    pub(super) request: u64,
    pub(super) user: Value,
    /// Whether a committed row may rightly be invisible to the statement. That is so if it searched
    /// all regions inside a transaction block, which may have an older snapshot or may have deleted
    /// the row itself.
    pub(super) may_be_invisible: bool,
}

impl Payload for NotFound {
    fn kind(&self) -> &'static str {
        "user not found"
    }

    fn describe(&self) -> String {
        format!("finds no row for user {}", literal(&self.user))
    }
}

/// The counts behind the metric and the status.
#[derive(Clone, Copy, Debug, Default)]
struct Totals {
    requests: u64,
    requests_abroad: u64,
    /// The number of times that a row has changed shards.
    moves: u64,
}

/// Compares the empty results of a `follow-user` part with the committed rows.
#[derive(Clone, Debug)]
pub(super) struct HomeObserver {
    spec: Rc<FollowSpec>,
    ownership: RowOwnership,
    coverage: Coverage,
    totals: Totals,
    /// The start of each request, by `Routed::request`. The part cannot supply this time, because
    /// its node's clock may drift. The entries expire by age, since the part traces no
    /// event when a request succeeds.
    started_at: RecentMap<u64, Time>,
    /// Whether a request missed a row after its start had been pruned.
    has_late_miss: bool,
    /// Whether the user column has an asynchronous index.
    has_async_index: bool,
    /// Whether a statement missed a row that an asynchronous index may have lacked.
    has_doubtful_miss: bool,
    violation: Option<Verdict>,
}

impl HomeObserver {
    pub(super) fn new(spec: Rc<FollowSpec>) -> Self {
        Self {
            spec,
            ownership: RowOwnership::default(),
            coverage: Coverage::default(),
            totals: Totals::default(),
            started_at: RecentMap::default(),
            has_late_miss: false,
            has_async_index: false,
            has_doubtful_miss: false,
            violation: None,
        }
    }

    /// Follows a committed change to the table.
    fn on_change(&mut self, change: &Change, at: Time) {
        if let RowWrite::MoveTo(_) = change.after {
            // The row goes on existing. Its new shard reports its new values, either before or
            // after this change.
            self.totals.moves += 1;
        } else {
            self.ownership.on_change(change, at);
        }
    }

    fn on_routed(&mut self, meta: EventMeta, routed: &Routed) {
        let Routed { request, user, is_abroad, session } = routed;
        self.started_at.insert(*request, meta.at);
        let has_at_most_one_row =
            self.ownership.rows_owned_since(user).is_some_and(|rows| rows.len() <= 1);
        self.coverage.on_routed(session.as_deref(), has_at_most_one_row);
        self.totals.requests += 1;
        self.totals.requests_abroad += u64::from(*is_abroad);
    }

    /// Records a violation if the user has had a row since before the request began. If the user
    /// has several rows, one such row is enough.
    fn on_not_found(&mut self, meta: EventMeta, miss: &NotFound) {
        let owned_since = self.ownership.rows_owned_since(&miss.user).unwrap_or_default();
        let Some(start) = self.started_at.get(&miss.request).copied() else {
            self.has_late_miss |= !miss.may_be_invisible && !owned_since.is_empty();
            return;
        };
        let had_row = owned_since.iter().any(|since| *since < start);
        if miss.may_be_invisible || !had_row {
            return;
        }
        if self.has_async_index {
            self.has_doubtful_miss = true;
            return;
        }
        let text = format!("a statement missed the row of user {}", literal(&miss.user));
        self.violation.get_or_insert(Verdict::Violated(text, meta.seq));
    }
}

impl Observer for HomeObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Own(event) => {
                if let Some(routed) = event.get::<Routed>() {
                    self.on_routed(meta, routed);
                } else if let Some(miss) = event.get::<NotFound>() {
                    self.on_not_found(meta, miss);
                }
            }
            Observation::Workload(TrafficEvent::Ended { client, .. }) => {
                self.coverage.on_request_ended(&ClientId::workload_name(*client));
            }
            Observation::Committed { changes, .. } => {
                let table = Rc::clone(&self.spec.table);
                for change in changes.iter().filter(|change| change.table == table) {
                    self.on_change(change, meta.at);
                }
            }
            _ => {}
        }
    }

    /// Passes to `coverage` the answers to the workload's statements that name the table. It leaves
    /// out `ADMIN_CLIENT`, whose set-up and audits are not requests of users, and INSERTs, which
    /// look for no row.
    fn on_sent(&mut self, message: &SentMessage<'_>, _: Transmission) {
        if let SentMessage::Result { client, text, reply: Some(reply), .. } = *message
            && ClientId::is_workload(client)
            && client != ClientId::workload_name(ADMIN_CLIENT)
            && !starts_with_keyword(text, &["insert"])
            && !find_identifier(text, &self.spec.table).is_empty()
        {
            self.coverage.on_answer(&self.spec, client, &Rc::clone(text).into(), reply);
        }
    }

    fn reload_rows(&mut self, tables: Tables<'_>) {
        let FollowSpec { table, user_column, .. } = &*self.spec;
        let definition = tables.catalog().tables.get(&**table);
        self.has_async_index =
            definition.is_some_and(|definition| has_async_index(definition, user_column));
        self.ownership.reload(table, user_column, tables);
    }

    fn prune(&mut self, _: Tables<'_>) {
        self.started_at.prune(|_, _| false);
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        (keyword == "rehomed-rows").then(|| Number::count(self.totals.moves))
    }

    fn verdict(&self, keyword: &str, _: Tables<'_>) -> Option<Verdict> {
        (keyword == "reachable-users").then(|| match &self.violation {
            Some(violation) => violation.clone(),
            None if self.has_doubtful_miss => Verdict::Untested(
                "a statement missed a row that an asynchronous index may have lacked",
            ),
            None if self.has_late_miss => {
                Verdict::Untested("a very slow statement missed a row that may have been new")
            }
            None => self.coverage.verdict(),
        })
    }

    fn status(&self, _: Time) -> Status {
        let count = |count| Number::count(count).format();
        vec![
            StatusLine::new("Requests", count(self.totals.requests)),
            StatusLine::new("Sent abroad", count(self.totals.requests_abroad)),
            StatusLine::new("Rows moved", count(self.totals.moves)),
        ]
    }
}
