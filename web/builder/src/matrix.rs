//! Reads and edits two tables with a row and a column for each region: latency and transfer price.
//!
//! A latency is written as `link eu | us latency 40ms`, and a price as `egress eu, to us 0.02`.
//! Setting a cell replaces its value in place, or adds the option or statement if there is none.

use shardlab_base::text::token::Token;

use crate::parts;
use crate::statement::{Statement, insertion, join, span, splice, statements};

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

fn is_egress(statement: &Statement<'_>, from: &str) -> bool {
    statement.starts_with("egress") && statement.body().first().is_some_and(|it| it.raw == from)
}

impl Matrix {
    /// The tokens of a cell's value, if this statement sets it for that pair alone.
    fn cell<'s, 't>(
        self,
        statement: &'s Statement<'t>,
        from: &str,
        to: &str,
    ) -> Option<&'s [Token<'t>]> {
        let value = match (self, statement.body()) {
            (Self::Latency, [a, bar, b, options @ ..])
                if statement.starts_with("link")
                    && bar.raw == "|"
                    && [(from, to), (to, from)].contains(&(a.raw, b.raw)) =>
            {
                let mut options = options.split(|it| it.raw == ",").filter_map(<[_]>::split_first);
                options.find(|(word, _)| word.raw == "latency")?.1
            }
            (Self::Price, _) if is_egress(statement, from) => {
                &statement.options().find(|it| it.get(1).is_some_and(|it| it.raw == to))?[2..]
            }
            _ => return None,
        };
        (!value.is_empty()).then_some(value)
    }

    /// Returns a cell's value from the last statement that sets it, if there is one.
    #[must_use]
    pub fn get(self, text: &str, from: &str, to: &str) -> Option<String> {
        statements(text).iter().rev().find_map(|it| self.cell(it, from, to)).map(join)
    }

    /// Returns the scenario text with the cell set to `value`. The result is not validated.
    #[must_use]
    pub fn set(self, text: &str, from: &str, to: &str, value: &str) -> String {
        let text = format!("{}\n", text.trim_end());
        let all = statements(&text);
        let old = all.iter().rev().find_map(|it| self.cell(it, from, to));
        let edit = match (old, self, all.iter().find(|it| is_egress(it, from))) {
            (Some(old), ..) => (span(old), value.to_owned()),
            (None, Self::Price, Some(row)) => row.append(&format!("to {to} {value}")),
            (None, Self::Price, None) => {
                return parts::add(&text, "", &format!("egress   {from}, to {to} {value}"));
            }
            (None, Self::Latency, _) => {
                // A later rule overrides an earlier one.
                let last = all
                    .iter()
                    .rfind(|it| ["region", "network", "link"].contains(&it.tokens[0].raw));
                insertion(
                    last.map_or(text.len(), |it| it.bytes.end),
                    format!("link     {from} | {to} latency {value}\n"),
                )
            }
        };
        splice(&text, [edit])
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
