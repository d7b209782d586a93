//! Compares the final state of the shards with the committed history.
//!
//! A shard can report every commit correctly and still lose the rows later, for example with its
//! disk or in a migration. If no client happens to read those rows again, no result reveals the
//! loss. The checkers therefore keep the history, which they build from the commits. At the end of
//! the run, this module compares every stored row with the history. It also checks the history's
//! unique and foreign keys. A long run is also audited periodically (see `pruning`).
//!
//! For example, if s1 commits an INSERT and its disk then loses the end of the log, the history has
//! a row that s1 lacks. That violates `atomic-commits`, even if the scenario never queries the
//! table.
//!
//! This *audit* is unrelated to the queries of the same name with which a workload checks its
//! tables.
//!
//! The parent module defines *history*.

use super::Check;
use super::commits::CommitChecker;
use super::compare::format_row;
use super::final_state::{FinalState, ShardCopies};
use super::history::History;
use super::logs::ShardCommit;
use super::versions::TableVersions;
use alloc::borrow::Cow;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_sql::catalog::Table;
use shardlab_sql::metadata::Metadata;
use shardlab_sql::parse::statement::IndexScope;
use shardlab_sql::shard::{ShardStore, TablePartition};
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;

/// The most rows that a periodic audit reads for one table, on average. Larger tables are audited
/// less often, so that the cost per simulated second does not grow with the data.
const ROWS_PER_ROUND: usize = 10_000;

/// The occasion of an audit. Only the final one checks unique keys, which pruning does until then.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Occasion {
    /// Covers the tables whose turn it is.
    Periodic {
        round: usize,
    },
    /// Follows a failed periodic audit, and covers all tables.
    Confirmation,
    Final,
}

/// The number of rounds between two audits of a table. As a power of two, it cannot keep
/// postponing the turn of a table that grows.
pub(super) fn audit_period(versions: &TableVersions, copies: &ShardCopies) -> usize {
    let stored_rows = |table: &str| -> usize {
        let partitions = copies.values().filter_map(|stores| stores.first()?.partition(table));
        partitions.map(TablePartition::len).sum()
    };
    let keys = versions.table.foreign_keys.iter();
    let parent_rows: usize = keys.map(|key| stored_rows(&key.referenced_table)).sum();
    (stored_rows(&versions.table.name) + parent_rows).div_ceil(ROWS_PER_ROUND).next_power_of_two()
}

/// The findings about the final state, other than the violations of `atomic-commits`.
#[derive(Clone, Debug, Default)]
pub(super) struct Audit {
    pub(super) shard_count: usize,
    pub(super) compared_shards: usize,
    /// The shards that no up-to-date replica was serving.
    pub(super) unavailable_shards: usize,
    pub(super) has_metadata: bool,
    /// The highest `audit_period` of any table, if the audit is periodic.
    pub(super) longest_period: usize,
    /// The tables whose stored rows differ from the committed ones, or did so earlier.
    pub(super) damaged_tables: BTreeSet<String>,
}

impl Audit {
    /// The findings that need no comparison of rows.
    pub(super) fn of_availability(
        state: &FinalState,
        history: &History,
        initial_shards: usize,
    ) -> Self {
        let running = state.running_shards();
        let shard_count = match history.current.catalog.layout.shard_count() {
            0 => initial_shards,
            count => count,
        };
        Self {
            shard_count,
            unavailable_shards: (0..shard_count)
                .filter(|shard| !running.contains_key(shard))
                .count(),
            has_metadata: state.metadata().is_some(),
            ..Self::default()
        }
    }

    /// Marks the tables of the `missing` commits as damaged. A loss that the rows or the logs have
    /// already revealed is not reported again.
    pub(super) fn check_missing_commits(
        &mut self,
        missing: &[ShardCommit],
        commits: &CommitChecker,
    ) -> Check {
        let mut check = Ok(());
        for &ShardCommit { txn, shard } in missing {
            for table in commits.changed_tables(txn, shard) {
                let is_new = self.damaged_tables.insert(table);
                if is_new && check.is_ok() {
                    check = Err(format!("s{shard} lost transaction {txn} after committing it"));
                }
            }
        }
        check
    }
}

/// Audits the final state. `CommitChecker::settle` must already have completed the commits in
/// flight on `copies`. A loss of data is attributed to the trace event `disk_fault_seq`. The
/// cluster has `initial_shards` until its first catalog is committed.
pub(super) fn run(
    state: &FinalState,
    copies: &ShardCopies,
    commits: &mut CommitChecker,
    disk_fault_seq: Option<u32>,
    initial_shards: usize,
    occasion: Occasion,
) -> Audit {
    let CommitChecker { history, violations, damaged_tables, .. } = commits;
    let mut audit = Audit::of_availability(state, history, initial_shards);
    audit.compared_shards = copies.range(..audit.shard_count).count();
    audit.damaged_tables.clone_from(damaged_tables);
    violations.record(disk_fault_seq, check_catalog(history, state.metadata()));
    for (position, (name, versions)) in history.current.tables.iter().enumerate() {
        if let Occasion::Periodic { round } = occasion {
            let period = audit_period(versions, copies);
            audit.longest_period = audit.longest_period.max(period);
            let is_shard_missing = audit.compared_shards < audit.shard_count;
            // The position spreads the large tables over the rounds.
            if !(round + position).is_multiple_of(period) && !is_shard_missing {
                continue;
            }
        }
        let stored = check_survival(versions, copies).and_then(|()| check_table(versions, copies));
        if stored.is_err() {
            audit.damaged_tables.insert(name.clone());
        }
        violations.record(disk_fault_seq, stored);
        if occasion == Occasion::Final {
            violations.record(None, versions.check_unique(Timestamp::MAX));
        }
        violations.record(None, history.check_foreign_keys(versions));
    }
    audit
}

fn check_catalog(history: &History, metadata: Option<&Metadata>) -> Check {
    let committed = history.current.catalog.version;
    if metadata.map_or(Timestamp::ZERO, |metadata| metadata.catalog.version) == committed {
        return Ok(());
    }
    Err(format!("no controller's disk has the catalog that was committed at {committed}"))
}

/// Checks that each shard has the published version of every table that it stores, and no dropped
/// table. The rows need not show a lost schema change, as after CREATE INDEX. `copies` must have
/// been settled.
pub(super) fn check_table_versions(history: &History, copies: &ShardCopies) -> Check {
    let catalog = &history.current.catalog;
    let shard_count = catalog.layout.shard_count();
    let names: BTreeSet<&str> = catalog.stored_tables().map(|table| &*table.name).collect();
    for (shard, stores) in copies.range(..shard_count) {
        for table in
            catalog.tables.values().filter(|table| table.stored_on(shard_count).contains(shard))
        {
            let mut definitions = [table].into_iter().chain(table.index_tables());
            if !definitions.all(|table| stores.iter().all(|store| has_version(store, table))) {
                let version = table.version.published_at;
                return Err(format!(
                    "s{shard} lost the schema change that was committed at {version}"
                ));
            }
        }
        let mut stored = stores.iter().flat_map(ShardStore::partitions);
        if let Some((name, _)) = stored.find(|(name, _)| !names.contains(name)) {
            return Err(format!("s{shard} lost the schema change that dropped {name}"));
        }
    }
    Ok(())
}

fn has_version(store: &ShardStore, table: &Table) -> bool {
    store.partition(&table.name).map(TablePartition::table).is_some_and(|stored| {
        // A split or merge reaches only the shards that take part, whose rows would show its loss.
        let (known, latest) = (&stored.version, &table.version);
        let may_lag =
            latest.oldest_route == latest.number && known.oldest_plan == latest.oldest_plan;
        let expected = latest.number - u32::from(latest.is_catalog_only);
        stored.created_at == table.created_at && (known.number == expected || may_lag)
    })
}

/// Checks that every shard with committed rows of the table still exists somewhere.
fn check_survival(versions: &TableVersions, copies: &ShardCopies) -> Check {
    let mut lost = versions.latest().filter(|stored| !copies.contains_key(&stored.shard));
    let Some(first) = lost.next().map(|stored| stored.shard) else { return Ok(()) };
    let rows = pluralize(1 + lost.filter(|stored| stored.shard == first).count(), "committed row");
    Err(format!("no disk has s{first} any more, which held {rows} of {}", versions.table.name))
}

/// Checks the table's rows, and all their copies if it is a reference table. Of a global index, it
/// checks only that its shards survive, because `indexes` compares the entries.
fn check_table(versions: &TableVersions, copies: &ShardCopies) -> Check {
    let TableVersions { table, shard_count, .. } = versions;
    let stored_rows =
        versions.latest().map(|stored| PlacedRow { shard: stored.shard, row: stored.row.clone() });
    check_rows(&table.name, stored_rows, copies)?;
    if table.is_reference() {
        let everywhere = versions.rows().flat_map(|row| {
            table
                .shards_holding(row, *shard_count)
                .map(|shard| PlacedRow { shard, row: row.clone() })
        });
        check_rows(&table.name, everywhere, copies)?;
    }
    // An index that is being built may lack entries.
    let public = table.indexes.iter().filter(|index| index.state.is_public());
    for index in public.filter(|index| index.scope == IndexScope::Global) {
        let Some(backing) = &index.backing_table else { continue };
        let entries = versions.latest().filter_map(|stored| index.global_entry(table, stored.row));
        let mut shards = entries.map(|entry| backing.sharding.shard(&entry, *shard_count));
        if let Some(shard) = shards.find(|shard| !copies.contains_key(shard)) {
            let name = &backing.name;
            return Err(format!("no disk has s{shard} any more, which held a part of {name}"));
        }
    }
    Ok(())
}

/// A row, and the shard that must store it.
struct PlacedRow {
    shard: usize,
    row: Row,
}

/// Checks that every copy of every shard stores exactly the `expected` rows, which come in the
/// order of row IDs.
fn check_rows(
    table: &str,
    expected: impl Iterator<Item = PlacedRow>,
    copies: &ShardCopies,
) -> Check {
    let mut by_shard: BTreeMap<usize, Vec<Row>> = BTreeMap::new();
    for PlacedRow { shard, row } in expected {
        by_shard.entry(shard).or_default().push(row);
    }
    if let Some(shard) = by_shard.keys().find(|shard| !copies.contains_key(shard)) {
        return Err(format!("no disk has s{shard} any more, which held a part of {table}"));
    }
    for (shard, stores) in copies {
        for store in stores {
            let expected = by_shard.get(shard).into_iter().flatten().map(Cow::Borrowed);
            let actual = store.partition(table).into_iter().flat_map(TablePartition::rows);
            // A final `None` on each side makes a missing or an extra row a difference too.
            let mut pairs = actual.map(Some).chain([None]).zip(expected.map(Some).chain([None]));
            if let Some((actual, expected)) = pairs.find(|(actual, expected)| actual != expected) {
                let [actual, expected] = [actual, expected].map(|row| {
                    row.map_or_else(|| "no row".into(), |row| format_row(&row[..row.len() - 1]))
                });
                return Err(format!("{table} on s{shard} has {actual} instead of {expected}"));
            }
        }
    }
    Ok(())
}
