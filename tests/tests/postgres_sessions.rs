//! Compares sharded SQL with PostgreSQL on random interleavings: waits, errors, results and final rows.

use std::time::Duration;

use harness::postgres::{Client, Server, heard};
use shardlab::base::Rng;
use shardlab::sql::parse::parse;
use shardlab::sql::{Cluster, Dialect, Problem, Progress, Reply, Settings, Spread};
use shardlab_testkit::report_skipped;
use shardlab_testkit::scale;
use shardlab_testkit_sql::concurrent::{
    ALL, ALL_CHILDREN, CHILDREN, RULES, TABLE, linked, statement, with_global_indexes,
};

/// Formats our reply the way the harness normalizes psql output.
fn said(reply: &Result<Reply, Problem>) -> String {
    match reply {
        Ok(reply) => {
            let rows = reply.rows.iter().filter_map(|row| row.first());
            let mut rows: Vec<String> = rows.map(|it| it.shown(Dialect::Postgres)).collect();
            rows.sort_unstable();
            rows.join(",")
        }
        Err(problem) => {
            let known = [
                ("due to concurrent", "changed"),
                ("due to read/write", "dependencies"),
                ("deadlock", "deadlock"),
                ("already", "exists"),
                ("could not obtain lock", "locked"),
                ("transaction is aborted", "aborted"),
                ("savepoint", "nosavepoint"),
                ("foreign key", "linked"),
            ];
            let word = known.iter().find(|(part, _)| problem.message.contains(part));
            word.map_or_else(|| problem.message.clone(), |(_, word)| (*word).to_owned())
        }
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
    Refused,
    Differs,
}

struct Play<'c> {
    clients: &'c mut [Client],
    control: &'c mut Client,
    cluster: Cluster,
    told: Vec<String>,
}

impl Play<'_> {
    fn compare(&mut self, at: usize, ours: &str) -> Option<End> {
        let mut told = Vec::new();
        let is_through = self.clients[at].settles(self.control, &mut told);
        let theirs = if is_through { heard(&told) } else { String::from("waits") };
        self.told.push(format!("{}: {ours} | {theirs}", at + 1));
        if ours == theirs {
            None
        } else if ours == "deadlock" || theirs == "deadlock" {
            Some(End::Deadlock)
        } else if ours == "dependencies" || theirs == "dependencies" {
            Some(End::Refused)
        } else {
            Some(End::Differs)
        }
    }

    /// Compares one statement and every statement that it unblocks.
    fn step(&mut self, at: usize, text: &str) -> Option<End> {
        self.told.push(format!("{} {text}", at + 1));
        let parsed =
            parse(text, Dialect::Postgres).unwrap_or_else(|it| panic!("{}", it.shown(text)));
        let ours = match self.cluster.start(at as u32 + 1, &parsed[0].0) {
            Progress::Done(reply) => said(&reply),
            Progress::Waits => String::from("waits"),
        };
        self.clients[at].say(&format!("{text};"));
        if let Some(end) = self.compare(at, &ours) {
            return Some(end);
        }
        let onward: Vec<_> = std::iter::from_fn(|| self.cluster.go_on()).collect();
        if onward.len() > 1 {
            return Some(End::Race);
        }
        onward.iter().find_map(|(session, reply)| self.compare(*session as usize - 1, &said(reply)))
    }
}

fn play(clients: &mut [Client], control: &mut Client, seed: u64, is_linked: bool) -> (End, String) {
    let mut rng = Rng::derive(seed, 15);
    let levels = ["read committed", "repeatable read", "serializable"];
    let level = levels[(seed % 3) as usize];
    let children = CHILDREN.replace("RULES", RULES[rng.below(4) as usize]);
    let tables = if is_linked { format!("{TABLE} {children}") } else { TABLE.to_owned() };
    control.ask(&format!("drop table if exists child; drop table if exists test; {tables}"));
    let (shards, spread) = (rng.between(1, 5) as usize, Spread::ALL[rng.below(6) as usize]);
    let mut cluster = Cluster::new(Settings { shards, spread: spread.1, ..Settings::default() });
    let tables = if seed % 5 < 2 { with_global_indexes(&tables) } else { tables };
    cluster.run(&tables).expect("tables");
    let count = rng.between(2, 3) as usize;
    let clients = &mut clients[..count];
    let mut left: Vec<u64> = (0..count).map(|_| rng.between(2, 7)).collect();
    let told = vec![format!("seed {seed}, {level}, {shards} shards by {}", spread.0)];
    let mut play = Play { clients, control, cluster, told };
    let mut open = vec![false; count];
    let mut end = None;
    while end.is_none() {
        let free = (0..count).filter(|at| left[*at] > 0 && !play.cluster.waits(*at as u32 + 1));
        let free: Vec<usize> = free.collect();
        let Some(at) = free.get(rng.below(free.len().max(1) as u64) as usize).copied() else {
            break;
        };
        left[at] -= 1;
        let text = match left[at] {
            0 if rng.chance(150_000) => String::from("rollback"),
            0 => String::from("commit"),
            // Leave some statements in autocommit mode.
            _ if !open[at] && rng.chance(700_000) => {
                open[at] = true;
                format!("begin isolation level {level}")
            }
            _ if open[at] && rng.chance(200_000) => {
                let word = ["savepoint", "savepoint", "rollback to", "rollback to", "release"];
                format!("{} s{}", word[rng.below(5) as usize], rng.below(2))
            }
            _ if is_linked => linked(&mut rng),
            _ => statement(&mut rng),
        };
        end = play.step(at, &text);
    }
    let mut told = play.told;
    if end.is_none() {
        for all in if is_linked { &[ALL, ALL_CHILDREN][..] } else { &[ALL] } {
            let ours = said(&play.cluster.run(all).map(|mut it| it.remove(0)));
            let theirs = heard(&play.control.ask(&format!("{all};")));
            told.push(format!("in the end: {ours} | {theirs}"));
            if ours != theirs {
                return (End::Differs, told.join("\n"));
            }
        }
        return (End::Same, told.join("\n"));
    }
    // Sessions may still be blocked, so cancel before rolling back.
    for client in clients.iter() {
        control.ask(&format!("select pg_cancel_backend({});", client.pid()));
    }
    for client in clients.iter_mut() {
        client.say("rollback;");
        let mut told = Vec::new();
        while client.hear(&mut told, Duration::from_millis(100)) {}
    }
    (end.unwrap_or(End::Same), told.join("\n"))
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn sessions_have_the_answers_of_a_server() {
    compare("sessions", false);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn sessions_with_foreign_keys_have_the_answers_of_a_server() {
    compare("links", true);
}

fn compare(name: &str, is_linked: bool) {
    let server = match Server::start(name) {
        Ok(server) => server,
        Err(why) => {
            report_skipped(format!("PostgreSQL is not available ({why})"));
            return;
        }
    };
    let seeds = scale::seeds(30, 0..=199);
    let plays = seeds.len();
    let mut clients: Vec<Client> = (0..3).map(|_| Client::open(&server)).collect();
    let mut control = Client::open(&server);
    let (mut same, mut timed, mut refused, mut wrong) = (0, 0, 0, Vec::new());
    for seed in seeds {
        match play(&mut clients, &mut control, seed, is_linked) {
            (End::Same, _) => same += 1,
            (End::Deadlock | End::Race, _) => timed += 1,
            (End::Refused, _) => refused += 1,
            (End::Differs, told) => wrong.push(told),
        }
    }
    println!(
        "{plays} plays: {same} the same to the end, {timed} up to a deadlock or a race, {refused} until one alone refused \
         a serializable transaction"
    );
    let shown = wrong.iter().take(12).map(String::as_str).collect::<Vec<_>>().join("\n\n");
    assert!(wrong.is_empty(), "{} differ:\n{shown}", wrong.len());
    assert!(scale::is_replay() || same > plays * 6 / 10, "{same} of {plays}");
}
