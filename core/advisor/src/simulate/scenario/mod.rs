//! A playground scenario of a design.
//!
//! Every value is a function of a row number, so rows take one `generate_series` per table, and
//! the workload's integer parameters select existing rows.
//!
//! The scenario lets the user watch the design under traffic, and contains none of the user's rows
//! or arguments. `generator` makes the rows and queries, and this module writes the scenario's
//! text.

mod generator;

use super::database::Database;
use super::scope::Scope;
use crate::Advisor;
use crate::export::quote;
use crate::model::Design;
use alloc::{format, string::String, vec::Vec};
use generator::{Generator, Query, ROWS};
use shardlab_lab_sql::command::to_scenario_line;
use shardlab_lab_sql::fill;
use shardlab_runtime::lab::Registry;
use shardlab_runtime::session::Session;
use shardlab_sql::Dialect;
use shardlab_sql::parse::{lexemes, without_double_quotes};

pub(super) static LABS: Registry = Registry::new(&[&shardlab_lab_sql::LAB]);

const MAX_TABLES: usize = 16;
const MAX_TEMPLATES: usize = 24;
const SETUP_START_MS: usize = 100;
const SETUP_MS_PER_STATEMENT: usize = 20;
const TRAFFIC_MS: usize = 5_000;
const DRAIN_MS: usize = 1_000;
const INDENT: &str = "\n         ";

/// A playground scenario of the design under its traffic, without the user's rows or literals.
pub fn scenario(advisor: &Advisor, design: &Design) -> Result<String, String> {
    let scope = Scope::new(advisor, MAX_TABLES, MAX_TEMPLATES);
    let mut generator = Generator::new(&scope, design);
    let (setup, start) = setup(&generator.database)?;
    let mut queries = generator.logged_queries();
    let traffic = if queries.is_empty() {
        queries = generator.key_lookups();
        "No logged statement could be used, so the traffic is an assumed lookup by key on each table.".into()
    } else {
        let percent = queries.iter().map(|it| it.weight).sum::<f64>() * 100.0;
        format!("The statements make up {percent:.0} % of your calls, and each commits on its own.")
    };
    if queries.is_empty() {
        return Err("none of the tables can be simulated".into());
    }
    let text = format!(
        "title    Your design for {}\n\
         summary  {} of your {} tables, with generated rows and values and without foreign keys. {traffic}\n\
         {setup}at {start}ms workload 200/s, for {TRAFFIC_MS}ms{}\n\
         end      {}ms\n",
        advisor.options.target.name(),
        scope.tables.len(),
        design.tables.len(),
        workload(&queries, generator.hot_share()),
        start + TRAFFIC_MS + DRAIN_MS,
    );
    // Removing the double quotes of a string also expands its escapes.
    let text = text.replace(|symbol| symbol != '\n' && quote::is_unprintable(symbol), " ");
    let error = Session::open(LABS, &text).diagnostics().into_iter().find(|it| !it.is_warning);
    error.map_or(Ok(text), |it| Err(it.message))
}

/// Declares the cluster and runs the database's script. Also returns a time in milliseconds by
/// which that is done.
pub(super) fn setup(database: &Database) -> Result<(String, usize), String> {
    if !database.script.iter().all(|sql| fits_scenario(sql)) {
        return Err("a scenario cannot hold a name that has a double quote".into());
    }
    let shards = database.cluster.shards().len();
    let run = to_scenario_line(fill::CLIENT, &database.script.join(";\n"));
    let run = run.replace(";\" \"", &format!(";\"{INDENT}\""));
    let end = 2 * SETUP_START_MS + database.script.len() * (SETUP_MS_PER_STATEMENT + shards / 4);
    Ok((format!("sql      {shards} shards\nat {SETUP_START_MS}ms {run}\n"), end))
}

/// Whether SQL can be put in a scenario. A double quote would end the scenario's string, and the
/// rest of the SQL would become commands. Only one inside a name has no other spelling.
pub(super) fn fits_scenario(sql: &str) -> bool {
    !without_double_quotes(sql).contains('"')
}

fn workload(queries: &[Query], hot_share: Option<f64>) -> String {
    let mut text = String::new();
    let uses = |parameter| queries.iter().any(|it| it.sql.contains(parameter));
    if uses(generator::ROW) {
        let shape = hot_share.map_or("uniform".into(), |it| format!("hot {:.0}%", it * 100.0));
        text += &format!(", row_no {shape} of {ROWS}");
    }
    if uses(generator::NEW_ROW) {
        text += &format!(", new_no unique from {}", ROWS + 1);
    }
    // Shares are in tenths of a percent, and the first query takes the rounding error.
    let total: f64 = queries.iter().map(|it| it.weight).sum();
    let mut shares: Vec<_> =
        queries.iter().map(|it| ((it.weight / total * 1e3) as u32).max(1)).collect();
    shares[0] = 1_000 - shares[1..].iter().sum::<u32>();
    for (number, (Query { name, sql, .. }, share)) in (1..).zip(queries.iter().zip(shares)) {
        let name = name.to_ascii_lowercase().replace(|it: char| !it.is_ascii_alphanumeric(), "-");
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
    let (mut line, mut end) = (String::new(), None);
    for token in lexemes(sql, Dialect::Postgres).unwrap_or_default() {
        let range = token.as_bytes().as_ptr_range();
        line.extend(end.replace(range.end).filter(|it| *it != range.start).map(|_| ' '));
        line += &quote::single_line(token);
    }
    line
}
