//! Checks `reachable-users`: a statement must not come back empty while its user's row exists.
//!
//! The observer knows since when each row has belonged to its user. A move keeps the row's ID and
//! does not interrupt that time. A statement that finds nothing violates the invariant if the row
//! existed from its start to its end. The statements that did find their row are the evidence for a
//! pass, provided that one of them had to search beyond the cached home.
//!
//! A statement is left unchecked if the observer cannot see its rows, as in a view, or if its user
//! has several rows. A statement that finds one of those at home may still miss the others. A
//! statement that the part does not route, such as one with a second condition, is unchecked too.
//!
//! An asynchronous index on the user column may lack a recent row, however well the part routes. A
//! miss then leaves the invariant untested.
//!
//! The parent module explains a user's *home*. The crate root defines *untested*, *row ID* and
//! *asynchronous index*.

use super::{FollowSpec, matched_no_row};
use crate::keyed::{compared_value, has_async_index};
use crate::session::ClientId;
use crate::shape::literal;
use crate::{
    Observation, Observer, Payload, SentMessage, Sql, Status, StatusLine, StoredRow, Tables,
    Verdict,
};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::Time;
use shardlab_base::layered_map::LayeredMap;
use shardlab_base::number::{Number, pluralize};
use shardlab_runtime::lab::EventMeta;
use shardlab_runtime::lab::hooks::Transmission;
use shardlab_sql::parse::{find_identifier, scanner::starts_with_keyword};
use shardlab_sql::shard::{Change, RowWrite};
use shardlab_sql::value::{Row, Type};
use shardlab_sql::{Reply, Value};
use shardlab_workload::ADMIN_CLIENT;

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

/// A routed statement that has yet to find its row.
#[derive(Clone, Copy, Debug)]
struct Search {
    /// Whether its user was known to have at most one row, so that a result can be judged.
    is_checkable: bool,
}

/// Follows which user each committed row belongs to, and judges empty results by that.
#[derive(Clone, Debug)]
pub(super) struct HomeObserver {
    spec: Rc<FollowSpec>,
    /// The position of the user column in the table's rows.
    user_position: Option<usize>,
    user_type: Option<Type>,
    /// Whether the user column has an asynchronous index.
    has_async_index: bool,
    /// The time since which each row has belonged to its user, keyed by user and row ID. The row ID
    /// is needed because two rows have the same user while a commit that swaps them is reported.
    exists_since: Rc<BTreeMap<(Value, i64), Time>>,
    /// The user of each row, by row ID.
    users: Rc<BTreeMap<i64, Value>>,
    /// The start of each request in true time, because the clock of `clients` may drift.
    started_at: LayeredMap<Time>,
    requests: u64,
    requests_abroad: u64,
    /// The sessions whose routed statement has yet to find its row.
    searching: BTreeMap<String, Search>,
    /// The number of checked statements that found their row.
    found: u64,
    /// Whether a checked statement found its row after it had missed it at the cached home.
    has_found_elsewhere: bool,
    /// The number of answered statements on the table that the part did not route.
    unrouted: u64,
    /// The number of routed statements whose user has several rows, or rows that are unknown.
    unchecked: u64,
    /// The number of times that a row has changed shards.
    moves: u64,
    /// Whether a statement missed a row that an asynchronous index may have lacked.
    has_doubtful_miss: bool,
    violation: Option<Verdict>,
}

impl HomeObserver {
    pub(super) fn new(spec: Rc<FollowSpec>) -> Self {
        Self {
            spec,
            user_position: None,
            user_type: None,
            has_async_index: false,
            exists_since: Rc::default(),
            users: Rc::default(),
            started_at: LayeredMap::default(),
            requests: 0,
            requests_abroad: 0,
            searching: BTreeMap::new(),
            found: 0,
            has_found_elsewhere: false,
            unrouted: 0,
            unchecked: 0,
            moves: 0,
            has_doubtful_miss: false,
            violation: None,
        }
    }

    fn user_of<'r>(&self, row: &'r Row) -> Option<&'r Value> {
        row.get(self.user_position?)
    }

    /// Follows a committed change to the table. A row's time starts anew only if its user changes.
    fn on_change(&mut self, change: &Change, at: Time) {
        // The row's new shard reports its new values, either before or after this change.
        if let RowWrite::MoveTo(_) = change.after {
            self.moves += 1;
            return;
        }
        let new = change.after.row().and_then(|row| self.user_of(row));
        if self.users.get(&change.row_id) == new {
            return;
        }
        let exists_since = Rc::make_mut(&mut self.exists_since);
        let users = Rc::make_mut(&mut self.users);
        if let Some(old) = users.remove(&change.row_id) {
            exists_since.remove(&(old, change.row_id));
        }
        if let Some(new) = new {
            users.insert(change.row_id, new.clone());
            exists_since.insert((new.clone(), change.row_id), at);
        }
    }

    /// The time since which each row of the user has existed, or `None` if the rows are unknown.
    /// A quoted literal takes the type of the column, so `'1'` is the user 1.
    fn existing_since(&self, user: &Value) -> Option<Vec<Time>> {
        let user_type = self.user_type?;
        let typed = match user {
            Value::Text(text) => compared_value(text, user_type)?,
            _ => user.clone(),
        };
        let rows = self.exists_since.range((typed.clone(), i64::MIN)..=(typed, i64::MAX));
        Some(rows.map(|(_, since)| *since).collect())
    }

    fn on_routed(&mut self, meta: EventMeta, routed: &Routed) {
        let Routed { request, user, is_abroad, session } = routed;
        self.started_at.insert(*request, meta.at);
        let is_checkable = self.existing_since(user).is_some_and(|rows| rows.len() <= 1);
        if let Some(session) = session {
            self.searching.insert(session.clone(), Search { is_checkable });
        }
        self.unchecked += u64::from(!is_checkable);
        self.requests += 1;
        self.requests_abroad += u64::from(*is_abroad);
    }

    /// Counts the answer to a request's statement that looks for rows of the table.
    fn on_answer(&mut self, session: &str, sql: &Sql, reply: &Reply) {
        // A session stays in `searching` after a failed statement, and its next one may be about
        // something else. The text of the answered statement is therefore checked too.
        if !self.searching.contains_key(session) || !self.spec.names_user(sql) {
            self.unrouted += 1;
            return;
        }
        // Only the second attempt lacks the condition on the home.
        let has_searched_everywhere = self.spec.recognize(sql).is_some();
        if matched_no_row(reply) {
            if has_searched_everywhere {
                self.searching.remove(session);
            }
        } else if let Some(search) = self.searching.remove(session)
            && search.is_checkable
        {
            self.found += 1;
            self.has_found_elsewhere |= has_searched_everywhere;
        }
    }

    /// Records a violation if the user has had a row since before the request began.
    fn on_not_found(&mut self, meta: EventMeta, miss: &NotFound) {
        let Some(start) = self.started_at.get(&miss.request).copied() else { return };
        let rows = self.existing_since(&miss.user).unwrap_or_default();
        let had_row = rows.iter().any(|since| *since < start);
        if miss.may_be_invisible || !had_row {
            return;
        }
        if self.has_async_index {
            self.has_doubtful_miss = true;
            return;
        }
        let text = format!("a statement missed the row of user {}", literal(&miss.user));
        self.violation.get_or_insert(Verdict::Violated(text, Some(meta.seq)));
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
            Observation::Committed { changes, .. } => {
                let table = Rc::clone(&self.spec.table);
                for change in changes.iter().filter(|change| change.table == table) {
                    self.on_change(change, meta.at);
                }
            }
            _ => {}
        }
    }

    /// Watches the answers to the workload's statements that name the table. The set-up and the
    /// audits are not requests of users, and an INSERT looks for no row.
    fn on_sent(&mut self, message: &SentMessage<'_>, _: Transmission) {
        if let SentMessage::Result { client, text, reply: Some(reply), .. } = *message
            && ClientId::is_workload(client)
            && client != ClientId::workload_name(ADMIN_CLIENT)
            && !starts_with_keyword(text, &["insert"])
            && !find_identifier(text, &self.spec.table).is_empty()
        {
            self.on_answer(client, &Rc::clone(text).into(), reply);
        }
    }

    fn reload_rows(&mut self, tables: Tables<'_>) {
        let table = tables.catalog().tables.get(&*self.spec.table);
        self.user_position = table.and_then(|table| table.column_position(&self.spec.user_column));
        self.user_type = table
            .zip(self.user_position)
            .map(|(table, position)| table.columns[position].data_type);
        self.has_async_index =
            table.is_some_and(|table| has_async_index(table, &self.spec.user_column));
        let (mut users, mut exists_since) = (BTreeMap::new(), BTreeMap::new());
        for StoredRow { row, .. } in tables.rows(&self.spec.table) {
            if let (Some(user), Some(Value::Integer(row_id))) = (self.user_of(row), row.last()) {
                let key = (user.clone(), *row_id);
                let since = self.exists_since.get(&key).copied().unwrap_or(tables.now());
                exists_since.insert(key, since);
                users.insert(*row_id, user.clone());
            }
        }
        self.users = Rc::new(users);
        self.exists_since = Rc::new(exists_since);
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        (keyword == "rehomed-rows").then(|| Number::count(self.moves))
    }

    fn verdict(&self, keyword: &str, _: Tables<'_>) -> Option<Verdict> {
        (keyword == "reachable-users").then(|| match &self.violation {
            Some(violation) => violation.clone(),
            None if self.has_doubtful_miss => Verdict::Untested(
                "a statement missed a row that an asynchronous index may have lacked",
            ),
            None if self.found == 0 && self.unchecked > 0 => {
                Verdict::Untested("no answered statement concerned a user with one row in a table")
            }
            None if self.found == 0 => {
                Verdict::Untested("no statement of `users` about an existing user was answered")
            }
            None if !self.has_found_elsewhere => {
                Verdict::Untested("no statement had to find its row away from the cached home")
            }
            None => {
                let text = format!("no row was missed in {}", pluralize(self.found, "statement"));
                Verdict::holds_except(text, self.unchecked + self.unrouted, "statement")
            }
        })
    }

    fn status(&self, _: Time) -> Status {
        let count = |count| Number::count(count).format();
        vec![
            StatusLine::new("Requests", count(self.requests)),
            StatusLine::new("Sent abroad", count(self.requests_abroad)),
            StatusLine::new("Rows moved", count(self.moves)),
        ]
    }
}
