//! The `# closeup:` comments, with which an author adjusts the pictures of a run.
//!
//! A lesson leaves out what it has not explained yet, and names things in its own words:
//!
//! ```text
//! # closeup: color orders.city, hide products, name gateway VTGate
//! # closeup: load keys latency
//! ```
//!
//! Commas separate the options, and several comments add up. The options are comments because they
//! must not affect the run. A picture ignores the options of other pictures and the invalid ones,
//! which `shardlab course` reports. The guides in `docs/course` describe their effects.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

const PREFIX: &str = "# closeup:";
/// Pictures parse the options often, and a scenario may come from a stranger's link.
const MAX_OPTIONS: usize = 64;
const KEYWORDS: [&str; 11] = [
    "accounts", "color", "crowd", "follow", "hide", "limit", "load", "name", "rack", "rows", "show",
];
const SHOWN_PARTS: [&str; 16] = [
    "causality",
    "copies",
    "election",
    "failover",
    "gossip",
    "graph",
    "hashes",
    "hints",
    "hours",
    "index-build",
    "lamport",
    "large-map",
    "regions",
    "resharding",
    "tree-only",
    "versions",
];
/// The machines are always drawn, so `load machines` asks for nothing else.
const LOAD_PARTS: [&str; 7] =
    ["gateway", "keys", "latency", "machines", "memory", "throttle", "throughput"];

/// The contents of all `# closeup:` comments of a scenario.
#[derive(Debug, Default)]
pub struct CloseupOptions<'t> {
    /// Parts of a picture, or tables, indexes and columns. These are not validated, because a run
    /// can create a table of any name.
    hidden: Vec<&'t str>,
    shown: Vec<&'t str>,
    /// The parts of the load picture. Empty if the author has not chosen any.
    pub load_parts: Vec<&'t str>,
    /// The columns whose values choose the colors of rows, as `table.column`.
    pub color_columns: Vec<&'t str>,
    /// The most rows to draw of each table.
    pub max_rows: Option<usize>,
    /// The only client whose statements are drawn.
    pub followed_client: Option<&'t str>,
    /// The clients whose statements are drawn together.
    pub crowd: Vec<&'t str>,
    pub gateway_name: Option<&'t str>,
    pub shard_name: Option<&'t str>,
    /// The names of a bank's first accounts.
    pub account_names: Vec<&'t str>,
    /// The names of the nodes in each rack.
    pub racks: Vec<Vec<&'t str>>,
    /// The number of keys for which a node has room.
    pub key_limit: Option<usize>,
}

/// The reason why an option is ignored. It becomes a message only when an author asks for one.
enum Invalid<'t> {
    Missing(&'static str),
    NotANumber(&'t str),
    Unknown { found: &'t str, known: &'static [&'static str] },
}

impl Invalid<'_> {
    fn describe(&self) -> String {
        match self {
            Self::Missing(expected) => format!("expected {expected}"),
            Self::NotANumber(found) => format!("expected a number, found `{found}`"),
            Self::Unknown { found, known } => {
                format!("expected one of `{}`, found `{found}`", known.join("`, `"))
            }
        }
    }
}

impl<'t> CloseupOptions<'t> {
    /// The valid ones among the scenario's first `MAX_OPTIONS` options.
    #[must_use]
    pub fn parse(scenario: &'t str) -> Self {
        let mut options = Self::default();
        for option in written_options(scenario).take(MAX_OPTIONS) {
            _ = options.add(option);
        }
        options
    }

    /// Explains each option that `parse` ignores.
    #[must_use]
    pub fn errors(scenario: &'t str) -> Vec<String> {
        let mut options = Self::default();
        let mut written = written_options(scenario);
        let mut errors = Vec::new();
        for option in written.by_ref().take(MAX_OPTIONS) {
            if let Err(invalid) = options.add(option) {
                let reason = invalid.describe();
                errors.push(format!("invalid option `{option}` in `{PREFIX}`: {reason}"));
            }
        }
        if written.next().is_some() {
            errors.push(format!("a scenario may have at most {MAX_OPTIONS} `{PREFIX}` options"));
        }
        errors
    }

    /// Whether a `hide` option lists `name`.
    #[must_use]
    pub fn hides(&self, name: &str) -> bool {
        self.hidden.contains(&name)
    }

    /// Whether a `show` option lists `part`.
    #[must_use]
    pub fn shows(&self, part: &str) -> bool {
        self.shown.contains(&part)
    }

    fn add(&mut self, option: &'t str) -> Result<(), Invalid<'t>> {
        let (keyword, value) = split_first_word(option);
        let words = value.split_whitespace();
        match keyword {
            _ if value.is_empty() && KEYWORDS.contains(&keyword) => {
                return Err(Invalid::Missing("a value"));
            }
            "accounts" => self.account_names.extend(value.split('/').map(str::trim)),
            "color" => self.color_columns.extend(words),
            "crowd" => self.crowd.extend(words),
            "follow" => self.followed_client = Some(value),
            "hide" => self.hidden.extend(words),
            "limit" => self.key_limit = Some(parse_count(value)?),
            "load" => self.load_parts.extend(parse_parts(value, &LOAD_PARTS)?),
            "name" => match split_first_word(value) {
                (_, "") => return Err(Invalid::Missing("a role and its name")),
                ("gateway", name) => self.gateway_name = Some(name),
                ("shard", name) => self.shard_name = Some(name),
                (found, _) => return Err(Invalid::Unknown { found, known: &["gateway", "shard"] }),
            },
            "rack" => self.racks.push(words.collect()),
            "rows" => self.max_rows = Some(parse_count(value)?),
            "show" => self.shown.extend(parse_parts(value, &SHOWN_PARTS)?),
            _ => return Err(Invalid::Unknown { found: keyword, known: &KEYWORDS }),
        }
        Ok(())
    }
}

fn split_first_word(text: &str) -> (&str, &str) {
    let (first, rest) = text.split_once(' ').unwrap_or((text, ""));
    (first, rest.trim())
}

fn written_options(scenario: &str) -> impl Iterator<Item = &str> {
    let comments = scenario.lines().filter_map(|line| line.trim().strip_prefix(PREFIX));
    comments.flat_map(|comment| comment.split(',')).map(str::trim)
}

fn parse_count(value: &str) -> Result<usize, Invalid<'_>> {
    value.parse().ok().ok_or(Invalid::NotANumber(value))
}

fn parse_parts<'t>(
    value: &'t str,
    known: &'static [&'static str],
) -> Result<Vec<&'t str>, Invalid<'t>> {
    let validate = |found: &'t str| {
        if known.contains(&found) { Ok(found) } else { Err(Invalid::Unknown { found, known }) }
    };
    value.split_whitespace().map(validate).collect()
}

#[cfg(test)]
mod tests {
    use super::CloseupOptions;

    #[test]
    fn comments_add_up() {
        let options = CloseupOptions::parse(
            "# closeup: hide logs total, name shard MySQL shard\nseed 1\n# closeup: load keys latency",
        );
        assert!(options.hides("total"));
        assert_eq!(options.shard_name, Some("MySQL shard"));
        assert_eq!(options.load_parts, ["keys", "latency"]);
    }

    #[test]
    fn invalid_options_are_reported_and_valid_ones_kept() {
        let scenario = "# closeup: colour a.b, show vote, rows many, limit 5";
        assert_eq!(CloseupOptions::errors(scenario).len(), 3);
        assert_eq!(CloseupOptions::parse(scenario).key_limit, Some(5));
    }

    #[test]
    fn options_beyond_the_limit_are_ignored() {
        let scenario =
            alloc::format!("# closeup: {}limit 5", "hide logs, ".repeat(super::MAX_OPTIONS));
        assert_eq!(CloseupOptions::errors(&scenario).len(), 1);
        assert_eq!(CloseupOptions::parse(&scenario).key_limit, None);
    }
}
