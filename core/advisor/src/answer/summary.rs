//! Describes the recommended design in one paragraph.
//!
//! The paragraph names the largest co-location groups and their keys, then the backfills, the other
//! placements and the global indexes. It ends with the share of single-shard calls, compared with
//! that of the baseline, which shards each table by the first column of its primary key.

use super::reversal::largest_excess;
use super::{list, percent};
use crate::Advisor;
use crate::model::{Candidate, Design, Placement, TableDesign};
use crate::search::Ranking;
use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use core::cmp::Reverse;
use shardlab_base::number::pluralize;

const MAX_DESCRIBED_GROUPS: usize = 3;

pub(super) fn summary(advisor: &Advisor, best: &Candidate) -> String {
    let tables = &best.design.tables;
    let placed =
        |placement| list(tables.iter().filter(|it| it.placement == placement).map(|it| &it.table));
    let indexes = tables
        .iter()
        .flat_map(|table| table.global_indexes.iter().map(|it| format!("{}.{it}", table.table)));
    let steps = [
        ("First add the key to", placed(Placement::Backfill), ", and fill it from the parent rows"),
        ("Copy", placed(Placement::Reference), " to every shard"),
        ("Leave", placed(Placement::Unsharded), " unsharded"),
        ("Keep a global index on", list(indexes), ""),
    ];
    let mut sentences = groups(&best.design);
    sentences.extend(
        steps
            .iter()
            .filter(|it| !it.1.is_empty())
            .map(|(verb, names, rest)| format!("{verb} {names}{rest}.")),
    );
    sentences.push(outcome(advisor, best));
    sentences.join(" ")
}

fn groups(design: &Design) -> Vec<String> {
    let mut groups: BTreeMap<&str, Vec<&TableDesign>> = BTreeMap::new();
    for table in design.tables.iter().filter(|it| it.placement.has_key()) {
        groups.entry(&table.group).or_default().push(table);
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_by_key(|it| Reverse(it.len()));
    let others = groups.split_off(groups.len().min(MAX_DESCRIBED_GROUPS)).concat().len();
    let others =
        (others > 0).then(|| format!("Other keys shard {}.", pluralize(others, "more table")));
    groups.iter().map(|it| group(it)).chain(others).collect()
}

/// The sentence for one co-location group. If its tables name the key differently, the most common
/// name is shown.
fn group(tables: &[&TableDesign]) -> String {
    let mut spellings: BTreeMap<&[String], usize> = BTreeMap::new();
    tables.iter().for_each(|it| *spellings.entry(&it.key).or_default() += 1);
    let first = tables
        .iter()
        .copied()
        .max_by_key(|it| (spellings[&it.key[..]], it.table == it.group))
        .unwrap_or(tables[0]);
    let names = list(tables.iter().map(|it| &it.table));
    let key = match tables.iter().all(|it| it.key == first.key) {
        true => list(&first.key),
        false => format!("{} (in {}; its name varies)", list(&first.key), first.table),
    };
    let together = if tables.len() > 1 { " together" } else { "" };
    format!("Shard {names}{together} by {key}.")
}

fn outcome(advisor: &Advisor, best: &Candidate) -> String {
    let Some(share) = best.estimated.single_shard_share else {
        return "Without queries, this is a first answer from keys and relations alone.".into();
    };
    let comparison = against_baseline(&advisor.ranking, share).unwrap_or_default();
    format!(
        "By the cost model, {} of the understood calls need one shard as written.{comparison}",
        percent(share)
    )
}

fn against_baseline(ranking: &Ranking, share: f64) -> Option<String> {
    let position = ranking.candidates.iter().position(|it| it.is_baseline).filter(|it| *it > 0)?;
    let theirs = ranking.candidates[position].estimated.single_shard_share?;
    let excess = largest_excess(&ranking.evaluations[0], ranking.evaluations.get(position)?);
    let drawback =
        excess.filter(|_| theirs >= share).map(|it| format!(", but costs more in {}", it.0));
    let tables = &ranking.candidates[position].design.tables;
    let caveat = match tables.iter().filter(|it| !it.placement.has_key()).count() {
        0 => String::new(),
        count => format!(
            " That design leaves {} without a primary key on one shard.",
            pluralize(count, "table")
        ),
    };
    Some(format!(
        " The first column of each primary key gives {}{}.{caveat}",
        percent(theirs),
        drawback.unwrap_or_default()
    ))
}
