//! Compares sharded SQL with PostgreSQL on random interleavings: waits, errors, results and final
//! rows. Probabilities passed to `bernoulli` are in millionths.

use std::time::Duration;

use harness::postgres::{Client, Server, normalize_response};
use shardlab::base::Rng;
use shardlab::sql::parse::parse;
use shardlab::sql::{Cluster, DefaultSharding, Dialect, Progress, Reply, Settings, SqlError};
use shardlab_testkit::scale;
use shardlab_testkit_sql::concurrent::{
    CREATE_CHILD_TABLE, CREATE_TEST_TABLE, REFERENTIAL_ACTIONS, SELECT_CHILD_ROWS,
    SELECT_TEST_ROWS, foreign_key_statement, statement, with_global_indexes,
};

/// Formats our reply the way the harness normalizes psql output.
fn format_reply(reply: &Result<Reply, SqlError>) -> String {
    match reply {
        Ok(reply) => {
            // The test queries return a single column of the form `key=value`.
            let rows = reply.rows.iter().filter_map(|row| row.first());
            let mut rows: Vec<String> =
                rows.map(|value| value.to_text(Dialect::Postgres)).collect();
            rows.sort_unstable();
            rows.join(",")
        }
        // Errors are classified by their text, which follows PostgreSQL's. SQLSTATE would not tell
        // a concurrent update from an SSI `serialization-failure`.
        Err(error) => normalize_response(&[format!("ERROR:  {error}")]),
    }
}

#[derive(Debug, PartialEq, Eq)]
enum TrialOutcome {
    Same,
    /// The choice of deadlock victim depends on timing.
    Deadlock,
    /// Several sessions were unblocked at once, so their order depends on timing.
    Race,
    /// Only one engine reported an SSI failure at this step. This is tolerated, because the engines
    /// track reads at different granularities and so have different false positives.
    SerializationMismatch,
    Mismatch,
}

struct Trial<'c> {
    /// PostgreSQL connections. Client `i` corresponds to session `i + 1` of `cluster`.
    clients: &'c mut [Client],
    /// A separate PostgreSQL connection for setup and for detecting blocked clients.
    control: &'c mut Client,
    cluster: Cluster,
    transcript: Vec<String>,
}

impl Trial<'_> {
    /// Returns `None` if PostgreSQL's response equals ours, so that the trial continues.
    fn compare_response(&mut self, index: usize, ours: &str) -> Option<TrialOutcome> {
        let mut output = Vec::new();
        let completed = self.clients[index].finishes_unblocked(self.control, &mut output);
        let theirs = if completed { normalize_response(&output) } else { String::from("blocked") };
        self.transcript.push(format!("{}: {ours} | {theirs}", index + 1));
        if ours == theirs {
            None
        } else if ours == "deadlock" || theirs == "deadlock" {
            Some(TrialOutcome::Deadlock)
        } else if ours == "serialization-failure" || theirs == "serialization-failure" {
            Some(TrialOutcome::SerializationMismatch)
        } else {
            Some(TrialOutcome::Mismatch)
        }
    }

    /// Compares one statement and the one that it unblocks. Unblocking several is a `Race`.
    fn step(&mut self, index: usize, text: &str) -> Option<TrialOutcome> {
        self.transcript.push(format!("{} {text}", index + 1));
        let parsed =
            parse(text, Dialect::Postgres).unwrap_or_else(|error| panic!("{}", error.render(text)));
        let first_statement = &parsed[0].statement;
        let ours = match self.cluster.start(index as u32 + 1, first_statement) {
            Progress::Done(reply) => format_reply(&reply),
            Progress::Blocked => String::from("blocked"),
        };
        self.clients[index].send(&format!("{text};"));
        if let Some(outcome) = self.compare_response(index, &ours) {
            return Some(outcome);
        }
        let unblocked: Vec<_> = std::iter::from_fn(|| self.cluster.resume_next_blocked()).collect();
        if unblocked.len() > 1 {
            return Some(TrialOutcome::Race);
        }
        unblocked.iter().find_map(|resumed| {
            self.compare_response(resumed.session as usize - 1, &format_reply(&resumed.result))
        })
    }
}

/// The outcome of a trial, and the statements and replies that led to it.
struct TrialReport {
    outcome: TrialOutcome,
    transcript: String,
}

/// Runs one random interleaving on both databases. Returns the outcome and a transcript.
fn run_trial(
    clients: &mut [Client],
    control: &mut Client,
    seed: u64,
    with_foreign_keys: bool,
) -> TrialReport {
    const RNG_STREAM: u64 = 15;
    let mut rng = Rng::derive(seed, RNG_STREAM);
    let levels = ["read committed", "repeatable read", "serializable"];
    let level = levels[(seed % 3) as usize];
    // `RULES` is the template's placeholder for the foreign key's referential actions.
    let create_child_table =
        CREATE_CHILD_TABLE.replace("RULES", REFERENTIAL_ACTIONS[rng.below(4) as usize]);
    let tables = if with_foreign_keys {
        format!("{CREATE_TEST_TABLE} {create_child_table}")
    } else {
        CREATE_TEST_TABLE.to_owned()
    };
    control.query(&format!("drop table if exists child; drop table if exists test; {tables}"));
    let (shards, (sharding_name, sharding)) =
        (rng.between(1, 5) as usize, DefaultSharding::ALL[rng.below(6) as usize]);
    let mut cluster =
        Cluster::new(Settings { shards, default_sharding: sharding, ..Settings::default() });
    // Two seeds in five give our cluster global indexes, which must not change any result.
    let tables = if seed % 5 < 2 { with_global_indexes(&tables) } else { tables };
    cluster.run(&tables).expect("tables");
    let session_count = rng.between(2, 3) as usize;
    let clients = &mut clients[..session_count];
    let mut statements_left: Vec<u64> = (0..session_count).map(|_| rng.between(2, 7)).collect();
    let transcript_header =
        vec![format!("seed {seed}, {level}, {shards} shards by {sharding_name}")];
    let mut trial = Trial { clients, control, cluster, transcript: transcript_header };
    let mut in_txn = vec![false; session_count];
    let mut outcome = None;
    while outcome.is_none() {
        let runnable = (0..session_count).filter(|index| {
            statements_left[*index] > 0 && !trial.cluster.is_blocked(*index as u32 + 1)
        });
        let runnable: Vec<usize> = runnable.collect();
        let Some(index) = runnable.get(rng.below(runnable.len().max(1) as u64) as usize).copied()
        else {
            break;
        };
        statements_left[index] -= 1;
        let text = match statements_left[index] {
            0 if rng.bernoulli(150_000) => String::from("rollback"),
            0 => String::from("commit"),
            // Leave some statements in autocommit mode.
            _ if !in_txn[index] && rng.bernoulli(700_000) => {
                in_txn[index] = true;
                format!("begin isolation level {level}")
            }
            _ if in_txn[index] && rng.bernoulli(200_000) => {
                let keywords = ["savepoint", "savepoint", "rollback to", "rollback to", "release"];
                format!("{} s{}", keywords[rng.below(5) as usize], rng.below(2))
            }
            _ if with_foreign_keys => foreign_key_statement(&mut rng),
            _ => statement(&mut rng),
        };
        outcome = trial.step(index, &text);
    }
    let mut transcript = trial.transcript;
    if outcome.is_none() {
        for select_all in if with_foreign_keys {
            &[SELECT_TEST_ROWS, SELECT_CHILD_ROWS][..]
        } else {
            &[SELECT_TEST_ROWS]
        } {
            let ours =
                format_reply(&trial.cluster.run(select_all).map(|mut replies| replies.remove(0)));
            let theirs = normalize_response(&trial.control.query(&format!("{select_all};")));
            transcript.push(format!("final rows: {ours} | {theirs}"));
            if ours != theirs {
                return TrialReport {
                    outcome: TrialOutcome::Mismatch,
                    transcript: transcript.join("\n"),
                };
            }
        }
        return TrialReport { outcome: TrialOutcome::Same, transcript: transcript.join("\n") };
    }
    // Sessions may still be blocked, so cancel before rolling back.
    for client in clients.iter() {
        control.query(&format!("select pg_cancel_backend({});", client.pid()));
    }
    for client in clients.iter_mut() {
        client.send("rollback;");
        let mut output = Vec::new();
        while client.read_response(&mut output, Duration::from_millis(100)) {}
    }
    TrialReport {
        outcome: outcome.unwrap_or(TrialOutcome::Same),
        transcript: transcript.join("\n"),
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn sessions_match_postgres() {
    run_trials(/* with_foreign_keys */ false);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn sessions_with_foreign_keys_match_postgres() {
    run_trials(/* with_foreign_keys */ true);
}

fn run_trials(with_foreign_keys: bool) {
    let Some(server) = Server::start_or_skip() else { return };
    // A quick run uses 30 seeds from this range, and a full run all of them.
    let seeds = scale::seeds(30, 0..=199);
    let trials = seeds.len();
    let mut clients: Vec<Client> = (0..3).map(|_| Client::open(&server)).collect();
    let mut control = Client::open(&server);
    let (mut same, mut timing_dependent, mut serialization_mismatches, mut mismatches) =
        (0, 0, 0, Vec::new());
    for seed in seeds {
        let TrialReport { outcome, transcript } =
            run_trial(&mut clients, &mut control, seed, with_foreign_keys);
        match outcome {
            TrialOutcome::Same => same += 1,
            TrialOutcome::Deadlock | TrialOutcome::Race => timing_dependent += 1,
            TrialOutcome::SerializationMismatch => serialization_mismatches += 1,
            TrialOutcome::Mismatch => mismatches.push(transcript),
        }
    }
    println!(
        "{trials} trials: {same} identical, {timing_dependent} identical until a deadlock or \
         race, {serialization_mismatches} until a serialization failure in only one engine"
    );
    let shown = mismatches.iter().take(12).map(String::as_str).collect::<Vec<_>>().join("\n\n");
    assert!(mismatches.is_empty(), "{} differ:\n{shown}", mismatches.len());
    // Most trials must be compared to their end, unless a single seed is being replayed.
    assert!(scale::is_replay() || same > trials * 6 / 10, "{same} of {trials}");
}
