//! Words with their meanings, and the one that was probably meant.

/// A word and its meaning in a line.
pub type Entry = (&'static str, &'static str);

/// The nearest word of a list, if it is near enough to be meant; the first of several.
#[must_use]
pub fn nearest<'w>(word: &str, words: impl Iterator<Item = &'w str>) -> Option<&'w str> {
    let length = |word: &str| word.chars().take(LONGEST).count();
    let own = length(word);
    // What is found must be nearer than this.
    let mut limit = 2 + word.chars().count() / 3;
    let mut found = None;
    for known in words {
        // So many letters must be added or dropped at least.
        if length(known).abs_diff(own) >= limit {
            continue;
        }
        let distance = distance(word, known);
        if distance < limit {
            (limit, found) = (distance, Some(known));
        }
    }
    found
}

/// Of a longer word, only the beginning is compared.
const LONGEST: usize = 24;

/// How many letters must be added, dropped, changed or swapped.
fn distance(one: &str, two: &str) -> usize {
    let mut a = ['\0'; LONGEST];
    let mut b = ['\0'; LONGEST];
    let take = |text: &str, into: &mut [char; LONGEST]| {
        let mut len = 0;
        for (place, letter) in into.iter_mut().zip(text.chars()) {
            *place = letter.to_ascii_lowercase();
            len += 1;
        }
        len
    };
    let (m, n) = (take(one, &mut a), take(two, &mut b));
    let mut rows = [[0; LONGEST + 1]; LONGEST + 1];
    for i in 0..=m {
        for j in 0..=n {
            rows[i][j] = if i == 0 || j == 0 {
                i + j
            } else {
                let change = rows[i - 1][j - 1] + usize::from(a[i - 1] != b[j - 1]);
                let mut least = change.min(rows[i - 1][j] + 1).min(rows[i][j - 1] + 1);
                if i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] {
                    least = least.min(rows[i - 2][j - 2] + 1);
                }
                least
            };
        }
    }
    rows[m][n]
}
