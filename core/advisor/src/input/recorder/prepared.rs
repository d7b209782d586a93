//! Remembers the queries of PREPARE, so that an EXECUTE counts as a call of its query.
//!
//! A prepared statement belongs to its session, so two sessions may use one name for different
//! queries. Usually, though, all connections of a pool prepare the same statements. The first query
//! of each name is therefore stored once, and a session gets an entry only if its query differs.
//! The first query also serves the sessions whose PREPARE came before the start of the log.
//!
//! For example, if 99 sessions prepare `q` as one query and a later session prepares it as another,
//! two queries are stored instead of 100.

use crate::input::scanner::scan;
use alloc::collections::BTreeMap;
use alloc::string::String;

/// The limit on the names, and separately on the queries that differ from the first of their name.
const MAX_ENTRIES: usize = 2_048;

/// The prepared statements of all sessions in a log.
#[derive(Default)]
pub(super) struct PreparedStatements {
    /// A query becomes `None` once a differing one could not be stored, because it would then be
    /// wrong for that session.
    first_by_name: BTreeMap<String, Option<String>>,
    differing: BTreeMap<SessionStatement, String>,
}

/// Identifies a prepared statement of one session.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SessionStatement {
    session: String,
    name: String,
}

impl SessionStatement {
    /// Folds the name as SQL does, so that `EXECUTE find` matches `PREPARE Find`.
    fn new(session: &str, name: &str) -> Self {
        let folded = scan(name).next().and_then(|token| token.name());
        Self { session: session.into(), name: folded.unwrap_or_else(|| name.into()) }
    }
}

impl PreparedStatements {
    /// Records a PREPARE, unless that would exceed a limit.
    pub(super) fn insert(&mut self, session: &str, name: &str, query: &str) {
        let key = SessionStatement::new(session, name);
        let Some(first) = self.first_by_name.get_mut(&key.name) else {
            if self.first_by_name.len() < MAX_ENTRIES {
                self.first_by_name.insert(key.name, Some(query.into()));
            }
            return;
        };
        self.differing.remove(&key);
        if first.as_deref() == Some(query) {
            return;
        }
        if self.differing.len() < MAX_ENTRIES {
            self.differing.insert(key, query.into());
        } else {
            *first = None;
        }
    }

    /// The query that `name` stands for in `session`.
    pub(super) fn get(&self, session: &str, name: &str) -> Option<&str> {
        let key = SessionStatement::new(session, name);
        self.differing
            .get(&key)
            .or_else(|| self.first_by_name.get(&key.name)?.as_ref())
            .map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_folded_and_a_full_table_gives_no_wrong_query() {
        let mut prepared = PreparedStatements::default();
        prepared.insert("first", "Find", "select a");
        assert_eq!(prepared.get("first", "find"), Some("select a"));
        for session in 0..MAX_ENTRIES {
            prepared.insert(&alloc::format!("{session}"), "find", "select b");
        }
        prepared.insert("last", "find", "select b");
        assert_eq!(prepared.get("last", "find"), None);
    }
}
