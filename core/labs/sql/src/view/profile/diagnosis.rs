//! Names the causes of a statement's cost.
//!
//! Neither the plan nor the measurements suffice alone. The routing analysis knows *why* a table is
//! read on every shard, but not whether that matters: a join of two tiny tables is harmless. The
//! measurements know how many rows were read and shipped, but not which column is to blame. A
//! finding therefore needs both.
//!
//! For example, the analysis says that `orders` is reached without its shard key `id`, and that the
//! query gives `customer_id`. The measurements show that four shards were asked for three rows. Together
//! they make a scatter, whose cures concern `customer_id`.

use super::assessment::amount;
use super::{Cost, Cure, RecordedCall, Recording};
use crate::Process;
use crate::system::event::StatementOutcome;
use crate::view::dry_run::copy_cluster;
use crate::view::heat::HotKey;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_routing::shape::{Access, AccessColumn, Binding, EquiJoin, Operation};
use shardlab_routing::{Plan, Reach, SideEffectKind};
use shardlab_runtime::lab::LabView;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::gateway::AnalyzedCall;
use shardlab_sql::parse::parse;
use shardlab_sql::parse::scanner::{Class, scan, starts_with_keyword};
use shardlab_sql::shard::{ShardRequest, ShardingRule};
use shardlab_sql::{Cluster, Dialect};

const ROUTED_KEYWORDS: [&str; 5] = ["select", "with", "insert", "update", "delete"];
const MAX_CURES: usize = 3;
/// A join or an offset that ships fewer rows than this costs little more than its messages.
const MANY_SHIPPED_ROWS: u64 = 100;
/// Reading this many rows costs as much as a lookup by key (see `cpu_costs`).
const MANY_READ_ROWS: u64 = 500;
/// A scan is wasteful if it reads this many rows for each that it uses.
const WASTE_FACTOR: u64 = 10;
/// A larger table is no candidate for a copy on every shard.
const MAX_COPIED_ROWS: u64 = 10_000;
/// A commit across shards counts as a cause from this share of the executions.
pub(super) const MIN_TWO_PHASE_PERCENT: u64 = 20;

/// A reason for a high cost. The variants are ordered from the most serious to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Cause {
    HotKey,
    JoinShipsRows,
    DeepOffset,
    Scatter,
    Scan,
    CommitAcrossShards,
}

/// One cause of a statement's cost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub cause: Cause,
    /// A few words for a list, such as "asks all 4 shards".
    pub label: String,
    /// Complete sentences, in which backticks enclose names.
    pub explanation: String,
}

/// The findings about a statement, and the cures that are worth trying.
#[derive(Default)]
pub(super) struct Diagnosis {
    pub(super) findings: Vec<Finding>,
    pub(super) cures: Vec<Cure>,
    pub(super) is_complete: bool,
}

/// A finding with its cures, the most promising first.
struct Problem {
    finding: Finding,
    cures: Vec<Cure>,
}

impl Problem {
    fn new(cause: Cause, label: String, explanation: String, cures: Vec<Cure>) -> Self {
        Self { finding: Finding { cause, label, explanation }, cures }
    }
}

/// Analyzes statements on a copy of the cluster, which is missing while a shard is down.
pub(super) struct Diagnoser {
    copy: Option<Cluster>,
}

/// One SQL statement of a recording, with its analysis.
struct Evidence<'r> {
    outcome: &'r StatementOutcome,
    analysis: AnalyzedCall,
    plan: Plan,
    /// One for each access of the shape.
    tables: Vec<SizedTable<'r>>,
}

/// A table with its present number of rows.
#[derive(Clone, Copy)]
struct SizedTable<'r> {
    table: &'r Table,
    rows: u64,
}

impl Diagnoser {
    /// A session that no client has.
    const SESSION: u32 = u32::MAX;

    pub(super) fn new(view: LabView<'_, Process>) -> Self {
        let mut copy = copy_cluster(view, /* client */ "").map(|copy| copy.cluster);
        // Any transaction refreshes the gateway's cached catalog.
        if let (Some(copy), Ok(statements)) = (&mut copy, parse("select 1", Dialect::Postgres)) {
            copy.start(Self::SESSION, &statements[0].statement);
        }
        Self { copy }
    }

    pub(super) fn diagnose(
        &mut self,
        recording: &Recording,
        cost: &Cost,
        hot_key: Option<&HotKey>,
    ) -> Diagnosis {
        let statements = 0..recording.outcomes.len();
        let evidence =
            Vec::from_iter(statements.filter_map(|index| self.analyze(recording, index)));
        let mut problems = Vec::new();
        for statement in &evidence {
            problems.extend(hot_key.and_then(|key| statement.hot_key(key)));
            // A join or an offset explains the shards and the rows better than a scatter would.
            match statement.join().or_else(|| statement.deep_offset()) {
                Some(problem) => problems.push(problem),
                None => problems.extend(statement.scatter().into_iter().chain(statement.scan())),
            }
        }
        if cost.two_phase_percent >= MIN_TWO_PHASE_PERCENT {
            problems.extend(commit_across_shards(recording, &evidence));
        }
        problems.sort_by_key(|problem| problem.finding.cause);
        problems.dedup_by_key(|problem| problem.finding.cause);

        let has_route =
            |outcome: &&Rc<StatementOutcome>| starts_with_keyword(&outcome.text, &ROUTED_KEYWORDS);
        let is_complete = evidence.len() >= recording.outcomes.iter().filter(has_route).count();
        let mut diagnosis = Diagnosis { is_complete, ..Diagnosis::default() };
        for Problem { finding, cures } in problems {
            diagnosis.findings.push(finding);
            for cure in cures {
                if diagnosis.cures.len() < MAX_CURES && !diagnosis.cures.contains(&cure) {
                    diagnosis.cures.push(cure);
                }
            }
        }
        diagnosis
    }

    /// `None` if the statement has no route, has failed, or ran under an earlier design of its tables.
    fn analyze<'r>(&mut self, recording: &'r Recording, index: usize) -> Option<Evidence<'r>> {
        let (copy, outcome) = (self.copy.as_mut()?, &*recording.outcomes[index]);
        let parsed = parse(&outcome.text, Dialect::Postgres).ok()?.pop()?;
        let analysis = copy.analyze_call(Self::SESSION, &parsed.statement)?.ok()?;
        let router = analysis.router();
        let table_of = |access: &Access| {
            let name = &router.schema.tables().get(access.table)?.name;
            sized_table(copy, outcome.catalog.as_deref()?, name)
        };
        let tables = analysis.shape.accesses.iter().map(table_of).collect::<Option<_>>()?;
        let plan = router.plan(&analysis.shape);
        Some(Evidence { outcome, analysis, plan, tables })
    }
}

/// The table as `catalog` defines it, unless it has been resharded or indexed since.
fn sized_table<'r>(cluster: &Cluster, catalog: &'r Catalog, name: &str) -> Option<SizedTable<'r>> {
    let (table, present) =
        (catalog.tables.get(name)?, cluster.gateway().catalog().tables.get(name)?);
    let partitions = cluster.shards().iter().filter_map(|shard| shard.partition(name));
    let rows = partitions.map(|partition| partition.len() as u64).sum();
    let is_unchanged = table.sharding == present.sharding
        && table.indexes.len() == present.indexes.len()
        && table.columns.len() == present.columns.len();
    is_unchanged.then_some(SizedTable { table, rows })
}

fn column_name(table: &Table, column: usize) -> &str {
    table.columns.get(column).map_or("", |column| &column.name)
}

/// Begins a sentence, as in "`orders` is sharded by `id`".
fn placement(table: &Table) -> String {
    if table.sharding.rule.has_key() {
        let key = table.format_column_names(&table.sharding.columns);
        format!("`{}` is sharded by `{key}`", table.name)
    } else {
        format!("`{}` is not sharded", table.name)
    }
}

fn is_sharded_by(table: &Table, column: usize) -> bool {
    table.sharding.rule.has_key() && table.sharding.columns == [column]
}

/// Whether the column names an entity, such as a customer. Sharding by any other, such as a status,
/// would save messages at the price of a few huge shards.
fn is_identifier(table: &Table, column: usize) -> bool {
    table.foreign_keys.iter().any(|key| key.columns == [column])
        || table.indexes.iter().any(|index| index.unique && index.columns == [column])
        || column_name(table, column).ends_with("id")
}

fn differ_only_in_values(left: &str, right: &str) -> bool {
    let skeleton =
        |sql| scan(sql).filter(|token| !matches!(token.class, Class::Number | Class::Text));
    skeleton(left).map(|token| token.text).eq(skeleton(right).map(|token| token.text))
}

fn is_hashed(table: &Table) -> bool {
    matches!(table.sharding.rule.declared(), ShardingRule::Hash | ShardingRule::Vendor(..))
}

impl Evidence<'_> {
    fn accesses(&self) -> &[Access] {
        &self.analysis.shape.accesses
    }

    fn asked_shards(&self) -> u64 {
        self.outcome.cost.totals.shards.len() as u64
    }

    fn shipped_rows(&self) -> u64 {
        self.outcome.cost.totals.usage.0.rows_shipped
    }

    fn result_rows(&self) -> u64 {
        self.outcome.result.reply().map_or(0, |reply| reply.rows.len() as u64)
    }

    /// The columns of an access to which the statement gives a value.
    fn given_columns(&self, access: usize) -> impl Iterator<Item = usize> {
        let equalities = self.accesses()[access].equalities.iter();
        let classes = &self.analysis.shape.classes;
        let given = equalities.filter(|equality| classes[equality.class] != Binding::Free);
        given.map(|equality| equality.column)
    }

    /// The value that the statement gives to a column, if that is a single literal.
    fn value_of(&self, access: usize, column: usize) -> Option<&str> {
        let mut equalities = self.accesses()[access].equalities.iter();
        let class = equalities.find(|equality| equality.column == column)?.class;
        let Binding::Parameter(argument) = self.analysis.shape.classes[class] else { return None };
        self.analysis.arguments.get(argument).map(String::as_str)
    }

    fn is_joined(&self, side: AccessColumn) -> bool {
        self.analysis.shape.joins.iter().any(|join| join.left == side || join.right == side)
    }

    /// The accesses that search for rows, the one with the largest table first.
    fn searches(&self) -> Vec<usize> {
        let is_search = |access: &usize| self.accesses()[*access].operation != Operation::Insert;
        let mut searches = Vec::from_iter((0..self.tables.len()).filter(is_search));
        searches.sort_by_key(|access| core::cmp::Reverse(self.tables[*access].rows));
        searches
    }

    fn hot_key(&self, hot: &HotKey) -> Option<Problem> {
        hot.statements.iter().any(|sql| differ_only_in_values(sql, &self.outcome.text)).then(|| {
            let explanation = format!(
                "About {} % of all statements ask for `{}`. One key lives on one shard, so that \
                 shard does far more than its share, and adding shards would not relieve it.",
                hot.percent, hot.label
            );
            Problem::new(Cause::HotKey, "hits a hot key".into(), explanation, hot.cures.clone())
        })
    }

    fn join(&self) -> Option<Problem> {
        let shipped = self.shipped_rows();
        if shipped < MANY_SHIPPED_ROWS || shipped <= self.result_rows() {
            return None;
        }
        let site = |side: AccessColumn| self.plan.steps[side.access].site;
        let is_apart = |join: &&EquiJoin| {
            site(join.left).zip(site(join.right)).is_some_and(|(left, right)| left != right)
        };
        let table = |side: AccessColumn| self.tables[side.access];
        let joins = self.analysis.shape.joins.iter().filter(is_apart);
        let join = joins.max_by_key(|join| table(join.left).rows.min(table(join.right).rows))?;
        let mut sides = [join.left, join.right];
        sides.sort_by_key(|side| table(*side).rows);

        let is_misplaced = |side: &&AccessColumn| !is_sharded_by(table(**side).table, side.column);
        let misplaced = Vec::from_iter(sides.iter().filter(is_misplaced));
        let describe = |side: &&AccessColumn| {
            let table = table(**side).table;
            format!("{}, but joined on `{}`", placement(table), column_name(table, side.column))
        };
        let reason = match &Vec::from_iter(misplaced.iter().map(describe))[..] {
            [] => "The tables are sharded by different rules".into(),
            reasons => reasons.join(", and "),
        };
        let explanation = format!(
            "{reason}. Matching rows are therefore on different shards, and {} had to cross the \
             network for a result of {}.",
            amount(shipped, "row"),
            amount(self.result_rows(), "row")
        );

        let [smaller, larger] = sides.map(table);
        let is_self_join = smaller.table.name == larger.table.name;
        // Both tables need the same hash function, which is that of one that may stay as it is.
        let may_stay = |side: &&AccessColumn| !is_misplaced(side) && is_hashed(table(**side).table);
        let staying = sides.iter().find(may_stay);
        let moving = sides.iter().filter(|side| Some(*side) != staying);
        let keys = moving.map(|side| (table(*side).table, side.column));
        let model = staying.map_or(larger, |side| table(*side)).table;
        let mut cures = Vec::new();
        cures.extend((!is_self_join).then(|| Cure::shard_by(keys, model)));
        cures.extend((smaller.rows <= MAX_COPIED_ROWS).then(|| Cure::copy(smaller.table)));
        let label = format!("ships {}", amount(shipped, "row"));
        Some(Problem::new(Cause::JoinShipsRows, label, explanation, cures))
    }

    fn deep_offset(&self) -> Option<Problem> {
        let tokens = Vec::from_iter(scan(&self.outcome.text));
        let [_, number] = tokens.array_windows().rfind(|[keyword, _]| keyword.is("offset"))?;
        let (offset, shipped) = (number.text.parse::<u64>().ok()?, self.shipped_rows());
        if offset < MANY_SHIPPED_ROWS || shipped < offset {
            return None;
        }
        let explanation = format!(
            "No shard knows which rows come first overall, so each sends its rows up to the end of \
             the page. {} crossed the network for a page of {}, and each later page costs more.",
            amount(shipped, "row"),
            amount(self.result_rows(), "row")
        );
        let cure = match &self.tables[..] {
            [only] => Cure::page_by_key(only.table, self.outcome),
            _ => None,
        };
        let label = format!("skips {}", amount(offset, "row"));
        Some(Problem::new(Cause::DeepOffset, label, explanation, Vec::from_iter(cure)))
    }

    fn scatter(&self) -> Option<Problem> {
        let is_scattered =
            |access: &usize| matches!(self.plan.steps[*access].reach, Reach::EveryShard { .. });
        let scattered = Vec::from_iter(self.searches().into_iter().filter(is_scattered));
        let is_filtered = |access: &&usize| self.given_columns(**access).next().is_some();
        let access = *scattered.iter().find(is_filtered).or(scattered.first())?;
        let (table, shards) = (self.tables[access].table, self.asked_shards());
        if shards < 2 {
            return None;
        }
        let label = format!("asks all {shards} shards");
        let is_entity = |column: &usize| {
            is_identifier(table, *column)
                || self.is_joined(AccessColumn { access, column: *column })
        };
        let Some(column) = self.given_columns(access).max_by_key(is_entity) else {
            let explanation = format!(
                "{}, and the statement gives no value for that, so all {shards} shards are asked. \
                 That suits an occasional report, but not a frequent request.",
                placement(table)
            );
            return Some(Problem::new(Cause::Scatter, label, explanation, Vec::new()));
        };
        let explanation = format!(
            "{}, but the statement only knows `{}`. Any shard may hold such rows, so all {shards} \
             are asked, and each further shard would add to the cost.",
            placement(table),
            column_name(table, column)
        );
        let mut cures = Vec::new();
        cures.extend(is_entity(&column).then(|| Cure::shard_by([(table, column)], table)));
        cures.extend(
            (self.shipped_rows() < MANY_SHIPPED_ROWS).then(|| Cure::global_index(table, column)),
        );
        Some(Problem::new(Cause::Scatter, label, explanation, cures))
    }

    fn scan(&self) -> Option<Problem> {
        let totals = &self.outcome.cost.totals;
        let used = (self.shipped_rows() + totals.rows_written).max(1);
        if totals.rows_read < MANY_READ_ROWS || totals.rows_read < WASTE_FACTOR * used {
            return None;
        }
        let unindexed_filters = |access: usize| {
            let table = self.tables[access].table;
            let is_indexed = |column: &usize| {
                table.indexes.iter().any(|index| {
                    index.columns.first() == Some(column)
                        || index.primary && index.columns.contains(column)
                })
            };
            let filters =
                self.given_columns(access).chain(self.accesses()[access].bounded.iter().copied());
            let columns = BTreeSet::from_iter(filters.filter(|column| !is_indexed(column)));
            (!columns.is_empty()).then_some((table, columns))
        };
        // Without a filter, a statement such as `count(*)` needs every row that it reads.
        let (table, columns) = self.searches().into_iter().find_map(unindexed_filters)?;
        let names = Vec::from_iter(columns.iter().map(|column| column_name(table, *column)));
        let read = amount(totals.rows_read, "row");
        let explanation = format!(
            "`{}` has no index on `{}`, so {read} are read and tested. The cost grows with the table.",
            table.name,
            names.join("` or `")
        );
        // Only the runs can tell which of several filters is selective.
        let cures = columns.iter().map(|column| Cure::local_index(table, *column)).collect();
        Some(Problem::new(Cause::Scan, format!("reads {read}"), explanation, cures))
    }
}

/// A table that a transaction writes.
#[derive(Clone, Copy)]
struct Write<'e, 'r> {
    statement: &'e Evidence<'r>,
    access: usize,
}

impl<'r> Write<'_, 'r> {
    fn table(self) -> &'r Table {
        self.statement.tables[self.access].table
    }

    /// The cure that puts this write on the shard of `other`, whose key it has in another column.
    fn follow(self, other: Self) -> Option<Cure> {
        let &[other_key] = &other.table().sharding.columns[..] else { return None };
        let (table, key_value) = (self.table(), other.statement.value_of(other.access, other_key)?);
        let column = self.statement.given_columns(self.access).find(|column| {
            self.statement.value_of(self.access, *column) == Some(key_value)
                && is_identifier(table, *column)
                && !is_sharded_by(table, *column)
        })?;
        (table.name != other.table().name).then(|| Cure::shard_by([(table, column)], other.table()))
    }
}

fn commit_across_shards(recording: &Recording, evidence: &[Evidence<'_>]) -> Option<Problem> {
    let is_commit = |call: &&RecordedCall| {
        matches!(call.request.request, ShardRequest::Prepare | ShardRequest::Commit { .. })
    };
    let commits = recording.calls.values().filter(is_commit);
    let shards = BTreeSet::from_iter(commits.map(|call| call.request.shard)).len();
    let mut writes = Vec::new();
    for statement in evidence {
        let is_write = |access: &usize| statement.accesses()[*access].operation != Operation::Read;
        let accesses = (0..statement.tables.len()).filter(is_write);
        writes.extend(accesses.map(|access| Write { statement, access }));
    }
    // Loading a table writes to every shard, and nothing is wrong with that.
    let is_bulk_load = |write: &Write<'_, '_>| write.statement.shipped_rows() >= MANY_SHIPPED_ROWS;
    if shards < 2 || writes.iter().any(is_bulk_load) {
        return None;
    }
    let names = BTreeSet::from_iter(writes.iter().map(|write| format!("`{}`", write.table().name)));
    // A scripted COMMIT is recorded apart from the writes that precede it.
    let subject = if names.is_empty() {
        "The transaction's writes".into()
    } else {
        format!("Its writes to {}", Vec::from_iter(names).join(" and "))
    };
    let effects = evidence.iter().flat_map(|statement| &statement.plan.side_effects);
    let side_effect = effects.filter_map(|effect| match effect.kind {
        SideEffectKind::WriteCopies => Some(" Every shard has a copy of a table that it writes."),
        SideEffectKind::WriteIndex(_) | SideEffectKind::CheckUnique(_) => {
            Some(" The entry of a global index or unique key has a shard of its own.")
        }
        _ => None,
    });
    let explanation = format!(
        "{subject} go to {shards} shards.{} All must commit or none, which takes two-phase \
         commit: a further round trip and log write, during which the rows stay locked.",
        side_effect.min().unwrap_or_default()
    );
    let pairs = writes.iter().flat_map(|write| writes.iter().map(move |other| (*write, *other)));
    let cures = pairs.filter_map(|(write, other)| write.follow(other)).collect();
    let label = format!("commits on {shards} shards");
    Some(Problem::new(Cause::CommitAcrossShards, label, explanation, cures))
}
