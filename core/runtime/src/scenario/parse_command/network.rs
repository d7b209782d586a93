//! Parses the commands that partition the network, change links or tamper with one message.
//!
//! Wherever a command has two sides, `a -> b` means the messages from `a` to `b`, and `a | b` both
//! directions. `subject` is the cluster that the line addresses.

use super::options::{
    parse_bandwidth, parse_delay, parse_fraction_ppm, parse_slowdown_percent, parse_unique_option,
};
use super::{EXPECTED_NODES, qualify};
use crate::scenario::ast::{Command, MessageTarget};
use crate::scenario::header::is_number;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::quantity::parse_quantity;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_sim::{LinkChange, MessageFault};

/// The options of `network` and `link`.
const LINK_OPTIONS: [&str; 6] = ["latency", "bandwidth", "loss", "duplicate", "reorder", "slow"];

/// Parses `partition a | b`, which cuts both directions, or `partition a -> b`, which cuts only the
/// messages from `a` to `b`.
pub(super) fn parse_partition(
    reader: &mut Reader<'_, '_>,
    subject: Option<&str>,
) -> ParseResult<Command> {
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

pub(super) fn parse_link_change(reader: &mut Reader<'_, '_>) -> ParseResult<LinkChange> {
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

/// Parses a command that changes links: `link n1 n2 latency 5ms`, `lose n1 -> n2 5%`, `slow n3 10x`
/// or `lose 1%`.
pub(super) fn parse_link(
    reader: &mut Reader<'_, '_>,
    keyword: &str,
    subject: Option<&str>,
) -> ParseResult<Command> {
    reader.next_token();
    let sides = if next_is_value(reader, keyword) {
        LinkSides { from: Vec::new(), to: Vec::new(), bidirectional: false }
    } else {
        parse_link_sides(reader, keyword, subject)?
    };
    let LinkSides { mut from, mut to, bidirectional } = sides;
    // Without a percentage, `duplicate n1 -> n2` duplicates a single in-flight message.
    let is_single_link = from.len() == 1 && to.len() == 1 && !bidirectional;
    if keyword == "duplicate" && is_single_link && !next_is_fraction(reader) {
        let arrival_rank = parse_message_position(reader)?;
        let (from, to) = (from.remove(0), to.remove(0));
        return Ok(Command::Intercept { from, to, arrival_rank, action: MessageFault::Duplicate });
    }
    let change = parse_link_setting(reader, keyword)?;
    Ok(Command::Link { from, to, bidirectional, change })
}

/// The links that a command selects. The fields are those of `Command::Link`.
struct LinkSides {
    from: Vec<String>,
    to: Vec<String>,
    bidirectional: bool,
}

/// Whether a value directly follows the keyword, as in `lose 1%` or `slow 10x`. The command then
/// names no nodes and applies to all links.
fn next_is_value(reader: &Reader<'_, '_>, keyword: &str) -> bool {
    let next = reader.peek_text();
    let is_quantity = parse_quantity(next).is_some() || next == "none";
    let is_factor = starts_with_digit(next) && next.ends_with('x');
    // Only the shorthands take a bare quantity; `link` takes options.
    is_factor || (is_quantity && keyword != "link")
}

/// Parses `a -> b`, `a | b` or a plain list of nodes.
fn parse_link_sides(
    reader: &mut Reader<'_, '_>,
    keyword: &str,
    subject: Option<&str>,
) -> ParseResult<LinkSides> {
    let names = reader.names("node names")?;
    // `link latency 5ms` lacks its nodes. A group of nodes may be called `slow`, however, so a word
    // is taken for an option only if a value follows it.
    let is_before_value = reader.peek_text() == "none" || starts_with_digit(reader.peek_text());
    if keyword == "link"
        && is_before_value
        && let Some(option) = names.first().filter(|name| LINK_OPTIONS.contains(&name.as_str()))
    {
        return reader.fail(format!(
            "expected node names, found `{option}`; write `link n1 n2 {option} …`, or \
             `network {option} …` for all links"
        ));
    }
    let mut from = qualify(subject, names);
    let is_one_way = reader.accept("->");
    let to = if is_one_way || reader.accept("|") {
        qualify(subject, reader.names("node names")?)
    } else if keyword == "link" && from.len() == 2 {
        // `link n1 n2` means the link between the two.
        from.split_off(1)
    } else {
        // An empty side stands for all other nodes.
        Vec::new()
    };
    Ok(LinkSides { from, to, bidirectional: !is_one_way })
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
    let has_number = reader.peek().is_some_and(|token| is_number(token.raw));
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
pub(super) fn parse_message_fault(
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
