//! Reads and edits two tables with a row and a column for each region: latency and transfer price.
//!
//! A latency is written as `link eu | us latency 40ms`, and a price as `egress eu, to us 0.02`.
//! Setting a cell replaces its value in place, or adds the option or statement if there is none.

use shardlab_base::text::token::Token;

use crate::parts;
use crate::statement::{Statement, insertion, join, replacement, span, splice, statements};

/// Scenarios are untrusted, so the form is bounded.
const MAX_REGIONS: usize = 6;

/// Selects one of the two region-to-region tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Matrix {
    /// The one-way latency, which is the same in both directions.
    Latency,
    /// The price of sending data from one region to another. Each direction has its own.
    Price,
}

/// The regions that label the rows and columns, in the order of their declaration.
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

/// The tokens after `latency`, if this is a `link` between the two regions in either order.
fn latency<'s, 't>(statement: &'s Statement<'t>, from: &str, to: &str) -> Option<&'s [Token<'t>]> {
    let [left, bar, right, options @ ..] = statement.body() else { return None };
    let joins_pair = (left.raw == from && right.raw == to) || (left.raw == to && right.raw == from);
    if !(statement.starts_with("link") && bar.raw == "|" && joins_pair) {
        return None;
    }
    options.split(|token| token.raw == ",").find_map(|option| match option {
        [word, value @ ..] if word.raw == "latency" => Some(value),
        _ => None,
    })
}

/// The tokens after `to REGION`, if this is the `egress` statement of `from`.
fn price<'s, 't>(statement: &'s Statement<'t>, from: &str, to: &str) -> Option<&'s [Token<'t>]> {
    if !is_egress(statement, from) {
        return None;
    }
    statement.options().find_map(|option| match option {
        [_, region, value @ ..] if region.raw == to => Some(value),
        _ => None,
    })
}

impl Matrix {
    /// The tokens of a cell's value, if this statement sets it for that pair alone.
    fn cell<'s, 't>(
        self,
        statement: &'s Statement<'t>,
        from: &str,
        to: &str,
    ) -> Option<&'s [Token<'t>]> {
        let value = match self {
            Self::Latency => latency(statement, from, to)?,
            Self::Price => price(statement, from, to)?,
        };
        (!value.is_empty()).then_some(value)
    }

    /// Returns a cell's value from the last statement that sets it, if there is one.
    #[must_use]
    pub fn get(self, text: &str, from: &str, to: &str) -> Option<String> {
        statements(text).iter().rev().find_map(|statement| self.cell(statement, from, to)).map(join)
    }

    /// Returns the scenario text with the cell set to `value`. The result is not validated.
    #[must_use]
    pub fn set(self, text: &str, from: &str, to: &str, value: &str) -> String {
        let text = format!("{}\n", text.trim_end());
        let all = statements(&text);
        let old = all.iter().rev().find_map(|statement| self.cell(statement, from, to));
        if let Some(old) = old {
            return splice(&text, [replacement(span(old), value.to_owned())]);
        }
        match self {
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
                splice(&text, [insertion(offset, link)])
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Matrix::{Latency, Price};

    const TEXT: &str = "link eu | us latency 40ms, loss 1%\negress eu, to us 0.02\n";

    #[test]
    fn latency_is_symmetric() {
        assert_eq!(Latency.set(TEXT, "us", "eu", "9ms"), TEXT.replace("40ms", "9ms"));
        assert_eq!(Latency.get(&Latency.set(TEXT, "eu", "ap", "9ms"), "ap", "eu").unwrap(), "9ms");
    }

    #[test]
    fn price_has_a_direction() {
        assert_eq!(Price.get(TEXT, "us", "eu"), None);
        for (from, to) in [("eu", "us"), ("eu", "ap"), ("us", "eu")] {
            assert_eq!(Price.get(&Price.set(TEXT, from, to, "0.5"), from, to).unwrap(), "0.5");
        }
    }
}
