//! Parses declarations, which are the untimed lines that apply to the whole scenario: its title and
//! seed, its clusters, the keys to preload and its expectations.
//!
//! `parse` offers each untimed line to `parse_declaration` first, and treats it as a command if
//! that declines. The terms are defined in [`super`].

use super::ast::{LoadSource, LoadSpec, LocationSpec, Scenario};
use super::cluster::parse_cluster;
use super::end::{MAX_END, parse_end_time};
use super::expectation::parse_expectation;
use super::removed;
use crate::client::workload::DEFAULT_VALUE_BYTES;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::quantity::{Unit, parse_quantity};
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{NodeSet, Time};

/// The budget of keys that all `load` statements share. The parser holds generated and listed keys
/// to it, except that a load may always have one key. Files are read only after parsing, and share
/// a budget of their own, `MAX_FILE_KEYS`.
pub const MAX_KEYS: u64 = 1_000_000;
/// The largest key count in a `load`. Above `MAX_KEYS`, only a sample of the keys is loaded.
const MAX_DECLARED_KEYS: u64 = 100_000_000_000;
pub const MAX_VALUE_BYTES: u64 = 100_000_000;

/// Parses the next statement if it is a declaration, and returns whether it was one.
pub(super) fn parse_declaration(
    reader: &mut Reader<'_, '_>,
    scenario: &mut Scenario,
) -> ParseResult<bool> {
    match reader.peek_text() {
        "title" => {
            reader.next_token();
            scenario.title.clone_from(&reader.line().verbatim_text);
        }
        "summary" => {
            reader.next_token();
            scenario.summary.clone_from(&reader.line().verbatim_text);
        }
        "tags" => {
            reader.next_token();
            while let Some(token) = reader.next_token() {
                if token.raw != "," {
                    scenario.tags.push(String::from(token.unquoted()));
                }
            }
        }
        "seed" => {
            reader.next_token();
            let word = reader.word("an integer seed")?;
            match word.parse::<u64>() {
                Ok(seed) => scenario.seed = seed,
                Err(_) => return reader.expected("an integer seed"),
            }
        }
        "end" => {
            reader.next_token();
            let end = parse_end_time(reader)?;
            if end > MAX_END && end != Time::NEVER {
                return reader.fail(String::from("run duration must be at most 24 hours"));
            }
            scenario.end = Some(end);
        }
        "compare" => {
            reader.next_token();
            reader.one_of(&["until"])?;
            let until = Time(reader.duration("a time")?.0);
            if until == Time::ZERO || until > MAX_END {
                return reader.expected("a time of more than 0s and at most 24 hours");
            }
            scenario.compare_until = Some(until);
        }
        "scale" => super::scale::parse_scale(reader, scenario)?,
        // `vary` declares a parameter sweep.
        "vary" => super::vary::parse_vary(reader, scenario)?,
        "group" => {
            reader.next_token();
            let name = String::from(reader.word("a name")?);
            if !reader.accept(":") {
                return reader
                    .fail(String::from("expected `:` after the name, as in `group left: n1 n2`"));
            }
            let members = reader.names("node names")?;
            scenario.groups.push(NodeSet { name, members });
        }
        "bug" => parse_bug(reader, scenario)?,
        "rack" | "region" => parse_location(reader, scenario)?,
        word if scenario.labs.declares_cluster(word) => parse_cluster(reader, scenario)?,
        "load" => parse_load(reader, scenario)?,
        "evidence" => super::evidence::parse_evidence(reader, scenario)?,
        "expect" => parse_expectation(reader, scenario)?,
        _ => return parse_lab_declaration(reader, scenario),
    }
    Ok(true)
}

/// Like `parse_declaration`, for the declarations that labs define.
fn parse_lab_declaration(
    reader: &mut Reader<'_, '_>,
    scenario: &mut Scenario,
) -> ParseResult<bool> {
    let keyword = reader.peek_text();
    let mut candidates = scenario.declarations.iter_mut();
    let Some(declared) = candidates.find(|declared| declared.info().has_keyword(keyword)) else {
        return Ok(false);
    };
    let cluster_names = Vec::from_iter(scenario.clusters.iter().map(|spec| spec.name.as_str()));
    declared.parse(reader, &cluster_names)?;
    Ok(true)
}

/// Parses `bug early-ack`, which enables a planted bug.
fn parse_bug(reader: &mut Reader<'_, '_>, scenario: &mut Scenario) -> ParseResult<()> {
    reader.next_token();
    let bugs: Vec<_> = scenario.labs.bugs().collect();
    let Some(token) = reader.next_token() else {
        let keywords: Vec<&str> = bugs.iter().map(|doc| doc.keyword).collect();
        let available = keywords.join(", ");
        return reader
            .fail(format!("expected a planted bug, found end of line; available: {available}"));
    };
    let Some(bug) = scenario.labs.bug(token.raw) else {
        removed::reject(reader, token)?;
        return reader.fail_unknown_keyword("bug", token, &bugs);
    };
    scenario.bugs.push(bug);
    Ok(())
}

/// Parses `rack r1: n1 n2` or `region eu: n1 n2`.
fn parse_location(reader: &mut Reader<'_, '_>, scenario: &mut Scenario) -> ParseResult<()> {
    let is_region = reader.word("`rack` or `region`")? == "region";
    let name = String::from(reader.word("a name")?);
    if !reader.accept(":") {
        return reader.fail(String::from("expected `:` after the name, as in `rack r1: n1 n2`"));
    }
    let nodes = reader.names("node names")?;
    scenario.locations.push(LocationSpec { is_region, name, nodes });
    Ok(())
}

/// Parses `load 100000 keys "user:{n}", values 1kB`, `load these ann bob` or
/// `load file "users.csv" column 2`.
fn parse_load(reader: &mut Reader<'_, '_>, scenario: &mut Scenario) -> ParseResult<()> {
    reader.next_token();
    let has_cluster_name = reader.peek_second().is_some_and(|token| token.raw == ":");
    let cluster =
        if has_cluster_name { Some(String::from(reader.word("a cluster")?)) } else { None };
    reader.accept(":");
    let loaded_keys: u64 = scenario.loads.iter().map(|load| u64::from(load.count)).sum();
    let mut spec = LoadSpec {
        cluster,
        count: 0,
        full_key_count: None,
        source: LoadSource::Pattern(String::from("user:{n}")),
        value_bytes: DEFAULT_VALUE_BYTES,
    };
    match reader.peek_text() {
        "these" => {
            reader.next_token();
            let keys = parse_listed_keys(reader)?;
            if keys.len() as u64 > MAX_KEYS.saturating_sub(loaded_keys).max(1) {
                return reader
                    .fail(format!("a scenario can load at most {MAX_KEYS} keys in total"));
            }
            spec.count = keys.len() as u32;
            spec.source = LoadSource::List(keys);
        }
        "file" => {
            reader.next_token();
            let name = String::from(reader.text("a file name, such as `\"users.csv\"`")?);
            let column = if reader.accept("column") {
                String::from(reader.text("a column number or name")?)
            } else {
                String::from("1")
            };
            if column.parse::<usize>() == Ok(0) {
                return reader.expected("a column name or a number of at least 1");
            }
            spec.source = LoadSource::File { name, column };
        }
        _ => parse_generated_keys(reader, loaded_keys, &mut spec)?,
    }
    while reader.accept(",") {
        match reader.word("`values`")? {
            "values" | "value" => {
                spec.value_bytes = reader.bytes("a value size", MAX_VALUE_BYTES)? as u32;
            }
            _ => return reader.expected("`values`"),
        }
    }
    scenario.loads.push(spec);
    Ok(())
}

/// Parses the `ann bob` of `load these ann bob`.
fn parse_listed_keys(reader: &mut Reader<'_, '_>) -> ParseResult<Vec<String>> {
    let mut keys = Vec::new();
    while reader.peek().is_some_and(|token| token.raw != ",") {
        keys.push(String::from(reader.text("a key")?));
    }
    if keys.is_empty() {
        return reader.expected_next("a list of keys, such as `ann bob carol`");
    }
    Ok(keys)
}

/// Parses `100000 keys "user:{n}"` into `spec`. The earlier loads have `loaded_keys` keys in all.
fn parse_generated_keys(
    reader: &mut Reader<'_, '_>,
    loaded_keys: u64,
    spec: &mut LoadSpec,
) -> ParseResult<()> {
    let remaining = MAX_KEYS.saturating_sub(loaded_keys).max(1);
    // Only the first load may be sampled: sampling distorts the proportions between loads.
    let min_count = 1;
    let max_count = if loaded_keys == 0 { MAX_DECLARED_KEYS } else { remaining };
    let count = reader.count("a number of keys", min_count, max_count)?;
    spec.count = count.min(remaining) as u32;
    spec.full_key_count = (count > remaining).then_some(count);
    if let Some(notice) = spec.sampling_notice() {
        reader.warn(notice);
    }
    reader.accept("keys");
    let has_pattern = reader.peek().is_some_and(|token| token.raw != ",");
    if has_pattern {
        let text = reader.text("a key pattern, such as `\"user:{n}\"`")?;
        spec.source = LoadSource::Pattern(String::from(text));
    }
    Ok(())
}

/// Whether the word is a number without a unit.
#[must_use]
pub fn is_number(word: &str) -> bool {
    parse_quantity(word).is_some_and(|quantity| quantity.unit == Unit::Unitless)
}
