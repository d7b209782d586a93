//! Account migration concurrent with transfers.
//!
//! `relocate 1 to n2` migrates account 1 to the shard on node `n2`. The option `1 mover` adds a
//! client that keeps migrating accounts. Node `c` runs the clients. The metric `relocated` counts
//! committed migrations, and `misrouted` counts transfer attempts sent to an account's former
//! shard.
//!
//! The statement `transfers` declares the bank, and its option `until` ends the background
//! workload. `pay 30 from 1 to 2` is one transfer, and `transferred` counts the committed ones.
//! Metrics are in millionths, so `2_000_000` is 2. Times without a unit are in microseconds.

use shardlab_lab_commit::{Process, inspect};
use shardlab_runtime::session::Session;
use shardlab_testkit::{events, metric_millionths, run, violations};

use crate::LABS;
use crate::transfers::crash_points;

const INVARIANTS: &str = "\
expect bank-total
expect atomic-commit
expect outcome-matches-reply
expect never-overdrawn
expect no-orphaned-locks
";

fn run_checked(scenario: &str) -> Session {
    let session = run(LABS, &format!("{scenario}\n{INVARIANTS}"));
    assert_eq!(violations(&session), [""; 0], "{scenario}");
    session
}

/// Final account number, shard number and balance of every account, sorted.
pub(crate) fn final_accounts(session: &Session) -> Vec<(u32, usize, i64)> {
    let bank = session
        .final_lab_views::<Process>()
        .find_map(inspect::bank)
        .expect("the scenario declares a bank");
    let rows = (1..).zip(&bank.shards).flat_map(|(shard, shard_view)| {
        shard_view.accounts.iter().map(move |account| (account.number, shard, account.balance))
    });
    let mut sorted_rows: Vec<_> = rows.collect();
    sorted_rows.sort_unstable();
    sorted_rows
}

/// Computes the expected balances by replaying the committed transfers.
pub(crate) fn balances_from_trace(
    session: &Session,
    account_count: usize,
    initial_balance: i64,
) -> Vec<i64> {
    let events = events(session);
    let (mut requested, mut balances) =
        (std::collections::BTreeMap::new(), vec![initial_balance; account_count]);
    // Matches each `requests <transfer>: <details>` event with `<transfer> is committed`. The
    // details name the amount, the source account and the destination account.
    for event in &events {
        if let Some((name, details)) =
            event.text.strip_prefix("requests ").and_then(|it| it.split_once(": "))
        {
            requested.insert(name, details);
        }
        let name = event.text.strip_suffix(" is committed").filter(|it| it.starts_with("transfer"));
        let Some(details) = name.and_then(|name| requested.remove(name)) else { continue };
        let numbers: Vec<usize> = details.split(' ').filter_map(|word| word.parse().ok()).collect();
        let [amount, from, to] = numbers[..] else {
            panic!("expected a two-account transfer, found {details}")
        };
        balances[from - 1] -= amount as i64;
        balances[to - 1] += amount as i64;
    }
    balances
}

/// Account `i` starts on shard `i` with a balance of 100.
const BANK: &str = "network latency 1ms\ntransfers 3 shards, 3 accounts = 100, two-phase";

#[test]
fn migration_keeps_balance_and_redirects_clients() {
    let session = run_checked(&format!(
        "{BANK}\nat 100ms pay 30 from 1 to 2\nat 200ms relocate 1 to n2\nat 300ms relocate 1 to n3\n\
         at 400ms crash c\nat 450ms restart c\nat 500ms pay 70 from 1 to 2\nat 600ms pay 1 from 1 to 2\nend 2s"
    ));
    assert_eq!(final_accounts(&session), [(1, 3, 0), (2, 2, 200), (3, 3, 100)]);
    // The restarted clients have no location cache and are redirected from n1 via n2 to n3.
    let counts =
        ["relocated", "misrouted", "transferred"].map(|it| metric_millionths(&session, it));
    assert_eq!(counts, [2_000_000, 2_000_000, 2_000_000]);
}

#[test]
fn migration_back_succeeds_and_to_same_shard_is_noop() {
    let session = run_checked(&format!(
        "{BANK}, until 50ms\nat 100ms relocate 1 to n2\nat 200ms relocate 1 to n1\nat 300ms relocate 1 to n1\n\
         at 400ms pay 5 from 1 to 3\nend 2s"
    ));
    assert_eq!(final_accounts(&session), [(1, 1, 95), (2, 2, 100), (3, 3, 105)]);
    assert_eq!(metric_millionths(&session, "relocated"), 2_000_000);
}

/// Sweeps the migration's start time from before the transfer to after it.
#[test]
fn concurrent_migration_and_transfer_both_commit() {
    for options in [
        "",
        // Wait for locks, breaking deadlocks by timeout or avoiding them by locking in shard order.
        ", lock-wait",
        ", lock-order",
        // The first shard or the client coordinates, instead of a dedicated node.
        ", shard-coordinated",
        ", client-coordinated",
        // Snapshot reads by hybrid logical clocks with this maximum error.
        ", hybrid 1ms",
    ] {
        for start_micros in (88_000..112_000).step_by(500) {
            let session = run_checked(&format!(
                "{BANK}{options}\nat 100ms pay 30 from 1 to 2\nat {start_micros}us relocate 2 to n1\nend 3s"
            ));
            assert_eq!(
                final_accounts(&session),
                [(1, 1, 70), (2, 1, 130), (3, 3, 100)],
                "{options} {start_micros}"
            );
        }
    }
}

#[test]
fn migration_is_atomic_at_every_crash_point() {
    for options in ["", ", shard-coordinated", ", snapshot-reads", ", 3 replicas"] {
        let scenario =
            format!("{BANK}{options}\nat 50ms pay 30 from 1 to 2\nat 100ms relocate 1 to n2\n");
        let baseline = run(LABS, &format!("{scenario}end 125ms"));
        let (mut stayed, mut moved) = (0, 0);
        // Crash each node at each of its events since the migration began. `oracle` is the
        // timestamp oracle.
        for node in ["n1", "n2", "coordinator", "oracle", "c"] {
            for at in crash_points(&baseline, node).into_iter().filter(|at| *at >= 100_000) {
                for restart_at in [at + 20_000, at + 900_000] {
                    let scenario = format!(
                        "{scenario}at {at}us crash {node}\nat {restart_at}us restart {node}\nat 2s pay 70 from 1 to 3\nend 4s"
                    );
                    let placements = final_accounts(&run_checked(&scenario));
                    assert_eq!(placements[1..], [(2, 2, 130), (3, 3, 170)], "{scenario}");
                    match placements[0] {
                        (1, 1, 0) => stayed += 1,
                        (1, 2, 0) => moved += 1,
                        other => panic!("{other:?}\n{scenario}"),
                    }
                }
            }
        }
        println!(
            "two-phase{options}: the account stayed {stayed} times and migrated {moved} times"
        );
        assert!(stayed > 0 && moved > 20);
    }
}

#[test]
fn invalid_migration_is_reported_at_its_line() {
    for (options, command, message) in [
        ("saga", "relocate 1 to n2", "requires `two-phase`"),
        ("two-phase", "relocate 1 to n4", "n1 to n3"),
        ("two-phase", "relocate 13 to n1", "account 13 does not exist"),
        ("two-phase", "relocate 1 to n0", "expected a destination shard"),
        ("two-phase", "relocate 1", "expected a destination shard"),
    ] {
        let diagnostics =
            Session::open(LABS, &format!("transfers {options}\nat 1s {command}\n")).diagnostics();
        let is_reported = diagnostics
            .iter()
            .any(|it| it.line == 2 && !it.is_warning && it.message.contains(message));
        assert!(is_reported, "{diagnostics:?}");
    }
    let diagnostics = Session::open(LABS, "transfers calvin, 1 mover\n").diagnostics();
    assert!(diagnostics[0].message.contains("requires `two-phase`"), "{diagnostics:?}");
}

#[test]
fn drained_shard_can_be_shut_down() {
    let script = "at 100ms relocate 1 to n2\nat 200ms crash n1\nat 300ms pay 5 from 1 to 3\nend 2s";
    let session = run_checked(&format!("{BANK}\n{script}"));
    assert_eq!(final_accounts(&session), [(1, 2, 95), (2, 2, 100), (3, 3, 105)]);
    // The one transfer takes eight messages; those of the migration are not counted.
    assert_eq!(metric_millionths(&session, "transfer-messages"), 8_000_000);
}

#[test]
/// Only n1 knows where account 1 went once the clients have restarted, and `wipe` erases its disk.
fn lost_forwarding_address_reports_missing_account() {
    let session = run(
        LABS,
        &format!(
            "{BANK}\nat 100ms relocate 1 to n2\nat 200ms crash c\nat 300ms wipe n1\nat 400ms restart n1\n\
             at 400ms restart c\nat 500ms pay 5 from 1 to 3\nend 2s\n{INVARIANTS}"
        ),
    );
    // The account is intact on n2, so the migration stays atomic. Only the way to it is lost.
    let violations = violations(&session);
    assert!(violations.is_empty(), "{violations:?}");
    assert!(events(&session).iter().any(|it| it.text.ends_with("aborted (account not found)")));
}

/// `resolve n2 commit` forces the source to commit a migration that the destination never prepared.
/// The checker must notice the loss of the account although its balance is zero. n1 and n2 now
/// redirect to each other, so the client must give up after a bounded number of hops.
#[test]
fn heuristic_commit_at_source_loses_account() {
    let session = run(
        LABS,
        &format!(
            "{BANK}, until 1s\nat 20ms pay 100 from 1 to 2\nat 50ms relocate 1 to n2\nat 200ms relocate 1 to n1\n\
         at 203ms crash coordinator\nat 500ms resolve n2 commit\n\
         at 600ms restart coordinator\nat 700ms pay 5 from 2 to 1\nend 9s\nexpect bank-total"
        ),
    );
    assert!(
        violations(&session)[0].contains("an account exists on no shard"),
        "{:?}",
        violations(&session)
    );
    // Between 3 and 29 redirects: the client went around the loop, but not forever.
    assert!((3_000_000..30_000_000).contains(&metric_millionths(&session, "misrouted")));
}
