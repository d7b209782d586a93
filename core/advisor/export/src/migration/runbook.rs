//! Writes `runbook.md`, which leads the user through the migration.
//!
//! The order of the steps is the same for all targets, and the `Deployment` supplies the commands
//! that differ. A step with nothing to do, such as the backfill of a design that has none, yields
//! empty text and is left out.

use super::{Deployment, transfer::PSQL};
use crate::plan::{Plan, is_relational, partitions_every_table, speaks_postgres};
use crate::quote::{join, markdown};
use crate::{backfills, ddl};
use alloc::{format, string::String, vec::Vec};
use shardlab_advisor_model::{Design, Options, Target};

const SWITCH: &str = "Compare the target's row counts with a new run of `preflight.sql`, and run \
    the application's tests. Point the application at the target and allow writes.\n\n\
    **Rollback.** Until the target accepts a write, point the application back at the source. \
    After that, the new rows must be copied back. Keep the source read-only until a backup of the \
    target has been restored successfully.";

pub(super) fn render(
    plan: &Plan,
    design: &Design,
    options: &Options,
    deployment: &Deployment,
) -> String {
    let steps = [
        ("Review the design", placements(plan)),
        ("Accept the repairs", repairs(plan)),
        ("Backfill the shard keys", backfill(design)),
        ("Change the application", application(plan, deployment)),
        ("Check the rows", preflight()),
        ("Create the target", create(plan, deployment)),
        ("Stop writes and copy the rows", copy(plan, deployment)),
        ("Switch over", SWITCH.into()),
    ];
    let steps = steps.iter().filter(|it| !it.1.is_empty()).zip(1..);
    format!(
        "# Migration to {}\n\nPlanned for {} shards. {}\n\n\
         Rehearse every step on a restored backup. Set `SOURCE` to the connection URI of the \
         present database. Names are unqualified, so its tables must be on the search path. \
         {}\n\n{}\n",
        plan.target.name(),
        options.shards,
        deployment.validation,
        source_note(plan.target),
        join(steps, "\n\n", |((title, text), number)| format!("## {number}. {title}\n\n{text}"))
    )
}

fn source_note(target: Target) -> &'static str {
    if target == Target::Vitess {
        "The commands assume PostgreSQL; for MySQL, use the files with `-mysql` in their names, and \
         give the SQL files to `mysql --binary-mode --default-character-set=utf8mb4`."
    } else {
        "The commands assume PostgreSQL; convert a MySQL database first, for example with pgloader."
    }
}

fn commands(lines: &str) -> String {
    format!("```sh\n{}\n```", lines.trim_end())
}

fn on_source(file: &str) -> String {
    commands(&format!("{PSQL} -At -d \"$SOURCE\" -f {file}"))
}

/// A Markdown table with escaped cells, or empty text if there are no rows.
fn table<const N: usize>(headers: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let rows = join(rows, "\n", |cells| format!("| {} |", join(cells, " | ", |it| markdown(&it))));
    if rows.is_empty() {
        return rows;
    }
    format!("| {} |\n|{}\n{rows}", headers.join(" | "), " --- |".repeat(N))
}

fn placements(plan: &Plan) -> String {
    let rows = plan.tables.iter().map(|it| {
        let (placement, key) = match plan.target {
            target if partitions_every_table(target) => {
                ("partitioned", it.partition_and_sort_key().0)
            }
            Target::CockroachDb => ("ranges", it.primary_key()),
            Target::MongoDb if it.is_reference() => ("unsharded", it.key()),
            _ => (it.design.placement.keyword(), it.key()),
        };
        [it.name.clone(), placement.into(), key.join(", "), it.design.global_indexes.join(", ")]
    });
    table(["Table", "Placement", "Key", "Global indexes"], rows)
}

fn repairs(plan: &Plan) -> String {
    let rows = plan.refused().cloned().map(|it| [it.table, it.constraint, it.reason, it.repair]);
    table(["Table", "Constraint", "Problem", "Repair in this export"], rows)
}

fn backfill(design: &Design) -> String {
    let rows = backfills(design).into_iter().map(|step| {
        let (relation, key) = (step.relation, design.tables[step.table].key.join(", "));
        [relation.table.clone(), key, relation.parent.clone(), relation.columns.join(", ")]
    });
    let order = table(["Table", "New column", "Copied from", "Through"], rows);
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

fn application(plan: &Plan, deployment: &Deployment) -> String {
    let first = if is_relational(plan.target) {
        "Add the shard key to the queries that the report lists."
    } else {
        "Rewrite the SQL. The export maps tables one to one, and does not denormalize joins."
    };
    let list =
        join([&first].into_iter().chain(deployment.differences), "\n", |it| format!("- {it}"));
    let rows = plan.tables.iter().flat_map(|owner| {
        owner.lookups.iter().map(|it| [&it.table.name, &owner.name, &it.column].map(String::clone))
    });
    let lookups = table(["Lookup table", "Finds rows of", "By"], rows);
    let usage = match plan.target {
        _ if lookups.is_empty() => return list,
        Target::Vitess => "VTGate maintains the lookup tables and routes by them.",
        Target::Postgres => {
            "Triggers maintain the lookup tables, but the planner does not use them. Read the \
             shard key from the lookup table, then query with it."
        }
        _ => {
            "The copy fills the lookup tables; from then on, the application maintains them. Write \
             an entry before its row and delete it after. To find a row, read its key there first."
        }
    };
    format!("{list}\n\n{usage}\n\n{lookups}")
}

fn preflight() -> String {
    format!(
        "{}\n\nGive every row a shard key: NULL keys are refused or gather on one shard. Rows that \
         are \"not in\" their parent refer to another key's rows, which rules out that foreign key.",
        on_source("preflight.sql")
    )
}

fn create(plan: &Plan, deployment: &Deployment) -> String {
    let mut text = format!("{}\n\n{}\n\n", deployment.requirements, commands(&deployment.create));
    if !speaks_postgres(plan.target) {
        return text
            + "Views, functions, triggers, grants and expression indexes are not exported.";
    }
    text += "Extensions, functions, triggers, grants, row security, exclusion constraints, \
             collations, index options (also DEFERRABLE and NULLS NOT DISTINCT) and existing \
             partitions are not exported. Each serial column gets a sequence of its own, with a \
             step of 1. First create the extensions and functions that the definitions use.";
    let omitted: Vec<_> = plan.tables.iter().flat_map(ddl::omitted_indexes).collect();
    if !omitted.is_empty() {
        text += &format!(
            " Recreate these indexes by hand: {}.",
            join(omitted, ", ", |it| markdown(&it.name))
        );
    }
    if !plan.views.is_empty() {
        text += " Apply `views.sql` to the target last.";
    }
    text
}

fn copy(plan: &Plan, deployment: &Deployment) -> String {
    format!(
        "The script copies {} one after another, so writes must stay stopped until the switch. \
         The rehearsal shows for how long. If that is too long, copy from a snapshot and apply \
         later changes by change data capture, which this export does not set up. After a \
         failure, empty the target before you try again.\n\n{}",
        shardlab_base::number::pluralize(plan.tables.len(), "table"),
        commands(&format!("bash copy-data.sh\n{}", deployment.finish))
    )
}
