//! Parses cluster declarations.

use super::command::{ClusterSpec, Scenario};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};

/// Reads `ring a: 4 nodes, 150 vnodes`, `place a: ring, 10 nodes, 150 vnodes` or `ids a: ulid, 3 nodes`.
pub(super) fn cluster(reader: &mut Reader<'_, '_>, scenario: &mut Scenario) -> Read<()> {
    let word = reader.word("a strategy")?;
    let named = reader.peek_second().is_some_and(|token| token.raw == ":");
    let name = if named { String::from(reader.word("a name")?) } else { String::new() };
    reader.accept(":");
    let Some(lab) = scenario.labs.declared_by(word) else {
        return reader.refuse(format!("There is no kind of cluster \"{word}\"."));
    };
    let (what, most) = (lab.info.plural, lab.info.max_clusters);
    let all = || scenario.clusters.iter();
    if all().filter(|other| other.kind.lab().plural == what).count() == most {
        return reader.refuse(format!("A scenario has at most {most} {what}."));
    }
    if scenario.parties().any(|other| other == name) {
        let line =
            lab.info.examples.iter().find(|(other, _)| *other == word).map_or("", |(_, line)| line);
        let such = line.trim_start_matches(word).trim_start();
        return reader.refuse(match name.is_empty() {
            true => format!("Two {what} need names: {word} a: {}", such.trim_start_matches("a: ")),
            false => format!("Something is called \"{name}\" already."),
        });
    }
    let (kind, head) = (lab.parse_cluster)(word, reader)?;
    kind.check(reader, &Vec::from_iter(all().map(|other| &other.kind)))?;
    scenario.add(ClusterSpec { name, kind, head });
    Ok(())
}
