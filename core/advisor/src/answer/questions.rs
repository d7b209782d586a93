//! Finds the near ties, and asks the questions that would settle them.
//!
//! If two designs cost nearly the same, the winner is decided by the cost model's weights and not
//! by the input. The user usually knows the missing fact, so the report asks for it.
//!
//! There are two kinds of tie. A single table may have a *rival* placement while all others stay as
//! they are, which the search has noted. Or the whole runner-up may be nearly as cheap, as when a
//! forum could be sharded by member or by thread. The latter gets one question, about the most
//! important table in which the designs differ.
//!
//! Further questions arise where only a nullable reference keeps a table from its parent's shard,
//! where a table is copied although nothing indicates its size, and where the decision to copy a
//! table depends on writes that may only load test data. Finally, an ORM that saves whole rows
//! hides whether a shard key ever changes, and a value that is hot in a recording may only be a
//! test fixture.

use super::ties::tie_question;
use super::{list, percent};
use crate::Advisor;
use crate::model::{Design, Placement, Question, Table, TableDesign};
use crate::search::{Grounds, Ranking, Rival, Size, is_migration_history};
use alloc::{collections::BTreeMap, format, string::String, vec::Vec};

/// Further questions would go unread. Their tables are still marked as guesses.
const MAX_QUESTIONS: usize = 5;

/// The near ties of the recommended design. Rivals are listed under the positions of their tables.
#[derive(Default)]
pub(super) struct Ties {
    /// The placements in which the runner-up differs; empty unless it is nearly tied.
    in_runner_up: BTreeMap<usize, Rival>,
    /// The placements that are nearly tied if no other table changes.
    alone: BTreeMap<usize, Rival>,
}

impl Ties {
    /// The ranking must have a candidate.
    pub(super) fn find(ranking: &Ranking) -> Self {
        let grounds = ranking.evaluations[0].grounds.iter().enumerate();
        let alone = grounds.filter_map(|(table, grounds)| Some((table, grounds.rival.clone()?)));
        Self { in_runner_up: tied_runner_up(ranking).unwrap_or_default(), alone: alone.collect() }
    }

    pub(super) fn rival(&self, table: usize) -> Option<&Rival> {
        self.in_runner_up.get(&table).or_else(|| self.alone.get(&table))
    }

    pub(super) fn has_tied_runner_up(&self) -> bool {
        !self.in_runner_up.is_empty()
    }
}

/// The runner-up's differing placements, if its extra cost is within the margins of their tables.
fn tied_runner_up(ranking: &Ranking) -> Option<BTreeMap<usize, Rival>> {
    let [winner, runner_up, ..] = &ranking.candidates[..] else { return None };
    let mut rivals = BTreeMap::new();
    let mut margin = 0.0;
    for (table, other) in runner_up.design.tables.iter().enumerate() {
        if other.key != winner.design.tables[table].key {
            rivals.insert(table, Rival { placement: other.placement, key: other.key.clone() });
            margin += ranking.evaluations[0].grounds[table].tie_margin;
        }
    }
    let is_tied = (runner_up.cost - winner.cost).abs() < margin;
    let evaluation = &ranking.evaluations[1];
    (is_tied && evaluation.obeys_pins && evaluation.overload.is_none()).then_some(rivals)
}

/// The open questions. Those about changing keys, recorded skew and the runner-up come first, and
/// the others follow by their tables' importance.
pub(super) fn questions(
    advisor: &Advisor,
    design: &Design,
    grounds: &[Grounds],
    ties: &Ties,
) -> Vec<Question> {
    let mut tables: Vec<usize> = (0..grounds.len()).collect();
    tables.sort_by(|&left, &right| grounds[right].importance.total_cmp(&grounds[left].importance));

    let mut questions = Vec::from_iter(about_written_back_keys(design, grounds, &tables));
    questions.extend(tables.iter().find_map(|&table| {
        about_recorded_skew(
            &advisor.input.schema.tables[table],
            &design.tables[table],
            &grounds[table],
        )
    }));
    let mut differing = tables.iter().filter_map(|&table| {
        tie_question(&design.tables[table], ties.in_runner_up.get(&table)?, &grounds[table])
    });
    if let Some(mut question) = differing.next() {
        let runner_up = &advisor.ranking.candidates[1].name;
        question.consequence += &format!(" This decides between the design and “{runner_up}”.");
        questions.push(question);
    }
    for table in tables.into_iter().filter(|table| !ties.in_runner_up.contains_key(table)) {
        let placed = &design.tables[table];
        if let Some(column) = &grounds[table].blocked_reference {
            questions.push(about_reference(&placed.table, column));
        } else if let Some(rival) = ties.alone.get(&table) {
            questions.extend(tie_question(placed, rival, &grounds[table]));
        } else if let Some(rival) =
            instead_of_blind_copy(&advisor.input.schema.tables[table], placed, &grounds[table])
        {
            questions.extend(tie_question(placed, &rival, &grounds[table]));
        } else if depends_on_doubtful_writes(advisor, design, placed, &grounds[table]) {
            questions.push(about_writes(&advisor.input.schema.tables[table], placed.placement));
        }
    }
    questions.truncate(MAX_QUESTIONS);
    questions
}

/// One question for all keys that updates assign along with their rows, since an ORM does that to
/// most tables. `tables` has the most important table first.
fn about_written_back_keys(
    design: &Design,
    grounds: &[Grounds],
    tables: &[usize],
) -> Option<Question> {
    let qualified_column = |&table: &usize| {
        let column = grounds[table].written_back_column.as_ref()?;
        Some(format!("{}.{column}", design.tables[table].table))
    };
    let columns: Vec<String> = tables.iter().filter_map(qualified_column).collect();
    let question = match &columns[..] {
        [] => return None,
        [column] => format!("Does {column} ever change in an existing row?"),
        _ => format!("Does any of {} ever change in an existing row?", list(&columns)),
    };
    let consequence = "Updates assign such a column along with the rest of the row, as an ORM does \
        when it saves an object, so they cannot tell. If it never changes, keep the design, and \
        leave the column out of those updates. If it does, the row must move to another shard: \
        delete and insert it if that is rare, and otherwise pin the table to another key.";
    Some(Question { question, consequence: consequence.into() })
}

/// Asks whether production has the hot value that a recording shows for a table's key, if any.
fn about_recorded_skew(table: &Table, placed: &TableDesign, grounds: &Grounds) -> Option<Question> {
    let share = percent(grounds.unconfirmed_hot_share?);
    let column = table.column(placed.key.first()?)?;
    let source = if column.stats.is_some() {
        "The statistics show no such value among the rows, but only a server log from production \
         would tell about the calls."
    } else {
        "A server log or pg_stats from production would tell."
    };
    Some(Question {
        question: format!("Is one value of {}.{} hot in production?", table.name, column.name),
        consequence: format!(
            "In the recording, one value occurs in {share} of the transactions on the table. Tests \
             use few fixtures, so the design and its figures assume that production has no such \
             value. If it does, that value may need a server of its own or a finer key. {source}"
        ),
    })
}

/// Sharding by the primary key, if the table is copied although nothing indicates its size.
fn instead_of_blind_copy(table: &Table, placed: &TableDesign, grounds: &Grounds) -> Option<Rival> {
    let is_blind = placed.placement == Placement::Reference
        && grounds.size == Size::Unknown
        && !grounds.is_pinned;
    let key = table.primary_key().get(..1).filter(|_| is_blind)?;
    Some(Rival { placement: Placement::Sharded, key: key.into() })
}

/// Whether the input leaves the table's rate of writes in doubt, and that rate decides if the table
/// should be copied. The table is either copied already, or is small enough to be. A table in the
/// design's largest group is not in question, because it belongs with the other tables there.
fn depends_on_doubtful_writes(
    advisor: &Advisor,
    design: &Design,
    placed: &TableDesign,
    grounds: &Grounds,
) -> bool {
    let could_be_copied = || {
        grounds.size == Size::Small
            && advisor.options.target.abilities().copies_tables
            && !is_migration_history(&placed.table)
            && !is_in_largest_group(design, placed)
    };
    grounds.is_write_share_doubtful
        && !grounds.is_pinned
        && (placed.placement == Placement::Reference || could_be_copied())
}

/// Whether the table is sharded together with others, and no other group has more tables.
fn is_in_largest_group(design: &Design, placed: &TableDesign) -> bool {
    let mut sizes: BTreeMap<&str, usize> = BTreeMap::new();
    for table in design.tables.iter().filter(|table| table.placement.has_key()) {
        *sizes.entry(&table.group).or_default() += 1;
    }
    let own_size = sizes.get(placed.group.as_str()).copied().unwrap_or(0);
    own_size > 1 && sizes.values().all(|&size| size <= own_size)
}

fn about_writes(table: &Table, placement: Placement) -> Question {
    let keep = String::from("keep the design");
    let pin_to =
        |placement, key: &[String]| pin(&table.name, &Rival { placement, key: key.into() });
    let (if_rare, if_often) = match (placement, table.primary_key().get(..1)) {
        (Placement::Reference, Some(key)) => (keep, pin_to(Placement::Sharded, key)),
        (Placement::Reference, None) => (keep, pin_to(Placement::Unsharded, &[])),
        _ => (pin_to(Placement::Reference, &[]), keep),
    };
    Question {
        question: format!("Is {} rarely written in production?", table.name),
        consequence: format!(
            "The writes in the input may only load test data. If it is rarely written, {if_rare}. \
             If not, {if_often}. Statement counts from production would tell."
        ),
    }
}

/// The instruction to give a table the rival placement.
pub(super) fn pin(table: &str, rival: &Rival) -> String {
    let keywords = [Placement::Reference, Placement::Unsharded].map(Placement::keyword);
    let choice = match &rival.key[..] {
        [] => rival.placement.keyword().into(),
        // A trailing comma tells a column from the placement of the same name.
        [column] if keywords.contains(&column.as_str()) => format!("{column},"),
        columns => columns.join(","),
    };
    format!("pin `{table}={choice}`")
}

/// A placement as the end of a sentence such as "It would be nearly as good ...".
pub(super) fn describe_placement(rival: &Rival) -> String {
    match rival.placement {
        Placement::Reference => "to copy the table".into(),
        Placement::Unsharded => "to leave the table unsharded".into(),
        Placement::Sharded | Placement::Backfill => format!("to shard by {}", list(&rival.key)),
    }
}

fn about_reference(table: &str, column: &str) -> Question {
    Question {
        question: format!("Does every row of {table} have a value in {column}?"),
        consequence:
            "The schema allows NULL, so no key is backfilled through the column. If it is \
            always set, declare it NOT NULL or add pg_stats, and the table can get its parent's \
            key."
                .into(),
    }
}
