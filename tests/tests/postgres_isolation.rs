//! Compares the isolation engine with PostgreSQL on random interleavings of sessions.

use std::time::Duration;

use harness::postgres::{Client, Server, heard};
use shardlab::base::Rng;
use shardlab::isolation::{
    Answer, Busy, Change, Engine, Failure, Filter, KeySet, Level, Point, Statement, Step,
    TransactionId,
};
use shardlab_testkit::report_skipped;
use shardlab_testkit::scale;

const ROWS: [(i64, i64); 3] = [(1, 10), (2, 20), (3, 30)];

fn condition(filter: Filter) -> String {
    match filter {
        Filter::All => String::from("true"),
        Filter::Key(key) => format!("id = {key}"),
        Filter::Range(first, count) => format!("id >= {first} and id < {first} + {count}"),
        Filter::Keys(these) => {
            let keys: Vec<String> =
                (0..64).filter(|key| these.has(*key)).map(|key| key.to_string()).collect();
            format!("id in ({})", keys.join(", "))
        }
        Filter::Value(value) => format!("value = {value}"),
        Filter::Multiple(of) => format!("value % {of} = 0"),
    }
}

fn sql(statement: Statement) -> String {
    let rows = "select id || '=' || value from test where";
    match statement {
        Statement::Read(filter) => format!("{rows} {};", condition(filter)),
        Statement::Lock(filter, busy) => {
            let busy = match busy {
                Busy::Wait => "",
                Busy::NoWait => " nowait",
                Busy::Skip => " skip locked",
            };
            format!("{rows} {} for update{busy};", condition(filter))
        }
        Statement::Update(filter, change) => {
            let value = match change {
                Change::To(value) => value.to_string(),
                Change::By(more) => format!("value + {more}"),
            };
            format!("update test set value = {value} where {};", condition(filter))
        }
        Statement::Delete(filter) => format!("delete from test where {};", condition(filter)),
        Statement::Insert(key, value) => format!("insert into test values ({key}, {value});"),
    }
}

fn word(step: &Step) -> String {
    match step {
        Step::Done(Answer::Rows(rows)) => {
            let rows: Vec<String> =
                rows.iter().map(|(key, value)| format!("{key}={value}")).collect();
            rows.join(",")
        }
        Step::Done(_) => String::new(),
        Step::Waits(_) => String::from("waits"),
        Step::Failed(Failure::Updated(_)) => String::from("changed"),
        Step::Failed(Failure::Locked(_)) => String::from("locked"),
        Step::Failed(other) => format!("{other:?}").to_lowercase(),
    }
}

fn random(rng: &mut Rng) -> Statement {
    let filter = |rng: &mut Rng| match rng.below(7) {
        0 => Filter::All,
        1 => Filter::Value(10 * rng.between(1, 4) as i64),
        2 => Filter::Multiple(rng.between(3, 4) as i64),
        3 => {
            let keys = KeySet::default().and(rng.between(1, 2) as i64);
            Filter::Keys(keys.and(rng.between(3, 4) as i64))
        }
        _ => Filter::Key(rng.between(1, 4) as i64),
    };
    let busy = [Busy::Wait, Busy::NoWait, Busy::Skip];
    match rng.below(10) {
        0..=3 => Statement::Read(filter(rng)),
        4 => Statement::Lock(filter(rng), busy[rng.below(3) as usize]),
        5 => Statement::Update(filter(rng), Change::By(5)),
        6 | 7 => Statement::Update(filter(rng), Change::To(10 * rng.between(1, 4) as i64)),
        8 => Statement::Delete(filter(rng)),
        _ => Statement::Insert(rng.between(1, 5) as i64, 10 * rng.between(1, 4) as i64),
    }
}

#[derive(Debug, PartialEq, Eq)]
enum End {
    Same,
    /// The choice of deadlock victim depends on timing.
    Deadlock,
    /// Several sessions were unblocked at once, so their order depends on timing.
    Race,
    /// Only one engine reported a serialization failure at this step.
    Refused {
        ours: bool,
    },
}

#[derive(Clone, Copy, Debug)]
enum Asked {
    Statement(Statement),
    Point(Point),
}

/// A transaction's operations with our results; `None` for a failed operation.
type Script = Vec<(Asked, Option<Answer>)>;

/// Whether some serial order reproduces the transactions' results and the final rows.
fn has_order(engine: &Engine, left: &[Script], rows: &[(i64, i64)]) -> bool {
    if left.is_empty() {
        return engine.rows() == rows;
    }
    (0..left.len()).any(|first| {
        let (mut engine, mut left) = (engine.clone(), left.to_vec());
        let id = engine.begin(Level::ReadCommitted);
        let is_same = left.remove(first).into_iter().all(|step| match step {
            // Skipping locked rows is not serializable, by design.
            (_, None) | (Asked::Statement(Statement::Lock(_, Busy::Skip)), _) => true,
            (Asked::Statement(it), Some(answer)) => engine.execute(id, it) == Step::Done(answer),
            (Asked::Point(it), Some(answer)) => engine.mark(id, it) == Step::Done(answer),
        });
        engine.commit(id);
        is_same && has_order(&engine, &left, rows)
    })
}

struct Play<'c> {
    clients: &'c mut [Client],
    control: &'c mut Client,
    engine: Engine,
    all: Vec<TransactionId>,
    waiting: Vec<bool>,
    told: Vec<String>,
    /// Once this is not `Same`, only our engine continues.
    end: End,
    scripts: Vec<Script>,
    committed: Vec<Script>,
    /// Whether our engine aborted a transaction because of a conflict.
    refused: bool,
}

impl Play<'_> {
    fn compare(&mut self, at: usize, ours: &str, theirs: &str, level: Level) -> Option<End> {
        self.told.push(format!("{}: {ours} | {theirs}", at + 1));
        if ours == theirs {
            return None;
        }
        if ours == "deadlock" || theirs == "deadlock" {
            return Some(End::Deadlock);
        }
        let refused = |word: &str| word == "dependencies";
        if level == Level::Serializable && (refused(ours) || refused(theirs)) {
            return Some(End::Refused { ours: refused(ours) });
        }
        panic!("{level:?}: ours beside theirs\n{}", self.told.join("\n"));
    }

    /// Records our result and compares it with PostgreSQL's.
    fn answered(&mut self, at: usize, ours: &Step, level: Level) {
        self.waiting[at] = matches!(ours, Step::Waits(_));
        match (ours, self.scripts[at].last_mut()) {
            (Step::Done(Answer::Ended(true)), _) => self.committed.push(self.scripts[at].clone()),
            (Step::Done(answer), Some((_, last))) => *last = Some(answer.clone()),
            (Step::Failed(Failure::Dependencies | Failure::Updated(_) | Failure::Deadlock), _) => {
                self.refused = true;
            }
            _ => {}
        }
        if self.end == End::Same {
            let mut told = Vec::new();
            let is_through = self.clients[at].settles(self.control, &mut told);
            let theirs = if is_through { heard(&told) } else { String::from("waits") };
            self.end = self.compare(at, &word(ours), &theirs, level).unwrap_or(End::Same);
        }
    }

    /// Compares one statement and every statement that it unblocks.
    fn step(&mut self, at: usize, text: &str, ours: &Step, level: Level) {
        self.told.push(format!("{} {text}", at + 1));
        if self.end == End::Same {
            self.clients[at].say(text);
        }
        self.answered(at, ours, level);
        let onward: Vec<(TransactionId, Step)> =
            std::iter::from_fn(|| self.engine.go_on()).collect();
        if onward.len() > 1 && self.end == End::Same {
            self.end = End::Race;
        }
        for (id, step) in onward {
            let other = self.all.iter().position(|known| *known == id).expect("one of these");
            self.answered(other, &step, level);
        }
    }
}

/// Returns the outcome, and whether our engine aborted a transaction because of a conflict.
fn play(clients: &mut [Client], control: &mut Client, seed: u64) -> (End, bool) {
    let mut rng = Rng::derive(seed, 15);
    let (level, begin) = [
        (Level::ReadCommitted, "begin isolation level read committed;"),
        (Level::RepeatableRead, "begin isolation level repeatable read;"),
        (Level::Serializable, "begin isolation level serializable;"),
    ][(seed % 3) as usize];
    let values = ROWS.map(|(key, value)| format!("({key}, {value})")).join(", ");
    control.ask(&format!(
        "drop table if exists test; create table test (id int primary key, value int); insert into test values {values};"
    ));
    let mut engine = Engine::new(ROWS);
    let count = rng.between(2, 4) as usize;
    let clients = &mut clients[..count];
    let all: Vec<TransactionId> = (0..count).map(|_| engine.begin(level)).collect();
    for client in clients.iter_mut() {
        client.ask(begin);
    }
    let mut left: Vec<u64> = (0..count).map(|_| rng.between(2, 7)).collect();
    let (waiting, told) = (vec![false; count], vec![format!("seed {seed}, {level:?}")]);
    let mut play = Play {
        clients,
        control,
        engine,
        all,
        waiting,
        told,
        end: End::Same,
        scripts: vec![Vec::new(); count],
        committed: Vec::new(),
        refused: false,
    };
    loop {
        let free: Vec<usize> =
            (0..count).filter(|at| left[*at] > 0 && !play.waiting[*at]).collect();
        let Some(at) = free.get(rng.below(free.len().max(1) as u64) as usize).copied() else {
            break;
        };
        left[at] -= 1;
        let id = play.all[at];
        match left[at] {
            0 if rng.chance(150_000) => {
                play.engine.abort(id);
                play.step(at, "rollback;", &Step::Done(Answer::Ended(false)), level);
            }
            0 => {
                let ours = play.engine.commit(id);
                play.step(at, "commit;", &ours, level);
            }
            _ if rng.chance(250_000) => {
                let label = rng.below(2) as u32;
                let (point, word) = match rng.below(5) {
                    0 | 1 => (Point::Set(label), "savepoint"),
                    2 | 3 => (Point::Back(label), "rollback to"),
                    _ => (Point::Release(label), "release"),
                };
                play.scripts[at].push((Asked::Point(point), None));
                let ours = play.engine.mark(id, point);
                play.step(at, &format!("{word} s{label};"), &ours, level);
            }
            _ => {
                let statement = random(&mut rng);
                play.scripts[at].push((Asked::Statement(statement), None));
                let ours = play.engine.execute(id, statement);
                play.step(at, &sql(statement), &ours, level);
            }
        }
    }
    if level == Level::Serializable {
        let is_serial = has_order(&Engine::new(ROWS), &play.committed, &play.engine.rows());
        assert!(is_serial, "no order explains {:?}\n{}", play.committed, play.told.join("\n"));
    }
    let (end, refused) = (play.end, play.refused);
    let (waiting, told, ours) = (play.waiting, play.told, play.engine.rows());
    if end == End::Same {
        assert!(waiting.iter().all(|it| !it), "{}", told.join("\n"));
        let rows = heard(&control.ask(&sql(Statement::Read(Filter::All))));
        let ours = word(&Step::Done(Answer::Rows(ours.into())));
        assert_eq!(ours, rows, "{}", told.join("\n"));
    } else {
        // Sessions may still be blocked, so cancel before rolling back.
        for client in clients.iter() {
            control.ask(&format!("select pg_cancel_backend({});", client.pid()));
        }
        for client in clients.iter_mut() {
            client.say("rollback;");
            let mut told = Vec::new();
            while client.hear(&mut told, Duration::from_millis(100)) {}
        }
    }
    (end, refused)
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn interleavings_have_the_answers_of_a_server() {
    let server = match Server::start("postgres") {
        Ok(server) => server,
        Err(why) => {
            report_skipped(format!("PostgreSQL is not available ({why})"));
            return;
        }
    };
    let seeds = scale::seeds(30, 0..=299);
    let plays = seeds.len();
    let mut clients: Vec<Client> = (0..4).map(|_| Client::open(&server)).collect();
    let mut control = Client::open(&server);
    let (mut same, mut timed, mut ours, mut theirs) = (0, 0, 0, 0);
    let mut needless = 0;
    for seed in seeds {
        let (end, refused) = play(&mut clients, &mut control, seed);
        needless += u32::from(end == End::Refused { ours: false } && !refused);
        match end {
            End::Same => same += 1,
            End::Deadlock | End::Race => timed += 1,
            End::Refused { ours: true } => ours += 1,
            End::Refused { ours: false } => theirs += 1,
        }
    }
    println!(
        "{plays} plays: {same} the same to the end, {timed} up to a deadlock or a race; serializable ones were \
         refused by us alone {ours} times, by the server alone {theirs} times"
    );
    let rate = |count: u32| f64::from(count) * 300.0 / plays as f64;
    println!(
        "each serializable play of ours has a serial order; we refused first in {:.2} % of them, and the server refused needlessly in {needless} ({:.2} %)",
        rate(ours),
        rate(needless)
    );
    assert!(scale::is_replay() || same > plays * 7 / 10, "{same} of {plays}");
}
