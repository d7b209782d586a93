//! Options of the `ids` statement, such as `snowflake, 3 nodes, 1000/s each, 10000 ids`.

use super::generator::GeneratorConfig;
use alloc::format;
use shardlab_base::text::KeywordDoc;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_ids::{ClockRegressionPolicy, IdScheme};
use shardlab_runtime::lab::MAX_NODES;

/// Limit per scenario, because every simulation checkpoint stores an index of all IDs.
pub const MAX_IDS: u64 = 100_000;
const MAX_RATE: u64 = 10_000_000;
const MAX_PAGE_CAPACITY: u64 = 10_000;
pub(crate) const DEFAULT_PAGE_CAPACITY: u32 = 100;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spec {
    pub kind: IdScheme,
    pub nodes: u32,
    /// Requests per second and node, in millionths.
    pub rate: u64,
    /// Total requests across all nodes.
    pub count: u32,
    /// Entries per index page.
    pub page_capacity: u32,
    pub on_clock_regression: ClockRegressionPolicy,
}

/// ID scheme keywords, for diagnostics and completion.
#[must_use]
pub fn kinds() -> [KeywordDoc; IdScheme::ALL.len()] {
    IdScheme::ALL.map(|kind| (kind.name(), kind.description()))
}

#[must_use]
pub fn regression_policies() -> [KeywordDoc; ClockRegressionPolicy::ALL.len()] {
    ClockRegressionPolicy::ALL.map(|(_, word, description)| (word, description))
}

impl Spec {
    pub fn parse(reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        let kind = match reader.next_token() {
            Some(token) => match IdScheme::from_name(token.raw) {
                Some(kind) => kind,
                None => return reader.unknown("ID scheme", token, &kinds()),
            },
            None => {
                let kinds = kinds().map(|(kind, _)| kind).join(", ");
                return reader.expected_next(&format!("an ID scheme ({kinds})"));
            }
        };
        let mut spec = Self {
            kind,
            nodes: 1,
            rate: 1_000_000_000, // 1000/s
            count: 10_000,
            page_capacity: DEFAULT_PAGE_CAPACITY,
            on_clock_regression: ClockRegressionPolicy::Refuse,
        };
        while reader.accept(",") {
            spec.parse_option(reader)?;
        }
        Ok(spec)
    }

    fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        match reader.peek_text() {
            "pages" | "page" => {
                reader.next_token();
                reader.accept("of");
                self.page_capacity =
                    reader.count("a page capacity", 2, MAX_PAGE_CAPACITY)? as u32;
            }
            "backwards" => {
                reader.next_token();
                let Some(token) = reader.next_token() else {
                    return reader.expected_next("one of `refuse`, `wait`, `trust`");
                };
                match ClockRegressionPolicy::ALL.iter().find(|(_, word, _)| *word == token.raw) {
                    Some((policy, ..)) => self.on_clock_regression = *policy,
                    None => return reader.unknown("clock regression policy", token, &regression_policies()),
                }
            }
            word if word.ends_with("/s") => {
                self.rate = reader.amount("a rate such as `1000/s`", Unit::Rate)?;
                if self.rate == 0 || self.rate > MAX_RATE * 1_000_000 {
                    return reader.expected(&format!("a rate above 0/s and at most {MAX_RATE}/s"));
                }
                reader.accept("each");
            }
            _ => {
                let count = reader.count("a node or ID count", 1, MAX_IDS)?;
                let noun = reader.peek_text();
                reader.next_token();
                match noun {
                    "nodes" | "node" | "shards" | "shard" if count <= MAX_NODES => {
                        self.nodes = count as u32;
                    }
                    "nodes" | "node" | "shards" | "shard" => {
                        return reader.fail(format!("expected a node count from 1 to {MAX_NODES}, found `{count}`"));
                    }
                    "ids" | "id" => self.count = count as u32,
                    "" => return reader.expected_next("`nodes` or `ids`"),
                    _ => return reader.expected("`nodes` or `ids`"),
                }
            }
        }
        Ok(())
    }

    /// Gives the node with this one-based ID an even share of the requests.
    #[must_use]
    pub fn node_config(&self, worker_id: u32) -> GeneratorConfig {
        GeneratorConfig {
            kind: self.kind,
            worker_id,
            rate: self.rate,
            count: self.count / self.nodes + u32::from(worker_id <= self.count % self.nodes),
            page_capacity: self.page_capacity,
            on_clock_regression: self.on_clock_regression,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::String;
    use alloc::vec::Vec;

    fn parse(text: &str) -> Result<Spec, String> {
        let lines = shardlab_base::text::token::lines(text);
        let mut diagnostics = Vec::new();
        let spec = Spec::parse(&mut Reader::new(&lines[0], &mut diagnostics));
        spec.map_err(|_| diagnostics.remove(0).message)
    }

    #[test]
    fn only_known_schemes_parse() {
        let error = parse("snowflak, 3 nodes").expect_err("misspelled scheme should be rejected");
        assert!(error.contains("unknown ID scheme `snowflak`"), "{error}");
        for kind in IdScheme::ALL {
            assert_eq!(parse(kind.name()).map(|spec| spec.kind), Ok(kind));
        }
    }

    #[test]
    fn parses_options() {
        let text = "snowflake, 3 nodes, 500/s each, 9000 ids, pages of 64, backwards wait";
        let a = parse(text).expect("options should parse");
        assert_eq!((a.kind, a.nodes), (IdScheme::Snowflake, 3));
        assert_eq!((a.rate, a.count, a.page_capacity), (500_000_000, 9_000, 64));
        assert_eq!(a.on_clock_regression, ClockRegressionPolicy::Wait);
        assert_eq!(parse("uuidv7").map(|spec| spec.nodes), Ok(1));
    }

    #[test]
    fn count_is_split_across_nodes() {
        let spec = parse("ulid, 3 nodes, 1000 ids, 5/s each, backwards wait").expect("options should parse");
        let built: Vec<GeneratorConfig> =
            (1..=3).map(|worker_id| spec.node_config(worker_id)).collect();
        let counts: Vec<u32> = built.iter().map(|config| config.count).collect();
        assert_eq!(counts, [334, 333, 333]);
        assert!(built.iter().all(|config| config.rate == 5_000_000));
        assert!(
            built.iter().all(|config| config.on_clock_regression == ClockRegressionPolicy::Wait)
        );
    }
}
