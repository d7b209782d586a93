//! Divides the text of a beat into sentences.
//!
//! The checker limits their number. The page shows the first one while the run plays, so that the
//! reader knows where to look, and the second on arrival.

/// The sentences of a Markdown text, without the white space between them. A sentence ends with a
/// word, so the point in `2.5` or `orders.id` ends none. Text that follows the last full stop, such
/// as a statement of SQL, belongs to the last sentence.
#[must_use]
pub fn sentences(markdown: &str) -> Vec<&str> {
    let mut starts = vec![0];
    let mut offset = 0;
    for word in markdown.split_inclusive(char::is_whitespace) {
        offset += word.len();
        if word.trim_end().trim_end_matches(['*', '"', '”', ')']).ends_with(['.', '?', '!']) {
            starts.push(offset);
        }
    }
    // No sentence starts after the last full stop, unless the text has none.
    starts.truncate((starts.len() - 1).max(1));
    starts.push(markdown.len());
    starts.windows(2).map(|bounds| markdown[bounds[0]..bounds[1]].trim()).collect()
}

#[cfg(test)]
mod tests {
    use super::sentences;

    #[test]
    fn a_sentence_ends_only_at_the_end_of_a_word() {
        assert_eq!(
            sentences("It took 2.5 s to read `orders.id`.\n\nAnn hears “done.” **Why?**"),
            ["It took 2.5 s to read `orders.id`.", "Ann hears “done.”", "**Why?**"]
        );
    }

    #[test]
    fn no_text_is_lost() {
        assert_eq!(sentences("One. Two. `select 1`"), ["One.", "Two. `select 1`"]);
        assert_eq!(sentences("`select 1`"), ["`select 1`"]);
    }
}
