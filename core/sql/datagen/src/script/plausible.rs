//! SQL expressions of the row number `i` that suit a column's name and type.

use crate::values::first_pattern;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::catalog::Table;
use shardlab_sql::quote_literal;
use shardlab_sql::value::Type;

const FIRST_NAMES: &str = "Ada Ben Chen Dara Emil Farah";
const LAST_NAMES: &str = "Garcia Ito Khan Novak Smith";
const PEOPLE: &str = "user customer employee author member student people person staff first full";

/// Words of a column name, and the values for such a column.
const VOCABULARIES: [(&str, &str); 10] = [
    ("surname lastname", LAST_NAMES),
    ("firstname author owner customer", FIRST_NAMES),
    ("city town", "Berlin Lagos Lima Osaka Toronto"),
    ("country", "BR DE IN JP US"),
    ("region zone", "eu us asia"),
    ("status state", "new active closed"),
    ("currency", "EUR JPY USD"),
    ("category genre", "books games music tools"),
    ("plan tier kind type", "basic plus premium"),
    ("role", "admin editor viewer"),
];

const RANGES: [(&str, i64, i64); 6] = [
    ("age", 18, 80),
    ("year", 1990, 2025),
    ("rating stars priority level quantity qty", 1, 5),
    ("salary budget", 30_000, 120_000),
    ("balance cents views", 100, 10_000),
    ("price amount total cost", 5, 500),
];

/// Whether a snake-case name contains one of the words, or its plural.
fn mentions(name: &str, words: &str) -> bool {
    let matches =
        |part: &str| words.split(' ').any(|it| matches!(part.strip_prefix(it), Some("" | "s")));
    name.to_lowercase().split('_').any(matches)
}

/// The seed depends on `position`, or else columns with the same range would be equal.
pub(super) fn uniform(position: usize, low: i64, high: i64) -> String {
    format!("uniform(i + {}, {low}, {high})", (position + 1) * 1000)
}

/// A uniform choice among SQL literals.
pub(super) fn one_of(position: usize, literals: impl IntoIterator<Item = String>) -> String {
    let arm = |(number, literal)| format!("when {number} then {literal}");
    let arms: Vec<_> = (1_u32..).zip(literals).map(arm).collect();
    format!("case {} {} end", uniform(position, 1, arms.len() as i64), arms.join(" "))
}

/// A value that differs for each `i`, unless the column has too few values, as a boolean does.
pub(super) fn distinct(table: &Table, position: usize) -> String {
    let column = &table.columns[position];
    match column.data_type {
        Type::Varchar(Some(length)) | Type::Char(Some(length)) => {
            format!("right({}, {length})", numbered_text(&table.name, &column.name))
        }
        data_type if data_type.is_string() => numbered_text(&table.name, &column.name),
        Type::Boolean => format!("{} > 1", uniform(position, 1, 4)),
        // Later columns get later times, so that an end follows its start.
        Type::Date => format!("date '2024-01-{:02}' + i", position % 31 + 1),
        Type::Timestamp | Type::TimestampTz => {
            format!("timestamp '2025-01-{:02}' + i * interval '97 minutes'", position % 31 + 1)
        }
        _ => first_pattern(&column.declared_type()),
    }
}

fn numbered_text(table: &str, column: &str) -> String {
    let is = |words| mentions(column, words);
    let prefix = match () {
        () if is("email mail") => return "'user' || i || '@example.com'".into(),
        () if is("address street") => return "i || ' Main Street'".into(),
        () if is("phone mobile") => return "'555-' || (1000 + i)".into(),
        () if is("url website link") => "https://example.com/".into(),
        () if is("username login handle") => "user".into(),
        () if is("name title") => format!("{} ", singular(table)),
        () => format!("{column}-"),
    };
    format!("{} || i", quote_literal(&prefix))
}

fn singular(noun: &str) -> String {
    let regular = || noun.strip_suffix('s').unwrap_or(noun).into();
    noun.strip_suffix("ies").map_or_else(regular, |stem| format!("{stem}y"))
}

/// A value for a column that need not be unique.
pub(super) fn value(table: &Table, position: usize) -> String {
    let column = &table.columns[position];
    let range = RANGES.iter().find(|(words, ..)| mentions(&column.name, words));
    let (low, high) = range.map_or((1, 100), |(_, low, high)| (*low, *high));
    let up_to =
        |max: i64, unit: i64| uniform(position, (low * unit).min(max / 2), (high * unit).min(max));
    match column.data_type {
        Type::SmallInt => up_to(i16::MAX.into(), 1),
        Type::Integer | Type::BigInt => uniform(position, low, high),
        Type::Decimal(Some((precision, scale))) => {
            let digits = (i32::from(precision) - i32::from(scale)).clamp(0, 9);
            format!("{} * 0.01", up_to(90 * 10_i64.pow(digits as u32), 100))
        }
        Type::Decimal(None) | Type::Float4 | Type::Real => {
            format!("{} * 0.01", up_to(i64::MAX, 100))
        }
        Type::Varchar(Some(length)) | Type::Char(Some(length)) => vocabulary_text(table, position)
            .map_or_else(|| distinct(table, position), |text| format!("left({text}, {length})")),
        Type::Varchar(None) | Type::Text => {
            vocabulary_text(table, position).unwrap_or_else(|| distinct(table, position))
        }
        _ => distinct(table, position),
    }
}

fn vocabulary_text(table: &Table, position: usize) -> Option<String> {
    let is = |words| mentions(&table.columns[position].name, words);
    let pick = |words: &str| one_of(position, words.split(' ').map(quote_literal));
    if is("name") && is("last family") {
        Some(pick(LAST_NAMES))
    } else if is("name") && (is(PEOPLE) || mentions(&table.name, PEOPLE)) {
        Some(pick(FIRST_NAMES))
    } else {
        let entry = VOCABULARIES.iter().find(|(words, _)| is(words) && !is("id email phone"));
        entry.map(|(_, values)| pick(values))
    }
}
