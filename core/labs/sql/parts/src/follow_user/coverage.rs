//! Decides whether a run without a violation has really tested `reachable-users`.
//!
//! The `follow-user` part makes up to two attempts at a request. The first looks only in the region
//! that the part believes to hold the user's row, the cached *home*. If that matches no row, the
//! second looks in all regions. As long as every cached home is right, a part that never made the
//! second attempt would pass too. A pass therefore needs a request that found its row in the second
//! attempt, and the invariant is *untested* without one.
//!
//! This module follows each request, as a *search*, through the gateways' answers. For example, an
//! empty answer to `where region = 'eu' and id = 7` keeps the search open. A row in the following
//! answer to `where id = 7` ends it, and is the evidence that a pass needs.
//!
//! Finding a row is evidence only if the request is *checkable*, which means that its user is known
//! to have at most one row. A user with rows in both `eu` and `us` would get only the first of them
//! from an attempt in `eu`, and no second attempt would follow. The verdict reports such requests
//! as unchecked, together with the statements that the part did not route.

use super::{FollowSpec, matched_no_row};
use crate::{Sql, Verdict};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use shardlab_base::number::pluralize;
use shardlab_sql::Reply;

/// A routed request that has yet to find its row.
#[derive(Clone, Copy, Debug)]
struct Search {
    /// Whether its user was known to have at most one row, so that finding a row means finding all.
    is_checkable: bool,
}

/// The two statements that the part may run for one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    /// The first, which has the cached home as an additional condition.
    AtHome,
    /// The second, which is the request as it was written.
    Everywhere,
}

impl Attempt {
    /// Tells the attempts apart by their text. `None` if the statement has the form of neither.
    /// The text shows what the database really ran, whatever the router meant to send.
    fn of(sql: &Sql, spec: &FollowSpec) -> Option<Self> {
        if !spec.names_user(sql) {
            return None;
        }
        // `recognize` accepts a statement only if the user is its sole condition.
        let names_only_user = spec.recognize(sql).is_some();
        Some(if names_only_user { Self::Everywhere } else { Self::AtHome })
    }
}

/// The evidence that a run has tested the routing.
#[derive(Clone, Debug, Default)]
pub(super) struct Coverage {
    /// The open search of each workload session. A session runs one request at a time.
    searches: BTreeMap<String, Search>,
    /// The number of checkable requests that found their row.
    found: u64,
    /// Whether a checkable request found its row after it had missed it at the cached home.
    has_found_elsewhere: bool,
    /// The number of answered statements on the table that the part did not route.
    unrouted: u64,
    /// The number of routed requests whose user had several rows, or unknown ones. They are counted
    /// when they begin, so the number includes any that were never answered.
    uncheckable: u64,
}

impl Coverage {
    /// Opens a search for a request that the part has routed. `session` is `None` if the request is
    /// not the workload's, and its answers are then not followed.
    pub(super) fn on_routed(&mut self, session: Option<&str>, is_checkable: bool) {
        if let Some(session) = session {
            self.searches.insert(session.into(), Search { is_checkable });
        }
        self.uncheckable += u64::from(!is_checkable);
    }

    /// Closes a search that an error has left open, lest a later statement pass for its attempt.
    pub(super) fn on_request_ended(&mut self, session: &str) {
        self.searches.remove(session);
    }

    /// Advances the search of `session`, which has received `reply` as the result of `sql`.
    pub(super) fn on_answer(&mut self, spec: &FollowSpec, session: &str, sql: &Sql, reply: &Reply) {
        // An answer belongs to the search only if its statement looks like an attempt.
        let search = self.searches.get(session).copied();
        let (Some(search), Some(attempt)) = (search, Attempt::of(sql, spec)) else {
            self.unrouted += 1;
            return;
        };
        match attempt {
            // The cached home may be wrong. The search stays open for the second attempt.
            Attempt::AtHome if matched_no_row(reply) => {}
            // No region had the row. The observer checks that miss, and it is no evidence here.
            Attempt::Everywhere if matched_no_row(reply) => {
                self.searches.remove(session);
            }
            // The attempt has found a row.
            Attempt::AtHome | Attempt::Everywhere => {
                self.searches.remove(session);
                if search.is_checkable {
                    self.found += 1;
                    self.has_found_elsewhere |= attempt == Attempt::Everywhere;
                }
            }
        }
    }

    /// The verdict on a run in which no request missed its row.
    pub(super) fn verdict(&self) -> Verdict {
        if self.found == 0 && self.uncheckable > 0 {
            Verdict::Untested("no answered statement concerned a user with one row in a table")
        } else if self.found == 0 {
            // `users` is the part that gives statements a region, without which none is routed.
            Verdict::Untested("no statement of `users` about an existing user was answered")
        } else if !self.has_found_elsewhere {
            Verdict::Untested("no statement had to find its row away from the cached home")
        } else {
            let text = format!("no row was missed in {}", pluralize(self.found, "statement"));
            Verdict::holds_except(text, self.uncheckable + self.unrouted, "statement")
        }
    }
}
