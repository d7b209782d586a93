//! Replays scripted statements on a single-shard database that holds one snapshot of the history.
//!
//! Sharding must not change the result of a statement. A database with one shard needs no routing,
//! distributed plan or commit protocol, so its answer serves as the *reference* for the cluster's.
//! It runs the same SQL engine, however, and so cannot reveal a bug that is independent of
//! sharding.
//!
//! A replay loads the snapshot, runs its steps in one transaction, compares each result and the
//! written rows with the cluster's, and rolls back. For example, if the cluster answered `UPDATE 2`
//! and the reference answers `UPDATE 3`, a shard has missed a row. Before a difference counts, the
//! replay looks for a harmless cause, such as an undefined row order (`determinism`, `ordering`).

use super::commits::{CommitChecker, CommittedChange};
use super::compare::check_same_rows;
use super::concurrent_ddl::{meets_incomplete_index, uses_newer_definition};
use super::determinism::{StatementText, reads_unknown_values};
use super::history::Epoch;
use super::replay::{Replay, Step};
use super::versions::TableVersions;
use super::{Check, ordering};
use crate::system::event::StatementResult;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::BudgetRef;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::ast::Query;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::shard::RowImages;
use shardlab_sql::table_version::TableVersion;
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::value::Row;
use shardlab_sql::{Cluster, Reply, SqlError, SqlResult, SqlState, Value};

/// The result of checking one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Finding {
    Correct,
    Incorrect(String),
    /// The result differs, but was read from an asynchronous index that lagged.
    Stale,
    /// The reference cannot tell what the right result is.
    Unchecked,
}

impl From<Check> for Finding {
    fn from(check: Check) -> Self {
        check.map_or_else(Self::Incorrect, |()| Self::Correct)
    }
}

/// The single-shard database. Every replay rolls back, so `cluster` always holds the rows that
/// `loaded` has at `snapshot`.
#[derive(Debug)]
pub(super) struct Reference {
    cluster: Cluster,
    catalog: Rc<Catalog>,
    loaded: BTreeMap<String, TableVersions>,
    snapshot: Timestamp,
}

impl Reference {
    /// A reference with the rows of `epoch` at `snapshot`. If `cached` has the same catalog, only
    /// the rows that differ are updated. Fails if the budget runs out.
    pub(super) fn load(
        cached: Option<Self>,
        epoch: &Epoch,
        snapshot: Timestamp,
        budget: BudgetRef,
    ) -> SqlResult<Self> {
        let catalog = Rc::clone(&epoch.catalog);
        let reusable = cached.filter(|cached| Rc::ptr_eq(&cached.catalog, &catalog));
        let (mut cluster, mut loaded, old_snapshot) = match reusable {
            Some(cached) => (cached.cluster, cached.loaded, cached.snapshot),
            None => (Cluster::unsharded(&catalog), BTreeMap::new(), snapshot),
        };
        cluster.set_budget(budget);
        for (name, versions) in &epoch.tables {
            let old = loaded.insert(name.clone(), versions.clone());
            let old = old
                .unwrap_or_else(|| TableVersions::new(&versions.table, /* shard_count */ 1));
            cluster.overwrite_rows(name, &versions.diff(snapshot, &old, old_snapshot))?;
        }
        Ok(Self { cluster, catalog, loaded, snapshot })
    }

    /// One finding per step, up to the first that is incorrect or after which the reference may
    /// have diverged. A wrong commit is attributed to the last step.
    pub(super) fn replay(
        &mut self,
        replay: &Replay,
        commits: &CommitChecker,
    ) -> SqlResult<Vec<Finding>> {
        self.cluster.set_wall_clock(replay.steps[0].outcome.trace.started_at);
        self.cluster.run("begin")?;
        let mut findings = Vec::new();
        let mut can_continue = true;
        for step in &replay.steps {
            let finding = match self.run(step) {
                Finding::Incorrect(_) if self.read_lagging_index(step, commits) => Finding::Stale,
                finding => finding,
            };
            can_continue = match finding {
                Finding::Correct => true,
                Finding::Incorrect(_) => false,
                // A read changes no row, so the later steps and the commit can still be checked.
                Finding::Stale | Finding::Unchecked => {
                    step.is_successful_read() && !self.has_failed()
                }
            };
            findings.push(finding);
            if !can_continue {
                break;
            }
        }
        if can_continue
            && let (Some(commit), Some(last)) = (replay.commit, findings.last_mut())
            && let Err(description) = self.check_effects(commit.txn, commits)
        {
            *last = Finding::Incorrect(description);
        }
        self.cluster.run("rollback")?;
        // A difference is excused if an earlier write had more than one correct effect, or if the
        // schema has changed under the transaction.
        let steps = &replay.steps[..findings.len()];
        if let Some(last @ Finding::Incorrect(_)) = findings.last_mut()
            && (steps
                .iter()
                .any(|step| uses_newer_definition(step, &self.catalog, &commits.history))
                || self.has_varying_write(steps)?)
        {
            *last = Finding::Unchecked;
        }
        Ok(findings)
    }

    /// Whether an error has aborted the reference's transaction.
    fn has_failed(&self) -> bool {
        self.cluster.block_status(/* session */ 0).is_none_or(|block| block.has_failed)
    }

    /// Whether the step that has just run is a query that read an asynchronous index which may have
    /// lacked some rows. No such index has the uncommitted writes of the query's own transaction.
    fn read_lagging_index(&self, step: &Step, commits: &CommitChecker) -> bool {
        let trace = &step.outcome.trace;
        let may_lag = |index: &str| {
            let feed = self.catalog.feeds.get(index);
            let shard = &self.cluster.shards()[0];
            let has_own_writes =
                feed.is_some_and(|feed| shard.intents(&feed.table).next().is_some());
            let lags_at = |snapshot| commits.may_index_lag(&self.catalog, index, snapshot);
            has_own_writes || trace.snapshot.is_some_and(lags_at)
        };
        step.is_plain_query() && trace.async_indexes.iter().any(|index| may_lag(index))
    }

    /// Whether one of the steps may rightly have written other rows on the shards than here. Each
    /// write is analysed on the rows that it reads, so the steps are run once more.
    fn has_varying_write(&mut self, steps: &[Step]) -> SqlResult<bool> {
        self.cluster.run("begin")?;
        let mut may_vary = false;
        for step in steps {
            let statement = step.prepared.as_ref().and_then(|prepared| {
                self.cluster.expand_execute(&prepared.prepare, Rc::clone(&step.statement)).ok()
            });
            let statement = statement.unwrap_or_else(|| Rc::clone(&step.statement));
            may_vary |= StatementText::of(step).write_may_vary(&statement, &mut self.cluster);
            self.run(step);
        }
        self.cluster.run("rollback")?;
        Ok(may_vary)
    }

    /// Runs and checks a step, after replacing an EXECUTE with the statement that it executes.
    fn run(&mut self, step: &Step) -> Finding {
        self.cluster.set_wall_clock(step.outcome.trace.statement_started_at);
        let Some(prepared) = &step.prepared else {
            return self.run_statement(step, &step.statement);
        };
        let expanded = self.cluster.expand_execute(&prepared.prepare, Rc::clone(&step.statement));
        match expanded.map(|statement| self.run_statement(step, &statement)) {
            // The session inferred the parameters' types from an older schema than the reference
            // did.
            Ok(Finding::Incorrect(_)) if prepared.catalog_version != self.catalog.version => {
                Finding::Unchecked
            }
            finding => finding.unwrap_or(Finding::Unchecked),
        }
    }

    fn run_statement(&mut self, step: &Step, statement: &Statement) -> Finding {
        let text = StatementText::of(step);
        if !text.is_deterministic(step, statement, &self.catalog) {
            return Finding::Unchecked;
        }
        let expected = self.cluster.run_statement(statement.clone());
        let expected_error = expected.as_ref().err().cloned();
        let finding = match (&step.outcome.result, expected) {
            // Work that fits on the shards may exceed the limits of one node.
            (_, Err(error)) if error.is_interrupted() => Finding::Unchecked,
            (StatementResult::Done(actual), Ok(expected)) => {
                self.compare(statement, actual, &expected)
            }
            // The reference sees the temporary relations of all sessions.
            (StatementResult::Error(error), _) if error.is_hidden_relation() => Finding::Unchecked,
            (StatementResult::Error(actual), Err(expected)) => compare_errors(actual, &expected),
            (StatementResult::Error(error), Ok(_)) if text.may_avoid(error, &self.catalog) => {
                Finding::Unchecked
            }
            (StatementResult::Error(error), Ok(_)) => {
                Finding::Incorrect(format!("unexpected error: {error}"))
            }
            (_, Err(error)) if text.may_avoid(&error, &self.catalog) => Finding::Unchecked,
            (_, Err(error)) => {
                Finding::Incorrect(format!("succeeded, but the reference failed: {error}"))
            }
            (_, Ok(_)) => Finding::Unchecked,
        };
        match (finding, statement) {
            (Finding::Incorrect(_), Statement::Query(query))
                if reads_unknown_values(step, query, &self.cluster) =>
            {
                Finding::Unchecked
            }
            (Finding::Incorrect(_), _)
                if meets_incomplete_index(step, expected_error.as_ref(), &self.catalog) =>
            {
                Finding::Unchecked
            }
            (finding, _) => finding,
        }
    }

    /// Compares the replies to a statement that has succeeded on both databases.
    fn compare(&mut self, statement: &Statement, actual: &Reply, expected: &Reply) -> Finding {
        match statement {
            Statement::Query(_) if actual.rows == expected.rows => Finding::Correct,
            Statement::Query(query) => {
                let query = Query { locks: Vec::new(), ..query.clone() };
                ordering::check_query(&mut self.cluster, &query, &actual.rows, expected.rows.len())
                    .unwrap_or(Finding::Unchecked)
            }
            _ if actual.command_tag != expected.command_tag => Finding::Incorrect(format!(
                "{} instead of {}",
                actual.command_tag, expected.command_tag
            )),
            _ => {
                let [actual, expected] =
                    [actual, expected].map(|reply| reply.rows.iter().map(|row| &row[..]).collect());
                check_same_rows(actual, expected).into()
            }
        }
    }

    /// Compares the rows that the shards committed with the reference's uncommitted ones.
    fn check_effects(&self, txn: TxnId, commits: &CommitChecker) -> Check {
        for (name, versions) in &self.loaded {
            // A shard converts the intents of open transactions when a column is added or dropped.
            let latest = &commits.history.latest_definition(&versions.table).version;
            let mut actual = Images::new(latest);
            for CommittedChange { shard, change, .. } in commits.changes(txn) {
                // The table may have become a reference table during the transaction, or ceased to.
                let at_commit = || {
                    commits
                        .history
                        .epoch_at(change.timestamp)
                        .tables
                        .get(&**name)
                        .unwrap_or(versions)
                };
                if *change.table == **name && at_commit().is_original(shard) {
                    actual.add(change.before.as_ref(), change.after.row(), change.table_version);
                }
            }
            let mut expected = Images::new(latest);
            for RowImages { before, after } in self.cluster.shards()[0].intents(name) {
                expected.add(before.as_deref(), after, versions.table.version.number);
            }
            check_same_rows(without_ids(&actual.written), without_ids(&expected.written))
                .map_err(|difference| format!("the commit wrote {difference} to {name}"))?;
            check_same_rows(without_ids(&actual.removed), without_ids(&expected.removed))
                .map_err(|difference| format!("the commit removed {difference} from {name}"))?;
        }
        Ok(())
    }
}

/// Compares the errors of the cluster and the reference. If several rows can cause an error, two
/// correct plans may report different ones. Whether the statement itself is valid (SQLSTATE class
/// 42) does not depend on the plan, so the two must agree on that.
fn compare_errors(actual: &SqlError, expected: &SqlError) -> Finding {
    let is_invalid = |error: &SqlError| error.state.code().starts_with("42");
    if actual.state == SqlState::InternalError {
        Finding::Incorrect(format!("unexpected error: {actual}"))
    } else if actual.state == expected.state {
        Finding::Correct
    } else if is_invalid(actual) || is_invalid(expected) {
        Finding::Incorrect(format!("failed with `{actual}` instead of `{expected}`"))
    } else {
        Finding::Unchecked
    }
}

/// The rows that a transaction has changed in one table, with the columns of `version`. An update
/// removes one row and writes another.
struct Images<'v> {
    version: &'v TableVersion,
    removed: Vec<Row>,
    written: Vec<Row>,
}

impl<'v> Images<'v> {
    fn new(version: &'v TableVersion) -> Self {
        Self { version, removed: Vec::new(), written: Vec::new() }
    }

    fn add(&mut self, before: Option<&Row>, after: Option<&Row>, written_in: u32) {
        let upgrade = |row: &Row| self.version.upgrade(row, written_in).into_owned();
        self.removed.extend(before.map(upgrade));
        self.written.extend(after.map(upgrade));
    }
}

fn without_ids(rows: &[Row]) -> Vec<&[Value]> {
    rows.iter().map(|row| &row[..row.len() - 1]).collect()
}
