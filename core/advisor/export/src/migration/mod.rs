//! The scripts and the runbook that take a database to a design.
//!
//! Each target describes its own part of a migration in a `Deployment`, and `assemble` adds the
//! rest. `source` writes the scripts that prepare and check the present database, `transfer` helps
//! the targets write the script that copies the rows, and `runbook` puts the steps in order.

pub(crate) mod runbook;
mod source;
pub(crate) mod transfer;

use crate::ddl;
use crate::plan::{Plan, speaks_postgres};
use crate::quote::{identifier, is_allowed_in_file, join, mysql_identifier};
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_advisor_model::{Design, Export, ExportFile, Options, Target};

/// The part of a migration that depends on the target.
pub(crate) struct Deployment {
    pub files: Vec<ExportFile>,
    /// A statement of how far the test suite has validated exports for this target.
    pub validation: &'static str,
    /// The cluster and the environment that the commands expect, in Markdown.
    pub requirements: &'static str,
    /// Shell commands that create the tables.
    pub create: String,
    /// Shell commands to run after `copy-data.sh`; empty if there are none.
    pub finish: String,
    /// Behavior that differs from a single server's, in Markdown.
    pub differences: &'static [&'static str],
}

/// psql and the server must agree with us on where a string ends. In an encoding such as Shift JIS,
/// the last byte of a UTF-8 character can swallow the quote after it.
const PSQL_SETTINGS: &str = "SET client_encoding = 'UTF8';\nSET standard_conforming_strings = on;";

/// An exported file, with any unprintable character replaced.
///
/// The replacement is a last defense, since literals escape their control characters and
/// `Advisor::new` refuses them in names. It matters because psql drops the rest of a line after a
/// NUL.
pub(crate) fn file(name: &str, text: &str) -> ExportFile {
    let text = text.replace(|character| !is_allowed_in_file(character), "\u{fffd}");
    ExportFile { name: name.into(), text }
}

/// A script for psql. `purpose` becomes its opening comment.
pub(crate) fn psql_file(name: &str, purpose: &str, statements: &[String]) -> ExportFile {
    file(name, &format!("-- {purpose}\n\n{PSQL_SETTINGS}\n\n{}", ddl::script(statements)))
}

/// A file for MySQL or Cassandra.
pub(crate) fn sql_file(name: &str, purpose: &str, statements: &[String]) -> ExportFile {
    file(name, &format!("-- {purpose}\n\n{}", ddl::script(statements)))
}

pub(crate) fn shell_file(name: &str, purpose: &str, commands: &str) -> ExportFile {
    file(name, &format!("#!/bin/bash\n# {purpose}\nset -euo pipefail\n\n{commands}\n"))
}

/// The foreign keys that hold only if related rows share their shard key, if there are any.
fn widened_foreign_keys(plan: &Plan) -> Option<ExportFile> {
    const NAME: &str = "widened-foreign-keys.sql";
    const PURPOSE: &str =
        "Optional. Keep only the keys for which preflight.sql finds no exception.";
    let suggested: Vec<_> =
        plan.tables.iter().flat_map(|table| &table.optional_foreign_keys).collect();
    if suggested.is_empty() {
        return None;
    }
    let relations = suggested.iter().map(|key| &key.relation);
    let additions = if plan.target == Target::Vitess {
        crate::mysql::add_foreign_keys(plan, relations)
    } else {
        relations.map(|relation| ddl::add_foreign_key(relation, identifier)).collect()
    };
    let statements = suggested.iter().zip(additions).map(|(key, addition)| {
        join(key.warnings(), "", |warning| format!("-- {warning}\n")) + &addition
    });
    Some(if plan.target == Target::Vitess {
        let select_keyspace = format!("USE {}", crate::vitess::SHARDED);
        sql_file(NAME, PURPOSE, &Vec::from_iter([select_keyspace].into_iter().chain(statements)))
    } else {
        psql_file(NAME, PURPOSE, &Vec::from_iter(statements))
    })
}

/// Adds the scripts for the source database and the runbook.
pub(crate) fn assemble(
    design: &Design,
    options: &Options,
    plan: &Plan,
    deployment: Deployment,
) -> Export {
    let runbook = runbook::render(plan, design, options, &deployment);
    let mut files = deployment.files;
    if speaks_postgres(plan.target) && !plan.views.is_empty() {
        files.push(psql_file(
            "views.sql",
            "The source's views, which are not adapted to the design.",
            &plan.views,
        ));
    }
    files.extend(widened_foreign_keys(plan));
    let mut dialects = vec![source::Dialect {
        suffix: "",
        make_file: psql_file,
        quote: identifier,
        column_type: |column| column.sql_type.clone(),
    }];
    // Users of Vitess mostly come from MySQL, so they get the source's scripts in both dialects.
    if plan.target == Target::Vitess {
        dialects.push(source::Dialect {
            suffix: "-mysql",
            make_file: sql_file,
            quote: mysql_identifier,
            column_type: crate::mysql::column_type,
        });
    }
    for dialect in dialects {
        // The online migration to PostgreSQL has a backfill of its own.
        if plan.target != Target::Postgres {
            files.extend(dialect.backfill(&plan.source, design));
        }
        files.push(dialect.preflight(plan));
    }
    files.push(file("runbook.md", &runbook));
    Export { files, validation: deployment.validation.into() }
}
