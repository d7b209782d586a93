//! Says in one sentence what each action of a run did.
//!
//! The session measures each action (`Session::actions`), but most of those figures are unchanged
//! or differ only by chance. This module turns the differences that matter into *findings*, most
//! serious first, and joins the first two. For example, a crash that yields an outage, failed
//! requests and a higher p99 reads "Shard 1 had no leader for 1.3 s, and 12 requests timed out."
//! Failed requests and a newly saturated machine are reported even if not among those two.
//! An action without findings is given the reason why nothing happened.
//!
//! The findings are grouped by subject in `leaders`, `data` and `traffic`, and `blame` decides
//! which of them an action is responsible for.

mod blame;
mod calm;
mod data;
mod engine;
mod leaders;
mod period;
mod request;
mod title;
mod traffic;

use self::traffic::{
    aborts, early_backlog, failures, latency, overload_advice, relief, retries, saturation,
    throughput,
};
use shardlab_base::text::bidi::isolate_rtl;
use shardlab_layout::unit;
use shardlab_layout::wording::capitalize;
use shardlab_runtime::scenario::Command;
use shardlab_runtime::session::{
    ActionEffect, ActionView, Duration, ExecutedCommand, NodeId, Session, Time,
};
use std::collections::BTreeMap;

/// Lists with more items than this are replaced by a count.
const MAX_LISTED: usize = 3;

/// The purpose of an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ActionKind {
    Fault,
    Cure,
    Topology,
    Load,
    Setting,
    Request,
}

/// Whether an action made things worse or better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Tone {
    Harm,
    Help,
    Neutral,
}

/// The grammatical person of titles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Voice {
    /// "You crashed n2", for a playground.
    User,
    /// "n2 crashed", for an example.
    Narrator,
}

/// An action and its effect, in words.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ActionReport {
    /// The number on the action's mark. It counts from 1, and skips the scenario's set-up.
    pub number: u32,
    pub at: Time,
    pub kind: ActionKind,
    pub title: String,
    /// In a comparison whose clusters fared differently, this has one line for each outcome.
    pub sentence: String,
    pub tone: Tone,
    /// Whether the sentence may still change.
    pub is_measuring: bool,
    pub outage: Option<Outage>,
    /// The index of a color that a lab gives the action, in place of that of its kind.
    pub hue: Option<usize>,
}

/// The longest interval for which an action left a group without a leader, or an engine down.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Outage {
    pub from: Time,
    pub until: Time,
    pub is_ongoing: bool,
    /// For example, `no leader for 1.3 s`.
    pub label: String,
}

/// The latest actions up to the playhead, oldest first.
#[must_use]
pub fn reports(session: &Session, voice: Voice) -> Vec<ActionReport> {
    describe_all(session, &session.actions(), session.now(), voice)
}

/// The latest actions up to the furthest time simulated, oldest first.
#[must_use]
pub fn all_reports(session: &Session, voice: Voice) -> Vec<ActionReport> {
    describe_all(session, &session.frontier_actions(), session.frontier_time(), voice)
}

fn describe_all(
    session: &Session,
    actions: &[ActionView],
    now: Time,
    voice: Voice,
) -> Vec<ActionReport> {
    let shown = actions.iter().enumerate().filter(|(_, action)| !action.is_setup);
    shown.map(|(index, _)| describe(session, actions, index, now, voice)).collect()
}

/// Describes `actions[index]`. Its neighbors decide what it can be blamed for.
fn describe(
    session: &Session,
    actions: &[ActionView],
    index: usize,
    now: Time,
    voice: Voice,
) -> ActionReport {
    let (earlier, action, later) = (&actions[..index], &actions[index], &actions[index + 1..]);
    let title::Heading { kind, title } = title::heading(session, action, earlier, voice);
    let previous = earlier.iter().rfind(|other| is_change(other));
    let next = later.iter().find(|other| is_change(other));
    let subject_in = |cluster: usize| {
        let effect = &action.effects[cluster];
        Subject { session, action, previous, next, earlier, later, kind, cluster, effect, now }
    };
    let subjects = Vec::from_iter(affected_clusters(session, action).into_iter().map(subject_in));
    let finding = request::outcome(session, action, kind, now)
        .unwrap_or_else(|| summarize(session, &subjects));
    let outages = subjects.iter().filter_map(|subject| {
        leaders::client_outage(subject)
            .or_else(|| leaders::longest_outage(subject))
            .or_else(|| engine::downtime(subject, later))
    });
    let outage = outages.max_by_key(|outage| outage.until.since(outage.from));
    ActionReport {
        number: action.display_number,
        at: action.at,
        kind,
        // A right-to-left key or name must not reorder the numbers next to it.
        title: isolate_rtl(title),
        sentence: isolate_rtl(finding.text),
        tone: finding.tone,
        is_measuring: action.is_measuring && !request::is_settled(action),
        outage,
        hue: None,
    }
}

/// Whether the action changed something, and thus ended the measurement of its predecessor.
fn is_change(action: &ActionView) -> bool {
    !action.is_request && action.commands.iter().any(|executed| !executed.is_no_op)
}

/// The clusters that the action's commands address. One that names none addresses them all.
fn affected_clusters(session: &Session, action: &ActionView) -> Vec<usize> {
    let addressed = action.commands.iter().map(|executed| named_clusters(session, executed));
    let addressed = Vec::from_iter(addressed);
    (0..action.effects.len())
        .filter(|cluster| addressed.iter().any(|named| named.is_empty() || named.contains(cluster)))
        .collect()
}

/// The clusters that a command names, directly or through their nodes.
fn named_clusters(session: &Session, executed: &ExecutedCommand) -> Vec<usize> {
    let prefix = match &*executed.command {
        Command::Lab(targeted) => targeted.cluster.as_deref(),
        Command::Move { cluster, .. }
        | Command::Split { cluster, .. }
        | Command::Merge { cluster, .. } => cluster.as_deref(),
        _ => None,
    };
    // A machine that has yet to join is not in the node table.
    let names = title::listed_names(&executed.command).iter();
    let prefixes = names.filter_map(|name| Some(name.split_once('.')?.0)).chain(prefix);
    let (clusters, table) = (&session.scenario().clusters, session.node_table());
    let nodes = executed.targets.values().flatten().filter_map(|node| table.get(*node));
    prefixes
        .filter_map(|name| clusters.iter().position(|cluster| cluster.name == name))
        .chain(nodes.map(|node| node.cluster))
        .collect()
}

fn targets(action: &ActionView) -> impl Iterator<Item = NodeId> {
    action.commands.iter().flat_map(|executed| executed.targets.values().flatten().copied())
}

fn summarize(session: &Session, subjects: &[Subject<'_>]) -> Finding {
    let sentences = subjects.iter().map(|subject| (subject.cluster, subject.sentence()));
    let mut summary = compare_clusters(session, &sentences.collect());
    // A count that the clusters share would otherwise read as their sum.
    if subjects.len() > 1 && summary.tone != Tone::Neutral && !summary.text.contains('\n') {
        let clusters = &session.scenario().clusters;
        let names = subjects.iter().map(|subject| clusters[subject.cluster].name.clone());
        let names = list(&Vec::from_iter(names), "clusters");
        summary.text = format!("{names} alike: {}", summary.text);
    }
    summary
}

/// One sentence for all clusters if they fared alike, and otherwise one line for each outcome.
fn compare_clusters(session: &Session, by_cluster: &BTreeMap<usize, Finding>) -> Finding {
    let sentences = Vec::from_iter(by_cluster.values().cloned());
    if let [first, others @ ..] = &sentences[..]
        && others.iter().all(|other| other.text == first.text)
    {
        return first.clone();
    }
    let clusters = &session.scenario().clusters;
    let lines = by_cluster.iter().filter_map(|(cluster, Finding { text, .. })| {
        let alike = by_cluster.iter().filter(|(_, other)| other.text == *text);
        let names = Vec::from_iter(alike.map(|(index, _)| clusters[*index].name.as_str()));
        match names.split_last()? {
            (only, []) => Some(format!("{only}: {text}")),
            (last, others) => (others[0] == clusters[*cluster].name)
                .then(|| format!("{} and {last} alike: {text}", others.join(", "))),
        }
    });
    Finding { text: Vec::from_iter(lines).join("\n"), tone: overall_tone(&sentences) }
}

fn overall_tone(findings: &[Finding]) -> Tone {
    let mut tones = findings.iter().map(|finding| finding.tone);
    tones.find(|tone| *tone != Tone::Neutral).unwrap_or(Tone::Neutral)
}

/// A clause or sentence about an action's effect.
#[derive(Clone, Debug)]
struct Finding {
    text: String,
    tone: Tone,
}

impl Finding {
    fn join(&self, next: &Self) -> String {
        let is_contrast =
            self.tone != next.tone && ![self.tone, next.tone].contains(&Tone::Neutral);
        format!("{}, {} {}", self.text, if is_contrast { "but" } else { "and" }, next.text)
    }

    fn harm(text: impl Into<String>) -> Self {
        Self { text: text.into(), tone: Tone::Harm }
    }

    fn help(text: impl Into<String>) -> Self {
        Self { text: text.into(), tone: Tone::Help }
    }

    fn neutral(text: impl Into<String>) -> Self {
        Self { text: text.into(), tone: Tone::Neutral }
    }
}

/// One action in one cluster.
struct Subject<'a> {
    session: &'a Session,
    action: &'a ActionView,
    /// The nearest earlier action that changed something.
    previous: Option<&'a ActionView>,
    /// The nearest later action that changed something.
    next: Option<&'a ActionView>,
    /// All earlier actions, including requests and set-up.
    earlier: &'a [ActionView],
    /// All later actions, including requests.
    later: &'a [ActionView],
    kind: ActionKind,
    cluster: usize,
    effect: &'a ActionEffect,
    /// The time up to which the action has been observed, which may lie beyond its window.
    now: Time,
}

impl Subject<'_> {
    /// The two most serious findings, followed by the failed requests if those two omit them.
    fn findings(&self) -> Vec<Finding> {
        let major = [
            data::corruption(self),
            engine::recovery(self),
            leaders::outage(self),
            leaders::recovery(self),
            leaders::still_leaderless(self),
            leaders::unreachable(self),
            data::in_doubt(self),
            data::unavailable(self),
            data::staleness(self),
            data::disorder(self),
            data::movement(self),
        ];
        // An outage is measured by the requests that it hit, and a new machine by its throughput.
        let traffic: [fn(&Subject<'_>) -> Option<Finding>; 6] = match self.kind {
            _ if leaders::longest_outage(self).is_some() => {
                [failures, retries, latency, saturation, throughput, relief]
            }
            ActionKind::Topology => [saturation, throughput, relief, failures, retries, latency],
            _ => [saturation, relief, throughput, failures, retries, latency],
        };
        let minor = [early_backlog(self), aborts(self), leaders::handover(self), data::hints(self)];
        let all = major.into_iter().chain(traffic.map(|find| find(self))).chain(minor);
        let mut findings: Vec<Finding> = all.flatten().take(2).collect();
        if let Some(failed) = failures(self)
            && findings.iter().all(|finding| finding.text != failed.text)
        {
            findings.push(failed);
        }
        findings
    }

    fn sentence(&self) -> Finding {
        let findings = if calm::is_inert(self) { Vec::new() } else { self.findings() };
        // The result of a schema change comes first, and says enough if the traffic did not notice.
        match request::schema_change(self) {
            Some(result) if findings.is_empty() => result,
            Some(result) => {
                let effect = self.compose(&findings);
                Finding { text: format!("{} {}", result.text, effect.text), tone: effect.tone }
            }
            None => self.compose(&findings),
        }
    }

    /// Joins the findings, and appends the facts without which they would mislead.
    fn compose(&self, findings: &[Finding]) -> Finding {
        let main = match findings {
            [] => calm::explanation(self),
            [only] if blame::is_unscathed(self) => {
                only.join(&Finding::help(blame::no_failures(self)))
            }
            [only] => only.text.clone(),
            [first, second, ..] => first.join(second),
        };
        let failed = match findings {
            [_, _, failed] => Some(failed.text.clone()),
            [] if calm::is_inert(self) => blame::unattributed_failures(self),
            [_, ..] if failures(self).is_none() => blame::unattributed_failures(self),
            _ => None,
        };
        // A takeover must not read as a recovery if it has overloaded a machine.
        let overload = saturation(self)
            .filter(|overload| overload.tone == Tone::Harm && !main.contains(&overload.text))
            .map(|overload| overload.text);
        let sentences = [
            Some(main),
            leaders::epilogue(self),
            overload,
            failed,
            overload_advice(self),
            data::overlap_warning(self),
        ]
        .into_iter()
        .flatten();
        let sentences: Vec<String> =
            sentences.map(|text| format!("{}.", start_sentence(&text))).collect();
        Finding { text: sentences.join(" "), tone: overall_tone(findings) }
    }

    /// The node's name without that of its cluster, with which a comparison begins the line.
    fn name(&self, node: NodeId) -> String {
        let entry = self.session.node_table().get(node);
        entry.map_or_else(String::new, |entry| entry.short_name.to_string())
    }

    /// Whether the cluster is a bank, which counts each attempt at a transfer, and only as it ends.
    fn is_bank(&self) -> bool {
        self.is_lab("transfers")
    }

    fn is_lab(&self, keyword: &str) -> bool {
        self.session.scenario().cluster(self.cluster).is_some_and(|spec| spec.keyword() == keyword)
    }

    /// `3 requests`, or `3 attempts` where a retry may yet succeed.
    fn count_failed(&self) -> String {
        let plural = if self.is_bank() { "attempts" } else { "requests" };
        unit::quantity(self.effect.during.requests.failed, plural)
    }

    fn has_command(&self, is_match: impl Fn(&Command) -> bool) -> bool {
        self.action.commands.iter().any(|executed| is_match(&executed.command))
    }

    /// Picks the present tense while the action is being measured, and the past tense afterwards.
    fn tense(&self, present: &'static str, past: &'static str) -> &'static str {
        if self.action.is_measuring { present } else { past }
    }
}

/// Capitalizes the first word, unless it is a name such as `n2`, `p99` or `user:1`.
fn start_sentence(text: &str) -> String {
    let first_word = text.split([' ', ',']).next().unwrap_or_default().trim_end_matches(':');
    if first_word.is_empty() || !first_word.chars().all(|letter| letter.is_ascii_lowercase()) {
        return text.into();
    }
    capitalize(text)
}

/// `n1`, `n1 and n2`, `n1, n2 and n3`, or `4 machines` if `plural` is `machines`.
fn list(items: &[String], plural: &str) -> String {
    match items {
        [only] => only.clone(),
        [others @ .., last] if items.len() <= MAX_LISTED => {
            format!("{} and {last}", others.join(", "))
        }
        _ => format!("{} {plural}", items.len()),
    }
}

fn time(duration: Duration) -> String {
    unit::time(duration.0 as f64)
}

/// `1 read was` or `2 reads were`.
fn count_was(count: u64, plural: &str) -> String {
    format!("{} {}", unit::quantity(count, plural), if count == 1 { "was" } else { "were" })
}
