//! Turns the tables that a user has pasted into a scenario in which their design can be tried.
//!
//! A design can be judged only with rows and with traffic. The scenario therefore fills the tables with
//! generated rows, and runs the statements that nearly every application has: a lookup of each table
//! by its key, a join along each foreign key, and an insert. Unless the schema says otherwise, each
//! table is sharded by its primary key, which is the design that most people try first.

use super::command::quoted_lines;
use super::design::INDENT;
use crate::view::inspect::closeup::identifying_columns;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_sql::catalog::Table;
use shardlab_sql::parse::scanner::{Syntax, has_phrase, scan};
use shardlab_sql::parse::without_double_quotes;
use shardlab_sql::{Cluster, Settings, quote_identifier};
use shardlab_sql_datagen::{Batch, fill_script};
use shardlab_sql_import::{ImportWarning, import_schema};
use shardlab_workload::{parameter_names, substitute};

/// The tables share this factor on the generator's batches, which keeps the set-up of a large schema
/// as quick as that of a small one. Two tables get 2,000 and 6,000 rows.
const TOTAL_SCALE: usize = 40;
const MAX_SCALE: usize = 30;
const MAX_TEMPLATES: usize = 12;
const MAX_TABLES: usize = 60;
const TRAFFIC_SECONDS: usize = 6;
/// The slowest statement of a set-up creates an index, which takes about 60 ms.
const SETUP_STATEMENTS_PER_SECOND: usize = 16;

/// A scenario for the user's tables.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnTables {
    pub scenario: String,
    /// A sentence for each thing that could not be imported or filled.
    pub warnings: Vec<String>,
}

/// Writes the options of the workload, apart from its set-up.
struct Traffic<'a> {
    /// The filled tables, on which each statement is tried.
    cluster: Cluster,
    tables: &'a [&'a Table],
    batches: &'a [Batch],
    templates: Vec<String>,
    /// The distribution of each parameter, by its name.
    parameters: BTreeMap<String, String>,
    /// The names of the templates that are left out.
    omitted: Vec<String>,
}

/// A parameter of the workload, which stands for the generator's row number.
struct RowNumber {
    name: String,
    /// The rest of its definition, such as `uniform of 3000`.
    distribution: String,
    /// A value with which to try a statement.
    example: i64,
}

/// `schema` is SQL, or any other kind of schema that can be imported.
///
/// # Errors
/// Explains why the schema gives no scenario.
pub fn scenario(schema: &str) -> Result<OwnTables, String> {
    let imported = import_schema(schema);
    let mut warnings = Vec::from_iter(imported.warnings.iter().map(ImportWarning::render));
    let mut cluster = Cluster::new(Settings::default());
    cluster.run(&imported.sql).map_err(|error| error.to_string())?;
    let catalog = cluster.gateway().catalog().clone();
    let mut tables = Vec::from_iter(catalog.tables.values().map(|table| &**table));
    tables.sort_by_key(|table| table.created_at);
    if tables.is_empty() {
        let problem = warnings.first().map_or("Expected a CREATE TABLE statement.", String::as_str);
        return Err(format!("No table was created. {problem}"));
    }
    if tables.len() > MAX_TABLES {
        return Err(format!(
            "Paste at most {MAX_TABLES} tables here. The advisor takes any number."
        ));
    }

    let scale = (TOTAL_SCALE / tables.len()).clamp(1, MAX_SCALE) as i64;
    let fill = fill_script(&mut cluster, scale);
    warnings.extend(fill.warnings);
    let (templates, parameters, omitted) = Default::default();
    let mut traffic = Traffic {
        cluster,
        tables: &tables,
        batches: &fill.batches,
        templates,
        parameters,
        omitted,
    };
    tables.iter().for_each(|table| traffic.add_table(table));
    if !traffic.omitted.is_empty() {
        warnings.push(format!(
            "The workload lacks these statements, so no cure's price includes them: {}.",
            traffic.omitted.join(", ")
        ));
    }
    if traffic.templates.is_empty() {
        return Err(format!("No table could be filled. {}", warnings.join(" ")));
    }

    let setup = Syntax::Postgres
        .statements(&imported.sql)
        .chain(fill.batches.iter().map(|batch| batch.sql.as_str()));
    let setup = Vec::from_iter(setup.map(|sql| format!("setup {}", quoted_lines(sql.trim()))));
    if without_double_quotes(&imported.sql).contains('"') {
        return Err("A scenario cannot hold a name that contains a double quote.".into());
    }
    let parameters = traffic
        .parameters
        .iter()
        .map(|(name, distribution)| format!("{name} {distribution}"))
        .collect();
    let end = TRAFFIC_SECONDS + setup.len() / SETUP_STATEMENTS_PER_SECOND;
    let options = [setup, traffic.templates, parameters].concat();
    let options = options.join(&format!(",{INDENT}"));
    let scenario = format!(
        "title    Your tables\n\
         sql      4 shards, cpu-scale 20x\n\
         workload 100/s, 32 clients,{INDENT}{options}\n\
         end      {end}s\n"
    );
    Ok(OwnTables { scenario, warnings })
}

/// The name as a part of a word of the scenario language. Other characters are spelled by their codes.
fn word(name: &str) -> String {
    let spell = |symbol: char| match symbol {
        '_' | '0'..='9' | 'a'..='z' | 'A'..='Z' => symbol.to_ascii_lowercase().into(),
        _ => format!("{:x}", u32::from(symbol)),
    };
    name.chars().map(spell).collect()
}

fn column_name(table: &Table, position: usize) -> String {
    quote_identifier(&table.columns[position].name)
}

impl RowNumber {
    /// The value that the generator gives to a column in the row with this number.
    fn value(&self, batch: &Batch, column: usize) -> String {
        // A key without an expression comes from a sequence, which counts the rows too.
        let expression = batch.values.get(&column).map_or("i", String::as_str);
        let (mut value, mut copied) = (String::new(), 0);
        for number in scan(expression).filter(|token| token.is("i")) {
            value += &format!("{}:{}", &expression[copied..number.start], self.name);
            copied = number.end();
        }
        value + &expression[copied..]
    }
}

impl Traffic<'_> {
    fn batch(&self, table: &Table) -> Option<Batch> {
        self.batches.iter().rfind(|batch| batch.table == table.name).cloned()
    }

    /// Adds a template, unless it fails. The generator's expressions do not all work outside their
    /// statement, because some read a parent table that it joins.
    fn add(&mut self, name: &str, sql: &str, number: &RowNumber) {
        let name = if name.starts_with(char::is_alphabetic) {
            name.into()
        } else {
            format!("table-{name}")
        };
        let is_taken = self.templates.iter().any(|other| other.split(' ').next() == Some(&name));
        if self.templates.len() < MAX_TEMPLATES
            && !is_taken
            && parameter_names(sql).contains(&number.name.as_str())
            && self.cluster.run(&substitute(sql, |_| number.example.to_string())).is_ok()
        {
            self.templates.push(format!("{name} {}", quoted_lines(sql)));
            self.parameters
                .entry(number.name.clone())
                .or_insert_with(|| number.distribution.clone());
        } else {
            self.omitted.push(name);
        }
    }

    /// Adds `query` with a condition that selects a random row of `table`, whose alias is `t`.
    fn add_lookup(&mut self, name: &str, query: &str, table: &Table) {
        let Some(batch) = self.batch(table).filter(|_| !table.columns.is_empty()) else { return };
        let last = *batch.numbers.end();
        let number = RowNumber {
            name: format!("row_{}", word(&table.name)),
            distribution: format!("uniform of {last}"),
            example: last,
        };
        let equality = |column: &usize| {
            format!("t.{} = {}", column_name(table, *column), number.value(&batch, *column))
        };
        let condition =
            Vec::from_iter(identifying_columns(table).iter().map(equality)).join(" and ");
        self.add(name, &format!("{query} where {condition}"), &number);
    }

    fn add_table(&mut self, table: &Table) {
        let (name, quoted) = (word(&table.name), quote_identifier(&table.name));
        self.add_lookup(&format!("{name}-by-key"), &format!("select * from {quoted} t"), table);
        for key in &table.foreign_keys {
            let Some(parent) =
                self.tables.iter().find(|parent| parent.name == key.referenced_table)
            else {
                continue;
            };
            let pairs = key.columns.iter().zip(&key.referenced_columns);
            let equalities = pairs.map(|(own, other)| {
                format!("c.{} = t.{}", column_name(table, *own), column_name(parent, *other))
            });
            let (from, on) =
                (quote_identifier(&parent.name), Vec::from_iter(equalities).join(" and "));
            let query = format!("select * from {from} t join {quoted} c on {on}");
            self.add_lookup(&format!("{}-with-{name}", word(&parent.name)), &query, parent);
        }
        if let Some(batch) = self.batch(table) {
            let next = batch.numbers.end() + 1;
            let number = RowNumber {
                name: format!("new_{name}"),
                distribution: format!("unique from {next}"),
                example: next,
            };
            let columns =
                Vec::from_iter(batch.values.keys().map(|column| column_name(table, *column)))
                    .join(", ");
            let values =
                Vec::from_iter(batch.values.keys().map(|column| number.value(&batch, *column)))
                    .join(", ");
            // Random values may repeat a composite key, as they did when the table was filled.
            let fallback = if has_phrase(&batch.sql, &["on", "conflict"]) {
                " on conflict do nothing"
            } else {
                ""
            };
            self.add(
                &format!("{name}-insert"),
                &format!("insert into {quoted} ({columns}) values ({values}){fallback}"),
                &number,
            );
        }
    }
}
