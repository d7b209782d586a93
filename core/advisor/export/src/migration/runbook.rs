//! Writes `runbook.md`, which leads the user through the migration.
//!
//! PostgreSQL is migrated online, by the steps of `postgres::online`. For the other targets, the
//! order of the steps is the same, and the `Deployment` supplies the commands that differ.
//!
//! Each `…_step` function returns the Markdown of one step. A step with nothing to do, such as the
//! backfill of a design that has none, yields empty text and is left out.

use super::{Deployment, transfer::PSQL};
use crate::plan::{Plan, is_relational, partitions_every_table, speaks_postgres};
use crate::postgres::online;
use crate::quote::{join, markdown};
use crate::{backfills, ddl};
use alloc::{format, string::String, vec::Vec};
use shardlab_advisor_model::{Design, Options, Target};
use shardlab_base::number::pluralize;

const SWITCH_STEP: &str = "Compare the target's row counts with a new run of `preflight.sql`, \
    and run the application's tests. Point the application at the target and allow writes.\n\n\
    **Rollback.** Until the target accepts a write, point the application back at the source. \
    After that, the new rows must be copied back. Keep the source read-only until a backup of the \
    target has been restored successfully.";

const LARGE_TENANT: &str = "Before you choose the servers, check whether the report \
    (`report.html`) names a large tenant. This migration copies all of that tenant to one shard, \
    whose server must be large enough for it from the start.";

const SUPPLY_KEYS: &str = "**Supply each backfilled key.** Once the backfill has added the \
    columns, deploy code that sets them in every INSERT and COPY, to the value of the parent row. \
    The target does not fill them.";

const KEYS_PRECONDITION: &str = "**Do not switch until the deployed application supplies each of \
    these keys in every INSERT and COPY.** The target does not fill them. From the moment of the \
    switch, it refuses a row without its key, or stores the row apart from its parent if the key \
    may be NULL. To check, run the application's tests under `shardlab record --design \
    design.json`, which lists such an INSERT as refused.";

/// A numbered section of a runbook.
pub(crate) struct Step {
    title: &'static str,
    /// In Markdown; empty if there is nothing to do.
    text: String,
}

impl Step {
    pub(crate) fn new(title: &'static str, text: String) -> Self {
        Self { title, text }
    }
}

/// The Markdown of the steps that have something to do.
fn sections(steps: impl IntoIterator<Item = Step>) -> String {
    let needed_steps = steps.into_iter().filter(|step| !step.text.is_empty());
    join(needed_steps.zip(1..), "\n\n", |(Step { title, text }, number)| {
        format!("## {number}. {title}\n\n{text}")
    })
}

/// The text of `runbook-online.md`, for a product whose own tools migrate online.
pub(crate) fn not_run(product: &str, steps: impl IntoIterator<Item = Step>) -> String {
    format!(
        "# Online migration to {product}\n\n**Not run.** These steps follow the documentation of \
         {product}, and have never been run on it. Rehearse them on a restored backup. They \
         replace the steps of `runbook.md` from \"Create the target\" on, and keep writes \
         running.\n\n{}\n",
        sections(steps)
    )
}

fn steps(plan: &Plan, design: &Design, shards: usize, deployment: &Deployment) -> Vec<Step> {
    let mut steps = Vec::from([
        Step::new("Review the design", design_step(plan)),
        Step::new("Accept the repairs", repairs_step(plan)),
    ]);
    let preparation = [
        Step::new("Change the application", application_step(plan, design, deployment)),
        Step::new("Check the rows", preflight_step()),
        Step::new("Create the target", create_step(plan, deployment)),
    ];
    let keys = new_keys(design);
    if plan.target == Target::Postgres {
        steps.extend(online::steps(plan, shards, deployment.requirements, &keys, preparation));
    } else {
        steps.push(Step::new("Backfill the shard keys", backfill_step(design)));
        steps.extend(preparation);
        steps.push(Step::new("Stop writes and copy the rows", copy_step(plan, deployment)));
        steps.push(switch_step(&keys, SWITCH_STEP));
    }
    steps
}

/// The switch, which opens with its precondition if the table `new_keys` lists any backfilled key.
pub(crate) fn switch_step(new_keys: &str, instructions: &str) -> Step {
    let precondition = if new_keys.is_empty() {
        String::new()
    } else {
        format!("{KEYS_PRECONDITION}\n\n{new_keys}\n\n")
    };
    Step::new("Switch over", precondition + instructions)
}

pub(super) fn render(
    plan: &Plan,
    design: &Design,
    options: &Options,
    deployment: &Deployment,
) -> String {
    let sections = sections(steps(plan, design, options.shards, deployment));
    format!(
        "# Migration to {}\n\nPlanned for {}. {}\n\n\
         Rehearse every step on a restored backup. Set `SOURCE` to the connection URI of the \
         present database. Names are unqualified, so its tables must be on the search path. \
         {}\n\n{sections}\n",
        plan.target.name(),
        pluralize(options.shards, "shard"),
        deployment.validation,
        source_note(plan.target)
    )
}

fn source_note(target: Target) -> &'static str {
    if target == Target::Vitess {
        "The commands assume PostgreSQL; for MySQL, use the files with `-mysql` in their names, \
         and give the SQL files to `mysql --binary-mode --default-character-set=utf8mb4`."
    } else {
        "The commands assume PostgreSQL; convert a MySQL database first, for example with pgloader."
    }
}

/// A Markdown block of shell commands.
pub(crate) fn commands(lines: &str) -> String {
    format!("```sh\n{}\n```", lines.trim_end())
}

/// A block with the command that runs a SQL file on the source.
pub(crate) fn on_source(file: &str) -> String {
    commands(&format!("{PSQL} -At -d \"$SOURCE\" -f {file}"))
}

/// A Markdown table with escaped cells, or empty text if there are no rows.
pub(crate) fn markdown_table<const N: usize>(
    headers: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> String {
    let format_row =
        |cells: [String; N]| format!("| {} |", join(cells, " | ", |cell| markdown(&cell)));
    let rows = join(rows, "\n", format_row);
    if rows.is_empty() {
        return rows;
    }
    format!("| {} |\n|{}\n{rows}", headers.join(" | "), " --- |".repeat(N))
}

fn design_step(plan: &Plan) -> String {
    // Some targets do not place a table as the design says, and the runbook shows what they do.
    let rows = plan.tables.iter().map(|table| {
        let (placement, key) = match plan.target {
            target if partitions_every_table(target) => {
                ("partitioned", table.split_primary_key().partition)
            }
            Target::CockroachDb => ("ranges", table.primary_key()),
            Target::MongoDb if table.is_reference() => ("unsharded", table.shard_key()),
            _ => (table.design.placement.keyword(), table.shard_key()),
        };
        let global_indexes = table.design.global_indexes.join(", ");
        [table.name.clone(), placement.into(), key.join(", "), global_indexes]
    });
    let table = markdown_table(["Table", "Placement", "Key", "Global indexes"], rows);
    let has_fixed_shards =
        plan.target != Target::CockroachDb && !partitions_every_table(plan.target);
    if has_fixed_shards { format!("{table}\n\n{LARGE_TENANT}") } else { table }
}

fn repairs_step(plan: &Plan) -> String {
    let rows = plan
        .omissions_and_repairs()
        .cloned()
        .map(|refused| [refused.table, refused.constraint, refused.reason, refused.repair]);
    markdown_table(["Table", "Constraint", "Problem", "Repair in this export"], rows)
}

/// A table of the backfilled keys, in the order in which they are filled.
fn new_keys(design: &Design) -> String {
    let rows = backfills(design).into_iter().map(|step| {
        let relation = step.relation;
        let key = design.tables[step.table].key.join(", ");
        [relation.table.clone(), key, relation.parent.clone(), relation.columns.join(", ")]
    });
    markdown_table(["Table", "New column", "Copied from", "Through"], rows)
}

fn backfill_step(design: &Design) -> String {
    let order = new_keys(design);
    if order.is_empty() {
        return order;
    }
    format!(
        "{order}\n\nAdd the columns:\n\n{}\n\nDeploy code that sets them whenever it inserts a row \
         or changes its parent. Then fill the older rows. Each UPDATE locks the rows that it \
         fills; on a large table, run it for one range of the primary key at a time.\n\n{}",
        on_source("add-keys.sql"),
        on_source("backfill.sql")
    )
}

/// The changes that the application needs, followed by a list of the lookup tables if there are
/// any.
fn application_step(plan: &Plan, design: &Design, deployment: &Deployment) -> String {
    let main_change = if is_relational(plan.target) {
        "Add the shard key to the queries that the report lists."
    } else {
        "Rewrite the SQL. The export maps tables one to one, and does not denormalize joins."
    };
    let supply_keys = (!backfills(design).is_empty()).then_some(&SUPPLY_KEYS);
    let changes = supply_keys.into_iter().chain([&main_change]).chain(deployment.differences);
    let list = join(changes, "\n", |change| format!("- {change}"));
    let rows = plan.tables.iter().flat_map(|owner| {
        owner
            .lookups
            .iter()
            .map(|lookup| [&lookup.table.name, &owner.name, &lookup.column].map(String::clone))
    });
    let lookups = markdown_table(["Lookup table", "Finds rows of", "By"], rows);
    if lookups.is_empty() {
        return list;
    }
    let usage = match plan.target {
        Target::Vitess => "VTGate maintains the lookup tables and routes by them.",
        Target::Postgres => {
            "Triggers maintain the lookup tables, but the planner does not use them. Read the \
             shard key from the lookup table, then query with it."
        }
        _ => {
            "The copy fills the lookup tables; from then on, the application maintains them. An \
             entry and its row are not written atomically, so insert the entry before the row, and \
             delete the entry after the row. Every row can then be found, even after a failure \
             between the two writes.\n\n\
             To find a row, read its shard key and primary key from the lookup table, and then \
             query the table with them. A failed write can leave an entry behind, so ignore any \
             entry whose row is missing or now has another value."
        }
    };
    format!("{list}\n\n{usage}\n\n{lookups}")
}

/// Explains the counts that `source::Dialect::preflight` produces.
fn preflight_step() -> String {
    format!(
        "{}\n\nThe script changes nothing, and prints up to three kinds of count for each \
         table:\n\n\
         - `rows` is the size of the table.\n\
         - `rows without a shard key` should be 0. Give such rows a key before you continue, \
         because the target either refuses them or gathers them all on one shard.\n\
         - `rows whose (columns) is not in parent` tests a wider foreign key that the repairs \
         suggest. It counts the rows that have no parent with the same shard key. If it is 0, you \
         may add that foreign key from `widened-foreign-keys.sql` once the migration is complete. \
         With postgres_fdw, run that file on each shard. Otherwise leave the key out; the rows are \
         copied all the same.",
        on_source("preflight.sql")
    )
}

fn create_step(plan: &Plan, deployment: &Deployment) -> String {
    let mut text = format!("{}\n\n", commands(&deployment.create));
    // The online migration has stated its requirements in an earlier step.
    if plan.target != Target::Postgres {
        text = format!("{}\n\n{text}", deployment.requirements);
    }
    if !speaks_postgres(plan.target) {
        return text
            + "Views, functions, triggers, grants and expression indexes are not exported.";
    }
    text += "Extensions, functions, triggers, rules, grants, row-level security, collations, index \
             options (also NULLS NOT DISTINCT) and existing partitions are not exported. An \
             identity column becomes a column with a default. Sequences keep their names and \
             options, also if several columns or none use them. First create the extensions and \
             functions that the definitions use.";
    let omitted: Vec<_> = plan.tables.iter().flat_map(ddl::omitted_indexes).collect();
    if !omitted.is_empty() {
        text += &format!(
            " Recreate these indexes by hand: {}.",
            join(omitted, ", ", |index| markdown(&index.name))
        );
    }
    if !plan.views.is_empty() {
        text += " Apply `views.sql` to the target last.";
    }
    text
}

fn copy_step(plan: &Plan, deployment: &Deployment) -> String {
    let alternative = if matches!(plan.target, Target::Citus | Target::Vitess) {
        "follow `runbook-online.md` instead"
    } else {
        "copy from a snapshot and apply later changes by change data capture, which this export \
         does not set up"
    };
    format!(
        "The script copies {} one after another, so writes must stay stopped until the switch. \
         The rehearsal shows for how long. If that is too long, {alternative}. After a \
         failure, empty the target before you try again.\n\n{}",
        pluralize(plan.tables.len(), "table"),
        commands(&format!("bash copy-data.sh\n{}", deployment.finish))
    )
}
