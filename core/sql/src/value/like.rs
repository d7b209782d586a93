//! LIKE pattern matching.

/// Takes O(text length * pattern length) time at worst.
#[must_use]
pub fn like(text: &str, pattern: &str, escape: Option<char>, ignore_case: bool) -> bool {
    let is_special = |symbol: u8| {
        symbol == b'_' || escape.is_some_and(|it| !it.is_ascii() || it as u8 == symbol)
    };
    if !ignore_case && !pattern.bytes().any(is_special) {
        return matches_segments(text.as_bytes(), pattern.as_bytes());
    }
    let same = |one: char, other: char| {
        one == other || ignore_case && one.to_lowercase().eq(other.to_lowercase())
    };
    let (mut text, mut pattern) = (text.chars(), pattern.chars());
    // On a mismatch, retry from the last `%`, one character later.
    let mut backtrack: Option<(core::str::Chars<'_>, core::str::Chars<'_>)> = None;
    loop {
        let mut next = pattern.clone();
        let is_match = match next.next() {
            Some(symbol) if Some(symbol) == escape => {
                let (literal, ch) = (next.next(), text.next());
                literal.zip(ch).is_some_and(|(one, other)| same(one, other))
            }
            Some('%') => {
                backtrack = Some((text.clone(), next.clone()));
                true
            }
            Some('_') => text.next().is_some(),
            Some(symbol) => text.next().is_some_and(|ch| same(symbol, ch)),
            None if text.as_str().is_empty() => return true,
            None => false,
        };
        if is_match {
            pattern = next;
            continue;
        }
        let Some((from, after)) = &mut backtrack else { return false };
        if from.next().is_none() {
            return false;
        }
        (text, pattern) = (from.clone(), after.clone());
    }
}

/// Fast path for patterns whose only wildcard is `%`.
fn matches_segments(mut text: &[u8], pattern: &[u8]) -> bool {
    let mut parts = pattern.split(|symbol| *symbol == b'%');
    let first = parts.next().unwrap_or_default();
    let Some(last) = parts.next_back() else { return text == first };
    let Some(rest) = text.strip_prefix(first).and_then(|it| it.strip_suffix(last)) else {
        return false;
    };
    text = rest;
    for part in parts.filter(|part| !part.is_empty()) {
        let (head, tail) = (part[0], part[part.len() - 1]);
        // Prefilter on the first and last byte, without branching, before comparing the slice.
        let is_match = |it: &[u8]| (it[0] == head) & (it[it.len() - 1] == tail) && it == part;
        let Some(pos) = text.windows(part.len()).position(is_match) else { return false };
        text = &text[pos + part.len()..];
    }
    true
}

#[cfg(test)]
mod tests {
    use super::like;

    #[test]
    fn matches_patterns() {
        for (text, pattern, is_match) in [
            ("", "", true),
            ("", "%", true),
            ("", "_", false),
            ("abc", "abc", true),
            ("abc", "a%", true),
            ("abc", "%c", true),
            ("abc", "%b%", true),
            ("abc", "a_c", true),
            ("abc", "a_", false),
            ("aXbXc", "a%b%c", true),
            ("aab", "%ab", true),
            ("a", "a%a", false),
            ("abab", "%ab%ab%", true),
            ("aba", "%ab%ba%", false),
            ("50%", "50!%", true),
            ("500", "50!%", false),
            ("ABC", "abc", false),
        ] {
            assert_eq!(like(text, pattern, Some('!'), false), is_match, "{text} LIKE {pattern}");
        }
        assert!(like("ÄBC", "äb_", None, true));
    }
}
