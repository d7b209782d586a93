//! Decides whether a concurrent schema change explains a difference from the reference.
//!
//! The reference replays a transaction under one catalog and with complete indexes, whereas the
//! cluster plans each statement with its latest catalog. For example, Ann inserts into `t`, Bob
//! adds a column to `t`, and Ann's next `select * from t` rightly has a column that the reference
//! lacks. Had Bob changed another table, or only built a plain index, her result would have to
//! match.
//!
//! These questions are asked only after a difference, so a matching result always counts.

use super::history::History;
use super::replay::Step;
use crate::system::event::StatementResult;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::table_version::IndexState;
use shardlab_sql::{SqlError, SqlState};

/// Whether `name` occurs in `text`, other than as a part of a longer word.
fn contains_name(text: &str, name: &str) -> bool {
    let (text, name) = (text.to_lowercase(), name.to_lowercase());
    let is_in_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    text.match_indices(&name).any(|(start, _)| {
        !text[..start].ends_with(is_in_word) && !text[start + name.len()..].starts_with(is_in_word)
    })
}

fn mentions(step: &Step, name: &str) -> bool {
    contains_name(&step.outcome.text, name)
        || step
            .prepared
            .as_ref()
            .is_some_and(|prepared| contains_name(&prepared.prepare.text, name))
}

/// Whether every statement has the same result under both definitions.
fn behaves_alike(old: &Table, new: &Table) -> bool {
    let unique_indexes = |table: &Table| -> Vec<_> {
        let unique = table.indexes.iter().filter(|index| index.unique);
        unique.map(|index| (index.name.clone(), index.id, index.state)).collect()
    };
    old.created_at == new.created_at
        && old.version.row_format() == new.version.row_format()
        && old.version.unvalidated == new.version.unvalidated
        && old.columns == new.columns
        && old.checks == new.checks
        && old.foreign_keys == new.foreign_keys
        && old.partitions == new.partitions
        && old.time_partitions == new.time_partitions
        && unique_indexes(old) == unique_indexes(new)
}

fn changed_names<'c, T>(
    old: &'c BTreeMap<String, T>,
    new: &'c BTreeMap<String, T>,
    is_same: impl Fn(&T, &T) -> bool,
) -> BTreeSet<&'c String> {
    let is_changed = |name: &&String| {
        old.get(*name).zip(new.get(*name)).is_none_or(|(old, new)| !is_same(old, new))
    };
    old.keys().chain(new.keys()).filter(is_changed).collect()
}

/// The names through which a statement may notice the difference between two catalogs.
fn affected_names<'c>(old: &'c Catalog, new: &'c Catalog) -> BTreeSet<&'c String> {
    let mut names = changed_names(&old.tables, &new.tables, |old, new| behaves_alike(old, new));
    // A write reaches other tables along foreign keys, in both directions.
    let mut known_count = 0;
    while core::mem::replace(&mut known_count, names.len()) < names.len() {
        for table in old.tables.values().chain(new.tables.values()) {
            for key in &table.foreign_keys {
                if names.contains(&table.name) || names.contains(&key.referenced_table) {
                    names.extend([&table.name, &key.referenced_table]);
                }
            }
            if names.contains(&table.name) {
                names.extend(table.partitions.partitions.keys());
            }
        }
    }
    names.extend(changed_names(&old.views, &new.views, PartialEq::eq));
    names.extend(changed_names(&old.types, &new.types, PartialEq::eq));
    names.extend(changed_names(&old.sequences, &new.sequences, PartialEq::eq));
    // A view may read any of these.
    if !names.is_empty() {
        names.extend(new.views.keys());
    }
    names
}

/// Whether `step` may use an object that had changed since the catalog `replayed`.
pub(super) fn uses_newer_definition(step: &Step, replayed: &Catalog, history: &History) -> bool {
    let version = step.outcome.trace.catalog_version;
    version > replayed.version
        && history.epoch_of(version).is_none_or(|planned| {
            affected_names(replayed, &planned.catalog).iter().any(|name| mentions(step, name))
        })
}

/// Whether the outcome of `step` depends on a unique index whose backfill is incomplete. Such an
/// index notices only some duplicates. `expected` is the reference's error, if it had one.
pub(super) fn meets_incomplete_index(
    step: &Step,
    expected: Option<&SqlError>,
    catalog: &Catalog,
) -> bool {
    let actual = match &step.outcome.result {
        StatementResult::Error(error) => Some(error),
        _ => None,
    };
    let is_violated = |index: &str| {
        let blames_index = |error: &SqlError| {
            error.state == SqlState::UniqueViolation && contains_name(&error.message, index)
        };
        expected.is_some_and(blames_index) || actual.is_some_and(blames_index)
    };
    catalog.tables.values().any(|table| {
        let mut incomplete = table
            .indexes
            .iter()
            .filter(|index| index.unique && index.state < IndexState::Validating);
        incomplete.any(|index| {
            is_violated(&index.name) || (mentions(step, "conflict") && mentions(step, &table.name))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_visible_changes_and_their_foreign_keys_excuse_a_difference() {
        let mut cluster = shardlab_testkit_sql::cluster(
            2,
            "create table a (id int primary key); create table b (id int references a);
             create table c (id int)",
        );
        let old = Catalog::clone(cluster.gateway().catalog());
        cluster.run("create index on c (id); alter table b add column n int").unwrap();
        assert_eq!(Vec::from_iter(affected_names(&old, cluster.gateway().catalog())), ["a", "b"]);
        assert!(contains_name("table B;", "b") && !contains_name("table c", "b"));
    }
}
