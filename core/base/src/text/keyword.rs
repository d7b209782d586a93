//! Definitions of the scenario language's keywords.
//!
//! Each crate lists its keywords in constant tables, from which the parser, completion and the
//! reference are driven. A command, an invariant and a [metric](super::metric) each have a struct.
//! Other keywords, such as options and events, need only a [`KeywordDoc`].

/// A keyword with its one-line description and an example of its use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeywordDoc {
    pub keyword: &'static str,
    /// The line that completion and the reference show beside the keyword.
    pub description: &'static str,
    /// The keyword as it may be written, such as `size 10MB`.
    pub example: &'static str,
}

impl KeywordDoc {
    /// Documents a keyword that is its own example, such as a flag or an event. For one that takes
    /// a value, use [`crate::keyword_doc`].
    #[must_use]
    pub const fn new(keyword: &'static str, description: &'static str) -> Self {
        Self { keyword, description, example: keyword }
    }
}

/// Builds a [`KeywordDoc`] from a keyword, a help text, an example and, optionally, a text that
/// lists alternatives. The description joins them, as in `the disk's capacity: size 10MB, or none`.
/// This is a macro because a `const fn` cannot join strings.
#[macro_export]
macro_rules! keyword_doc {
    ($keyword:literal, $help:literal, $example:literal $(, $alternatives:literal)? $(,)?) => {
        $crate::text::KeywordDoc {
            keyword: $keyword,
            description: concat!($help, ": ", $example $(, ", ", $alternatives)?),
            example: $example,
        }
    };
}

/// A keyword that begins a statement, and a scenario line that shows its use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeywordExample {
    pub keyword: &'static str,
    pub line: &'static str,
}

impl KeywordExample {
    #[must_use]
    pub const fn new(keyword: &'static str, line: &'static str) -> Self {
        Self { keyword, line }
    }
}

/// An entry of any keyword table, as completion and error messages see it.
pub trait KeywordEntry: Copy {
    fn keyword(&self) -> &'static str;

    /// The line that is shown beside the keyword.
    fn description(&self) -> &'static str;

    fn keyword_doc(self) -> KeywordDoc {
        KeywordDoc::new(self.keyword(), self.description())
    }
}

impl KeywordEntry for KeywordDoc {
    #[inline]
    fn keyword(&self) -> &'static str {
        self.keyword
    }

    fn description(&self) -> &'static str {
        self.description
    }

    fn keyword_doc(self) -> KeywordDoc {
        self
    }
}

/// A command that a lab adds to the scenario language. Built by [`crate::command_doc`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommandDoc {
    pub keyword: &'static str,
    pub help: &'static str,
    /// A use of the command without a timing clause, such as `campaign n3`.
    pub example: &'static str,
    /// The help text, a colon and the example.
    pub description: &'static str,
}

/// Builds a [`CommandDoc`] from a keyword, a help text and an example. This is a macro because a
/// `const fn` cannot join strings.
#[macro_export]
macro_rules! command_doc {
    ($keyword:literal, $help:literal, $example:literal $(,)?) => {
        $crate::text::CommandDoc {
            keyword: $keyword,
            help: $help,
            example: $example,
            description: concat!($help, ": ", $example),
        }
    };
}

impl KeywordEntry for CommandDoc {
    fn keyword(&self) -> &'static str {
        self.keyword
    }

    fn description(&self) -> &'static str {
        self.description
    }
}

/// A property that `expect` can assert, such as `durable` in `expect durable`.
///
/// The page reports a verdict with `held` or `violated`, which are templates like those of a
/// [metric](super::metric). One may end in ` ({value})`, which stands for the checker's finding and
/// is omitted if that is long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvariantDoc {
    pub keyword: &'static str,
    /// One line for completion, tooltips and the reference.
    pub help: &'static str,
    /// Must also read well after "the run did not test whether".
    pub held: &'static str,
    pub violated: &'static str,
}

impl KeywordEntry for InvariantDoc {
    #[inline]
    fn keyword(&self) -> &'static str {
        self.keyword
    }

    fn description(&self) -> &'static str {
        self.help
    }
}

/// Whether a table has an entry for `keyword`.
#[must_use]
pub fn contains_keyword(table: &[impl KeywordEntry], keyword: &str) -> bool {
    table.iter().any(|entry| entry.keyword() == keyword)
}
