//! `shardlab words`: searches the keyword reference.

use shardlab::LABS;
use shardlab::session::{BookEntry, Chapter, book_on};

/// Entries that match all terms or, failing that, any term. A term may be a phrase.
fn found(sought: &[String]) -> Vec<Chapter> {
    let all = book_on(LABS, "");
    let speak: Vec<Vec<Chapter>> = sought.iter().map(|one| book_on(LABS, one)).collect();
    let such = |least: usize| -> Vec<Chapter> {
        let kept = all.iter().map(|chapter| {
            let speaks = |one: &&BookEntry| {
                let of_each = speak.iter().filter(|chapters| {
                    let same = chapters.iter().filter(|it| it.title == chapter.title);
                    same.flat_map(|it| &it.entries).any(|it| it == *one)
                });
                of_each.count() >= least
            };
            let entries = chapter.entries.iter().filter(speaks).cloned().collect();
            Chapter { title: chapter.title, entries }
        });
        kept.filter(|chapter| !chapter.entries.is_empty()).collect()
    };
    let together = such(sought.len());
    if together.is_empty() { such(1) } else { together }
}

/// Returns whether anything matched.
pub fn words(sought: &[String]) -> bool {
    let chapters = found(sought);
    for chapter in &chapters {
        println!("{}", chapter.title);
        for one in &chapter.entries {
            println!("  {:<18} {}\n  {:<18} {}", one.word, one.meaning, "", one.line);
        }
        println!();
    }
    if chapters.is_empty() {
        println!("No keyword matches {:?}.", sought.join(" "));
    }
    !chapters.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(sought: &[&str]) -> Vec<&'static str> {
        let sought: Vec<String> = sought.iter().map(|one| (*one).to_owned()).collect();
        found(&sought).into_iter().flat_map(|one| one.entries).map(|one| one.word).collect()
    }

    #[test]
    fn several_words_are_looked_for_together_and_else_one_by_one() {
        assert_eq!(
            all(&[]).len(),
            book_on(LABS, "").iter().map(|one| one.entries.len()).sum::<usize>()
        );
        let both = all(&["disk", "full"]);
        assert!(both.contains(&"full") && !both.contains(&"crash"), "{both:?}");
        assert!(both.len() < all(&["disk"]).len());
        // No entry matches both terms.
        let each = all(&["busy", "stored"]);
        assert!(each.contains(&"busy") && each.contains(&"stored"), "{each:?}");
        assert_eq!(all(&["without a word"]), ["crash"]);
        assert!(all(&["no such word at all"]).is_empty());
    }
}
