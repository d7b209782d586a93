//! Parses the statements that declare clusters.
//!
//! The first keyword selects the lab. This module checks the cluster's name and the limit on the
//! number of clusters, and the lab parses the options.

use super::ast::{ClusterSpec, Scenario};
use crate::lab::{LabInfo, ParsedCluster};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};

/// Parses a declaration such as `ring a: 4 nodes, 150 vnodes` or `ids a: ulid, 3 nodes`.
pub(super) fn parse_cluster(
    reader: &mut Reader<'_, '_>,
    scenario: &mut Scenario,
) -> ParseResult<()> {
    let keyword = reader.word("a cluster kind")?;
    let has_name = reader.peek_second().is_some_and(|token| token.raw == ":");
    let name = if has_name { String::from(reader.word("a name")?) } else { String::new() };
    reader.accept(":");
    let Some(lab) = scenario.labs.declared_by(keyword) else {
        return reader.fail(format!("unknown cluster kind `{keyword}`"));
    };
    // `plural` is the lab's noun for its clusters. Labs with the same noun share one limit.
    let (plural, limit) = (lab.info.plural_noun, lab.info.max_clusters);
    let existing_clusters = || scenario.clusters.iter();
    let similar = existing_clusters().filter(|other| other.lab_spec.lab().plural_noun == plural);
    if similar.count() == limit {
        return reader.fail(format!("too many {plural} (at most {limit})"));
    }
    if scenario.cluster_names().any(|other| other == name) {
        let message = if name.is_empty() {
            let options = example_options(lab.info, keyword);
            format!("multiple {plural} need names, such as `{keyword} a: {options}`")
        } else {
            format!("name `{name}` is already defined")
        };
        return reader.fail(message);
    }
    let code = lab.require_code(reader)?;
    let ParsedCluster { spec: lab_spec, common } = (code.parse_cluster)(keyword, reader)?;
    let other_specs = Vec::from_iter(existing_clusters().map(|other| &other.lab_spec));
    lab_spec.check_shared_limits(reader, &other_specs)?;
    scenario.add_cluster(ClusterSpec { name, lab_spec, common });
    Ok(())
}

/// The options in the lab's example for `keyword`: `3 nodes` if the example is `raft a: 3 nodes`.
fn example_options(lab: &LabInfo, keyword: &str) -> &'static str {
    let Some(example) = lab.examples.iter().find(|example| example.keyword == keyword) else {
        return "";
    };
    example.line.trim_start_matches(keyword).trim_start().trim_start_matches("a: ")
}
