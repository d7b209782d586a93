//! Describes the recommended design in one paragraph.
//!
//! The paragraph names the largest co-location groups and their keys, then the backfills, the other
//! placements and the global indexes. It ends with the share of single-shard calls, compared with
//! that of the baseline, which shards each table by the first column of its primary key.

use super::reversal::largest_excess;
use super::{list, percent};
use crate::Advisor;
use crate::model::{Candidate, Design, Placement, TableDesign, Target};
use crate::search::Ranking;
use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use core::cmp::Reverse;
use shardlab_base::number::pluralize;

/// The tables of further groups are only counted.
const MAX_DESCRIBED_GROUPS: usize = 3;

pub(super) fn summary(advisor: &Advisor, best: &Candidate) -> String {
    let design = &best.design;
    let target = advisor.options.target;
    let mut sentences = describe_groups(design, target);
    if !target.abilities().colocates_tables {
        let name = target.name();
        sentences.push(format!("{name} places each table on its own, even if their keys agree."));
    }
    if let Some(tables) = tables_with(design, Placement::Backfill) {
        sentences.push(format!("First add the key to {tables}, and fill it from the parent rows."));
    }
    if let Some(tables) = tables_with(design, Placement::Reference) {
        sentences.push(format!("Copy {tables} to every shard."));
    }
    if let Some(tables) = tables_with(design, Placement::Unsharded) {
        sentences.push(format!("Leave {tables} unsharded."));
    }
    if let Some(columns) = global_indexes(design) {
        sentences.push(format!("Keep a global index on {columns}."));
    }
    let ignored = advisor.options.pins.iter().filter(|pin| !target.can_follow(pin));
    let ignored = list(ignored.map(|pin| &pin.table));
    if !ignored.is_empty() {
        let name = target.name();
        sentences.push(format!("{name} lacks the placement that was pinned for {ignored}."));
    }
    sentences.push(outcome(&advisor.ranking, best, target));
    sentences.join(" ")
}

/// Lists the tables that have a placement; `None` if there are none.
fn tables_with(design: &Design, placement: Placement) -> Option<String> {
    let tables = design.tables.iter().filter(|placed| placed.placement == placement);
    let names = list(tables.map(|placed| &placed.table));
    (!names.is_empty()).then_some(names)
}

/// Lists the columns that have a global index; `None` if there are none.
fn global_indexes(design: &Design) -> Option<String> {
    let mut columns: Vec<String> = Vec::new();
    for TableDesign { table, global_indexes, .. } in &design.tables {
        columns.extend(global_indexes.iter().map(|column| format!("{table}.{column}")));
    }
    (!columns.is_empty()).then(|| list(&columns))
}

/// A sentence for each of the groups with the most tables, and one for the rest.
fn describe_groups(design: &Design, target: Target) -> Vec<String> {
    let mut by_name: BTreeMap<&str, Vec<&TableDesign>> = BTreeMap::new();
    for placed in design.tables.iter().filter(|placed| placed.placement.has_key()) {
        by_name.entry(&placed.group).or_default().push(placed);
    }
    let mut groups: Vec<Vec<&TableDesign>> = by_name.into_values().collect();
    groups.sort_by_key(|tables| Reverse(tables.len()));
    let (largest, others) = groups.split_at(groups.len().min(MAX_DESCRIBED_GROUPS));
    let mut sentences: Vec<String> =
        largest.iter().map(|tables| describe_group(tables, target)).collect();
    let other_tables: usize = others.iter().map(Vec::len).sum();
    if other_tables > 0 {
        sentences.push(format!("Other keys shard {}.", pluralize(other_tables, "more table")));
    }
    sentences
}

/// The sentence for one co-location group. If its tables name the key differently, the most common
/// name is shown, and in a tie that of the table after which the group is named.
fn describe_group(tables: &[&TableDesign], target: Target) -> String {
    let mut spellings: BTreeMap<&[String], usize> = BTreeMap::new();
    for placed in tables {
        *spellings.entry(&placed.key[..]).or_default() += 1;
    }
    let typical = tables
        .iter()
        .copied()
        .max_by_key(|placed| (spellings[&placed.key[..]], placed.table == placed.group))
        .unwrap_or(tables[0]);
    let mut key = list(&typical.key);
    if spellings.len() > 1 {
        key += &format!(" (in {}; its name varies)", typical.table);
    }
    let names = list(tables.iter().map(|placed| &placed.table));
    let together =
        if tables.len() > 1 && target.abilities().colocates_tables { " together" } else { "" };
    format!("Shard {names}{together} by {key}.")
}

/// The closing sentences, on the share of single-shard calls.
fn outcome(ranking: &Ranking, best: &Candidate, target: Target) -> String {
    let Some(share) = best.estimated.single_shard_share else {
        return "Without queries, this is a first answer from keys and relations alone.".into();
    };
    let comparison = against_baseline(ranking, share).unwrap_or_default();
    format!(
        "On {}, {} of the understood calls need one shard as written.{comparison}",
        target.name(),
        percent(share)
    )
}

/// Compares the baseline with `best_share`, the recommendation's share of single-shard calls.
/// Returns `None` if the baseline is the recommendation.
fn against_baseline(ranking: &Ranking, best_share: f64) -> Option<String> {
    let position = ranking.candidates.iter().position(|candidate| candidate.is_baseline)?;
    if position == 0 {
        return None;
    }
    let baseline = &ranking.candidates[position];
    let share = baseline.estimated.single_shard_share?;
    let mut text = format!(" The first column of each primary key gives {}", percent(share));
    // A baseline that routes at least as well needs a reason why it lost.
    let excess = largest_excess(&ranking.evaluations[0], ranking.evaluations.get(position)?);
    if share >= best_share
        && let Some(part) = excess
    {
        text += &format!(", but costs more in {}", part.name);
    }
    text.push('.');
    let unsharded =
        baseline.design.tables.iter().filter(|placed| !placed.placement.has_key()).count();
    if unsharded > 0 {
        let tables = pluralize(unsharded, "table");
        text += &format!(" That design leaves {tables} without a primary key on one shard.");
    }
    Some(text)
}
