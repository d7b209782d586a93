//! `shardlab keywords`: searches the keyword reference.

use shardlab::LABS;
use shardlab::session::{ReferenceEntry, ReferenceSection, search_reference};

/// Entries that match all terms or, failing that, any term. A term may be a phrase.
fn search(terms: &[String]) -> Vec<ReferenceSection> {
    let all = search_reference(LABS, "");
    let hits_per_term: Vec<Vec<ReferenceSection>> =
        terms.iter().map(|one| search_reference(LABS, one)).collect();
    let matching = |min_terms: usize| -> Vec<ReferenceSection> {
        let filtered = all.iter().map(|chapter| {
            let is_match = |one: &&ReferenceEntry| {
                let matched_terms = hits_per_term.iter().filter(|chapters| {
                    let same = chapters.iter().filter(|it| it.title == chapter.title);
                    same.flat_map(|it| &it.entries).any(|it| it == *one)
                });
                matched_terms.count() >= min_terms
            };
            let entries = chapter.entries.iter().filter(is_match).cloned().collect();
            ReferenceSection { title: chapter.title, entries }
        });
        filtered.filter(|chapter| !chapter.entries.is_empty()).collect()
    };
    let matching_all = matching(terms.len());
    if matching_all.is_empty() { matching(1) } else { matching_all }
}

/// Returns whether anything matched.
pub fn print_keywords(terms: &[String]) -> bool {
    let chapters = search(terms);
    for chapter in &chapters {
        println!("{}", chapter.title);
        for one in &chapter.entries {
            println!("  {:<18} {}\n  {:<18} {}", one.keyword, one.description, "", one.line);
        }
        println!();
    }
    if chapters.is_empty() {
        println!("No keyword matches {:?}.", terms.join(" "));
    }
    !chapters.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(terms: &[&str]) -> Vec<&'static str> {
        let terms: Vec<String> = terms.iter().map(|one| (*one).to_owned()).collect();
        search(&terms).into_iter().flat_map(|section| section.entries).map(|one| one.keyword).collect()
    }

    #[test]
    fn matches_all_terms_then_falls_back_to_any() {
        assert_eq!(
            all(&[]).len(),
            search_reference(LABS, "").iter().map(|one| one.entries.len()).sum::<usize>()
        );
        let both = all(&["disk", "full"]);
        assert!(both.contains(&"full") && !both.contains(&"crash"), "{both:?}");
        assert!(both.len() < all(&["disk"]).len());
        // No entry matches both terms.
        let each = all(&["busy", "majority-durable"]);
        assert!(each.contains(&"busy") && each.contains(&"majority-durable"), "{each:?}");
        assert_eq!(all(&["names the current leader"]), ["crash"]);
        assert!(all(&["no such word at all"]).is_empty());
    }
}
