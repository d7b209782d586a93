//! Runs records of sqllogictest on a cluster, and says what is not as it should be.

use shardlab::base::hash::md5;
use shardlab::sql::value::Row;
use shardlab::sql::{Cluster, Dialect, Settings, Value};

use super::file::{Expected, Order, Record};

/// A record that did not come out as it should.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// The line on which the record begins.
    pub line: usize,
    /// What was asked.
    pub sql: String,
    /// What is wrong.
    pub problem: String,
}

/// Runs all records on new shards, and gives those that did not come out as they should.
#[must_use]
pub fn check(records: &[Record], settings: Settings) -> Vec<Failure> {
    let mut cluster = Cluster::new(settings);
    let failure = |record: &Record| {
        let problem = one(record, &mut cluster, settings.dialect).err()?;
        Some(Failure { line: record.line, sql: record.sql.clone(), problem })
    };
    records.iter().filter_map(failure).collect()
}

fn one(record: &Record, cluster: &mut Cluster, dialect: Dialect) -> Result<(), String> {
    let done = cluster.run(&record.sql);
    let (types, order, expected) = match (&record.expected, &done) {
        (Expected::Success, Ok(_)) | (Expected::Failure, Err(_)) => return Ok(()),
        (Expected::Failure, Ok(_)) => return Err("it should have failed".into()),
        (_, Err(problem)) => return Err(problem.shown(&record.sql)),
        (Expected::Rows { types, order, lines }, Ok(_)) => (types, *order, lines),
    };
    let rows =
        done.ok().and_then(|mut replies| replies.pop()).map(|it| it.rows).unwrap_or_default();
    if let Some(row) = rows.iter().find(|row| row.len() != types.len()) {
        return Err(format!("it gives {} columns, not {}", row.len(), types.len()));
    }
    let values = values(&rows, types, order, dialect);
    let said = match expected.first().and_then(|first| first.split_once(" values hashing to ")) {
        Some(_) => vec![format!("{} values hashing to {}", values.len(), digest(&values))],
        None => values.clone(),
    };
    if said == *expected {
        return Ok(());
    }
    let short = |lines: &[String]| {
        let rest = lines.len().saturating_sub(12);
        let shown = lines[..lines.len() - rest].join(", ");
        if rest > 0 { format!("{shown} and {rest} more") } else { shown }
    };
    Err(format!("it should give {}\nit gives {}", short(expected), short(&values)))
}

/// The values of rows as texts, in the order in which they are compared.
fn values(rows: &[Row], types: &str, order: Order, dialect: Dialect) -> Vec<String> {
    let line = |row: &Row| -> Vec<String> {
        row.iter().zip(types.chars()).map(|(value, letter)| text(value, letter, dialect)).collect()
    };
    let mut lines: Vec<Vec<String>> = rows.iter().map(line).collect();
    if order == Order::Rows {
        lines.sort();
    }
    let mut values = lines.concat();
    if order == Order::Values {
        values.sort();
    }
    values
}

/// A value as the format writes it: the letter of its column decides.
fn text(value: &Value, letter: char, dialect: Dialect) -> String {
    use shardlab::sql::value::number_of;
    let real = |value: &Value| match number_of(value) {
        Value::Integer(number) => number as f64,
        Value::Real(number) => number,
        Value::Numeric(number) => number.real(),
        _ => 0.0,
    };
    match (value, letter) {
        (Value::Null, _) => "NULL".into(),
        (value, 'I') => match number_of(value) {
            Value::Integer(number) => number.to_string(),
            value => (real(&value) as i64).to_string(),
        },
        (value, 'R') => thousandths(real(value)),
        (value, _) => {
            let text = value.shown(dialect);
            let plain = |letter: char| if (' '..='~').contains(&letter) { letter } else { '@' };
            if text.is_empty() { "(empty)".into() } else { text.chars().map(plain).collect() }
        }
    }
}

/// A number with three digits behind the point; like SQLite's it has sixteen digits that count.
fn thousandths(number: f64) -> String {
    let rounded =
        if number.abs() < 1e12 { None } else { format!("{number:.15e}").parse::<f64>().ok() };
    let text = format!("{:.3}", rounded.unwrap_or(number));
    let (digits, rest) = text.split_once('.').unwrap_or((&text, ""));
    let sign = usize::from(digits.starts_with('-'));
    if digits.len() <= 16 + sign {
        return text;
    }
    let zeros = "0".repeat(digits.len() - 16 - sign);
    let said = format!("{:.15e}", number.abs()).replace('.', "");
    format!("{}{}{zeros}.{rest}", &digits[..sign], said.split('e').next().unwrap_or_default())
}

/// The MD5 of all values, each with the end of its line.
fn digest(values: &[String]) -> String {
    let text: String = values.iter().map(|value| format!("{value}\n")).collect();
    md5(text.as_bytes()).iter().map(|byte| format!("{byte:02x}")).collect()
}
