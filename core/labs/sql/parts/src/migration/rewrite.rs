//! Derives each release's statements from the original ones, as a developer would edit them.
//!
//! The edits work on tokens. For example, the dual-write release turns `set likes = likes + 1` into
//! `set likes = likes + 1, like_count = likes + 1`. The next release renames the column, and writes
//! `set like_count = like_count + 1, likes = like_count + 1`. The last one only renames it.
//!
//! The two columns may have different types, and must not round a value independently. For example,
//! 1.496 is 1 as an integer but 1.50 as a NUMERIC(10,2), and 1.50 converts to the integer 2. The
//! backfill would take such a row for a stale one, and never finish under traffic.
//!
//! A dual write therefore derives the second value from the first. It casts its copy to the type of
//! the column that the application reads, as in `set likes = 1.496, like_count = cast(1.496 as
//! integer)`. The copy needs a second cast if the other column does not accept that type in an
//! assignment, as an integer column does not accept text.
//!
//! The parent module defines *release* and *backfill*.

use super::mentions::{Referent, referents};
use super::{Migration, Release};
use crate::Sql;
use crate::usage::Relations;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::ops::Range;
use shardlab_sql::Dialect;
use shardlab_sql::catalog::{Column, Table};
use shardlab_sql::parse::{find_identifier, lexemes};
use shardlab_sql::types::Refinement;
use shardlab_sql::value::{CastContext, PrecisionAndScale, Type};

/// The functions that return another value at each call within a statement.
const VOLATILE_FUNCTIONS: [&str; 4] = ["random", "nextval", "gen_random_uuid", "uuid_generate_v4"];

/// A write that cannot be edited to store the same value in both columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UnsupportedWrite {
    /// An INSERT without a column list, or whose source is not a plain VALUES list.
    Insert,
    /// An assignment such as `(a, b) = (1, 2)`.
    RowAssignment,
    /// An assignment such as `a[1] = 2`, if the copy needs a cast, which applies to a whole array.
    ElementAssignment,
    /// A value such as `random()`, whose copy would be evaluated separately.
    VolatileValue,
}

impl UnsupportedWrite {
    pub(super) fn message(self) -> &'static str {
        match self {
            Self::Insert => "during dual writes, an INSERT needs a column list and VALUES",
            Self::RowAssignment => {
                "during dual writes, the migrated column needs an assignment of its own"
            }
            Self::ElementAssignment => {
                "during dual writes, an array that needs a cast must be assigned as a whole"
            }
            Self::VolatileValue => {
                "during dual writes, a volatile function would give the two columns different \
                 values"
            }
        }
    }
}

/// The type of an array's elements, or else the type itself.
fn scalar_type(data_type: Type) -> Type {
    data_type.element().unwrap_or(data_type)
}

/// Whether columns of these types hold the same kind of value, but may round it differently.
fn may_round_differently(types: [Type; 2]) -> bool {
    let types = types.map(scalar_type);
    let is_instant =
        |data_type: Type| matches!(data_type, Type::Date | Type::Timestamp | Type::TimestampTz);
    let has_fractions =
        types.into_iter().all(Type::is_number) && !types.into_iter().all(Type::is_integer);
    has_fractions
        || types.into_iter().all(is_instant)
        || matches!(types, [Type::Time, Type::Time] | [Type::Interval, Type::Interval])
}

/// The name of a column's type, including the modifiers that decide how it rounds.
fn type_with_precision(column: &Column) -> String {
    let name = column.declared_type().sql_name();
    // An array's modifiers precede its brackets, as in `numeric(10, 2)[]`.
    let (scalar, brackets) = name.split_at(name.trim_end_matches("[]").len());
    match (scalar_type(column.data_type), &column.refinement) {
        (Type::Decimal(Some(PrecisionAndScale { precision, scale })), Refinement::None) => {
            format!("{scalar}({precision}, {scale}){brackets}")
        }
        (_, Refinement::Precision(digits)) => format!("{scalar}({digits}){brackets}"),
        _ => name,
    }
}

/// Whether a value of `source` can be stored in `target` only by an explicit cast.
///
/// No other copy is cast to its target, because a cast truncates a string that an assignment
/// rejects.
pub(super) fn needs_cast(source: &Column, target: &Column) -> bool {
    !source.data_type.can_cast_to(target.data_type, CastContext::Assignment)
}

/// The types to which a dual write must convert its copy of a value, in order. `None` if the table
/// lacks one of the columns.
fn copy_types(spec: &Migration, table: &Table, release: Release) -> Option<Vec<String>> {
    let old = &table.columns[table.column_position(&spec.old)?];
    let new = &table.columns[table.column_position(&spec.new)?];
    let (read, other) = if release >= Release::ReadNew { (new, old) } else { (old, new) };
    // A string would keep the spelling of the value, such as 5 where a NUMERIC(10,2) stores 5.00.
    let becomes_string = (other.data_type.is_string() && !read.data_type.is_string())
        || (scalar_type(other.data_type).is_string() && !scalar_type(read.data_type).is_string());
    Some(if needs_cast(read, other) {
        vec![type_with_precision(read), type_with_precision(other)]
    } else if becomes_string || may_round_differently([old.data_type, new.data_type]) {
        vec![type_with_precision(read)]
    } else {
        Vec::new()
    })
}

/// Returns the statement as `release` would send it, or `None` if it needs no change. `table` is
/// the migrated table, if known.
pub(super) fn rewrite(
    sql: &Sql,
    spec: &Migration,
    table: Option<&Table>,
    release: Release,
) -> Result<Option<String>, UnsupportedWrite> {
    let tokens = tokenize(sql, spec);
    let names_table = tokens.iter().any(|token| token.eq_ignore_ascii_case(&spec.table));
    // The table's name may also be that of a column or an alias.
    let uses_only_other_tables = |statement| {
        let used = Relations::of(statement).used;
        !used.is_empty() && !used.contains(spec.table.as_str())
    };
    if release == Release::Original
        || !names_table
        || sql.statement().is_some_and(uses_only_other_tables)
    {
        return Ok(None);
    }
    let mut output: Vec<String> = tokens.iter().copied().map(String::from).collect();
    if release >= Release::ReadNew {
        rename_column(&mut output, sql, spec);
    }
    let copy_types = table.and_then(|table| copy_types(spec, table, release)).unwrap_or_default();
    let mut editor = Editor { output, tokens, spec, copy_types };
    if release < Release::StopOld {
        let other = if release == Release::DualWrite { &spec.new } else { &spec.old };
        editor.write_both(other)?;
    }
    Ok((editor.output != editor.tokens).then(|| editor.output.join(" ")))
}

/// Splits a statement into tokens, and removes any quotes around the migration's table and old
/// column, so that each name has a single spelling apart from its case.
fn tokenize<'a>(sql: &'a str, spec: &'a Migration) -> Vec<&'a str> {
    let mut tokens = lexemes(sql, Dialect::Postgres).unwrap_or_default();
    for token in tokens.iter_mut().filter(|token| token.ends_with(['"', '`', '\''])) {
        let mut names = [&spec.table, &spec.old].into_iter();
        if let Some(name) = names.find(|name| !find_identifier(token, name).is_empty()) {
            *token = name;
        }
    }
    tokens
}

/// Replaces the old column with the new one in the `tokens` of `sql`. An unresolved name is renamed
/// too, because the module `refusal` rejects the statements in which that would be wrong.
fn rename_column(tokens: &mut [String], sql: &str, spec: &Migration) {
    let mentions = tokens.iter_mut().filter(|token| token.eq_ignore_ascii_case(&spec.old));
    for (mention, referent) in mentions.zip(referents(sql, spec)) {
        if referent != Referent::Other {
            mention.clone_from(&spec.new);
        }
    }
}

/// Adds the second write of a dual write to a statement. Positions are indexes into `tokens`.
struct Editor<'a> {
    spec: &'a Migration,
    tokens: Vec<&'a str>,
    /// The replacement of each token.
    output: Vec<String>,
    /// The casts to wrap around each copied value, innermost first.
    copy_types: Vec<String>,
}

impl Editor<'_> {
    /// Whether the original token at `position` is `word`, in any case.
    fn has_token(&self, position: usize, word: &str) -> bool {
        self.tokens.get(position).is_some_and(|token| token.eq_ignore_ascii_case(word))
    }

    /// Whether the token at `position` is the migrated table, as the target that follows `keyword`.
    fn is_target(&self, position: usize, keyword: &str) -> bool {
        // In `update public . posts`, the name starts two tokens before the table.
        let has_schema = position >= 2 && self.has_token(position - 1, ".");
        let name_start = if has_schema { position - 2 } else { position };
        self.has_token(position, &self.spec.table)
            && name_start > 0
            && self.has_token(name_start - 1, keyword)
    }

    /// The assignments of the write whose target is at `target`. A write in a WITH clause ends at
    /// its closing parenthesis, so a later SET belongs to another write.
    fn assignments(&self, target: usize) -> Vec<Range<usize>> {
        let mut depth = 0;
        for (position, token) in self.tokens.iter().enumerate().skip(target) {
            match *token {
                "(" => depth += 1,
                ")" | ";" if depth == 0 => break,
                ")" => depth -= 1,
                _ if depth == 0 && self.has_token(position, "set") => {
                    return self.list(position + 1);
                }
                _ => {}
            }
        }
        Vec::new()
    }

    /// The items of the comma-separated list that begins at `start`.
    fn list(&self, mut start: usize) -> Vec<Range<usize>> {
        const TERMINATORS: [&str; 6] = [")", ";", "from", "where", "on", "returning"];
        let (mut items, mut depth, mut end) = (Vec::new(), 0, start);
        while let Some(token) = self.tokens.get(end) {
            // The FROM in IS DISTINCT FROM does not end the list.
            let is_terminator = TERMINATORS.iter().any(|word| self.has_token(end, word))
                && !self.has_token(end - 1, "distinct");
            match *token {
                _ if depth == 0 && is_terminator => break,
                "," if depth == 0 => {
                    items.push(start..end);
                    start = end + 1;
                }
                "(" | "[" => depth += 1,
                ")" | "]" => depth -= 1,
                _ => {}
            }
            end += 1;
        }
        items.push(start..end);
        items.retain(|item| !item.is_empty());
        items
    }

    /// Adds `text` to a comma-separated list, after the item that ends before the position `end`.
    fn add_item(&mut self, end: usize, text: &str) {
        self.output[end - 1] += &format!(", {text}");
    }

    /// The expression that gives the other column the same value as the tokens in `value`.
    fn copy_of(&self, value: Range<usize>) -> Result<String, UnsupportedWrite> {
        let is_volatile_call = |position: usize| {
            let function = self.tokens[position].trim_matches('"');
            self.has_token(position + 1, "(")
                && VOLATILE_FUNCTIONS.iter().any(|name| function.eq_ignore_ascii_case(name))
        };
        if value.clone().any(is_volatile_call) {
            return Err(UnsupportedWrite::VolatileValue);
        }
        // DEFAULT is no expression, and cannot be cast.
        let is_default = self.has_token(value.start, "default");
        let mut copy = self.output[value].join(" ");
        if !is_default {
            for copy_type in &self.copy_types {
                copy = format!("cast({copy} as {copy_type})");
            }
        }
        Ok(copy)
    }

    /// Makes each write of the migrated column also write `other`.
    fn write_both(&mut self, other: &str) -> Result<(), UnsupportedWrite> {
        for target in 0..self.tokens.len() {
            if self.is_target(target, "into") {
                // The column list follows the table, or its `as alias`.
                let open = if self.has_token(target + 1, "as") { target + 3 } else { target + 1 };
                self.insert_both(open, other)?;
                // An INSERT has assignments in ON CONFLICT DO UPDATE.
                self.assign_both(target, other)?;
            } else if self.is_target(target, "update") {
                self.assign_both(target, other)?;
            }
        }
        Ok(())
    }

    /// Follows each assignment of the migrated column with the same assignment of `other`.
    fn assign_both(&mut self, target: usize, other: &str) -> Result<(), UnsupportedWrite> {
        let spec = self.spec;
        for item in self.assignments(target) {
            if self.has_token(item.start, &spec.old) && item.len() > 2 {
                // The column is followed by `=`, or by the bracket of an array subscript.
                let operator = self.tokens[item.start + 1];
                if operator == "[" && !self.copy_types.is_empty() {
                    return Err(UnsupportedWrite::ElementAssignment);
                }
                let copy = self.copy_of(item.start + 2..item.end)?;
                self.add_item(item.end, &format!("{other} {operator} {copy}"));
            } else if self.has_token(item.start, "(")
                && self
                    .list(item.start + 1)
                    .iter()
                    .any(|column| self.has_token(column.start, &spec.old))
            {
                return Err(UnsupportedWrite::RowAssignment);
            }
        }
        Ok(())
    }

    /// Adds `other` to the column list that opens at `open`, and its value to each row of VALUES.
    fn insert_both(&mut self, open: usize, other: &str) -> Result<(), UnsupportedWrite> {
        let columns = self.list(open + 1);
        let close = match columns.last() {
            Some(last) if self.has_token(open, "(") => last.end,
            _ => return Err(UnsupportedWrite::Insert),
        };
        let Some(column_number) =
            columns.iter().position(|column| self.has_token(column.start, &self.spec.old))
        else {
            return Ok(());
        };
        if !self.has_token(close + 1, "values") {
            return Err(UnsupportedWrite::Insert);
        }
        self.add_item(columns[column_number].end, other);
        // Each row is a list in parentheses, with the values in the order of the columns.
        for row in self.list(close + 2) {
            let values = self.list(row.start + 1);
            // Text after a row, such as a UNION, may supply rows that would lack the copy.
            if values.last().is_none_or(|last| last.end + 1 != row.end) {
                return Err(UnsupportedWrite::Insert);
            }
            let value = values.into_iter().nth(column_number);
            let value = value.ok_or(UnsupportedWrite::Insert)?;
            let copy = self.copy_of(value.clone())?;
            self.add_item(value.end, &copy);
        }
        Ok(())
    }
}
