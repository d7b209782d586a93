//! The query mix: which columns each query filters on, and how often it runs.
//!
//! The shard key advisor uses the mix to rate candidate keys. Columns are indexes into the table's
//! column names.

use super::ShardKey;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq)]
pub struct QueryPattern {
    pub equality_columns: Vec<usize>,
    pub range_columns: Vec<usize>,
    /// Fraction of all queries.
    pub share: f64,
}

impl QueryPattern {
    /// Whether the query constrains every shard key column and so reaches one node. A range filter
    /// counts only under range partitioning, where it is assumed to fall within one partition.
    #[must_use]
    pub fn routes_to_one_node(&self, key: &ShardKey) -> bool {
        let constrains = |column| {
            self.equality_columns.contains(column)
                || key.by_range && self.range_columns.contains(column)
        };
        key.columns.iter().all(constrains)
    }

    #[must_use]
    pub fn fan_out(&self, key: &ShardKey, nodes: u32) -> f64 {
        if self.routes_to_one_node(key) { 1.0 } else { f64::from(nodes) }
    }
}

/// Parses a mix such as `tenant 70%, tenant + order 20%, created range 10%`. A query filters on the
/// columns joined by `+`, by equality unless `range` follows the name.
///
/// Shares are relative weights and default to 1. If all are percentages and total less than 99, the
/// remainder becomes a query without filters, which scatters to all nodes.
///
/// # Errors
/// Fails on an unknown column or invalid share.
pub fn parse_queries(text: &str, column_names: &[String]) -> Result<Vec<QueryPattern>, String> {
    let mut queries = Vec::new();
    let mut all_percentages = true;
    for part in text.split([',', '\n']).map(str::trim).filter(|part| !part.is_empty()) {
        let (mut terms, mut share) = (part, 1.0);
        all_percentages &= part.ends_with('%');
        // A trailing number is the share, unless it is part of a column name such as `line 2`.
        let ends_with_number = part.rsplit_once(char::is_whitespace).is_some_and(|(_, last)| {
            last.parse::<f64>().is_ok()
                && !column_names.iter().any(|name| name.eq_ignore_ascii_case(part))
        });
        if let Some(without_percent) = part.strip_suffix('%').or(ends_with_number.then_some(part)) {
            let at = without_percent.rfind(char::is_whitespace).unwrap_or(0);
            let (before, number) = without_percent.split_at(at);
            share = number.trim().parse().unwrap_or(f64::NAN);
            terms = before.trim();
            if !(share > 0.0 && share <= 100.0) {
                let number = number.trim();
                return Err(format!(
                    "expected a share above 0% and at most 100%, found `{number}%`"
                ));
            }
        }
        let (mut equality_columns, mut range_columns) = (Vec::new(), Vec::new());
        for term in terms.split('+').map(str::trim) {
            let (name, ranged) =
                term.strip_suffix(" range").map_or((term, false), |name| (name.trim(), true));
            let matches_name = |candidate: &String| candidate.eq_ignore_ascii_case(name);
            let Some(column) = column_names.iter().position(matches_name) else {
                let known_columns = column_names.join(", ");
                return Err(format!(
                    "unknown column `{name}`; expected one of: {known_columns}; write a share as in `{} \
                     80%`, and combine columns with `+`",
                    column_names.first().map_or("id", String::as_str)
                ));
            };
            if ranged { &mut range_columns } else { &mut equality_columns }.push(column);
        }
        queries.push(QueryPattern { equality_columns, range_columns, share });
    }
    let mut total: f64 = queries.iter().map(|query| query.share).sum();
    // Tolerate rounding, as in three times 33%.
    if all_percentages && !queries.is_empty() && total < 99.0 {
        queries.push(QueryPattern {
            equality_columns: Vec::new(),
            range_columns: Vec::new(),
            share: 100.0 - total,
        });
        total = 100.0;
    }
    for query in &mut queries {
        query.share /= total;
    }
    Ok(queries)
}

/// Default mix: equally frequent lookups by up to four ID-like columns, or by the first column.
#[must_use]
pub fn guess_queries(column_names: &[String]) -> String {
    let is_identifier = |name: &&String| {
        let name = name.to_lowercase();
        ["id", "key", "tenant", "user", "customer", "account"].iter().any(|end| name.ends_with(end))
    };
    let mut columns: Vec<&str> =
        column_names.iter().filter(is_identifier).map(String::as_str).collect();
    if columns.is_empty() {
        columns = column_names.first().map_or_else(Vec::new, |first| vec![first.as_str()]);
    }
    columns.truncate(4);
    columns.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column_names() -> Vec<String> {
        ["order id", "tenant", "created"].map(String::from).to_vec()
    }

    #[test]
    fn parses_columns_and_shares() {
        let found =
            parse_queries("tenant 60%, Tenant + order id 20%\ncreated range 20%", &column_names());
        // Equality columns, range columns and share of each query.
        let expected = [(vec![1], vec![], 0.6), (vec![1, 0], vec![], 0.2), (vec![], vec![2], 0.2)];
        assert_eq!(
            found,
            Ok(expected
                .map(|(equality_columns, ranged, share)| QueryPattern {
                    equality_columns,
                    range_columns: ranged,
                    share
                })
                .to_vec())
        );
        let even =
            parse_queries("tenant, created", &column_names()).expect("the query mix should parse");
        assert!(even.iter().all(|query| query.share == 0.5));
        assert_eq!(
            parse_queries("tenant 60, created 20", &column_names()),
            parse_queries("tenant 75%, created 25%", &column_names())
        );
        assert_eq!(parse_queries(" , ", &column_names()), Ok(Vec::new()));
    }

    #[test]
    fn remaining_percentage_becomes_an_unfiltered_query() {
        let parse = |text| parse_queries(text, &column_names());
        let rest =
            QueryPattern { equality_columns: Vec::new(), range_columns: Vec::new(), share: 0.2 };
        assert_eq!(parse("tenant 80%").map(|mut all| all.pop()), Ok(Some(rest)));
        assert_eq!(parse("tenant 33%, order id 33%, created 33%").map(|all| all.len()), Ok(3));
    }

    #[test]
    fn invalid_queries_are_rejected() {
        let error = |text| {
            parse_queries(text, &column_names()).expect_err("the query mix should be rejected")
        };
        assert!(error("region 5%").contains("unknown column `region`"));
        for share in ["tenant 0%", "tenant x%", "tenant NaN%", "tenant 700%", "%"] {
            assert!(error(share).contains("expected a share"), "{share}");
        }
    }

    #[test]
    fn routing_needs_all_key_columns() {
        let query =
            QueryPattern { equality_columns: vec![1, 0], range_columns: vec![2], share: 1.0 };
        let is_routable = |columns: &[usize]| query.routes_to_one_node(&ShardKey::hashed(columns));
        assert!(is_routable(&[0]) && is_routable(&[0, 1]) && !is_routable(&[2]));
        assert_eq!(
            [&[1][..], &[1, 2]].map(|it| query.fan_out(&ShardKey::hashed(it), 8)),
            [1.0, 8.0]
        );
        assert!(
            query.routes_to_one_node(&ShardKey::range_partitioned(2))
                && query.routes_to_one_node(&ShardKey::range_partitioned(1))
                && !query.routes_to_one_node(&ShardKey::range_partitioned(3))
        );
    }

    #[test]
    fn guess_prefers_identifier_columns() {
        assert_eq!(guess_queries(&column_names()), "order id, tenant");
        assert_eq!(guess_queries(&["colour".into()]), "colour");
        assert_eq!(guess_queries(&[]), "");
    }
}
