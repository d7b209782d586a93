//! The catalog of bundled scenarios: themes, search and learning paths.
//!
//! The *gallery* is the page that lists them. Scenarios are named after their files in
//! `static/scenarios`. Those named `paper-*` compute key placement without simulating nodes.

use shardlab_ui::url;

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
    estimated_seconds: u32,
    /// The scenario's source.
    text: &'static str,
}

// Defines `HEADERS`, with one entry per bundled scenario.
include!(concat!(env!("OUT_DIR"), "/scenarios.rs"));

/// The scenario that the start page runs.
pub const START_PAGE_SCENARIO: &str = include_str!("hero.lab");

/// Theme titles in display order, with their tags. A scenario's first tag selects its theme.
const THEMES: [(&str, &[&str]); 22] = [
    ("Scaling out and in", &["growth", "leave", "join"]),
    ("Placement strategies", &["strategy"]),
    ("Consistent hashing", &["hash-ring"]),
    ("Slots and shards", &["shards"]),
    ("Ranges and hot keys", &["range"]),
    ("Partitioning by region, time or tenant", &["partitioning"]),
    ("Racks and regions", &["failure-domains"]),
    ("Balance", &["balance"]),
    ("Load and latency", &["load"]),
    ("Unique IDs", &["ids"]),
    ("Vertical partitioning", &["columns"]),
    ("Crashes and repair", &["crash", "restart"]),
    ("Raft", &["raft"]),
    ("Read consistency", &["reads"]),
    ("Leaderless replication", &["quorum"]),
    ("Shard migration", &["sharded"]),
    ("Transactions", &["transactions"]),
    ("Transactions across shards", &["commit"]),
    ("Storage engines", &["storage"]),
    ("SQL over shards", &["sql"]),
    (HISTORY_THEME, &["linearizable"]),
    ("Planted bugs", &["bug"]),
];

/// The theme of scenarios that check histories of client operations for linearizability.
pub const HISTORY_THEME: &str = "Client histories";

/// An ordered sequence of scenarios for one goal.
pub struct LearningPath {
    pub title: &'static str,
    /// Completes the sentence "You will learn ...".
    pub learning_outcome: &'static str,
    /// A scenario is on at most one path, so its successor is unique.
    pub scenario_names: &'static [&'static str],
    /// Label and route of a page that accepts the user's own data.
    pub own_data_link: Option<(&'static str, &'static str)>,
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
        own_data_link: Some(("Compare the columns of your table", url::CHOOSE_KEY_ROUTE)),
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

/// The source of a scenario; empty if the name is unknown.
#[must_use]
pub fn source_of(name: &str) -> String {
    header(name).map_or("", |header| header.text).to_owned()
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

    /// Derived from the tags.
    #[must_use]
    pub fn level(&self) -> Level {
        let has_tag = |tag| self.tags().any(|candidate| candidate == tag);
        match (has_tag("basics"), has_tag("advanced") || has_tag("bug")) {
            (true, _) => Level::Basics,
            (_, true) => Level::Advanced,
            _ => Level::Intermediate,
        }
    }

    #[must_use]
    pub fn minutes(&self) -> u32 {
        self.estimated_seconds.div_ceil(60)
    }

    fn theme_index(&self) -> usize {
        let first = self.tags().next().unwrap_or_default();
        THEMES.iter().position(|(_, tags)| tags.contains(&first)).unwrap_or(THEMES.len())
    }
}

/// Space-separated words that a user may search for, and the word to look for in the metadata too.
const SYNONYMS: [(&str, &str); 17] = [
    ("p50 p95 p99 p99.9 percentile slow slower tail", "latency"),
    ("csv table excel", "column"),
    ("drift skew ntp", "clock"),
    ("reshard resharding rebalance rebalancing scale scaling more", "growth"),
    ("failover election", "leader"),
    ("consensus paxos etcd", "raft"),
    ("cassandra dynamo", "quorum"),
    ("netsplit split-brain", "network-partition"),
    ("distributed", "commit"),
    ("2pc", "two-phase"),
    ("hotspot hot-spot celebrity", "hot"),
    ("straggler limping", "slow"),
    ("linearizability", "linearizable"),
    ("lsm rocksdb", "storage"),
    ("uuid snowflake", "ids"),
    ("outage failure", "crash"),
    ("stale staleness", "reads"),
];

/// Phrases that are replaced before the query is split into words.
const PHRASE_SYNONYMS: [(&str, &str); 5] = [
    ("consistent hashing", "vnode"),
    ("consistent hash", "vnode"),
    ("coordinated omission", "closed loop"),
    ("split brain", "split-brain"),
    ("two phase", "two-phase"),
];

/// Each word has a space on both sides, so that a substring search matches only whole words.
const STOP_WORDS: &str = " a an and are data do does from happens how i in is it many much my of on or should the there to what when which why \
     with ";

/// Whether `text` contains the word or its synonym. Any number matches the tag `growth`, because a
/// query such as `8 to 9` asks about adding nodes.
fn matches_term(text: &str, word: &str) -> bool {
    let entry = SYNONYMS.iter().find(|(aliases, _)| aliases.split(' ').any(|alias| alias == word));
    let synonym =
        if word.parse::<u32>().is_ok() { Some("growth") } else { entry.map(|(_, term)| *term) };
    // Strip a plural suffix, unless that leaves a stem so short that it would match unrelated
    // words.
    let singular = word.strip_suffix('s').filter(|singular| singular.len() > 3).unwrap_or(word);
    text.contains(singular) || synonym.is_some_and(|synonym| text.contains(synonym))
}

/// Maximum duration in seconds, and its label.
pub const DURATION_FILTERS: [(u32, &str); 2] = [(35, "About 30 seconds"), (60, "Up to 1 minute")];

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GalleryFilter {
    /// Every word must occur in the title, summary, tags, name or theme.
    pub query: String,
    pub level: Option<Level>,
    pub max_seconds: Option<u32>,
}

impl GalleryFilter {
    #[must_use]
    pub fn matches(&self, header: &ScenarioHeader) -> bool {
        let theme = THEMES.get(header.theme_index()).map_or("", |(title, _)| *title);
        let haystack = [header.title, header.summary, header.tags, header.name, theme]
            .join(" ")
            .to_lowercase();
        let replace_phrase =
            |query: String, (phrase, synonym): &(&str, &str)| query.replace(phrase, synonym);
        let query = PHRASE_SYNONYMS.iter().fold(self.query.to_lowercase(), replace_phrase);
        let mut query = query
            .split([' ', '?', ',', '→'])
            .filter(|word| !STOP_WORDS.contains(&format!(" {word} ")));
        query.all(|word| word.is_empty() || matches_term(&haystack, word))
            && self.level.is_none_or(|level| level == header.level())
            && self.max_seconds.is_none_or(|seconds| header.estimated_seconds <= seconds)
    }
}

/// Listed first within their theme, in this order; the others follow by name.
const FEATURED: [&str; 17] = [
    "raft-election",
    "raft-leader-falls",
    "raft-split-vote",
    "raft-log-repair",
    "raft-stale-leader",
    "raft-snapshot",
    "raft-members",
    "raft-transfer",
    "raft-retry",
    "reads-log",
    "reads-index",
    "reads-lease",
    "raft-bug-figure-8",
    "txn-lost-update",
    "txn-read-skew",
    "txn-write-skew",
    "txn-products",
];

/// Scenarios grouped by theme. Those without a theme come last.
#[must_use]
pub fn scenarios_by_theme() -> Vec<(&'static str, Vec<&'static ScenarioHeader>)> {
    let titles = THEMES.iter().map(|(title, _)| *title).chain(["More"]);
    let mut themes: Vec<_> = titles.map(|title| (title, Vec::new())).collect();
    for header in HEADERS {
        themes[header.theme_index()].1.push(header);
    }
    for (_, list) in &mut themes {
        let rank = |name: &str| FEATURED.iter().position(|featured| *featured == name);
        let index = |header: &&ScenarioHeader| rank(header.name).unwrap_or(FEATURED.len());
        list.sort_by_key(index);
    }
    themes.retain(|(_, headers)| !headers.is_empty());
    themes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn header_is_parsed_from_source() {
        let header = header("four-to-five").expect("the scenario should exist");
        let text = source_of(header.name);
        assert_eq!(header.title, "Four shards become five");
        assert!(text.contains(header.title) && text.contains(header.summary));
        assert_eq!(header.tags().next(), Some("growth"));
        assert!(source_of("none").is_empty());
    }

    #[test]
    #[cfg(not(target_arch = "wasm32"))]
    fn embedded_sources_match_files() {
        for ScenarioHeader { name, .. } in HEADERS {
            let lab_directories = std::fs::read_dir("../../static/scenarios")
                .expect("the gallery should be readable")
                .flatten();
            let mut files = lab_directories.map(|lab| lab.path().join(format!("{name}.lab")));
            let file = files.find(|file| file.exists()).expect("the scenario file should exist");
            assert_eq!(
                source_of(name),
                std::fs::read_to_string(file).expect("the file should be readable")
            );
        }
    }

    #[test]
    fn every_scenario_is_in_the_gallery_once() {
        let shown: usize = scenarios_by_theme().iter().map(|(_, headers)| headers.len()).sum();
        assert_eq!(shown, HEADERS.len());
        assert!(HEADERS.iter().all(|header| source_of(header.name).contains(header.title)));
        for name in FEATURED {
            assert!(header(name).is_some(), "featured scenario {name} does not exist");
        }
    }

    #[test]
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

    #[test]
    fn filters_by_query_level_and_duration() {
        let match_count =
            |filter: GalleryFilter| HEADERS.iter().filter(|header| filter.matches(header)).count();
        let query = |query: &str| {
            match_count(GalleryFilter { query: query.to_owned(), ..GalleryFilter::default() })
        };
        assert_eq!(query(""), HEADERS.len());
        assert!(query("LEASE clock") > 0 && query("lease clock") < query("lease"));
        assert_eq!(query("no such thing"), 0);
        for phrase in [
            "p99",
            "drift",
            "8 to 9",
            "csv",
            "consistent hashing",
            "linearizability",
            "coordinated omission",
            "split brain",
            "2pc",
            "what happens to p99 when a node is slow?",
            "how much data moves from 8 to 9 shards?",
        ] {
            let count = query(phrase);
            assert!(count > 0 && count < HEADERS.len() / 2, "{phrase}: {count}");
        }
        // A prefix matches at least as much as the whole word.
        assert!(query("lea") >= query("lease"));
        let levels = [Level::Basics, Level::Intermediate, Level::Advanced].map(|level| {
            match_count(GalleryFilter { level: Some(level), ..GalleryFilter::default() })
        });
        assert!(levels.iter().all(|count| *count >= 15), "{levels:?}");
        assert_eq!(levels.iter().sum::<usize>(), HEADERS.len());
        let counts = DURATION_FILTERS.map(|(seconds, _)| {
            match_count(GalleryFilter { max_seconds: Some(seconds), ..GalleryFilter::default() })
        });
        assert!(
            (15..HEADERS.len() / 2).contains(&counts[0]),
            "matches per duration filter: {counts:?}"
        );
        assert!(
            counts[0] < counts[1] && counts[1] < HEADERS.len(),
            "matches per duration filter: {counts:?}"
        );
    }
}
