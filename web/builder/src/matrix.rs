//! Reads and edits two tables with a row and a column for each region: latency and transfer price.
//!
//! A latency is written as `link eu | us latency 40ms`, and a price as `egress eu, to us 0.02`.
//! Setting a cell replaces its value in place, or adds the option or statement if there is none.
//! A rule that also covers other pairs, such as `link eu | us ap latency 40ms`, is left unchanged,
//! and a new rule overrides it for the one pair.

use shardlab_base::text::token::Token;
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::{Command, parse};

use crate::statement::{Statement, join, replacement, single_line, span, splice, statements};
use crate::{parts, timing};

/// Scenarios are untrusted, so the form is bounded.
const MAX_REGIONS: usize = 6;

/// Selects one of the two region-to-region tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Matrix {
    /// The one-way latency, which the form writes as one rule for both directions.
    Latency,
    /// The price of sending data from one region to another. Each direction has its own.
    Price,
}

/// The first `MAX_REGIONS` regions to be declared, which label the rows and columns.
#[must_use]
pub fn regions(text: &str) -> Vec<String> {
    crate::regions::names(&statements(text))
        .into_iter()
        .take(MAX_REGIONS)
        .map(String::from)
        .collect()
}

/// Whether the statement sets the prices of data that leaves the region `from`.
fn is_egress(statement: &Statement<'_>, from: &str) -> bool {
    statement.starts_with("egress")
        && statement.body().first().is_some_and(|region| region.raw == from)
}

/// The place where a statement sets the value of a cell.
struct Cell<'s, 't> {
    value: &'s [Token<'t>],
    /// Whether the statement sets this cell exactly, so that its value can be replaced in place.
    is_exact: bool,
}

/// The value after `latency`, if this is an untimed rule that covers messages from `from` to `to`.
fn latency<'s, 't>(statement: &'s Statement<'t>, from: &str, to: &str) -> Option<Cell<'s, 't>> {
    if !statement.starts_with("link") && !statement.starts_with("network") {
        return None;
    }
    let value = statement.options().find_map(|option| {
        let keyword = option.iter().rposition(|token| token.raw == "latency")?;
        Some(&option[keyword + 1..])
    })?;
    // The sides of a link can be written in several ways, so the parser reads them.
    let parsed = parse(Registry::default(), &join(&statement.tokens)).scenario.statements.pop()?;
    let Command::Link { from: left, to: right, bidirectional, .. } = parsed.command else {
        return None;
    };
    // An empty side stands for all other nodes.
    let includes = |side: &[String], opposite: &[String], region: &str| {
        let is_named_in = |names: &[String]| names.iter().any(|name| name == region);
        if side.is_empty() { !is_named_in(opposite) } else { is_named_in(side) }
    };
    let covers =
        |from: &str, to: &str| includes(&left, &right, from) && includes(&right, &left, to);
    let is_exact = bidirectional && left.len() == 1 && right.len() == 1;
    (covers(from, to) || (bidirectional && covers(to, from))).then_some(Cell { value, is_exact })
}

/// The value after the last `to REGION`, if this is an `egress` statement of `from`.
fn price<'s, 't>(statement: &'s Statement<'t>, from: &str, to: &str) -> Option<Cell<'s, 't>> {
    if !is_egress(statement, from) {
        return None;
    }
    let cells = statement.options().filter_map(|option| match option {
        [keyword, region, value @ ..] if keyword.raw == "to" && region.raw == to => {
            Some(Cell { value, is_exact: true })
        }
        _ => None,
    });
    cells.last()
}

impl Matrix {
    /// Finds a cell in the last statement that sets it, which overrides the earlier ones.
    fn cell<'s, 't>(self, all: &'s [Statement<'t>], from: &str, to: &str) -> Option<Cell<'s, 't>> {
        let mut cells = all.iter().filter_map(|statement| match self {
            Self::Latency => latency(statement, from, to),
            Self::Price => price(statement, from, to),
        });
        cells.rfind(|cell| !cell.value.is_empty())
    }

    /// Returns a cell's value from the last statement that sets it, if there is one.
    #[must_use]
    pub fn get(self, text: &str, from: &str, to: &str) -> Option<String> {
        self.cell(&statements(text), from, to).map(|cell| join(cell.value))
    }

    /// Returns the scenario text with the cell set to `value`. The result is not validated.
    ///
    /// # Errors
    /// Refuses a value that would turn the options after it into a comment or a string.
    pub fn set(self, text: &str, from: &str, to: &str, value: &str) -> Result<String, String> {
        let value = single_line(value)?;
        let text = format!("{}\n", text.trim_end());
        let all = statements(&text);
        if let Some(Cell { value: old, is_exact: true }) = self.cell(&all, from, to) {
            return Ok(splice(&text, [replacement(span(old), value)]));
        }
        Ok(match self {
            Self::Price => match all.iter().find(|statement| is_egress(statement, from)) {
                Some(row) => splice(&text, [row.append(&format!("to {to} {value}"))]),
                None => {
                    let row = format!("egress   {from}, to {to} {value}");
                    parts::add(&text, /* cluster */ "", &row)
                }
            },
            Self::Latency => {
                // A later rule overrides an earlier one, so the new link follows all of them.
                let last_rule = all.iter().rfind(|statement| {
                    ["region", "network", "link"].iter().any(|word| statement.starts_with(word))
                });
                let offset = last_rule.map_or(text.len(), |rule| rule.bytes.end);
                let link = format!("link     {from} | {to} latency {value}\n");
                timing::insert_untimed(&text, offset, &link)
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Matrix::{Latency, Price};

    const TEXT: &str = "link eu | us latency 40ms, loss 1%\negress eu, to us 0.02\n";

    #[test]
    fn latency_is_symmetric() {
        assert_eq!(Latency.set(TEXT, "us", "eu", "9ms").unwrap(), TEXT.replace("40ms", "9ms"));
        assert_eq!(
            Latency.get(&Latency.set(TEXT, "eu", "ap", "9ms").unwrap(), "ap", "eu").unwrap(),
            "9ms"
        );
    }

    #[test]
    fn a_wider_rule_is_shown_and_overridden() {
        for rule in ["link eu | us ap", "link eu", "network"] {
            let text = format!("{TEXT}{rule} latency 70ms\n");
            assert_eq!(Latency.get(&text, "us", "eu").unwrap(), "70ms");
            let edited = Latency.set(&text, "eu", "us", "9ms").unwrap();
            assert_eq!(edited, format!("{text}link     eu | us latency 9ms\n"));
        }
    }

    #[test]
    fn price_has_a_direction() {
        assert_eq!(Price.get(TEXT, "us", "eu"), None);
        for (from, to) in [("eu", "us"), ("eu", "ap"), ("us", "eu")] {
            assert_eq!(
                Price.get(&Price.set(TEXT, from, to, "0.5").unwrap(), from, to).unwrap(),
                "0.5"
            );
        }
    }

    #[test]
    fn a_rule_sets_only_the_cells_that_it_covers() {
        assert_eq!(Latency.get("link eu latency 70ms", "eu", "eu"), None);
        // Two names select the link between them, but three select their links to all others.
        assert_eq!(Latency.get("link eu us latency 70ms", "eu", "us").unwrap(), "70ms");
        assert_eq!(Latency.get("link eu us ap latency 70ms", "eu", "us"), None);
        assert_eq!(Price.get("egress eu, from us 0.02", "eu", "us"), None);
    }

    #[test]
    fn a_comment_cannot_hide_the_other_options() {
        assert!(Latency.set(TEXT, "eu", "us", "9ms # fast").is_err());
    }
}
