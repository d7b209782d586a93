//! Edits the SQL inside a scenario, so that a run has another design from its start.
//!
//! Resharding a running cluster shows how data moves, but a fair comparison of two designs needs two
//! runs that differ in nothing else. A change of the shard key therefore rewrites the table's
//! definition, wherever the scenario has it:
//!
//! ```text
//! setup "create table orders (id int primary key, customer int) shard by hash (customer)"
//!                                                                ^^^^^^^^^^^^^^^^^^^^^^^^
//! ```
//!
//! The functions take a scenario without what-if markers, and do not validate what they return.

use super::command::quoted_lines;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use serde::{Deserialize, Serialize};
use shardlab_base::text::{self, TokenKind, Unit, parse_quantity, tokenize};
use shardlab_sql::parse::scanner::{Token, scan};
use shardlab_sql::parse::without_double_quotes;
use shardlab_sql::quote_identifier;
use shardlab_workload::{parameter_names, split_template};

/// A parameter that the workload does not have yet is drawn from 1 to this number.
pub const NEW_PARAMETER_RANGE: u64 = 1_000;
/// Starts a line that continues the previous statement of a scenario.
pub(super) const INDENT: &str = "\n         ";

/// The shards on which the rows of a table live.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Placement {
    /// By the hash of a column. `vendor` names the database whose hash function is emulated.
    Hash { column: String, vendor: Option<String> },
    /// Every shard has all rows.
    Copied,
}

impl Placement {
    /// The SQL, such as `shard by hash (id)`.
    #[must_use]
    pub fn clause(&self) -> String {
        let Self::Hash { column, vendor } = self else { return "shard by reference".into() };
        let using = vendor.as_ref().map_or_default(|vendor| format!(" using {vendor}"));
        format!("shard by hash ({}){using}", quote_identifier(column))
    }
}

/// An edit of a scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    Place {
        table: String,
        placement: Placement,
    },
    /// Runs more SQL as soon as the table has been created.
    AddSql {
        table: String,
        sql: String,
    },
    /// Replaces a SQL statement wherever the scenario has it.
    Rewrite {
        old: String,
        new: String,
    },
    /// Adds a line to the scenario.
    Command(String),
}

impl Change {
    /// `None` if the scenario does not contain the table or the statement.
    #[must_use]
    pub fn apply(&self, scenario: &str) -> Option<String> {
        let (sql, scripts) = sql_only(scenario);
        let tokens_of = |script: Range<usize>| {
            let mut scanner = scan(&sql[..script.end]);
            scanner.seek(script.start);
            Vec::from_iter(scanner)
        };
        let scripts = Vec::from_iter(scripts.into_iter().map(tokens_of));
        let statements = || {
            let statements = scripts.iter().flat_map(|tokens| tokens.split(|token| token.is(";")));
            statements.filter(|tokens| !tokens.is_empty())
        };
        let end_of = |statement: &[Token<'_>]| statement.last().map_or(0, Token::end);
        let mut edits: Vec<(Range<usize>, String)> = Vec::new();
        match self {
            Self::Place { table, placement } => {
                // The last placement is the one that counts.
                let statement = statements().rfind(|statement| {
                    defines(statement, "create", table)
                        || defines(statement, "alter", table) && shard_clause(statement).is_some()
                })?;
                let (end, clause) = (end_of(statement), placement.clause());
                edits.push(match shard_clause(statement) {
                    Some(old) => (old, clause),
                    None => (end..end, format!(" {clause}")),
                });
            }
            Self::AddSql { table, sql } => {
                let end =
                    end_of(statements().rfind(|statement| defines(statement, "create", table))?);
                edits.push((end..end, format!("; {sql}")));
            }
            Self::Rewrite { old, new } => {
                let is_old = |statement: &&[Token<'_>]| {
                    statement.iter().map(|token| token.text).eq(scan(old).map(|token| token.text))
                };
                let ranges = statements()
                    .filter(is_old)
                    .map(|statement| statement[0].start..end_of(statement));
                edits.extend(ranges.map(|range| (range, new.clone())));
                edits.first()?;
            }
            Self::Command(line) => return Some(format!("{}\n{line}\n", scenario.trim_end())),
        }
        let mut edited = String::from(scenario);
        for (range, sql) in edits.into_iter().rev() {
            edited.replace_range(range, &without_double_quotes(&sql));
        }
        Some(edited)
    }
}

/// The scenario with everything but its strings blanked out, so that the SQL scanner can read it and
/// report offsets that hold in the scenario, and the bytes of each run of adjacent strings. The runs must
/// be scanned apart, because a caption may have an apostrophe.
fn sql_only(scenario: &str) -> (String, Vec<Range<usize>>) {
    let (mut sql, mut scripts) = (String::new(), Vec::new());
    let is_string = |token: &text::Token<'_>| token.kind == TokenKind::Quoted;
    for line in tokenize(scenario) {
        for strings in
            line.tokens.split(|token| !is_string(token)).filter(|strings| !strings.is_empty())
        {
            for string in strings {
                // A line break also ends a SQL comment, as it does when adjacent strings are joined.
                let gap = (string.unquoted_start() as usize).saturating_sub(sql.len());
                sql.extend(core::iter::repeat_n('\n', gap));
                sql += string.unquoted();
            }
            scripts.push(strings[0].unquoted_start() as usize..sql.len());
        }
    }
    (sql, scripts)
}

/// Whether the statement is `VERB table NAME …`, with any of the optional words around `table`.
fn defines(statement: &[Token<'_>], verb: &str, table: &str) -> bool {
    let [first, rest @ ..] = statement else { return false };
    let is_optional =
        |token: &&Token<'_>| token.is_any(&["unlogged", "if", "not", "exists", "only"]);
    let mut words = rest.iter().filter(|token| !is_optional(token));
    first.is(verb)
        && words.next().is_some_and(|word| word.is("table"))
        && words.next().and_then(Token::name).is_some_and(|name| name == table)
}

/// The bytes of the statement's SHARD BY clause, which another option of the table may follow.
fn shard_clause(statement: &[Token<'_>]) -> Option<Range<usize>> {
    let start =
        statement.array_windows().position(|[shard, by]| shard.is("shard") && by.is("by"))?;
    let mut depth = 0;
    let clause = statement[start..].iter().take_while(|token| {
        depth += token.nesting();
        depth > 0 || !token.is_any(&["with", "without", "partition", "on"])
    });
    Some(statement[start].start..clause.last()?.end())
}

/// Adds `sql` to the scenario's last workload of quoted SQL, with a tenth of its requests unless the
/// others share theirs equally. Returns the new scenario.
///
/// # Errors
/// Explains why the statement cannot be added.
pub fn add_to_workload(scenario: &str, sql: &str) -> Result<String, String> {
    split_template(sql)?;
    let lines = tokenize(scenario);
    let has_templates = |line: &&text::token::Line<'_>| {
        let mut command = line.tokens.iter().skip_while(|token| !token.raw.ends_with("workload"));
        command.next().is_some_and(|keyword| keyword.raw != "change-workload")
            && command.any(|token| token.kind == TokenKind::Quoted)
    };
    let tokens = &lines.iter().rfind(has_templates).ok_or(NO_WORKLOAD)?.tokens;
    let has_word = |word: &str| tokens.iter().any(|token| token.raw == word);
    let name = (1..).map(|number| format!("your-statement-{number}")).find(|name| !has_word(name));
    let mut addition = format!(",{INDENT}{} {}", name.unwrap_or_default(), quoted_lines(sql));
    for parameter in BTreeSet::from_iter(parameter_names(sql)) {
        let is_definition = |[name, kind]: &[text::Token<'_>; 2]| {
            name.raw == parameter && kind.kind == TokenKind::Word
        };
        if !tokens.array_windows().any(is_definition) {
            addition += &format!(", {parameter} uniform of {NEW_PARAMETER_RANGE}");
        }
    }
    let mut edited = String::from(scenario);
    let last = tokens.iter().rfind(|token| token.raw != ",").map_or(0, text::Token::end);
    edited.insert_str(last as usize, &addition);

    // A template without a share gets what the others leave, so those must leave something.
    let shares = Vec::from_iter(tokens.array_windows().filter_map(|[comma, share]| {
        let quantity =
            parse_quantity(share.raw).filter(|quantity| quantity.unit == Unit::Fraction)?;
        (comma.raw == "," || comma.raw.ends_with("workload"))
            .then_some((share, quantity.millionths))
    }));
    if shares.iter().map(|(_, millionths)| millionths).sum::<i64>() == 1_000_000 {
        for (share, millionths) in shares.into_iter().rev() {
            let hundredths = millionths * 9 / 1_000;
            let percent = format!("{}.{:02}", hundredths / 100, hundredths % 100);
            let percent = percent.trim_end_matches('0').trim_end_matches('.');
            edited
                .replace_range(share.start as usize..share.end() as usize, &format!("{percent}%"));
        }
    }
    Ok(edited)
}

const NO_WORKLOAD: &str = "This scenario has no workload of SQL statements to add to. Paste your own \
    tables, or start from the small shop.";
