//! Describes the commands that deploy parts.
//!
//! A `PartKind` is the static description of one command, from which the parser, the reference and
//! the Build panel take their keywords. A `Deployment` is one use of that command in a scenario.
//!
//! The crate root defines *part*.

use crate::{KINDS, PartSpec};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::text::{
    CommandDoc, InvariantDoc, KeywordDoc, MetricDoc, ParseResult, Reader, ReferenceSection,
};

/// Parses the options of a command into the settings of the part with the given name.
type Parser = fn(Rc<str>, &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>>;

/// Describes the command `keyword name, option value, flag`, for the parser, reference and builder.
#[derive(Clone, Copy, Debug)]
pub struct PartKind {
    pub command: CommandDoc,
    /// The part's heading on the page, such as "Write buffer".
    pub title: &'static str,
    /// The shortest valid command, for the table `posts (id, author, likes, created_at)`.
    pub example: &'static str,
    /// The cluster option that the part needs, such as `1 worker`, or an empty string.
    pub requires: &'static str,
    /// An option with a value ends its description in an example, as in "entry lifetime: ttl 1s".
    pub options: &'static [KeywordDoc],
    pub metrics: &'static [MetricDoc],
    /// Checked in every run that deploys the part.
    pub invariants: &'static [InvariantDoc],
    /// The kinds of trace event that serve as triggers and timeline markers.
    pub events: &'static [KeywordDoc],
    /// Parses the options. It receives the part's name, and a reader at the comma after that name.
    pub parse: Parser,
}

/// The two halves of an option's description, such as "entry lifetime: ttl 1s".
#[derive(Clone, Copy, Debug)]
pub struct OptionHelp {
    pub description: &'static str,
    pub example: &'static str,
}

impl PartKind {
    /// Splits an option's description into its prose and its example. Without an example, the
    /// keyword itself serves as one.
    #[must_use]
    pub fn split_doc(doc: KeywordDoc) -> OptionHelp {
        let (keyword, text) = doc;
        match text.rsplit_once(": ") {
            Some((description, examples)) if examples.contains(keyword) => {
                // Commas separate several examples, except in quoted SQL.
                let is_quoted = examples.contains('"');
                let example = if is_quoted { examples } else { ReferenceSection::example(doc) };
                OptionHelp { description, example }
            }
            _ => OptionHelp { description: text, example: keyword },
        }
    }
}

/// Appends one table of every [`PartKind`] to `$own` at compile time.
///
/// For example, `collect_keywords!(DATABASE_EVENTS, |kind| kind.events)` lists the events of the
/// database and of all parts. Constants cannot use iterators or allocate, so one loop adds up the
/// length of the array, and a second one fills it. `$own` must not be empty.
#[macro_export]
macro_rules! collect_keywords {
    ($own:expr, |$kind:ident| $table:expr) => {{
        use $crate::KINDS;
        const LEN: usize = {
            let (mut len, mut kinds) = ($own.len(), KINDS);
            while let [$kind, rest @ ..] = kinds {
                (len, kinds) = (len + $table.len(), rest);
            }
            len
        };
        &{
            let (mut all, mut kinds) = ([$own[0]; LEN], KINDS);
            let (own, mut unfilled) = all.split_at_mut($own.len());
            own.copy_from_slice($own);
            while let [$kind, rest @ ..] = kinds {
                let (target, tail) = unfilled.split_at_mut($table.len());
                target.copy_from_slice($table);
                (kinds, unfilled) = (rest, tail);
            }
            all
        }
    }};
}

/// A parsed part command. Two are equal if their texts are.
#[derive(Debug)]
pub struct Deployment {
    /// The position of the part's kind in `KINDS`, which is the order that statements pass through.
    pub(super) layer: usize,
    /// The word after the keyword, which for most parts names a table.
    pub name: Rc<str>,
    /// The command without its timing clause and subject.
    pub text: Rc<str>,
    pub spec: Rc<dyn PartSpec>,
}

impl Deployment {
    /// Parses the text after `keyword`, if that names a kind of part.
    pub fn parse(keyword: &str, reader: &mut Reader<'_, '_>) -> ParseResult<Option<Self>> {
        let Some(layer) = KINDS.iter().position(|kind| kind.command.keyword == keyword) else {
            return Ok(None);
        };
        // The text is rebuilt from the tokens, so that spacing does not affect equality.
        let mut words = Vec::from([keyword]);
        words.extend(reader.line().tokens[reader.position()..].iter().map(|token| token.raw));
        let text = words.join(" ").replace(" ,", ",");
        let expected = alloc::format!("a name, as in `{}`", KINDS[layer].example);
        let name: Rc<str> = reader.word(&expected)?.into();
        let spec = (KINDS[layer].parse)(Rc::clone(&name), reader)?;
        Ok(Some(Self { layer, name, text: text.into(), spec }))
    }

    /// Whether this is the command `keyword name`, such as `salt posts`.
    pub(super) fn is(&self, keyword: &str, name: &str) -> bool {
        self.kind().command.keyword == keyword && *self.name == *name
    }

    /// For a part that finishes the workload's writes later, the metric that counts its remaining
    /// work.
    pub fn backlog_metric(&self) -> Option<&'static str> {
        match self.kind().command.keyword {
            "buffer" => Some("unflushed-writes"),
            "consumer" | "standby" => Some("consumer-backlog"),
            "saga" => Some("sagas-open"),
            _ => None,
        }
    }

    /// Whether the part may still change the workload's tables after the traffic has stopped.
    pub fn has_background_work(&self) -> bool {
        self.backlog_metric().is_some()
            || matches!(self.kind().command.keyword, "migrate-column" | "expire" | "retention")
    }

    /// The keyword and the name, as in `cache posts`.
    pub fn label(&self) -> String {
        alloc::format!("{} {}", self.kind().command.keyword, self.name)
    }

    /// Explains why the two parts cannot be combined, if either of them objects.
    pub(super) fn describe_conflict(&self, other: &Self) -> Option<String> {
        let reason = self.spec.conflict(other).or_else(|| other.spec.conflict(self))?;
        Some(alloc::format!("it conflicts with `{}`, because {reason}", other.label()))
    }

    #[must_use]
    pub fn kind(&self) -> &'static PartKind {
        &KINDS[self.layer]
    }
}

impl PartialEq for Deployment {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Deployment {}

impl Hash for Deployment {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}
