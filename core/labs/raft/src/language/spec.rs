//! Parses the options of a `raft` statement, such as `5 nodes, election 150ms..300ms`, and turns
//! them into the configuration of a replica.
//!
//! The text passed to a `reader` method describes the expected value for error messages, and the
//! numbers are its limits. The [crate documentation](crate) defines the terms.

use super::keywords::READ_MODES;
use crate::system::bugs::Bug;
use crate::system::kv::KvOptions;
use crate::system::read_mode::ReadMode;
use crate::system::replica::{MemberRole, ReplicaConfig};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{Duration, NodeId};
use shardlab_raft::bug::Bugs;
use shardlab_raft::config::RaftConfigError;
use shardlab_raft::timing::parse_election_timeout;
use shardlab_raft::{self as raft, ElectionTimeout, Membership};
use shardlab_runtime::lab::DriftRange;
use shardlab_storage::Item;

/// The limit on a cluster's voters, and separately on its learners.
pub const MAX_REPLICAS: u64 = 25;
const MAX_INFLIGHT_APPENDS: u64 = 10_000;
/// The largest snapshot chunk or append that a scenario can ask for.
const MAX_MESSAGE_BYTES: u64 = 10_000_000;
/// The range of log sizes that `snapshot every` accepts.
const MIN_LOG_LIMIT_BYTES: u64 = 100;
const MAX_LOG_LIMIT_BYTES: u64 = 1_000_000_000;
const DEFAULT_MAX_LOG_BYTES: u64 = 64 * 1024;
/// The rate of a clock without drift, in parts per million.
const NOMINAL_CLOCK_RATE_PPM: u64 = 1_000_000;

/// The options of a `raft` statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    pub election_timeout: ElectionTimeout,
    pub heartbeat_interval: Duration,
    pub pre_vote: bool,
    /// The leader steps down when it loses contact with a quorum.
    pub check_quorum: bool,
    /// Default for reads that specify no mode.
    pub read_mode: ReadMode,
    /// Duration of the leader's read lease, if the scenario states one; see `effective_lease`.
    pub lease: Option<Duration>,
    /// Log size that triggers compaction. `None` disables snapshots.
    pub max_log_bytes: Option<u64>,
    /// Time after which a smaller log is compacted too. `None` if the scenario sets the size.
    pub max_log_age: Option<Duration>,
    pub snapshot_chunk_bytes: u64,
    /// Size limit of one append, unless a single entry is larger.
    pub max_append_bytes: u64,
    /// Maximum number of in-flight appends per follower.
    pub max_inflight_appends: u32,
    pub learners: u32,
}

impl Default for Spec {
    fn default() -> Self {
        let config = raft::Config::default();
        Self {
            election_timeout: config.election_timeout,
            heartbeat_interval: config.heartbeat_interval,
            pre_vote: config.pre_vote,
            check_quorum: config.check_quorum,
            read_mode: ReadMode::Index,
            lease: None,
            max_log_bytes: Some(DEFAULT_MAX_LOG_BYTES),
            max_log_age: Some(raft::DEFAULT_MAX_LOG_AGE),
            snapshot_chunk_bytes: config.snapshot_chunk_bytes,
            max_append_bytes: config.max_append_bytes,
            max_inflight_appends: config.max_inflight_appends,
            learners: 0,
        }
    }
}

/// The initial membership and data of a replica.
#[derive(Clone, Debug)]
pub struct ReplicaBootstrap {
    /// The voters with which the cluster started, known even to a replica that joins later.
    pub initial_voters: Rc<[NodeId]>,
    /// The membership with which this replica starts; empty if it joins later.
    pub members: Membership,
    /// Keys stored before the run starts.
    pub preloaded: Rc<[Item]>,
    /// `None` for an initial member.
    pub joins_as: Option<MemberRole>,
}

impl Spec {
    /// Parses one option or the node count.
    pub fn parse_option(
        &mut self,
        reader: &mut Reader<'_, '_>,
        nodes: &mut u32,
    ) -> ParseResult<()> {
        match reader.peek_text() {
            "election" => {
                reader.next_token();
                self.election_timeout = parse_election_timeout(reader)?;
            }
            "heartbeat" => {
                reader.next_token();
                self.heartbeat_interval = reader.duration("a heartbeat interval")?;
            }
            "reads" => {
                reader.next_token();
                reader.accept("by");
                self.read_mode = parse_read_mode(reader)?;
                let has_duration = reader.peek().is_some_and(|token| token.raw != ",");
                if self.read_mode == ReadMode::Lease && has_duration {
                    self.lease = Some(reader.duration("a lease duration")?);
                }
            }
            "lease" => {
                reader.next_token();
                self.lease = Some(reader.duration("a lease duration")?);
            }
            "snapshot" | "snapshots" => {
                reader.next_token();
                reader.accept("every");
                let bytes = reader.bytes("a log size limit", MAX_LOG_LIMIT_BYTES)?;
                if bytes < MIN_LOG_LIMIT_BYTES {
                    return reader
                        .expected(&format!("a log size limit of at least {MIN_LOG_LIMIT_BYTES}B"));
                }
                self.max_log_bytes = Some(bytes);
                self.max_log_age = None;
            }
            // `piece` and `pieces` are legacy aliases.
            "chunk" | "piece" | "pieces" => {
                reader.next_token();
                reader.accept("of");
                self.snapshot_chunk_bytes = parse_message_bytes(reader, "a snapshot chunk size")?;
            }
            "batch" => {
                reader.next_token();
                self.max_append_bytes = parse_message_bytes(reader, "an append size limit")?;
            }
            "window" => {
                reader.next_token();
                self.max_inflight_appends =
                    reader.count("an in-flight append limit", 1, MAX_INFLIGHT_APPENDS)? as u32;
            }
            "no" => {
                reader.next_token();
                match reader.word("`pre-vote`, `check-quorum` or `snapshots`")? {
                    "pre-vote" | "prevote" => self.pre_vote = false,
                    "check-quorum" => self.check_quorum = false,
                    "snapshot" | "snapshots" => self.max_log_bytes = None,
                    other => {
                        return reader.fail(format!(
                            "expected one of `pre-vote`, `check-quorum`, `snapshots`, found \
                             `{other}`"
                        ));
                    }
                }
            }
            _ => self.parse_count(reader, nodes)?,
        }
        Ok(())
    }

    /// Parses `5 nodes` or `2 learners`.
    fn parse_count(&mut self, reader: &mut Reader<'_, '_>, nodes: &mut u32) -> ParseResult<()> {
        // The bounds are wide, so that the error below can name the real limits.
        let count = reader.count("an option or a node count", 0, 1_000_000)?;
        let keyword = reader.peek_text();
        reader.next_token();
        match (keyword, count) {
            ("nodes" | "node", 1..=MAX_REPLICAS) => *nodes = count as u32,
            ("learners" | "learner", 0..=MAX_REPLICAS) => self.learners = count as u32,
            ("nodes" | "node" | "learners" | "learner", _) => {
                return reader.fail(format!(
                    "a Raft cluster must have 1 to {MAX_REPLICAS} nodes and 0 to {MAX_REPLICAS} \
                     learners"
                ));
            }
            (other, _) => {
                return reader.fail(format!(
                    "unknown Raft option `{other}`; expected one of: nodes, learners, election \
                     150ms..300ms, heartbeat 30ms, reads index, lease 100ms, snapshot every 10kB, \
                     window 64, batch 4kB, no pre-vote, no check-quorum, timeout, deadline"
                ));
            }
        }
        Ok(())
    }

    /// Rejects inconsistent combinations after all options are parsed.
    pub fn validate(&self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        match self.raft_config().validate() {
            // A later `bug long-lease` line may allow this lease, so it is checked separately, with
            // `is_lease_too_long`.
            Ok(()) | Err(RaftConfigError::LeaseTooLong) => Ok(()),
            Err(error) => reader.fail(format!("invalid Raft configuration: {}", error.message())),
        }
    }

    /// The stated lease or, for `reads lease`, a default that leaves a third of the minimum
    /// election timeout as a margin for clock drift.
    fn effective_lease(&self) -> Option<Duration> {
        let min_timeout = self.election_timeout.min;
        let default = Duration(min_timeout.0.saturating_mul(2) / 3);
        self.lease.or((self.read_mode == ReadMode::Lease).then_some(default))
    }

    /// Whether the lease is not shorter than the minimum election timeout.
    #[must_use]
    pub fn is_lease_too_long(&self) -> bool {
        self.raft_config().validate() == Err(RaftConfigError::LeaseTooLong)
    }

    /// Warns if a lease on the slowest clock can outlast the minimum election timeout on the
    /// fastest, which allows stale reads.
    #[must_use]
    pub fn lease_drift_warning(&self, drift: DriftRange) -> Option<String> {
        let lease = self.effective_lease()?;
        let min_timeout = self.election_timeout.min;
        let longest_lease = real_duration(lease, drift.slowest_ppm);
        let earliest_election = real_duration(min_timeout, drift.fastest_ppm);
        (longest_lease >= earliest_election).then(|| {
            // A `Duration` counts microseconds, and the message shows whole milliseconds.
            let (longest_lease, earliest_election) =
                (longest_lease.0 / 1_000, earliest_election.0 / 1_000);
            format!(
                "reads may be stale: with this clock drift, a {lease} lease can last \
                 {longest_lease}ms, but a new leader can be elected after {earliest_election}ms"
            )
        })
    }

    /// The Raft configuration, without membership or planted bugs.
    #[must_use]
    pub fn raft_config(&self) -> raft::Config {
        raft::Config {
            election_timeout: self.election_timeout,
            heartbeat_interval: self.heartbeat_interval,
            pre_vote: self.pre_vote,
            check_quorum: self.check_quorum,
            lease: self.effective_lease(),
            max_inflight_appends: self.max_inflight_appends,
            snapshot_chunk_bytes: self.snapshot_chunk_bytes,
            max_append_bytes: self.max_append_bytes,
            ..raft::Config::default()
        }
    }

    #[must_use]
    pub fn replica_config(&self, bootstrap: ReplicaBootstrap, bugs: &[Bug]) -> ReplicaConfig {
        let ReplicaBootstrap { initial_voters, members, preloaded, joins_as } = bootstrap;
        let raft_bugs = bugs.iter().fold(Bugs::default(), |enabled, bug| match bug {
            Bug::Raft(bug) => enabled.with(*bug),
            Bug::NoDedup | Bug::SnapshotOmitsSessions | Bug::LocalRead | Bug::LongLease => enabled,
        });
        let initial_members = Rc::new(members);
        let raft_config = raft::Config { initial_members, bugs: raft_bugs, ..self.raft_config() };
        ReplicaConfig {
            raft: Rc::new(raft_config),
            initial_voters,
            joins_as,
            max_log_bytes: self.max_log_bytes.unwrap_or(u64::MAX),
            max_log_age: self.max_log_bytes.and(self.max_log_age),
            preloaded,
            options: KvOptions {
                deduplicate: !bugs.contains(&Bug::NoDedup),
                // Client sessions form the deduplication table.
                snapshot_sessions: !bugs.contains(&Bug::SnapshotOmitsSessions),
            },
            // Serve reads without confirming leadership with a quorum.
            skip_read_confirmation: bugs.contains(&Bug::LocalRead),
        }
    }
}

/// Parses the size of a snapshot chunk or an append, which must be positive.
fn parse_message_bytes(reader: &mut Reader<'_, '_>, expected: &str) -> ParseResult<u64> {
    match reader.bytes(expected, MAX_MESSAGE_BYTES)? {
        0 => reader.expected(&format!("{expected} of at least 1B")),
        bytes => Ok(bytes),
    }
}

/// The true time that passes while a clock with this drift measures `duration`.
fn real_duration(duration: Duration, drift_ppm: i32) -> Duration {
    let clock_rate_ppm = NOMINAL_CLOCK_RATE_PPM.saturating_add_signed(drift_ppm.into()).max(1);
    Duration(duration.0.saturating_mul(NOMINAL_CLOCK_RATE_PPM) / clock_rate_ppm)
}

/// Parses `index`, `lease`, `within 500ms` and so on.
pub fn parse_read_mode(reader: &mut Reader<'_, '_>) -> ParseResult<ReadMode> {
    let Some(token) = reader.next_token() else {
        return reader.expected_next("a read mode, such as `index`");
    };
    if token.raw == "within" {
        return Ok(ReadMode::Within(reader.duration("a staleness bound")?));
    }
    match ReadMode::from_keyword(token.raw) {
        Some(read_mode) => Ok(read_mode),
        None => reader.fail_unknown_keyword("read mode", token, READ_MODES),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;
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
        match result.and_then(|()| spec.validate(&mut reader)) {
            Ok(()) => Ok(ParsedOptions { spec, nodes }),
            Err(_) => Err(diagnostics.remove(0).message),
        }
    }

    #[test]
    fn invalid_options_are_rejected() {
        let error_of = |text| parse(text).map(|_| ()).unwrap_err();
        assert!(error_of("5 vnodes").contains("unknown Raft option `vnodes`"));
        assert!(error_of("no sloppy").contains("`snapshots`, found `sloppy`"));
        assert!(error_of("reads quorum").contains("unknown read mode `quorum`"));
        assert!(error_of("26 nodes").contains("1 to 25"));
        assert!(error_of("heartbeat 2s").contains("invalid Raft configuration"));
    }

    #[test]
    fn options_reach_replica_config() {
        let ParsedOptions { spec, nodes } =
            parse("5 nodes, 2 learners, no pre-vote, no snapshots, window 7")
                .expect("the options should parse");
        assert_eq!((nodes, spec.learners), (5, 2));
        let bootstrap = ReplicaBootstrap {
            initial_voters: Rc::from([NodeId(0)]),
            members: Membership::from_voters(vec![NodeId(0)]),
            preloaded: Rc::from([]),
            joins_as: Some(MemberRole::Voter),
        };
        let config = spec.replica_config(bootstrap.clone(), &[Bug::NoDedup]);
        assert_eq!(
            (config.raft.pre_vote, config.raft.max_inflight_appends, config.max_log_bytes),
            (false, 7, u64::MAX)
        );
        assert_eq!(
            (config.options.deduplicate, config.options.snapshot_sessions, config.joins_as),
            (false, true, Some(MemberRole::Voter))
        );
        assert!(spec.replica_config(bootstrap, &[]).options.deduplicate);
    }
}
