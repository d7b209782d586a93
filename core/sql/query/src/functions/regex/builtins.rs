//! The regular expression operators and functions. Each takes the text and the pattern first.

use super::similar::similar_to_escape;
use super::{Flags, Matcher, RegexCache};
use crate::functions::args::Args;
use crate::functions::{
    BOOL, Builtin, INT, TEXT, TEXT_ARRAY, check_length, count, invalid_parameter, text,
};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::ops::Range;
use shardlab_sql_value::{Array, SqlResult, Type, Value};

/// The steps charged for each returned substring besides its length, which bounds their memory.
const STEPS_PER_SUBSTRING: usize = 64;

pub(in crate::functions) static BUILTINS: &[Builtin] = &[
    Builtin::regex("~", &[TEXT, TEXT], BOOL, |args, cache| test(args, cache, "", true)),
    Builtin::regex("~*", &[TEXT, TEXT], BOOL, |args, cache| test(args, cache, "i", true)),
    Builtin::regex("!~", &[TEXT, TEXT], BOOL, |args, cache| test(args, cache, "", false)),
    Builtin::regex("!~*", &[TEXT, TEXT], BOOL, |args, cache| test(args, cache, "i", false)),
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
    Builtin::set("regexp_matches", &[TEXT; 3], &[("regexp_matches", TEXT_ARRAY)], all_matches)
        .optional(1),
    Builtin::set(
        "regexp_split_to_table",
        &[TEXT; 3],
        &[("regexp_split_to_table", TEXT)],
        split_to_table,
    )
    .optional(1),
];

fn matcher<'a>(args: &'a [Value], cache: &RegexCache, flags: &str) -> SqlResult<Matcher<'a>> {
    Matcher::new(cache.compile(args.text(1)?, Flags::parse(flags)?)?, args.text(0)?)
}

fn flags(args: &[Value], pos: usize) -> &str {
    if let Some(Value::Text(letters)) = args.get(pos) { letters } else { "" }
}

/// An optional integer argument, which defaults to its minimum.
fn at_least(min: i64, args: &[Value], pos: usize) -> SqlResult<usize> {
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
    fn substring(&self, range: Option<Range<usize>>) -> SqlResult<Value> {
        self.haystack.charge(STEPS_PER_SUBSTRING + range.as_ref().map_or(0, Range::len))?;
        Ok(range.map_or(Value::Null, |it| Value::text(&self.haystack.text[it])))
    }

    fn next_group_array(&mut self) -> SqlResult<Option<Value>> {
        let Some(found) = self.next_match()? else { return Ok(None) };
        let groups = self.groups(found)?.into_iter().map(|it| self.substring(it));
        Ok(Some(array(groups.collect::<SqlResult<_>>()?)))
    }

    /// Group 0 is the whole match.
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
            captures
                .get(usize::from(index))
                .cloned()
                .flatten()
                .map_or("", |it| &self.haystack.text[it])
        };
        while let Some((literal, rest)) = replacement.split_once('\\') {
            let (expansion, consumed) = match rest.bytes().next() {
                Some(digit @ b'1'..=b'9') => (group(digit - b'0'), 1),
                Some(b'&') => (group(0), 1),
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

fn test(args: &[Value], cache: &RegexCache, flags: &str, expected: bool) -> SqlResult<Value> {
    Ok(Value::Boolean(matcher(args, cache, flags)?.next_match()?.is_some() == expected))
}

fn like(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    test(args, cache, flags(args, 2), true)
}

fn count_matches(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    let mut matcher = matcher(args, cache, flags(args, 3))?.starting_at(at_least(1, args, 2)?);
    let mut matches = 0;
    while matcher.next_match()?.is_some() {
        matches += 1;
    }
    count(matches)
}

fn instr(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    let mut matcher = matcher(args, cache, flags(args, 5))?.starting_at(at_least(1, args, 2)?);
    let found = matcher.locate(at_least(1, args, 3)?, at_least(0, args, 6)?)?;
    let offset = match at_least(0, args, 4)? {
        0 => found.map(|it| it.start),
        1 => found.map(|it| it.end),
        _ => return Err(invalid_parameter("parameter \"endoption\" must be 0 or 1")),
    };
    count(offset.map_or(0, |it| matcher.haystack.text[..it].chars().count() + 1))
}

fn substr(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    let mut matcher = matcher(args, cache, flags(args, 4))?.starting_at(at_least(1, args, 2)?);
    let found = matcher.locate(at_least(1, args, 3)?, at_least(0, args, 5)?)?;
    matcher.substring(found)
}

fn substring(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    let mut matcher = matcher(args, cache, "")?;
    let found = matcher.locate(1, 1)?;
    matcher.substring(found)
}

fn first_match(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    Ok(matcher(args, cache, flags(args, 2))?.next_group_array()?.unwrap_or(Value::Null))
}

fn all_matches(args: &[Value]) -> SqlResult<Vec<Vec<Value>>> {
    let (flags, mut rows) = (flags(args, 2), Vec::new());
    let mut matcher = matcher(args, &RegexCache::default(), &flags.replace('g', ""))?;
    while (rows.is_empty() || flags.contains('g'))
        && let Some(groups) = matcher.next_group_array()?
    {
        rows.push(vec![groups]);
    }
    Ok(rows)
}

fn replace(args: &[Value], cache: &RegexCache) -> SqlResult<Value> {
    let (string, flags) = (args.text(0)?, flags(args, if args.len() == 4 { 3 } else { 5 }));
    let occurrence = at_least(0, args, 4)?;
    let is_global = if args.len() > 4 { occurrence == 0 } else { flags.contains('g') };
    let mut matcher =
        matcher(args, cache, &flags.replace('g', ""))?.starting_at(at_least(1, args, 3)?);
    let (mut result, mut copied, mut next) = (String::new(), 0, matcher.nth_match(occurrence)?);
    while let Some(found) = next {
        result += &string[copied..found.start];
        copied = found.end;
        matcher.expand(args.text(2)?, found, &mut result)?;
        next = if is_global { matcher.next_match()? } else { None };
    }
    text(&(result + &string[copied..]))
}

fn split(args: &[Value], cache: &RegexCache) -> SqlResult<Vec<Value>> {
    let mut matcher = matcher(args, cache, flags(args, 2))?;
    let (mut fields, mut start, length) = (Vec::new(), 0, args.text(0)?.len());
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
    Ok(split(args, &RegexCache::default())?.into_iter().map(|it| vec![it]).collect())
}
