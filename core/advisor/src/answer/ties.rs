//! Words the question that decides between a table's placement and its nearly tied rival.
//!
//! A question is useful only if it asks for the fact on which the tie rests, and if the input does
//! not show that fact already. For example, suppose that every search of `invoices` gives
//! `tenant_id`, but `id` wins narrowly because one tenant is hot. To ask which column the requests
//! use would be pointless. The open question is whether the user accepts the uneven load.
//!
//! If the input answers every question that could be asked, the tie rests on the cost model's
//! weights. The choice is then marked as a guess without a question.

use super::list;
use super::questions::pin;
use crate::model::{Placement, Question, TableDesign};
use crate::search::{Grounds, Rival, Spread};
use alloc::{format, string::String};

/// A column is in nearly all searches of its table if it is in this share of them.
const NEARLY_ALL_SEARCHES: f64 = 0.95;
/// The input shows which of two keys is used more if it has this many searches of the table, and if
/// their shares of those searches are this far apart.
const MIN_SEARCHES: f64 = 10.0;
const MIN_CLEAR_LEAD: f64 = 0.3;

/// One of the two tied placements.
struct Side<'a> {
    placement: Placement,
    key: &'a [String],
    /// The key's columns, as a sentence lists them.
    name: String,
    /// The instruction for a user who prefers this side.
    advice: String,
    /// The share of the table's searches that use the key; `None` if there are no searches.
    search_share: Option<f64>,
    spread: Spread,
}

impl<'a> Side<'a> {
    fn new(placement: Placement, key: &'a [String], advice: String, grounds: &Grounds) -> Self {
        let spread = match key {
            [name] => grounds.columns.get(name).map_or(Spread::Unknown, |column| column.spread),
            _ => Spread::Unknown,
        };
        let search_share = grounds.search_share(key);
        Self { placement, key, name: list(key), advice, search_share, spread }
    }

    fn is_uneven(&self) -> bool {
        matches!(self.spread, Spread::HotValue | Spread::FewValues)
    }
}

/// The question about a tie, of which at least one side has a key. Returns `None` if the input
/// leaves nothing to ask.
pub(super) fn tie_question(
    placed: &TableDesign,
    rival: &Rival,
    grounds: &Grounds,
) -> Option<Question> {
    let table = &placed.table;
    let mut sides = [
        Side::new(placed.placement, &placed.key, "keep the design".into(), grounds),
        Side::new(rival.placement, &rival.key, pin(table, rival), grounds),
    ];
    // The shorter key comes first, where a placement without a key has the shortest.
    sides.sort_by_key(|side| side.key.len());
    let [short, long] = &sides;
    let growth = "Table sizes and statement counts from different months would tell.";
    if sides.iter().any(|side| side.placement == Placement::Unsharded) {
        let question = format!("Will {table} remain a small part of the data and the traffic?");
        Some(yes_or_no(question, short, long, growth))
    } else if short.key.is_empty() {
        let question = format!("Will {table} stay small, and is it rarely written?");
        Some(yes_or_no(question, short, long, growth))
    } else if short.key.iter().all(|column| long.key.contains(column)) {
        about_further_column(table, short, long)
    } else {
        about_different_keys(table, short, long, grounds.searches)
    }
}

fn yes_or_no(question: String, if_so: &Side<'_>, if_not: &Side<'_>, remark: &str) -> Question {
    let consequence = format!("If so, {}. If not, {}. {remark}", if_so.advice, if_not.advice);
    Question { question, consequence }
}

/// The question about a key and its extension, which only serves to spread the rows better.
fn about_further_column(table: &str, short: &Side<'_>, long: &Side<'_>) -> Option<Question> {
    match short.spread {
        Spread::Even => None,
        Spread::HotValue | Spread::FewValues => Some(about_uneven_load(table, short, long)),
        Spread::Unknown => Some(yes_or_no(
            format!("Will {table}.{} have many values, none of them dominant?", short.name),
            short,
            long,
            "Column statistics from production would tell.",
        )),
    }
}

/// The question about two keys of which neither contains the other.
fn about_different_keys(
    table: &str,
    first: &Side<'_>,
    second: &Side<'_>,
    searches: f64,
) -> Option<Question> {
    let (Some(first_share), Some(second_share)) = (first.search_share, second.search_share) else {
        return Some(about_requests(table, first, second));
    };
    let orders = [(first, second), (second, first)];
    let is_backfill = |side: &Side<'_>| side.placement == Placement::Backfill;
    if let Some((new, present)) =
        orders.into_iter().find(|(side, other)| is_backfill(side) && !is_backfill(other))
    {
        return Some(about_new_column(table, new, present));
    }
    let larger_share = first_share.max(second_share);
    if larger_share == 0.0 {
        return None;
    }
    let is_held_back_by_skew = |(side, other): &(&Side<'_>, &Side<'_>)| {
        side.is_uneven() && !other.is_uneven() && side.search_share >= other.search_share
    };
    if let Some((uneven, other)) = orders.into_iter().find(is_held_back_by_skew) {
        return Some(about_uneven_load(table, uneven, other));
    }
    let smaller_share = first_share.min(second_share);
    if smaller_share > NEARLY_ALL_SEARCHES {
        return Some(about_transactions(table, first, second));
    }
    let is_answered = searches >= MIN_SEARCHES && larger_share - smaller_share >= MIN_CLEAR_LEAD;
    (!is_answered).then(|| about_requests(table, first, second))
}

fn about_uneven_load(table: &str, uneven: &Side<'_>, other: &Side<'_>) -> Question {
    let key = &uneven.name;
    let question = format!(
        "Will you accept an uneven load to keep the rows of {table} with the same {key} on one \
         shard?"
    );
    let remark = if uneven.spread == Spread::HotValue {
        format!("One value of {key} is hot, so its shard may need a larger server.")
    } else {
        format!("There are too few values of {key} to fill the shards evenly.")
    };
    yes_or_no(question, uneven, other, &remark)
}

fn about_new_column(table: &str, new: &Side<'_>, present: &Side<'_>) -> Question {
    let question = format!("Can the application add {} to its statements on {table}?", new.name);
    yes_or_no(question, new, present, "The table lacks that column today, so no log can tell.")
}

fn about_transactions(table: &str, first: &Side<'_>, second: &Side<'_>) -> Question {
    Question {
        question: format!(
            "Do transactions on {table} more often stay within one {} or one {}?",
            first.name, second.name
        ),
        consequence: format!(
            "The statements use both, so their counts cannot tell. If one {}, {}. If one {}, {}.",
            first.name, first.advice, second.name, second.advice
        ),
    }
}

fn about_requests(table: &str, first: &Side<'_>, second: &Side<'_>) -> Question {
    Question {
        question: format!(
            "Do more requests reach {table} by {} or by {}?",
            first.name, second.name
        ),
        consequence: format!(
            "If by {}, {}. If by {}, {}. A log of a typical period in production would tell.",
            first.name, first.advice, second.name, second.advice
        ),
    }
}
