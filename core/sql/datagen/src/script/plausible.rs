//! SQL expressions of the row number `i` that suit a column's name and type.
//!
//! People read the filled tables, so a column called `city` gets one of five cities, `age` gets a
//! number from 18 to 80, and `email` gets `'user' || i || '@example.com'`. A column whose name and
//! type suggest nothing gets the numbered value of its type.
//!
//! Lists of words are written as one string, separated by spaces.

use crate::values::first_pattern;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::RangeInclusive;
use shardlab_sql::catalog::Table;
use shardlab_sql::quote_literal;
use shardlab_sql::value::{PrecisionAndScale, Type};

const FIRST_NAMES: &str = "Ada Ben Chen Dara Emil Farah";
const LAST_NAMES: &str = "Garcia Ito Khan Novak Smith";
/// Words that mark a `name` column as the name of a person.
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

/// Words of a column name, and the range of numbers for such a column.
const RANGES: [(&str, RangeInclusive<i64>); 6] = [
    ("age", 18..=80),
    ("year", 1990..=2025),
    ("rating stars priority level quantity qty", 1..=5),
    ("salary budget", 30_000..=120_000),
    ("balance cents views", 100..=10_000),
    ("price amount total cost", 5..=500),
];
const DEFAULT_RANGE: RangeInclusive<i64> = 1..=100;
/// Fractions are drawn as whole hundredths.
const HUNDREDTHS: i64 = 100;

/// Whether a snake-case name contains one of the words, or its plural.
fn mentions(name: &str, words: &str) -> bool {
    let is_listed =
        |part: &str| words.split(' ').any(|word| matches!(part.strip_prefix(word), Some("" | "s")));
    name.to_lowercase().split('_').any(is_listed)
}

/// A pseudorandom integer from `low` to `high`. The first argument of the engine's `uniform` is its
/// seed, which depends on the column's `position`, or else columns with one range would be equal.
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
    // Later columns start on later days, so that an end follows its start.
    let first_day = position % 31 + 1;
    match column.data_type {
        // The end of the text is kept, because that is usually where the number is.
        Type::Varchar(Some(length)) | Type::Char(Some(length)) => {
            format!("right({}, {length})", numbered_text(&table.name, &column.name))
        }
        data_type if data_type.is_string() => numbered_text(&table.name, &column.name),
        // True in three rows out of four.
        Type::Boolean => format!("{} > 1", uniform(position, 1, 4)),
        Type::Date => format!("date '2024-01-{first_day:02}' + i"),
        // An odd step spreads the rows over all hours and minutes.
        Type::Timestamp | Type::TimestampTz => {
            format!("timestamp '2025-01-{first_day:02}' + i * interval '97 minutes'")
        }
        _ => first_pattern(&column.declared_type()),
    }
}

/// Text that contains the row number, such as `product 7` for the column `name` of `products`.
fn numbered_text(table: &str, column: &str) -> String {
    let is_named = |words| mentions(column, words);
    let prefixed = |prefix: &str| format!("{} || i", quote_literal(prefix));
    if is_named("email mail") {
        "'user' || i || '@example.com'".into()
    } else if is_named("address street") {
        "i || ' Main Street'".into()
    } else if is_named("phone mobile") {
        "'555-' || (1000 + i)".into()
    } else if is_named("url website link") {
        prefixed("https://example.com/")
    } else if is_named("username login handle") {
        prefixed("user")
    } else if is_named("name title") {
        prefixed(&format!("{} ", singular(table)))
    } else {
        prefixed(&format!("{column}-"))
    }
}

fn singular(noun: &str) -> String {
    let regular = || noun.trim_suffix('s').into();
    noun.strip_suffix("ies").map_or_else(regular, |stem| format!("{stem}y"))
}

/// A value for a column that need not be unique.
pub(super) fn value(table: &Table, position: usize) -> String {
    let column = &table.columns[position];
    let named_range = RANGES.into_iter().find(|(words, _)| mentions(&column.name, words));
    let (low, high) = named_range.map_or(DEFAULT_RANGE, |(_, range)| range).into_inner();
    // A range that exceeds the type's maximum is moved down, so that it keeps some width.
    let up_to = |max: i64, low: i64, high: i64| uniform(position, low.min(max / 2), high.min(max));
    let fraction = |max_hundredths: i64| {
        format!("{} * 0.01", up_to(max_hundredths, low * HUNDREDTHS, high * HUNDREDTHS))
    };
    match column.data_type {
        Type::SmallInt => up_to(i16::MAX.into(), low, high),
        Type::Integer | Type::BigInt => uniform(position, low, high),
        Type::Decimal(Some(PrecisionAndScale { precision, scale })) => {
            let integer_digits = (i32::from(precision) - i32::from(scale)).clamp(0, 9);
            // Stay within 90 % of the type's range, which leaves room for rounding.
            fraction(90 * 10_i64.pow(integer_digits as u32))
        }
        Type::Decimal(None) | Type::Float4 | Type::Real => fraction(i64::MAX),
        Type::Varchar(Some(length)) | Type::Char(Some(length)) => vocabulary_text(table, position)
            .map_or_else(|| distinct(table, position), |text| format!("left({text}, {length})")),
        Type::Varchar(None) | Type::Text => {
            vocabulary_text(table, position).unwrap_or_else(|| distinct(table, position))
        }
        _ => distinct(table, position),
    }
}

/// A choice among the words that suit the column's name, if there are any.
fn vocabulary_text(table: &Table, position: usize) -> Option<String> {
    let is_named = |words| mentions(&table.columns[position].name, words);
    let pick = |words: &str| one_of(position, words.split(' ').map(quote_literal));
    if is_named("name") && is_named("last family") {
        Some(pick(LAST_NAMES))
    } else if is_named("name") && (is_named(PEOPLE) || mentions(&table.name, PEOPLE)) {
        Some(pick(FIRST_NAMES))
    } else if is_named("id email phone") {
        // A `customer_email` is not the name of a customer.
        None
    } else {
        let entry = VOCABULARIES.iter().find(|(words, _)| is_named(words));
        entry.map(|(_, values)| pick(values))
    }
}
