//! Parses scenario commands: faults, topology changes, traffic and playback captions.
//!
//! `parse` has already read the line's timing clause and subject, such as `at 1s a:` in `at 1s a:
//! crash n1`. The command is then tried as a client operation, as one of the labs' own commands,
//! and finally as one of those that the runtime defines. If the subject is a cluster, the function
//! `qualify` prefixes node names with it, which gives `a.n1`.
//!
//! The terms are defined in [`super`].

mod hardware;
mod network;
mod options;
mod traffic;

pub use network::parse_message_target;

use super::aliases;
use super::ast::{Command, TargetedCommand};
use super::keywords::OPERATIONS;
use super::operation::parse_operation;
use super::parse::{DeclaredCluster, parse_unitless, unknown_keyword};
use crate::lab::{LabCommand, ParsedCommand, Registration, Registry};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use hardware::{parse_clock, parse_disk, parse_node_costs};
use network::{parse_link, parse_link_change, parse_message_fault, parse_partition};
use shardlab_base::text::reader::{ParseResult, Reader};
use traffic::{parse_rate_change, parse_traffic, parse_traffic_change};

const MAX_CAPTION_BYTES: usize = 1_000;
const MAX_CLIENT_NAME_BYTES: usize = 24;
/// A weight of 1, in hundredths.
pub(super) const DEFAULT_WEIGHT: u32 = 100;
/// Quantities are parsed in millionths; weights and slowdowns are stored in hundredths.
const MILLIONTHS_PER_HUNDREDTH: u64 = 10_000;
/// A weight of 1000, in hundredths.
const MAX_WEIGHT: u64 = 100_000;
const EXPECTED_NODES: &str = "node names, such as `n1 n2`";

/// Statements that describe the scenario as a whole, and so take no timing clause or subject.
const DECLARATION_KEYWORDS: [&str; 15] = [
    "title", "summary", "tags", "seed", "end", "vary", "load", "bug", "expect", "group", "rack",
    "region", "scale", "evidence", "compare",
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
        && OPERATIONS.iter().any(|doc| doc.keyword == reader.peek_text())
    {
        return parse_operation(labs, reader, String::from(subject));
    }
    let is_addressed = |lab: &Registration| super::parse::is_addressed(declared, subject, lab);
    let Some(parsed) = labs.parse_command(is_addressed, reader)? else {
        let command = parse_builtin(labs, reader, subject, has_timing_clause)?;
        if let Some(subject) = subject
            && ignores_subject(&command)
        {
            return reader.fail(format!(
                "`{subject}:` cannot restrict this command; remove it, or name the nodes if the \
                 command takes any"
            ));
        }
        return Ok(command);
    };
    let ParsedCommand { keyword, target_nodes, command } = parsed;
    // The session is `Some` for commands that run in a database session, such as `commit`.
    if command.info().session.is_some() {
        return session_step(reader, subject, keyword, command);
    }
    let (cluster, target_nodes) = (subject.map(String::from), qualify(subject, target_nodes));
    Ok(Command::Lab(TargetedCommand { cluster, target_nodes, keyword, command }))
}

/// Whether the command has neither a cluster nor node names that a subject could restrict. If the
/// subject were accepted, `a: lose 5%` would drop the messages of every cluster.
fn ignores_subject(command: &Command) -> bool {
    match command {
        Command::Link { from, to, .. } => from.is_empty() && to.is_empty(),
        Command::Disk(nodes, _) | Command::SetNodeCosts(nodes, _) => nodes.is_empty(),
        Command::Heal
        | Command::Traffic(_)
        | Command::ChangeTraffic(_)
        | Command::StopTraffic(_)
        | Command::Nemesis(_)
        | Command::Caption(_)
        | Command::Stop => true,
        _ => false,
    }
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
        "crash" => parse_nodes(reader, subject).map(Command::Crash),
        "restart" => parse_nodes(reader, subject).map(Command::Restart),
        "pause" => parse_nodes(reader, subject).map(Command::Pause),
        "resume" => parse_nodes(reader, subject).map(Command::Resume),
        // Crashes the nodes and erases their disks.
        "wipe" => parse_nodes(reader, subject).map(Command::Wipe),
        "corrupt" => parse_nodes(reader, subject).map(Command::Corrupt),
        // Makes the next crash tear in-flight writes.
        "tear" => parse_nodes(reader, subject).map(Command::EnableTornWrites),
        "leave" => parse_nodes(reader, subject).map(Command::Leave),
        "join" => parse_join(reader, subject),
        "weight" => {
            let names = parse_nodes(reader, subject)?;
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
        "move" => parse_move(reader, subject),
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
        "traffic" | "change-traffic" | "change-rate" => parse_load(reader, keyword, subject),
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
        "caption" => parse_caption(reader),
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

/// Parses a command that starts or changes generated requests.
fn parse_load(
    reader: &mut Reader<'_, '_>,
    keyword: &str,
    subject: Option<&str>,
) -> ParseResult<Command> {
    reader.next_token();
    match keyword {
        "traffic" => parse_traffic(reader).map(Command::Traffic),
        "change-traffic" => parse_traffic_change(reader).map(Command::ChangeTraffic),
        _ => {
            let rate_millionths = parse_rate_change(reader)?;
            Ok(Command::ChangeRate { cluster: subject.map(String::from), rate_millionths })
        }
    }
}

/// Skips a command's keyword, and parses the node names that follow it.
fn parse_nodes(reader: &mut Reader<'_, '_>, subject: Option<&str>) -> ParseResult<Vec<String>> {
    reader.next_token();
    Ok(qualify(subject, reader.names(EXPECTED_NODES)?))
}

/// Parses `join n5` or `join n5, weight 2`.
fn parse_join(reader: &mut Reader<'_, '_>, subject: Option<&str>) -> ParseResult<Command> {
    let names = parse_nodes(reader, subject)?;
    let weight = if reader.accept(",") || reader.peek_text() == "weight" {
        parse_weight(reader)?
    } else {
        DEFAULT_WEIGHT
    };
    Ok(Command::Join { nodes: names, weight })
}

/// Parses `move acme to n3`.
fn parse_move(reader: &mut Reader<'_, '_>, subject: Option<&str>) -> ParseResult<Command> {
    reader.next_token();
    let key = String::from(reader.text("a key, a value or a tenant")?);
    if !reader.accept("to") {
        return reader
            .fail(String::from("expected `to` and a destination, as in `move acme to n3`"));
    }
    let node = String::from(reader.word("a node name")?);
    Ok(Command::Move { cluster: subject.map(String::from), key, destination: node })
}

fn parse_caption(reader: &mut Reader<'_, '_>) -> ParseResult<Command> {
    reader.next_token();
    let text = reader.text("a quoted caption")?;
    if text.len() > MAX_CAPTION_BYTES {
        return reader.fail(format!("caption is too long (at most {MAX_CAPTION_BYTES} bytes)"));
    }
    Ok(Command::Caption(String::from(text)))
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
