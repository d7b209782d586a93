//! Options of the `ids` statement, such as `snowflake, 3 nodes, 1000/s each, 10000 ids`.

use crate::system::generator::GeneratorConfig;
use alloc::format;
use shardlab_base::text::KeywordDoc;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_ids::{ClockRegressionPolicy, IdScheme};
use shardlab_runtime::lab::MAX_NODES;

/// Limit per scenario on explicit counts, whose IDs are all kept. With `unlimited ids`, the old
/// ones are forgotten instead.
pub const MAX_IDS: u64 = 100_000;
const MAX_RATE_PER_SECOND: u64 = 10_000_000;
/// Without a count, only the rate bounds the work and the memory that each event takes.
const MAX_UNLIMITED_RATE_PER_SECOND: u64 = 100_000;
const MAX_PAGE_CAPACITY: u64 = 10_000;
pub(crate) const DEFAULT_PAGE_CAPACITY: u32 = 100;
const DEFAULT_RATE_PER_SECOND: u64 = 1_000;
const DEFAULT_REQUEST_COUNT: u32 = 10_000;

/// A parsed `ids` statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spec {
    pub scheme: IdScheme,
    pub nodes: u32,
    /// IDs requested from each node per second, times 1,000,000.
    pub rate_millionths: u64,
    /// Total number of IDs requested across all nodes; `None` for `unlimited ids`.
    pub request_count: Option<u32>,
    /// Entries per page of the simulated index into which the generated IDs are inserted.
    pub page_capacity: u32,
    pub on_clock_regression: ClockRegressionPolicy,
    /// Whether all nodes run with the first one's worker ID, as after copying a machine's image.
    pub is_cloned: bool,
}

/// ID scheme keywords, for diagnostics and completion.
#[must_use]
pub fn schemes() -> [KeywordDoc; IdScheme::ALL.len()] {
    IdScheme::ALL.map(|scheme| KeywordDoc::new(scheme.name(), scheme.description()))
}

/// The keywords that may follow `backwards`, for diagnostics and completion.
#[must_use]
pub fn regression_policies() -> [KeywordDoc; ClockRegressionPolicy::ALL.len()] {
    ClockRegressionPolicy::ALL.map(|policy| KeywordDoc::new(policy.name(), policy.description()))
}

impl Spec {
    /// Parses a scheme and the comma-separated options that follow it.
    pub fn parse(reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        let Some(token) = reader.next_token() else {
            let schemes = IdScheme::ALL.map(IdScheme::name).join(", ");
            return reader.expected_next(&format!("an ID scheme ({schemes})"));
        };
        let Some(scheme) = IdScheme::from_name(token.raw) else {
            return reader.fail_unknown_keyword("ID scheme", token, &schemes());
        };
        let mut spec = Self {
            scheme,
            nodes: 1,
            rate_millionths: DEFAULT_RATE_PER_SECOND * 1_000_000,
            request_count: Some(DEFAULT_REQUEST_COUNT),
            page_capacity: DEFAULT_PAGE_CAPACITY,
            on_clock_regression: ClockRegressionPolicy::Refuse,
            is_cloned: false,
        };
        while reader.accept(",") {
            spec.parse_option(reader)?;
        }
        if spec.request_count.is_none()
            && spec.rate_millionths > MAX_UNLIMITED_RATE_PER_SECOND * 1_000_000
        {
            return reader.fail(format!(
                "`unlimited ids` allows at most {MAX_UNLIMITED_RATE_PER_SECOND}/s each"
            ));
        }
        Ok(spec)
    }

    fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        match reader.peek_text() {
            "pages" | "page" => {
                reader.next_token();
                reader.accept("of");
                self.page_capacity =
                    reader.count("a page capacity", /* min */ 2, MAX_PAGE_CAPACITY)? as u32;
            }
            "unlimited" => {
                reader.next_token();
                reader.one_of(&["ids"])?;
                self.request_count = None;
            }
            "cloned" => {
                reader.next_token();
                self.is_cloned = true;
            }
            "backwards" => {
                reader.next_token();
                self.on_clock_regression = parse_regression_policy(reader)?;
            }
            token if token.ends_with("/s") => self.rate_millionths = parse_rate(reader)?,
            _ => self.parse_count(reader)?,
        }
        Ok(())
    }

    /// Parses `3 nodes` or `10000 ids`.
    fn parse_count(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let count = reader.count("a node or ID count", /* min */ 1, MAX_IDS)?;
        let noun = reader.peek_text();
        reader.next_token();
        match noun {
            "nodes" | "node" | "shards" | "shard" => {
                if count > MAX_NODES {
                    return reader.fail(format!(
                        "expected a node count from 1 to {MAX_NODES}, found `{count}`"
                    ));
                }
                self.nodes = count as u32;
            }
            "ids" | "id" => self.request_count = Some(count as u32),
            "" => return reader.expected_next("`nodes` or `ids`"),
            _ => return reader.expected("`nodes` or `ids`"),
        }
        Ok(())
    }

    /// Configures node number `worker_id`, counted from 1, with an even share of the requests.
    #[must_use]
    pub fn node_config(&self, worker_id: u32) -> GeneratorConfig {
        // The first nodes each take one of the requests that do not divide evenly.
        let share = |total: u32| total / self.nodes + u32::from(worker_id <= total % self.nodes);
        GeneratorConfig {
            scheme: self.scheme,
            worker_id,
            embedded_worker_id: if self.is_cloned { 1 } else { worker_id },
            rate_millionths: self.rate_millionths,
            request_count: self.request_count.map(share),
            page_capacity: self.page_capacity,
            on_clock_regression: self.on_clock_regression,
        }
    }
}

/// Parses the word after `backwards`, which says what to do when the clock moves backwards.
fn parse_regression_policy(reader: &mut Reader<'_, '_>) -> ParseResult<ClockRegressionPolicy> {
    let Some(token) = reader.next_token() else {
        return reader.expected_next("one of `refuse`, `wait`, `trust`");
    };
    match ClockRegressionPolicy::ALL.into_iter().find(|policy| policy.name() == token.raw) {
        Some(policy) => Ok(policy),
        None => {
            reader.fail_unknown_keyword("clock regression policy", token, &regression_policies())
        }
    }
}

/// Parses `1000/s each`, and returns the rate in millionths.
fn parse_rate(reader: &mut Reader<'_, '_>) -> ParseResult<u64> {
    let rate_millionths = reader.quantity_millionths("a rate such as `1000/s`", Unit::Rate)?;
    if rate_millionths == 0 || rate_millionths > MAX_RATE_PER_SECOND * 1_000_000 {
        return reader.expected(&format!("a rate above 0/s and at most {MAX_RATE_PER_SECOND}/s"));
    }
    reader.accept("each");
    Ok(rate_millionths)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::String;
    use alloc::vec::Vec;

    fn parse(text: &str) -> Result<Spec, String> {
        let lines = shardlab_base::text::token::tokenize(text);
        let mut diagnostics = Vec::new();
        let spec = Spec::parse(&mut Reader::new(&lines[0], &mut diagnostics));
        spec.map_err(|_| diagnostics.remove(0).message)
    }

    #[test]
    fn only_known_schemes_parse() {
        let error = parse("snowflak, 3 nodes").expect_err("misspelled scheme should be rejected");
        assert!(error.contains("unknown ID scheme `snowflak`"), "{error}");
        for scheme in IdScheme::ALL {
            assert_eq!(parse(scheme.name()).map(|spec| spec.scheme), Ok(scheme));
        }
    }

    #[test]
    fn parses_options() {
        let text = "snowflake, 3 nodes, 500/s each, 9000 ids, pages of 64, backwards wait";
        let spec = parse(text).expect("options should parse");
        assert_eq!((spec.scheme, spec.nodes), (IdScheme::Snowflake, 3));
        assert_eq!(
            (spec.rate_millionths, spec.request_count, spec.page_capacity),
            (500_000_000, Some(9_000), 64)
        );
        assert_eq!(spec.on_clock_regression, ClockRegressionPolicy::Wait);
        assert_eq!(parse("uuidv7").map(|spec| spec.nodes), Ok(1));
    }

    #[test]
    fn cloned_nodes_embed_the_same_worker_id() {
        let embedded = |text| parse(text).map(|spec| spec.node_config(2).embedded_worker_id);
        assert_eq!(embedded("snowflake, 2 nodes"), Ok(2));
        assert_eq!(embedded("snowflake, 2 nodes, cloned"), Ok(1));
    }

    #[test]
    fn count_is_split_across_nodes() {
        let spec = parse("ulid, 3 nodes, 1000 ids, 5/s each, backwards wait")
            .expect("options should parse");
        let configs: Vec<GeneratorConfig> =
            (1..=3).map(|worker_id| spec.node_config(worker_id)).collect();
        let counts: Vec<u32> = configs.iter().filter_map(|config| config.request_count).collect();
        assert_eq!(counts, [334, 333, 333]);
        assert!(configs.iter().all(|config| config.rate_millionths == 5_000_000));
        assert!(
            configs.iter().all(|config| config.on_clock_regression == ClockRegressionPolicy::Wait)
        );
    }
}
