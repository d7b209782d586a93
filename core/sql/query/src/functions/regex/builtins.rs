//! The regular expression operators and functions (section 9.7.3 of the PostgreSQL manual).
//!
//! Each takes the text and the pattern first, builds a `Matcher` from them and reads as many
//! matches as it needs. In SQL, positions count characters from 1, whereas a `Matcher` returns
//! ranges of bytes.

use super::similar::similar_to_escape;
use super::{Flags, Matcher, RegexCache};
use crate::functions::args::Args;
use crate::functions::{
    BOOL, Builtin, INT, TEXT, TEXT_ARRAY, check_length, column, count, invalid_parameter, text,
};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::ops::Range;
use shardlab_sql_value::{Array, SqlResult, Type, Value};

/// The steps charged for each returned substring besides its length, which bounds their memory.
const STEPS_PER_SUBSTRING: usize = 64;

pub(in crate::functions) static BUILTINS: &[Builtin] = &[
    Builtin::regex("~", &[TEXT, TEXT], BOOL, |args, cache| {
        is_match(args, cache, "").map(Value::Boolean)
    }),
    Builtin::regex("~*", &[TEXT, TEXT], BOOL, |args, cache| {
        is_match(args, cache, "i").map(Value::Boolean)
    }),
    Builtin::regex("!~", &[TEXT, TEXT], BOOL, |args, cache| {
        Ok(Value::Boolean(!is_match(args, cache, "")?))
    }),
    Builtin::regex("!~*", &[TEXT, TEXT], BOOL, |args, cache| {
        Ok(Value::Boolean(!is_match(args, cache, "i")?))
    }),
    Builtin::regex("regexp_like", &[TEXT; 3], BOOL, like).optional(1),
    Builtin::regex("regexp_count", &[TEXT, TEXT, INT, TEXT], INT, count_matches).optional(2),
    Builtin::regex("regexp_instr", &[TEXT, TEXT, INT, INT, INT, TEXT, INT], INT, instr).optional(5),
    Builtin::regex("regexp_substr", &[TEXT, TEXT, INT, INT, TEXT, INT], TEXT, substr).optional(4),
    Builtin::regex("regexp_match", &[TEXT; 3], TEXT_ARRAY, first_match).optional(1),
    Builtin::regex("regexp_replace", &[TEXT; 4], TEXT, replace),
    Builtin::regex("regexp_replace", &[TEXT, TEXT, TEXT, INT, INT, TEXT], TEXT, replace)
        .optional(3),
    Builtin::regex("regexp_split_to_array", &[TEXT; 3], TEXT_ARRAY, split_to_array).optional(1),
    Builtin::regex("substring", &[TEXT; 2], TEXT, substring),
    Builtin::regex("substring", &[TEXT; 3], TEXT, |args, cache| {
        substring(&[args[0].clone(), similar_to_escape(&args[1..])?], cache)
    }),
    Builtin::scalar("similar_to_escape", &[TEXT; 2], TEXT, similar_to_escape).optional(1),
    Builtin::set(
        "regexp_matches",
        &[TEXT; 3],
        &[column("regexp_matches", TEXT_ARRAY)],
        all_matches,
    )
    .optional(1),
    Builtin::set(
        "regexp_split_to_table",
        &[TEXT; 3],
        &[column("regexp_split_to_table", TEXT)],
        split_to_table,
    )
    .optional(1),
];

fn matcher<'a>(args: &'a [Value], cache: &RegexCache, flags: &str) -> SqlResult<Matcher<'a>> {
    Matcher::new(cache.compile(args.text(1)?, Flags::parse(flags)?)?, args.text(0)?)
}

/// The optional argument that holds the option letters, such as `i` to ignore case.
fn flags(args: &[Value], pos: usize) -> &str {
    if let Some(Value::Text(letters)) = args.get(pos) { letters } else { "" }
}

/// An optional integer argument that counts from 0, and defaults to 0.
fn zero_based_arg(args: &[Value], pos: usize) -> SqlResult<usize> {
    integer_arg(args, pos, 0)
}

/// An optional integer argument that counts from 1, and defaults to 1.
fn one_based_arg(args: &[Value], pos: usize) -> SqlResult<usize> {
    integer_arg(args, pos, 1)
}

fn integer_arg(args: &[Value], pos: usize, min: i64) -> SqlResult<usize> {
    match args.get(pos) {
        Some(Value::Integer(number)) if *number < min => {
            Err(invalid_parameter(format!("invalid value for argument {}: {number}", pos + 1)))
        }
        Some(Value::Integer(number)) => Ok(*number as usize),
        _ => Ok(min as usize),
    }
}

fn array(elements: Vec<Value>) -> Value {
    Value::Array(Array::new(Type::Text, elements).into())
}

impl Matcher<'_> {
    /// The text in `range`, or NULL without one.
    fn substring(&self, range: Option<Range<usize>>) -> SqlResult<Value> {
        self.haystack.charge(STEPS_PER_SUBSTRING + range.as_ref().map_or(0, Range::len))?;
        Ok(range.map_or(Value::Null, |range| Value::text(&self.haystack.text[range])))
    }

    /// The groups of the next match as an array.
    fn next_group_array(&mut self) -> SqlResult<Option<Value>> {
        let Some(found) = self.next_match()? else { return Ok(None) };
        let groups = self.groups(found)?.into_iter().map(|range| self.substring(range));
        Ok(Some(array(groups.collect::<SqlResult<_>>()?)))
    }

    /// The range of a group in the match number `occurrence`. Group 0 is the whole match.
    fn locate(&mut self, occurrence: usize, group: usize) -> SqlResult<Option<Range<usize>>> {
        match self.nth_match(occurrence)? {
            Some(found) if group > 0 => Ok(self.groups(found)?.get(group - 1).cloned().flatten()),
            found => Ok(found),
        }
    }

    /// Appends `replacement`, in which `\1` to `\9` are groups and `\&` is the whole match.
    fn expand(
        &self,
        mut replacement: &str,
        found: Range<usize>,
        result: &mut String,
    ) -> SqlResult<()> {
        self.haystack.charge(replacement.len())?;
        let captures = if replacement.contains('\\') { self.captures(found)? } else { Vec::new() };
        let group = |index: u8| {
            let range = captures.get(usize::from(index)).cloned().flatten();
            range.map_or("", |range| &self.haystack.text[range])
        };
        while let Some((literal, rest)) = replacement.split_once('\\') {
            let (expansion, consumed) = match rest.bytes().next() {
                Some(digit @ b'1'..=b'9') => (group(digit - b'0'), 1),
                Some(b'&') => (group(0), 1),
                // Two backslashes stand for one, and any other backslash is literal.
                next => ("\\", usize::from(next == Some(b'\\'))),
            };
            result.extend([literal, expansion]);
            check_length(result.len())?;
            replacement = &rest[consumed..];
        }
        result.push_str(replacement);
        check_length(result.len())
    }
}

fn is_match(args: &[Value], cache: &RegexCache, flags: &str) -> SqlResult<bool> {
    Ok(matcher(args, cache, flags)?.next_match()?.is_some())
}

/// `regexp_like(text, pattern [, flags])`.
fn like(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    is_match(args, cache, flags(args, 2)).map(Value::Boolean)
}

/// `regexp_count(text, pattern [, start [, flags]])`.
fn count_matches(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    let mut matcher = matcher(args, cache, flags(args, 3))?.starting_at(one_based_arg(args, 2)?);
    let mut matches = 0;
    while matcher.next_match()?.is_some() {
        matches += 1;
    }
    count(matches)
}

/// `regexp_instr(text, pattern [, start [, occurrence [, end_option [, flags [, group]]]]])`.
fn instr(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    let mut matcher = matcher(args, cache, flags(args, 5))?.starting_at(one_based_arg(args, 2)?);
    let found = matcher.locate(one_based_arg(args, 3)?, zero_based_arg(args, 6)?)?;
    let offset = match zero_based_arg(args, 4)? {
        0 => found.map(|range| range.start),
        1 => found.map(|range| range.end),
        _ => return Err(invalid_parameter("parameter \"endoption\" must be 0 or 1")),
    };
    count(offset.map_or(0, |offset| matcher.haystack.text[..offset].chars().count() + 1))
}

/// `regexp_substr(text, pattern [, start [, occurrence [, flags [, group]]]])`.
fn substr(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    let mut matcher = matcher(args, cache, flags(args, 4))?.starting_at(one_based_arg(args, 2)?);
    let found = matcher.locate(one_based_arg(args, 3)?, zero_based_arg(args, 5)?)?;
    matcher.substring(found)
}

/// `substring(text FROM pattern)` returns the first group, or else the whole match.
fn substring(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    let mut matcher = matcher(args, cache, "")?;
    let found = matcher.locate(/* occurrence */ 1, /* group */ 1)?;
    matcher.substring(found)
}

/// `regexp_match(text, pattern [, flags])`.
fn first_match(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    Ok(matcher(args, cache, flags(args, 2))?.next_group_array()?.unwrap_or(Value::Null))
}

/// `regexp_matches(text, pattern [, flags])`, which stops after one match without the flag `g`.
fn all_matches(args: &[Value]) -> SqlResult<Vec<Vec<Value>>> {
    let flags = flags(args, 2);
    let mut rows = Vec::new();
    let mut matcher = matcher(args, &RegexCache::default(), &flags.replace('g', ""))?;
    let is_global = flags.contains('g');
    while (rows.is_empty() || is_global)
        && let Some(groups) = matcher.next_group_array()?
    {
        rows.push(vec![groups]);
    }
    Ok(rows)
}

/// `regexp_replace(text, pattern, replacement …)`, followed either by `flags` alone or by
/// `[start [, occurrence [, flags]]]`. The occurrence 0 means all; if none is given, the flag `g`
/// does.
fn replace(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    let string = args.text(0)?;
    // The fourth argument is `flags` if it is text, and `start` if it is an integer. Each accessor
    // returns its default for an argument of the other type.
    let flags = flags(args, if args.len() == 4 { 3 } else { 5 });
    let has_occurrence = args.len() > 4;
    let occurrence = zero_based_arg(args, 4)?;
    let is_global = if has_occurrence { occurrence == 0 } else { flags.contains('g') };
    // `g` concerns this function and not the pattern, whose options do not include it.
    let mut matcher =
        matcher(args, cache, &flags.replace('g', ""))?.starting_at(one_based_arg(args, 3)?);
    let mut result = String::new();
    // The offset up to which `string` has been copied or replaced.
    let mut copied = 0;
    let mut next = matcher.nth_match(occurrence)?;
    while let Some(found) = next {
        result += &string[copied..found.start];
        copied = found.end;
        matcher.expand(args.text(2)?, found, &mut result)?;
        next = if is_global { matcher.next_match()? } else { None };
    }
    text(&(result + &string[copied..]))
}

/// The parts of the text between the matches. Takes the text, the pattern and optional flags.
fn split(args: &[Value], cache: &RegexCache) -> SqlResult<Vec<Value>> {
    let mut matcher = matcher(args, cache, flags(args, 2))?;
    let length = args.text(0)?.len();
    let mut fields = Vec::new();
    let mut start = 0;
    while let Some(found) = matcher.next_match()? {
        // An empty match does not split at either end of the text or directly after another match.
        if found.start < length && found.end > start {
            fields.push(matcher.substring(Some(start..found.start))?);
            start = found.end;
        }
    }
    fields.push(matcher.substring(Some(start..length))?);
    Ok(fields)
}

fn split_to_array(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    split(args, cache).map(array)
}

fn split_to_table(args: &[Value]) -> SqlResult<Vec<Vec<Value>>> {
    Ok(split(args, &RegexCache::default())?.into_iter().map(|part| vec![part]).collect())
}
