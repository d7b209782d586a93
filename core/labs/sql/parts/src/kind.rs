//! Describes the commands that deploy parts.
//!
//! A `PartKind` is the static description of one command, from which the parser, the reference and
//! the settings form take their keywords. A `Deployment` is one use of that command in a scenario.
//!
//! The crate root defines *part*.

use crate::bugs::PartBug;
use crate::{Footprint, KINDS, PartSpec};
use alloc::rc::Rc;
use alloc::string::String;
use core::hash::{Hash, Hasher};
use shardlab_base::text::token::Token;
use shardlab_base::text::{CommandDoc, InvariantDoc, KeywordDoc, MetricDoc, ParseResult, Reader};
use shardlab_runtime::lab::BugDoc;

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
    pub background_work: BackgroundWork,
    pub options: &'static [OptionHelp],
    pub metrics: &'static [MetricDoc],
    /// Checked in every run that deploys the part.
    pub invariants: &'static [InvariantDoc],
    /// The kinds of trace event that serve as triggers and timeline markers.
    pub events: &'static [KeywordDoc],
    /// The planted bugs, which show that the part's checks can fail.
    pub bugs: &'static [BugDoc<PartBug>],
    /// Parses the options. It receives the part's name, and a reader at the comma after that name.
    pub parse: Parser,
}

/// Whether a part may still change the workload's tables after the traffic has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackgroundWork {
    None,
    /// The part finishes the workload's writes later, and this metric counts its remaining work.
    Backlog(&'static str),
    /// The part changes tables on its own schedule, as when it deletes expired rows.
    Unmeasured,
}

/// The documentation of one option of a part's command.
#[derive(Clone, Copy, Debug)]
pub struct OptionHelp {
    pub keyword: &'static str,
    pub description: &'static str,
    /// The option as it may be written, such as `ttl 1s`. For a flag, this is the keyword.
    pub example: &'static str,
    /// The description followed by any example, as in "lifetime of an entry: ttl 1s".
    pub full_text: &'static str,
}

/// Builds an `OptionHelp` from a keyword, a description and, unless it is a flag, an example.
macro_rules! option_help {
    ($keyword:literal, $description:literal $(,)?) => {
        $crate::OptionHelp {
            keyword: $keyword,
            description: $description,
            example: $keyword,
            full_text: $description,
        }
    };
    ($keyword:literal, $description:literal, $example:literal $(,)?) => {
        $crate::OptionHelp {
            keyword: $keyword,
            description: $description,
            example: $example,
            full_text: concat!($description, ": ", $example),
        }
    };
}
pub(crate) use option_help;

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
    /// Whether this only records the removal of the part (see `change`).
    pub is_tombstone: bool,
}

impl Deployment {
    /// Parses the text after `keyword`, if that names a kind of part.
    pub fn parse(keyword: &str, reader: &mut Reader<'_, '_>) -> ParseResult<Option<Self>> {
        let Some(layer) = KINDS.iter().position(|kind| kind.command.keyword == keyword) else {
            return Ok(None);
        };
        // The text is rebuilt from the tokens, so that spacing does not affect equality.
        let arguments = join_tokens(&reader.line().tokens[reader.position()..]);
        let text = alloc::format!("{keyword} {arguments}");
        let expected = alloc::format!("a name, as in `{}`", KINDS[layer].example);
        let name: Rc<str> = reader.word(&expected)?.into();
        let spec = (KINDS[layer].parse)(Rc::clone(&name), reader)?;
        Ok(Some(Self { layer, name, text: text.into(), spec, is_tombstone: false }))
    }

    /// Whether both have the same kind and name, so that the later one retires the earlier.
    pub(super) fn is_same_part(&self, other: &Self) -> bool {
        self.layer == other.layer && self.name == other.name
    }

    /// Whether this is the command `keyword name`, such as `salt posts`.
    pub(super) fn is(&self, keyword: &str, name: &str) -> bool {
        self.kind().command.keyword == keyword && *self.name == *name
    }

    /// For a part that finishes the workload's writes later, the metric that counts its remaining
    /// work.
    pub fn backlog_metric(&self) -> Option<&'static str> {
        match self.kind().background_work {
            BackgroundWork::Backlog(metric) => Some(metric),
            BackgroundWork::None | BackgroundWork::Unmeasured => None,
        }
    }

    /// Whether the part may still change the workload's tables after the traffic has stopped.
    pub fn has_background_work(&self) -> bool {
        self.kind().background_work != BackgroundWork::None
    }

    /// Whether the part changes tables on its own schedule, rather than in response to writes.
    pub fn has_own_schedule(&self) -> bool {
        self.kind().background_work == BackgroundWork::Unmeasured
    }

    #[must_use]
    pub fn footprint(&self) -> Footprint<'_> {
        self.spec.footprint(&self.name)
    }

    /// The keyword and the name, as in `cache posts`.
    pub fn label(&self) -> String {
        alloc::format!("{} {}", self.kind().command.keyword, self.name)
    }

    /// Explains why the two parts cannot be combined, if either of them objects.
    pub(super) fn describe_conflict(&self, other: &Self) -> Option<String> {
        let reason = self.spec.conflict(other).or_else(|| other.spec.conflict(self))?;
        Some(other.describe_as_conflict(reason))
    }

    /// Explains that some other part cannot be combined with this one.
    pub(super) fn describe_as_conflict(&self, reason: &str) -> String {
        alloc::format!("it conflicts with `{}`, because {reason}", self.label())
    }

    #[must_use]
    pub fn kind(&self) -> &'static PartKind {
        &KINDS[self.layer]
    }
}

/// Joins tokens with spaces, except before a comma. The result can be extended and parsed again.
pub(crate) fn join_tokens(tokens: &[Token<'_>]) -> String {
    let mut text = String::new();
    for token in tokens {
        if !text.is_empty() && token.raw != "," {
            text.push(' ');
        }
        text.push_str(&token.closed());
    }
    text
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

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::text::token::tokenize;

    #[test]
    fn quoted_text_keeps_a_space_before_a_comma_and_is_closed() {
        let lines = tokenize("users all , matching \"a ,b");
        assert_eq!(join_tokens(&lines[0].tokens), "users all, matching \"a ,b\"");
    }
}
