//! `shardlab keywords`: searches the reference of the scenario language.
//!
//! The engine searches for one term, and this module combines several. Without terms it prints the
//! whole reference, from which `docs/reference/scenarios.md` is generated.

use shardlab::LABS;
use shardlab::session::{ReferenceEntry, ReferenceSection, search_reference};

/// Entries that match all terms or, failing that, any term. A term may be a phrase.
fn search(terms: &[String]) -> Vec<ReferenceSection> {
    let hits_per_term: Vec<Vec<ReferenceSection>> =
        terms.iter().map(|term| search_reference(LABS, term)).collect();
    // The whole reference, reduced to the entries that match at least `min_terms` of the terms.
    let matching = |min_terms: usize| {
        let mut sections = search_reference(LABS, "");
        for ReferenceSection { title, entries } in &mut sections {
            entries.retain(|entry| {
                hits_per_term.iter().filter(|hits| contains(hits, title, entry)).count()
                    >= min_terms
            });
        }
        sections.retain(|section| !section.entries.is_empty());
        sections
    };
    let matching_all = matching(terms.len());
    if matching_all.is_empty() { matching(1) } else { matching_all }
}

fn contains(sections: &[ReferenceSection], title: &str, entry: &ReferenceEntry) -> bool {
    sections.iter().any(|section| section.title == title && section.entries.contains(entry))
}

/// Returns whether anything matched.
pub fn print_keywords(terms: &[String]) -> bool {
    let sections = search(terms);
    for section in &sections {
        println!("{}", section.title);
        for entry in &section.entries {
            println!(
                "  {:<18} {}\n  {:<18} {}",
                entry.keyword, entry.description, "", entry.example
            );
        }
        println!();
    }
    if sections.is_empty() {
        println!("No keyword matches {:?}.", terms.join(" "));
    }
    !sections.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matching_keywords(terms: &[&str]) -> Vec<&'static str> {
        let terms: Vec<String> = terms.iter().map(|term| (*term).to_owned()).collect();
        search(&terms)
            .into_iter()
            .flat_map(|section| section.entries)
            .map(|entry| entry.keyword)
            .collect()
    }

    #[test]
    fn matches_all_terms_then_falls_back_to_any() {
        assert_eq!(
            matching_keywords(&[]).len(),
            search_reference(LABS, "").iter().map(|section| section.entries.len()).sum::<usize>()
        );
        let matching_both = matching_keywords(&["disk", "full"]);
        assert!(
            matching_both.contains(&"full") && !matching_both.contains(&"crash"),
            "{matching_both:?}"
        );
        assert!(matching_both.len() < matching_keywords(&["disk"]).len());
        // No entry matches both terms.
        let matching_either = matching_keywords(&["busy", "majority-durable"]);
        assert!(
            matching_either.contains(&"busy") && matching_either.contains(&"majority-durable"),
            "{matching_either:?}"
        );
        // The phrase comes from the description of `crash`.
        assert_eq!(matching_keywords(&["names the current leader"]), ["crash"]);
        assert!(matching_keywords(&["no such word at all"]).is_empty());
    }
}
