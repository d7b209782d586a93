//! The query mix: which columns each query filters on, and how often it runs.

use super::Key;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    pub given: Vec<usize>,
    pub ranged: Vec<usize>,
    /// Fraction of all queries.
    pub share: f64,
}

impl Query {
    /// Whether the query constrains every key column and so reaches one node. Ranges are assumed to
    /// fit in one range partition.
    #[must_use]
    pub fn finds(&self, key: &Key) -> bool {
        let gives =
            |column| self.given.contains(column) || key.by_range && self.ranged.contains(column);
        key.columns.iter().all(gives)
    }

    #[must_use]
    pub fn asks(&self, key: &Key, nodes: u32) -> f64 {
        if self.finds(key) { 1.0 } else { f64::from(nodes) }
    }
}

/// Parses a mix such as `tenant 70%, tenant + order 20%, created range 10%`. Shares default to
/// equal. If percentages total less than 100, the remaining queries scatter to all nodes.
///
/// # Errors
/// Fails on an unknown column or invalid share.
pub fn queries(text: &str, names: &[String]) -> Result<Vec<Query>, String> {
    let mut queries = Vec::new();
    let mut percentages = true;
    for part in text.split([',', '\n']).map(str::trim).filter(|part| !part.is_empty()) {
        let (mut words, mut share) = (part, 1.0);
        percentages &= part.ends_with('%');
        // A trailing number is the share, with or without `%`.
        let bare = part.rsplit_once(char::is_whitespace).is_some_and(|(_, last)| {
            last.parse::<f64>().is_ok() && !names.iter().any(|name| name.eq_ignore_ascii_case(part))
        });
        if let Some(whole) = part.strip_suffix('%').or(bare.then_some(part)) {
            let at = whole.rfind(char::is_whitespace).unwrap_or(0);
            let (before, number) = whole.split_at(at);
            share = number.trim().parse().unwrap_or(f64::NAN);
            words = before.trim();
            if !(share > 0.0 && share <= 100.0) {
                let number = number.trim();
                return Err(format!(
                    "“{number}%” is no share: write a number up to 100, such as “70%”."
                ));
            }
        }
        let (mut given, mut ranges) = (Vec::new(), Vec::new());
        for word in words.split('+').map(str::trim) {
            let (name, ranged) =
                word.strip_suffix(" range").map_or((word, false), |name| (name.trim(), true));
            let same = |one: &String| one.eq_ignore_ascii_case(name);
            let Some(column) = names.iter().position(same) else {
                let all = names.join(", ");
                return Err(format!(
                    "The table has no column “{name}”. It has: {all}. Write a share as a number, such as “{} 80%”, and join columns by “+”.",
                    names.first().map_or("id", String::as_str)
                ));
            };
            if ranged { &mut ranges } else { &mut given }.push(column);
        }
        queries.push(Query { given, ranged: ranges, share });
    }
    let mut all: f64 = queries.iter().map(|query| query.share).sum();
    // Tolerate rounding, as in three times 33%.
    if percentages && !queries.is_empty() && all < 99.0 {
        queries.push(Query { given: Vec::new(), ranged: Vec::new(), share: 100.0 - all });
        all = 100.0;
    }
    for query in &mut queries {
        query.share /= all;
    }
    Ok(queries)
}

/// Default mix: equally frequent lookups by each identifier-like column.
#[must_use]
pub fn usual(names: &[String]) -> String {
    let named = |name: &&String| {
        let name = name.to_lowercase();
        ["id", "key", "tenant", "user", "customer", "account"].iter().any(|end| name.ends_with(end))
    };
    let mut likely: Vec<&str> = names.iter().filter(named).map(String::as_str).collect();
    if likely.is_empty() {
        likely = names.first().map_or_else(Vec::new, |first| vec![first.as_str()]);
    }
    likely.truncate(4);
    likely.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names() -> Vec<String> {
        ["order id", "tenant", "created"].map(String::from).to_vec()
    }

    #[test]
    fn queries_are_read_with_their_shares() {
        let found = queries("tenant 60%, Tenant + order id 20%\ncreated range 20%", &names());
        let wanted = [(vec![1], vec![], 0.6), (vec![1, 0], vec![], 0.2), (vec![], vec![2], 0.2)];
        assert_eq!(
            found,
            Ok(wanted.map(|(given, ranged, share)| Query { given, ranged, share }).to_vec())
        );
        let even = queries("tenant, created", &names()).expect("they are queries");
        assert!(even.iter().all(|query| query.share == 0.5));
        assert_eq!(
            queries("tenant 60, created 20", &names()),
            queries("tenant 75%, created 25%", &names())
        );
        assert_eq!(queries(" , ", &names()), Ok(Vec::new()));
    }

    #[test]
    fn what_percentages_leave_asks_every_node() {
        let read = |text| queries(text, &names());
        let rest = Query { given: Vec::new(), ranged: Vec::new(), share: 0.2 };
        assert_eq!(read("tenant 80%").map(|mut all| all.pop()), Ok(Some(rest)));
        assert_eq!(read("tenant 33%, order id 33%, created 33%").map(|all| all.len()), Ok(3));
    }

    #[test]
    fn what_is_no_query_is_told_in_its_place() {
        let told = |text| queries(text, &names()).expect_err("it is none");
        assert!(told("region 5%").contains("no column “region”"));
        for share in ["tenant 0%", "tenant x%", "tenant NaN%", "tenant 700%", "%"] {
            assert!(told(share).contains("no share"), "{share}");
        }
    }

    #[test]
    fn a_query_finds_a_key_that_it_gives_whole() {
        let query = Query { given: vec![1, 0], ranged: vec![2], share: 1.0 };
        let finds = |columns: &[usize]| query.finds(&Key::hashed(columns));
        assert!(finds(&[0]) && finds(&[0, 1]) && !finds(&[2]));
        assert_eq!([&[1][..], &[1, 2]].map(|it| query.asks(&Key::hashed(it), 8)), [1.0, 8.0]);
        assert!(
            query.finds(&Key::ranges(2))
                && query.finds(&Key::ranges(1))
                && !query.finds(&Key::ranges(3))
        );
    }

    #[test]
    fn columns_that_name_something_are_asked_for() {
        assert_eq!(usual(&names()), "order id, tenant");
        assert_eq!(usual(&["colour".into()]), "colour");
        assert_eq!(usual(&[]), "");
    }
}
