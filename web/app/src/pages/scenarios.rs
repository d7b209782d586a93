//! The catalog of bundled scenarios: topics and learning paths.
//!
//! The gallery lists them. Scenarios are named after their files in
//! `static/scenarios`. Those named `paper-*` compute key placement without simulating nodes.

pub mod topics;

use shardlab_ui::download::Download;
use shardlab_ui::{files, url};

/// Scenario metadata, extracted from the source by the build script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScenarioHeader {
    /// Identifier used in URLs.
    pub name: &'static str,
    pub title: &'static str,
    /// A question and its answer, in one line.
    pub summary: &'static str,
    tags: &'static str,
    /// Estimated time to watch and read.
    pub(super) estimated_seconds: u32,
}

// Defines `HEADERS`, with one entry per bundled scenario.
include!(concat!(env!("OUT_DIR"), "/scenarios.rs"));

/// An ordered sequence of scenarios for one goal.
pub struct LearningPath {
    pub title: &'static str,
    /// Completes the sentence "You will learn ...".
    pub learning_outcome: &'static str,
    /// A scenario is on at most one path, so its successor is unique.
    pub scenario_names: &'static [&'static str],
    /// A page on which users can apply the lesson to their own data.
    pub own_data_link: Option<PageLink>,
}

/// A link to another page of the site.
#[derive(Clone, Copy)]
pub struct PageLink {
    pub label: &'static str,
    pub route: &'static str,
}

pub const LEARNING_PATHS: [LearningPath; 3] = [
    LearningPath {
        title: "Choose a shard key",
        learning_outcome: "which strategy to use, how many shards you need, and what a hot key costs",
        scenario_names: &[
            "four-to-five",
            "paper-eight-to-nine",
            "paper-all",
            "one-vnode",
            "range-hot-tail",
            "paper-scans",
            "paper-hot",
            "logical-shards",
            "directory-tenant",
            "sql-own",
        ],
        own_data_link: Some(PageLink {
            label: "Find a design for your schema",
            route: url::ADVISOR_ROUTE,
        }),
    },
    LearningPath {
        title: "Understand consensus",
        learning_outcome: "how a leader is elected, when entries commit, and which reads are linearizable",
        scenario_names: &[
            "raft-election",
            "raft-leader-falls",
            "raft-split-vote",
            "raft-log-repair",
            "raft-stale-leader",
            "raft-members",
            "reads-log",
            "reads-lease-drift",
        ],
        own_data_link: None,
    },
    LearningPath {
        title: "Prepare for an interview",
        learning_outcome: "about replication, quorums, transactions and load, each demonstrated by a run",
        scenario_names: &[
            "crash-three-copies",
            "quorum-strict",
            "quorum-hints",
            "quorum-not-linearizable",
            "txn-lost-update",
            "txn-write-skew",
            "load-closed-loop",
            "load-knee",
        ],
        own_data_link: None,
    },
];

/// Looks up the successor by title, so that an edited scenario stays on its path.
#[must_use]
pub fn next_on_path(title: &str) -> Option<&'static ScenarioHeader> {
    let current = HEADERS.iter().find(|header| header.title == title)?.name;
    let next_name = LEARNING_PATHS.iter().find_map(|path| {
        let index = path.scenario_names.iter().position(|step| *step == current)?;
        path.scenario_names.get(index + 1)
    });
    next_name.and_then(|name| header(name))
}

/// Looks up a scenario's metadata by name.
#[must_use]
pub fn header(name: &str) -> Option<&'static ScenarioHeader> {
    HEADERS.iter().find(|header| header.name == name)
}

/// Difficulty of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    Basics,
    Intermediate,
    Advanced,
}

impl ScenarioHeader {
    fn tags(&self) -> impl Iterator<Item = &'static str> {
        self.tags.split([',', ' ']).filter(|tag| !tag.is_empty())
    }

    /// The scenario's source.
    ///
    /// # Errors
    /// Returns the download that must complete first.
    pub fn text(&self) -> Result<&'static str, Download> {
        files::require("the example", &format!("scenarios/{}.lab", self.name))
    }

    /// Derived from the tags.
    #[must_use]
    pub fn level(&self) -> Level {
        let has_tag = |tag| self.tags().any(|candidate| candidate == tag);
        if has_tag("basics") {
            Level::Basics
        } else if has_tag("advanced") || has_tag("bug") {
            Level::Advanced
        } else {
            Level::Intermediate
        }
    }

    /// Whether the scenario enables a deliberate protocol error, which a checker must detect.
    #[must_use]
    pub fn has_planted_bug(&self) -> bool {
        self.tags().any(|tag| tag == "bug")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn header_is_parsed_from_source() {
        let header = header("four-to-five").expect("the scenario should exist");
        assert_eq!(header.title, "Four shards become five");
        assert!(header.summary.contains('?'));
        assert_eq!(header.tags().next(), Some("growth"));
    }

    #[wasm_bindgen_test]
    fn learning_paths_are_disjoint_and_link_each_scenario_to_the_next() {
        let title = |name| header(name).expect("the scenario should exist").title;
        let mut seen: Vec<&str> = Vec::new();
        for path in &LEARNING_PATHS {
            for pair in path.scenario_names.windows(2) {
                assert_eq!(next_on_path(title(pair[0])).map(|header| header.name), Some(pair[1]));
            }
            assert_eq!(path.scenario_names.last().and_then(|last| next_on_path(title(last))), None);
            seen.extend(path.scenario_names);
        }
        let count = seen.len();
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen.len(), count, "a scenario is on two paths");
        assert_eq!(next_on_path("Something else"), None);
    }
}
