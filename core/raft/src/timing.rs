//! The scenario options `election` and `heartbeat`, with defaults that suit the network.
//!
//! A timeout that is fine within a data center causes constant elections between continents, so the
//! options that a scenario omits are derived from the round-trip time. For example, a round trip of
//! 200 ms gives a heartbeat every 200 ms and an election timeout between 1 and 2 s.

use super::config::{Config, ElectionTimeout};
use alloc::format;
use shardlab_base::Duration;
use shardlab_base::text::QuantityRange;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{ParseResult, Reader, parse_range};

/// Heartbeat intervals per minimum election timeout, as in `Config::default`.
const HEARTBEATS_PER_TIMEOUT: u64 = 5;

/// Timing as a scenario states it. `config` derives the options that are `None`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TimingOptions {
    pub election_timeout: Option<ElectionTimeout>,
    pub heartbeat_interval: Option<Duration>,
}

impl TimingOptions {
    /// Parses `election 1s..2s` or `heartbeat 100ms`.
    ///
    /// # Errors
    ///
    /// Fails if the option is malformed or contradicts the other one.
    pub fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        if reader.accept("election") {
            self.election_timeout = Some(parse_election_timeout(reader)?);
        } else if reader.accept("heartbeat") {
            self.heartbeat_interval = Some(reader.duration("a heartbeat interval")?);
        } else {
            return reader.expected_next("`election` or `heartbeat`");
        }
        // The round-trip time does not affect validity.
        self.config(Duration::ZERO).validate().or_else(|error| {
            reader.fail(format!("invalid Raft configuration: {}", error.message()))
        })
    }

    /// The settings for replicas that are at most `round_trip` apart. By default, the heartbeat
    /// interval is one round trip, as etcd's tuning guide advises, and the election timeout is five
    /// to ten. Fast networks get `Config::default`.
    #[must_use]
    pub fn config(&self, round_trip: Duration) -> Config {
        let defaults = Config::default();
        let interval = defaults.heartbeat_interval.max(round_trip);
        let election_timeout = self.election_timeout.unwrap_or_else(|| {
            let interval = interval.max(self.heartbeat_interval.unwrap_or_default());
            let min = interval.0.saturating_mul(HEARTBEATS_PER_TIMEOUT);
            ElectionTimeout { min: Duration(min), max: Duration(min.saturating_mul(2)) }
        });
        // If the scenario sets a short timeout, the heartbeats must be frequent enough for it.
        let heartbeat_interval = self
            .heartbeat_interval
            .unwrap_or(interval.min(Duration(election_timeout.min.0 / HEARTBEATS_PER_TIMEOUT)));
        Config { election_timeout, heartbeat_interval, ..defaults }
    }
}

/// Parses a range such as `150ms..300ms`.
///
/// # Errors
///
/// Fails unless the next token is a range of durations.
pub fn parse_election_timeout(reader: &mut Reader<'_, '_>) -> ParseResult<ElectionTimeout> {
    const EXPECTED: &str = "an election timeout range, such as `150ms..300ms`";
    let Some(token) = reader.next_token() else {
        return reader.expected_next(EXPECTED);
    };
    match parse_range(token.raw) {
        Some(QuantityRange { low, high }) if low.unit == Unit::Time && high.unit == Unit::Time => {
            // A quantity is stored in millionths of its unit, which for a time is the second.
            let duration = |micros: i64| Duration(u64::try_from(micros).unwrap_or(0));
            Ok(ElectionTimeout { min: duration(low.millionths), max: duration(high.millionths) })
        }
        _ => reader.expected(EXPECTED),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unset_options_follow_the_network_and_each_other() {
        let ms = Duration::millis;
        let range = |min, max| ElectionTimeout { min: ms(min), max: ms(max) };
        let derive = |election_timeout, heartbeat_interval| {
            let config = TimingOptions { election_timeout, heartbeat_interval }.config(ms(200));
            (config.election_timeout, config.heartbeat_interval)
        };
        assert_eq!(TimingOptions::default().config(ms(2)), Config::default());
        assert_eq!(derive(None, None), (range(1_000, 2_000), ms(200)));
        assert_eq!(derive(None, Some(ms(400))), (range(2_000, 4_000), ms(400)));
        assert_eq!(derive(Some(range(50, 60)), None), (range(50, 60), ms(10)));
    }
}
