//! Classifies our answer to a statement, given PostgreSQL's.

use crate::engines::{Answer, PANIC, Row, Rows};
use std::fmt;

/// Relative. Floating-point sums depend on the order of addition.
const FLOAT_TOLERANCE: f64 = 1e-13;
const MAX_EXCERPT_CHARS: usize = 400;

/// How our answer to a statement relates to PostgreSQL's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Grade {
    /// The same rows and the same count of affected rows.
    Right,
    /// We fail with SQLSTATE 0A000.
    Refused,
    /// We fail with another SQLSTATE.
    Failed,
    /// The statement depends on an earlier one that we did not run.
    Dependent,
    /// The answers differ, and may depend on row order, the clock or random numbers.
    Undetermined,
    Wrong,
    /// Both fail with the same SQLSTATE.
    SameError,
    /// Both fail, with different SQLSTATEs.
    OtherError,
    /// Only PostgreSQL fails.
    Accepted,
    /// We execute a statement that is written for MySQL.
    Unchecked,
}

impl Grade {
    /// The grades of statements that succeed in PostgreSQL.
    pub const VALID: [Self; 6] = [
        Self::Right,
        Self::Refused,
        Self::Failed,
        Self::Dependent,
        Self::Undetermined,
        Self::Wrong,
    ];
    pub const INVALID: [Self; 3] = [Self::SameError, Self::OtherError, Self::Accepted];
}

/// A statement with its grade.
#[derive(Clone, Debug)]
pub struct Graded {
    pub grade: Grade,
    pub sql: String,
    /// How often the application ran the statement; 1 in a script.
    pub calls: u64,
    /// Whether PostgreSQL returned or changed a row.
    pub has_rows: bool,
    detail: String,
}

impl Graded {
    pub(crate) fn new(sql: &str, ours: &Answer, expected: &Answer) -> Self {
        let grade = match (ours, expected) {
            (Err(ours), _) if ours.code == PANIC => Grade::Wrong,
            (Ok(ours), Ok(expected)) => compare(sql, ours, expected),
            (Err(ours), Ok(_)) if ours.code == "0A000" => Grade::Refused,
            (Err(_), Ok(_)) => Grade::Failed,
            (Ok(_), Err(_)) => Grade::Accepted,
            (Err(ours), Err(expected)) if ours.code == expected.code => Grade::SameError,
            (Err(_), Err(_)) => Grade::OtherError,
        };
        let detail = match grade {
            Grade::Right | Grade::SameError => String::new(),
            Grade::Refused | Grade::Failed => describe(ours, expected),
            _ => format!("{}; PostgreSQL: {}", describe(ours, expected), describe(expected, ours)),
        };
        let has_rows = expected.as_ref().is_ok_and(|result| result.affected > 0);
        Self { grade, sql: sql.into(), calls: 1, has_rows, detail }
    }
}

/// One line of tab-separated fields.
impl fmt::Display for Graded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        let (detail, sql) = (self.detail.replace('\n', " "), line(&self.sql));
        write!(f, "{:?}\t{detail}\t{sql:.MAX_EXCERPT_CHARS$}", self.grade)
    }
}

#[must_use]
pub fn count(results: &[Graded], grades: &[Grade]) -> usize {
    results.iter().filter(|result| grades.contains(&result.grade)).count()
}

/// The error, or the first row that `other` lacks.
fn describe(answer: &Answer, other: &Answer) -> String {
    let result = match answer {
        Ok(result) => result,
        Err(failure) => return format!("{} {}", failure.code, failure.message),
    };
    let other = other.as_ref().map_or_default(sorted);
    let row = sorted(result).into_iter().find(|row| other.binary_search(row).is_err());
    let cells: Vec<_> =
        row.into_iter().flatten().map(|cell| cell.as_deref().unwrap_or("NULL")).collect();
    format!("{} rows ({:.MAX_EXCERPT_CHARS$})", result.affected, cells.join("|"))
}

fn sorted(result: &Rows) -> Vec<&Row> {
    let mut rows: Vec<_> = result.rows.iter().collect();
    rows.sort();
    rows
}

fn are_close(left: Option<&str>, right: Option<&str>) -> bool {
    let number = |cell: Option<&str>| cell?.parse::<f64>().ok().filter(|value| value.is_finite());
    number(left).zip(number(right)).is_some_and(|(left_value, right_value)| {
        (left_value - right_value).abs() <= FLOAT_TOLERANCE * left_value.abs()
    })
}

fn is_ordered(sql: &str) -> bool {
    regex!(r"(?i)order\s+by").find_iter(sql).any(|found| {
        let before = &sql[..found.start()];
        before.matches('(').count() == before.matches(')').count()
    })
}

fn compare(sql: &str, ours: &Rows, expected: &Rows) -> Grade {
    let is_same_row = |(left, right): (&Row, &Row)| {
        left.len() == right.len()
            && (left.iter().zip(right)).enumerate().all(|(index, (left_value, right_value))| {
                left_value == right_value
                    || ours.float_columns.contains(&index)
                        && are_close(left_value.as_deref(), right_value.as_deref())
            })
    };
    let is_write = regex!(r"(?i)^\s*(insert|update|delete|with)").is_match(sql);
    let is_same_count =
        ours.rows.len() == expected.rows.len() && (!is_write || ours.affected == expected.affected);
    if is_same_count && sorted(ours).into_iter().zip(sorted(expected)).all(is_same_row) {
        let is_same_order = ours.rows.iter().zip(&expected.rows).all(is_same_row);
        return if is_same_order || !is_ordered(sql) { Grade::Right } else { Grade::Undetermined };
    }
    let undetermined = regex!(
        r"(?i)\b(limit|offset|fetch|over|distinct\s+on|now|\w*random\w*|\w+_agg|(current|clock)_time\w*)\b|array\s*\("
    );
    if undetermined.is_match(sql) { Grade::Undetermined } else { Grade::Wrong }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(cells: &[&str]) -> Rows {
        Rows {
            rows: cells.iter().map(|cell| vec![Some((*cell).into())]).collect(),
            ..Rows::default()
        }
    }

    #[test]
    fn only_equal_answers_are_right() {
        let (ascending, descending) = (column(&["1", "2"]), column(&["2", "1"]));
        assert_eq!(compare("select a", &ascending, &descending), Grade::Right);
        assert_eq!(compare("select a order by a", &ascending, &descending), Grade::Undetermined);
        assert_eq!(compare("select a", &ascending, &column(&["1"])), Grade::Wrong);
        assert_eq!(compare("select a", &column(&["1.0"]), &column(&["1"])), Grade::Wrong);
        let one_changed = Rows { affected: 1, ..Rows::default() };
        assert_eq!(compare("delete from t", &one_changed, &Rows::default()), Grade::Wrong);
    }
}
