//! Checks each "no such user" against the committed rows.

use super::FollowSpec;
use crate::SqlEvent;
use crate::invariants::Tables;
use crate::parts::shape::literal;
use crate::parts::{Observation, Observer, Payload, Verdict};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::Value;
use shardlab_sql::shard::{Change, RowWrite};
use shardlab_workload::{Outcome, TrafficEvent};

#[derive(Debug)]
pub(super) struct Routed {
    pub(super) user: Value,
    pub(super) is_abroad: bool,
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

/// The client was told that its statement matched no row.
#[derive(Debug)]
pub(super) struct NotFound {
    pub(super) user: Value,
    pub(super) latency: Duration,
}

impl Payload for NotFound {
    fn kind(&self) -> &'static str {
        "user not found"
    }

    fn describe(&self) -> String {
        format!("finds no row for user {}", literal(&self.user))
    }
}

#[derive(Clone, Debug)]
pub(super) struct HomeObserver {
    spec: Rc<FollowSpec>,
    user_position: Option<usize>,
    exists_since: Rc<BTreeMap<Value, Time>>,
    requests: u64,
    requests_abroad: u64,
    /// The requests that named a user whose row existed.
    checked: u64,
    /// The workload has received a result since the first of them.
    has_answer: bool,
    moves: u64,
    violation: Option<Verdict>,
}

impl HomeObserver {
    pub(super) fn new(spec: Rc<FollowSpec>) -> Self {
        let (user_position, exists_since, requests, requests_abroad, moves, violation) =
            Default::default();
        Self {
            spec,
            user_position,
            exists_since,
            requests,
            requests_abroad,
            checked: 0,
            has_answer: false,
            moves,
            violation,
        }
    }

    fn on_change(&mut self, change: &Change, at: Time) {
        if let RowWrite::MoveTo(_) = change.after {
            self.moves += 1;
            return;
        }
        let [old, new] =
            [change.before.as_ref(), change.after.row()].map(|row| row?.get(self.user_position?));
        if let Some(old) = old.filter(|_| old != new) {
            Rc::make_mut(&mut self.exists_since).remove(old);
        }
        if let Some(new) = new.filter(|it| !self.exists_since.contains_key(*it)) {
            Rc::make_mut(&mut self.exists_since).insert(new.clone(), at);
        }
    }

    fn on_event(&mut self, meta: EventMeta, event: &dyn Payload) {
        if let Some(Routed { user, is_abroad }) = event.get() {
            self.checked += u64::from(self.exists_since.contains_key(user));
            self.requests += 1;
            self.requests_abroad += u64::from(*is_abroad);
        } else if let Some(NotFound { user, latency }) = event.get()
            && self.exists_since.get(user).is_some_and(|since| *since + *latency < meta.at)
        {
            let text = format!("a statement missed the row of user {}", literal(user));
            self.violation.get_or_insert(Verdict::Violated(text, Some(meta.seq)));
        }
    }
}

impl Observer for HomeObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Own(event) => self.on_event(meta, event),
            Observation::Catalog(catalog) => {
                let table = catalog.tables.get(&*self.spec.table);
                self.user_position =
                    table.and_then(|it| it.column_position(&self.spec.user_column));
            }
            Observation::Other(SqlEvent::Workload(TrafficEvent::Ended {
                outcome: Outcome::Committed,
                ..
            })) => self.has_answer |= self.checked > 0,
            Observation::Committed { changes, .. } => {
                let table = Rc::clone(&self.spec.table);
                changes
                    .iter()
                    .filter(|it| it.table == table)
                    .for_each(|it| self.on_change(it, meta.at));
            }
            _ => {}
        }
    }

    fn reload_rows(&mut self, tables: Tables<'_>) {
        let users =
            tables.rows(&self.spec.table).filter_map(|(_, row)| row.get(self.user_position?));
        let since = |user: &Value| self.exists_since.get(user).copied().unwrap_or(tables.now());
        self.exists_since = Rc::new(users.map(|user| (user.clone(), since(user))).collect());
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        (keyword == "rehomed-rows").then(|| Number::count(self.moves))
    }

    fn verdict(&self, keyword: &str, _: Tables<'_>) -> Option<Verdict> {
        (keyword == "reachable-users").then(|| match &self.violation {
            Some(violation) => violation.clone(),
            None if !self.has_answer => {
                Verdict::Untested("no statement of `users` about an existing user was answered")
            }
            None => Verdict::Holds(format!(
                "no row was missed in {}",
                pluralize(self.checked, "statement")
            )),
        })
    }

    fn status(&self, _: Time) -> Vec<(&'static str, String)> {
        let count = |count| Number::count(count).format();
        vec![
            ("Requests", count(self.requests)),
            ("Sent abroad", count(self.requests_abroad)),
            ("Rows moved", count(self.moves)),
        ]
    }
}
