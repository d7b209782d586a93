//! Phrases for the commands that concern keys and load, and for those that a lab defines.
//!
//! The runtime knows a lab's command only by its keyword, so its arguments are taken from the
//! scenario's text. For example, `at 2s change-workload 80/s` reads "set the load to 80/s".

use super::{Namer, Phrase, source_line};
use crate::action_sentence::ActionKind::{Cure, Fault, Load, Request, Setting, Topology};
use crate::action_sentence::traffic::rate;
use crate::consistency::{Quorums, quorum_size};
use shardlab_layout::wording::readable;
use shardlab_runtime::scenario::change::{TrafficChange, TrafficSetting};
use shardlab_runtime::scenario::{Command, TargetedCommand};

/// A workload with longer options is not quoted.
const MAX_WORKLOAD_CHARS: usize = 36;

/// Words a `consistency` statement as the controls do, such as "R = 1 and W = 2". Levels keep
/// their names if the number of `replicas` is unknown.
fn quorum_sizes(statement: &str, replicas: Option<u32>) -> String {
    let words = statement.split([' ', ',']).filter(|word| !word.is_empty()).skip(1);
    let words = words.enumerate().map(|(index, word)| match word {
        "read" if index == 0 => "R =",
        "write" if index == 0 => "W =",
        "read" => "and R =",
        "write" => "and W =",
        other => other,
    });
    let as_number = |word: &str| {
        let size = replicas.and_then(|replicas| quorum_size(word, replicas));
        size.map_or_else(|| word.to_owned(), |size| size.to_string())
    };
    words.map(as_number).collect::<Vec<_>>().join(" ")
}

impl Namer<'_> {
    pub(super) fn key_or_load_phrase(&self, command: &Command) -> Phrase {
        let request = |client: &str, deed: String| Phrase {
            kind: Request,
            narrated: format!("{client} {deed}"),
            active: deed,
        };
        match command {
            Command::Split { key, .. } => {
                Phrase::with_rest(Topology, "split", "a range", &format!(" at {key}"))
            }
            Command::Merge { key, .. } => {
                Phrase::with_rest(Topology, "merged", "two ranges", &format!(" at {key}"))
            }
            Command::Move { key, destination, .. } => {
                // A key keeps its case, even at the start of a title.
                let (key, destination) = (readable(key), readable(destination));
                Phrase {
                    kind: Topology,
                    active: format!("reassigned {key} to {destination}"),
                    narrated: format!("{key} reassigned to {destination}"),
                }
            }
            Command::Get { client, key } => request(client, format!("read {key}")),
            Command::Put { client, key, value } => {
                request(client, format!("wrote {key} = {value}"))
            }
            Command::Delete { client, key } => request(client, format!("deleted {key}")),
            Command::Batch { client, .. } => {
                request(client, format!("sent {}", self.source_after(&format!("{client}:"))))
            }
            Command::Traffic(_) => Phrase::new(Load, "started", "traffic"),
            Command::StopTraffic(_) => Phrase::new(Load, "stopped", "the traffic"),
            Command::ChangeTraffic(change) => traffic_change(change),
            Command::ChangeRate { rate_millionths: Some(millionths), .. } => set_load(*millionths),
            Command::ChangeRate { .. } => Phrase::new(Load, "restored", "the load"),
            _ => Phrase::new(Setting, "changed", "the scenario"),
        }
    }

    pub(super) fn lab_phrase(&self, targeted: &TargetedCommand) -> Phrase {
        let (info, keyword) = (targeted.command.info(), targeted.keyword);
        let arguments = self.source_after(keyword);
        let source = format!("{keyword} {arguments}");
        if let Some(session) = info.session {
            let text = info.sql.unwrap_or(&source).split_whitespace().collect::<Vec<_>>().join(" ");
            let kind = if info.changes_schema { Setting } else { Request };
            let suffix = if info.sql.is_some() { String::new() } else { format!(" in {session}") };
            return Phrase {
                kind,
                narrated: format!("{session}: {text}"),
                active: format!("ran {text}{suffix}"),
            };
        }
        // `cache users` becomes `the cache for users`.
        let part = format!("the {}", arguments.replacen(' ', " for ", 1));
        let set = |kind, object: &str| {
            Phrase::with_rest(kind, "set", object, &format!(" to {arguments}"))
        };
        match keyword {
            "workload" if arguments == "off" || arguments == "stop" => {
                Phrase::new(Load, "stopped", "the workload")
            }
            "change-workload" if arguments.ends_with("/s") && !arguments.contains(' ') => {
                set(Load, "the load")
            }
            "change-workload" if arguments.contains(" hot ") && !arguments.contains(',') => {
                let share =
                    arguments.split(' ').find(|word| word.ends_with('%')).unwrap_or_default();
                let share = share.replace('%', " %");
                Phrase::with_rest(Load, "set", "the hot key's share", &format!(" to {share}"))
            }
            "workload" | "change-workload"
                if arguments.len() > MAX_WORKLOAD_CHARS || arguments.ends_with(',') =>
            {
                let pace = arguments.split([' ', ',']).find(|word| word.ends_with("/s"));
                let rest = pace.map_or_default(|pace| format!(" at {pace}"));
                Phrase::with_rest(Load, "started", "a new workload", &rest)
            }
            "workload" | "change-workload" => set(Load, "the workload"),
            "consistency" => {
                let replicas =
                    Quorums::at(self.session, self.action.at).map(|sizes| sizes.replicas);
                Phrase::new(Setting, "set", &quorum_sizes(&source, replicas))
            }
            "cache" => Phrase::with_rest(Setting, "added", "a cache", &format!(" for {arguments}")),
            "consumer" | "saga" | "standby" => {
                let name = arguments.split(',').next().unwrap_or_default();
                Phrase::new(Setting, "started", &format!("the {keyword} “{name}”"))
            }
            "remove-part" => Phrase::new(Setting, "removed", &part),
            "change-part" => Phrase::new(Setting, "changed", &part),
            "drain" => Phrase::new(Topology, "drained", &arguments),
            "audit" => Phrase::new(Request, "audited", "the accounts"),
            _ => protocol_phrase(source.trim_end()),
        }
    }

    /// The words of the statement that follow `word`, without a comment.
    fn source_after(&self, word: &str) -> String {
        let words = source_line(self.session, self.executed).unwrap_or_default().split_whitespace();
        let rest = words.skip_while(|other| *other != word).skip(1);
        rest.take_while(|other| !other.starts_with('#')).collect::<Vec<_>>().join(" ")
    }
}

/// Words a command to a protocol. One that the protocol may not fulfill is called a request.
fn protocol_phrase(source: &str) -> Phrase {
    let requested = |kind, noun: &str, rest: &str| Phrase {
        active: format!("requested a {noun}{rest}"),
        ..Phrase::with_rest(kind, "requested", noun, rest)
    };
    let on_move = |verb: &str, shard: &str| {
        Phrase::new(Setting, verb, &format!("the move of {}", readable(shard)))
    };
    let words = Vec::from_iter(source.split([' ', ',']).filter(|word| !word.is_empty()));
    match words.as_slice() {
        ["members", nodes @ ..] if !nodes.is_empty() => {
            requested(Topology, "new membership", &format!(": {}", nodes.join(", ")))
        }
        ["transfer", "leader", "to", node] => {
            requested(Topology, &format!("handover to {node}"), "")
        }
        ["campaign", node] => Phrase::with_rest(Fault, "told", node, " to start an election"),
        ["resolve", node, outcome] => {
            Phrase::with_rest(Cure, "told", node, &format!(" to {outcome}"))
        }
        ["pay", amount, "from", payers @ .., "to", payee] => {
            let noun = if payers.len() == 1 { "account" } else { "accounts" };
            let details = format!(": {amount} from {noun} {} to {payee}", payers.join(" and "));
            requested(Request, "transfer", &details)
        }
        ["throttle-moves", "off"] => Phrase::new(Setting, "lifted", "the speed limit on moves"),
        ["throttle-moves", limit] => {
            Phrase::with_rest(Setting, "limited", "moves", &format!(" to {}", readable(limit)))
        }
        ["snapshot"] => requested(Setting, "snapshot", ""),
        ["backup", name] => Phrase::new(Setting, "started", &format!("the backup “{name}”")),
        ["retention", table, ..] => {
            Phrase::new(Setting, "set", &format!("the retention policy of {table}"))
        }
        ["migrate-column", table, ..] => {
            Phrase::with_rest(Setting, "started", "a column migration", &format!(" on {table}"))
        }
        ["edit", from, "->", to, ..] => {
            Phrase::new(Fault, "edited", &format!("a message from {from} to {to}"))
        }
        ["pause-move", shard] => on_move("paused", shard),
        ["resume-move", shard] => on_move("resumed", shard),
        ["cancel-move", shard] => {
            requested(Setting, "cancellation", &format!(" for the move of {}", readable(shard)))
        }
        ["members" | "learner" | "transfer", ..] => Phrase::quoted(Topology, source),
        ["pay", ..] => Phrase::quoted(Request, source),
        ["repair" | "resolve", ..] => Phrase::quoted(Cure, source),
        ["edit" | "campaign", ..] => Phrase::quoted(Fault, source),
        _ => Phrase::quoted(Setting, source),
    }
}

fn set_load(rate_millionths: u64) -> Phrase {
    Phrase::with_rest(
        Load,
        "set",
        "the load",
        &format!(" to {}", rate(rate_millionths as f64 / 1e6)),
    )
}

fn traffic_change(change: &TrafficChange) -> Phrase {
    let values = &change.values;
    match change.named[..] {
        [TrafficSetting::Pace] if values.think_time.is_none() => set_load(values.rate_millionths),
        [TrafficSetting::HotKey] if values.hot_key.is_some() => {
            Phrase::with_rest(Load, "made", "one key", " hot")
        }
        [TrafficSetting::HotKey] => Phrase::new(Load, "cooled", "the hot key"),
        [TrafficSetting::Mix] => Phrase::new(Load, "changed", "the mix of reads and writes"),
        [TrafficSetting::Keys] => Phrase::new(Load, "changed", "the popularity of keys"),
        _ => Phrase::new(Load, "changed", "the traffic"),
    }
}
