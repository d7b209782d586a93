//! Parses cluster options: `quorum 5 nodes, 3 replicas, read 2, write 2, sloppy`.
//!
//! The result is a [`Spec`], from which `build` makes the cluster. The [crate documentation](crate)
//! defines the terms.

use crate::system::bugs::Bug;
use crate::system::layout::Layout;
use crate::system::node::NodeConfig;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::Duration;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_runtime::lab::MAX_NODES;

const MAX_REPLICAS: u64 = 8;
const DEFAULT_SUSPECT_ROUNDS: u32 = 10;
const DEFAULT_HINT_TTL: Duration = Duration::seconds(8);
/// Hints must expire before tombstones, so their default lifetime is at most this percentage of the
/// grace period.
const DEFAULT_HINT_TTL_GRACE_PERCENT: u32 = 80;
/// The shortest interval or timeout that an option accepts.
const MIN_DURATION: Duration = Duration::millis(10);

/// Minimum `gc_grace`, as a multiple of `quorum_timeout`. An operation in flight can still write an
/// older value through read repair or a hint, which would resurrect it if the tombstone were gone.
const MIN_GRACE_TIMEOUTS: u64 = 8;

/// The options of a `quorum` statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    /// Replication factor N.
    pub replicas: u32,
    /// Read quorum R; a majority if `None`.
    pub read: Option<u32>,
    /// Write quorum W; a majority if `None`.
    pub write: Option<u32>,
    /// Last write wins, by the wall clocks of clients; otherwise siblings are kept.
    pub lww: bool,
    /// Hints on fallback nodes count toward W.
    pub sloppy: bool,
    /// Enables hinted handoff.
    pub hinted_handoff: bool,
    pub read_repair: bool,
    /// `None` disables anti-entropy.
    pub anti_entropy_interval: Option<Duration>,
    /// Minimum tombstone lifetime.
    pub gc_grace: Duration,
    /// Lifetime of hints, if the scenario states one; see `effective_hint_ttl`.
    pub hint_ttl: Option<Duration>,
    /// The most hints that one node stores.
    pub max_hints: u32,
    /// How long a coordinator waits for a replica before suspecting it is down (option `wait`).
    pub quorum_timeout: Duration,
    /// `None` disables gossip.
    pub gossip_interval: Option<Duration>,
    /// Gossip rounds without a new heartbeat after which a peer is marked down.
    pub suspect_rounds: Option<u32>,
}

impl Default for Spec {
    fn default() -> Self {
        Self {
            replicas: 3,
            read: None,
            write: None,
            lww: false,
            sloppy: false,
            hinted_handoff: true,
            read_repair: true,
            anti_entropy_interval: Some(Duration::seconds(1)),
            gc_grace: Duration::seconds(10),
            hint_ttl: None,
            max_hints: 10_000,
            quorum_timeout: Duration::millis(50),
            gossip_interval: None,
            suspect_rounds: None,
        }
    }
}

impl Spec {
    #[must_use]
    pub fn read_quorum(&self) -> u32 {
        self.read.unwrap_or(self.replicas / 2 + 1)
    }

    #[must_use]
    pub fn write_quorum(&self) -> u32 {
        self.write.unwrap_or(self.replicas / 2 + 1)
    }

    pub(crate) fn suspect_rounds(&self) -> u32 {
        self.suspect_rounds.unwrap_or(DEFAULT_SUSPECT_ROUNDS)
    }

    /// The time within which all nodes should notice a change: `suspect-rounds` for a node's last
    /// heartbeat to spread, and as many again for the silence. `None` without gossip.
    pub(crate) fn detection_time(&self) -> Option<Duration> {
        let rounds = 2 * u64::from(self.suspect_rounds());
        Some(Duration(self.gossip_interval?.0.saturating_mul(rounds)))
    }

    /// The longest time that a coordinator waits, which is two timeouts for a write.
    #[must_use]
    pub fn coordinator_deadline(&self) -> Duration {
        self.quorum_timeout.scaled(/* percent */ 200)
    }

    /// Infinite with sloppy quorums: a hint may have counted toward W, so dropping it could lose an
    /// acknowledged write.
    #[must_use]
    pub fn effective_hint_ttl(&self) -> Duration {
        let default = DEFAULT_HINT_TTL.min(self.gc_grace.scaled(DEFAULT_HINT_TTL_GRACE_PERCENT));
        if self.sloppy { Duration(u64::MAX) } else { self.hint_ttl.unwrap_or(default) }
    }

    /// Parses one option or the node count.
    pub fn parse_option(
        &mut self,
        reader: &mut Reader<'_, '_>,
        nodes: &mut u32,
    ) -> ParseResult<()> {
        if reader.peek_second().is_some_and(|token| token.raw == "=") {
            return self.parse_nrw(reader);
        }
        match reader.peek_text() {
            "read" => {
                reader.next_token();
                self.read = Some(parse_quorum_size(reader, "a read quorum")?);
            }
            "write" => {
                reader.next_token();
                self.write = Some(parse_quorum_size(reader, "a write quorum")?);
            }
            "lww" => {
                reader.next_token();
                self.lww = true;
            }
            "siblings" => {
                reader.next_token();
                self.lww = false;
            }
            "sloppy" => {
                reader.next_token();
                self.sloppy = true;
            }
            "anti-entropy" => {
                reader.next_token();
                reader.accept("every");
                self.anti_entropy_interval =
                    Some(parse_duration(reader, "an anti-entropy interval")?);
            }
            "gossip" => {
                reader.next_token();
                reader.accept("every");
                self.gossip_interval = Some(parse_duration(reader, "a gossip interval")?);
            }
            "suspect-rounds" => {
                reader.next_token();
                self.suspect_rounds = Some(reader.count("a number of rounds", 2, 1_000)? as u32);
            }
            "tombstones" => {
                reader.next_token();
                reader.accept("keep");
                self.gc_grace = parse_duration(reader, "a tombstone lifetime")?;
            }
            "hints" => {
                reader.next_token();
                reader.accept("keep");
                self.hint_ttl = Some(parse_duration(reader, "a hint lifetime")?);
            }
            "wait" => {
                reader.next_token();
                self.quorum_timeout = parse_duration(reader, "a coordinator timeout")?;
            }
            "no" => {
                reader.next_token();
                self.parse_disabled_feature(reader)?;
            }
            _ => self.parse_count(reader, nodes)?,
        }
        Ok(())
    }

    /// Parses the feature that follows `no`.
    fn parse_disabled_feature(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        match reader.word("`read-repair`, `anti-entropy` or `hints`")? {
            "read-repair" => self.read_repair = false,
            "read" if reader.accept("repair") => self.read_repair = false,
            "anti-entropy" => self.anti_entropy_interval = None,
            "hints" => self.hinted_handoff = false,
            other => {
                return reader.fail(format!(
                    "expected one of `read-repair`, `anti-entropy`, `hints`, found `{other}`"
                ));
            }
        }
        Ok(())
    }

    /// Parses `5 nodes` or `3 replicas`.
    fn parse_count(&mut self, reader: &mut Reader<'_, '_>, nodes: &mut u32) -> ParseResult<()> {
        // The bounds are wide, so that the error below can name the limit of the right unit.
        let count = reader.count("an option or a node count", 0, 1_000_000)?;
        let unit = reader.peek_text();
        reader.next_token();
        match (unit, count) {
            ("nodes" | "node", 1..=MAX_NODES) => *nodes = count as u32,
            ("replicas" | "replica" | "copies", 1..=MAX_REPLICAS) => self.replicas = count as u32,
            ("nodes" | "node" | "replicas" | "replica" | "copies", _) => {
                return reader.fail(format!(
                    "a quorum cluster must have 1 to {MAX_NODES} nodes and 1 to {MAX_REPLICAS} \
                     replicas"
                ));
            }
            (other, _) => {
                return reader.fail(format!(
                    "unknown quorum option `{other}`; expected one of: nodes, replicas, read 2, \
                     write 2, lww, siblings, sloppy, anti-entropy every 1s, tombstones keep 10s, \
                     hints keep 8s, wait 50ms, no read-repair, no anti-entropy, no hints, gossip \
                     100ms, suspect-rounds, timeout, deadline"
                ));
            }
        }
        Ok(())
    }

    /// Parses `N=3`, `R=2` or `W=2`.
    fn parse_nrw(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let letter = reader.word("`N`, `R` or `W`")?;
        // `N` sets no quorum, but the replication factor.
        let quorum_to_set = match letter {
            "N" | "n" => None,
            "R" | "r" => Some(&mut self.read),
            "W" | "w" => Some(&mut self.write),
            _ => {
                return reader.fail(format!(
                    "expected `N` (replicas), `R` (read quorum) or `W` (write quorum), found \
                     `{letter}`; for example `N=3, R=2, W=2`"
                ));
            }
        };
        reader.next_token(); // Skips the `=`.
        match quorum_to_set {
            None => {
                let count = reader.count("a replication factor", 1, MAX_REPLICAS)?;
                self.replicas = count as u32;
            }
            Some(quorum) => {
                *quorum = Some(parse_quorum_size(reader, "a quorum size")?);
            }
        }
        Ok(())
    }

    /// Rejects inconsistent combinations after all options are parsed.
    pub fn validate(&self, reader: &mut Reader<'_, '_>, nodes: u32) -> ParseResult<()> {
        if self.replicas > nodes {
            return reader.fail(format!(
                "the replication factor ({}) exceeds the node count ({nodes})",
                self.replicas
            ));
        }
        if self.read_quorum().max(self.write_quorum()) > self.replicas {
            return reader.fail(format!(
                "the read or write quorum exceeds the replication factor ({})",
                self.replicas
            ));
        }
        if self.suspect_rounds.is_some() && self.gossip_interval.is_none() {
            return reader
                .fail(String::from("`suspect-rounds` requires gossip, such as `gossip 100ms`"));
        }
        if self.hint_ttl.is_some_and(|ttl| ttl >= self.gc_grace) {
            return reader.fail(String::from(
                "hints must expire before tombstones; otherwise a hint could resurrect a deleted \
                 value",
            ));
        }
        if self.sloppy && self.hint_ttl.is_some() {
            return reader.fail(String::from(
                "`hints keep` does not apply to `sloppy`, whose hints count toward the write \
                 quorum and therefore never expire",
            ));
        }
        if self.gc_grace < Duration(self.quorum_timeout.0.saturating_mul(MIN_GRACE_TIMEOUTS)) {
            return reader.fail(format!(
                "tombstones must be kept for at least {MIN_GRACE_TIMEOUTS} coordinator timeouts \
                 (`wait`); an older write may still be in flight"
            ));
        }
        Ok(())
    }

    #[must_use]
    pub fn node_config(&self, layout: Rc<Layout>, bugs: &[Bug]) -> NodeConfig {
        NodeConfig { layout, spec: *self, bugs: bugs.into() }
    }
}

fn parse_quorum_size(reader: &mut Reader<'_, '_>, expected: &str) -> ParseResult<u32> {
    Ok(reader.count(expected, 1, MAX_REPLICAS)? as u32)
}

fn parse_duration(reader: &mut Reader<'_, '_>, expected: &str) -> ParseResult<Duration> {
    let duration = reader.duration(expected)?;
    if duration < MIN_DURATION {
        return reader.expected(&format!("{expected} of at least {MIN_DURATION}"));
    }
    Ok(duration)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    /// The settings and the node count that a list of options declares.
    struct ParsedOptions {
        spec: Spec,
        nodes: u32,
    }

    fn parse(text: &str) -> Result<ParsedOptions, String> {
        let lines = shardlab_base::text::token::tokenize(text);
        let mut diagnostics = Vec::new();
        let mut reader = Reader::new(&lines[0], &mut diagnostics);
        let (mut spec, mut nodes) = (Spec::default(), 3);
        let mut result = spec.parse_option(&mut reader, &mut nodes);
        while result.is_ok() && reader.accept(",") {
            result = spec.parse_option(&mut reader, &mut nodes);
        }
        match result.and_then(|()| spec.validate(&mut reader, nodes)) {
            Ok(()) => Ok(ParsedOptions { spec, nodes }),
            Err(_) => Err(diagnostics.remove(0).message),
        }
    }

    #[test]
    fn parses_options_and_defaults_to_majority_quorums() {
        let text = "5 nodes, 3 copies, read 1, write 3, lww, sloppy, no read repair, no hints, \
                    anti-entropy every 5s, tombstones keep 4s, wait 20ms";
        let ParsedOptions { spec, nodes } = parse(text).expect("the options should parse");
        assert_eq!((nodes, spec.replicas, spec.read_quorum(), spec.write_quorum()), (5, 3, 1, 3));
        assert!(spec.lww && spec.sloppy && !spec.read_repair && !spec.hinted_handoff);
        assert_eq!(
            (spec.anti_entropy_interval, spec.gc_grace),
            (Some(Duration::seconds(5)), Duration::seconds(4))
        );
        assert!(Spec { sloppy: false, ..spec }.effective_hint_ttl() < spec.gc_grace);
        assert_eq!(spec.quorum_timeout, Duration::millis(20));
        let config =
            spec.node_config(Rc::new(Layout::new(&[], /* replicas */ 3)), &[Bug::DropHints]);
        assert_eq!((config.spec, &config.bugs[..]), (spec, &[Bug::DropHints][..]));
        assert_eq!(
            parse("5 nodes, no read-repair").map(|options| options.spec.read_repair),
            Ok(false)
        );
        let ParsedOptions { spec: defaults, .. } =
            parse("4 copies, 5 nodes").expect("the options should parse");
        assert_eq!((defaults.read_quorum(), defaults.write_quorum()), (3, 3));
    }

    #[test]
    fn parses_nrw_notation() {
        let ParsedOptions { spec, nodes } =
            parse("5 nodes, N=3, R=1, W = 3, sloppy").expect("the options should parse");
        assert_eq!((nodes, spec.replicas, spec.read_quorum(), spec.write_quorum()), (5, 3, 1, 3));
        let error = |text: &str| parse(text).map(|_| ()).unwrap_err();
        assert!(error("Q=3").contains("N=3, R=2, W=2"));
        assert!(error("N=9").contains("1 to 8"));
        assert!(error("N=3, R=4").contains("exceeds the replication factor"));
    }

    #[test]
    fn rejects_invalid_options() {
        let error = |text: &str| parse(text).map(|_| ()).unwrap_err();
        assert!(error("2 nodes").contains("exceeds the node count"));
        assert!(error("read 4").contains("exceeds the replication factor"));
        assert!(error("hints keep 10s").contains("before tombstones"));
        assert!(error("sloppy, hints keep 1s").contains("never expire"));
        assert!(error("tombstones keep 300ms").contains("8 coordinator timeouts"));
        assert!(error("no election").contains("expected one of `read-repair`"));
        assert!(error("5 vnodes").contains("unknown quorum option `vnodes`"));
        assert!(error("anti-entropy every 1ms").contains("of at least 10ms"));
        assert!(error("9 replicas").contains("1 to 8"));
    }
}
