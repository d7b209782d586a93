//! Splits scenario text into statements whose tokens keep their source positions.
//!
//! The builder never prints a parsed scenario back to text, which would lose the user's comments
//! and layout. Instead, each edit is a set of splices that replace a few byte ranges of the
//! original.

use std::ops::Range;

use shardlab_base::Duration;
use shardlab_base::text::parse_quantity;
use shardlab_base::text::quantity::is_unit;
use shardlab_base::text::token::{Token, tokenize};

/// One replacement in the scenario text: a byte range and its new text. An empty range inserts, and
/// an empty text deletes.
pub(crate) struct Splice {
    bytes: Range<usize>,
    text: String,
}

/// One statement of a scenario, in the form `[at TIME] [subject:] keyword [name:] option, option`.
pub(crate) struct Statement<'t> {
    pub(crate) tokens: Vec<Token<'t>>,
    /// The statement's range in the text, including continuation lines, comments and the final
    /// newline.
    pub(crate) bytes: Range<usize>,
    keyword_index: usize,
}

/// Splits a scenario into its statements. Each extends to the start of the next.
pub(crate) fn statements(text: &str) -> Vec<Statement<'_>> {
    let lines = tokenize(text);
    let next_starts = lines.iter().skip(1).map(|line| line.start as usize);
    let ends: Vec<_> = next_starts.chain([text.len()]).collect();
    let lines = lines.into_iter().zip(ends);
    lines.filter_map(|(line, end)| Statement::new(line.tokens, line.start as usize..end)).collect()
}

/// The number of tokens in a leading `at` or `after` clause.
fn timing_length(tokens: &[Token<'_>]) -> usize {
    match tokens {
        [word, time @ ..] if matches!(word.raw, "at" | "after") => 1 + value_length(time),
        _ => 0,
    }
}

/// The number of tokens in the value that `tokens` begins with. That is one, unless the unit of a
/// quantity is a token of its own, as in `100 ms`.
pub(crate) fn value_length(tokens: &[Token<'_>]) -> usize {
    match tokens {
        [number, unit, ..] if number.raw.ends_with(char::is_numeric) && is_unit(unit.raw) => 2,
        _ => 1,
    }
}

/// Whether `word` begins an option of a built-in workload: it is a keyword, or a number that is not
/// the value of the keyword before it.
fn starts_workload_option(previous: &str, word: &str) -> bool {
    let keywords = ["isolation", "check", "for", "from", "remote-lines", "remote-payments"];
    let expects_value =
        keywords.contains(&previous) || matches!(previous, "hot-key" | "gets" | "zipf");
    let starts_override =
        matches!(word, "closed" | "mix" | "keys" | "no" | "hot-key") && previous != "no";
    keywords.contains(&word)
        || starts_override
        || (word.starts_with(char::is_numeric) && !expects_value)
}

impl<'t> Statement<'t> {
    /// Returns `None` if no keyword follows the timing and the subject.
    fn new(tokens: Vec<Token<'t>>, bytes: Range<usize>) -> Option<Self> {
        let timing = timing_length(&tokens);
        let has_subject = tokens.get(timing + 1).is_some_and(|token| token.raw == ":");
        let keyword_index = if has_subject { timing + 2 } else { timing };
        (keyword_index < tokens.len()).then_some(Self { tokens, bytes, keyword_index })
    }

    pub(crate) fn keyword(&self) -> Token<'t> {
        self.tokens[self.keyword_index]
    }

    /// The tokens of the `at` or `after` clause, if the statement has one.
    pub(crate) fn timing(&self) -> &[Token<'t>] {
        &self.tokens[..timing_length(&self.tokens)]
    }

    /// The time in a valid `after` clause.
    pub(crate) fn delay(&self) -> Option<Duration> {
        if !self.starts_with("after") {
            return None;
        }
        let words = &self.timing()[1..];
        let time: String = words.iter().map(|token| token.raw).collect();
        u64::try_from(parse_quantity(&time)?.millionths).ok().map(Duration)
    }

    /// The tokens before the keyword: the timing and the subject.
    pub(crate) fn prefix(&self) -> &[Token<'t>] {
        &self.tokens[..self.keyword_index]
    }

    /// Whether the very first token is `word`. For a timed statement, that token is `at` or `after`
    /// rather than the keyword.
    pub(crate) fn starts_with(&self, word: &str) -> bool {
        self.tokens[0].raw == word
    }

    /// The name between the keyword and a colon, such as `a` in `sql a: 4 shards`.
    pub(crate) fn name(&self) -> Option<Token<'t>> {
        match self.tokens[self.keyword_index..] {
            [_, name, colon, ..] if colon.raw == ":" => Some(name),
            _ => None,
        }
    }

    /// The tokens after the keyword and the name.
    pub(crate) fn body(&self) -> &[Token<'t>] {
        let name_and_colon = if self.name().is_some() { 2 } else { 0 };
        &self.tokens[self.keyword_index + 1 + name_and_colon..]
    }

    /// The comma-separated groups of tokens in the body. No group is empty. `workload` may omit all
    /// commas, as in `workload bank 10 accounts 5/s`, and `place` the one after its strategy.
    pub(crate) fn options(&self) -> impl Iterator<Item = &[Token<'t>]> {
        self.body().split(|token| token.raw == ",").flat_map(move |group| {
            group.chunk_by(move |previous, next| match self.keyword().raw {
                "workload" => !starts_workload_option(previous.raw, next.raw),
                "place" => previous.start != self.body()[0].start,
                _ => true,
            })
        })
    }

    /// Whether the keyword or a token of the body is one of `words`.
    pub(crate) fn has_any(&self, words: &[&str]) -> bool {
        words.contains(&self.keyword().raw)
            || self.body().iter().any(|token| words.contains(&token.raw))
    }

    /// Adds an option after the existing ones.
    pub(crate) fn append(&self, option: &str) -> Splice {
        let last = self.tokens[self.tokens.len() - 1];
        let comma = if self.body().is_empty() || last.raw == "," { "" } else { "," };
        insertion(last.end() as usize, format!("{comma} {option}"))
    }

    /// Adds an option before the existing ones.
    pub(crate) fn prepend(&self, option: &str) -> Splice {
        match self.body().first() {
            Some(first) => insertion(first.start as usize, format!("{option}, ")),
            None => self.append(option),
        }
    }

    /// Removes consecutive tokens, with one comma if they are a whole option.
    pub(crate) fn remove(&self, text: &str, tokens: &[Token<'_>]) -> Vec<Splice> {
        let bytes = span(tokens);
        let before = self.body().iter().rfind(|token| (token.start as usize) < bytes.start);
        let after = self.body().iter().find(|token| token.start as usize >= bytes.end);
        // An option has a comma or the end of the body on each side.
        let is_whole_option = before.iter().chain(&after).all(|token| token.raw == ",");
        // The second option takes the place of the first, unless a comment lies between them.
        // Otherwise the first could leave a blank line, which would end the statement.
        if before.is_none()
            && let Some([comma, next, ..]) = self.body().get(tokens.len()..)
            && comma.raw == ","
            && !text[bytes.end..next.start as usize].contains('#')
        {
            return vec![deletion(bytes.start..next.start as usize)];
        }
        // The space before the tokens is removed with them, unless it is indentation, which marks a
        // continuation line.
        let head = &text[..bytes.start];
        let has_space = head.ends_with(' ') && !head.trim_end_matches(' ').ends_with('\n');
        let mut splices = vec![deletion(bytes.start - usize::from(has_space)..bytes.end)];
        if is_whole_option && let Some(comma) = before.or(after) {
            splices.push(deletion(span(&[*comma])));
        }
        // A line that is left blank would cut off the continuation lines after it.
        let edited = splice(&text[..self.bytes.end], splices);
        let lines = edited[self.bytes.start..].split_inclusive('\n');
        let remaining = lines.filter(|line| !line.trim().is_empty()).collect();
        vec![replacement(self.bytes.clone(), remaining)]
    }

    pub(crate) fn delete(&self) -> Splice {
        deletion(self.bytes.clone())
    }
}

/// Prepares text that the user typed for insertion into the middle of a statement.
///
/// # Errors
/// Refuses a comment or an open string, either of which would swallow the text after it.
pub(crate) fn single_line(input: &str) -> Result<String, String> {
    // A `--` after an odd number of apostrophes is inside a SQL string.
    let has_inner_sql_comment = input.match_indices("--").any(|(offset, _)| {
        input[..offset].matches('\'').count().is_multiple_of(2) && input[offset..].contains('\n')
    });
    if has_inner_sql_comment {
        return Err("the lines are joined, so write a `--` comment as `/* … */`".to_owned());
    }
    let joined = input.replace('\n', " ");
    for line in tokenize(&joined) {
        if line.comment.is_some() {
            return Err("a value cannot contain a `#` comment".to_owned());
        }
        if line.tokens.iter().any(Token::is_unclosed) {
            return Err("a closing quotation mark is missing".to_owned());
        }
    }
    Ok(joined)
}

/// The bytes of one or more consecutive tokens.
pub(crate) fn span(tokens: &[Token<'_>]) -> Range<usize> {
    tokens[0].start as usize..tokens[tokens.len() - 1].end() as usize
}

/// The text of the tokens, separated by single spaces.
pub(crate) fn join(tokens: &[Token<'_>]) -> String {
    tokens.iter().map(Token::closed).collect::<Vec<_>>().join(" ")
}

pub(crate) fn insertion(offset: usize, text: String) -> Splice {
    replacement(offset..offset, text)
}

pub(crate) fn deletion(bytes: Range<usize>) -> Splice {
    replacement(bytes, String::new())
}

pub(crate) fn replacement(bytes: Range<usize>, text: String) -> Splice {
    Splice { bytes, text }
}

/// Applies splices whose ranges are disjoint. They are applied from the end of the text to its
/// start, so that no replacement shifts the ranges still to come.
pub(crate) fn splice(text: &str, splices: impl IntoIterator<Item = Splice>) -> String {
    let mut splices = Vec::from_iter(splices);
    splices.sort_by_key(|splice| (splice.bytes.start, splice.bytes.end));
    let mut text = text.to_owned();
    for splice in splices.into_iter().rev() {
        text.replace_range(splice.bytes, &splice.text);
    }
    text
}
