//! Remembers the queries of PREPARE, so that an EXECUTE counts as a call of its query.
//!
//! A prepared statement belongs to its session, so two sessions may use one name for different
//! queries. Usually, though, all connections of a pool prepare the same statements. The first query
//! of each name is therefore stored once, and a session gets an entry only if its query differs.
//! The first query also serves the sessions whose PREPARE came before the start of the log.

use alloc::collections::BTreeMap;
use alloc::string::String;

/// The limit on the names, and separately on the queries that differ from the first of their name.
const MAX_ENTRIES: usize = 2_048;

/// The prepared statements of all sessions in a log.
#[derive(Default)]
pub(super) struct PreparedStatements {
    first_by_name: BTreeMap<String, String>,
    differing: BTreeMap<SessionStatement, String>,
}

/// Identifies a prepared statement of one session.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SessionStatement {
    session: String,
    name: String,
}

impl PreparedStatements {
    /// Records a PREPARE, unless that would exceed a limit.
    pub(super) fn insert(&mut self, session: &str, name: &str, query: &str) {
        let Some(first) = self.first_by_name.get(name) else {
            if self.first_by_name.len() < MAX_ENTRIES {
                self.first_by_name.insert(name.into(), query.into());
            }
            return;
        };
        let key = SessionStatement { session: session.into(), name: name.into() };
        self.differing.remove(&key);
        if first.as_str() != query && self.differing.len() < MAX_ENTRIES {
            self.differing.insert(key, query.into());
        }
    }

    /// The query that `name` stands for in `session`.
    pub(super) fn get(&self, session: &str, name: &str) -> Option<&str> {
        let key = SessionStatement { session: session.into(), name: name.into() };
        self.differing.get(&key).or_else(|| self.first_by_name.get(name)).map(String::as_str)
    }
}
