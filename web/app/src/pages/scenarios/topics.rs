//! The gallery's outline, read from `topics.txt`.
//!
//! Each paragraph of that file is a topic. Its first line is `# Title: description`, and every
//! other line is a card: the name of a scenario, followed by the names of its variants.

use std::sync::LazyLock;

use super::{ScenarioHeader, header};

/// Cards that a topic shows until it is expanded.
pub const FEATURED_PER_TOPIC: usize = 3;

const OUTLINE: &str = include_str!("topics.txt");

pub static TOPICS: LazyLock<Vec<Topic>> = LazyLock::new(|| parse(OUTLINE));

/// A heading of the gallery and the cards below it, the most important first.
pub struct Topic {
    pub title: &'static str,
    pub description: &'static str,
    pub examples: Vec<Example>,
}

/// The scenarios on one card.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Example {
    pub main: &'static ScenarioHeader,
    /// Closely related runs, including those with a planted bug.
    pub variants: Vec<&'static ScenarioHeader>,
}

impl Example {
    pub fn scenarios(&self) -> impl Iterator<Item = &'static ScenarioHeader> {
        std::iter::once(self.main).chain(self.variants.iter().copied())
    }

    /// The same card with another of its scenarios in front.
    #[must_use]
    pub fn with_main(&self, main: &'static ScenarioHeader) -> Self {
        Self { main, variants: self.scenarios().filter(|other| other.name != main.name).collect() }
    }
}

fn parse(outline: &'static str) -> Vec<Topic> {
    let mut topics = Vec::new();
    for line in outline.lines() {
        if let Some(heading) = line.strip_prefix("# ") {
            let (title, description) = heading.split_once(": ").unwrap_or((heading, ""));
            topics.push(Topic { title, description, examples: Vec::new() });
        } else if let Some(topic) = topics.last_mut() {
            topic.examples.extend(parse_example(line));
        }
    }
    topics
}

fn parse_example(line: &str) -> Option<Example> {
    let mut scenarios = line.split_whitespace().filter_map(header);
    Some(Example { main: scenarios.next()?, variants: scenarios.collect() })
}

pub fn examples() -> impl Iterator<Item = &'static Example> {
    TOPICS.iter().flat_map(|topic| &topic.examples)
}

#[cfg(test)]
mod tests {
    use super::super::HEADERS;
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn every_scenario_is_on_one_card() {
        for ScenarioHeader { name, .. } in HEADERS {
            let listed =
                examples().flat_map(Example::scenarios).filter(|header| header.name == *name);
            assert_eq!(listed.count(), 1, "list {name} once in topics.txt");
        }
    }

    #[wasm_bindgen_test]
    fn outline_names_only_existing_scenarios() {
        let cards = OUTLINE.lines().filter(|line| !line.starts_with('#'));
        for name in cards.flat_map(str::split_whitespace) {
            assert!(header(name).is_some(), "{name} does not exist");
        }
    }

    #[wasm_bindgen_test]
    fn planted_bugs_are_variants() {
        for Example { main, .. } in examples() {
            assert!(!main.has_planted_bug(), "{} has its own card", main.name);
        }
    }
}
