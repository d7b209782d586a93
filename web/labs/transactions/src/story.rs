//! Puts rows and their values into words.
//!
//! Write skew is hard to recognize in `alice = 0, bob = 0`, and obvious in "nobody is on call". A
//! database whose only rows are `alice = 1` and `bob = 1` is therefore read as the textbook's two
//! doctors (Cahill, Röhm and Fekete, 2008). A `hospital` of ones and zeros also has its values
//! put into words, whoever its doctors are. Any other database keeps its names and numbers.

use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::view::inspect::{DatabaseView, VersionChainView, VersionPosition};
use shardlab_layout::wording::capitalize;

const NOBODY_ON_CALL: &str = "Nobody is on call.";
pub(crate) const SKEW_CAUSE: &str = "Each saw the other on call and went off call.";
const DOCTORS: [&str; 2] = ["alice", "bob"];
pub(crate) const ON_CALL: i64 = 1;
pub(crate) const OFF_CALL: i64 = 0;
/// `is_roster` reads every version and is called for each value drawn, so a roster must be small.
const MAX_DOCTORS: usize = 8;

pub(crate) fn is_about_doctors(db: &DatabaseView) -> bool {
    db.rows.iter().map(|row| &*row.name).eq(DOCTORS)
        && db
            .rows
            .iter()
            .all(|row| row.versions.iter().any(|version| version.value == Some(ON_CALL)))
}

/// Whether each row is a doctor, who begins on call and is always either on or off call.
pub(crate) fn is_roster(db: &DatabaseView) -> bool {
    let is_doctor = |row: &VersionChainView| {
        let mut values = row.versions.iter().map(|version| version.value);
        values.next() == Some(Some(ON_CALL))
            && values.all(|value| matches!(value, Some(ON_CALL | OFF_CALL)))
    };
    let is_small_hospital = db.name == "hospital" && (1..=MAX_DOCTORS).contains(&db.rows.len());
    is_about_doctors(db) || (is_small_hospital && db.rows.iter().all(is_doctor))
}

pub(crate) fn row_name(db: &DatabaseView, name: &str) -> String {
    if is_roster(db) { capitalize(name) } else { name.to_owned() }
}

/// The doctor whom a session plays, or else the session's own name.
pub(crate) fn actor(db: &DatabaseView, session: usize) -> String {
    match DOCTORS.get(session) {
        Some(doctor) if is_about_doctors(db) => capitalize(doctor),
        _ => String::from(&*db.sessions[session]),
    }
}

pub(crate) fn value(db: &DatabaseView, value: Option<i64>) -> String {
    match value {
        None => "deleted".to_owned(),
        Some(ON_CALL) if is_roster(db) => "on call".to_owned(),
        Some(OFF_CALL) if is_roster(db) => "off call".to_owned(),
        Some(number) => number.to_string(),
    }
}

/// For example, `x = 1, y = 2`, `Alice off call` or `both on call`.
pub(crate) fn versions(db: &DatabaseView, positions: &[VersionPosition]) -> String {
    let stored =
        |position: &VersionPosition| db.rows[position.row].versions[position.version].value;
    if let [first, second] = positions
        && is_about_doctors(db)
        && stored(first) == stored(second)
    {
        return format!("both {}", value(db, stored(first)));
    }
    let describe = |position: &VersionPosition| {
        let separator = if is_roster(db) || stored(position).is_none() { " " } else { " = " };
        [row_name(db, &db.rows[position.row].name), value(db, stored(position))].join(separator)
    };
    positions.iter().map(describe).collect::<Vec<_>>().join(", ")
}

/// The doctors on call according to the commits up to `step`; `None` for other databases.
pub(crate) fn on_call(db: &DatabaseView, step: usize) -> Option<Vec<&VersionChainView>> {
    let is_on_call = |row: &&VersionChainView| {
        let committed = row.versions.iter().rfind(|version| {
            version.status == TransactionStatus::Committed
                && version.resolved_at_step.is_some_and(|commit| commit as usize <= step)
        });
        committed.is_some_and(|version| version.value == Some(ON_CALL))
    };
    is_about_doctors(db).then(|| db.rows.iter().filter(is_on_call).collect())
}

/// Puts `on_call` into a sentence.
pub(crate) fn roster(db: &DatabaseView, step: usize) -> Option<String> {
    on_call(db, step).map(|doctors| match doctors[..] {
        [] => NOBODY_ON_CALL.to_owned(),
        [only] => format!("{} is still on call.", capitalize(&only.name)),
        _ => "Both doctors are on call.".to_owned(),
    })
}
