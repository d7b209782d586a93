//! Gives the checker's anomalies their common names, such as lost update and write skew.
//!
//! Most anomalies are cycles of dependencies between transactions. An *anti-dependency* leads from
//! a transaction that read a version to the one that overwrote it. The checker reports one cycle
//! for each of Adya's classes (1999), which differ in their anti-dependencies:
//!
//! - G0 and G1c have none.
//! - G-single has exactly one.
//! - G-nonadjacent has several, of which no two are consecutive.
//! - G2 has several, and allows consecutive ones.
//!
//! The suffix `-item` means that no predicate read is involved.
//!
//! The common names are narrower than these classes, because they also depend on the rows involved.
//! For example, four clients that lose each other's updates of one row can form cycles of the
//! classes G-single, G2 and G-nonadjacent. The last two are the classes of write skew and long
//! fork, but both of those need two rows, so reporting them would mislead. This module therefore
//! looks at the shape of each cycle, and omits a cycle that only repeats a simpler finding.

use super::verdict::{AnomalyFinding, Phenomenon};
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_check::isolation::{Anomaly, DependencyEdge, DependencyKind};

/// Names the anomalies, most severe first. `has_writes` tells whether the transaction with a given
/// index wrote anything.
pub(crate) fn classify_anomalies(
    has_writes: &dyn Fn(u32) -> bool,
    anomalies: Vec<Anomaly>,
) -> Vec<AnomalyFinding> {
    let has_g_single = anomalies.iter().any(|anomaly| anomaly.name.starts_with("G-single"));
    let mut findings: Vec<AnomalyFinding> = Vec::new();
    for Anomaly { name, edges, .. } in anomalies {
        // These are special cases of anomalies that are also reported under a general name. They
        // affect only `violated_levels`.
        if matches!(name, "G-cursor" | "G-monotonic" | "G-MSR" | "predicate-read-miss") {
            continue;
        }
        let keys = edges.iter().map(|edge| &edge.key).filter(|key| !key.is_empty());
        let mut rows: Vec<String> = keys.cloned().collect();
        rows.sort();
        rows.dedup();
        let phenomenon = phenomenon(has_writes, name, &edges, rows.len());
        let is_compound_cycle = name.starts_with("G2") || name.starts_with("G-nonadjacent");
        let lacks_own_name = rows.len() == 1 || phenomenon == Phenomenon::Other;
        // The G-single finding already describes such a cycle in simpler terms.
        if is_compound_cycle && lacks_own_name && has_g_single {
            continue;
        }
        findings.push(AnomalyFinding { phenomenon, name, rows, edges });
    }
    // A lost update is a G-single cycle on one row, and so explains that row's non-repeatable read.
    let lost_update = findings.iter().find(|finding| finding.phenomenon == Phenomenon::LostUpdate);
    let lost_update_rows = lost_update.map(|finding| finding.rows.clone());
    findings.retain(|finding| {
        finding.phenomenon != Phenomenon::FuzzyRead
            || Some(&finding.rows) != lost_update_rows.as_ref()
    });
    // The checker looks for lost updates only among reads by key. After a scan, one shows up as a
    // cycle on one row in which the reader overwrote the other write without ever reading it.
    if lost_update_rows.is_none() {
        for finding in &mut findings {
            let has_read = finding.edges.iter().any(|edge| edge.kind == DependencyKind::WriteRead);
            if finding.phenomenon == Phenomenon::FuzzyRead && !has_read {
                finding.phenomenon = Phenomenon::LostUpdate;
            }
        }
    }
    omit_cycle_of_intermediate_read(&mut findings);
    findings.sort_by_key(|finding| finding.phenomenon);
    findings
}

/// An intermediate read sees one write of a transaction and misses the next. That forms the same
/// cycle as a non-repeatable read, even if the row is read only once.
fn omit_cycle_of_intermediate_read(findings: &mut Vec<AnomalyFinding>) {
    let reads: Vec<DependencyEdge> = findings
        .iter()
        .filter(|finding| finding.phenomenon == Phenomenon::IntermediateRead)
        .flat_map(|finding| finding.edges.iter().cloned())
        .collect();
    let is_intermediate = |edge: &DependencyEdge| {
        reads.iter().any(|read| (read.from, read.to, &read.key) == (edge.from, edge.to, &edge.key))
    };
    findings.retain(|finding| {
        finding.phenomenon != Phenomenon::FuzzyRead || !finding.edges.iter().any(is_intermediate)
    });
}

/// The common name for an anomaly that the checker calls `name`, and whose `edges` involve
/// `row_count` rows. `Phenomenon` describes the classes.
fn phenomenon(
    has_writes: &dyn Fn(u32) -> bool,
    name: &str,
    edges: &[DependencyEdge],
    row_count: usize,
) -> Phenomenon {
    match name {
        "G0" => Phenomenon::DirtyWrite,
        "G1a" => Phenomenon::DirtyRead,
        "G1b" => Phenomenon::IntermediateRead,
        "G1c" => Phenomenon::CircularFlow,
        "lost-update" => Phenomenon::LostUpdate,
        "G-single-item" if row_count == 1 => Phenomenon::FuzzyRead,
        "G-single-item" => Phenomenon::ReadSkew,
        "G-single" => Phenomenon::Phantom,
        "G-nonadjacent" | "G-nonadjacent-item" if is_long_fork(edges) => Phenomenon::LongFork,
        "G2" if edges.iter().any(|edge| edge.kind == DependencyKind::PredicateReadWrite) => {
            Phenomenon::PhantomSkew
        }
        "G2-item" if edges.iter().any(|edge| !has_writes(edge.from)) => Phenomenon::ReadOnlyAnomaly,
        "G2-item" => Phenomenon::WriteSkew,
        "unwritten-read" => Phenomenon::VanishedRow,
        _ => Phenomenon::Other,
    }
}

/// Whether the cycle is a long fork. No transaction may occur in it twice, and each one that missed
/// a write of one row must have seen a write of another row.
fn is_long_fork(cycle: &[DependencyEdge]) -> bool {
    let transactions: BTreeSet<u32> = cycle.iter().map(|edge| edge.from).collect();
    let mut consecutive_edges = cycle.iter().zip(cycle.iter().cycle().skip(1));
    transactions.len() == cycle.len()
        && consecutive_edges.all(|(incoming, outgoing)| match outgoing.kind {
            DependencyKind::ReadWrite | DependencyKind::PredicateReadWrite => {
                incoming.kind == DependencyKind::WriteRead && incoming.key != outgoing.key
            }
            DependencyKind::WriteWrite | DependencyKind::WriteRead | DependencyKind::Order => true,
        })
}
