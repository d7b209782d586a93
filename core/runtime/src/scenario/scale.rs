//! The `scale` declaration, which says that a run is a small model of a larger system.
//!
//! It does not change the run. It lists the metrics that grow in proportion to the system, so that
//! their values can also be shown multiplied by the factor.

use super::Scenario;
use super::expectation::parse_metric;
use super::keywords::{find_metric, is_duration};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::DisplayUnit;
use shardlab_base::text::{ParseResult, Reader};

const MAX_FACTOR: u64 = 1_000_000_000;

/// A parsed declaration such as `scale 1000x "a million users", rows-written`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scale {
    pub factor: u64,
    /// Describes the larger system.
    pub subject: String,
    /// The metrics that grow in proportion to the factor.
    pub metrics: Vec<String>,
}

pub(super) fn parse_scale(reader: &mut Reader<'_, '_>, scenario: &mut Scenario) -> ParseResult<()> {
    reader.next_token();
    let factor = reader.peek_text().strip_suffix('x').and_then(|digits| digits.parse::<u64>().ok());
    let Some(factor @ 2..=MAX_FACTOR) = factor else {
        return reader.expected_next(&format!("a factor from `2x` to `{MAX_FACTOR}x`"));
    };
    reader.next_token();
    let subject = reader.text("a quoted description of the larger system")?.into();
    let mut metrics = Vec::new();
    while let Some(token) = reader.next_token() {
        if token.raw != "," {
            let keyword = parse_metric(scenario.labs, reader, token)?.keyword;
            if is_duration(scenario.labs, &keyword) {
                return reader.fail(format!("`{keyword}` is a duration, which does not scale"));
            }
            let unit = find_metric(scenario.labs, &keyword).map(|metric| metric.unit);
            if unit == Some(DisplayUnit::Percent) {
                return reader.fail(format!("`{keyword}` is a percentage, which does not scale"));
            }
            metrics.push(keyword);
        }
    }
    scenario.scale = Some(Scale { factor, subject, metrics });
    Ok(())
}
