//! Writes a playground scenario of a design.
//!
//! The scenario lets the user watch the design under traffic, and contains none of the user's rows
//! or arguments. It must also fit in a link. Every value is therefore a function of a row number,
//! so rows take one `generate_series` per table, and the workload's integer parameters select
//! existing rows. The run has no end, so that the user has time to change the load or crash a node.
//!
//! `generator` makes the rows and queries, and this module writes the scenario's text.

mod generator;

use super::check_backfills;
use super::database::Database;
use super::scope::Scope;
use crate::Advisor;
use crate::export::quote;
use crate::model::Design;
use alloc::{format, string::String, vec::Vec};
use generator::{Generator, Query, ROWS};
use shardlab_base::number::pluralize;
use shardlab_lab_sql::language::command::to_scenario_line;
use shardlab_runtime::lab::Registry;
use shardlab_runtime::session::Session;
use shardlab_sql::Dialect;
use shardlab_sql::parse::{lexemes, without_double_quotes};

pub(super) static LABS: Registry = Registry::new(&[&shardlab_lab_sql::LAB]);

const MAX_TABLES: usize = 16;
const MAX_TEMPLATES: usize = 24;
const SETUP_START_MS: usize = 100;
/// The time allowed for each statement of the setup, plus 1 ms for every `SHARDS_PER_SETUP_MS`
/// shards.
const SETUP_MS_PER_STATEMENT: usize = 20;
const SHARDS_PER_SETUP_MS: usize = 4;
/// The further time allowed for an index, which is built online in several steps.
const SETUP_MS_PER_INDEX: usize = 60;
/// The shares of a workload are written in tenths of a percent.
const TOTAL_SHARES: u32 = 1_000;
/// Starts a line that continues the previous command.
const INDENT: &str = "\n         ";

/// A playground scenario of the design under its traffic, without the user's rows or arguments.
pub fn scenario(advisor: &Advisor, design: &Design) -> Result<String, String> {
    check_backfills(advisor, design)?;
    let scope = Scope::new(advisor, MAX_TABLES, MAX_TEMPLATES);
    let mut generator = Generator::new(&scope, design);
    let Setup { text: setup, end_ms: start } = setup(&generator.database)?;
    let mut queries = generator.logged_queries();
    let traffic = if queries.is_empty() {
        queries = generator.key_lookups();
        "No logged statement could be used, so the traffic is an assumed lookup by key on each \
         table."
            .into()
    } else {
        let percent = queries.iter().map(|query| query.weight).sum::<f64>() * 100.0;
        format!(
            "The statements make up {percent:.0} % of the understood calls, and each commits on \
             its own."
        )
    };
    if queries.is_empty() {
        return Err("none of the tables can be simulated".into());
    }
    let text = format!(
        "title    Your design for {}\n\
         summary  {} of your {}, with generated rows and values and without foreign \
         keys. {traffic} Shardlab's own planner routes the queries, so their routes can differ \
         from those in the report.\n\
         {setup}at {start}ms workload 200/s{}\n\
         end      never\n",
        advisor.options.target.name(),
        scope.tables.len(),
        pluralize(design.tables.len(), "table"),
        workload(&queries, generator.hot_share()),
    );
    // `without_double_quotes` expands the escapes of a string that it rewrites. That can produce
    // control characters, which must not reach the scenario.
    let text = text.replace(|symbol| symbol != '\n' && quote::is_unprintable(symbol), " ");
    let diagnostics = Session::open(LABS, &text).diagnostics();
    match diagnostics.into_iter().find(|diagnostic| !diagnostic.is_warning) {
        Some(error) => Err(error.message),
        None => Ok(text),
    }
}

/// The lines of a scenario that declare a cluster and create its tables and rows.
pub(super) struct Setup {
    pub(super) text: String,
    /// A time by which the tables are loaded.
    pub(super) end_ms: usize,
}

/// The setup that reproduces `database`.
pub(super) fn setup(database: &Database) -> Result<Setup, String> {
    if !database.script.iter().all(|sql| fits_scenario(sql)) {
        return Err("a scenario cannot hold a name that has a double quote".into());
    }
    let shards = database.cluster.shards().len();
    let run = to_scenario_line("loader", &database.script.join(";\n"));
    // Each statement is a string of its own, and gets a line of its own.
    let run = run.replace(";\" \"", &format!(";\"{INDENT}\""));
    let statement_ms = SETUP_MS_PER_STATEMENT + shards / SHARDS_PER_SETUP_MS;
    let is_index =
        |sql: &&String| sql.starts_with("create index") || sql.starts_with("create unique index");
    let indexes_ms = database.script.iter().filter(is_index).count() * SETUP_MS_PER_INDEX;
    Ok(Setup {
        text: format!("sql      {shards} shards\nat {SETUP_START_MS}ms {run}\n"),
        // The second `SETUP_START_MS` is a margin between the setup and the traffic.
        end_ms: 2 * SETUP_START_MS + database.script.len() * statement_ms + indexes_ms,
    })
}

/// Whether SQL can be put in a scenario. A double quote would end the scenario's string, and the
/// rest of the SQL would become commands. `without_double_quotes` finds another spelling for most
/// uses of that character, but there is none for a double quote that is part of a name.
pub(super) fn fits_scenario(sql: &str) -> bool {
    !without_double_quotes(sql).contains('"')
}

/// The options of the `workload` command: its parameters, and each query with its share.
fn workload(queries: &[Query], hot_share: Option<f64>) -> String {
    let mut text = String::new();
    let uses = |parameter| queries.iter().any(|query| query.sql.contains(parameter));
    if uses(generator::ROW) {
        let shape =
            hot_share.map_or("uniform".into(), |share| format!("hot {:.0}%", share * 100.0));
        text += &format!(", row_no {shape} of {ROWS}");
    }
    if uses(generator::NEW_ROW) {
        text += &format!(", new_no unique from {}", ROWS + 1);
    }
    // Every query gets at least one share, and the first takes the rounding error. The first is the
    // most frequent of at most `MAX_TEMPLATES`, so the others cannot use up the total.
    let total: f64 = queries.iter().map(|query| query.weight).sum();
    let share = |query: &Query| ((query.weight / total * f64::from(TOTAL_SHARES)) as u32).max(1);
    let mut shares: Vec<_> = queries.iter().map(share).collect();
    shares[0] = TOTAL_SHARES - shares[1..].iter().sum::<u32>();
    for (number, (Query { name, sql, .. }, share)) in (1..).zip(queries.iter().zip(shares)) {
        let name =
            name.to_ascii_lowercase().replace(|symbol: char| !symbol.is_ascii_alphanumeric(), "-");
        let sql = single_line(&without_double_quotes(sql));
        text += &format!(
            ",{INDENT}{}% q{number}-{} \"{sql}\"",
            f64::from(share) / 10.0,
            name.trim_matches('-')
        );
    }
    text
}

/// Drops comments and collapses white space.
fn single_line(sql: &str) -> String {
    let mut line = String::new();
    let mut previous_end = None;
    for token in lexemes(sql, Dialect::Postgres).unwrap_or_default() {
        // Tokens are slices of `sql`, so their addresses show whether anything lay between them.
        let range = token.as_bytes().as_ptr_range();
        if previous_end.is_some_and(|end| end != range.start) {
            line.push(' ');
        }
        previous_end = Some(range.end);
        line += &quote::single_line(token);
    }
    line
}
