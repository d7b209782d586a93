//! User-visible text for step results and checker verdicts.

use shardlab_lab_transactions::fact::{DatabaseFact, StepFact};
use shardlab_lab_transactions::message::{Came, Row, Trouble};
use shardlab_lab_transactions::step::{Rows, Step};
use shardlab_lab_transactions::verdict::Finding;
use shardlab_lab_transactions::{Dependence, Link};

#[must_use]
pub fn title(fact: &DatabaseFact) -> String {
    let (book, level) = fact.rules;
    match fact.name.as_str() {
        "" => format!("{book} {level}"),
        name => format!("{name}: {book} {level}"),
    }
}

/// The CSS class and text of the checker's current verdict.
#[must_use]
pub fn verdict(fact: &DatabaseFact) -> (&'static str, String) {
    let found: Vec<String> = fact.findings.iter().map(Finding::text).collect();
    match (found.is_empty(), fact.is_serializable) {
        (true, _) => match fact.clients {
            Some((clients, committed)) => (
                "good",
                format!("Serializable so far: {committed} transactions of {clients} clients"),
            ),
            None => ("good", "Serializable so far".to_owned()),
        },
        (false, true) => ("waiting", found.join("; ")),
        (false, false) => ("fault", format!("Not serializable: {}", found.join("; "))),
    }
}

/// Lists the sessions that have blocked or been rejected.
#[must_use]
pub fn price(fact: &DatabaseFact) -> String {
    let who = |pick: fn(&StepFact) -> bool, did: &str| {
        let mut names: Vec<&str> = Vec::new();
        for step in fact.steps.iter().filter(|step| pick(step)) {
            let name = &*fact.sessions[step.session];
            if !names.contains(&name) {
                names.push(name);
            }
        }
        (!names.is_empty()).then(|| format!("{} {did}", names.join(" and ")))
    };
    let refused = |step: &StepFact| match &step.came {
        Came::Failed(Trouble::Aborted | Trouble::Nothing | Trouble::Begun) => false,
        Came::Failed(_) => true,
        _ => false,
    };
    let told = [who(|step| !step.waited.is_empty(), "waited"), who(refused, "refused")];
    told.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// The CSS class and text of a step's result.
#[must_use]
pub fn came(fact: &StepFact) -> (&'static str, String) {
    let (class, text) = match &fact.came {
        Came::Begun => ("", "begun".to_owned()),
        Came::Rows(rows) => ("", answered(rows, &fact.step)),
        Came::Changed(0) => ("", "no row".to_owned()),
        Came::Changed(1) => ("", "done".to_owned()),
        Came::Changed(count) => ("", format!("{count} rows")),
        Came::Waits(other) => ("waiting", format!("waits for {other}")),
        Came::Failed(why) => ("fault", trouble(why)),
        Came::Marked => ("", "done".to_owned()),
        Came::Ended(true) => ("good", "committed".to_owned()),
        Came::Ended(false) => ("fault", "taken back".to_owned()),
    };
    match &fact.came {
        Came::Waits(_) => (class, text),
        _ if fact.waited.is_empty() => (class, text),
        _ => (class, format!("waited for {}, then {text}", fact.waited.join(", "))),
    }
}

/// A point read shows only the value.
fn answered(rows: &[Row], step: &Step) -> String {
    match (rows, step) {
        ([], _) => "no row".to_owned(),
        ([row], Step::Read(Rows::Named(names), _)) if names.len() == 1 => row.value.to_string(),
        _ => {
            let each = rows.iter().map(|row| format!("{} = {}", row.name, row.value));
            each.collect::<Vec<_>>().join(", ")
        }
    }
}

fn trouble(why: &Trouble) -> String {
    match why {
        Trouble::Updated(by) => format!("refused: {by} was faster"),
        Trouble::Dependencies => "refused: no order would explain this".to_owned(),
        Trouble::Deadlock => "refused: deadlock".to_owned(),
        Trouble::Exists => "refused: there is such a row".to_owned(),
        Trouble::Locked(by) => format!("refused: {by} holds it"),
        Trouble::NoSavepoint => "no such savepoint".to_owned(),
        Trouble::Aborted => "has failed before".to_owned(),
        Trouble::Nothing => "no transaction".to_owned(),
        Trouble::Begun => "has begun already".to_owned(),
        Trouble::Full => "too many rows".to_owned(),
        Trouble::Level => "no such level".to_owned(),
        Trouble::Wounded(by) => format!("refused: wounded by {by}"),
        Trouble::Died(by) => format!("refused: younger than {by}"),
        Trouble::ReadOnly => "refused: read-only".to_owned(),
        Trouble::NoSnapshot => "no such snapshot".to_owned(),
        Trouble::Timestamps => "not with these timestamps".to_owned(),
        Trouble::Gone => "connection lost".to_owned(),
    }
}

/// Explains why one transaction precedes another.
#[must_use]
pub fn link(fact: &DatabaseFact, link: &Link) -> String {
    let name = |at: u32| fact.transactions.get(at as usize).map_or("?", |it| it.name.as_str());
    let (from, to, row) = (name(link.from), name(link.to), &link.key);
    let shown = match link.value.as_str() {
        "" | "null" => row.clone(),
        value => format!("{row} = {value}"),
    };
    match link.how {
        Dependence::Replaced => format!("{to} replaced the {row} of {from}"),
        Dependence::Read => format!("{to} read {shown}, which {from} wrote"),
        Dependence::Outdated => format!("{from} read {shown}, which {to} replaced"),
        Dependence::Appeared => {
            format!("{from} looked for rows without finding {shown}, which {to} wrote")
        }
        Dependence::Later => format!("{to} came after {from}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_ui::player::fact::Time;

    fn step(said: Step, came: Came, waited: &[&str]) -> StepFact {
        StepFact {
            session: 0,
            transaction: Some(0),
            at: Time(0),
            seq: 0,
            step: said,
            came,
            waited: waited.iter().map(|name| (*name).into()).collect(),
            until: Some(0),
            read: Vec::new(),
            wrote: Vec::new(),
            saw: Vec::new(),
            met: Default::default(),
        }
    }

    #[test]
    fn an_answer_is_as_short_as_its_question() {
        let rows = |names: &[&str]| Rows::Named(names.iter().map(|name| (*name).into()).collect());
        let row = |name: &str, value| Row { name: name.into(), value };
        let one = step(Step::Read(rows(&["x"]), None), Came::Rows(vec![row("x", 7)]), &[]);
        assert_eq!(came(&one), ("", "7".to_owned()));
        let two = Came::Rows(vec![row("x", 7), row("y", -1)]);
        assert_eq!(came(&step(Step::Read(rows(&["x", "y"]), None), two, &[])).1, "x = 7, y = -1");
        let none = step(Step::Read(Rows::Value(3), None), Came::Rows(Vec::new()), &[]);
        assert_eq!(came(&none).1, "no row");
    }

    #[test]
    fn each_is_named_once_by_what_it_had_to_bear() {
        let begun = step(Step::Begin(None), Came::Begun, &[]);
        let waited = step(Step::Commit, Came::Changed(1), &["t2"]);
        let failed = |why| step(Step::Commit, Came::Failed(why), &[]);
        let steps = vec![begun, waited.clone(), waited, failed(Trouble::Deadlock)];
        let mut fact = DatabaseFact {
            name: String::new(),
            rules: ("postgres", "serializable"),
            sessions: vec!["t1".into()],
            steps,
            transactions: Vec::new(),
            rows: Vec::new(),
            findings: Vec::new(),
            is_serializable: true,
            not: Vec::new(),
            conflict: None,
            clients: None,
            machines: Vec::new(),
            locks: Vec::new(),
            watermark: None,
        };
        assert_eq!(price(&fact), "t1 waited, t1 refused");
        fact.steps = vec![failed(Trouble::Aborted)];
        assert_eq!(price(&fact), "", "it had failed before");
    }

    #[test]
    fn who_has_waited_says_for_whom() {
        let open = step(Step::Commit, Came::Waits("t1".into()), &["t1"]);
        assert_eq!(came(&open), ("waiting", "waits for t1".to_owned()));
        let done = step(Step::Commit, Came::Failed(Trouble::Updated("t1".into())), &["t1"]);
        assert_eq!(came(&done), ("fault", "waited for t1, then refused: t1 was faster".to_owned()));
    }
}
