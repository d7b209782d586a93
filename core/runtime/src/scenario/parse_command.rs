//! Parses scenario commands: faults, topology changes, traffic and playback captions.
//!
//! `parse` has already read the line's timing clause and subject, such as `at 1s a:` in `at 1s a:
//! crash n1`. The command is then tried as a client operation, as one of the labs' own commands,
//! and finally as one of those that the runtime defines. If the subject is a cluster, the function
//! `qualify` prefixes node names with it, which gives `a.n1`.
//!
//! The terms are defined in [`super`].

use super::aliases;
use super::ast::{Command, DiskChange, MessageTarget, TargetedCommand, TrafficSpec};
use super::header::MAX_VALUE_BYTES;
use super::keywords::{DISK_OPTIONS, NODE_OPTIONS, OPERATIONS};
use super::operation::parse_operation;
use super::parse::{DeclaredCluster, parse_unitless, unknown_keyword};
use crate::client::workload::{KeyDistribution, WritePattern};
use crate::lab::{LabCommand, ParsedCommand, Registration, Registry};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::quantity::{Unit, parse_quantity};
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::token::TokenKind;
use shardlab_base::{DelayDistribution, Duration};
use shardlab_sim::clock::MAX_DRIFT_PPM;
use shardlab_sim::disk::MAX_SYNC_DEPTH;
use shardlab_sim::{LinkChange, MessageFault, NodeCostChange};

const MAX_CLIENTS: u64 = 1_000;
const MAX_OPS_PER_SECOND: u64 = 1_000_000;
const MAX_CAPTION_BYTES: usize = 1_000;
const MAX_CLIENT_NAME_BYTES: usize = 24;
/// The options of `network` and `link`.
const LINK_OPTIONS: [&str; 6] = ["latency", "bandwidth", "loss", "duplicate", "reorder", "slow"];
/// A weight of 1, in hundredths.
pub(super) const DEFAULT_WEIGHT: u32 = 100;
/// Quantities are parsed in millionths; weights and slowdowns are stored in hundredths.
const MILLIONTHS_PER_HUNDREDTH: u64 = 10_000;
/// A weight of 1000, in hundredths.
const MAX_WEIGHT: u64 = 100_000;
/// A slowdown of 10,000 times.
const MAX_SLOWDOWN_PERCENT: i64 = 1_000_000;
/// All operations, in parts per million.
const ALL_PPM: u32 = 1_000_000;
/// Zipf exponents are stored in thousandths.
const DEFAULT_ZIPF_EXPONENT: u64 = 1_000;
const MAX_ZIPF_EXPONENT: u64 = 5_000;
const EXPECTED_NODES: &str = "node names, such as `n1 n2`";
/// YCSB's default Zipf exponent of 0.99, in thousandths.
const YCSB_ZIPF_EXPONENT: u32 = 990;

/// Statements that describe the scenario as a whole, and so take no timing clause or subject.
const DECLARATION_KEYWORDS: [&str; 13] = [
    "title", "summary", "tags", "seed", "end", "vary", "load", "bug", "expect", "group", "rack",
    "region", "scale",
];

/// Parses the command at the reader's position. `declared` lists the scenario's clusters, which
/// decide who gets a command that several labs define.
pub(super) fn parse(
    labs: Registry,
    declared: &[DeclaredCluster<'_>],
    reader: &mut Reader<'_, '_>,
    subject: Option<&str>,
    has_timing_clause: bool,
) -> ParseResult<Command> {
    if let Some(subject) = subject
        && OPERATIONS.iter().any(|(word, _)| *word == reader.peek_text())
    {
        return parse_operation(labs, reader, String::from(subject));
    }
    let is_addressed = |lab: &Registration| {
        declared.iter().any(|cluster| {
            cluster.lab == lab && subject.is_none_or(|subject| subject == cluster.name)
        })
    };
    let Some(parsed) = labs.parse_command(is_addressed, reader)? else {
        return parse_builtin(labs, reader, subject, has_timing_clause);
    };
    let ParsedCommand { keyword, target_nodes, command } = parsed;
    // `session()` is `Some` for commands that run in a database session, such as `commit`.
    if command.session().is_some() {
        return session_step(reader, subject, keyword, command);
    }
    let (cluster, target_nodes) = (subject.map(String::from), qualify(subject, target_nodes));
    Ok(Command::Lab(TargetedCommand { cluster, target_nodes, keyword, command }))
}

/// Prefixes node names with the cluster that the command addresses, if it addresses one.
fn qualify(subject: Option<&str>, names: Vec<String>) -> Vec<String> {
    match subject {
        Some(cluster) => names.into_iter().map(|name| format!("{cluster}.{name}")).collect(),
        None => names,
    }
}

/// Parses a command that belongs to no lab.
fn parse_builtin(
    labs: Registry,
    reader: &mut Reader<'_, '_>,
    subject: Option<&str>,
    has_timing_clause: bool,
) -> ParseResult<Command> {
    let keyword = aliases::resolve(aliases::STATEMENTS, reader.peek_text());
    match keyword {
        "crash" | "restart" | "pause" | "resume" | "wipe" | "corrupt" | "tear" | "leave" => {
            reader.next_token();
            let names = qualify(subject, reader.names(EXPECTED_NODES)?);
            Ok(match keyword {
                "crash" => Command::Crash(names),
                "restart" => Command::Restart(names),
                "pause" => Command::Pause(names),
                "resume" => Command::Resume(names),
                // Crashes the nodes and erases their disks.
                "wipe" => Command::Wipe(names),
                "corrupt" => Command::Corrupt(names),
                // Makes the next crash tear in-flight writes.
                "tear" => Command::EnableTornWrites(names),
                _ => Command::Leave(names),
            })
        }
        "join" => {
            reader.next_token();
            let names = qualify(subject, reader.names(EXPECTED_NODES)?);
            let weight = if reader.accept(",") || reader.peek_text() == "weight" {
                parse_weight(reader)?
            } else {
                DEFAULT_WEIGHT
            };
            Ok(Command::Join { nodes: names, weight })
        }
        "weight" => {
            reader.next_token();
            let names = qualify(subject, reader.names(EXPECTED_NODES)?);
            Ok(Command::Weight { nodes: names, weight: parse_weight(reader)? })
        }
        "split" | "merge" => {
            reader.next_token();
            reader.accept("at");
            let key = String::from(reader.text("a key, such as `\"m\"`")?);
            let cluster = subject.map(String::from);
            Ok(if keyword == "split" {
                Command::Split { cluster, key }
            } else {
                Command::Merge { cluster, key }
            })
        }
        "move" => {
            reader.next_token();
            let key = String::from(reader.text("a key, a value or a tenant")?);
            if !reader.accept("to") {
                return reader.fail(String::from(
                    "expected `to` and a destination, as in `move acme to n3`",
                ));
            }
            let node = String::from(reader.word("a node name")?);
            Ok(Command::Move { cluster: subject.map(String::from), key, destination: node })
        }
        "clock" | "skew" | "drift" => parse_clock(reader, keyword, subject),
        "disk" => parse_disk(reader, subject),
        "node" => parse_node_costs(reader, subject),
        "network" => {
            reader.next_token();
            let change = parse_link_change(reader)?;
            // Two empty sides select all links.
            Ok(Command::Link { from: Vec::new(), to: Vec::new(), bidirectional: false, change })
        }
        "link" | "slow" | "lose" | "duplicate" | "reorder" => parse_link(reader, keyword, subject),
        "partition" => parse_partition(reader, subject),
        "heal" => {
            reader.next_token();
            Ok(Command::Heal)
        }
        "drop" | "delay" => parse_message_fault(reader, keyword, subject),
        "traffic" => {
            reader.next_token();
            parse_traffic(reader).map(Command::Traffic)
        }
        // As in Jepsen, the nemesis injects random faults.
        "nemesis" if has_timing_clause => {
            reader.next_token();
            let message = "`nemesis` cannot follow a timing clause; write `nemesis crash, from \
             1s, until 20s`";
            reader.fail(String::from(message))
        }
        "nemesis" => super::nemesis::parse_nemesis(reader),
        "stop-traffic" => {
            reader.next_token();
            Ok(Command::StopTraffic(String::from(reader.word("a traffic name")?)))
        }
        "caption" => {
            reader.next_token();
            let text = reader.text("a quoted caption")?;
            if text.len() > MAX_CAPTION_BYTES {
                return reader
                    .fail(format!("caption is too long (at most {MAX_CAPTION_BYTES} bytes)"));
            }
            Ok(Command::Caption(String::from(text)))
        }
        "stop" if has_timing_clause => {
            reader.next_token();
            Ok(Command::Stop)
        }
        "stop" => {
            reader.next_token();
            reader.fail(String::from(
                "`stop` requires a time or an event, as in `when n5 joined stop`",
            ))
        }
        "get" | "put" | "delete" | "cas" | "append" | "scan" => {
            reader.next_token();
            reader.fail(format!("`{keyword}` requires a client, as in `c1: {keyword} x`"))
        }
        word if DECLARATION_KEYWORDS.contains(&word)
            || labs.declares_cluster(word)
            || labs.declarations().any(|info| info.has_keyword(word)) =>
        {
            reader.next_token();
            reader.fail(format!("`{keyword}` is a declaration and must begin the line"))
        }
        _ => unknown_keyword(labs, reader, subject.is_some()),
    }
}

/// A step of a scripted database session: `t1: commit`, or `a.t1: commit` for cluster `a` only.
fn session_step(
    reader: &mut Reader<'_, '_>,
    subject: Option<&str>,
    keyword: &'static str,
    mut command: LabCommand,
) -> ParseResult<Command> {
    let Some(subject) = subject else {
        return reader.fail(format!("`{keyword}` requires a session, as in `t1: {keyword}`"));
    };
    let (cluster, session) = match subject.split_once('.') {
        Some((cluster, session)) => (Some(cluster), session),
        None => (None, subject),
    };
    if session.is_empty() || session.len() > MAX_CLIENT_NAME_BYTES {
        return reader
            .fail(format!("session name must be 1 to {MAX_CLIENT_NAME_BYTES} bytes long"));
    }
    command.set_session(session);
    let cluster = cluster.map(String::from);
    Ok(Command::Lab(TargetedCommand { cluster, target_nodes: Vec::new(), keyword, command }))
}

/// Parses `partition a | b`, which cuts both directions, or `partition a -> b`, which cuts only the
/// messages from `a` to `b`.
fn parse_partition(reader: &mut Reader<'_, '_>, subject: Option<&str>) -> ParseResult<Command> {
    reader.next_token();
    let left = reader.names(EXPECTED_NODES)?;
    let one_way = reader.accept("->");
    let right =
        if one_way || reader.accept("|") { reader.names(EXPECTED_NODES)? } else { Vec::new() };
    // An empty side stands for all other nodes. `others` is a keyword, so it must be
    // recognized before the cluster's name is prefixed to the names of nodes.
    let resolve = |side: Vec<String>| match side.as_slice() {
        [only] if only == "others" => Vec::new(),
        _ => qualify(subject, side),
    };
    let (left, right) = (resolve(left), resolve(right));
    if left.is_empty() && right.is_empty() {
        return reader.fail(String::from(
            "one side of a partition must name nodes, as in `partition n1 -> others`",
        ));
    }
    Ok(Command::Partition { left, right, one_way })
}

/// Parses a placement weight, in hundredths.
fn parse_weight(reader: &mut Reader<'_, '_>) -> ParseResult<u32> {
    reader.accept("weight");
    let weight =
        parse_unitless(reader, "a weight, such as `2` or `0.5`")? / MILLIONTHS_PER_HUNDREDTH;
    if !(1..=MAX_WEIGHT).contains(&weight) {
        return reader.expected("a weight from 0.01 to 1000");
    }
    Ok(weight as u32)
}

/// Parses `skew n1 40ms` or `drift n1 5%`, or their long forms such as `clock n1 drift 5%`.
fn parse_clock(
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
fn parse_disk(reader: &mut Reader<'_, '_>, subject: Option<&str>) -> ParseResult<Command> {
    reader.next_token();
    let (mut change, mut seen) = (DiskChange::default(), Vec::new());
    let options: Vec<&str> = DISK_OPTIONS.iter().map(|(word, _)| *word).collect();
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

/// The next token, with `disk` and `node` option aliases resolved.
fn peek_option<'t>(reader: &Reader<'_, 't>) -> &'t str {
    aliases::resolve(aliases::HARDWARE_OPTIONS, reader.peek_text())
}

/// Parses an option, rejecting it if the statement already set the same property.
fn parse_unique_option<'t>(
    reader: &mut Reader<'_, 't>,
    options: &[&str],
    seen: &mut Vec<&'t str>,
) -> ParseResult<&'t str> {
    let word = match peek_option(reader) {
        option if options.contains(&option) => {
            reader.next_token();
            option
        }
        _ => reader.one_of(options)?,
    };
    let property = match word {
        "single" => "group-commit",
        "honest" => "lie",
        "full" => "size",
        other => other,
    };
    if seen.contains(&property) {
        return reader.fail(format!("option `{word}` repeats or conflicts with an earlier option"));
    }
    seen.push(property);
    Ok(word)
}

/// Parses a node's CPU time per message and per log entry, its network card's bandwidth and its
/// slowdown: `node n1 message 50us, entry 5us`, `node nic 10MB/s`, `node n1 slow 10x`.
fn parse_node_costs(reader: &mut Reader<'_, '_>, subject: Option<&str>) -> ParseResult<Command> {
    reader.next_token();
    let (mut change, mut seen) = (NodeCostChange::default(), Vec::new());
    let options: Vec<&str> = NODE_OPTIONS.iter().map(|(word, _)| *word).collect();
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

fn parse_delay(reader: &mut Reader<'_, '_>, expected: &str) -> ParseResult<DelayDistribution> {
    if reader.accept("none") {
        Ok(DelayDistribution::Constant(Duration::ZERO))
    } else {
        reader.distribution(expected)
    }
}

fn parse_fraction_ppm(reader: &mut Reader<'_, '_>, expected: &str) -> ParseResult<u32> {
    if reader.accept("none") { Ok(0) } else { reader.fraction(expected) }
}

/// Parses a rate in bytes per second. `none` yields 0, which means unlimited.
fn parse_bandwidth(reader: &mut Reader<'_, '_>, expected: &str) -> ParseResult<u64> {
    if reader.accept("none") { Ok(0) } else { reader.byte_rate(expected) }
}

fn parse_link_change(reader: &mut Reader<'_, '_>) -> ParseResult<LinkChange> {
    let (mut change, mut seen) = (LinkChange::default(), Vec::new());
    loop {
        match parse_unique_option(reader, &LINK_OPTIONS, &mut seen)? {
            "latency" => change.latency = Some(parse_delay(reader, "a latency")?),
            "bandwidth" => change.bandwidth = Some(parse_bandwidth(reader, "a bandwidth")?),
            "loss" => {
                change.loss_ppm = Some(parse_fraction_ppm(reader, "a percentage of messages")?);
            }
            "duplicate" => {
                change.duplicate_ppm =
                    Some(parse_fraction_ppm(reader, "a percentage of messages")?);
            }
            "reorder" => {
                change.reorder_ppm = Some(parse_fraction_ppm(reader, "a percentage of messages")?);
            }
            "slow" => change.slowdown_percent = Some(parse_slowdown_percent(reader)?),
            other => return reader.fail_not_one_of(other, &LINK_OPTIONS),
        }
        if !reader.accept(",") {
            return Ok(change);
        }
    }
}

/// Parses a slowdown as a percentage of the normal time: `5x` is 500 and `none` is 100.
fn parse_slowdown_percent(reader: &mut Reader<'_, '_>) -> ParseResult<u32> {
    if reader.accept("none") {
        return Ok(100);
    }
    let word = reader.word("a slowdown factor, such as `5x`")?;
    let factor = parse_quantity(word.strip_suffix('x').unwrap_or(word));
    match factor.map(|factor| (factor.unit, factor.millionths / MILLIONTHS_PER_HUNDREDTH as i64)) {
        Some((Unit::Unitless, hundredths @ 1..=MAX_SLOWDOWN_PERCENT)) => Ok(hundredths as u32),
        _ => reader.expected("a slowdown factor, such as `5x`"),
    }
}

/// Parses a command that changes links: `link n1 n2 latency 5ms`, `lose n1 -> n2 5%`, `slow n3 10x`
/// or `lose 1%`.
fn parse_link(
    reader: &mut Reader<'_, '_>,
    keyword: &str,
    subject: Option<&str>,
) -> ParseResult<Command> {
    reader.next_token();
    // A value directly after the keyword, as in `lose 1%` or `slow 10x`, applies to all links.
    let next = reader.peek_text();
    let is_value = parse_quantity(next).is_some() || next == "none";
    let is_factor = starts_with_digit(next) && next.ends_with('x');
    let all_links = (is_value && keyword != "link") || is_factor;
    let (mut from, mut to, mut bidirectional) = (Vec::new(), Vec::new(), false);
    if !all_links {
        let names = reader.names("node names")?;
        // A group of nodes may be called `slow`, so a word is an option only if a value follows it.
        let is_before_value = reader.peek_text() == "none" || starts_with_digit(reader.peek_text());
        let option = names.first().filter(|name| LINK_OPTIONS.contains(&name.as_str()));
        if let Some(option) = option.filter(|_| keyword == "link" && is_before_value) {
            return reader.fail(format!(
                "expected node names, found `{option}`; write `link n1 n2 {option} …`, or \
                 `network {option} …` for all links"
            ));
        }
        from = qualify(subject, names);
        if reader.accept("->") {
            to = qualify(subject, reader.names("node names")?);
        } else if reader.accept("|") {
            to = qualify(subject, reader.names("node names")?);
            bidirectional = true;
        } else {
            // `link n1 n2` means the link between the two. Otherwise `to` stays empty, which stands
            // for all other nodes.
            bidirectional = true;
            if keyword == "link" && from.len() == 2 {
                to.extend(from.pop());
            }
        }
        // Without a percentage, `duplicate n1 -> n2` duplicates a single in-flight message.
        if keyword == "duplicate" && to.len() == 1 && from.len() == 1 && !next_is_fraction(reader) {
            let arrival_rank = parse_message_position(reader)?;
            let (from, to) = (from.remove(0), to.remove(0));
            return Ok(Command::Intercept {
                from,
                to,
                arrival_rank,
                action: MessageFault::Duplicate,
            });
        }
    }
    let change = parse_link_setting(reader, keyword)?;
    Ok(Command::Link { from, to, bidirectional, change })
}

fn starts_with_digit(word: &str) -> bool {
    word.starts_with(|first: char| first.is_ascii_digit())
}

/// Parses the end of a link command. A shorthand such as `lose` takes just the value of its one
/// option, and `link` takes a list of options.
fn parse_link_setting(reader: &mut Reader<'_, '_>, keyword: &str) -> ParseResult<LinkChange> {
    let expected = "a percentage of messages";
    Ok(match keyword {
        "slow" => LinkChange {
            slowdown_percent: Some(parse_slowdown_percent(reader)?),
            ..LinkChange::default()
        },
        "lose" => LinkChange {
            loss_ppm: Some(parse_fraction_ppm(reader, expected)?),
            ..LinkChange::default()
        },
        "duplicate" => LinkChange {
            duplicate_ppm: Some(parse_fraction_ppm(reader, expected)?),
            ..LinkChange::default()
        },
        "reorder" => LinkChange {
            reorder_ppm: Some(parse_fraction_ppm(reader, expected)?),
            ..LinkChange::default()
        },
        _ => {
            reader.accept(",");
            parse_link_change(reader)?
        }
    })
}

fn next_is_fraction(reader: &Reader<'_, '_>) -> bool {
    let next_text = reader.peek_text();
    next_text.ends_with('%') || next_text.ends_with("ppm") || next_text == "none"
}

/// Parses the one-based position of an in-flight message on its link, by arrival time. Default: 1.
fn parse_message_position(reader: &mut Reader<'_, '_>) -> ParseResult<u32> {
    let has_number = reader.peek().is_some_and(|token| super::header::is_number(token.raw));
    if has_number {
        reader.count("a message position on the link", 1, 100_000).map(|rank| rank as u32)
    } else {
        Ok(1)
    }
}

/// Parses `n1 -> n2` with an optional position. `keyword` is the command's, for error messages.
pub fn parse_message_target(
    reader: &mut Reader<'_, '_>,
    keyword: &str,
) -> ParseResult<MessageTarget> {
    let from = String::from(reader.word("a node name")?);
    if !reader.accept("->") {
        return reader.fail(format!("expected `->` after the sender, as in `{keyword} n1 -> n2`"));
    }
    let to = String::from(reader.word("a node name")?);
    Ok(MessageTarget { from, to, arrival_rank: parse_message_position(reader)? })
}

/// Parses a fault on one in-flight message: `drop n1 -> n2` or `delay n1 -> n2 by 5ms`.
fn parse_message_fault(
    reader: &mut Reader<'_, '_>,
    keyword: &str,
    subject: Option<&str>,
) -> ParseResult<Command> {
    reader.next_token();
    let MessageTarget { from, to, arrival_rank } = parse_message_target(reader, keyword)?;
    let [from, to] = [from, to].map(|name| qualify(subject, alloc::vec![name]).remove(0));
    let action = if keyword == "drop" {
        MessageFault::Drop
    } else {
        reader.accept("by");
        MessageFault::Delay(reader.duration("a delay")?)
    };
    Ok(Command::Intercept { from, to, arrival_rank, action })
}

/// Parses the rest of `traffic c: 200/s, 80% get 20% put, keys zipf 1.1, 20 clients`. Every part is
/// optional.
fn parse_traffic(reader: &mut Reader<'_, '_>) -> ParseResult<TrafficSpec> {
    // The defaults are 100 operations per second, 80 % gets and 20 % puts, all stored in
    // millionths. The name prefixes the clients' names: `c1`, `c2` and so on.
    let mut spec = TrafficSpec {
        name: String::from("c"),
        cluster: None,
        rate_millionths: 100_000_000,
        think_time: None,
        get_ppm: 800_000,
        put_ppm: 200_000,
        append_ppm: 0,
        compare_and_swap_ppm: 0,
        scan_ppm: 0,
        write_pattern: WritePattern::Blind,
        distribution: KeyDistribution::Uniform,
        key_count: None,
        clients: 10,
        value_bytes: None,
    };
    if reader.peek_second().is_some_and(|token| token.raw == ":") {
        spec.name = String::from(reader.word("a name")?);
        reader.accept(":");
        if spec.name.len() > MAX_CLIENT_NAME_BYTES {
            return reader
                .fail(format!("traffic name is too long (at most {MAX_CLIENT_NAME_BYTES} bytes)"));
        }
    }
    while let Some(token) = reader.peek() {
        match token.raw {
            "keys" => {
                reader.next_token();
                parse_distribution(reader, &mut spec)?;
            }
            "values" | "value" => {
                reader.next_token();
                spec.value_bytes = Some(reader.bytes("a value size", MAX_VALUE_BYTES)? as u32);
            }
            // Closed-loop clients wait for each response before their next operation.
            "closed" => {
                reader.next_token();
                let has_think_time = reader.accept("think");
                let think_time =
                    if has_think_time { reader.duration("a think time")? } else { Duration::ZERO };
                spec.think_time = Some(think_time);
            }
            "ycsb" => {
                reader.next_token();
                parse_ycsb(reader, &mut spec)?;
            }
            "on" => {
                reader.next_token();
                spec.cluster = Some(String::from(reader.word("a cluster name")?));
            }
            _ if token.kind == TokenKind::Word && token.raw.ends_with("/s") => {
                spec.rate_millionths =
                    reader.quantity_millionths("a rate, such as `200/s`", Unit::Rate)?;
                if spec.rate_millionths > MAX_OPS_PER_SECOND * 1_000_000
                    || spec.rate_millionths == 0
                {
                    return reader.fail(format!(
                        "rate must be greater than 0/s and at most {MAX_OPS_PER_SECOND}/s"
                    ));
                }
            }
            _ if token.raw.ends_with('%') => parse_mix(reader, &mut spec)?,
            _ => {
                let count = reader.count("a number of clients", 1, MAX_CLIENTS)?;
                if !reader.accept("clients") && !reader.accept("client") {
                    return reader.expected_next("`clients` after the count");
                }
                spec.clients = count as u32;
            }
        }
        if !reader.accept(",") {
            break;
        }
    }
    Ok(spec)
}

/// `ycsb a`: the operation mix and key distribution of a YCSB core workload.
fn parse_ycsb(reader: &mut Reader<'_, '_>, spec: &mut TrafficSpec) -> ParseResult<()> {
    let workload = reader.word("a YCSB workload from `a` to `f`")?;
    // Shares are in parts per million. The remainder is scans, which only workload E has.
    (spec.get_ppm, spec.put_ppm, spec.write_pattern) = match workload.to_ascii_lowercase().as_str()
    {
        "a" => (500_000, 500_000, WritePattern::Blind),
        "b" | "d" => (950_000, 50_000, WritePattern::Blind),
        "c" => (ALL_PPM, 0, WritePattern::Blind),
        "e" => (0, 50_000, WritePattern::Inserts),
        "f" => (500_000, 500_000, WritePattern::ReadModifyWrite),
        _ => return reader.fail_not_one_of(workload, &["a", "b", "c", "d", "e", "f"]),
    };
    (spec.append_ppm, spec.compare_and_swap_ppm, spec.scan_ppm) =
        (0, 0, ALL_PPM - spec.get_ppm - spec.put_ppm);
    spec.distribution = if workload.eq_ignore_ascii_case("d") {
        KeyDistribution::Latest(YCSB_ZIPF_EXPONENT)
    } else {
        KeyDistribution::Zipf(YCSB_ZIPF_EXPONENT)
    };
    Ok(())
}

/// Parses an operation mix, such as `80% get 20% put`.
fn parse_mix(reader: &mut Reader<'_, '_>, spec: &mut TrafficSpec) -> ParseResult<()> {
    let (mut gets, mut puts, mut deletes) = (0, 0, 0);
    let (mut appends, mut compare_and_swaps, mut scans) = (0, 0, 0);
    while reader.peek_text().ends_with('%') {
        let share = reader.fraction("a percentage of operations")?;
        match reader.word("an operation, such as `get` or `put`")? {
            "get" | "gets" | "read" | "reads" => gets += share,
            "put" | "puts" | "write" | "writes" => puts += share,
            "delete" | "deletes" => deletes += share,
            "append" | "appends" => appends += share,
            "cas" => compare_and_swaps += share,
            "scan" | "scans" => scans += share,
            other => {
                return reader
                    .fail_not_one_of(other, &["get", "put", "delete", "append", "cas", "scan"]);
            }
        }
    }
    if gets + puts + deletes + appends + compare_and_swaps + scans != ALL_PPM {
        return reader.fail(String::from("operation percentages must sum to 100%"));
    }
    // The share of deletes is not stored: it is whatever the others leave.
    (spec.get_ppm, spec.put_ppm, spec.append_ppm, spec.compare_and_swap_ppm) =
        (gets, puts, appends, compare_and_swaps);
    spec.scan_ppm = scans;
    Ok(())
}

/// `keys zipf 1.1 of 1000`: a Zipf distribution with exponent 1.1 over 1,000 keys.
fn parse_distribution(reader: &mut Reader<'_, '_>, spec: &mut TrafficSpec) -> ParseResult<()> {
    spec.distribution = match reader.word("`uniform`, `zipf`, `latest`, `sequential` or `hot`")? {
        "uniform" => KeyDistribution::Uniform,
        "sequential" => KeyDistribution::Sequential,
        word @ ("zipf" | "latest") => {
            let has_exponent = super::header::is_number(reader.peek_text());
            let exponent_thousandths = if has_exponent {
                parse_unitless(reader, "an exponent, such as `1.1`")? / 1_000
            } else {
                DEFAULT_ZIPF_EXPONENT
            };
            if exponent_thousandths > MAX_ZIPF_EXPONENT {
                return reader.expected("an exponent of at most 5");
            }
            match word {
                "zipf" => KeyDistribution::Zipf(exponent_thousandths as u32),
                _ => KeyDistribution::Latest(exponent_thousandths as u32),
            }
        }
        // `hot 10% gets 90%`: 10 % of the keys receive 90 % of the operations.
        "hot" => {
            let keys = reader.fraction("a percentage of hot keys")?;
            reader.accept("gets");
            let share = reader.fraction("a percentage of operations on hot keys")?;
            KeyDistribution::Hot { keys, share }
        }
        other => {
            return reader
                .fail_not_one_of(other, &["uniform", "zipf", "latest", "sequential", "hot"]);
        }
    };
    if reader.accept("of") {
        spec.key_count = Some(reader.count("a number of keys", 1, 10_000_000)? as u32);
    }
    Ok(())
}
