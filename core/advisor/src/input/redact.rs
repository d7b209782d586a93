//! Removes the user's data from an input, and shrinks it to fit a link.
//!
//! A share link carries the input itself, so it must be small and must not reveal values. `redact`
//! drops the rows, thins the statistics and the sampled transactions, and replaces the remaining
//! values with pseudonyms. One value gets the same pseudonym everywhere, so a hot tenant in the
//! statistics is still the same tenant in the log.

use super::pseudonym::Pseudonyms;
use super::sampler::Sampler;
use super::scanner::{Class, Syntax, scan};
use super::statistics::quantiles;
use super::template::{expects_sequence, rewrite};
use crate::model::{ColumnStats, Input, Table, Workload};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use core::mem::take;
use shardlab_sql::parse::LiteralContext;
use shardlab_sql::quote_literal;

const MAX_TRANSACTIONS: usize = 500;
/// Counts calls and their arguments.
const MAX_SAMPLE_SIZE: usize = 12_000;
const MAX_COMMON_VALUES: usize = 8;
const HISTOGRAM_BOUNDS: usize = 3;
const BUILTIN_NAMES: [&str; 2] = ["public", "excluded"];

type Replace<'a> = &'a mut dyn FnMut(&str) -> String;

/// Drops rows and replaces every literal, for share links. Names, counts and shares stay.
#[must_use]
pub fn redact(input: &Input) -> Input {
    let mut input = input.clone();
    input.schema.tables.iter_mut().for_each(strip_table);
    input.schema.prerequisites.retain_mut(strip_prerequisite);
    thin_sample(&mut input.workload);
    for call in input.workload.sample.iter_mut().flatten() {
        call.arguments.iter_mut().for_each(remove_comments);
    }
    hide_quoted_strings(&mut input);
    for source in &mut input.sources {
        source.warnings.clear();
    }
    if let Some(source) = input.sources.first_mut() {
        source.warnings.push(
            "Shared without rows and CHECK constraints, with pseudonyms for values and a smaller \
            sample. Figures differ from the original's, and exports contain the pseudonyms."
                .into(),
        );
    }
    let mut pseudonyms = Pseudonyms::default();
    replace_values(&mut input, &mut |value| {
        pseudonyms.observe(value);
        value.into()
    });
    pseudonyms.assign();
    replace_values(&mut input, &mut |value| pseudonyms.of(value));
    input
}

fn strip_table(table: &mut Table) {
    table.sample.clear();
    // Pseudonyms would violate the CHECK constraints.
    table.checks.clear();
    table.columns.iter_mut().flat_map(|it| &mut it.stats).for_each(thin_stats);
}

fn thin_stats(stats: &mut ColumnStats) {
    stats.common_values.truncate(MAX_COMMON_VALUES);
    stats.histogram = quantiles(&stats.histogram, HISTOGRAM_BOUNDS);
    let shares = stats.common_values.iter_mut().map(|it| &mut it.1);
    for share in shares.chain(&mut stats.correlation).chain([&mut stats.null_share]) {
        *share = libm::round(*share * 1e4) / 1e4;
    }
    stats.common_values.retain(|it| it.1 > 0.0);
}

/// Cuts the options of a sequence and the checks of a domain. Returns whether anything is left.
fn strip_prerequisite(sql: &mut String) -> bool {
    let cut = match sql.starts_with("create sequence") {
        true => scan(sql).nth(3),
        false => scan(sql).find(|it| it.is_any(&["constraint", "check"])),
    };
    sql.truncate(cut.map_or(sql.len(), |it| it.start));
    !sql.starts_with("alter domain")
}

fn thin_sample(workload: &mut Workload) {
    let mut sampler = Sampler::new(
        if workload.is_traced { MAX_TRANSACTIONS } else { usize::MAX },
        MAX_SAMPLE_SIZE,
    );
    for calls in take(&mut workload.sample) {
        if let Some(priority) = sampler.draw() {
            sampler.insert(priority, calls.iter().map(|it| 1 + it.arguments.len()).sum(), calls);
        }
    }
    workload.sample = sampler.into_items();
}

/// An argument of EXECUTE is the logged text, which may have comments.
fn remove_comments(sql: &mut String) {
    let (mut stripped, mut end) = (String::new(), None);
    for token in scan(sql) {
        if end.replace(token.end()).is_some_and(|end| end < token.start) {
            stripped.push(' ');
        }
        stripped += token.text;
    }
    *sql = stripped;
}

/// MySQL's strings may be in double quotes, so quoted names that the schema lacks are renamed.
fn hide_quoted_strings(Input { schema, workload, .. }: &mut Input) {
    let objects =
        schema.prerequisites.iter().chain(&schema.views).filter_map(|it| scan(it).nth(2)?.name());
    let names = schema
        .tables
        .iter()
        .flat_map(|table| table.columns.iter().map(|it| &it.name).chain([&table.name]));
    let known: BTreeSet<_> = names
        .cloned()
        .chain(objects)
        .chain(BUILTIN_NAMES.map(String::from))
        .map(|it| it.to_lowercase())
        .collect();
    let columns = schema.tables.iter_mut().flat_map(|it| &mut it.columns);
    let expressions = columns.flat_map(|it| it.default.iter_mut().chain(&mut it.generated));
    let arguments = workload.sample.iter_mut().flatten().flat_map(|it| &mut it.arguments);
    let templates = workload.templates.iter_mut().map(|it| &mut it.sql);
    let mut aliases = BTreeMap::new();
    for sql in templates
        .chain(arguments)
        .chain(expressions)
        .chain(&mut schema.views)
        .filter(|it| it.contains('"'))
    {
        let words: BTreeSet<_> =
            scan(sql).filter(|it| it.class == Class::Word).filter_map(|it| it.name()).collect();
        *sql = rewrite(sql, |token| {
            let name = token
                .name()
                .filter(|it| !words.contains(it) && !known.contains(&it.to_lowercase()))?;
            let next = aliases.len() + 1;
            Some(format!("\"name{}\"", aliases.entry(name).or_insert(next)))
        });
    }
}

/// Applies `replace` to each value in the sampled calls, the definitions and the statistics.
fn replace_values(input: &mut Input, replace: Replace<'_>) {
    let Input { schema, workload, .. } = input;
    let arguments = workload.sample.iter_mut().flatten().flat_map(|it| &mut it.arguments);
    for sql in arguments.chain(&mut schema.prerequisites).chain(&mut schema.views) {
        replace_literals(sql, replace);
    }
    for index in schema.tables.iter_mut().flat_map(|it| &mut it.indexes) {
        index
            .expression
            .iter_mut()
            .chain(&mut index.predicate)
            .for_each(|it| replace_literals(it, replace));
    }
    for column in schema.tables.iter_mut().flat_map(|it| &mut it.columns) {
        column
            .default
            .iter_mut()
            .chain(&mut column.generated)
            .for_each(|it| replace_literals(it, replace));
        let values = column.stats.iter_mut().flat_map(|it| {
            it.common_values.iter_mut().map(|it| &mut it.0).chain(&mut it.histogram)
        });
        values.chain(&mut column.enum_labels).for_each(|it| *it = replace(it));
    }
}

fn replace_literals(sql: &mut String, replace: Replace<'_>) {
    let mut context = LiteralContext::default();
    *sql = rewrite(sql, |token| {
        let replacement = match token.class {
            Class::Text if expects_sequence(&sql[..token.start]) => None,
            Class::Text | Class::Unterminated => {
                Some(quote_literal(&replace(&token.value(Syntax::Postgres))))
            }
            Class::Number if context.keeps_number() => None,
            Class::Number => Some(replace(token.text))
                .map(|it| if it.parse::<f64>().is_ok() { it } else { quote_literal(&it) }),
            _ => None,
        };
        context.advance(token.text);
        replacement
    });
}
