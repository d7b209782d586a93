//! Parses the commands that configure a node's clocks, disk and processor.
//!
//! Each function starts at the command's keyword. `subject` is the cluster that the line addresses.

use super::options::{
    parse_bandwidth, parse_delay, parse_fraction_ppm, parse_slowdown_percent, parse_unique_option,
    peek_option,
};
use super::qualify;
use crate::scenario::ast::{Command, DiskChange};
use crate::scenario::keywords::{DISK_OPTIONS, NODE_OPTIONS};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::Duration;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_sim::NodeCostChange;
use shardlab_sim::clock::MAX_DRIFT_PPM;
use shardlab_sim::disk::MAX_SYNC_DEPTH;

/// Parses `skew n1 40ms` or `drift n1 5%`, or their long forms such as `clock n1 drift 5%`.
pub(super) fn parse_clock(
    reader: &mut Reader<'_, '_>,
    keyword: &str,
    subject: Option<&str>,
) -> ParseResult<Command> {
    reader.next_token();
    if let ("clock", kind @ ("drift" | "skew")) = (keyword, reader.peek_text()) {
        reader.next_token();
        return reader
            .fail(format!("expected node names, found `{kind}`; write `clock n1 {kind} …`"));
    }
    let names = qualify(subject, reader.names("node names")?);
    let kind = if keyword == "clock" { reader.one_of(&["drift", "skew"])? } else { keyword };
    if kind == "drift" && reader.accept("none") {
        return Ok(Command::Drift { nodes: names, drift_ppm: 0 });
    }
    // Millionths of a second are microseconds, and millionths of a fraction are ppm.
    let quantity = reader.quantity("a clock offset or drift rate, such as `-50ms` or `200ppm`")?;
    match (kind, quantity.unit) {
        ("skew", Unit::Time) => {
            Ok(Command::Skew { nodes: names, offset_micros: quantity.millionths })
        }
        ("drift", Unit::Fraction)
            if quantity.millionths.unsigned_abs() <= u64::from(MAX_DRIFT_PPM.unsigned_abs()) =>
        {
            Ok(Command::Drift { nodes: names, drift_ppm: quantity.millionths as i32 })
        }
        ("skew", _) => reader.expected("a clock offset, such as `50ms`"),
        ("drift", _) => reader.expected("a drift rate of at most 50%, such as `200ppm`"),
        _ => reader.fail_not_one_of(kind, &["drift", "skew"]),
    }
}

/// Parses a `disk` statement, such as `disk n1 sync 2ms, size 10MB`; `DISK_OPTIONS` explains the
/// options. Without node names, the change applies to every disk. In the change, `Some(None)`
/// clears a setting and `None` leaves it as it is.
pub(super) fn parse_disk(
    reader: &mut Reader<'_, '_>,
    subject: Option<&str>,
) -> ParseResult<Command> {
    reader.next_token();
    let (mut change, mut seen) = (DiskChange::default(), Vec::new());
    let options: Vec<&str> = DISK_OPTIONS.iter().map(|doc| doc.keyword).collect();
    let has_node_names = !options.contains(&peek_option(reader));
    let names = if has_node_names {
        reader.names_until("node names", &["group-commit"])?
    } else {
        Vec::new()
    };
    reader.accept(",");
    loop {
        match parse_unique_option(reader, &options, &mut seen)? {
            "write" => change.write_latency = Some(parse_delay(reader, "a write latency")?),
            "sync" => change.sync_latency = Some(parse_delay(reader, "an fsync latency")?),
            "bandwidth" => change.bandwidth = Some(parse_bandwidth(reader, "a bandwidth")?),
            "depth" => {
                let depth = reader.count("a queue depth", 1, MAX_SYNC_DEPTH.into())?;
                change.sync_depth = Some(depth as u32);
            }
            "group-commit" => change.group_commit = Some(true),
            "single" => change.group_commit = Some(false),
            "lie" if reader.accept("none") => change.durability_lag = Some(None),
            "lie" => {
                change.durability_lag = Some(Some(reader.duration("a durability delay")?));
            }
            "honest" => change.durability_lag = Some(None),
            "size" if reader.accept("none") => change.capacity = Some(None),
            "size" => {
                change.capacity =
                    Some(Some(reader.bytes("a disk capacity", /* max */ u64::MAX >> 1)?));
            }
            "full" => change.capacity = Some(Some(0)),
            "fails" => {
                change.failure_ppm = Some(parse_fraction_ppm(reader, "a percentage of writes")?);
            }
            other => return reader.fail_not_one_of(other, &options),
        }
        if !reader.accept(",") {
            return Ok(Command::Disk(qualify(subject, names), change));
        }
    }
}

/// Parses a node's CPU time per message and per log entry, its network card's bandwidth and its
/// slowdown: `node n1 message 50us, entry 5us`, `node nic 10MB/s`, `node n1 slow 10x`.
pub(super) fn parse_node_costs(
    reader: &mut Reader<'_, '_>,
    subject: Option<&str>,
) -> ParseResult<Command> {
    reader.next_token();
    let (mut change, mut seen) = (NodeCostChange::default(), Vec::new());
    let options: Vec<&str> = NODE_OPTIONS.iter().map(|doc| doc.keyword).collect();
    let has_node_names = !options.contains(&peek_option(reader));
    let names =
        if has_node_names { reader.names_until("node names", &["nic"])? } else { Vec::new() };
    reader.accept(",");
    loop {
        match parse_unique_option(reader, &options, &mut seen)? {
            "message" => {
                change.per_message = Some(parse_cost(reader, "a processing time per message")?);
            }
            "entry" => change.per_entry = Some(parse_cost(reader, "a processing time per entry")?),
            "nic" => change.nic_rate = Some(parse_bandwidth(reader, "a NIC bandwidth")?),
            "slow" => change.slowdown_percent = Some(parse_slowdown_percent(reader)?),
            other => return reader.fail_not_one_of(other, &options),
        }
        if !reader.accept(",") {
            return Ok(Command::SetNodeCosts(qualify(subject, names), change));
        }
    }
}

fn parse_cost(reader: &mut Reader<'_, '_>, expected: &str) -> ParseResult<Duration> {
    if reader.accept("none") { Ok(Duration::ZERO) } else { reader.duration(expected) }
}
