//! Removes the user's data from an input, and shrinks it to fit a link.
//!
//! A share link carries the input itself, so it must be small and must not reveal values. `redact`
//! drops the rows, thins the statistics and the sampled transactions, and replaces the remaining
//! values with pseudonyms. One value gets the same pseudonym everywhere, so a hot tenant in the
//! statistics is still the same tenant in the log.
//!
//! For example, if tenant 4711 is the second smallest integer in the input, it becomes 2 in the
//! most common values of `orders.tenant_id` and in every sampled call. `pseudonym` explains the
//! method. The templates need no pseudonyms, because their values became parameters when the log
//! was read.

use super::pseudonym::Pseudonyms;
use super::sampler::Sampler;
use super::scanner::{Class, Syntax, scan};
use super::statement::created_name;
use super::statistics::quantiles;
use super::syntax_numbers;
use super::template::{expects_sequence, rewrite};
use crate::model::{
    Call, ColumnStats, Input, Schema, Table, UnexportedKind, UnexportedObject, Workload,
};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem::take;
use shardlab_base::hash::StableHasher;
use shardlab_sql::parse::LiteralContext;
use shardlab_sql::quote_literal;

const MAX_TRANSACTIONS: usize = 500;
/// The limit on the number of sampled calls plus the number of their arguments.
const MAX_SAMPLE_SIZE: usize = 12_000;
const MAX_COMMON_VALUES: usize = 8;
const HISTOGRAM_BOUNDS: usize = 3;
/// Shares are rounded to a multiple of one over this number, which shortens their JSON.
const SHARE_STEPS: f64 = 1e4;
/// Names that may be quoted although no schema defines them.
const BUILTIN_NAMES: [&str; 2] = ["public", "excluded"];

/// Maps a value to its replacement.
type Replace<'a> = &'a mut dyn FnMut(&str) -> String;

/// Returns a copy of `input` for a share link, without rows and with pseudonyms for its values.
/// The schema's names and the counts of rows and calls stay.
#[must_use]
pub fn redact(input: &Input) -> Input {
    let mut input = input.clone();
    input.schema.tables.iter_mut().for_each(strip_table);
    strip_exclusions(&mut input.schema);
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
    // The first pass changes nothing. It collects the values, which must all be known to rank them.
    let mut pseudonyms = Pseudonyms::default();
    replace_values(&mut input, &mut |value| {
        pseudonyms.observe(value);
        value.into()
    });
    pseudonyms.assign();
    replace_values(&mut input, &mut |value| pseudonyms.replace(value));
    input
}

fn strip_table(table: &mut Table) {
    table.sample.clear();
    // Pseudonyms would violate the CHECK constraints.
    table.checks.clear();
    table.columns.iter_mut().flat_map(|column| &mut column.stats).for_each(thin_stats);
}

/// Keeps only the names of the exclusion constraints. Pseudonyms would break their expressions, as
/// in `tsrange(starts, ends, '[]')`.
fn strip_exclusions(schema: &mut Schema) {
    for table in &mut schema.tables {
        for exclusion in take(&mut table.exclusions) {
            let name = format!("{} on {}", exclusion.name, table.name);
            schema.unexported.push(UnexportedObject { kind: UnexportedKind::Exclusion, name });
        }
    }
    schema.unexported.sort();
}

fn thin_stats(stats: &mut ColumnStats) {
    stats.common_values.truncate(MAX_COMMON_VALUES);
    stats.histogram = quantiles(&stats.histogram, HISTOGRAM_BOUNDS);
    let shares = stats.common_values.iter_mut().map(|common| &mut common.share);
    for share in shares.chain(&mut stats.correlation).chain([&mut stats.null_share]) {
        *share = libm::round(*share * SHARE_STEPS) / SHARE_STEPS;
    }
    stats.common_values.retain(|common| common.share > 0.0);
}

/// Cuts the options of a sequence and the checks of a domain, which may hold values. Returns false
/// for ALTER DOMAIN, which the caller drops as a whole.
fn strip_prerequisite(sql: &mut String) -> bool {
    let first_removed = if sql.starts_with("create sequence") {
        // Only `create sequence NAME` stays.
        scan(sql).nth(3)
    } else {
        scan(sql).find(|token| token.is_any(&["constraint", "check"]))
    };
    sql.truncate(first_removed.map_or(sql.len(), |token| token.start));
    !sql.starts_with("alter domain")
}

fn thin_sample(workload: &mut Workload) {
    // Without a log, the sample holds one example per template, and none should be lost needlessly.
    let max_transactions = if workload.is_traced { MAX_TRANSACTIONS } else { usize::MAX };
    let mut sampler = Sampler::new(max_transactions, MAX_SAMPLE_SIZE);
    for calls in take(&mut workload.sample) {
        // The number of a template depends on the order of the log, but its text does not.
        let sql = |call: &Call| workload.templates.get(call.template).map(|template| &template.sql);
        let content: Vec<_> = calls.iter().map(|call| (sql(call), &call.arguments)).collect();
        if let Some(priority) = sampler.draw(StableHasher::of(&content)) {
            let size = calls.iter().map(|call| 1 + call.arguments.len()).sum();
            sampler.insert(priority, size, calls);
        }
    }
    workload.sample = sampler.into_items();
}

/// An argument of EXECUTE is the logged text, which may have comments.
fn remove_comments(sql: &mut String) {
    let mut stripped = String::new();
    let mut previous_end = None;
    for token in scan(sql) {
        if previous_end.is_some_and(|end| end < token.start) {
            stripped.push(' ');
        }
        stripped += token.text;
        previous_end = Some(token.end());
    }
    *sql = stripped;
}

/// The names of the schema's tables, columns, types, sequences and views, in lower case.
fn known_names(schema: &Schema) -> BTreeSet<String> {
    let definitions = schema.prerequisites.iter().chain(&schema.views);
    let mut names: Vec<String> = definitions.filter_map(|sql| created_name(sql)).collect();
    names.extend(BUILTIN_NAMES.map(String::from));
    for table in &schema.tables {
        names.push(table.name.clone());
        names.extend(table.columns.iter().map(|column| column.name.clone()));
    }
    names.iter().map(|name| name.to_lowercase()).collect()
}

/// MySQL's strings may be in double quotes, so quoted names that the schema lacks are renamed to
/// `"name1"`, `"name2"` and so on.
fn hide_quoted_strings(Input { schema, workload, .. }: &mut Input) {
    let known = known_names(schema);
    let templates = workload.templates.iter_mut().map(|template| &mut template.sql);
    let arguments = workload.sample.iter_mut().flatten().flat_map(|call| &mut call.arguments);
    let columns = schema.tables.iter_mut().flat_map(|table| &mut table.columns);
    let expressions =
        columns.flat_map(|column| column.default.iter_mut().chain(&mut column.generated));
    let all_sql = templates.chain(arguments).chain(expressions).chain(&mut schema.views);

    let mut numbers = BTreeMap::new();
    for sql in all_sql.filter(|sql| sql.contains('"')) {
        // A word that also occurs without quotes is a name, such as an alias.
        let words = scan(sql).filter(|token| token.class == Class::Word);
        let unquoted: BTreeSet<_> = words.filter_map(|token| token.name()).collect();
        *sql = rewrite(sql, |token| {
            let name = token.name()?;
            if unquoted.contains(&name) || known.contains(&name.to_lowercase()) {
                return None;
            }
            let next = numbers.len() + 1;
            Some(format!("\"name{}\"", numbers.entry(name).or_insert(next)))
        });
    }
}

/// Applies `replace` to each value in the sampled calls, the definitions and the statistics.
fn replace_values(input: &mut Input, replace: Replace<'_>) {
    let Input { schema, workload, .. } = input;
    let arguments = workload.sample.iter_mut().flatten().flat_map(|call| &mut call.arguments);
    for sql in arguments.chain(&mut schema.prerequisites).chain(&mut schema.views) {
        replace_literals(sql, replace);
    }
    for index in schema.tables.iter_mut().flat_map(|table| &mut table.indexes) {
        for sql in index.expression.iter_mut().chain(&mut index.predicate) {
            replace_literals(sql, replace);
        }
    }
    for column in schema.tables.iter_mut().flat_map(|table| &mut table.columns) {
        for sql in column.default.iter_mut().chain(&mut column.generated) {
            replace_literals(sql, replace);
        }
        if let Some(stats) = &mut column.stats {
            let common_values = stats.common_values.iter_mut().map(|common| &mut common.text);
            for value in common_values.chain(&mut stats.histogram) {
                *value = replace(value);
            }
        }
        let mysql_labels = column.mysql_type.iter_mut().flat_map(|declared| &mut declared.labels);
        for label in column.enum_labels.iter_mut().chain(mysql_labels) {
            *label = replace(label);
        }
    }
}

/// Replaces the strings and numbers in `sql`, except for those that are not data: the names of
/// sequences, the positions in ORDER BY and GROUP BY, and the modifiers of types.
fn replace_literals(sql: &mut String, replace: Replace<'_>) {
    let mut context = LiteralContext::default();
    let is_syntax = syntax_numbers::find(&scan(sql).collect::<Vec<_>>());
    // `syntax_numbers` would take a field of the type `char(3)` for a call of MySQL's function.
    let defines_type = sql.starts_with("create type");
    let mut position = 0;
    *sql = rewrite(sql, |token| {
        let following = scan(&sql[token.end()..]).map(|next| next.text);
        let replacement = match token.class {
            Class::Text if expects_sequence(&sql[..token.start]) => None,
            Class::Text | Class::Unterminated => {
                Some(quote_literal(&replace(&token.value(Syntax::Postgres))))
            }
            Class::Number
                if context.keeps_number(following) && (defines_type || is_syntax[position]) =>
            {
                None
            }
            Class::Number => {
                // A number such as `0xff` is replaced with letters, which need quotes.
                let value = replace(token.text);
                Some(if value.parse::<f64>().is_ok() { value } else { quote_literal(&value) })
            }
            _ => None,
        };
        context.advance(token.text);
        position += 1;
        replacement
    });
}
