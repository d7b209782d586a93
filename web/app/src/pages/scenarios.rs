//! The catalog of bundled scenarios: themes, search and learning paths.

use shardlab_ui::url;

/// Scenario metadata, extracted from the source by the build script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// Identifier used in URLs.
    pub name: &'static str,
    pub title: &'static str,
    /// A question and its answer, in one line.
    pub summary: &'static str,
    tags: &'static str,
    /// Estimated time to watch and read.
    seconds: u32,
    text: &'static str,
}

include!(concat!(env!("OUT_DIR"), "/scenarios.rs"));

/// The scenario that the start page runs.
pub const HERO: &str = include_str!("hero.lab");

/// The themes of the gallery in their order, each with the tags that belong to it.
const THEMES: [(&str, &[&str]); 22] = [
    ("Growing and shrinking", &["growth", "leave", "join"]),
    ("Which strategy", &["strategy"]),
    ("The circle", &["circle"]),
    ("Slots and shards", &["shards"]),
    ("Ranges and hot keys", &["range"]),
    ("Regions, months, tenants", &["partition"]),
    ("Racks and regions", &["site"]),
    ("Balance", &["balance"]),
    ("Load and latency", &["load"]),
    ("Unique ids", &["ids"]),
    ("Columns", &["columns"]),
    ("Crashes and repair", &["crash", "restart"]),
    ("Raft", &["raft"]),
    ("Ways to read", &["reads"]),
    ("Stores without a leader", &["quorum"]),
    ("Shards that move", &["sharded"]),
    ("Transactions", &["transactions"]),
    ("Transactions across shards", &["commit"]),
    ("Storage engines", &["storage"]),
    ("SQL over shards", &["sql"]),
    (JUDGED, &["linearizable"]),
    ("Bugs to switch on", &["bug"]),
];

pub const JUDGED: &str = "What clients saw";

/// An ordered sequence of scenarios for one goal.
pub struct Path {
    pub title: &'static str,
    /// Completes the sentence "At the end you know ...".
    pub end: &'static str,
    /// Scenario names. A scenario is on at most one path, so its successor is unique.
    pub steps: &'static [&'static str],
    /// Label and route of a page that accepts the user's own data.
    pub own: Option<(&'static str, &'static str)>,
}

pub const PATHS: [Path; 3] = [
    Path {
        title: "I must choose a shard key",
        end: "which strategy, how many shards, and what a hot key costs",
        steps: &[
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
        own: Some(("Compare the columns of your table", url::CHOOSE)),
    },
    Path {
        title: "I want to understand consensus",
        end: "how a leader is found, what it may promise, and which reads to trust",
        steps: &[
            "raft-election",
            "raft-leader-falls",
            "raft-split-vote",
            "raft-log-repair",
            "raft-stale-leader",
            "raft-members",
            "reads-log",
            "reads-lease-drift",
        ],
        own: None,
    },
    Path {
        title: "I have an interview",
        end: "replicas, quorums, transactions and load, each with a run that proves it",
        steps: &[
            "crash-three-copies",
            "quorum-strict",
            "quorum-hints",
            "quorum-not-linearizable",
            "txn-lost-update",
            "txn-write-skew",
            "load-closed-loop",
            "load-knee",
        ],
        own: None,
    },
];

/// Looks up the successor by title, so that an edited scenario stays on its path.
#[must_use]
pub fn next(title: &str) -> Option<&'static Header> {
    let here = HEADERS.iter().find(|header| header.title == title)?.name;
    let steps = PATHS.iter().find_map(|path| {
        let at = path.steps.iter().position(|step| *step == here)?;
        path.steps.get(at + 1)
    });
    steps.and_then(|name| header(name))
}

/// The source of a scenario; empty if the name is unknown.
#[must_use]
pub fn named(name: &str) -> String {
    header(name).map_or("", |header| header.text).to_owned()
}

/// Looks up a scenario's card by name.
#[must_use]
pub fn header(name: &str) -> Option<&'static Header> {
    HEADERS.iter().find(|header| header.name == name)
}

/// Difficulty of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    Basics,
    Usual,
    Advanced,
}

impl Header {
    fn tags(&self) -> impl Iterator<Item = &'static str> {
        self.tags.split([',', ' ']).filter(|tag| !tag.is_empty())
    }

    /// Derived from the tags.
    #[must_use]
    pub fn level(&self) -> Level {
        let has = |tag| self.tags().any(|one| one == tag);
        match (has("basics"), has("advanced") || has("bug")) {
            (true, _) => Level::Basics,
            (_, true) => Level::Advanced,
            _ => Level::Usual,
        }
    }

    #[must_use]
    pub fn minutes(&self) -> u32 {
        self.seconds.div_ceil(60)
    }

    fn theme(&self) -> usize {
        let first = self.tags().next().unwrap_or_default();
        THEMES.iter().position(|theme| theme.1.contains(&first)).unwrap_or(THEMES.len())
    }
}

/// Space-separated search terms, and the gallery's term for them.
const MEANT: [(&str, &str); 17] = [
    ("p50 p95 p99 p99.9 percentile slow slower tail", "latency"),
    ("csv table excel", "column"),
    ("drift skew ntp", "clock"),
    ("reshard resharding rebalance rebalancing scale scaling more", "growth"),
    ("failover election", "leader"),
    ("consensus paxos etcd", "raft"),
    ("cassandra dynamo", "quorum"),
    ("partition split-brain", "cut"),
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
const TERMS: [(&str, &str); 5] = [
    ("consistent hashing", "vnode"),
    ("consistent hash", "vnode"),
    ("coordinated omission", "closed loop"),
    ("split brain", "split-brain"),
    ("two phase", "two-phase"),
];

const IDLE: &str = " a an and are data do does from happens how i in is it many much my of on or should the there to what when which why \
     with ";

/// Whether `text` contains the word or its synonym. A number means "growth", as in `8 to 9`.
fn says(text: &str, word: &str) -> bool {
    let known = MEANT.iter().find(|(said, _)| said.split(' ').any(|one| one == word));
    let meant = if word.parse::<u32>().is_ok() { Some("growth") } else { known.map(|it| it.1) };
    // Strip a plural suffix.
    let one = word.strip_suffix('s').filter(|one| one.len() > 3).unwrap_or(word);
    text.contains(one) || meant.is_some_and(|meant| text.contains(meant))
}

/// Maximum duration in seconds, and its label.
pub const LENGTHS: [(u32, &str); 2] = [(35, "Half a minute"), (60, "A minute")];

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sought {
    /// Every word must occur in the title, summary, tags, name or theme.
    pub words: String,
    pub level: Option<Level>,
    /// Maximum duration.
    pub seconds: Option<u32>,
}

impl Sought {
    #[must_use]
    pub fn fits(&self, header: &Header) -> bool {
        let theme = THEMES.get(header.theme()).map_or("", |theme| theme.0);
        let said = [header.title, header.summary, header.tags, header.name, theme]
            .join(" ")
            .to_lowercase();
        let ours = |words: String, (term, word): &(&str, &str)| words.replace(term, word);
        let words = TERMS.iter().fold(self.words.to_lowercase(), ours);
        let mut words =
            words.split([' ', '?', ',', '→']).filter(|word| !IDLE.contains(&format!(" {word} ")));
        words.all(|word| word.is_empty() || says(&said, word))
            && self.level.is_none_or(|level| level == header.level())
            && self.seconds.is_none_or(|seconds| header.seconds <= seconds)
    }
}

/// Listed first within their theme, in this order; the others follow by name.
const FIRST: [&str; 17] = [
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
pub fn themes() -> Vec<(&'static str, Vec<&'static Header>)> {
    let titles = THEMES.iter().map(|theme| theme.0).chain(["More"]);
    let mut themes: Vec<_> = titles.map(|title| (title, Vec::new())).collect();
    for header in HEADERS {
        themes[header.theme()].1.push(header);
    }
    for (_, list) in &mut themes {
        let rank = |name: &str| FIRST.iter().position(|first| *first == name);
        let place = |header: &&Header| rank(header.name).unwrap_or(FIRST.len());
        list.sort_by_key(place);
    }
    themes.retain(|theme| !theme.1.is_empty());
    themes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_is_read_from_the_text() {
        let header = header("four-to-five").expect("it is there");
        let text = named(header.name);
        assert_eq!(header.title, "Four shards become five");
        assert!(text.contains(header.title) && text.contains(header.summary));
        assert_eq!(header.tags().next(), Some("growth"));
        assert!(named("none").is_empty());
    }

    #[test]
    #[cfg(not(target_arch = "wasm32"))]
    fn every_text_is_that_of_its_file() {
        for Header { name, .. } in HEADERS {
            let labs = std::fs::read_dir("../../static/scenarios").expect("the gallery").flatten();
            let mut files = labs.map(|lab| lab.path().join(format!("{name}.lab")));
            let file = files.find(|file| file.exists()).expect("a lab has the scenario");
            assert_eq!(named(name), std::fs::read_to_string(file).expect("its file"));
        }
    }

    #[test]
    fn every_scenario_is_in_the_gallery_once() {
        let shown: usize = themes().iter().map(|theme| theme.1.len()).sum();
        assert_eq!(shown, HEADERS.len());
        assert!(HEADERS.iter().all(|header| named(header.name).contains(header.title)));
        for first in FIRST {
            assert!(header(first).is_some(), "{first} is not there");
        }
    }

    #[test]
    fn a_path_leads_from_each_scenario_to_the_next() {
        let title = |name| header(name).expect("a scenario").title;
        let mut seen: Vec<&str> = Vec::new();
        for path in &PATHS {
            for pair in path.steps.windows(2) {
                assert_eq!(next(title(pair[0])).map(|header| header.name), Some(pair[1]));
            }
            assert_eq!(path.steps.last().and_then(|last| next(title(last))), None);
            seen.extend(path.steps);
        }
        let count = seen.len();
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen.len(), count, "a scenario stands on two paths");
        assert_eq!(next("Something else"), None);
    }

    #[test]
    fn the_gallery_is_searched_by_words_level_and_time() {
        let found = |sought: Sought| HEADERS.iter().filter(|header| sought.fits(header)).count();
        let words = |words: &str| found(Sought { words: words.to_owned(), ..Sought::default() });
        assert_eq!(words(""), HEADERS.len());
        assert!(words("LEASE clock") > 0 && words("lease clock") < words("lease"));
        assert_eq!(words("no such thing"), 0);
        for natural in [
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
            let count = words(natural);
            assert!(count > 0 && count < HEADERS.len() / 2, "{natural}: {count}");
        }
        // A prefix matches at least as much as the whole word.
        assert!(words("lea") >= words("lease"));
        let levels = [Level::Basics, Level::Usual, Level::Advanced]
            .map(|level| found(Sought { level: Some(level), ..Sought::default() }));
        assert!(levels.iter().all(|count| *count >= 15), "{levels:?}");
        assert_eq!(levels.iter().sum::<usize>(), HEADERS.len());
        let short = LENGTHS.map(|it| found(Sought { seconds: Some(it.0), ..Sought::default() }));
        assert!((15..HEADERS.len() / 2).contains(&short[0]), "{short:?} are short");
        assert!(short[0] < short[1] && short[1] < HEADERS.len(), "{short:?} are short");
    }
}
