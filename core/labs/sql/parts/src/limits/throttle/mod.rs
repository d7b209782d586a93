//! Per-shard throttling with burst and adaptive capacity, after DynamoDB (Elhemali et al., 2022).
//!
//! Each shard has a hard limit on its reads and writes. A scenario can also provision a total rate,
//! which is divided equally among the shards. For example, `provisioned 400/s` gives each of four
//! shards 100/s, so a hot shard is throttled while the others idle. `burst` lets a shard save up
//! its unused capacity, and `adaptive` lets it use that of the others.
//!
//! This module defines the command. Gateways enforce it with `buckets`, and `observer` checks them.

mod buckets;
mod observer;

pub use buckets::{Buckets, OverLimit};

use super::{Limits, MILLION, next_option};
use crate::bugs::PartBug;
use crate::kind::{BackgroundWork, option_help};
use crate::{
    ClusterOptions, Deployment, Observer, Part, PartContext, PartId, PartKind, PartSpec,
    unhandled_option,
};
use alloc::{boxed::Box, format, rc::Rc, string::String};
use shardlab_base::text::{InvariantDoc, MetricDoc, ParseResult, Reader, Unit};
use shardlab_base::{Duration, Time, command_doc};
use shardlab_runtime::lab::BugDoc;

const INVARIANT: &str = "within-capacity";
/// Limits are per second, so every bucket holds at least this much capacity.
const MIN_BURST: Duration = Duration::seconds(1);
const MAX_BURST: Duration = Duration::seconds(3_600);

pub(crate) const KIND: PartKind = PartKind {
    command: command_doc!(
        "throttle",
        "rejects requests beyond each SQL shard's capacity",
        "throttle quota"
    ),
    title: "Throttle",
    example: "throttle quota",
    requires: "",
    background_work: BackgroundWork::None,
    options: &[
        option_help!("reads", "hard limit on the reads of one shard", "reads 3000/s"),
        option_help!("writes", "hard limit on the writes of one shard", "writes 1000/s"),
        option_help!(
            "provisioned",
            "total reads, and total writes, split among shards",
            "provisioned 400/s"
        ),
        option_help!("burst", "how much unused provisioned capacity is saved up", "burst 300s"),
        option_help!(
            "adaptive",
            "a shard may use the provisioned capacity that others leave unused"
        ),
    ],
    metrics: &[MetricDoc::count(
        "throttled",
        "statements that a throttle rejected, including retries",
        "{subject} throttled {count} request[s]",
    )],
    invariants: &[InvariantDoc {
        keyword: INVARIANT,
        help: "shards serve no more than their hard limits, nor than the provisioned total and its \
               burst",
        held: "the shards stayed within their capacity",
        violated: "the shards exceeded their capacity",
    }],
    events: &[],
    bugs: &[BugDoc {
        bug: PartBug::UnboundedBurst,
        keyword: "unbounded-burst",
        help: "a throttle saves up unused capacity without limit",
    }],
    parse,
};

/// The settings of a `throttle` command. Rates are per second.
#[derive(Clone, Copy, Debug, Hash)]
struct ThrottleSpec {
    /// The hard limit on the reads of one shard.
    reads: u64,
    /// The hard limit on the writes of one shard.
    writes: u64,
    /// The total for all shards, which applies to reads and to writes separately.
    provisioned: Option<u64>,
    /// For how long unused provisioned capacity is saved up.
    burst: Duration,
    /// Whether the shards draw on the provisioned capacity together, instead of in equal shares.
    is_adaptive: bool,
}

impl ThrottleSpec {
    const DEFAULT: Self = Self {
        reads: 3_000,
        writes: 1_000,
        provisioned: None,
        burst: MIN_BURST,
        is_adaptive: false,
    };

    fn hard_limit(&self, is_write: bool) -> u64 {
        if is_write { self.writes } else { self.reads }
    }
}

/// A deployed throttle. Each gateway enforces an equal share of it.
#[derive(Clone, Copy, Debug, Hash)]
pub struct Throttle {
    pub part: PartId,
    spec: ThrottleSpec,
    deployed_at: Time,
    gateways: u64,
    /// The planted bug `PartBug::UnboundedBurst`.
    has_unbounded_burst: bool,
}

impl crate::Payload for Throttle {
    fn kind(&self) -> &'static str {
        "throttle"
    }

    fn describe(&self) -> String {
        format!(
            "limits each shard to {} reads and {} writes per second",
            self.spec.reads, self.spec.writes
        )
    }
}

fn parse(_: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut spec = ThrottleSpec::DEFAULT;
    while let Some(option) = next_option(reader, KIND.options)? {
        match option {
            "reads" => spec.reads = parse_rate(reader)?,
            "writes" => spec.writes = parse_rate(reader)?,
            "provisioned" => spec.provisioned = Some(parse_rate(reader)?),
            "burst" => spec.burst = reader.duration("a burst duration")?,
            "adaptive" => spec.is_adaptive = true,
            other => return unhandled_option(other, reader),
        }
    }
    if !(MIN_BURST..=MAX_BURST).contains(&spec.burst) {
        return reader.fail("expected a burst from 1s to 60min".into());
    }
    Ok(Rc::new(spec))
}

/// Reads a whole number of requests or rows per second.
pub fn parse_rate(reader: &mut Reader<'_, '_>) -> ParseResult<u64> {
    let rate = reader.quantity_millionths("a rate such as `1000/s`", Unit::Rate)?;
    if rate.is_multiple_of(MILLION) && (1..=MILLION).contains(&(rate / MILLION)) {
        Ok(rate / MILLION)
    } else {
        reader.expected("a whole rate from 1/s to 1000000/s")
    }
}

impl PartSpec for ThrottleSpec {
    fn misconfiguration(&self, _: &ClusterOptions) -> Option<String> {
        None
    }

    fn conflict(&self, other: &Deployment) -> Option<&'static str> {
        (other.kind().command == KIND.command).then_some("a cluster has only one throttle")
    }

    fn start(self: Rc<Self>, _: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        None
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::<observer::ThrottleObserver>::default()
    }

    fn add_limits(&self, limits: &mut Limits, cx: &mut PartContext<'_>) {
        if self.provisioned.is_none() && (self.is_adaptive || self.burst > MIN_BURST) {
            cx.report_error("`burst` and `adaptive` have no effect without `provisioned`");
        }
        let throttle = Throttle {
            part: cx.part,
            spec: *self,
            deployed_at: cx.now(),
            gateways: cx.config.gateways.len() as u64,
            has_unbounded_burst: cx.config.has_bug(PartBug::UnboundedBurst),
        };
        limits.throttle = Some(throttle);
        // The observer learns the limits from this event.
        cx.trace(throttle);
    }
}
