//! Ranked search over the gallery's cards.
//!
//! Each scenario is indexed as a few text fields with weights, so that a word in its title counts
//! for more than one in its source. A term scores the weights of the fields that contain it, and a
//! scenario matches only if every term on one side of the query scores (see the `query` module).
//! Introductory scenarios get a bonus, and a card ranks as its best scenario does.
//!
//! For example, the term `raft` in both the title (weight 8) and the tags (weight 4) scores 24,
//! since the typed word counts double. The same matches through a synonym, for `paxos`, score 12.

use std::cmp::Reverse;
use std::sync::LazyLock;

use shardlab_base::text::token::BLOCK_QUOTE;

use super::query::{self, Term, normalize};
use super::topics::{Example, FEATURED_PER_TOPIC, TOPICS, Topic};
use super::{Level, ScenarioHeader};

/// One entry in the menu of a filter.
#[derive(Clone, Copy)]
pub struct FilterOption<T> {
    pub value: T,
    pub label: &'static str,
}

/// The choices for `GalleryFilter::max_seconds`.
pub const DURATION_FILTERS: [FilterOption<u32>; 2] = [
    FilterOption { value: 35, label: "About 30 seconds" },
    FilterOption { value: 60, label: "Up to 1 minute" },
];

/// The typed word counts this many times as much as a synonym.
const LITERAL_FACTOR: u32 = 2;
/// Added for each sign that a scenario is a good first read.
const PROMINENCE_BONUS: u32 = 4;

/// Every card, in gallery order.
static INDEX: LazyLock<Vec<IndexedCard>> =
    LazyLock::new(|| TOPICS.iter().flat_map(index_topic).collect());

/// A card, with a document for each of its scenarios.
struct IndexedCard {
    example: &'static Example,
    documents: Vec<Document>,
}

/// How well a scenario matches a query; greater is better. Because `matched_sides` is compared
/// first, a scenario that covers both sides of a comparison outranks any that covers one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// The number of sides whose terms all match.
    matched_sides: usize,
    score: u32,
}

/// A scenario that matches the query, and the card that it is on.
struct CardMatch {
    example: &'static Example,
    header: &'static ScenarioHeader,
    rank: Rank,
}

/// The contents of the gallery's search form. A filter that is `None` admits every scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GalleryFilter {
    pub query: String,
    pub level: Option<Level>,
    /// The longest estimated time to watch and read.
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
        let mut matches: Vec<CardMatch> =
            INDEX.iter().filter_map(|card| self.best_match(card, &sides)).collect();
        // The sort is stable, so ties keep the order of the gallery.
        matches.sort_by_key(|found| Reverse(found.rank));
        matches.iter().map(|found| found.example.with_main(found.header)).collect()
    }

    /// The card's best scenario among those that the filters admit, if any of them matches.
    fn best_match(&self, card: &IndexedCard, sides: &[Vec<Term>]) -> Option<CardMatch> {
        let admitted = card.documents.iter().filter(|document| self.admits(document.header));
        let matches = admitted.filter_map(|document| {
            let rank = document.rank(sides)?;
            Some(CardMatch { example: card.example, header: document.header, rank })
        });
        // A tie should go to the card's first scenario, but `max_by_key` would return the last.
        matches.min_by_key(|found| Reverse(found.rank))
    }

    fn admits(&self, header: &ScenarioHeader) -> bool {
        self.level.is_none_or(|level| level == header.level())
            && self.max_seconds.is_none_or(|seconds| header.estimated_seconds <= seconds)
    }
}

fn index_topic(topic: &'static Topic) -> impl Iterator<Item = IndexedCard> {
    topic.examples.iter().enumerate().map(move |(position, example)| {
        let document = |header: &'static ScenarioHeader| {
            let prominence = prominence(header, topic, position);
            Document { header, fields: weighted_fields(header, topic), prominence }
        };
        IndexedCard { example, documents: example.scenarios().map(document).collect() }
    })
}

/// The bonus of a scenario on the card at `position` in `topic`. It lets a broad query, such as
/// "raft", find the scenarios that a newcomer should see first.
fn prominence(header: &ScenarioHeader, topic: &Topic, position: usize) -> u32 {
    let is_main = header.name == topic.examples[position].main.name;
    let is_featured = is_main && position < FEATURED_PER_TOPIC;
    // The gallery's first topic is its introduction.
    let is_introduction = is_featured && topic.title == TOPICS[0].title;
    let is_basic = header.level() == Level::Basics;
    let is_correct_protocol = !header.has_planted_bug();
    let signs = [is_main, is_featured, is_introduction, is_basic, is_correct_protocol];
    signs.map(u32::from).iter().sum::<u32>() * PROMINENCE_BONUS
}

fn weighted_fields(header: &ScenarioHeader, topic: &Topic) -> [WeightedField; 6] {
    // Nearly every scenario sets a network latency, which says nothing about its subject.
    // Neither do the words of a program, which is every second part between block quotes.
    let lines = header.text.split(BLOCK_QUOTE).step_by(2).flat_map(str::lines);
    let source: Vec<_> = lines.filter(|line| !line.starts_with("network")).collect();
    [
        WeightedField { text: normalize(header.title), weight: 8 },
        WeightedField { text: normalize(header.tags), weight: 4 },
        WeightedField { text: normalize(topic.title), weight: 3 },
        WeightedField { text: normalize(header.summary), weight: 3 },
        WeightedField { text: normalize(header.name), weight: 2 },
        WeightedField { text: normalize(&source.join(" ")), weight: 1 },
    ]
}

/// The searchable form of a scenario.
struct Document {
    header: &'static ScenarioHeader,
    fields: [WeightedField; 6],
    /// The bonus for being a good first read, which is added to the score of any match.
    prominence: u32,
}

struct WeightedField {
    /// Normalized in the same way as the query.
    text: String,
    weight: u32,
}

impl Document {
    /// Returns `None` if no side of the query matches. An empty query matches every scenario.
    fn rank(&self, sides: &[Vec<Term>]) -> Option<Rank> {
        // A sum of options is `None` if any term is missing.
        let side_score =
            |terms: &Vec<Term>| -> Option<u32> { terms.iter().map(|term| self.score(term)).sum() };
        let scores: Vec<u32> = sides.iter().filter_map(side_score).collect();
        let score = scores.iter().sum::<u32>() + self.prominence;
        let is_match = sides.is_empty() || !scores.is_empty();
        is_match.then_some(Rank { matched_sides: scores.len(), score })
    }

    /// The sum over the fields that contain the term, or `None` if none does.
    fn score(&self, term: &Term) -> Option<u32> {
        let field_score = |WeightedField { text, weight }: &WeightedField| {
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
    use wasm_bindgen_test::wasm_bindgen_test;

    fn find(query: &str) -> Vec<&'static str> {
        let filter = GalleryFilter { query: query.to_owned(), ..GalleryFilter::default() };
        filter.search().iter().map(|example| example.main.name).collect()
    }

    #[wasm_bindgen_test]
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

    #[wasm_bindgen_test]
    fn matching_variant_leads_its_card() {
        assert_eq!(find("unlogged prepare")[0], "commit-bug-unlogged");
    }

    #[wasm_bindgen_test]
    fn words_match_as_prefixes_but_abbreviations_do_not() {
        assert_eq!(find("deadl")[0], "txn-deadlock");
        assert!(find("OCC").iter().all(|name| name.starts_with("txn-")));
    }

    #[wasm_bindgen_test]
    fn every_term_must_match() {
        assert_eq!(find(" vs ?").len(), topics::examples().count());
        assert!(find("lease clock").len() < find("clock").len());
        assert!(find("lease İß→分片").is_empty());
    }

    #[wasm_bindgen_test]
    fn filters_by_level_and_duration() {
        for level in [Level::Basics, Level::Intermediate, Level::Advanced] {
            let found = GalleryFilter { level: Some(level), ..GalleryFilter::default() }.search();
            assert!(found.len() >= 15 && found.iter().all(|card| card.main.level() == level));
        }
        let [short, medium] = DURATION_FILTERS.map(|FilterOption { value: seconds, .. }| {
            GalleryFilter { max_seconds: Some(seconds), ..GalleryFilter::default() }.search().len()
        });
        assert!((15..medium).contains(&short), "{short} and {medium} matches");
    }
}
