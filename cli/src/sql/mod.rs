//! `shardlab sql` and `shardlab slt`: the SQL engine on statements, and on the records of sqllogictest.

pub mod file;
pub mod import;
pub mod slt;
pub mod tpch;
pub mod workload;

use std::io::{IsTerminal, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Instant;

use shardlab::labs::sql::order;
use shardlab::sql::adopt::{Left, adopt, is_foreign};
use shardlab::sql::{Cluster, Dialect, Reply, Settings, Spread, Value, csv};

use crate::{fs, terminal};

/// How tables are spread that do not say it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Placement {
    /// By the primary key's first column, or the first column.
    Key,
    /// By the last column.
    Last,
    /// By consistent hashing of the same column as `key`.
    Ring,
    /// By ranges of the first column.
    Range,
    /// By lists of values of the first column.
    List,
    /// All rows are on every shard.
    Reference,
}

impl Placement {
    fn spread(self) -> Spread {
        match self {
            Self::Key => Spread::Key,
            Self::Last => Spread::Last,
            Self::Ring => Spread::Ring,
            Self::Range => Spread::Range,
            Self::List => Spread::List,
            Self::Reference => Spread::Reference,
        }
    }
}

/// Whose rules hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Engine {
    /// NULLs first, values have types.
    Sqlite,
    /// NULLs last, columns have types.
    Postgresql,
}

impl Engine {
    fn dialect(self) -> Dialect {
        match self {
            Self::Sqlite => Dialect::Sqlite,
            Self::Postgresql => Dialect::Postgres,
        }
    }

    fn word(self) -> &'static str {
        match self {
            Self::Sqlite => "sqlite",
            Self::Postgresql => "postgresql",
        }
    }
}

/// Statements, and where they run.
#[derive(Debug, Clone, clap::Args)]
pub struct Sql {
    /// How many shards there are.
    #[arg(long, default_value_t = 4)]
    pub shards: usize,
    /// Whose rules hold.
    #[arg(long, value_enum, default_value_t = Engine::Postgresql)]
    pub engine: Engine,
    /// How tables are spread that do not say it with SHARD BY.
    #[arg(long, visible_alias = "strategy", value_enum, default_value_t = Placement::Key)]
    pub placement: Placement,
    /// Prints a schema as a scenario of the lab, and runs nothing.
    #[arg(long)]
    pub scenario: bool,
    /// Prints the rows of answers as CSV, and nothing else.
    #[arg(long)]
    pub csv: bool,
    /// Begins with the tables of TPC-H at this scale, such as 0.01.
    #[arg(long, value_name = "SCALE")]
    pub tpch: Option<f64>,
    /// Files of statements; `-` is the standard input, on a terminal line by line. They may be a schema of another database:
    /// what pg_dump --schema-only and mysqldump --no-data write, with Citus's calls, partitions, or a Vitess VSchema.
    /// A file `orders.csv` is loaded into the table `orders`, which is created if need be.
    #[arg(required = true)]
    pub files: Vec<PathBuf>,
}

/// Records of sqllogictest, and where they run.
#[derive(Debug, Clone, clap::Args)]
pub struct Slt {
    /// Numbers of shards: all is run with each of them.
    #[arg(long, value_delimiter = ',', default_value = "1,3")]
    pub shards: Vec<usize>,
    /// Ways to spread tables: all is run with each of them.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "key")]
    pub placement: Vec<Placement>,
    /// Whose records are run, and whose rules hold.
    #[arg(long, value_enum, default_value_t = Engine::Sqlite)]
    pub engine: Engine,
    /// How many of a file's failures are shown.
    #[arg(long, default_value_t = 5)]
    pub show: usize,
    /// Files, or folders of files that end with `.test` or `.slt`.
    #[arg(required = true)]
    pub paths: Vec<PathBuf>,
}

/// The most shards that make sense in one process.
const SHARDS_MAX: usize = 4_096;

fn settings(shards: usize, engine: Engine, placement: Placement) -> Result<Settings, String> {
    if shards == 0 || shards > SHARDS_MAX {
        return Err(format!("there can be 1 to {SHARDS_MAX} shards, not {shards}"));
    }
    let (dialect, spread) = (engine.dialect(), placement.spread());
    Ok(Settings { shards, dialect, spread, ..Settings::default() })
}

/// Runs statements; false if one of them failed.
pub fn sql(wish: &Sql) -> Result<bool, String> {
    let mut cluster = Cluster::new(settings(wish.shards, wish.engine, wish.placement)?);
    if let Some(scale) = wish.tpch {
        tpch::load(&mut cluster, &tpch::generate(scale)?, tpch::Key::Order)?;
    }
    let mut texts = Vec::with_capacity(wish.files.len());
    for file in &wish.files {
        texts.push(if file != Path::new("-") {
            Some(fs::read(file)?)
        } else if std::io::stdin().is_terminal() {
            None
        } else {
            let mut text = String::new();
            std::io::stdin().read_to_string(&mut text).map_err(|error| error.to_string())?;
            Some(text)
        });
    }
    // A VSchema speaks of tables in the files before it.
    let is_foreign = |text: &Option<String>| text.as_ref().is_some_and(|it| is_foreign(it));
    let is_schema = wish.engine == Engine::Postgresql || wish.scenario;
    let is_csv =
        |file: &PathBuf| file.extension().is_some_and(|end| end.eq_ignore_ascii_case("csv"));
    let before_rows = wish.files.iter().position(is_csv).unwrap_or(texts.len());
    let schema = texts[..before_rows]
        .iter()
        .rposition(is_foreign)
        .filter(|_| is_schema)
        .map_or(0, |at| at + 1);
    let mut is_well = true;
    if schema > 0 {
        let text = taken(&wish.files[..schema], &texts[..schema]);
        if wish.scenario {
            println!("sql {} shards\n{}\nend 10s", wish.shards, order::written("schema", &text));
            return Ok(true);
        }
        is_well = run(&mut cluster, &text, wish);
    } else if wish.scenario {
        return Err("none of these files is a schema".to_owned());
    }
    for (file, text) in wish.files.iter().zip(&texts).skip(schema) {
        match text {
            Some(text) if is_csv(file) => {
                let table = file.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
                let loaded = import::import(&mut cluster, &table, text);
                is_well &= loaded.is_ok();
                eprintln!(
                    "{}: {}",
                    file.display(),
                    loaded.map_or_else(|it| it.message.clone(), |it| it.done)
                );
            }
            Some(text) => is_well &= run(&mut cluster, text, wish),
            None => talk(&mut cluster, wish)?,
        }
    }
    Ok(is_well)
}

/// Takes over a schema from several files, and says what is left out, each with its file and line.
fn taken(files: &[PathBuf], texts: &[Option<String>]) -> String {
    let (mut whole, mut begins) = (String::new(), Vec::new());
    for (file, text) in files.iter().zip(texts) {
        begins.push((whole.lines().count() as u32, file));
        whole += text.as_deref().unwrap_or_default();
        whole += "\n";
    }
    let adopted = adopt(&whole);
    for left in &adopted.left {
        let file = begins.iter().rev().find(|it| it.0 < left.line).or(begins.first());
        let Some((before, file)) = file else { continue };
        let left = Left { line: left.line - before, ..left.clone() };
        eprintln!("{}, {}", file.display(), left.shown());
    }
    eprintln!("{} tables are taken over", adopted.tables);
    if adopted.pieces > 1 {
        eprintln!("with {} shards each piece of a table has one of its own", adopted.pieces);
    }
    adopted.text
}

/// Takes statements from a terminal: each ends with a semicolon at the end of a line.
fn talk(cluster: &mut Cluster, wish: &Sql) -> Result<(), String> {
    let mut text = String::new();
    loop {
        print!("{}", if text.is_empty() { "sql> " } else { "  -> " });
        std::io::stdout().flush().map_err(|error| error.to_string())?;
        let read = std::io::stdin().read_line(&mut text).map_err(|error| error.to_string())?;
        if read == 0 {
            println!();
            return Ok(());
        }
        if text.trim_end().ends_with(';') || text.trim().is_empty() {
            run(cluster, &text, wish);
            text.clear();
        }
    }
}

fn run(cluster: &mut Cluster, text: &str, wish: &Sql) -> bool {
    let engine = wish.engine;
    let statements = match shardlab::sql::parse::parse(text, engine.dialect()) {
        Ok(statements) => statements,
        Err(problem) => {
            eprintln!("{}", problem.shown(text));
            return false;
        }
    };
    for (statement, _) in &statements {
        match cluster.statement(statement) {
            Ok(reply) if wish.csv => print!("{}", exported(&reply, engine.dialect())),
            Ok(reply) => print!("{}", shown(&reply, engine.dialect())),
            Err(problem) => {
                eprintln!("{}", problem.shown(text));
                return false;
            }
        }
    }
    true
}

/// The rows of a reply as CSV with a header.
#[must_use]
pub fn exported(reply: &Reply, dialect: Dialect) -> String {
    let header: Vec<Value> = reply.columns.iter().map(|it| Value::text(it)).collect();
    let records = std::iter::once(&*header).chain(reply.rows.iter().map(|row| &**row));
    records.filter(|it| !it.is_empty()).map(|it| csv::record(it, dialect)).collect()
}

/// A reply as a table, with what it has cost.
fn shown(reply: &Reply, dialect: Dialect) -> String {
    let mut text = String::new();
    if !reply.columns.is_empty() {
        let rows = reply.rows.iter();
        let rows: Vec<Vec<String>> =
            rows.map(|row| row.iter().map(|value| value.shown(dialect)).collect()).collect();
        let width = |at: usize| {
            let cells = rows.iter().map(|row| row[at].chars().count());
            cells.chain([reply.columns[at].chars().count()]).max().unwrap_or(0)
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
    text + &format!("{} ({})\n", reply.done, reply.traffic.shown())
}

/// Runs records with every number of shards and every placement; false if one is not as it should be.
pub fn slt(wish: &Slt) -> Result<bool, String> {
    let (mut records, mut wrong) = (0, 0);
    for path in files(&wish.paths)? {
        let text = std::fs::read(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        let text = String::from_utf8_lossy(&text);
        let all = file::records(&text, wish.engine.word());
        let all = all.map_err(|problem| format!("{}:{problem}", path.display()))?;
        for shards in &wish.shards {
            for placement in &wish.placement {
                let settings = settings(*shards, wish.engine, *placement)?;
                let began = Instant::now();
                let failures = slt::check(&all, settings);
                println!(
                    "{}: {} shards, {placement:?}: {} records, {} not as they should be, {}",
                    path.display(),
                    shards,
                    all.len(),
                    failures.len(),
                    terminal::duration(began.elapsed()),
                );
                for failure in failures.iter().take(wish.show) {
                    eprintln!(
                        "{}:{}: {}\n{}",
                        path.display(),
                        failure.line,
                        failure.sql,
                        failure.problem
                    );
                }
                records += all.len();
                wrong += failures.len();
            }
        }
    }
    println!("{records} records, {wrong} not as they should be");
    Ok(wrong == 0)
}

/// The files that some paths mean, folders opened.
fn files(paths: &[PathBuf]) -> Result<Vec<PathBuf>, String> {
    let mut found = Vec::new();
    for path in paths {
        if !path.is_dir() {
            found.push(path.clone());
            continue;
        }
        let is_test =
            |file: &PathBuf| file.extension().is_some_and(|end| end == "test" || end == "slt");
        let before = found.len();
        found.extend(fs::files(path).into_iter().filter(is_test));
        if found.len() == before {
            return Err(format!("{} holds no file that ends with .test or .slt", path.display()));
        }
    }
    Ok(found)
}
