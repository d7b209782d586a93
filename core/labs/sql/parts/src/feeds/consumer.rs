//! A consumer runs SQL for each batch of changes, to maintain read tables, timelines and rankings.
//!
//! The user's statements see the batch as two *transition tables*, `deleted` and `inserted`, as a
//! statement-level trigger does. For example,
//! `insert into authored select author, id from inserted` adds each new post to a table of posts by
//! author. The consumer defines these tables by prepending CTEs that contain the batch's rows as
//! literals.
//!
//! `pipeline` runs the statements, and `consumer_observer` checks that each batch took effect once.
//! The parent module defines *batch* and *cursor*.

use super::columns::{Column, column_list};
use super::consumer_observer::ConsumerObserver;
use super::delta::{Delta, values_clause};
use super::pipeline::{CursorSaving, Pipeline, Sink};
use super::subscription::{self, Subscription};
use crate::bugs::PartBug;
use crate::kind::{BackgroundWork, OptionHelp, option_help};
use crate::shape::identifier;
use crate::usage::{Relations, Usage};
use crate::{
    ClusterOptions, Deployment, Footprint, Impact, ImpactKind, Observer, Part, PartContext,
    PartKind, PartSpec, Sql, parse_quoted_sql, unhandled_option,
};
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::command_doc;
use shardlab_base::text::{InvariantDoc, KeywordDoc, MetricDoc, ParseResult, Reader};
use shardlab_runtime::concat_keywords;
use shardlab_runtime::lab::BugDoc;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::statement::{ParsedStatement, Statement};
use shardlab_sql::parse::{parse, prepend_ctes};
use shardlab_sql::{Dialect, SqlResult, Value};

pub(super) const INVARIANT: &str = "exactly-once-effects";

const OWN_OPTIONS: &[OptionHelp] = &[
    option_help!(
        "apply",
        "SQL to run per batch, over the tables `inserted` and `deleted`",
        "apply \"insert into authored select author, id from inserted\""
    ),
    option_help!(
        "at-least-once",
        "saves the cursor at the next poll, so that a crash can repeat a batch"
    ),
];

const OPTIONS: &[OptionHelp] = concat_keywords!(subscription::OPTIONS, OWN_OPTIONS);

pub(crate) const KIND: PartKind = PartKind {
    command: command_doc!(
        "consumer",
        "applies a table's change feed to other tables",
        "consumer by_author, from posts, apply \"insert into authored select author, id from \
         inserted\""
    ),
    title: "Change feed consumer",
    example: "consumer by_author, from posts, \
              apply \"insert into authored select author, id from inserted\"",
    requires: "1 worker",
    background_work: BackgroundWork::Backlog("consumer-backlog"),
    options: OPTIONS,
    metrics: &[
        MetricDoc::time(
            "consumer-lag",
            "peak age of a commit that a consumer or standby had not applied",
            "the derived table was up to {value} behind",
        ),
        MetricDoc::count(
            "consumer-backlog",
            "row changes that consumers and standbys have yet to apply",
            "{count} [change was|changes were] still waiting to be applied",
        ),
        MetricDoc::count(
            "changes-applied",
            "row changes that consumers and standbys have applied",
            "the worker applied {count} change[s]",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: INVARIANT,
        help: "a consumer's committed batches add up to its source table as of its cursor",
        held: "every consumed change took effect exactly once",
        violated: "a consumer skipped or repeated a change",
    }],
    events: &[KeywordDoc::new("batch-committed", "a worker learns that its batch has committed")],
    bugs: &[BugDoc {
        bug: PartBug::CursorAfterEffects,
        keyword: "cursor-after-effects",
        help: "a consumer saves its cursor in a later transaction than its effects",
    }],
    parse: parse_consumer,
};

/// The settings of a `consumer` command.
#[derive(Debug)]
pub(super) struct Consumer {
    pub(super) subscription: Subscription,
    /// The statements of `apply`, which run in this order for each batch.
    statements: Vec<String>,
    /// The names of the columns that those statements read, from any table.
    read_columns: BTreeSet<String>,
    /// Whether the cursor is saved after a batch's transaction, instead of within it.
    pub(super) at_least_once: bool,
}

fn parse_consumer(name: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut statements = Vec::new();
    let mut at_least_once = false;
    let subscription = Subscription::parse(name, reader, OPTIONS, |option, reader| {
        match option {
            "apply" => statements.extend(parse_writes(reader)?),
            "at-least-once" => at_least_once = true,
            other => return unhandled_option(other, reader),
        }
        Ok(())
    })?;
    if statements.is_empty() {
        return reader.expected_next("`, apply` and the SQL to run for each batch");
    }
    let read_columns = statements.iter().flat_map(|sql| columns_read_by(sql)).collect();
    Ok(Rc::new(Consumer { subscription, statements, read_columns, at_least_once }))
}

fn columns_read_by(sql: &str) -> Vec<String> {
    let (parsed, catalog) = (parse(sql, Dialect::Postgres).unwrap_or_default(), Catalog::default());
    let usages = parsed.iter().map(|parsed| Usage::of(&parsed.statement, "inserted", &catalog));
    usages.flat_map(|usage| usage.read).map(String::from).collect()
}

/// Reads the SQL of one `apply` option, and splits it into its statements.
fn parse_writes(reader: &mut Reader<'_, '_>) -> ParseResult<Vec<String>> {
    let text = parse_quoted_sql(reader)?;
    let mut writes = Vec::new();
    // `parse_quoted_sql` has rejected any syntax error, so this second parse succeeds.
    for ParsedStatement { statement, span, .. } in
        parse(&text, Dialect::Postgres).unwrap_or_default()
    {
        let is_write =
            matches!(statement, Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_));
        if !is_write {
            return reader.fail("`apply` takes only INSERT, UPDATE and DELETE".into());
        }
        let ctes = Relations::of(&statement).ctes;
        if let Some(name) = ["deleted", "inserted"].into_iter().find(|name| ctes.contains(*name)) {
            return reader.fail(format!("`{name}` is a transition table; rename the WITH query"));
        }
        writes.extend(text.get(span.start as usize..span.end as usize).map(String::from));
    }
    Ok(writes)
}

/// The CTE that defines the table `name` with the given rows of literals. VALUES cannot be empty,
/// so an empty table is a query that has the right column types and returns nothing.
fn transition_table(name: &str, columns: &[Column], rows: &[Vec<String>]) -> String {
    let query = if rows.is_empty() {
        let nulls: Vec<String> =
            columns.iter().map(|column| column.typed_literal(&Value::Null)).collect();
        format!("select {} where false", nulls.join(", "))
    } else {
        // The planner joins constant VALUES to a full scan on every shard. Wrapping any one value
        // in a subquery makes the gateway compute the rows, so that they can drive index lookups.
        let mut rows = rows.to_vec();
        rows[0][0] = format!("(select {})", rows[0][0]);
        values_clause(&rows)
    };
    format!("{name} ({}) as ({query})", column_list(columns))
}

/// Prepends to `sql` the transition tables that it names. Returns `None` if all of those are empty,
/// in which case the statement is skipped. A statement that names neither table always runs.
fn bind(sql: &str, columns: &[Column], delta: &Delta) -> Option<String> {
    // Only the syntax tree tells the table `deleted` from a column of that name.
    let parsed = parse(sql, Dialect::Postgres).unwrap_or_default();
    let relations = parsed.first().map_or_default(|first| Relations::of(&first.statement));
    let mut tables = Vec::from([("deleted", &delta.deleted), ("inserted", &delta.inserted)]);
    tables.retain(|(name, _)| relations.used.contains(*name));
    if tables.is_empty() {
        return Some(sql.into());
    }
    if tables.iter().all(|(_, rows)| rows.is_empty()) {
        return None;
    }
    let ctes: Vec<String> =
        tables.iter().map(|(name, rows)| transition_table(name, columns, rows)).collect();
    Some(prepend_ctes(&ctes.join(", "), sql))
}

impl Consumer {
    /// Whether `apply` may use the column's values, even through `*`.
    fn may_use(&self, column: &str, catalog: &Catalog) -> bool {
        self.statements.iter().map(|text| Sql::from(text.as_str())).any(|sql| {
            let usage = sql.statement().map(|statement| Usage::of(statement, "inserted", catalog));
            usage.is_some_and(|usage| usage.uses(column))
        })
    }

    /// Whether `apply` reads the column that is now called `name`, under this or an earlier name.
    fn reads_source_column(&self, name: &str, catalog: &Catalog) -> bool {
        let feed = catalog.feeds.get(&self.subscription.feed_name());
        let columns = feed.and_then(|feed| Some(Column::all_of(feed, feed.layouts.last()?)));
        let column = columns.iter().flatten().find(|column| column.name == identifier(name));
        let mut all_names = column.into_iter().flat_map(|column| &column.all_names);
        self.read_columns.contains(name) || all_names.any(|name| self.read_columns.contains(name))
    }

    /// Gives renamed columns the names by which `apply` knows them. As in a view, a name stays with
    /// its column, even if another column takes it later.
    fn with_known_names(&self, columns: &[Column]) -> Vec<Column> {
        let mut renamed = columns.to_vec();
        let mut taken = BTreeSet::new();
        for column in &mut renamed {
            let known = column.all_names.iter().find(|name| self.read_columns.contains(*name));
            let mut name = known.or(column.all_names.last()).cloned().unwrap_or_default();
            while !taken.insert(name.clone()) {
                name.push('_');
            }
            column.name = identifier(&name);
        }
        renamed
    }
}

impl Sink for Consumer {
    fn omission(&self) -> &'static str {
        "expiry"
    }

    fn statements(&self, _: &Catalog, columns: &[Column], delta: &Delta) -> SqlResult<Vec<String>> {
        let columns = self.with_known_names(columns);
        Ok(self.statements.iter().filter_map(|sql| bind(sql, &columns, delta)).collect())
    }
}

impl PartSpec for Consumer {
    fn footprint<'a>(&'a self, _: &'a str) -> Footprint<'a> {
        Footprint {
            source_table: &self.subscription.source,
            statements: self.statements.iter().map(String::as_str).collect(),
            private_relations: self.subscription.private_relations().into(),
            ..Footprint::default()
        }
    }

    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String> {
        self.subscription.misconfiguration(cluster)
    }

    fn conflict(&self, other: &Deployment) -> Option<&'static str> {
        if *other.name == *self.subscription.source
            && other.footprint().replaced_column.is_some_and(|old| self.read_columns.contains(old))
        {
            return Some("the migration would drop a column that the consumer reads");
        }
        self.subscription.conflict(other)
    }

    fn is_broken_by(&self, impact: &Impact, catalog: &Catalog) -> bool {
        use ImpactKind::{Drop, Rename};
        let Impact { relation, column, kind, .. } = impact;
        // The transition tables follow a rename, but the feed does not deliver a rewrite.
        let breaks_input = *relation == self.subscription.source
            && *kind != Rename
            && !kind.only_restricts_writes()
            && column.as_ref().is_some_and(|column| {
                self.reads_source_column(column, catalog)
                    || (*kind != Drop && self.may_use(column, catalog))
            });
        let breaks_statement = matches!(kind, Drop | Rename)
            && self.statements.iter().any(|sql| impact.is_named_in(&sql.as_str().into()));
        breaks_input || breaks_statement || self.subscription.is_broken_by(impact)
    }

    /// A feed follows only the renames that come after its creation.
    fn is_blocked_by(&self, impact: &Impact, catalog: &Catalog) -> bool {
        let renames_input = impact.kind == ImpactKind::Rename
            && impact.relation == self.subscription.source
            && impact.column.as_ref().is_none_or(|column| self.read_columns.contains(column));
        renames_input || self.is_broken_by(impact, catalog)
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        if !cx.is_worker() {
            return None;
        }
        let saving = if self.at_least_once || cx.config.has_bug(PartBug::CursorAfterEffects) {
            CursorSaving::AtNextPoll
        } else {
            CursorSaving::WithEffects
        };
        let sink = Rc::<Self>::clone(&self);
        Some(Box::new(Pipeline::start(&self.subscription, sink, saving, cx)))
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(ConsumerObserver::new(self))
    }
}
