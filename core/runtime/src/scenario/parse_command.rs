//! Parses commands: faults, topology changes, client operations and captions.

use super::aliases;
use super::ast::{Command, DiskChange, TargetedCommand, TrafficSpec};
use super::header::MAX_VALUE_BYTES;
use super::keywords::{DISK_OPTIONS, NODE_OPTIONS, OPERATIONS};
use super::parse::{parse_unitless, unknown_keyword};
use crate::client::Op;
use crate::client::OpKind;
use crate::client::workload::KeyDistribution;
use crate::client::workload::WritePattern;
use crate::lab::LabCommand;
use crate::lab::MessageMutation;
use crate::lab::Registry;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::token::TokenKind;
use shardlab_base::{DelayDistribution, Duration};
use shardlab_placement::prune::parse_conditions;
use shardlab_sim::clock::DRIFT_MAX;
use shardlab_sim::disk::DEPTH_MAX;
use shardlab_sim::{LinkChange, MessageFault, NodeCostChange};
use shardlab_storage::Value;

const MAX_CLIENTS: u64 = 1_000;
const MAX_OPS_PER_SECOND: u64 = 1_000_000;
const MAX_CAPTION_BYTES: usize = 1_000;
const MAX_CLIENT_NAME_BYTES: usize = 24;
/// A weight of 1, in hundredths.
const DEFAULT_WEIGHT: u32 = 100;
/// Quantities are parsed in millionths; weights and slowdowns are stored in hundredths.
const MILLIONTHS_PER_HUNDREDTH: u64 = 10_000;
/// YCSB's default Zipf exponent of 0.99, in thousandths.
const YCSB_ZIPF_EXPONENT: u32 = 990;

const HEADER_KEYWORDS: [&str; 16] = [
    "title", "summary", "tags", "seed", "end", "vary", "load", "bug", "expect", "group", "rack",
    "region", "table", "groups", "query", "scan",
];

pub(super) fn parse(
    labs: Registry,
    reader: &mut Reader<'_, '_>,
    subject: Option<&str>,
    timed: bool,
) -> ParseResult<Command> {
    if let Some(subject) = subject
        && OPERATIONS.iter().any(|(word, _)| *word == reader.peek_text())
    {
        return parse_operation(labs, reader, String::from(subject));
    }
    let prefix = |names: Vec<String>| match subject {
        Some(cluster) => names.into_iter().map(|name| format!("{cluster}.{name}")).collect(),
        None => names,
    };
    let verb = aliases::resolve(aliases::STATEMENTS, reader.peek_text());
    let nodes = "node names, such as `n1 n2`";
    if let Some((word, names, command)) = labs.parse_command(reader)? {
        if command.session().is_some() {
            return session_step(reader, subject, (word, command));
        }
        let cluster = subject.map(String::from);
        return Ok(Command::Lab(TargetedCommand {
            cluster,
            names: prefix(names),
            keyword: word,
            command,
        }));
    }
    match verb {
        "crash" | "restart" | "pause" | "resume" | "wipe" | "corrupt" | "tear" | "leave" => {
            reader.next_token();
            let names = prefix(reader.names(nodes)?);
            Ok(match verb {
                "crash" => Command::Crash(names),
                "restart" => Command::Restart(names),
                "pause" => Command::Pause(names),
                "resume" => Command::Resume(names),
                "wipe" => Command::Wipe(names),
                "corrupt" => Command::Corrupt(names),
                "tear" => Command::Tear(names),
                _ => Command::Leave(names),
            })
        }
        "join" => {
            reader.next_token();
            let names = prefix(reader.names(nodes)?);
            let weight = if reader.accept(",") || reader.peek_text() == "weight" {
                parse_weight(reader)?
            } else {
                DEFAULT_WEIGHT
            };
            Ok(Command::Join(names, weight))
        }
        "learner" => {
            reader.next_token();
            Ok(Command::AddLearner(prefix(reader.names(nodes)?)))
        }
        "weight" => {
            reader.next_token();
            let names = prefix(reader.names(nodes)?);
            Ok(Command::Weight(names, parse_weight(reader)?))
        }
        "split" | "merge" => {
            reader.next_token();
            reader.accept("at");
            let key = String::from(reader.text("a key, such as `\"m\"`")?);
            let cluster = subject.map(String::from);
            Ok(if verb == "split" {
                Command::Split(cluster, key)
            } else {
                Command::Merge(cluster, key)
            })
        }
        "move" => {
            reader.next_token();
            let key = String::from(reader.text("a key, a value or a tenant")?);
            if !reader.accept("to") {
                return reader.fail(String::from("expected `to` and a destination, as in `move acme to n3`"));
            }
            let node = String::from(reader.word("a node name")?);
            Ok(Command::Move(subject.map(String::from), key, node))
        }
        "explain" => {
            reader.next_token();
            let mut text = String::new();
            while let Some(token) = reader.next_token() {
                text.push_str(token.raw);
                text.push(' ');
            }
            match parse_conditions(&text) {
                Ok(conditions) => Ok(Command::Explain(subject.map(String::from), conditions)),
                Err(message) => reader.fail(message),
            }
        }
        "clock" | "skew" | "drift" => parse_clock(reader, verb, prefix),
        "disk" => {
            reader.next_token();
            parse_disk(reader).map(|(names, change)| Command::Disk(prefix(names), change))
        }
        "node" => {
            reader.next_token();
            parse_node_costs(reader).map(|(names, change)| Command::Node(prefix(names), change))
        }
        "network" => {
            reader.next_token();
            let change = parse_link_change(reader)?;
            Ok(Command::Link { from: Vec::new(), to: Vec::new(), bidirectional: false, change })
        }
        "link" | "slow" | "lose" | "duplicate" | "reorder" => parse_link(reader, verb, &prefix),
        "partition" => {
            reader.next_token();
            let left = prefix(reader.names(nodes)?);
            let one_way = reader.accept("->");
            let right = if one_way || reader.accept("|") {
                prefix(reader.names(nodes)?)
            } else {
                Vec::new()
            };
            let all_others = |side: Vec<String>| match side.as_slice() {
                [only] if only == "others" => Vec::new(),
                _ => side,
            };
            let (left, right) = (all_others(left), all_others(right));
            if left.is_empty() && right.is_empty() {
                return reader.fail(String::from("one side of a partition must name nodes, as in `partition n1 -> others`"));
            }
            Ok(Command::Partition { left, right, one_way })
        }
        "heal" => {
            reader.next_token();
            Ok(Command::Heal)
        }
        "drop" | "delay" | "edit" => parse_message_fault(reader, verb, &prefix),
        "traffic" => {
            reader.next_token();
            parse_traffic(reader).map(Command::Traffic)
        }
        "nemesis" if timed => {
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
                return reader.fail(format!("caption is too long (at most {MAX_CAPTION_BYTES} bytes)"));
            }
            Ok(Command::Say(String::from(text)))
        }
        "stop" if timed => {
            reader.next_token();
            Ok(Command::Stop)
        }
        "stop" => {
            reader.next_token();
            reader.fail(String::from("`stop` requires a time or an event, as in `when n5 joined stop`"))
        }
        "get" | "put" | "delete" | "cas" | "append" | "scan" => {
            reader.next_token();
            reader.fail(format!("`{verb}` requires a client, as in `c1: {verb} x`"))
        }
        word if HEADER_KEYWORDS.contains(&word) || labs.declares_cluster(word) => {
            reader.next_token();
            reader.fail(format!("`{verb}` is a declaration and must begin the line"))
        }
        _ => unknown_keyword(labs, reader, subject.is_some()),
    }
}

/// A session step: `t1: commit`, or `a.t1: commit` for one cluster.
fn session_step(
    reader: &mut Reader<'_, '_>,
    subject: Option<&str>,
    (word, mut command): (&'static str, LabCommand),
) -> ParseResult<Command> {
    let Some(subject) = subject else {
        return reader.fail(format!("`{word}` requires a session, as in `t1: {word}`"));
    };
    let (cluster, subject) = subject
        .split_once('.')
        .map_or((None, subject), |(cluster, subject)| (Some(cluster), subject));
    if subject.is_empty() || subject.len() > MAX_CLIENT_NAME_BYTES {
        return reader.fail(format!("session name must be 1 to {MAX_CLIENT_NAME_BYTES} bytes long"));
    }
    command.set_session(subject);
    let cluster = cluster.map(String::from);
    Ok(Command::Lab(TargetedCommand { cluster, names: Vec::new(), keyword: word, command }))
}

fn parse_operation(
    labs: Registry,
    reader: &mut Reader<'_, '_>,
    client: String,
) -> ParseResult<Command> {
    let (mut ops, mode) = super::operation::parse_batch(labs, reader)?;
    let simple = ops.len() == 1 && mode.is_none();
    let key = |op: &Op| String::from(op.key.text());
    Ok(match ops.pop() {
        Some(op) if simple && op.verb == OpKind::Get => Command::Get(client, key(&op)),
        Some(op) if simple && op.verb == OpKind::Delete => Command::Delete(client, key(&op)),
        Some(Op { verb: OpKind::Put, key, value: Some(Value::Text(value)), .. }) if simple => {
            Command::Put(client, String::from(key.text()), String::from(&*value))
        }
        last => {
            ops.extend(last);
            Command::Batch(client, ops, mode)
        }
    })
}

fn parse_weight(reader: &mut Reader<'_, '_>) -> ParseResult<u32> {
    reader.accept("weight");
    let weight = parse_unitless(reader, "a weight, such as `2` or `0.5`")? / MILLIONTHS_PER_HUNDREDTH;
    if !(1..=100_000).contains(&weight) {
        return reader.expected("a weight from 0.01 to 1000");
    }
    Ok(weight as u32)
}

fn parse_clock(
    reader: &mut Reader<'_, '_>,
    verb: &str,
    prefix: impl Fn(Vec<String>) -> Vec<String>,
) -> ParseResult<Command> {
    reader.next_token();
    if let ("clock", kind @ ("drift" | "skew")) = (verb, reader.peek_text()) {
        reader.next_token();
        return reader.fail(format!("expected node names, found `{kind}`; write `clock n1 {kind} …`"));
    }
    let names = prefix(reader.names("node names")?);
    let kind = if verb == "clock" { reader.option(&["drift", "skew"])? } else { verb };
    if kind == "drift" && reader.accept("none") {
        return Ok(Command::Drift(names, 0));
    }
    let quantity = reader.quantity("a clock offset or drift rate, such as `-50ms` or `200ppm`")?;
    match (kind, quantity.unit) {
        ("skew", Unit::Time) => Ok(Command::Skew(names, quantity.millionths)),
        ("drift", Unit::Share)
            if quantity.millionths.unsigned_abs() <= u64::from(DRIFT_MAX.unsigned_abs()) =>
        {
            Ok(Command::Drift(names, quantity.millionths as i32))
        }
        ("skew", _) => reader.expected("a clock offset, such as `50ms`"),
        ("drift", _) => {
            reader.expected("a drift rate of at most 50%, such as `200ppm`")
        }
        _ => reader.fail_not_one_of(kind, &["drift", "skew"]),
    }
}

fn parse_disk(reader: &mut Reader<'_, '_>) -> ParseResult<(Vec<String>, DiskChange)> {
    let (mut change, mut seen) = (DiskChange::default(), Vec::new());
    let options: Vec<&str> = DISK_OPTIONS.iter().map(|(word, _)| *word).collect();
    let named = !options.contains(&peek_option(reader));
    let names = if named { reader.names("node names")? } else { Vec::new() };
    reader.accept(",");
    loop {
        match parse_unique_option(reader, &options, &mut seen)? {
            "write" => change.write = Some(parse_delay(reader, "a write latency")?),
            "sync" => change.sync = Some(parse_delay(reader, "an fsync latency")?),
            "bandwidth" => change.bandwidth = Some(parse_bandwidth(reader, "a bandwidth")?),
            "depth" => {
                let depth = reader.count("a queue depth", 1, DEPTH_MAX.into())?;
                change.depth = Some(depth as u32);
            }
            "group-commit" => change.group_commit = Some(true),
            "single" => change.group_commit = Some(false),
            "lie" if reader.accept("none") => change.durability_lag = Some(None),
            "lie" => {
                change.durability_lag =
                    Some(Some(reader.duration("a durability delay")?));
            }
            "honest" => change.durability_lag = Some(None),
            "size" if reader.accept("none") => change.size = Some(None),
            "size" => {
                change.size = Some(Some(reader.bytes("a disk capacity", u64::MAX >> 1)?));
            }
            "full" => change.size = Some(Some(0)),
            "fails" => change.failure_rate = Some(parse_share(reader, "a percentage of writes")?),
            other => return reader.fail_not_one_of(other, &options),
        }
        if !reader.accept(",") {
            return Ok((names, change));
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
        _ => reader.option(options)?,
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

/// `node n1 message 50us, entry 5us`, `node nic 10MB/s`, `node n1 slow 10x`, `node nic none`
fn parse_node_costs(reader: &mut Reader<'_, '_>) -> ParseResult<(Vec<String>, NodeCostChange)> {
    let (mut change, mut seen) = (NodeCostChange::default(), Vec::new());
    let options: Vec<&str> = NODE_OPTIONS.iter().map(|(word, _)| *word).collect();
    let named = !options.contains(&peek_option(reader));
    let names = if named { reader.names("node names")? } else { Vec::new() };
    reader.accept(",");
    loop {
        match parse_unique_option(reader, &options, &mut seen)? {
            "message" => change.message = Some(parse_cost(reader, "a processing time per message")?),
            "entry" => change.entry = Some(parse_cost(reader, "a processing time per entry")?),
            "nic" => change.nic_rate = Some(parse_bandwidth(reader, "a NIC bandwidth")?),
            "slow" => change.slowdown = Some(parse_factor(reader)?),
            other => return reader.fail_not_one_of(other, &options),
        }
        if !reader.accept(",") {
            return Ok((names, change));
        }
    }
}

fn parse_cost(reader: &mut Reader<'_, '_>, what: &str) -> ParseResult<Duration> {
    if reader.accept("none") { Ok(Duration::ZERO) } else { reader.duration(what) }
}

fn parse_delay(reader: &mut Reader<'_, '_>, what: &str) -> ParseResult<DelayDistribution> {
    if reader.accept("none") {
        Ok(DelayDistribution::Constant(Duration::ZERO))
    } else {
        reader.distribution(what)
    }
}

fn parse_share(reader: &mut Reader<'_, '_>, what: &str) -> ParseResult<u32> {
    if reader.accept("none") { Ok(0) } else { reader.fraction(what) }
}

/// Parses a rate in bytes per second. `none` yields 0, which means unlimited.
fn parse_bandwidth(reader: &mut Reader<'_, '_>, what: &str) -> ParseResult<u64> {
    if reader.accept("none") { Ok(0) } else { reader.byte_rate(what) }
}

fn parse_link_change(reader: &mut Reader<'_, '_>) -> ParseResult<LinkChange> {
    let (mut change, mut seen) = (LinkChange::default(), Vec::new());
    let options = ["latency", "bandwidth", "loss", "duplicate", "reorder", "slow"];
    loop {
        match parse_unique_option(reader, &options, &mut seen)? {
            "latency" => change.latency = Some(parse_delay(reader, "a latency")?),
            "bandwidth" => change.bandwidth = Some(parse_bandwidth(reader, "a bandwidth")?),
            "loss" => change.loss = Some(parse_share(reader, "a percentage of messages")?),
            "duplicate" => change.duplicate = Some(parse_share(reader, "a percentage of messages")?),
            "reorder" => change.reorder = Some(parse_share(reader, "a percentage of messages")?),
            "slow" => change.slowdown = Some(parse_factor(reader)?),
            other => return reader.fail_not_one_of(other, &options),
        }
        if !reader.accept(",") {
            return Ok(change);
        }
    }
}

/// Parses a slowdown such as `5x`, or `none`, in hundredths.
fn parse_factor(reader: &mut Reader<'_, '_>) -> ParseResult<u32> {
    if reader.accept("none") {
        return Ok(100);
    }
    let word = reader.word("a slowdown factor, such as `5x`")?;
    let number = shardlab_base::text::quantity(word.strip_suffix('x').unwrap_or(word));
    match number.map(|quantity| (quantity.unit, quantity.millionths / MILLIONTHS_PER_HUNDREDTH as i64)) {
        Some((Unit::Plain, hundredths @ 1..=1_000_000)) => Ok(hundredths as u32),
        _ => reader.expected("a slowdown factor, such as `5x`"),
    }
}

/// `link n1 n2 latency 5ms`, `lose n1 -> n2 5%`, `slow n3 10x`, `lose 1%`.
fn parse_link(
    reader: &mut Reader<'_, '_>,
    verb: &str,
    prefix: &impl Fn(Vec<String>) -> Vec<String>,
) -> ParseResult<Command> {
    reader.next_token();
    let all_links = (shardlab_base::text::quantity(reader.peek_text()).is_some()
        || reader.peek_text() == "none")
        && verb != "link"
        || reader.peek_text().ends_with('x')
            && reader.peek_text().starts_with(|c: char| c.is_ascii_digit());
    let (mut from, mut to, mut bidirectional) = (Vec::new(), Vec::new(), false);
    if !all_links {
        from = prefix(reader.names("node names")?);
        if reader.accept("->") {
            to = prefix(reader.names("node names")?);
        } else if reader.accept("|") {
            to = prefix(reader.names("node names")?);
            bidirectional = true;
        } else {
            bidirectional = true;
            if verb == "link" && from.len() == 2 {
                to.extend(from.pop());
            }
        }
        if verb == "duplicate" && to.len() == 1 && from.len() == 1 && !has_share(reader) {
            let number = parse_message_number(reader)?;
            let (from, to) = (from.remove(0), to.remove(0));
            return Ok(Command::Intercept { from, to, number, action: MessageFault::Duplicate });
        }
    }
    let messages = "a percentage of messages";
    let change = match verb {
        "slow" => LinkChange { slowdown: Some(parse_factor(reader)?), ..LinkChange::default() },
        "lose" => {
            LinkChange { loss: Some(parse_share(reader, messages)?), ..LinkChange::default() }
        }
        "duplicate" => {
            LinkChange { duplicate: Some(parse_share(reader, messages)?), ..LinkChange::default() }
        }
        "reorder" => {
            LinkChange { reorder: Some(parse_share(reader, messages)?), ..LinkChange::default() }
        }
        _ => {
            reader.accept(",");
            parse_link_change(reader)?
        }
    };
    Ok(Command::Link { from, to, bidirectional, change })
}

fn has_share(reader: &Reader<'_, '_>) -> bool {
    let ahead = reader.peek_text();
    ahead.ends_with('%') || ahead.ends_with("ppm") || ahead == "none"
}

fn parse_message_number(reader: &mut Reader<'_, '_>) -> ParseResult<u32> {
    let numbered = reader.peek().is_some_and(|token| super::header::is_number(token.raw));
    if numbered {
        reader.count("a message position on the link", 1, 100_000).map(|n| n as u32)
    } else {
        Ok(1)
    }
}

fn parse_message_fault(
    reader: &mut Reader<'_, '_>,
    verb: &str,
    prefix: &impl Fn(Vec<String>) -> Vec<String>,
) -> ParseResult<Command> {
    reader.next_token();
    let name = |reader: &mut Reader<'_, '_>| -> ParseResult<String> {
        let name = String::from(reader.word("a node name")?);
        Ok(prefix(alloc::vec![name]).remove(0))
    };
    let from = name(reader)?;
    if !reader.accept("->") {
        return reader.fail(format!("expected `->` after the sender, as in `{verb} n1 -> n2`"));
    }
    let to = name(reader)?;
    let number = parse_message_number(reader)?;
    if verb == "edit" {
        let mutation = match reader.word("`term` or `value`")? {
            "term" => MessageMutation::Term(reader.count("a term", 0, u64::from(u32::MAX))? as u32),
            "value" => MessageMutation::Value(reader.text("a value")?.into()),
            _ => return reader.expected("`term` or `value`"),
        };
        return Ok(Command::Mutate { from, to, number, mutation });
    }
    let action = if verb == "drop" {
        MessageFault::Drop
    } else {
        reader.accept("by");
        MessageFault::Delay(reader.duration("a delay")?)
    };
    Ok(Command::Intercept { from, to, number, action })
}

fn parse_traffic(reader: &mut Reader<'_, '_>) -> ParseResult<TrafficSpec> {
    // Defaults, in millionths: 100 operations per second, 80 % gets and 20 % puts.
    let mut spec = TrafficSpec {
        name: String::from("c"),
        cluster: None,
        rate: 100_000_000,
        think_time: None,
        gets: 800_000,
        puts: 200_000,
        appends: 0,
        swaps: 0,
        scans: 0,
        writes: WritePattern::Blind,
        distribution: KeyDistribution::Uniform,
        key_count: None,
        clients: 10,
        value_bytes: None,
    };
    if reader.peek_second().is_some_and(|token| token.raw == ":") {
        spec.name = String::from(reader.word("a name")?);
        reader.accept(":");
        if spec.name.len() > MAX_CLIENT_NAME_BYTES {
            return reader.fail(format!("traffic name is too long (at most {MAX_CLIENT_NAME_BYTES} bytes)"));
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
                spec.value_bytes =
                    Some(reader.bytes("a value size", MAX_VALUE_BYTES)? as u32);
            }
            "closed" => {
                reader.next_token();
                let think = reader.accept("think");
                let after = if think {
                    reader.duration("a think time")?
                } else {
                    Duration::ZERO
                };
                spec.think_time = Some(after);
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
                spec.rate = reader.amount("a rate, such as `200/s`", Unit::Rate)?;
                if spec.rate > MAX_OPS_PER_SECOND * 1_000_000 || spec.rate == 0 {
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
    let word = reader.word("a YCSB workload from `a` to `f`")?;
    (spec.gets, spec.puts, spec.writes) = match word.to_ascii_lowercase().as_str() {
        "a" => (500_000, 500_000, WritePattern::Blind),
        "b" | "d" => (950_000, 50_000, WritePattern::Blind),
        "c" => (1_000_000, 0, WritePattern::Blind),
        "e" => (0, 50_000, WritePattern::Inserts),
        "f" => (500_000, 500_000, WritePattern::ReadModifyWrite),
        _ => return reader.fail_not_one_of(word, &["a", "b", "c", "d", "e", "f"]),
    };
    (spec.appends, spec.swaps, spec.scans) = (0, 0, 1_000_000 - spec.gets - spec.puts);
    spec.distribution = if word.eq_ignore_ascii_case("d") {
        KeyDistribution::Latest(YCSB_ZIPF_EXPONENT)
    } else {
        KeyDistribution::Zipf(YCSB_ZIPF_EXPONENT)
    };
    Ok(())
}

/// `80% get 20% put`
fn parse_mix(reader: &mut Reader<'_, '_>, spec: &mut TrafficSpec) -> ParseResult<()> {
    let (mut gets, mut puts, mut deletes) = (0, 0, 0);
    let (mut appends, mut swaps, mut scans) = (0, 0, 0);
    while reader.peek_text().ends_with('%') {
        let share = reader.fraction("a percentage of operations")?;
        match reader.word("an operation, such as `get` or `put`")? {
            "get" | "gets" | "read" | "reads" => gets += share,
            "put" | "puts" | "write" | "writes" => puts += share,
            "delete" | "deletes" => deletes += share,
            "append" | "appends" => appends += share,
            "cas" => swaps += share,
            "scan" | "scans" => scans += share,
            other => {
                return reader
                    .fail_not_one_of(other, &["get", "put", "delete", "append", "cas", "scan"]);
            }
        }
    }
    if gets + puts + deletes + appends + swaps + scans != 1_000_000 {
        return reader.fail(String::from("operation percentages must sum to 100%"));
    }
    (spec.gets, spec.puts, spec.appends, spec.swaps) = (gets, puts, appends, swaps);
    spec.scans = scans;
    Ok(())
}

/// `keys zipf 1.1 of 1000`
fn parse_distribution(reader: &mut Reader<'_, '_>, spec: &mut TrafficSpec) -> ParseResult<()> {
    spec.distribution = match reader.word("`uniform`, `zipf`, `latest`, `sequential` or `hot`")? {
        "uniform" => KeyDistribution::Uniform,
        "sequential" => KeyDistribution::Sequential,
        word @ ("zipf" | "latest") => {
            let given = super::header::is_number(reader.peek_text());
            let exponent = if given {
                parse_unitless(reader, "an exponent, such as `1.1`")? / 1_000
            } else {
                1_000
            };
            if exponent > 5_000 {
                return reader.expected("an exponent of at most 5");
            }
            match word {
                "zipf" => KeyDistribution::Zipf(exponent as u32),
                _ => KeyDistribution::Latest(exponent as u32),
            }
        }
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
