//! The scripts and the runbook that take a database to a design.

mod runbook;
mod source;
pub(crate) mod transfer;

use crate::ddl;
use crate::plan::{Plan, speaks_postgres};
use crate::quote::{identifier, mysql_identifier};
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_advisor_model::{Design, Export, ExportFile, Options, Schema, Target};

/// The part of a migration that depends on the target.
pub(crate) struct Deployment {
    pub files: Vec<ExportFile>,
    pub validation: &'static str,
    /// The cluster and the environment that the commands expect, in Markdown.
    pub requirements: &'static str,
    /// Shell commands that create the tables.
    pub create: String,
    /// Shell commands to run after the rows are copied.
    pub finish: String,
    /// Behavior that differs from a single server's, in Markdown.
    pub differences: &'static [&'static str],
}

pub(crate) fn file(name: &str, text: String) -> ExportFile {
    ExportFile { name: name.into(), text }
}

pub(crate) fn sql_file(name: &str, purpose: &str, statements: &[String]) -> ExportFile {
    file(name, format!("-- {purpose}\n\n{}", ddl::script(statements)))
}

pub(crate) fn shell_file(name: &str, purpose: &str, commands: &str) -> ExportFile {
    file(name, format!("#!/bin/bash\n# {purpose}\nset -euo pipefail\n\n{commands}\n"))
}

/// Adds the scripts for the source database and the runbook.
pub(crate) fn assemble(
    schema: &Schema,
    design: &Design,
    options: &Options,
    plan: &Plan,
    deployment: Deployment,
) -> Export {
    let runbook = runbook::render(plan, design, options, &deployment);
    let mut files = deployment.files;
    if speaks_postgres(plan.target) && !plan.views.is_empty() {
        files.push(sql_file(
            "views.sql",
            "Unchanged from the source, and not validated.",
            &plan.views,
        ));
    }
    let migrated = crate::migrated_schema(schema, design);
    let mut dialects = vec![source::Dialect {
        suffix: "",
        quote: identifier,
        column_type: |it| it.sql_type.clone(),
    }];
    if plan.target == Target::Vitess {
        let column_type = crate::mysql::column_type;
        dialects.push(source::Dialect { suffix: "-mysql", quote: mysql_identifier, column_type });
    }
    for dialect in dialects {
        files.extend(dialect.backfill(&migrated, design));
        files.push(dialect.preflight(plan));
    }
    files.push(file("runbook.md", runbook));
    Export { files, validation: deployment.validation.into() }
}
