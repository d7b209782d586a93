//! `shardlab sql`: runs statements on sharded tables.

pub mod import;
mod listen;
pub mod workload;

use std::io::{IsTerminal, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use shardlab::labs::sql::command;
use shardlab::sql::limits::DEFAULT_MEMORY_LIMIT;
use shardlab::sql::parse::scanner::scan;
use shardlab::sql::{Cluster, Dialect, Reply, Value, csv};
use shardlab::sql_import::{ImportWarning, import_files, needs_import};
use shardlab_cli_support::sql::{DialectArg, Placement, ShardCountError, settings};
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

/// Runs statements; false if one of them failed.
pub fn sql(args: &SqlArgs) -> Result<bool, SqlCommandError> {
    let mut cluster = Cluster::new(settings(args.shards, args.engine, args.placement)?);
    cluster.set_memory_limit(args.memory_limit.saturating_mul(MEGABYTE));
    if let Some(scale) = args.tpch {
        // `ShardKey::Order` stores line items on the same shard as their orders.
        tpch::load(&mut cluster, &tpch::generate(scale)?, tpch::ShardKey::Order)?;
    }
    // The contents of each file; `None` stands for interactive input.
    let mut texts = Vec::with_capacity(args.files.len());
    for file in &args.files {
        let is_interactive = file == Path::new("-") && std::io::stdin().is_terminal();
        texts.push(if is_interactive { None } else { Some(fs::read(file)?) });
    }
    // Schema dumps are converted together with all files before them, because a Vitess
    // VSchema (sharding configuration) refers to tables that earlier files define. Only dumps that
    // precede the first CSV file are converted.
    let is_schema_dump = |text: &Option<String>| text.as_ref().is_some_and(|it| needs_import(it));
    let can_import_schema = args.engine == DialectArg::Postgresql || args.scenario;
    let is_csv = |file: &PathBuf| {
        file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("csv"))
    };
    let first_csv = args.files.iter().position(is_csv).unwrap_or(texts.len());
    let schema_file_count = texts[..first_csv]
        .iter()
        .rposition(is_schema_dump)
        .filter(|_| can_import_schema)
        .map_or(0, |index| index + 1);
    let mut passed = true;
    if schema_file_count > 0 {
        let text = convert_schema(&args.files[..schema_file_count], &texts[..schema_file_count]);
        if args.scenario {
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
    for (file, text) in args.files.iter().zip(&texts).skip(schema_file_count) {
        match text {
            Some(text) if is_csv(file) => {
                let table = file.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
                let loaded = import::import(&mut cluster, &table, text);
                passed &= loaded.is_ok();
                eprintln!(
                    "{}: {}",
                    file.display(),
                    loaded.map_or_else(|it| it.to_string(), |it| it.command_tag)
                );
            }
            Some(text) => passed &= run(&mut cluster, text, args),
            None => repl(&mut cluster, args)?,
        }
    }
    if let Some(address) = args.listen.filter(|_| passed) {
        listen::serve(cluster, address, args.report.as_deref())?;
    }
    Ok(passed)
}

/// Converts schema dumps, spread over several files, to our SQL dialect. Prints warnings with file
/// and line.
fn convert_schema(files: &[PathBuf], texts: &[Option<String>]) -> String {
    let texts: Vec<&str> = texts.iter().map(|text| text.as_deref().unwrap_or_default()).collect();
    let (mut line_count, mut line_offsets) = (0, Vec::new());
    for (file, text) in files.iter().zip(&texts) {
        line_offsets.push((line_count, file));
        line_count += text.lines().count() as u32;
    }
    let imported = import_files(&texts);
    for warning in &imported.warnings {
        let file = line_offsets
            .iter()
            .rev()
            .find(|(offset, _)| *offset < warning.line)
            .or(line_offsets.first());
        let Some((line_offset, file)) = file else { continue };
        let warning = ImportWarning { line: warning.line - line_offset, ..warning.clone() };
        eprintln!("{}, {}", file.display(), warning.render());
    }
    eprintln!("imported {} tables", imported.table_count);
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
    for (statement, _) in statements {
        match cluster.run_statement(statement) {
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
    let header: Vec<Value> = reply.columns.iter().map(|it| Value::text(it)).collect();
    let records = std::iter::once(&*header).chain(reply.rows.iter().map(|row| &**row));
    records.filter(|it| !it.is_empty()).map(|it| csv::format_record(it, dialect)).collect()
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
        let widths: Vec<usize> = (0..reply.columns.len()).map(width).collect();
        let line = |cells: &[String]| {
            let cells = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}"));
            format!("{}\n", cells.collect::<Vec<_>>().join(" | ").trim_end())
        };
        text += &line(&reply.columns);
        text += &format!(
            "{}\n",
            widths.iter().map(|it| "-".repeat(*it)).collect::<Vec<_>>().join("-+-")
        );
        text.extend(rows.iter().map(|row| line(row)));
    }
    text + &format!("{} ({})\n", reply.command_tag, reply.traffic.summary())
}
