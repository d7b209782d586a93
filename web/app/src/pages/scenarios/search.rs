//! Ranked search over the gallery's cards.

use std::cmp::Reverse;
use std::sync::LazyLock;

use super::query::{self, Term, normalize};
use super::topics::{Example, FEATURED_PER_TOPIC, TOPICS, Topic};
use super::{Level, ScenarioHeader};

/// Maximum duration in seconds, and its label.
pub const DURATION_FILTERS: [(u32, &str); 2] = [(35, "About 30 seconds"), (60, "Up to 1 minute")];

/// The typed word counts this many times as much as a synonym.
const LITERAL_FACTOR: u32 = 2;
/// Added for each sign that a scenario is a good first read.
const PROMINENCE_BONUS: u32 = 4;

/// Every card with the documents of its scenarios, in gallery order.
static INDEX: LazyLock<Vec<(&Example, Vec<Document>)>> =
    LazyLock::new(|| TOPICS.iter().flat_map(index_topic).collect());

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GalleryFilter {
    pub query: String,
    pub level: Option<Level>,
    pub max_seconds: Option<u32>,
}

impl GalleryFilter {
    #[must_use]
    pub fn is_active(&self) -> bool {
        !self.query.trim().is_empty() || self.level.is_some() || self.max_seconds.is_some()
    }

    /// The matching cards, best first, each with its best scenario in front.
    #[must_use]
    pub fn search(&self) -> Vec<Example> {
        let sides = query::parse(&self.query);
        let best_match = |(example, documents): &(&Example, Vec<Document>)| {
            let (rank, header) = documents
                .iter()
                .filter(|document| self.admits(document.header))
                .filter_map(|document| Some((Reverse(document.rank(&sides)?), document.header)))
                .min_by_key(|(rank, _)| *rank)?;
            Some((rank, example.with_main(header)))
        };
        let mut matches: Vec<_> = INDEX.iter().filter_map(best_match).collect();
        matches.sort_by_key(|(rank, _)| *rank);
        matches.into_iter().map(|(_, example)| example).collect()
    }

    fn admits(&self, header: &ScenarioHeader) -> bool {
        self.level.is_none_or(|level| level == header.level())
            && self.max_seconds.is_none_or(|seconds| header.estimated_seconds <= seconds)
    }
}

fn index_topic(topic: &Topic) -> impl Iterator<Item = (&Example, Vec<Document>)> {
    topic.examples.iter().enumerate().map(move |(position, example)| {
        let document = |header: &'static ScenarioHeader| {
            let is_main = header.name == example.main.name;
            let is_featured = is_main && position < FEATURED_PER_TOPIC;
            let is_basic = header.level() == Level::Basics;
            let is_introduction = is_featured && topic.title == TOPICS[0].title;
            let signs =
                [is_main, is_featured, is_basic, is_introduction, !header.has_planted_bug()];
            let prominence = signs.map(u32::from).iter().sum::<u32>() * PROMINENCE_BONUS;
            Document { header, fields: weighted_fields(header, topic), prominence }
        };
        (example, example.scenarios().map(document).collect())
    })
}

fn weighted_fields(header: &ScenarioHeader, topic: &Topic) -> [(String, u32); 6] {
    // Nearly every scenario sets a network latency, which says nothing about its subject.
    let source: Vec<_> = header.text.lines().filter(|line| !line.starts_with("network")).collect();
    [
        (normalize(header.title), 8),
        (normalize(header.tags), 4),
        (normalize(topic.title), 3),
        (normalize(header.summary), 3),
        (normalize(header.name), 2),
        (normalize(&source.join(" ")), 1),
    ]
}

/// The searchable form of a scenario.
struct Document {
    header: &'static ScenarioHeader,
    /// Normalized text and its weight.
    fields: [(String, u32); 6],
    prominence: u32,
}

impl Document {
    /// The number of sides whose terms all match, then the score. A scenario that covers both sides
    /// of a comparison therefore outranks any that covers one.
    fn rank(&self, sides: &[Vec<Term>]) -> Option<(usize, u32)> {
        let side_score =
            |terms: &Vec<Term>| -> Option<u32> { terms.iter().map(|term| self.score(term)).sum() };
        let scores: Vec<u32> = sides.iter().filter_map(side_score).collect();
        (sides.is_empty() || !scores.is_empty())
            .then(|| (scores.len(), scores.iter().sum::<u32>() + self.prominence))
    }

    fn score(&self, term: &Term) -> Option<u32> {
        let field_score = |(text, weight): &(String, u32)| {
            if text.contains(&term.literal) {
                return Some(weight * LITERAL_FACTOR);
            }
            term.synonyms.iter().any(|synonym| text.contains(synonym)).then_some(*weight)
        };
        self.fields.iter().filter_map(field_score).reduce(|sum, score| sum + score)
    }
}

#[cfg(test)]
mod tests {
    use super::super::topics;
    use super::*;

    fn find(query: &str) -> Vec<&'static str> {
        let filter = GalleryFilter { query: query.to_owned(), ..GalleryFilter::default() };
        filter.search().iter().map(|example| example.main.name).collect()
    }

    #[test]
    fn common_queries_find_their_scenarios_in_the_first_row() {
        for (query, expected) in [
            ("sharding", "four-to-five"),
            ("2pc vs saga", "commit-side-by-side"),
            ("2pc vs saga", "commit-serializable"),
            ("isolation levels", "txn-products"),
            ("OCC", "txn-hot-key"),
            ("dynamodb", "quorum-strict"),
            ("indexes", "sql-covering-index"),
            ("raft", "raft-election"),
            ("2pc", "commit-two-phase"),
            ("consistent hashing", "one-vnode"),
            ("linearizability", "one-order"),
            ("coordinated omission", "load-closed-loop"),
            ("split brain", "raft-stale-leader"),
            ("b-tree or LSM", "storage-engines"),
            ("LEASE clock", "reads-lease-drift"),
            ("what happens to p99 when a node is slow?", "load-slow-node"),
            ("how much data moves from 8 to 9 shards?", "paper-eight-to-nine"),
        ] {
            let found = find(query);
            assert!(found.iter().take(3).any(|name| *name == expected), "{query}: {found:?}");
        }
    }

    #[test]
    fn matching_variant_leads_its_card() {
        assert_eq!(find("unlogged prepare")[0], "commit-bug-unlogged");
    }

    #[test]
    fn words_match_as_prefixes_but_abbreviations_do_not() {
        assert_eq!(find("deadl")[0], "txn-deadlock");
        assert!(find("OCC").iter().all(|name| name.starts_with("txn-")));
    }

    #[test]
    fn every_term_must_match() {
        assert_eq!(find(" vs ?").len(), topics::examples().count());
        assert!(find("lease clock").len() < find("clock").len());
        assert!(find("lease İß→分片").is_empty());
    }

    #[test]
    fn filters_by_level_and_duration() {
        for level in [Level::Basics, Level::Intermediate, Level::Advanced] {
            let found = GalleryFilter { level: Some(level), ..GalleryFilter::default() }.search();
            assert!(found.len() >= 15 && found.iter().all(|it| it.main.level() == level));
        }
        let [short, medium] = DURATION_FILTERS.map(|(seconds, _)| {
            GalleryFilter { max_seconds: Some(seconds), ..GalleryFilter::default() }.search().len()
        });
        assert!((15..medium).contains(&short), "{short} and {medium} matches");
    }
}
