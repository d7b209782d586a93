//! `shardlab conformance slt`: runs SQLite's sqllogictest files on our SQL engine.
//!
//! A file is a list of *records*, each a statement or a query with its expected result:
//!
//! ```text
//! query IR rowsort
//! select 1, 0.5
//! ----
//! 1
//! 0.500
//! ```
//!
//! `IR` gives the column types, integer and real, and each value has a line of its own. A long
//! result is replaced by its MD5 hash, so our values must be formatted exactly as SQLite's runner
//! does it.
//!
//! The `sqllogictest` crate parses the records and compares the results, and this module adapts it
//! to SQLite's original rules. Each file runs once for each shard count and placement, because
//! sharding must not change any answer.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use shardlab::base::number::pluralize;
use shardlab::sql::value::{Row, Type as SqlType, cast, coerce_to_number};
use shardlab::sql::{Cluster, Dialect, Settings, Value};
use shardlab_cli_support::sql::{
    DialectArg, Placement, ShardCountError, StatementError, execute, settings,
};
use shardlab_cli_support::{fs, terminal};
use sqllogictest::{
    Condition, Control, DB, DBOutput, DefaultColumnType as Type, QueryExpect, Record, ResultMode,
    Runner, StatementExpect, TestError,
};

/// The test files could not be run.
#[derive(Debug, thiserror::Error)]
pub enum SltError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error(transparent)]
    Script(#[from] ScriptError),
    #[error(transparent)]
    ShardCount(#[from] ShardCountError),
    #[error("the files have no records that apply to this engine")]
    NoRecords,
}

/// A script could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum ScriptError {
    #[error(transparent)]
    Parse(#[from] sqllogictest::ParseError),
    #[error("{file}: unsupported record `{}`", record.trim_end())]
    Unsupported { file: String, record: String },
}

/// Arguments of `shardlab conformance slt`.
#[derive(Debug, Clone, clap::Args)]
pub struct SltArgs {
    /// Shard counts to run each file with.
    #[arg(long, value_delimiter = ',', default_value = "1,3")]
    pub shards: Vec<usize>,
    /// Sharding strategies to run each file with.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "key")]
    pub placement: Vec<Placement>,
    /// SQL dialect, also matched against `skipif` and `onlyif`.
    #[arg(long, value_enum, default_value_t = DialectArg::Sqlite)]
    pub engine: DialectArg,
    /// Maximum number of failures to print per run.
    #[arg(long, alias = "show", default_value_t = 5)]
    pub max_failures: usize,
    /// Test files, or directories of `.test` and `.slt` files.
    #[arg(required = true)]
    pub paths: Vec<PathBuf>,
}

/// Runs each file with every shard count and placement. Returns whether all records pass.
pub fn slt(args: &SltArgs) -> Result<bool, SltError> {
    let (mut records, mut failed) = (0, 0);
    for path in fs::expand_dirs(&args.paths, &["test", "slt"])? {
        let text = fs::read(&path)?;
        let cases = parse(&path, &text, args.engine.label())?;
        for shards in &args.shards {
            for placement in &args.placement {
                let settings = settings(*shards, args.engine, *placement)?;
                let start = Instant::now();
                let failures = check(&cases, settings);
                println!(
                    "{}: {}, {placement:?}: {}, {} failed, {}",
                    path.display(),
                    pluralize(*shards, "shard"),
                    pluralize(cases.len(), "record"),
                    failures.len(),
                    terminal::format_duration(start.elapsed()),
                );
                for failure in failures.iter().take(args.max_failures) {
                    eprintln!("{failure}");
                }
                records += cases.len();
                failed += failures.len();
            }
        }
    }
    if records == 0 {
        return Err(SltError::NoRecords);
    }
    println!("{}, {failed} failed", pluralize(records, "record"));
    Ok(failed == 0)
}

/// A statement or query with its expected result.
#[derive(Debug, Clone)]
pub struct Case {
    /// The SQL text.
    pub sql: String,
    record: Record<Type>,
}

/// Parses a script and returns the cases whose `onlyif` and `skipif` lines admit `engine_label`.
///
/// Conditions are evaluated here because SQLite's corpus also applies them to `halt`, which the
/// crate does not. Extensions such as `system`, which runs shell commands, are rejected.
pub fn parse(path: &Path, script: &str, engine_label: &str) -> Result<Vec<Case>, ScriptError> {
    let file = path.display().to_string();
    let script: String = script.lines().flat_map(|line| [strip_comment(line), "\n"]).collect();
    let mut cases = Vec::new();
    // Whether the conditions since the previous record admit the next one.
    let mut applies = true;
    for mut record in sqllogictest::parse_with_name(&script, file.as_str())? {
        let expects_row_count =
            matches!(record, Record::Statement { expected: StatementExpect::Count(_), .. });
        match &mut record {
            Record::Comment(_) => {}
            Record::Condition(Condition::OnlyIf { label }) => applies &= label == engine_label,
            Record::Condition(Condition::SkipIf { label }) => applies &= label != engine_label,
            // A failed condition skips only the next record.
            _ if !applies => applies = true,
            Record::Halt { .. } => break,
            Record::Newline | Record::HashThreshold { .. } => {}
            Record::Statement { sql, conditions, retry: None, .. }
            | Record::Query { sql, conditions, retry: None, .. }
                if !expects_row_count =>
            {
                conditions.clear();
                cases.push(Case { sql: sql.clone(), record });
            }
            _ => return Err(ScriptError::Unsupported { file, record: record.to_string() }),
        }
    }
    Ok(cases)
}

/// Removes a trailing comment from a condition, where the crate's parser allows none.
fn strip_comment(line: &str) -> &str {
    let is_condition = line.starts_with("skipif ") || line.starts_with("onlyif ");
    match line.split_once('#') {
        Some((condition, _comment)) if is_condition => condition,
        _ => line,
    }
}

/// The result of one record, in the form that the runner compares.
type Output = Result<DBOutput<Type>, StatementError>;

/// Passes a precomputed result to the runner. A [`Cluster`] cannot be the [`DB`] itself: it is not
/// `Send`, and formatting values needs the expected column types, which a `DB` does not receive.
#[derive(Clone, Default)]
struct ResultSlot(Arc<Mutex<Option<Output>>>);

impl ResultSlot {
    fn replace(&self, output: Option<Output>) -> Option<Output> {
        std::mem::replace(&mut self.0.lock().expect("only one thread uses the slot"), output)
    }
}

impl DB for ResultSlot {
    type Error = StatementError;
    type ColumnType = Type;

    fn run(&mut self, _sql: &str) -> Output {
        self.replace(None).expect("the slot is filled before each record")
    }
}

/// Runs the cases on a new cluster and returns all failures.
#[must_use]
pub fn check(cases: &[Case], settings: Settings) -> Vec<TestError> {
    let (mut cluster, slot) = (Cluster::new(settings), ResultSlot::default());
    let mut runner = Runner::new(|| std::future::ready(Ok(slot.clone())));
    // Compare as SQLite's runner does: without normalizing whitespace, checking only the number of
    // columns, and with one value per line.
    runner.with_normalizer(String::clone);
    runner.with_column_validator(|actual, expected| actual.len() == expected.len());
    runner
        .run(Record::Control(Control::ResultMode(ResultMode::ValueWise)))
        .expect("control records cannot fail");
    let mut failures = Vec::new();
    for Case { sql, record } in cases {
        let output = execute(&mut cluster, sql).map(|mut replies| match record {
            Record::Query { expected: QueryExpect::Results { types, results, .. }, .. } => {
                // Some corpus files contain hashes but declare no `hash-threshold`.
                let is_hashed =
                    results.first().is_some_and(|line| line.contains(" values hashing to "));
                // A threshold of 0 disables hashing; 1 hashes any result with several values.
                // A single value exceeds no threshold, so it is always written out.
                runner.with_hash_threshold(usize::from(is_hashed));
                format_rows(&replies.pop().unwrap_or_default().rows, types, settings.dialect)
            }
            // The affected-row count is unused, because `parse` rejects records that expect one.
            _ => DBOutput::StatementComplete(0),
        });
        slot.replace(Some(output));
        failures.extend(runner.run(record.clone()).err());
    }
    failures
}

fn format_rows(rows: &[Row], expected: &[Type], dialect: Dialect) -> DBOutput<Type> {
    let mut types = expected.to_vec();
    types.resize(rows.first().map_or(expected.len(), |row| row.len()), Type::Any);
    let format_row = |row: &Row| {
        row.iter()
            .zip(&types)
            .map(|(value, column_type)| format_value(value, column_type, dialect))
            .collect()
    };
    DBOutput::Rows { rows: rows.iter().map(format_row).collect(), types }
}

/// Formats a value as SQLite's runner does, coercing it to the expected column type.
fn format_value(value: &Value, column_type: &Type, dialect: Dialect) -> String {
    let real = |value: &Value| match coerce_to_number(value) {
        Value::Integer(number) => number as f64,
        Value::Real(number) => number,
        Value::Numeric(number) => number.to_f64(),
        _ => 0.0,
    };
    match (value, column_type) {
        (Value::Null, _) => "NULL".into(),
        (value, Type::Integer) => match cast(value, SqlType::BigInt, Dialect::Sqlite) {
            Ok(Value::Integer(number)) => number.to_string(),
            // SQLite reads anything that is not a number as zero.
            _ => "0".into(),
        },
        (value, Type::FloatingPoint) => format_real(real(value)),
        (value, _) => {
            let text = value.to_text(dialect);
            // The format replaces each byte that is not printable ASCII.
            let printable = |symbol: char| if (' '..='~').contains(&symbol) { symbol } else { '@' };
            if text.is_empty() {
                "(empty)".into()
            } else {
                text.bytes().map(char::from).map(printable).collect()
            }
        }
    }
}

/// Formats with three decimals. Like SQLite, rounds ties away from zero, gives negative zero no
/// sign, and keeps at most 16 significant digits.
fn format_real(number: f64) -> String {
    if !number.is_finite() {
        return number.to_string().replace("inf", "Inf");
    }
    let sign = if number < 0.0 { "-" } else { "" };
    // Below 1e13, three decimals cannot exceed 16 digits.
    if number.abs() < 1e13 {
        // Rust's `.3` rounds ties to even, so the decimal digits are rounded here instead.
        let text = number.abs().to_string();
        let (whole, fraction) = text.split_once('.').unwrap_or((text.as_str(), ""));
        let ten_thousandths: u64 =
            format!("{whole}{fraction:0<4.4}").parse().expect("there are at most 17 digits");
        let thousandths = (ten_thousandths + 5) / 10;
        return format!("{sign}{}.{:03}", thousandths / 1000, thousandths % 1000);
    }
    // Rust prints every digit of a large number, where SQLite pads the first 16 with zeros.
    // `.15e` writes one digit before the point and 15 after it.
    let scientific = format!("{:.15e}", number.abs()).replace('.', "");
    let (significant, exponent) = scientific.split_once('e').expect("the number is finite");
    let integer_len = 1 + exponent.parse::<usize>().expect("the exponent is at least 13");
    let digits = format!("{significant:0<width$}", width = integer_len + 3);
    let (integer_part, decimals) = digits.split_at(integer_len);
    format!("{sign}{integer_part}.{decimals}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCRIPT: &str = "\
onlyif mysql # neither halts nor affects the next record
halt

query IR rowsort
select 2, 1 union all select 1, 0.5
----
1
0.500
2
1.000

query II nosort
select 1, 2
----
2 values hashing to 6ddb4095eb719e2a9f0a3f95677d24e0

query T
select 'a b'
----
a b

statement error
select missing

skipif sqlite
statement ok
skipped

halt

statement ok
unreachable
";

    fn failures(script: &str) -> usize {
        let cases = parse(Path::new("a.slt"), script, "sqlite").unwrap();
        assert_eq!(cases.len(), 4);
        check(&cases, Settings { dialect: Dialect::Sqlite, ..Settings::default() }).len()
    }

    #[test]
    fn detects_each_kind_of_mismatch() {
        assert_eq!(failures(SCRIPT), 0);
        // Each edit of the script must make exactly one record fail.
        for (original, replacement) in [
            ("0.500", "0.501"),
            ("rowsort", "nosort"),
            ("6ddb", "6ddc"),
            ("query II", "query I"),
            ("'a b'", "'a  b'"),
            ("missing", "1"),
            ("statement error", "statement ok"),
        ] {
            assert_eq!(failures(&SCRIPT.replace(original, replacement)), 1, "{replacement}");
        }
    }

    #[test]
    fn rejects_shell_commands() {
        let parsed = parse(Path::new("a.slt"), "system ok\ntrue\n", "sqlite");
        assert!(matches!(parsed, Err(ScriptError::Unsupported { .. })));
    }

    /// The expected texts are those of `printf('%.3f', …)` in SQLite 3.40.
    #[test]
    fn reals_round_as_in_sqlite() {
        assert_eq!(format_real(0.0625), "0.063");
        assert_eq!(format_real(-0.0625), "-0.063");
        assert_eq!(format_real(9.9995), "10.000");
        assert_eq!(format_real(-0.0), "0.000");
        assert_eq!(format_real(-0.0001), "-0.000");
        assert_eq!(format_real(f64::INFINITY), "Inf");
    }

    #[test]
    fn texts_are_converted_as_in_sqlite() {
        assert_eq!(format_value(&Value::text("1e3"), &Type::Integer, Dialect::Sqlite), "1");
        assert_eq!(format_value(&Value::text("é"), &Type::Text, Dialect::Sqlite), "@@");
    }

    #[test]
    fn reals_keep_sixteen_significant_digits() {
        assert_eq!(format_real(1e14 + 0.125), "100000000000000.100");
        assert_eq!(format_real(i64::MIN as f64), "-9223372036854776000.000");
    }
}
