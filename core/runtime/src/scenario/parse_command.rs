//! Parses commands: faults, topology changes, client operations and captions.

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
    let verb = reader.peek_text();
    let nodes = "the names of nodes, such as n1 n2";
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
                100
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
            let key = String::from(reader.text("a key, such as \"m\"")?);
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
                return reader.fail(String::from("Where to? Such as: move acme to n3"));
            }
            let node = String::from(reader.word("the name of a node")?);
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
        "cut" => {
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
                return reader.fail(String::from("Others than whom? Such as: cut n1 -> others"));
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
            let message = "A nemesis has its own times: nemesis crash, from 1s, until 20s";
            reader.fail(String::from(message))
        }
        "nemesis" => super::nemesis::parse_nemesis(reader),
        "quiet" => {
            reader.next_token();
            Ok(Command::StopTraffic(String::from(reader.word("the name of a traffic")?)))
        }
        "say" => {
            reader.next_token();
            let text = reader.text("what to say, in quotation marks")?;
            if text.len() > MAX_CAPTION_BYTES {
                return reader.fail(format!("A caption has at most {MAX_CAPTION_BYTES} letters."));
            }
            Ok(Command::Say(String::from(text)))
        }
        "stop" if timed => {
            reader.next_token();
            Ok(Command::Stop)
        }
        "stop" => {
            reader.next_token();
            reader.fail(String::from("Stop when? Such as: when n5 joined  stop"))
        }
        "get" | "put" | "delete" | "cas" | "append" | "scan" => {
            reader.next_token();
            reader.fail(format!("Who does it? Such as: c1: {verb} x"))
        }
        word if HEADER_KEYWORDS.contains(&word) || labs.declares_cluster(word) => {
            reader.next_token();
            reader.fail(format!("\"{verb}\" says how the run is set up; it cannot come later."))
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
        return reader.fail(format!("Who does it? Such as: t1: {word}"));
    };
    let (cluster, subject) = subject
        .split_once('.')
        .map_or((None, subject), |(cluster, subject)| (Some(cluster), subject));
    if subject.is_empty() || subject.len() > 24 {
        return reader.fail(String::from("The name of somebody has 1 to 24 letters."));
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
    let weight = parse_unitless(reader, "a weight, such as 2 or 0.5")? / 10_000;
    if !(1..=100_000).contains(&weight) {
        return reader.fail(String::from("A weight is 0.01 to 1000."));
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
        return reader.fail(format!("Whose clock? Name the nodes first: clock n1 {kind} …"));
    }
    let names = prefix(reader.names("the names of nodes")?);
    let kind = if verb == "clock" { reader.option(&["drift", "skew"])? } else { verb };
    if kind == "drift" && reader.accept("none") {
        return Ok(Command::Drift(names, 0));
    }
    let quantity = reader.quantity("a span or a rate, such as -50ms or 200ppm")?;
    match (kind, quantity.unit) {
        ("skew", Unit::Time) => Ok(Command::Skew(names, quantity.millionths)),
        ("drift", Unit::Share)
            if quantity.millionths.unsigned_abs() <= u64::from(DRIFT_MAX.unsigned_abs()) =>
        {
            Ok(Command::Drift(names, quantity.millionths as i32))
        }
        ("skew", _) => reader.fail(String::from("A skew is a time, such as skew n2 50ms.")),
        ("drift", _) => {
            reader.fail(String::from("A drift is a rate of at most 50%, such as drift n2 200ppm."))
        }
        _ => reader.fail_not_one_of(kind, &["drift", "skew"]),
    }
}

fn parse_disk(reader: &mut Reader<'_, '_>) -> ParseResult<(Vec<String>, DiskChange)> {
    let (mut change, mut seen) = (DiskChange::default(), Vec::new());
    let options: Vec<&str> = DISK_OPTIONS.iter().map(|(word, _)| *word).collect();
    let named = !options.contains(&reader.peek_text());
    let names = if named { reader.names("the names of nodes")? } else { Vec::new() };
    reader.accept(",");
    loop {
        match parse_unique_option(reader, &options, &mut seen)? {
            "write" => change.write = Some(parse_delay(reader, "how long a write takes")?),
            "sync" => change.sync = Some(parse_delay(reader, "how long a sync takes")?),
            "bandwidth" => change.bandwidth = Some(parse_bandwidth(reader, "a bandwidth")?),
            "depth" => {
                let depth = reader.count("how many syncs run at once", 1, DEPTH_MAX.into())?;
                change.depth = Some(depth as u32);
            }
            "grouped" => change.group_commit = Some(true),
            "single" => change.group_commit = Some(false),
            "lie" if reader.accept("none") => change.durability_lag = Some(None),
            "lie" => {
                change.durability_lag =
                    Some(Some(reader.duration("how late it makes things safe")?));
            }
            "honest" => change.durability_lag = Some(None),
            "size" if reader.accept("none") => change.size = Some(None),
            "size" => {
                change.size = Some(Some(reader.bytes("how much fits on it", u64::MAX >> 1)?));
            }
            "full" => change.size = Some(Some(0)),
            "fails" => change.failure_rate = Some(parse_share(reader, "a share of writes")?),
            other => return reader.fail_not_one_of(other, &options),
        }
        if !reader.accept(",") {
            return Ok((names, change));
        }
    }
}

/// Parses an option, rejecting it if the statement already set the same property.
fn parse_unique_option<'t>(
    reader: &mut Reader<'_, 't>,
    suffix: &[&str],
    seen: &mut Vec<&'t str>,
) -> ParseResult<&'t str> {
    let word = reader.option(suffix)?;
    let property = match word {
        "single" => "grouped",
        "honest" => "lie",
        "full" => "size",
        other => other,
    };
    if seen.contains(&property) {
        let suffix = "is about was said in this statement already: say it once.";
        return reader.fail(format!("What \"{word}\" {suffix}"));
    }
    seen.push(property);
    Ok(word)
}

/// `node n1 message 50us, entry 5us`, `node card 10MB/s`, `node n1 slow 10x`, `node card none`
fn parse_node_costs(reader: &mut Reader<'_, '_>) -> ParseResult<(Vec<String>, NodeCostChange)> {
    let (mut change, mut seen) = (NodeCostChange::default(), Vec::new());
    let options: Vec<&str> = NODE_OPTIONS.iter().map(|(word, _)| *word).collect();
    let named = !options.contains(&reader.peek_text());
    let names = if named { reader.names("the names of nodes")? } else { Vec::new() };
    reader.accept(",");
    loop {
        match parse_unique_option(reader, &options, &mut seen)? {
            "message" => change.message = Some(parse_cost(reader, "how long a message takes")?),
            "entry" => change.entry = Some(parse_cost(reader, "how long an entry takes")?),
            "card" => change.nic_rate = Some(parse_bandwidth(reader, "what leaves in a second")?),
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

/// Bytes a second, or `none` for no limit, which is 0.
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
            "loss" => change.loss = Some(parse_share(reader, "a share of messages")?),
            "duplicate" => change.duplicate = Some(parse_share(reader, "a share of messages")?),
            "reorder" => change.reorder = Some(parse_share(reader, "a share of messages")?),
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
    let word = reader.word("how many times as long, such as 5x")?;
    let number = shardlab_base::text::quantity(word.strip_suffix('x').unwrap_or(word));
    match number.map(|quantity| (quantity.unit, quantity.millionths / 10_000)) {
        Some((Unit::Plain, hundredths @ 1..=1_000_000)) => Ok(hundredths as u32),
        _ => reader.fail(format!("{word} is not a factor, such as 5x.")),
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
        from = prefix(reader.names("the names of nodes")?);
        if reader.accept("->") {
            to = prefix(reader.names("the names of nodes")?);
        } else if reader.accept("|") {
            to = prefix(reader.names("the names of nodes")?);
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
    let messages = "a share of messages";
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
        reader.count("which flight on the link", 1, 100_000).map(|n| n as u32)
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
        let name = String::from(reader.word("the name of a node")?);
        Ok(prefix(alloc::vec![name]).remove(0))
    };
    let from = name(reader)?;
    if !reader.accept("->") {
        return reader.fail(format!("A flight is named by its link: {verb} n1 -> n2"));
    }
    let to = name(reader)?;
    let number = parse_message_number(reader)?;
    if verb == "edit" {
        let mutation = match reader.word("term or value")? {
            "term" => MessageMutation::Term(reader.count("a term", 0, u64::from(u32::MAX))? as u32),
            "value" => MessageMutation::Value(reader.text("a value")?.into()),
            other => return reader.fail(format!("\"{other}\" is not one of: term, value.")),
        };
        return Ok(Command::Mutate { from, to, number, mutation });
    }
    let action = if verb == "drop" {
        MessageFault::Drop
    } else {
        reader.accept("by");
        MessageFault::Delay(reader.duration("by how much")?)
    };
    Ok(Command::Intercept { from, to, number, action })
}

fn parse_traffic(reader: &mut Reader<'_, '_>) -> ParseResult<TrafficSpec> {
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
        if spec.name.len() > 24 {
            return reader.fail(String::from("This name is too long for a client."));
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
                    Some(reader.bytes("the size of a value", MAX_VALUE_BYTES)? as u32);
            }
            "closed" => {
                reader.next_token();
                let think = reader.accept("think");
                let after = if think {
                    reader.duration("how long a client thinks")?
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
                spec.cluster = Some(String::from(reader.word("the name of a cluster")?));
            }
            _ if token.kind == TokenKind::Word && token.raw.ends_with("/s") => {
                spec.rate = reader.amount("how many a second, such as 200/s", Unit::Rate)?;
                if spec.rate > MAX_OPS_PER_SECOND * 1_000_000 || spec.rate == 0 {
                    return reader.fail(format!(
                        "A rate is more than 0/s and at most {MAX_OPS_PER_SECOND}/s."
                    ));
                }
            }
            _ if token.raw.ends_with('%') => parse_mix(reader, &mut spec)?,
            _ => {
                let count = reader.count("a number of clients", 1, MAX_CLIENTS)?;
                if !reader.accept("clients") && !reader.accept("client") {
                    reader.next_token();
                    let message =
                        "What of? Such as: 200/s, 80% get 20% put, keys zipf 1.1, 20 clients";
                    return reader.fail(String::from(message));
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
    let word = reader.word("a, b, c, d, e or f")?;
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
        KeyDistribution::Latest(990)
    } else {
        KeyDistribution::Zipf(990)
    };
    Ok(())
}

/// `80% get 20% put`
fn parse_mix(reader: &mut Reader<'_, '_>, spec: &mut TrafficSpec) -> ParseResult<()> {
    let (mut gets, mut puts, mut deletes) = (0, 0, 0);
    let (mut appends, mut swaps, mut scans) = (0, 0, 0);
    while reader.peek_text().ends_with('%') {
        let share = reader.fraction("a share of operations")?;
        match reader.word("get, put or delete")? {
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
        return reader.fail(String::from("These shares should make 100% together."));
    }
    (spec.gets, spec.puts, spec.appends, spec.swaps) = (gets, puts, appends, swaps);
    spec.scans = scans;
    Ok(())
}

/// `keys zipf 1.1 of 1000`
fn parse_distribution(reader: &mut Reader<'_, '_>, spec: &mut TrafficSpec) -> ParseResult<()> {
    spec.distribution = match reader.word("uniform, zipf, latest, sequential or hot")? {
        "uniform" => KeyDistribution::Uniform,
        "sequential" => KeyDistribution::Sequential,
        word @ ("zipf" | "latest") => {
            let given = super::header::is_number(reader.peek_text());
            let exponent = if given {
                parse_unitless(reader, "an exponent, such as 1.1")? / 1_000
            } else {
                1_000
            };
            if exponent > 5_000 {
                return reader.fail(String::from("An exponent is at most 5."));
            }
            match word {
                "zipf" => KeyDistribution::Zipf(exponent as u32),
                _ => KeyDistribution::Latest(exponent as u32),
            }
        }
        "hot" => {
            let keys = reader.fraction("which share of the keys is hot")?;
            reader.accept("gets");
            let share = reader.fraction("which share of the operations it gets")?;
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
