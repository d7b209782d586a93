//! Replays scripted statements on a single-shard database that holds one snapshot of the history.

use super::commits::CommitChecker;
use super::compare::check_same_rows;
use super::history::Epoch;
use super::results::{Replay, Step};
use super::versions::TableVersions;
use super::{Check, ordering};
use crate::event::StatementResult;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::BudgetRef;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::ast::{CteBody, Query};
use shardlab_sql::parse::scanner::scan;
use shardlab_sql::parse::schema::Deferral;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::value::Row;
use shardlab_sql::{Cluster, Reply, SqlResult, SqlState, Value};

const VOLATILE_FUNCTIONS: [&str; 7] =
    ["nextval", "currval", "lastval", "setval", "random", "gen_random_uuid", "uuid_generate_v4"];

/// The effect of a write that uses one of these may depend on the order in which it reads rows.
const ORDER_SENSITIVE_WORDS: [&str; 6] =
    ["limit", "fetch", "offset", "over", "distinct", "string_agg"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Finding {
    Correct,
    Incorrect(String),
    Unchecked,
}

impl From<Check> for Finding {
    fn from(check: Check) -> Self {
        check.map_or_else(Self::Incorrect, |()| Self::Correct)
    }
}

/// Every replay rolls back, so the cluster always holds the rows of `loaded`.
#[derive(Debug)]
pub(super) struct Reference {
    cluster: Cluster,
    catalog: Rc<Catalog>,
    loaded: BTreeMap<String, TableVersions>,
    snapshot: Timestamp,
}

impl Reference {
    /// Updates only the rows that differ from `cached`. Fails if the budget runs out.
    pub(super) fn load(
        cached: Option<Self>,
        epoch: &Epoch,
        snapshot: Timestamp,
        budget: BudgetRef,
    ) -> SqlResult<Self> {
        let catalog = Rc::clone(&epoch.catalog);
        let (mut cluster, mut loaded, old_snapshot) = match cached {
            Some(it) if Rc::ptr_eq(&it.catalog, &catalog) => (it.cluster, it.loaded, it.snapshot),
            _ => (Cluster::unsharded(&catalog), BTreeMap::new(), snapshot),
        };
        cluster.set_budget(budget);
        for (name, versions) in &epoch.tables {
            let old = loaded.insert(name.clone(), versions.clone());
            let old = old.unwrap_or_else(|| TableVersions::new(&versions.table, 1));
            cluster.overwrite_rows(name, &versions.diff(snapshot, &old, old_snapshot))?;
        }
        Ok(Self { cluster, catalog, loaded, snapshot })
    }

    /// One finding per step, up to the first after which the reference may have diverged.
    pub(super) fn replay(
        &mut self,
        replay: &Replay,
        commits: &CommitChecker,
    ) -> SqlResult<Vec<Finding>> {
        self.cluster.set_wall_clock(replay.steps[0].outcome.trace.started_at);
        self.cluster.run("begin")?;
        let mut findings = Vec::new();
        for step in &replay.steps {
            if findings.last().is_none_or(|it| *it == Finding::Correct) {
                findings.push(self.run(step));
            }
        }
        if let (Some((txn, _)), Some(last @ Finding::Correct)) =
            (replay.commit, findings.last_mut())
        {
            *last = self.check_effects(txn, commits).into();
        }
        self.cluster.run("rollback")?;
        Ok(findings)
    }

    fn run(&mut self, step: &Step) -> Finding {
        if !self.is_deterministic(step) {
            return Finding::Unchecked;
        }
        match (&step.outcome.result, self.cluster.run_statement((*step.statement).clone())) {
            // Work that fits on the shards may exceed the limits of one node.
            (_, Err(error)) if error.is_interrupted() => Finding::Unchecked,
            (StatementResult::Done(actual), Ok(expected)) => {
                self.compare(&step.statement, actual, &expected)
            }
            // The plan decides which of several errors comes first.
            (StatementResult::Error(error), Err(_)) if error.state != SqlState::InternalError => {
                Finding::Correct
            }
            (StatementResult::Error(error), _) => {
                Finding::Incorrect(format!("unexpected error: {error}"))
            }
            (_, Err(error)) => {
                Finding::Incorrect(format!("succeeded, but the reference failed: {error}"))
            }
            (_, Ok(_)) => Finding::Unchecked,
        }
    }

    fn is_deterministic(&self, step: &Step) -> bool {
        let names: Vec<String> =
            scan(&step.outcome.text).filter_map(|token| token.name()).collect();
        let mut words = names.iter().map(String::as_str);
        let has_word = |word: &str| names.iter().any(|name| name == word);
        let mut foreign_keys = self.catalog.tables.values().flat_map(|it| &it.foreign_keys);
        let has_identity = |table: &str| {
            self.catalog.table(table).is_some_and(|it| it.columns.iter().any(|it| it.is_identity))
        };
        match &*step.statement {
            Statement::Transaction(_) => true,
            Statement::Update(it) if has_identity(&it.table.text) && has_word("default") => false,
            // The reference has neither the session's prepared statements nor its variables.
            Statement::Execute(_) => false,
            _ if has_word("current_setting") => false,
            _ if words.clone().any(|word| VOLATILE_FUNCTIONS.contains(&word)) => false,
            // Any part of a compound statement may generate values or depend on row order.
            statement if statement.ctes().iter().any(|it| matches!(it.body, CteBody::Write(_))) => {
                false
            }
            _ if words.clone().zip(words.clone().skip(1)).any(|it| it == ("skip", "locked")) => {
                false
            }
            Statement::Query(_) => {
                !(step.outcome.trace.had_writes && words.any(|word| word == "rowid"))
            }
            Statement::Truncate(it) => !it.restart_identity,
            // The replay neither commits nor repeats SET CONSTRAINTS.
            _ if foreign_keys.any(|it| it.deferral != Deferral::NotDeferrable) => false,
            // Each gateway generates values from its own block of the sequence.
            Statement::Insert(insert) if has_identity(&insert.table.text) => false,
            // The first of several conflicting or joined rows wins.
            Statement::Insert(_) if has_word("conflict") && has_word("from") => false,
            Statement::Update(update) if !update.from.is_empty() => false,
            _ => !words.any(|word| {
                word == "rowid"
                    || ORDER_SENSITIVE_WORDS.contains(&word)
                    || self.catalog.views.contains_key(word)
            }),
        }
    }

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
                    [actual, expected].map(|it| it.rows.iter().map(|row| &row[..]).collect());
                check_same_rows(actual, expected).into()
            }
        }
    }

    /// Compares the rows that the shards committed with the reference's uncommitted ones.
    fn check_effects(&self, txn: TxnId, commits: &CommitChecker) -> Check {
        for (name, versions) in &self.loaded {
            let changes = commits
                .changes(txn)
                .filter(|(shard, it)| *it.table == **name && versions.is_original(*shard));
            let (removed, written) =
                split_images(changes.map(|(_, it)| (it.before.as_ref(), it.after.row())));
            let (expected_removed, expected_written) =
                split_images(self.cluster.shards()[0].intents(name));
            check_same_rows(written, expected_written)
                .map_err(|it| format!("the commit wrote {it} to {name}"))?;
            check_same_rows(removed, expected_removed)
                .map_err(|it| format!("the commit removed {it} from {name}"))?;
        }
        Ok(())
    }
}

/// The before images and the after images, without their row IDs.
fn split_images<'r>(
    writes: impl Iterator<Item = (Option<&'r Row>, Option<&'r Row>)>,
) -> (Vec<&'r [Value]>, Vec<&'r [Value]>) {
    let columns = |row: &'r Row| &row[..row.len() - 1];
    let (mut removed, mut written) = (Vec::new(), Vec::new());
    for (before, after) in writes {
        removed.extend(before.map(columns));
        written.extend(after.map(columns));
    }
    (removed, written)
}
