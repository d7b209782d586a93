//! Shows the settings in force at the playhead, and turns edits into timed statements.
//!
//! Rewriting `traffic web: 20/s` would change the run from its start. Once the playhead has passed
//! that statement, a new rate becomes `change-traffic web: 50/s` at the playhead instead, and the
//! form shows the statement with its changes so far. Changes under `when` or `every` are not shown.
//!
//! The form can only read declarations. To show the values in force, this module therefore appends
//! the changes to a temporary copy of the text, as in `traffic web: 20/s, 50/s`, where the last
//! value wins. Below, `all` is the list of the scenario's statements, and `start` is the one that
//! starts a traffic, workload or part.

use shardlab_base::Time;
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::{Command, Scenario, When, aliases};

use crate::consistency;
use crate::controls::{Kind, Values};
use crate::edit::{Change, find, validate};
use crate::field::Field;
use crate::form::{ControlView, Section, SectionId, sections};
use crate::parts::{self, Part, PartChange, PartOption};
use crate::statement::{
    Splice, Statement, join, replacement, single_line, span, splice, statements,
};
use crate::timing;

/// The control for `change-rate`, which has no counterpart in a cluster's declaration.
pub(crate) const RATE_LABEL: &str = "Rate from now";
/// The control for the share of reads in the mix of an `engine`.
const READS_LABEL: &str = "Reads";
const RATES: Values = Values::Amounts("1/s 5/s 20/s 100/s 500/s 2000/s");

/// The statements up to the playhead that may affect a setting.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Past {
    /// Offsets into the text, in order of execution.
    offsets: Vec<usize>,
    /// Whether the playhead has left time zero.
    has_started: bool,
}

/// The fate of a traffic, workload or part between its start and the playhead.
struct Lifetime<'s, 't> {
    changes: Vec<&'s Statement<'t>>,
    has_ended: bool,
}

/// A traffic or workload that runs at the playhead.
pub(crate) struct Running<'s, 't> {
    pub(crate) section: SectionId,
    pub(crate) start: &'s Statement<'t>,
    /// Oldest first.
    pub(crate) changes: Vec<&'s Statement<'t>>,
}

/// A part with the options that it has at the playhead.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LivePart {
    pub part: Part,
    pub is_removed: bool,
    /// The subject of a statement about the part, such as `a: `. `None` before its deployment.
    subject: Option<String>,
}

impl LivePart {
    /// The statement that makes `change` at the playhead, if there can be one.
    #[must_use]
    pub fn statement(&self, change: PartChange<'_>) -> Option<String> {
        let Part { keyword, name, options, .. } = &self.part;
        let subject = self.subject.as_ref()?;
        let option = match change {
            PartChange::Remove => return Some(format!("{subject}remove-part {keyword} {name}")),
            PartChange::SetOption(_, option) => single_line(option).ok()?,
            PartChange::RemoveOption(position) => format!("no {}", options.get(position)?.word),
            PartChange::Rename(_) | PartChange::InsertAfter(..) | PartChange::Arrange(_) => {
                return None;
            }
        };
        Some(format!("{subject}change-part {keyword} {name}, {option}"))
    }
}

impl Past {
    /// Nothing is running at time zero, so edits there rewrite the original statements.
    #[must_use]
    pub fn new(scenario: &Scenario, playhead: Time) -> Self {
        let mut executed = Vec::new();
        for statement in &scenario.statements {
            let time = match statement.when {
                When::Start => None,
                // A statement that is inserted at the playhead may be 1 µs ahead of it.
                When::At(at) if at.0 <= playhead.0.saturating_add(1) => Some(at),
                _ => continue,
            };
            let is_relevant = match statement.command {
                Command::ChangeRate { .. } => true,
                Command::Traffic(_)
                | Command::ChangeTraffic(_)
                | Command::StopTraffic(_)
                | Command::Lab(_) => playhead > Time::ZERO,
                _ => false,
            };
            if is_relevant {
                executed.push((time, statement.span.start as usize));
            }
        }
        executed.sort_unstable();
        Self {
            offsets: executed.into_iter().map(|(_, offset)| offset).collect(),
            has_started: playhead > Time::ZERO,
        }
    }

    /// Collects the later statements that have changed or ended what `start` began. `None` if
    /// `start` has not been executed.
    fn lifetime<'s, 't>(
        &self,
        all: &'s [Statement<'t>],
        start: &Statement<'_>,
    ) -> Option<Lifetime<'s, 't>> {
        let position = self.offsets.iter().position(|offset| start.bytes.contains(offset))?;
        let own_target = target(start);
        let mut lifetime = Lifetime { changes: Vec::new(), has_ended: false };
        for offset in &self.offsets[position + 1..] {
            let later = statement_at(all, *offset)?;
            let is_in_scope = cluster(later).is_none() || cluster(later) == cluster(start);
            if !is_in_scope || target(later) != own_target {
                continue;
            }
            match canonical_keyword(later) {
                "change-traffic" | "change-workload" | "change-part" => {
                    lifetime.changes.push(later);
                }
                "traffic" | "stop-traffic" | "workload" | "remove-part" => {
                    lifetime.has_ended = true;
                    break;
                }
                _ => {}
            }
        }
        Some(lifetime)
    }

    /// The first running traffic or workload that is not restricted to one cluster.
    pub(crate) fn running<'s, 't>(
        &self,
        all: &'s [Statement<'t>],
        kind: Kind,
    ) -> Option<Running<'s, 't>> {
        let starts = all.iter().filter(|start| Kind::of(start) == Some(kind));
        starts.enumerate().find_map(|(index, start)| {
            let Lifetime { changes, has_ended } = self.lifetime(all, start)?;
            let running = Running { section: SectionId { kind, index }, start, changes };
            (!has_ended && cluster(start).is_none()).then_some(running)
        })
    }

    pub(crate) fn running_traffic_count(&self, all: &[Statement<'_>]) -> usize {
        let starts = all.iter().filter(|start| Kind::of(start) == Some(Kind::Traffic));
        starts.filter_map(|start| self.lifetime(all, start)).filter(|life| !life.has_ended).count()
    }

    /// The sections of the form, with the values in force.
    #[must_use]
    pub fn sections(&self, text: &str) -> Vec<Section> {
        let all = statements(text);
        let mut splices = Vec::new();
        for start in &all {
            if Kind::of(start) == Some(Kind::Quorum) {
                splices.extend(self.changed_quorums(&all, start));
            }
            if Kind::of(start) == Some(Kind::Storage)
                && let Some(change) = self.changed_mix(&all, start)
            {
                // A mix that names no reads has none.
                splices.push(start.append(&format!("reads 0%, {}", join(change.body()))));
            }
            if !matches!(Kind::of(start), Some(Kind::Traffic | Kind::Workload)) {
                continue;
            }
            let Some(Lifetime { changes, has_ended }) = self.lifetime(&all, start) else {
                continue;
            };
            // After the end, an edit rewrites `start`, and old changes must not hide its result.
            if has_ended || changes.is_empty() {
                continue;
            }
            // A control reads the last of repeated options, but a workload's name comes first.
            let options: Vec<_> = changes.iter().map(|change| join(change.body())).collect();
            splices.push(start.append(&options.join(", ")));
            let mut tokens = changes.iter().copied().flat_map(Statement::body);
            if let Some(name) = tokens.rfind(|token| is_ycsb_mix(token.raw))
                && let Some(first) = start.body().get(..1)
            {
                splices.push(replacement(span(first), name.raw.to_owned()));
            }
        }
        let mut form = sections(&splice(text, splices));
        for section in &mut form {
            let mut of_kind = all.iter().filter(|start| Kind::of(start) == Some(section.id.kind));
            if let Some(start) = of_kind.nth(section.id.index)
                && generates_load(start)
            {
                let rate = self.changed_rate(&all, start).unwrap_or_default();
                let control = ControlView::new(RATE_LABEL, RATES, Some("As declared"), rate);
                // The declared load has no fixed place among the rates.
                section.controls.push(ControlView { is_ordered: false, ..control });
            }
        }
        form
    }

    /// The rate that the latest `change-rate` gave to a cluster, unless that was `off`.
    fn changed_rate(&self, all: &[Statement<'_>], declaration: &Statement<'_>) -> Option<String> {
        let is_rate = |change: &Statement<'_>| change.keyword().raw == "change-rate";
        Field::Rate.read(self.latest(all, declaration, is_rate)?)
    }

    /// Appends the R and W that `consistency` statements have set to a quorum cluster's options.
    fn changed_quorums(
        &self,
        all: &[Statement<'_>],
        declaration: &Statement<'_>,
    ) -> Option<Splice> {
        let options = ["read", "write"].into_iter().filter_map(|access| {
            let change = self.latest(all, declaration, |change| {
                change.keyword().raw == "consistency" && change.has_any(&[access])
            })?;
            consistency::equivalent_option(declaration, change, access)
        });
        let options: Vec<String> = options.collect();
        (!options.is_empty()).then(|| declaration.append(&options.join(", ")))
    }

    /// The latest statement that replaced the mix of an `engine`.
    fn changed_mix<'s, 't>(
        &self,
        all: &'s [Statement<'t>],
        declaration: &Statement<'_>,
    ) -> Option<&'s Statement<'t>> {
        self.latest(all, declaration, |change| {
            change.keyword().raw == "change-workload"
                && change.has_any(&["reads", "scans", "deletes", "ycsb"])
        })
    }

    /// The latest executed statement that applies to a cluster and `is_wanted`.
    pub(crate) fn latest<'s, 't>(
        &self,
        all: &'s [Statement<'t>],
        declaration: &Statement<'_>,
        is_wanted: impl Fn(&Statement<'_>) -> bool,
    ) -> Option<&'s Statement<'t>> {
        let name = declaration.name().map(|name| name.raw);
        let mut executed = self.offsets.iter().filter_map(|offset| statement_at(all, *offset));
        executed.rfind(|&change| {
            is_wanted(change) && cluster(change).is_none_or(|scope| Some(scope) == name)
        })
    }

    /// The statement that makes `change` at the playhead. `None` if the section is not running, or
    /// if the setting cannot change during a run.
    #[must_use]
    pub fn statement(&self, text: &str, id: SectionId, change: Change<'_>) -> Option<String> {
        let Change::Set { label, value } = change else { return None };
        let start = find(text, id).ok()?;
        let scope = start.name().map_or_default(|name| format!("{}: ", name.raw));
        if label == RATE_LABEL {
            let rate = if value.is_empty() { "off" } else { value };
            return Some(format!("{scope}change-rate {rate}"));
        }
        if id.kind == Kind::Quorum && self.has_started {
            let control = id.kind.controls().iter().find(|control| control.label == label)?;
            let Field::After(access @ ("read" | "write")) = control.field else { return None };
            return Some(format!("{scope}{}", consistency::statement(&start, access, value)?));
        }
        if id.kind == Kind::Storage && label == READS_LABEL && self.has_started {
            // A change replaces the whole mix, so it repeats the other shares.
            let all = statements(text);
            let mix = self.changed_mix(&all, &start).unwrap_or(&start);
            let others =
                mix.options().filter(|option| matches!(option[0].raw, "scans" | "deletes"));
            let mut shares = vec![format!("reads {value}")];
            shares.extend(others.map(join));
            return Some(format!("{scope}change-workload {}", shares.join(", ")));
        }
        // A workload with a limit may have finished on its own.
        let has_ended = self.lifetime(&statements(text), &start)?.has_ended;
        if has_ended || start.has_any(&["for", "transactions"]) {
            return None;
        }
        let control = id.kind.controls().iter().find(|control| control.label == label)?;
        let option = match control.field {
            // Without a rate, clients run in a closed loop: each waits for its previous response.
            Field::Rate if value.is_empty() => "closed".to_owned(),
            Field::Rate | Field::Mix | Field::Phrase(_) => value.to_owned(),
            Field::Count(["client"]) if !value.is_empty() => format!("{value} clients"),
            Field::First if is_ycsb_mix(value) && is_ycsb_mix(start.body().first()?.raw) => {
                value.to_owned()
            }
            _ => return None,
        };
        if id.kind == Kind::Workload {
            return Some(format!("{}change-workload {option}", subject(&start)));
        }
        let scope = cluster(&start).map_or_default(|name| format!(", on {name}"));
        Some(format!("change-traffic {}: {option}{scope}", target(&start).name))
    }

    /// Like [`parts::read`], with the options in force.
    #[must_use]
    pub fn parts(&self, text: &str, keywords: &[&str]) -> Vec<LivePart> {
        let all = statements(text);
        let declared = parts::read(text, keywords).into_iter().zip(parts::find(text, keywords));
        let mut live = Vec::new();
        for (mut part, start) in declared {
            let Some(Lifetime { changes, has_ended }) = self.lifetime(&all, &start) else {
                live.push(LivePart { part, is_removed: false, subject: None });
                continue;
            };
            for option in changes.into_iter().flat_map(|change| change.options().skip(1)) {
                let (word, value) = (option[0].raw.to_owned(), join(&option[1..]));
                if word == "no" {
                    part.options.retain(|old| old.word != value);
                } else {
                    part.options.retain(|old| old.word != word);
                    part.options.push(PartOption { word, value });
                }
            }
            live.push(LivePart { part, is_removed: has_ended, subject: Some(subject(&start)) });
        }
        live
    }
}

/// Checks a statement that is about to be inserted at `playhead`.
///
/// # Errors
/// Explains why the statement would make the scenario invalid.
pub fn check(labs: Registry, text: &str, playhead: Time, statement: &str) -> Result<(), String> {
    let time = Time(playhead.0.saturating_add(1));
    validate(labs, text, format!("{text}\nat {time} {statement}\n")).map(drop)
}

/// The splices that delete `start` and the statements that change or stop what it starts. Those
/// stay if another statement starts something of the same name, to which they may apply.
pub(crate) fn delete_with_changes(
    labs: Registry,
    text: &str,
    start: &Statement<'_>,
) -> Result<Vec<Splice>, String> {
    let is_change = |statement: &Statement<'_>| match canonical_keyword(statement) {
        "change-traffic" | "stop-traffic" | "change-workload" | "change-part" | "remove-part" => {
            true
        }
        "workload" => statement.has_any(&["off"]),
        _ => false,
    };
    let all = statements(text);
    let is_orphaned = |change: &Statement<'_>| {
        let mut starts = all.iter().filter(|other| {
            let scopes = cluster(other).zip(cluster(change));
            let may_share_cluster = scopes.is_none_or(|(first, second)| first == second);
            !is_change(other) && target(other) == target(change) && may_share_cluster
        });
        starts.next().is_some_and(|only| only.bytes == start.bytes) && starts.next().is_none()
    };
    timing::delete(labs, text, |statement| {
        statement.bytes == start.bytes || (is_change(statement) && is_orphaned(statement))
    })
}

/// The statement that contains the byte at `offset`.
fn statement_at<'s, 't>(all: &'s [Statement<'t>], offset: usize) -> Option<&'s Statement<'t>> {
    all.get(all.partition_point(|statement| statement.bytes.end <= offset))
}

/// The present spelling of the keyword. An old link may have `quiet` for `stop-traffic`.
fn canonical_keyword<'t>(statement: &Statement<'t>) -> &'t str {
    aliases::resolve(aliases::STATEMENTS, statement.keyword().raw)
}

/// Whether the statement declares a cluster together with its workload.
fn generates_load(statement: &Statement<'_>) -> bool {
    match Kind::of(statement) {
        Some(Kind::Storage | Kind::Ids) => true,
        Some(Kind::Transactions | Kind::Commit) => statement.has_any(&["client", "clients"]),
        _ => false,
    }
}

/// The YCSB workloads other than D differ only in their mix.
fn is_ycsb_mix(name: &str) -> bool {
    name.starts_with("ycsb-") && name != "ycsb-d"
}

/// The traffic, workload or part that a statement starts, changes or ends.
#[derive(PartialEq, Eq)]
struct Target<'t> {
    keyword: &'t str,
    name: &'t str,
}

fn target<'t>(statement: &Statement<'t>) -> Target<'t> {
    let word = |index: usize| statement.body().get(index).map_or("", |token| token.raw);
    let (keyword, name) = match canonical_keyword(statement) {
        // Traffic without a name is called `c`.
        "traffic" | "change-traffic" => ("traffic", statement.name().map_or("c", |name| name.raw)),
        "stop-traffic" => ("traffic", word(0)),
        "workload" | "change-workload" => ("workload", ""),
        "change-part" | "remove-part" => (word(0), word(1)),
        keyword => (keyword, word(0)),
    };
    Target { keyword, name }
}

/// The cluster to which a statement is restricted, by `a:` or, for traffic, by `on a`.
pub(crate) fn cluster<'t>(statement: &Statement<'t>) -> Option<&'t str> {
    match statement.prefix() {
        [.., name, colon] if colon.raw == ":" => Some(name.raw),
        _ if target(statement).keyword == "traffic" => {
            Some(statement.options().find(|option| option[0].raw == "on")?.get(1)?.raw)
        }
        _ => None,
    }
}

/// The prefix, such as `a: `, that restricts a new statement to the same cluster.
fn subject(statement: &Statement<'_>) -> String {
    cluster(statement).map_or_default(|name| format!("{name}: "))
}

#[cfg(test)]
mod tests {
    use shardlab::LABS;
    use shardlab_runtime::scenario::parse;

    use super::*;

    fn past(text: &str, seconds: u64) -> Past {
        Past::new(&parse(LABS, text).scenario, Time(seconds * 1_000_000))
    }

    #[test]
    fn a_rate_is_read_and_changed_at_the_playhead() {
        let text = "raft 3 nodes\ntraffic web: 20/s\nat 2s change-traffic web: 50/s\n";
        let section = |seconds| past(text, seconds).sections(text).pop().unwrap();
        assert_eq!(section(1).controls[0].value, "20/s");
        assert_eq!(section(2).controls[0].value, "50/s");
        let change = Change::Set { label: "Requests", value: "5/s" };
        let statement = |seconds| past(text, seconds).statement(text, section(0).id, change);
        assert_eq!(statement(0), None);
        assert_eq!(statement(3).unwrap(), "change-traffic web: 5/s");
    }

    #[test]
    fn stopped_traffic_is_not_changed_at_the_playhead() {
        for keyword in ["stop-traffic", "quiet"] {
            let text = format!("raft 3 nodes\ntraffic web: 20/s\nat 2s {keyword} web\n");
            let id = sections(&text).pop().unwrap().id;
            let change = Change::Set { label: "Requests", value: "5/s" };
            assert!(past(&text, 1).statement(&text, id, change).is_some(), "{keyword}");
            assert_eq!(past(&text, 3).statement(&text, id, change), None, "{keyword}");
        }
    }

    #[test]
    fn a_hot_key_and_a_declared_load_change_at_the_playhead() {
        for (text, label, value) in [
            ("raft 3 nodes\ntraffic web: 20/s\n", "Hot key", "hot-key \"user:1\" gets 50%"),
            ("sql 2 shards\nworkload bank\n", "Hot key", "hot-key 1 gets 50%"),
            ("transfers a: 2 shards, 4 clients\n", RATE_LABEL, "5/s"),
        ] {
            let section = |text: &str| past(text, 2).sections(text).pop().unwrap();
            let change = Change::Set { label, value };
            let statement = past(text, 2).statement(text, section(text).id, change).unwrap();
            let changed = section(&format!("{text}at 2s {statement}\n"));
            assert_eq!(changed.controls.last().unwrap().value, value, "{statement}");
        }
    }

    #[test]
    fn the_reads_of_an_engine_change_at_the_playhead() {
        let text = "engine a: btree, reads 30%\nat 1s change-workload deletes 5%\n";
        let section = past(text, 2).sections(text).pop().unwrap();
        let reads = section.controls.iter().find(|control| control.label == READS_LABEL).unwrap();
        assert_eq!(reads.value, "0%");
        let change = Change::Set { label: READS_LABEL, value: "90%" };
        let statement = |seconds| past(text, seconds).statement(text, section.id, change);
        assert_eq!(statement(0), None);
        assert_eq!(statement(2).unwrap(), "a: change-workload reads 90%, deletes 5%");
    }

    #[test]
    fn a_part_shows_its_changes_until_it_is_removed() {
        let text = "sql a: 1 cache\na: cache t, leases\n\
                    at 2s change-part cache t, ttl 5s, no leases\nat 4s remove-part cache t\n";
        let cache = |seconds| past(text, seconds).parts(text, &["cache"]).remove(0);
        assert_eq!(cache(3).part.options, [PartOption { word: "ttl".into(), value: "5s".into() }]);
        assert_eq!(cache(3).statement(PartChange::Remove).unwrap(), "a: remove-part cache t");
        assert!(cache(4).is_removed);
    }

    #[test]
    fn a_rate_that_is_no_longer_in_force_is_not_shown() {
        let rate = |text: &str| {
            let controls = past(text, 3).sections(text).pop().unwrap().controls;
            controls.into_iter().find(|control| control.label == "Requests").unwrap().value
        };
        assert_eq!(rate("sql 2 shards\nworkload bank, 5/s\nat 1s change-workload closed\n"), "");
        let text = "raft 3 nodes\ntraffic 5/s\nat 1s change-traffic 9/s\nat 2s stop-traffic c\n";
        assert_eq!(rate(text), "5/s");
    }
}
