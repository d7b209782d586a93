//! `shardlab sql`: runs statements on sharded tables.
//!
//! The shards live in this process, in a [`Cluster`] without Raft or a simulated network. Each
//! reply is printed with the traffic that it would have caused between the nodes.
//!
//! The input files run in order, and may be of three kinds. SQL runs as it is. A schema dump from
//! another database is first converted to our dialect. A CSV file is loaded into a table (see
//! [`import`]).

pub mod import;
mod listen;
pub mod workload;

use std::io::{IsTerminal, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use shardlab::base::number::pluralize;
use shardlab::labs::sql::language::command;
use shardlab::sql::limits::DEFAULT_MEMORY_LIMIT;
use shardlab::sql::parse::scanner::scan;
use shardlab::sql::{Cluster, Dialect, Reply, Value, csv};
use shardlab::sql_import::{ImportWarning, import_files, needs_import};
use shardlab_cli_support::sql::{DialectArg, Placement, ShardCountError, settings};
use shardlab_cli_support::terminal::MAX_COLUMN_WIDTH;
use shardlab_conformance::tpch;

use crate::fs;

/// An SQL command could not be run.
#[derive(Debug, thiserror::Error)]
pub enum SqlCommandError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error(transparent)]
    ShardCount(#[from] ShardCountError),
    #[error(transparent)]
    Tpch(#[from] tpch::TpchError),
    #[error("terminal I/O failed")]
    Terminal(#[source] std::io::Error),
    #[error("--scenario requires a schema dump, but none of the files is one")]
    NoSchema,
    #[error("--scenario cannot convert {path}, which follows the last schema dump")]
    FileAfterSchema { path: PathBuf },
    #[error("cannot listen on {address}")]
    Listen { address: SocketAddr, source: std::io::Error },
}

/// Arguments of `shardlab sql`.
#[derive(Debug, Clone, clap::Args)]
pub struct SqlArgs {
    /// Number of shards.
    #[arg(long, default_value_t = 4)]
    pub shards: usize,
    /// SQL dialect.
    #[arg(long, value_enum, default_value_t = DialectArg::Postgresql)]
    pub engine: DialectArg,
    /// Sharding of tables without a SHARD BY clause.
    #[arg(long, visible_alias = "strategy", value_enum, default_value_t = Placement::Key)]
    pub placement: Placement,
    /// Memory that one statement may use on one node, in megabytes. A statement that needs more
    /// fails with SQLSTATE 53200.
    #[arg(long, value_name = "MB", default_value_t = DEFAULT_MEMORY_LIMIT / MEGABYTE)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    pub memory_limit: u64,
    /// Convert a schema dump to a scenario (a simulator script) instead of running it.
    #[arg(long)]
    pub scenario: bool,
    /// Print only result rows, as CSV.
    #[arg(long)]
    pub csv: bool,
    /// Preload the TPC-H tables at this scale factor, such as 0.01.
    #[arg(long, value_name = "SCALE")]
    pub tpch: Option<f64>,
    /// After running the files, serve PostgreSQL clients on 127.0.0.1:5433 or the given IP address
    /// and port. This is a test tool, without authentication or durability. Ctrl-C prints a report
    /// of the statements that scatter and the transactions that cross shards.
    #[arg(long, value_name = "ADDR", num_args = 0..=1, default_missing_value = "127.0.0.1:5433")]
    #[arg(conflicts_with_all = ["scenario", "engine"])]
    pub listen: Option<SocketAddr>,
    /// Also write the report of --listen to this file.
    #[arg(long, value_name = "FILE", requires = "listen")]
    pub report: Option<PathBuf>,
    /// SQL files, or `-` for standard input (interactive on a terminal). Also accepts schema dumps
    /// from pg_dump or mysqldump, including Citus calls and partitions, and Vitess VSchemas. A file
    /// `orders.csv` is loaded into the table `orders`, which is created if necessary.
    #[arg(required_unless_present = "listen")]
    pub files: Vec<PathBuf>,
}

const MEGABYTE: u64 = 1_000_000;

/// A file from the command line.
struct InputFile<'a> {
    path: &'a Path,
    /// `None` for a terminal, which is read interactively.
    text: Option<String>,
}

impl<'a> InputFile<'a> {
    fn read(path: &'a Path) -> Result<Self, fs::FileError> {
        let is_interactive = path == Path::new("-") && std::io::stdin().is_terminal();
        Ok(Self { path, text: if is_interactive { None } else { Some(fs::read(path)?) } })
    }

    fn is_csv(&self) -> bool {
        self.path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("csv"))
    }

    fn is_schema_dump(&self) -> bool {
        self.text.as_deref().is_some_and(needs_import)
    }
}

/// Runs statements; false if one of them failed.
pub fn sql(args: &SqlArgs) -> Result<bool, SqlCommandError> {
    if let Some(path) = &args.report {
        fs::protect_inputs(path, &args.files)?;
    }
    let mut cluster = Cluster::new(settings(args.shards, args.engine, args.placement)?);
    cluster.set_memory_limit(args.memory_limit.saturating_mul(MEGABYTE));
    if let Some(scale) = args.tpch {
        // `ShardKey::Order` stores line items on the same shard as their orders.
        tpch::load(&mut cluster, &tpch::generate(scale)?, tpch::ShardKey::Order)?;
    }
    let mut files = Vec::new();
    for path in &args.files {
        files.push(InputFile::read(path)?);
    }
    let (schema_files, other_files) = files.split_at(schema_file_count(&files, args));
    let mut passed = true;
    if !schema_files.is_empty() {
        let text = convert_schema(schema_files);
        if args.scenario {
            if let Some(file) = other_files.first() {
                return Err(SqlCommandError::FileAfterSchema { path: file.path.into() });
            }
            // Print a scenario (a simulator script) in which a client named `schema` runs the DDL.
            println!(
                "sql {} shards\n{}\nend 10s",
                args.shards,
                command::to_scenario_line("schema", &text)
            );
            return Ok(true);
        }
        passed = run(&mut cluster, &text, args);
    } else if args.scenario {
        return Err(SqlCommandError::NoSchema);
    }
    for file in other_files {
        match &file.text {
            Some(text) if file.is_csv() => passed &= load_csv(&mut cluster, file.path, text),
            Some(text) => passed &= run(&mut cluster, text, args),
            None => repl(&mut cluster, args)?,
        }
    }
    if passed && let Some(address) = args.listen {
        listen::serve(cluster, address, args.report.as_deref())?;
    }
    Ok(passed)
}

/// The number of leading files that are converted as one schema.
///
/// A dump is converted together with all files before it, because a Vitess VSchema (its sharding
/// configuration) refers to tables that earlier files define. Only dumps that precede the first CSV
/// file or interactive input are converted.
fn schema_file_count(files: &[InputFile<'_>], args: &SqlArgs) -> usize {
    // The conversion produces PostgreSQL's dialect.
    if args.engine != DialectArg::Postgresql && !args.scenario {
        return 0;
    }
    let script_count =
        files.iter().take_while(|file| file.text.is_some() && !file.is_csv()).count();
    let last_dump = files[..script_count].iter().rposition(InputFile::is_schema_dump);
    last_dump.map_or(0, |index| index + 1)
}

/// Loads a file into the table of the same name, and returns whether that succeeded.
fn load_csv(cluster: &mut Cluster, path: &Path, text: &str) -> bool {
    let table = path.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
    let result = import::import(cluster, &table, text);
    match &result {
        Ok(reply) => eprintln!("{}: {}", path.display(), reply.command_tag),
        Err(error) => eprintln!("{}: {error}", path.display()),
    }
    result.is_ok()
}

/// Converts schema dumps, spread over one or more files, to our SQL dialect. Prints warnings with
/// file and line.
fn convert_schema(files: &[InputFile<'_>]) -> String {
    let texts: Vec<&str> =
        files.iter().map(|file| file.text.as_deref().unwrap_or_default()).collect();
    // The importer numbers the lines of all files consecutively.
    let (mut lines_before_file, mut line_count) = (Vec::new(), 0);
    for text in &texts {
        lines_before_file.push(line_count);
        line_count += text.lines().count() as u32;
    }
    let imported = import_files(&texts);
    for warning in &imported.warnings {
        // Lines count from 1, so this is the last file that starts at or before the warning.
        let file_index =
            lines_before_file.iter().rposition(|lines| *lines < warning.line).unwrap_or(0);
        let line = warning.line - lines_before_file[file_index];
        let warning = ImportWarning { line, ..warning.clone() };
        eprintln!("{}, {}", files[file_index].path.display(), warning.render());
    }
    eprintln!("imported {}", pluralize(imported.table_count, "table"));
    if imported.max_partitions > 1 {
        eprintln!("with {} shards each partition gets its own shard", imported.max_partitions);
    }
    imported.sql
}

/// Reads statements interactively. A semicolon as the last token of a line submits the input.
fn repl(cluster: &mut Cluster, args: &SqlArgs) -> Result<(), SqlCommandError> {
    let mut text = String::new();
    loop {
        print!("{}", if text.is_empty() { "sql> " } else { "  -> " });
        std::io::stdout().flush().map_err(SqlCommandError::Terminal)?;
        let bytes_read =
            std::io::stdin().read_line(&mut text).map_err(SqlCommandError::Terminal)?;
        if bytes_read == 0 {
            println!();
            return Ok(());
        }
        // Input without tokens, such as a comment, is submitted too, which resets the prompt.
        if scan(&text).last().is_none_or(|token| token.text == ";") {
            run(cluster, &text, args);
            text.clear();
        }
    }
}

/// Runs the statements in `text` and prints their results. Stops and returns false on an error.
fn run(cluster: &mut Cluster, text: &str, args: &SqlArgs) -> bool {
    let engine = args.engine;
    let statements = match shardlab::sql::parse::parse(text, engine.dialect()) {
        Ok(statements) => statements,
        Err(error) => {
            eprintln!("{}", error.render(text));
            return false;
        }
    };
    for parsed in statements {
        match cluster.run_statement(parsed) {
            Ok(reply) if args.csv => print!("{}", to_csv(&reply, engine.dialect())),
            Ok(reply) => print!("{}", render_reply(&reply, engine.dialect())),
            Err(error) => {
                eprintln!("{}", error.render(text));
                return false;
            }
        }
    }
    true
}

/// The rows of a reply as CSV with a header.
#[must_use]
pub fn to_csv(reply: &Reply, dialect: Dialect) -> String {
    let header: Vec<Value> = reply.columns.iter().map(|name| Value::text(name)).collect();
    let records = std::iter::once(&*header).chain(reply.rows.iter().map(|row| &**row));
    // A statement without a result set has an empty header, and prints nothing.
    records
        .filter(|record| !record.is_empty())
        .map(|record| csv::format_record(record, dialect))
        .collect()
}

/// Formats the result table, then the command tag and the statement's traffic between nodes.
fn render_reply(reply: &Reply, dialect: Dialect) -> String {
    let mut text = String::new();
    if !reply.columns.is_empty() {
        let rows = reply.rows.iter();
        let rows: Vec<Vec<String>> =
            rows.map(|row| row.iter().map(|value| value.to_text(dialect)).collect()).collect();
        let width = |index: usize| {
            let cells = rows.iter().map(|row| row[index].chars().count());
            cells.chain([reply.columns[index].chars().count()]).max().unwrap_or(0)
        };
        let widths: Vec<usize> =
            (0..reply.columns.len()).map(|index| width(index).min(MAX_COLUMN_WIDTH)).collect();
        let line = |cells: &[String]| {
            let cells = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}"));
            format!("{}\n", cells.collect::<Vec<_>>().join(" | ").trim_end())
        };
        text += &line(&reply.columns);
        let rules: Vec<String> = widths.iter().map(|width| "-".repeat(*width)).collect();
        text += &format!("{}\n", rules.join("-+-"));
        text.extend(rows.iter().map(|row| line(row)));
    }
    text + &format!("{} ({})\n", reply.command_tag, reply.traffic.summary())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_very_wide_cell_is_printed_whole_without_widening_the_other_rows() {
        let mut cluster = Cluster::new(shardlab::sql::Settings::default());
        let replies = cluster.run("values (repeat('x', 70000), 1), ('y', 2)").expect("valid SQL");
        let text = render_reply(&replies[0], Dialect::Postgres);
        assert!(text.contains(&"x".repeat(70_000)));
        assert!(text.len() < 80_000);
    }
}
