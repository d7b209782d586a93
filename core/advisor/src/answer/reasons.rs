//! Marks each choice of the recommended design as supported by evidence or as a guess.
//!
//! The advisor always gives an answer, even for a bare schema, so the user must be told which parts
//! to check. Only statements and sizes count as evidence. A foreign key shows that two tables are
//! related, but not that the application reads them together, so it supports a key only if
//! statements use that key elsewhere in the co-location group.
//!
//! For example, if nine in ten reads of `orders` give `shop_id`, that key is supported. So is the
//! same key for `refunds`, which no statement uses but which has a foreign key to `orders`. Copying
//! `countries` is a guess until a file shows its size.
//!
//! A choice that is nearly tied with another is a guess, whatever speaks for it.

use super::questions::{Ties, describe_placement};
use super::{list, percent, total_calls, understood_calls};
use crate::Advisor;
use crate::model::{Basis, Design, Evidence, Placement, Reason, Table, TableDesign};
use crate::search::{Grounds, KeyUse, Size, Spread, is_migration_history};
use alloc::{collections::BTreeSet, format, string::String, vec::Vec};
use shardlab_base::number::pluralize;
use shardlab_capacity::format_bytes;

/// Statements support a key if more than this share of the table's searches use it.
const MIN_KEYED_SHARE: f64 = 0.5;
/// Fewer searches of a table may be one-off queries, if they are also below `MIN_WORKLOAD_SHARE` of
/// all calls. The second limit spares a plain list of statements, in which each has one call.
const MIN_SEARCHES: f64 = 10.0;
const MIN_WORKLOAD_SHARE: f64 = 1e-3;
/// If less of the workload is understood, the rest may well write any table.
const MIN_UNDERSTOOD_SHARE: f64 = 0.9;
/// A table with a larger share of writes is not rarely written.
const MAX_RARE_WRITE_SHARE: f64 = 0.05;

/// The facts about the whole workload that limit what it can show about one table.
struct Coverage {
    understood_calls: f64,
    /// The sentence that says why the workload cannot show that a table is rarely written.
    doubt_about_writes: Option<&'static str>,
}

impl Coverage {
    fn new(advisor: &Advisor, grounds: &[Grounds]) -> Self {
        let understood_calls = understood_calls(advisor) as f64;
        let all_calls = total_calls(&advisor.input.workload.templates) as f64;
        let doubt_about_writes = if understood_calls < MIN_UNDERSTOOD_SHARE * all_calls {
            Some("The statements that were not understood may write it.")
        } else if grounds.iter().all(|grounds| grounds.write_share <= Some(0.0)) {
            Some("The input shows no writes to any table, so it cannot show that they are rare.")
        } else {
            None
        };
        Self { understood_calls, doubt_about_writes }
    }

    fn has_too_few(&self, key_use: KeyUse) -> bool {
        key_use.searches < MIN_SEARCHES.min(MIN_WORKLOAD_SHARE * self.understood_calls)
    }

    /// Whether most searches give a value for a key of the table's own.
    fn shows_key(&self, placed: &TableDesign, key_use: KeyUse) -> bool {
        placed.backfill.is_none()
            && key_use.filters > MIN_KEYED_SHARE * key_use.searches
            && !self.has_too_few(key_use)
    }
}

/// A reason that does not yet name its table.
struct Support {
    basis: Basis,
    explanation: String,
}

fn evidence(explanation: impl Into<String>) -> Support {
    Support { basis: Basis::Evidence, explanation: explanation.into() }
}

fn guess(explanation: impl Into<String>) -> Support {
    Support { basis: Basis::Guess, explanation: explanation.into() }
}

impl Support {
    /// Turns the reason into a guess, with a sentence that says why.
    fn doubt(&mut self, sentence: &str) {
        self.basis = Basis::Guess;
        self.explanation = format!("{} {sentence}", self.explanation);
    }
}

/// The reason for each table's placement, in the order of the tables.
pub(super) fn reasons(
    advisor: &Advisor,
    design: &Design,
    grounds: &[Grounds],
    ties: &Ties,
) -> Vec<Reason> {
    let coverage = Coverage::new(advisor, grounds);
    let placements = || design.tables.iter().zip(grounds);
    let used_groups: BTreeSet<&str> = placements()
        .filter(|(placed, grounds)| {
            grounds.key_use.is_some_and(|key_use| coverage.shows_key(placed, key_use))
        })
        .map(|(placed, _)| placed.group.as_str())
        .collect();

    let mut reasons = Vec::new();
    for (position, (placed, grounds)) in placements().enumerate() {
        let support = if grounds.is_pinned {
            Support { basis: Basis::Pinned, explanation: "You fixed this choice.".into() }
        } else {
            let mut support = if placed.placement.has_key() {
                for_key(placed, grounds, &coverage, used_groups.contains(placed.group.as_str()))
            } else {
                let table = &advisor.input.schema.tables[position];
                for_whole_table(table, placed.placement, grounds, &coverage)
            };
            if let Some(rival) = ties.rival(position) {
                support
                    .doubt(&format!("It would be nearly as good {}.", describe_placement(rival)));
            }
            support
        };
        let Support { basis, explanation } = support;
        reasons.push(Reason { table: placed.table.clone(), basis, explanation });
    }
    reasons
}

/// The support for a shard key. `is_group_used` says whether statements give the key of any table
/// in the same group.
fn for_key(
    placed: &TableDesign,
    grounds: &Grounds,
    coverage: &Coverage,
    is_group_used: bool,
) -> Support {
    let mut support = match grounds.key_use {
        Some(key_use) => for_searched_key(placed, grounds, key_use, coverage, is_group_used),
        None => for_unused_key(&placed.group, grounds.relation, is_group_used),
    };
    let lacks_other_reason = support.basis == Basis::Guess && grounds.relation.is_none();
    if grounds.size == Size::PossiblyLarge && lacks_other_reason {
        support.explanation += " The table may be large, so it is not copied.";
    }
    if let Some(column) = &grounds.written_back_column {
        support.explanation += &format!(
            " Updates write back {column} with the whole row, and are assumed not to change it."
        );
    }
    if let Some(column) = &grounds.unchecked_column {
        support.doubt(&format!(
            "This assumes that {column} is always set, but the schema allows NULL."
        ));
    }
    support
}

/// The support for the key of a table that statements search.
fn for_searched_key(
    placed: &TableDesign,
    grounds: &Grounds,
    key_use: KeyUse,
    coverage: &Coverage,
    is_group_used: bool,
) -> Support {
    let key = list(&placed.key);
    let columns = match &placed.backfill {
        Some(relation) => format!("{}, from which {key} follows", list(&relation.columns)),
        None => key.clone(),
    };
    let share = (key_use.filters + key_use.joins) / key_use.searches;
    let cause = avoided_hot_column(placed, grounds).map_or_else(
        || "The choice rests on the schema.".into(),
        |column| format!("Most use {column}, but one of its values is hot."),
    );
    if share == 0.0 && key_use.other_joins > 0.0 {
        return guess(format!(
            "Statements join the table by {columns}, but only to tables that are not sharded \
             together with it. {cause}"
        ));
    }
    if share == 0.0 {
        return guess(format!("Statements search the table, but none by {columns}. {cause}"));
    }
    let (intro, share_text) = ("Of the calls that search the table,", percent(share));
    let mut usage = format!("{share_text} filter or join by {columns}.");
    if key_use.other_joins > 0.0 {
        usage += " That leaves out joins to tables that are not sharded together with it.";
    }
    if share <= MIN_KEYED_SHARE {
        return guess(format!("{intro} only {usage}"));
    }
    let mut support = evidence(format!("{intro} {usage}"));
    if coverage.has_too_few(key_use) {
        let calls = pluralize(libm::round(key_use.searches) as usize, "such call");
        support.doubt(&format!("However, the input has only {calls}."));
    }
    if placed.backfill.is_some() && !is_group_used {
        support.doubt(&format!("No statement shows that requests know {key} itself."));
    }
    support
}

/// A column outside the key that most searches use, and that has a hot value.
fn avoided_hot_column<'a>(placed: &TableDesign, grounds: &'a Grounds) -> Option<&'a String> {
    let avoided = grounds.columns.iter().find(|(name, column)| {
        column.spread == Spread::HotValue
            && column.searches > MIN_KEYED_SHARE * grounds.searches
            && !placed.key.contains(name)
    });
    avoided.map(|(name, _)| name)
}

/// The support for the key of a table that no statement searches.
fn for_unused_key(group: &str, relation: Option<Evidence>, is_group_used: bool) -> Support {
    let link = match relation {
        Some(Evidence::Declared) => "A foreign key ties",
        Some(Evidence::Join) => "A join ties",
        Some(Evidence::Name) => "Only a column's name ties",
        None => {
            return guess(
                "The key follows from names and indexes. No statement searches the table.",
            );
        }
    };
    let tie = format!("{link} the table to others that are sharded by {group}");
    if !is_group_used {
        guess(format!("{tie}, but no statement shows that requests give that key."))
    } else if relation == Some(Evidence::Name) {
        guess(format!("{tie}."))
    } else {
        evidence(format!("{tie}, and statements search those by that key."))
    }
}

/// The support for copying a table or leaving it unsharded. Either needs its size and its writes.
fn for_whole_table(
    table: &Table,
    placement: Placement,
    grounds: &Grounds,
    coverage: &Coverage,
) -> Support {
    if is_migration_history(&table.name) {
        return guess("The name is that of a migration tool's own table, which stays small.");
    }
    let has_statements = coverage.understood_calls > 0.0;
    let writes = match grounds.write_share {
        None if !has_statements => "its writes are unknown".into(),
        None => "no statement uses it".into(),
        Some(0.0) => "no statement writes it".into(),
        Some(share) if grounds.is_write_share_doubtful => {
            format!("{} of its calls write it, perhaps only to load test data", percent(share))
        }
        Some(share) => format!("{} of its calls write it", percent(share)),
    };
    let is_copied = placement == Placement::Reference;
    match (table.estimated_bytes().filter(|_| grounds.size.is_known()), grounds.size) {
        (None, Size::PossiblyLarge) => {
            guess("The table may be too large to copy, and no key has a clear advantage.")
        }
        (Some(bytes), _) => {
            let estimated = if table.bytes.is_none() { " (estimated from its rows)" } else { "" };
            let size = format!("{}{estimated}", format_bytes(bytes));
            let mut support = evidence(format!("The table's size is {size}, and {writes}."));
            if !has_statements {
                support.basis = Basis::Guess;
            } else if let Some(sentence) = doubt_about_whole_table(is_copied, grounds, coverage) {
                support.doubt(&sentence);
            }
            support
        }
        (None, Size::ProbablySmall) => guess(format!(
            "The table looks like a short list or a catalog. Its size is unknown, and {writes}."
        )),
        (None, _) if is_copied => guess(format!(
            "Copies keep the table's joins local, but its size is unknown, and {writes}. Do not \
             copy it if it is large or often written."
        )),
        (None, _) => guess(format!("The table's size is unknown, and {writes}.")),
    }
}

/// The reason, if any, why a known size and a workload still do not support keeping a table whole.
fn doubt_about_whole_table(
    is_copied: bool,
    grounds: &Grounds,
    coverage: &Coverage,
) -> Option<String> {
    if grounds.size == Size::Large {
        let share = percent(grounds.data_share);
        Some(format!("It is too large to copy, so the first shard holds this {share} of the data."))
    } else if grounds.is_write_share_doubtful {
        Some("A recording or a handful of writes cannot show the rate in production.".into())
    } else if is_copied && grounds.write_share > Some(MAX_RARE_WRITE_SHARE) {
        Some("That is often for a copied table, since each write goes to every shard.".into())
    } else {
        coverage.doubt_about_writes.map(String::from)
    }
}
