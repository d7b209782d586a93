//! The set of labs that a scenario can use.

use crate::scenario::aliases;
use super::{
    CommonConfig, Invariant, InvariantRef, Lab, LabCommand, LabInfo, LabMetrics, MetricsCollector,
    OperationMode, Setup, Spec,
};
use crate::client;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use shardlab_base::Time;
use shardlab_base::number::Number;
use shardlab_base::text::{KeywordDoc, ParseResult, Reader, ReferenceSection};
use smallvec::SmallVec;

/// Parses the rest of a statement, given its keyword.
type Parser<T> = fn(&str, &mut Reader<'_, '_>) -> ParseResult<T>;

/// The entry points of one lab.
///
/// Each lab crate exports one as a `static`, so its generic adapters are compiled in that crate.
pub struct Registration {
    pub(crate) info: &'static LabInfo,
    pub(crate) parse_cluster: Parser<(Spec, CommonConfig)>,
    pub(crate) complete: fn(&[&str]) -> Vec<KeywordDoc>,
    declares: fn(&str) -> bool,
    parse_command: Parser<(Vec<String>, LabCommand)>,
    parse_mode: fn(&mut Reader<'_, '_>) -> ParseResult<OperationMode>,
    chapters: fn() -> Vec<ReferenceSection>,
    bugs: fn() -> Vec<KeywordDoc>,
    invariant: fn(&str) -> Option<InvariantRef>,
    metric: fn(&str, &[&LabMetrics], Time) -> Option<Number>,
}

impl Registration {
    /// Registers lab `L`.
    #[must_use]
    pub const fn of<L: Lab>() -> Self {
        Self {
            info: L::INFO,
            parse_cluster: |word, reader| {
                L::Spec::parse(word, reader).map(|(spec, common)| (Spec::new::<L>(spec), common))
            },
            complete: L::Spec::completions,
            declares: L::Spec::declares_cluster,
            parse_command: |word, reader| {
                L::Spec::parse_command(word, reader)
                    .map(|(nodes, command)| (nodes, LabCommand::new::<L>(command)))
            },
            parse_mode: |reader| L::Spec::parse_mode(reader).map(OperationMode::new::<L>),
            chapters: L::Spec::chapters,
            bugs: || L::BUGS.iter().map(|(_, word, description)| (*word, *description)).collect(),
            invariant: |word| L::Invariant::from_keyword(word).map(InvariantRef::new::<L>),
            metric: |word, clusters, now| {
                let lab_metrics = clusters.iter().filter_map(|metrics| metrics.get::<L>());
                lab_metrics.clone().next()?;
                L::Metrics::aggregate(word, &lab_metrics, now)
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

/// An ordered list of labs. If two labs define the same keyword, the first one wins.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Registry(&'static [&'static Registration]);

fn defines(keywords: &[KeywordDoc], word: &str) -> bool {
    keywords.iter().any(|(known, _)| *known == word)
}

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

    /// Concatenates one keyword list of all labs.
    pub fn keywords<T: Copy + 'static>(
        self,
        list: impl Fn(&LabInfo) -> &'static [T] + Clone,
    ) -> impl Iterator<Item = T> + Clone {
        self.iter().flat_map(move |lab| list(lab.info)).copied()
    }

    /// The keyword and description of every planted bug.
    pub fn bugs(self) -> impl Iterator<Item = KeywordDoc> {
        self.iter().flat_map(|lab| (lab.bugs)())
    }

    /// Looks a planted bug up by keyword or legacy alias.
    #[must_use]
    pub fn bug(self, word: &str) -> Option<Bug> {
        self.bugs().find(|(known, _)| *known == aliases::resolve(aliases::BUGS, word)).map(|(known, _)| Bug(known))
    }

    /// Looks an invariant up by keyword.
    #[must_use]
    pub fn invariant(self, word: &str) -> Option<InvariantRef> {
        let client_invariant =
            client::invariants::ClientInvariant::from_keyword(word).map(InvariantRef::client);
        client_invariant.or_else(|| self.iter().find_map(|lab| (lab.invariant)(word)))
    }

    /// The lab whose cluster statement starts with `keyword`.
    pub(crate) fn declared_by(self, word: &str) -> Option<&'static Registration> {
        self.iter().find(|lab| (lab.declares)(word))
    }

    pub(crate) fn declares_cluster(self, word: &str) -> bool {
        self.declared_by(word).is_some()
    }

    /// The first lab that defines a metric.
    pub(crate) fn metric_owner(self, word: &str) -> Option<&'static LabInfo> {
        self.iter().map(|lab| lab.info).find(|info| defines(info.metrics, word))
    }

    /// Aggregates a metric over the clusters of the first lab that reports it.
    pub(crate) fn metric<'a>(
        self,
        word: &str,
        clusters: impl Iterator<Item = &'a LabMetrics>,
        now: Time,
    ) -> Option<Number> {
        let clusters: SmallVec<[_; 4]> = clusters.collect();
        self.iter().find_map(|lab| (lab.metric)(word, &clusters, now))
    }

    /// The labs' chapters of the language reference.
    pub(crate) fn chapters(self) -> impl Iterator<Item = ReferenceSection> {
        self.iter().flat_map(|lab| (lab.chapters)())
    }

    /// Parses a lab-specific command, if one is next: its keyword, target nodes and content.
    pub(crate) fn parse_command(
        self,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<Option<(&'static str, Vec<String>, LabCommand)>> {
        let next = reader.peek_text();
        for lab in self.iter() {
            if let Some((word, _)) = lab.info.commands.iter().find(|(word, _)| *word == next) {
                reader.next_token();
                let (nodes, command) = (lab.parse_command)(word, reader)?;
                return Ok(Some((word, nodes, command)));
            }
        }
        Ok(None)
    }

    /// Parses the mode that follows `by` in a client operation.
    pub(crate) fn parse_mode(self, reader: &mut Reader<'_, '_>) -> ParseResult<OperationMode> {
        let next = reader.peek_text();
        if let Some(lab) = self.iter().find(|lab| defines(lab.info.operation_modes, next)) {
            return (lab.parse_mode)(reader);
        }
        let modes: Vec<KeywordDoc> = self.keywords(|lab| lab.operation_modes).collect();
        match reader.next_token() {
            Some(token) => reader.unknown("read mode", token, &modes),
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
        L::BUGS.iter().find(|(_, word, _)| *word == self.0).map(|(bug, ..)| *bug)
    }
}
