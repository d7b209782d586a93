//! Schedule runners, and the Hermitage suite with PostgreSQL's results.

mod corners;
mod forgetting;
mod judged;
mod model;
mod options;
mod products;
mod savepoints;
mod scripts;

use super::{Access, Answer, Bugs, Change, Engine, Failure, Filter, Level, Point, Statement, Step};
use super::{Deadlocks, ReadOnly, Timestamp, TransactionId, VersionId};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Rng;

const LEVELS: [Level; 3] = [Level::ReadCommitted, Level::RepeatableRead, Level::Serializable];

/// An executed schedule and the outcome of each step.
struct Play {
    engine: Engine,
    told: Vec<String>,
}

fn word(step: &Step) -> String {
    match step {
        Step::Done(Answer::Rows(rows)) => {
            let rows: Vec<String> =
                rows.iter().map(|(key, value)| alloc::format!("{key}={value}")).collect();
            if rows.is_empty() { String::from("none") } else { rows.join(",") }
        }
        Step::Done(Answer::Changed(_) | Answer::Marked | Answer::Ended(true)) => String::from("ok"),
        Step::Done(Answer::Ended(false)) => String::from("undone"),
        Step::Waits(_) => String::from("w"),
        Step::Failed(Failure::Updated(_)) => String::from("cu"),
        Step::Failed(Failure::Dependencies) => String::from("rw"),
        Step::Failed(Failure::Locked(_)) => String::from("locked"),
        Step::Failed(Failure::Wounded(_)) => String::from("wounded"),
        Step::Failed(Failure::Died(_)) => String::from("died"),
        Step::Failed(other) => alloc::format!("{other:?}").to_lowercase(),
    }
}

impl Play {
    /// Runs steps such as `1 r1; 2 u1=12; 1 c`: a session number, then an operation.
    fn of(level: Level, steps: &str) -> Self {
        Self::with(level, Deadlocks::Detect, steps)
    }

    /// `o`, `oD` and `o3` restart a session as read-only, deferrable, or as of commit 3.
    fn with(level: Level, deadlocks: Deadlocks, steps: &str) -> Self {
        Self::each([level; 3], deadlocks, steps)
    }

    fn each(levels: [Level; 3], deadlocks: Deadlocks, steps: &str) -> Self {
        let mut play = Self { engine: Engine::new([(1, 10), (2, 20)]), told: Vec::new() };
        play.engine.handle(deadlocks);
        let mut all = levels.map(|level| play.engine.begin(level));
        for step in steps.split("; ") {
            let (who, what) = step.split_once(' ').expect("who and what");
            let who = who.parse::<usize>().expect("a number") - 1;
            let id = all[who];
            let number = |text: &str| text.parse::<i64>().expect("a number");
            let filter = |text: &str| match text.split_at(1) {
                ("*", _) => Filter::All,
                ("~", first) => Filter::Range(number(first), 2),
                ("v", value) => Filter::Value(number(value)),
                ("%", of) => Filter::Multiple(number(of)),
                _ => Filter::Key(number(text)),
            };
            let (verb, rest) = what.split_at(1);
            let told = match verb {
                "o" => {
                    let how = match rest {
                        "" => ReadOnly::Now,
                        "D" => ReadOnly::Deferrable,
                        _ => ReadOnly::AsOf(Timestamp::after_commits(number(rest) as u64)),
                    };
                    let begun = play.engine.begin_read_only(levels[who], how);
                    all[who] = begun.unwrap_or(id);
                    begun.map_or_else(Step::Failed, |_| Step::Done(Answer::Marked))
                }
                "c" => play.engine.commit(id),
                "a" => {
                    play.engine.abort(id);
                    Step::Done(Answer::Ended(true))
                }
                "s" => play.engine.mark(id, Point::Set(number(rest) as u32)),
                "b" => play.engine.mark(id, Point::Back(number(rest) as u32)),
                "e" => play.engine.mark(id, Point::Release(number(rest) as u32)),
                "r" => play.engine.execute(id, Statement::Read(filter(rest))),
                "l" => play.engine.execute(id, Statement::Lock(filter(rest), super::Busy::Wait)),
                "d" => play.engine.execute(id, Statement::Delete(filter(rest))),
                "i" => {
                    let (key, value) = rest.split_once('=').expect("a value");
                    play.engine.execute(id, Statement::Insert(number(key), number(value)))
                }
                "u" => {
                    let (rows, change) = rest.split_once(['=', '+']).expect("a change");
                    let more = rest.contains('+');
                    let change =
                        if more { Change::By(number(change)) } else { Change::To(number(change)) };
                    play.engine.execute(id, Statement::Update(filter(rows), change))
                }
                other => panic!("{other}"),
            };
            play.told.push(word(&told));
            while let Some((id, step)) = play.engine.go_on() {
                let at = all.iter().position(|known| *known == id).map_or(0, |at| at + 1);
                play.told.push(alloc::format!("{at}:{}", word(&step)));
            }
        }
        play
    }
}

#[test]
fn the_interleavings_of_hermitage_have_the_answers_of_postgresql() {
    for (name, steps, told) in [
        (
            "g0",
            "1 u1=11; 2 u1=12; 1 u2=21; 1 c; 2 u2=22; 2 c; 3 r*",
            [
                "ok w ok ok 2:ok ok ok 1=12,2=22",
                "ok w ok ok 2:cu aborted undone 1=11,2=21",
                "ok w ok ok 2:cu aborted undone 1=11,2=21",
            ],
        ),
        ("g1a", "1 u1=101; 2 r1; 1 a; 2 r1; 2 c", ["ok 1=10 ok 1=10 ok"; 3]),
        (
            "g1b",
            "1 u1=101; 2 r1; 1 u1=11; 1 c; 2 r1; 2 c",
            ["ok 1=10 ok ok 1=11 ok", "ok 1=10 ok ok 1=10 ok", "ok 1=10 ok ok 1=10 ok"],
        ),
        (
            "g1c",
            "1 u1=11; 2 u2=22; 1 r2; 2 r1; 1 c; 2 c",
            ["ok ok 2=20 1=10 ok ok", "ok ok 2=20 1=10 ok ok", "ok ok 2=20 1=10 ok rw"],
        ),
        (
            "otv",
            "1 u1=11; 1 u2=19; 2 u1=12; 1 c; 3 r1; 2 u2=18; 3 r2; 2 c; 3 r2; 3 r1",
            [
                "ok ok w ok 2:ok 1=11 ok 2=19 ok 2=18 1=12",
                "ok ok w ok 2:cu 1=11 aborted 2=19 undone 2=19 1=11",
                "ok ok w ok 2:cu 1=11 aborted 2=19 undone 2=19 1=11",
            ],
        ),
        (
            "pmp",
            "1 rv30; 2 i3=30; 2 c; 1 r%3; 1 c",
            ["none ok ok 3=30 ok", "none ok ok none ok", "none ok ok none ok"],
        ),
        (
            "pmp-write",
            "1 u*+10; 2 dv20; 1 c; 2 rv20; 2 c",
            ["ok w ok 2:ok 1=20 ok", "ok w ok 2:cu aborted undone", "ok w ok 2:cu aborted undone"],
        ),
        (
            "p4",
            "1 r1; 2 r1; 1 u1=11; 2 u1=11; 1 c; 2 c",
            [
                "1=10 1=10 ok w ok 2:ok ok",
                "1=10 1=10 ok w ok 2:cu undone",
                "1=10 1=10 ok w ok 2:cu undone",
            ],
        ),
        (
            "g-single",
            "1 r1; 2 r1; 2 r2; 2 u1=12; 2 u2=18; 2 c; 1 r2; 1 c",
            [
                "1=10 1=10 2=20 ok ok ok 2=18 ok",
                "1=10 1=10 2=20 ok ok ok 2=20 ok",
                "1=10 1=10 2=20 ok ok ok 2=20 ok",
            ],
        ),
        (
            "g-single-predicate",
            "1 r%5; 2 uv10=12; 2 c; 1 r%3; 1 c",
            ["1=10,2=20 ok ok 1=12 ok", "1=10,2=20 ok ok none ok", "1=10,2=20 ok ok none ok"],
        ),
        (
            "g-single-write",
            "1 r1; 2 r*; 2 u1=12; 2 u2=18; 2 c; 1 dv20; 1 c",
            [
                "1=10 1=10,2=20 ok ok ok ok ok",
                "1=10 1=10,2=20 ok ok ok cu undone",
                "1=10 1=10,2=20 ok ok ok cu undone",
            ],
        ),
        (
            "g2-item",
            "1 r*; 2 r*; 1 u1=11; 2 u2=21; 1 c; 2 c",
            [
                "1=10,2=20 1=10,2=20 ok ok ok ok",
                "1=10,2=20 1=10,2=20 ok ok ok ok",
                "1=10,2=20 1=10,2=20 ok ok ok rw",
            ],
        ),
        (
            "g2",
            "1 r%3; 2 r%3; 1 i3=30; 2 i4=42; 1 c; 2 c",
            ["none none ok ok ok ok", "none none ok ok ok ok", "none none ok ok ok rw"],
        ),
        (
            "g2-two-edges",
            "1 r*; 2 u2+5; 2 c; 3 r*; 3 c; 1 u1=0",
            [
                "1=10,2=20 ok ok 1=10,2=25 ok ok",
                "1=10,2=20 ok ok 1=10,2=25 ok ok",
                "1=10,2=20 ok ok 1=10,2=25 ok rw",
            ],
        ),
    ] {
        for (level, told) in LEVELS.into_iter().zip(told) {
            assert_eq!(Play::of(level, steps).told.join(" "), told, "{name} {level:?}");
        }
    }
}

#[test]
fn who_cannot_change_a_row_any_more_does_not_wait_for_it() {
    // Found by differential testing against PostgreSQL.
    let steps = "1 r1; 3 u2=40; 3 c; 2 u2=41; 1 u2=30; 2 c";
    assert_eq!(Play::of(Level::RepeatableRead, steps).told.join(" "), "1=10 ok ok ok cu ok");
    assert_eq!(Play::of(Level::ReadCommitted, steps).told.join(" "), "1=10 ok ok ok w ok 1:ok");
}

#[test]
fn who_looks_at_a_row_again_holds_it_though_it_does_not_fit() {
    // Found by differential testing against PostgreSQL.
    let steps = "3 u2=15; 1 dv20; 3 c; 2 u2=16; 1 c";
    assert_eq!(Play::of(Level::ReadCommitted, steps).told.join(" "), "ok w ok 1:ok w ok 2:ok");
}

#[test]
fn who_waits_for_whom_waits_for_it_fails() {
    let told =
        Play::of(Level::ReadCommitted, "1 u1=11; 2 u2=22; 1 u2=12; 2 u1=21; 2 c; 1 c; 3 r*").told;
    assert_eq!(told.join(" "), "ok ok w deadlock 1:ok undone ok 1=11,2=12");
}

#[test]
fn versions_that_somebody_can_see_are_kept() {
    let mut engine = Engine::new([(1, 10), (2, 20)]);
    let old = engine.begin(Level::RepeatableRead);
    assert_eq!(word(&engine.execute(old, Statement::Read(Filter::Key(2)))), "2=20");
    for value in 0..5 {
        let id = engine.begin(Level::ReadCommitted);
        engine.execute(id, Statement::Update(Filter::Key(1), Change::To(value)));
        engine.execute(id, Statement::Delete(Filter::Key(2)));
        engine.commit(id);
    }
    assert_eq!(engine.collect(), 0, "it may still look at all of them");
    assert_eq!(word(&engine.execute(old, Statement::Read(Filter::All))), "1=10,2=20");
    engine.commit(old);
    assert_eq!(engine.collect(), 6);
    assert_eq!(engine.rows(), [(1, 4)]);
}

/// A committed transaction's statements and results.
type Done = Vec<(Statement, Answer)>;

fn random(rng: &mut Rng) -> Statement {
    let key = |rng: &mut Rng| rng.between(1, 4) as i64;
    let filter = match rng.below(6) {
        5 => Filter::Range(key(rng), 2),
        0 => Filter::All,
        1 => Filter::Value(10 * key(rng)),
        2 => Filter::Multiple(rng.between(3, 4) as i64),
        _ => Filter::Key(key(rng)),
    };
    match rng.below(10) {
        0..=4 => Statement::Read(filter),
        5 => Statement::Update(filter, Change::By(5)),
        6 | 7 => Statement::Update(filter, Change::To(10 * key(rng))),
        8 => Statement::Delete(filter),
        _ => Statement::Insert(key(rng), 10 * key(rng)),
    }
}

struct Mixed {
    /// Parallel to `histories`.
    committed: Vec<TransactionId>,
    done: Vec<Done>,
    /// Transactions started.
    count: usize,
    /// The rows at the end.
    rows: Vec<(i64, i64)>,
    /// Whether any transaction aborted on a conflict.
    refused: bool,
    accesses: Vec<Access>,
    start: Vec<(i64, VersionId, i64)>,
}

/// Randomly interleaves two to four transactions.
fn mixed(level: Level, rng: &mut Rng) -> Mixed {
    mixed_with(level, Bugs::default(), rng)
}

fn mixed_with(level: Level, bugs: Bugs, rng: &mut Rng) -> Mixed {
    let mut engine = Engine::new(ROWS);
    engine.make(bugs);
    engine.keep_accesses();
    let start = engine.versions();
    let all: Vec<TransactionId> = (0..rng.between(2, 4)).map(|_| engine.begin(level)).collect();
    let mut done: Vec<Done> = all.iter().map(|_| Vec::new()).collect();
    let mut left: Vec<u64> = all.iter().map(|_| rng.between(2, 5)).collect();
    let mut waits: Vec<Option<Statement>> = all.iter().map(|_| None).collect();
    let (mut committed, mut refused) = (Vec::new(), false);
    loop {
        let free = (0..all.len()).filter(|at| left[*at] > 0 && waits[*at].is_none());
        let free: Vec<usize> = free.collect();
        let Some(at) = free.get(rng.below(free.len().max(1) as u64) as usize).copied() else {
            break;
        };
        left[at] -= 1;
        if left[at] == 0 {
            match engine.commit(all[at]) {
                Step::Done(Answer::Ended(true)) => committed.push(at),
                told => refused |= is_refused(&told),
            }
        } else {
            let statement = random(rng);
            match engine.execute(all[at], statement) {
                Step::Done(answer) => done[at].push((statement, answer)),
                Step::Waits(_) => waits[at] = Some(statement),
                told @ Step::Failed(_) => refused |= is_refused(&told),
            }
        }
        while let Some((id, step)) = engine.go_on() {
            let at = all.iter().position(|known| *known == id).expect("one of these");
            match (step, waits[at].take()) {
                (Step::Done(answer), Some(statement)) => done[at].push((statement, answer)),
                (Step::Waits(_), statement) => waits[at] = statement,
                (told, _) => refused |= is_refused(&told),
            }
        }
    }
    assert!(waits.iter().all(Option::is_none), "{level:?}: nobody waits for ever");
    let done = committed.iter().map(|at| core::mem::take(&mut done[*at])).collect();
    let committed = committed.into_iter().map(|at| all[at]).collect();
    let (count, rows, accesses) = (all.len(), engine.rows(), engine.accesses());
    Mixed { committed, done, count, rows, refused, accesses, start }
}

fn is_refused(told: &Step) -> bool {
    let Step::Failed(why) = told else { return false };
    matches!(
        why,
        Failure::Dependencies | Failure::Deadlock | Failure::Updated(_) | Failure::Locked(_)
    )
}

const ROWS: [(i64, i64); 3] = [(1, 10), (2, 20), (3, 30)];

/// Searches for a serial order that reproduces all results and the final rows.
fn has_order(done: &mut Vec<Done>, before: &mut Vec<usize>, rows: &[(i64, i64)]) -> bool {
    let mut engine = Engine::new(ROWS);
    for at in before.iter() {
        let id = engine.begin(Level::ReadCommitted);
        for (statement, answer) in &done[*at] {
            if engine.execute(id, *statement) != Step::Done(answer.clone()) {
                return false;
            }
        }
        engine.commit(id);
    }
    if before.len() == done.len() {
        return engine.rows() == rows;
    }
    for at in 0..done.len() {
        if !before.contains(&at) {
            before.push(at);
            if has_order(done, before, rows) {
                return true;
            }
            before.pop();
        }
    }
    false
}

#[test]
fn serializable_transactions_have_an_order_and_others_sometimes_none() {
    for (level, always) in
        [(Level::Serializable, true), (Level::RepeatableRead, false), (Level::ReadCommitted, false)]
    {
        let mut rng = Rng::derive(15, 15);
        let (mut without, mut refused) = (0, 0);
        for round in 0..20_000 {
            let Mixed { mut done, rows, refused: failed, .. } = mixed(level, &mut rng);
            let has_order = has_order(&mut done, &mut Vec::new(), &rows);
            assert!(has_order || !always, "{level:?} {round}: {done:?} {rows:?}");
            without += u32::from(!has_order);
            refused += u32::from(failed);
        }
        assert_eq!(without > 100, !always, "{level:?}: {without} without an order");
        assert!(refused > 100 || !always, "{level:?}: {refused} refused");
    }
}
