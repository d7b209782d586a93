//! Definitions of the scenario language's keywords, and spelling suggestions.
//!
//! Each crate lists its keywords in constant tables, from which the parser, completion and the
//! reference are driven. A command, an invariant and a [metric](super::metric) each have a struct.
//! Other keywords, such as options and events, need only a [`KeywordDoc`].

/// A keyword and its one-line description.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeywordDoc {
    pub keyword: &'static str,
    /// May end in a colon and comma-separated examples, as in `the disk's capacity: size 10MB`.
    pub description: &'static str,
}

impl KeywordDoc {
    #[must_use]
    pub const fn new(keyword: &'static str, description: &'static str) -> Self {
        Self { keyword, description }
    }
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

/// The candidate that `word` most likely misspells, if any is close enough. One edit is tolerated,
/// plus another for every three characters of `word`. The first candidate wins a tie.
#[must_use]
pub fn nearest<'w>(word: &str, candidates: impl Iterator<Item = &'w str>) -> Option<&'w str> {
    let length = |word: &str| word.chars().take(MAX_COMPARED_CHARS).count();
    let word_len = length(word);
    // Exclusive bound on the distance.
    let mut limit = 2 + word.chars().count() / 3;
    let mut best = None;
    for candidate in candidates {
        // The length difference is a lower bound on the distance.
        if length(candidate).abs_diff(word_len) >= limit {
            continue;
        }
        let distance = edit_distance(word, candidate);
        if distance < limit {
            (limit, best) = (distance, Some(candidate));
        }
    }
    best
}

/// Longer words are compared by their prefix, which lets the distance table live on the stack.
const MAX_COMPARED_CHARS: usize = 24;

/// Optimal string alignment (restricted Damerau-Levenshtein) distance, ignoring ASCII case.
fn edit_distance(left: &str, right: &str) -> usize {
    let mut a = ['\0'; MAX_COMPARED_CHARS];
    let mut b = ['\0'; MAX_COMPARED_CHARS];
    let copy_lowercase = |text: &str, into: &mut [char; MAX_COMPARED_CHARS]| {
        let mut len = 0;
        for (slot, ch) in into.iter_mut().zip(text.chars()) {
            *slot = ch.to_ascii_lowercase();
            len += 1;
        }
        len
    };
    let (m, n) = (copy_lowercase(left, &mut a), copy_lowercase(right, &mut b));
    // `distances[i][j]` is the number of insertions, deletions, substitutions and swaps of
    // neighbours that turn the first `i` characters of `a` into the first `j` of `b`.
    let mut distances = [[0; MAX_COMPARED_CHARS + 1]; MAX_COMPARED_CHARS + 1];
    for i in 0..=m {
        for j in 0..=n {
            distances[i][j] = if i == 0 || j == 0 {
                i + j
            } else {
                let substitution = distances[i - 1][j - 1] + usize::from(a[i - 1] != b[j - 1]);
                let mut min_cost =
                    substitution.min(distances[i - 1][j] + 1).min(distances[i][j - 1] + 1);
                if i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] {
                    min_cost = min_cost.min(distances[i - 2][j - 2] + 1);
                }
                min_cost
            };
        }
    }
    distances[m][n]
}
