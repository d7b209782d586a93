//! The set of labs that a scenario can use.
//!
//! The runtime depends on no lab, so the application tells it which ones exist. Each lab exports a
//! [`Registration`], which holds its keywords and pointers to its parsers, and the application
//! lists these in a [`Registry`]. When the parser meets `raft 3 nodes`, for example, it asks the
//! registry which lab owns the keyword `raft`, and lets that lab parse the rest of the line.
//!
//! A registration has two halves. Its *vocabulary* is the keywords with their help texts, which are
//! small. Its *code* parses and simulates the lab's clusters, and is large. The web page starts
//! with the vocabulary of all labs, so that its completions and error messages are the same as the
//! CLI's. It downloads a lab's code only when a scenario needs it (see [`Registration::deferred`]).
//!
//! The terms are defined in the crate root and in [`super`].

use super::{
    AddressedCommand, ClusterSyntax, CommandHooks, DeclarationInfo, Invariant, InvariantRef, Lab,
    LabCommand, LabInfo, LabMetrics, MetricsCollector, OperationMode, ParsedCluster,
    Precomputation, Spec,
};
use crate::client;
use crate::scenario::{Scenario, aliases};
use crate::session::key_source::Files;
use crate::session::precomputed::Precomputed;
use crate::session::recovery::{SERVICE_RESTORED, ServiceRestored};
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use shardlab_base::Time;
use shardlab_base::number::Number;
use shardlab_base::text::{
    KeywordDoc, KeywordEntry, ParseResult, Reader, ReferenceSection, contains_keyword,
};
use smallvec::SmallVec;

/// Parses the rest of a statement, given its keyword.
type Parser<T> = fn(&str, &mut Reader<'_, '_>) -> ParseResult<T>;

/// Calls `PrecomputeHooks::plan`; returns `None` if the lab has no such hooks.
type Planner = fn(&Scenario, &Rc<Files>, &Precomputed) -> Option<Box<dyn Precomputation>>;

/// Calls `MetricsCollector::series` with the lab's clusters among the given ones.
type SeriesSource = fn(&str, &[&LabMetrics], Time) -> Option<Vec<f64>>;

/// A lab-specific command as it is written, such as `campaign n3`.
pub(crate) struct ParsedCommand {
    pub(crate) keyword: &'static str,
    /// The names of the nodes that the command addresses; empty means all nodes.
    pub(crate) target_nodes: Vec<String>,
    pub(crate) command: LabCommand,
}

/// The entry points of one lab.
///
/// Each lab crate exports one as a `static`, so the closures in `LabCode::of` are monomorphized in
/// that crate.
pub struct Registration {
    pub(crate) info: &'static LabInfo,
    /// Editor completions after the given words of a cluster statement.
    pub(crate) completions: fn(&[&str]) -> Vec<KeywordDoc>,
    /// The lab's sections of the scenario language reference.
    reference_sections: fn() -> Vec<ReferenceSection>,
    bugs: fn() -> Vec<KeywordDoc>,
    code: CodeSource,
}

/// Where a registration finds its lab's code.
enum CodeSource {
    /// The code is part of the same binary or WebAssembly module as the registration.
    Linked(LabCode),
    /// Returns the lab's complete registration, once the host has loaded it.
    Deferred(fn() -> Option<&'static Registration>),
}

/// The entry points that lead to a lab's simulator. Whatever refers to one of them makes the linker
/// include the whole lab.
pub(crate) struct LabCode {
    pub(crate) parse_cluster: Parser<ParsedCluster<Spec>>,
    /// Parses one of the lab's commands after its keyword.
    parse_command: fn(&'static str, &mut Reader<'_, '_>) -> ParseResult<ParsedCommand>,
    /// Parses the mode of a client operation, such as `lease` in `get x by lease`.
    parse_mode: fn(&mut Reader<'_, '_>) -> ParseResult<OperationMode>,
    find_invariant: fn(&str) -> Option<InvariantRef>,
    /// Combines a metric over this lab's clusters among the given ones.
    aggregate_metric: fn(&str, &[&LabMetrics], Time) -> Option<Number>,
    pub(crate) series: SeriesSource,
    pub(crate) plan_precomputation: Planner,
}

impl Registration {
    /// Registers lab `L`.
    #[must_use]
    pub const fn of<L: Lab>() -> Self {
        Self::with_code::<L>(CodeSource::Linked(LabCode::of::<L>()))
    }

    /// Registers the vocabulary of lab `L` without referring to its code, which a linker can then
    /// put into a file of its own. `loaded` returns the result of [`Self::of`] once that file has
    /// arrived. Until then, a statement that needs the code is an error, so the host should first
    /// load the labs that [`crate::scenario::required_labs`] names.
    #[must_use]
    pub const fn deferred<L: Lab>(loaded: fn() -> Option<&'static Self>) -> Self {
        Self::with_code::<L>(CodeSource::Deferred(loaded))
    }

    const fn with_code<L: Lab>(code: CodeSource) -> Self {
        Self {
            info: L::INFO,
            completions: L::Spec::completions,
            reference_sections: L::Spec::reference_sections,
            bugs: || L::BUGS.iter().map(|doc| KeywordDoc::new(doc.keyword, doc.help)).collect(),
            code,
        }
    }

    fn code(&self) -> Option<&LabCode> {
        match &self.code {
            CodeSource::Linked(code) => Some(code),
            CodeSource::Deferred(loaded) => loaded()?.code(),
        }
    }

    /// The lab's code, or an error at the reader's position if it has not been loaded.
    pub(crate) fn require_code(&self, reader: &mut Reader<'_, '_>) -> ParseResult<&LabCode> {
        match self.code() {
            Some(code) => Ok(code),
            None => reader.fail(format!("the `{}` lab has not been loaded", self.info.keyword())),
        }
    }
}

impl LabCode {
    const fn of<L: Lab>() -> Self {
        assert!(
            L::KEY_VALUE.is_some() == L::INFO.has_clients(),
            "key-value stores, and only they, must set `Lab::KEY_VALUE`"
        );
        Self {
            parse_cluster: |keyword, reader| {
                let ParsedCluster { spec, common } = L::Spec::parse(keyword, reader)?;
                Ok(ParsedCluster { spec: Spec::new::<L>(spec), common })
            },
            parse_command: |keyword, reader| {
                let AddressedCommand { targets, command } =
                    L::Spec::parse_command(keyword, reader)?;
                let command = LabCommand::new::<L>(command);
                Ok(ParsedCommand { keyword, target_nodes: targets, command })
            },
            parse_mode: |reader| match L::KEY_VALUE {
                Some(store) => store.parse_mode(reader).map(OperationMode::new::<L>),
                None => reader.fail(String::from("only key-value stores have operation modes")),
            },
            find_invariant: |keyword| {
                L::Invariant::from_keyword(keyword).map(InvariantRef::new::<L>)
            },
            aggregate_metric: |keyword, clusters, now| {
                let lab_metrics = clusters.iter().filter_map(|metrics| metrics.get::<L>());
                // `aggregate` requires at least one cluster of this lab.
                let has_cluster = lab_metrics.clone().next().is_some();
                if !has_cluster {
                    return None;
                }
                L::Metrics::aggregate(keyword, &lab_metrics, now)
            },
            series: |keyword, clusters, now| {
                let lab_metrics: Vec<&L::Metrics> =
                    clusters.iter().filter_map(|metrics| metrics.get::<L>()).collect();
                // A lab without a cluster must not answer. Otherwise a chart would depend on which
                // unrelated labs the page happens to have loaded.
                if lab_metrics.is_empty() {
                    return None;
                }
                L::Metrics::series(keyword, &lab_metrics, now)
            },
            plan_precomputation: |scenario, files, previous| {
                Some(L::PRECOMPUTE?.plan(scenario, files, previous))
            },
        }
    }
}

impl fmt::Debug for Registration {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.info.keyword())
    }
}

impl PartialEq for Registration {
    fn eq(&self, other: &Self) -> bool {
        core::ptr::eq(self, other)
    }
}

/// An ordered list of labs. Labs may share commands, events and metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Registry(&'static [&'static Registration]);

impl Registry {
    /// Creates a registry from the `LAB` statics of lab crates. Declare it as a `static` too.
    #[must_use]
    pub const fn new(labs: &'static [&'static Registration]) -> Self {
        Self(labs)
    }

    /// The registered labs, in order.
    pub fn iter(self) -> impl Iterator<Item = &'static Registration> + Clone {
        self.0.iter().copied()
    }

    /// The code of the labs that have been loaded. Skipping the others loses nothing, because a
    /// cluster cannot be parsed without its lab's code.
    pub(crate) fn loaded(self) -> impl Iterator<Item = &'static LabCode> {
        self.iter().filter_map(Registration::code)
    }

    /// Concatenates, over all labs, the keyword list that `list` selects.
    pub fn keywords<T: Copy + 'static>(
        self,
        list: impl Fn(&LabInfo) -> &'static [T] + Clone,
    ) -> impl Iterator<Item = T> + Clone {
        self.iter().flat_map(move |lab| list(lab.info)).copied()
    }

    /// Like [`Self::keywords`], but yields a keyword that several labs share only once.
    pub(crate) fn distinct_keywords<T: KeywordEntry + 'static>(
        self,
        list: fn(&LabInfo) -> &'static [T],
    ) -> impl Iterator<Item = T> + Clone {
        let mut seen = BTreeSet::new();
        self.keywords(list).filter(move |entry| seen.insert(entry.keyword()))
    }

    /// The keywords of each lab that has declarations.
    pub(crate) fn declarations(self) -> impl Iterator<Item = &'static DeclarationInfo> + Clone {
        self.iter().filter_map(|lab| lab.info.declarations)
    }

    /// The keyword and description of every planted bug.
    pub fn bugs(self) -> impl Iterator<Item = KeywordDoc> {
        self.iter().flat_map(|lab| (lab.bugs)())
    }

    /// Looks a planted bug up by keyword or legacy alias.
    #[must_use]
    pub fn bug(self, keyword: &str) -> Option<Bug> {
        let canonical = aliases::resolve(aliases::BUGS, keyword);
        let doc = self.bugs().find(|doc| doc.keyword == canonical)?;
        Some(Bug(doc.keyword))
    }

    /// Looks an invariant up by keyword, first among the client invariants that no lab owns.
    #[must_use]
    pub fn invariant(self, keyword: &str) -> Option<InvariantRef> {
        if keyword == SERVICE_RESTORED.keyword {
            return Some(InvariantRef::shared(ServiceRestored));
        }
        let client_invariant =
            client::invariants::ClientInvariant::from_keyword(keyword).map(InvariantRef::shared);
        client_invariant.or_else(|| self.loaded().find_map(|lab| (lab.find_invariant)(keyword)))
    }

    /// The lab whose cluster statement starts with `keyword`.
    pub(crate) fn declared_by(self, keyword: &str) -> Option<&'static Registration> {
        self.iter().find(|lab| {
            contains_keyword(lab.info.cluster_keywords, keyword)
                || lab.info.refused_cluster_keywords.contains(&keyword)
        })
    }

    pub(crate) fn declares_cluster(self, keyword: &str) -> bool {
        self.declared_by(keyword).is_some()
    }

    /// The first lab that defines a metric.
    pub(crate) fn metric_owner(self, keyword: &str) -> Option<&'static LabInfo> {
        self.iter().map(|lab| lab.info).find(|info| contains_keyword(info.metrics, keyword))
    }

    /// Aggregates a metric over the clusters of the first lab that reports it.
    pub(crate) fn metric<'a>(
        self,
        keyword: &str,
        clusters: impl Iterator<Item = &'a LabMetrics>,
        now: Time,
    ) -> Option<Number> {
        let clusters: SmallVec<_, 4> = clusters.collect();
        self.loaded().find_map(|lab| (lab.aggregate_metric)(keyword, &clusters, now))
    }

    /// The labs' sections of the language reference.
    pub(crate) fn reference_sections(self) -> impl Iterator<Item = ReferenceSection> {
        self.iter().flat_map(|lab| (lab.reference_sections)())
    }

    /// The lab that parses the command `word`, and that lab's copy of the keyword. A command that
    /// several labs share goes to the first lab that `is_addressed`, or else to the first of them.
    pub(crate) fn command_owner(
        self,
        word: &str,
        is_addressed: impl Fn(&Registration) -> bool,
    ) -> Option<(&'static Registration, &'static str)> {
        let candidates = self.iter().filter_map(|lab| {
            let command = lab.info.commands.iter().find(|command| command.keyword == word)?;
            Some((lab, command.keyword))
        });
        // `false` sorts first, so an addressed lab wins, and ties go to the earlier lab.
        candidates.min_by_key(|(lab, _)| !is_addressed(lab))
    }

    /// Parses a lab-specific command, if one is next.
    pub(crate) fn parse_command(
        self,
        is_addressed: impl Fn(&Registration) -> bool,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<Option<ParsedCommand>> {
        let Some((lab, keyword)) = self.command_owner(reader.peek_text(), is_addressed) else {
            return Ok(None);
        };
        reader.next_token();
        (lab.require_code(reader)?.parse_command)(keyword, reader).map(Some)
    }

    /// The lab that parses the operation mode `word`.
    pub(crate) fn mode_owner(self, word: &str) -> Option<&'static Registration> {
        self.iter().find(|lab| contains_keyword(lab.info.key_value().operation_modes, word))
    }

    /// Parses the mode that follows `by` in a client operation.
    pub(crate) fn parse_mode(self, reader: &mut Reader<'_, '_>) -> ParseResult<OperationMode> {
        if let Some(lab) = self.mode_owner(reader.peek_text()) {
            return (lab.require_code(reader)?.parse_mode)(reader);
        }
        let modes: Vec<KeywordDoc> = self.keywords(|lab| lab.key_value().operation_modes).collect();
        match reader.next_token() {
            Some(token) => reader.fail_unknown_keyword("read mode", token, &modes),
            None => reader.expected_next("a read mode, as in `c1: get x by lease`"),
        }
    }
}

/// A planted bug that a scenario enables, identified by its keyword.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bug(&'static str);

impl Bug {
    /// The typed bug, if lab `L` defines it.
    #[must_use]
    pub fn get<L: Lab>(self) -> Option<L::Bug> {
        L::BUGS.iter().find(|doc| doc.keyword == self.0).map(|doc| doc.bug)
    }
}
