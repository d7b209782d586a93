//! Replaces a column under traffic, by the expand and contract pattern.
//!
//! The schema and the application cannot change at the same instant. A migration therefore takes
//! small steps, each of which is compatible with the one before. For example, to replace `likes`
//! with `like_count`, it adds `like_count`, has the application write both columns, and copies the
//! existing values (the backfill). It then switches reads to `like_count`, stops writing `likes`,
//! and finally drops `likes`. Each change of the schema is an ordinary ALTER TABLE, which the
//! database runs as a job that publishes a new version of the table.
//!
//! A *release* is a version of the application's statements, and a *wave* is a group of shards that
//! are backfilled at the same time. A worker runs the steps (`runner`) and tells `clients` when to
//! change its release (`application`). `rewrite` derives the statements of each release, and
//! `refusal` finds those for which it cannot. `observer` follows each `event`, and checks that the
//! two columns agree.
//!
//! The crate root defines *worker* and `clients`.

mod application;
mod event;
mod mentions;
mod observer;
mod refusal;
mod rewrite;
mod runner;

pub(crate) use event::Released;

use super::{Deployment, Observer, Part, PartContext, PartKind, PartSpec};
use crate::bugs::PartBug;
use crate::kind::{BackgroundWork, option_help};
use crate::{ClusterOptions, Footprint, Impact, PartId, unhandled_option};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::command_doc;
use shardlab_base::text::{InvariantDoc, KeywordDoc, MetricDoc, ParseResult, Reader};
use shardlab_runtime::lab::BugDoc;
use shardlab_sql::Dialect;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::parse as parse_sql;
use shardlab_sql::parse::schema::AlterTableAction;
use shardlab_sql::parse::statement::Statement;
use shardlab_workload::substitute;

pub(super) const KIND: PartKind = PartKind {
    command: command_doc!(
        "migrate-column",
        "replaces a column under traffic, by expand and contract",
        "migrate-column posts, old likes, new \"like_count bigint\""
    ),
    title: "Schema migration",
    example: "migrate-column posts, old likes, new \"like_count bigint\"",
    requires: "1 worker",
    background_work: BackgroundWork::Unmeasured,
    options: &[
        option_help!("old", "the column that the workload's statements use", "old likes"),
        option_help!("new", "name and type of its replacement", "new \"like_count bigint\""),
        option_help!(
            "steps",
            "the steps to run, in order",
            "steps \"expand dual-write backfill read-new stop-old contract\""
        ),
        option_help!("wave", "shards that are backfilled at the same time", "wave 10"),
        option_help!("batch", "rows per backfill transaction", "batch 100"),
    ],
    metrics: &[
        MetricDoc::time(
            "schema-change-time",
            "duration of a column migration, or its age if it is unfinished",
            "the migration ran for {value}",
        ),
        MetricDoc::count(
            "expanded-shards",
            "shards that have added a migration's new column",
            "{count} shard[s] added the new column",
        ),
        MetricDoc::count(
            "contracted-shards",
            "shards that have dropped a migration's old column",
            "{count} shard[s] dropped the old column",
        ),
        MetricDoc::count(
            "backfilled-rows",
            "rows that a migration's acknowledged batches copied to the new column",
            "the backfill copied {count} row[s]",
        ),
        MetricDoc::count(
            "missing-column-errors",
            "application statements that named a migrated column which the table lacked",
            "{count} statement[s] failed on a missing column",
        ),
        MetricDoc::count(
            "schema-change-retries",
            "statements that a column migration repeated after an error",
            "the migration retried {count} statement[s]",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: INVARIANT,
        help: "a migration's two columns agree in every row when reads switch and when dual writes \
               end",
        held: "the new column matched the old one",
        violated: "the new column had missing or outdated values",
    }],
    events: &[
        KeywordDoc::new("expand-started", "a migration begins to add its new column to the shards"),
        KeywordDoc::new(
            "backfill-started",
            "a migration begins to copy the old column to the new one",
        ),
        KeywordDoc::new(
            "contract-started",
            "a migration begins to drop its old column from the shards",
        ),
        KeywordDoc::new("column-migrated", "a migration has completed its last step"),
    ],
    bugs: &[BugDoc {
        bug: PartBug::BackfillStaleValues,
        keyword: "backfill-stale-values",
        help: "a backfill writes the values that it read earlier, over any dual write since",
    }],
    parse,
};

const INVARIANT: &str = "columns-agree";

/// The releases in the order of their deployment. `behavior` describes each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Release {
    #[default]
    Original,
    DualWrite,
    ReadNew,
    StopOld,
}

impl Release {
    fn behavior(self) -> &'static str {
        match self {
            Self::Original => "uses the old column",
            Self::DualWrite => "reads old, writes both",
            Self::ReadNew => "reads new, writes both",
            Self::StopOld => "uses the new column",
        }
    }
}

/// One step of a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// Adds the new column, which changes only metadata.
    Expand,
    /// Switches the application to a release, and waits for the earlier releases to drain.
    Deploy(Release),
    /// Copies the old column to the new one on each shard, in batches.
    Backfill,
    /// Looks for rows that the backfill missed because they changed shards.
    Verify,
    /// Makes the new column NOT NULL, if the old one is.
    SetNotNull,
    /// Lets the old column be NULL, because inserts are about to omit it.
    DropNotNull,
    /// Drops the old column, which changes only metadata.
    Contract,
    Done,
}

/// The steps that a scenario can reorder, in the safe order.
const SAFE_ORDER: [Step; 6] = [
    Step::Expand,
    Step::Deploy(Release::DualWrite),
    Step::Backfill,
    Step::Deploy(Release::ReadNew),
    Step::Deploy(Release::StopOld),
    Step::Contract,
];

impl Step {
    fn name(self) -> &'static str {
        match self {
            Self::Expand => "expand",
            Self::Deploy(Release::Original | Release::DualWrite) => "dual-write",
            Self::Deploy(Release::ReadNew) => "read-new",
            Self::Deploy(Release::StopOld) => "stop-old",
            Self::Backfill => "backfill",
            Self::Verify => "verify",
            Self::SetNotNull => "set-not-null",
            Self::DropNotNull => "drop-not-null",
            Self::Contract => "contract",
            Self::Done => "done",
        }
    }
}

/// The settings of a `migrate-column` command. The names are lowercase identifiers that need no
/// quotes.
#[derive(Debug, Default)]
struct Migration {
    table: String,
    /// The column to replace.
    old: String,
    /// The column that replaces it.
    new: String,
    new_type: String,
    steps: Vec<Step>,
    /// The number of shards in a wave.
    wave: u64,
    /// The most rows that one transaction of the backfill copies.
    batch: u64,
}

/// The table in which every migration records its progress.
const CHECKPOINT_TABLE: &str = "schema_migrations";

/// If the session called `client` belongs to a migration among `parts`, returns the column that the
/// migration copies.
#[must_use]
pub fn migration_source<'p>(client: &str, parts: &'p [Rc<Deployment>]) -> Option<&'p str> {
    let part = PartId::of_session(client)?;
    parts.get(usize::from(part.0))?.footprint().replaced_column
}

const ROW_IDS_HIDDEN: &str = "the column `rowid` hides the row IDs that the backfill needs";

impl Migration {
    /// The statement of `Step::Expand`.
    fn expand_statement(&self) -> String {
        format!(
            "alter table {} add column if not exists {} {}",
            self.table, self.new, self.new_type
        )
    }

    /// The reason why the migration would lose data in its table, or could never finish. The new
    /// column inherits only NOT NULL, so whatever else the old one enforces or supplies would
    /// vanish with it.
    fn obstacle(&self, catalog: &Catalog) -> Option<String> {
        let Self { old, new, .. } = self;
        let table = catalog.tables.get(&self.table)?;
        if table.column_position("rowid").is_some() || new == "rowid" {
            return Some(ROW_IDS_HIDDEN.into());
        }
        if table.column_position(new).is_some() {
            return Some(format!("the column `{new}` already exists"));
        }
        let position = table.column_position(old)?;
        let column = &table.columns[position];
        let is_constrained = table.foreign_keys.iter().any(|key| key.columns.contains(&position))
            || table.checks.iter().any(|check| check.references_column(position));
        let property = if table.sharding.columns.contains(&position) {
            "is part of the shard key"
        } else if column.default_source.is_some() || column.generated.is_some() {
            "has a default or is generated"
        } else if is_constrained {
            "has a constraint"
        } else if table.indexes.iter().any(|index| index.references_column(position)) {
            "is indexed"
        } else if table.feeds_generated_column(position) {
            "is read by a generated column"
        } else if table.is_partitioned_by(position) {
            "is part of a partition key"
        } else if catalog.views.values().any(|view| refusal::uses_old_column(view, self, catalog)) {
            "is read by a view"
        } else {
            return None;
        };
        Some(format!("`{old}` {property}, which would not carry over to `{new}`"))
    }

    /// Checks the names and the type, which the migration puts into its statements as they are.
    fn validate(&self) -> Result<(), String> {
        if self.old.is_empty() || self.new_type.is_empty() || self.old == self.new {
            return Err(format!("expected two different columns, as in `{}`", KIND.example));
        }
        let mut names = [&self.table, &self.old, &self.new].into_iter();
        if let Some(name) = names.find(|name| !shardlab_sql::parse::is_bare_name(name)) {
            return Err(format!("expected a lowercase SQL name, found `{name}`"));
        }
        match parse_sql(&self.expand_statement(), Dialect::Postgres).as_deref() {
            Ok([parsed]) if adds_plain_column(&parsed.statement) => Ok(()),
            _ => Err(format!("expected a type without constraints, found `{}`", self.new_type)),
        }
    }
}

/// Whether `statement` only adds one column, without a default or constraints.
fn adds_plain_column(statement: &Statement) -> bool {
    let Statement::AlterTable(alter) = statement else { return false };
    matches!(&alter.actions[..], [AlterTableAction::Add(added)] if added.plain_column().is_some())
}

#[expect(clippy::needless_pass_by_value, reason = "the signature of `PartKind::parse`")]
fn parse(table: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let steps = with_implicit_steps(&SAFE_ORDER);
    let mut spec =
        Migration { table: (*table).into(), steps, wave: 10, batch: 100, ..Migration::default() };
    while reader.accept(",") {
        match reader.one_of(&["old", "new", "steps", "wave", "batch"])? {
            "old" => spec.old = reader.text("a column")?.into(),
            "new" => {
                let text = reader.text("a column and its type")?.trim();
                let Some((name, data_type)) = text.split_once(' ') else {
                    return reader.expected("a column and its type in quotes");
                };
                spec.new = name.into();
                spec.new_type = data_type.into();
            }
            "steps" => spec.steps = with_implicit_steps(&parse_steps(reader)?),
            "wave" => spec.wave = reader.count("a number of shards", 1, 128)?,
            "batch" => spec.batch = reader.count("a number of rows", 1, 1_000)?,
            other => return unhandled_option(other, reader),
        }
    }
    spec.validate().or_else(|message| reader.fail(message))?;
    Ok(Rc::new(spec))
}

fn parse_steps(reader: &mut Reader<'_, '_>) -> ParseResult<Vec<Step>> {
    let mut steps: Vec<Step> = Vec::new();
    for word in reader.text("a list of steps")?.split_whitespace() {
        let Some(step) = SAFE_ORDER.into_iter().find(|step| step.name() == word) else {
            return reader.fail_not_one_of(word, &SAFE_ORDER.map(Step::name));
        };
        if steps.contains(&step) {
            return reader.fail(format!("`{word}` is listed twice"));
        }
        if step == Step::Backfill
            && (!steps.contains(&Step::Expand) || steps.contains(&Step::Contract))
        {
            return reader.fail("`backfill` must follow `expand` and precede `contract`".into());
        }
        // The application never returns to an earlier release, so such a step would do nothing.
        if let Step::Deploy(release) = step
            && let Some(later) = steps
                .iter()
                .find(|listed| matches!(listed, Step::Deploy(other) if *other > release))
        {
            return reader.fail(format!("`{word}` must precede `{}`", later.name()));
        }
        steps.push(step);
    }
    if steps.is_empty() {
        return reader.fail("expected at least one step".into());
    }
    Ok(steps)
}

/// Adds the steps that a scenario cannot list: `Verify`, `SetNotNull` and `DropNotNull`.
fn with_implicit_steps(listed: &[Step]) -> Vec<Step> {
    let mut steps = Vec::new();
    for step in listed {
        let abandons_old_column = matches!(step, Step::Deploy(Release::StopOld) | Step::Contract);
        if abandons_old_column && !steps.contains(&Step::SetNotNull) {
            // In this order, one of the two columns rejects a NULL at all times.
            steps.extend([Step::SetNotNull, Step::DropNotNull]);
        }
        steps.push(*step);
        if *step == Step::Backfill {
            steps.push(Step::Verify);
        }
    }
    steps
}

impl PartSpec for Migration {
    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String> {
        (cluster.workers == 0).then(|| "a migration runs on a worker; add `1 worker`".into())
    }

    fn footprint<'a>(&'a self, name: &'a str) -> Footprint<'a> {
        Footprint {
            replaced_column: Some(&self.old),
            private_relations: Vec::from([CHECKPOINT_TABLE.into()]),
            ..Footprint::of_table(name)
        }
    }

    fn conflict(&self, other: &Deployment) -> Option<&'static str> {
        // Any value will do for the parameters, since only the names in a statement matter here.
        let needs_rewrite = |template: &str| {
            let sql = substitute(template, |_| "1".into());
            rewrite::rewrite(&sql.into(), self, /* table */ None, Release::ReadNew) != Ok(None)
        };
        if other.footprint().statements.into_iter().any(needs_rewrite) {
            return Some("a migration does not rewrite a worker's statements on its old column");
        }
        let holds_values = ["salt", "copy"].iter().any(|keyword| other.is(keyword, &self.table));
        holds_values.then_some("a migration misses the values that are kept outside its table")
    }

    fn is_blocked_by(&self, impact: &Impact, _: &Catalog) -> bool {
        let is_on_either = impact.is_on_column(&self.table, &self.old)
            || impact.is_on_column(&self.table, &self.new);
        impact.renames_table(&self.table) || (is_on_either && !impact.kind.only_restricts_writes())
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        if cx.is_client() {
            Some(Box::new(application::Application::new(self)))
        } else if cx.worker() == Some(cx.node()) {
            Some(Box::new(runner::Runner::start(self, cx)))
        } else {
            None
        }
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(observer::MigrationObserver::new(self))
    }
}
