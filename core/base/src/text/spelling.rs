//! Spelling suggestions, for errors such as "unknown keyword `netwrok`; did you mean `network`?".
//!
//! The suggestion is the candidate with the smallest *edit distance*, which is the number of
//! insertions, deletions, substitutions and swaps of neighbours that turn one word into the other.
//! For example, `netwrok` is one swap away from `network`. The distance is computed by dynamic
//! programming: that of two prefixes follows from those of slightly shorter ones.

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
            limit = distance;
            best = Some(candidate);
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
