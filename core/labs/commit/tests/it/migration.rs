//! Account migration concurrent with transfers.

use shardlab_lab_commit::{Process, fact};
use shardlab_runtime::session::Session;
use shardlab_testkit::{events, metric_millionths, run, violations};

use crate::LABS;
use crate::transfers::moments;

const LAWS: &str = "\
expect bank-total
expect all-or-nothing
expect true-answers
expect never-overdrawn
expect no-lock-left
";

fn held(text: &str) -> Session {
    let session = run(LABS, &format!("{text}\n{LAWS}"));
    assert_eq!(violations(&session), [""; 0], "{text}");
    session
}

/// Final account number, shard number and balance of every account, sorted.
pub(crate) fn accounts(session: &Session) -> Vec<(u32, usize, i64)> {
    let bank = session.final_views::<Process>().find_map(fact::bank).expect("there is a bank");
    let of_shards = (1..).zip(&bank.shards).flat_map(|(shard, it)| {
        it.accounts.iter().map(move |account| (account.number, shard, account.balance))
    });
    let mut all: Vec<_> = of_shards.collect();
    all.sort_unstable();
    all
}

/// Computes the expected balances by replaying the committed transfers.
pub(crate) fn by_the_trace(session: &Session, count: usize, first: i64) -> Vec<i64> {
    let events = events(session);
    let (mut wanted, mut balances) = (std::collections::BTreeMap::new(), vec![first; count]);
    for event in &events {
        if let Some((name, legs)) =
            event.text.strip_prefix("wants ").and_then(|it| it.split_once(": "))
        {
            wanted.insert(name, legs);
        }
        let name = event.text.strip_suffix(" is committed").filter(|it| it.starts_with("transfer"));
        let Some(legs) = name.and_then(|name| wanted.remove(name)) else { continue };
        let numbers: Vec<usize> = legs.split(' ').filter_map(|word| word.parse().ok()).collect();
        let [amount, from, to] = numbers[..] else { panic!("{legs} is between two accounts") };
        balances[from - 1] -= amount as i64;
        balances[to - 1] += amount as i64;
    }
    balances
}

const BANK: &str = "network latency 1ms\ntransfers 3 shards, 3 accounts = 100, two-phase";

#[test]
fn an_account_takes_its_money_along_and_clients_follow_it() {
    let session = held(&format!(
        "{BANK}\nat 100ms pay 30 from 1 to 2\nat 200ms relocate 1 to n2\nat 300ms relocate 1 to n3\n\
         at 400ms crash c\nat 450ms restart c\nat 500ms pay 70 from 1 to 2\nat 600ms pay 1 from 1 to 2\nend 2s"
    ));
    assert_eq!(accounts(&session), [(1, 3, 0), (2, 2, 200), (3, 3, 100)]);
    // The restarted clients have no location cache and are redirected from n1 via n2 to n3.
    let counted =
        ["relocated", "misrouted", "transferred"].map(|it| metric_millionths(&session, it));
    assert_eq!(counted, [2_000_000, 2_000_000, 2_000_000]);
}

#[test]
fn an_account_comes_back_and_one_that_is_there_stays() {
    let session = held(&format!(
        "{BANK}, until 50ms\nat 100ms relocate 1 to n2\nat 200ms relocate 1 to n1\nat 300ms relocate 1 to n1\n\
         at 400ms pay 5 from 1 to 3\nend 2s"
    ));
    assert_eq!(accounts(&session), [(1, 1, 95), (2, 2, 100), (3, 3, 105)]);
    assert_eq!(metric_millionths(&session, "relocated"), 2_000_000);
}

/// Sweeps the migration's start time from before the transfer to after it.
#[test]
fn a_move_and_a_transfer_of_one_account_both_happen() {
    for how in ["", ", lock-wait", ", lock-order", ", at-first", ", at-client", ", hybrid 1ms"] {
        for at in (88_000..112_000).step_by(500) {
            let session = held(&format!(
                "{BANK}{how}\nat 100ms pay 30 from 1 to 2\nat {at}us relocate 2 to n1\nend 3s"
            ));
            assert_eq!(accounts(&session), [(1, 1, 70), (2, 1, 130), (3, 3, 100)], "{how} {at}");
        }
    }
}

#[test]
fn whoever_falls_at_any_moment_of_a_move_the_account_is_on_one_shard() {
    for how in ["", ", at-first", ", snapshot-reads", ", 3 replicas"] {
        let text = format!("{BANK}{how}\nat 50ms pay 30 from 1 to 2\nat 100ms relocate 1 to n2\n");
        let whole = run(LABS, &format!("{text}end 125ms"));
        let (mut stayed, mut went) = (0, 0);
        for node in ["n1", "n2", "coordinator", "oracle", "c"] {
            for at in moments(&whole, node).into_iter().filter(|at| *at >= 100_000) {
                for back in [at + 20_000, at + 900_000] {
                    let text = format!(
                        "{text}at {at}us crash {node}\nat {back}us restart {node}\nat 2s pay 70 from 1 to 3\nend 4s"
                    );
                    let found = accounts(&held(&text));
                    assert_eq!(found[1..], [(2, 2, 130), (3, 3, 170)], "{text}");
                    match found[0] {
                        (1, 1, 0) => stayed += 1,
                        (1, 2, 0) => went += 1,
                        other => panic!("{other:?}\n{text}"),
                    }
                }
            }
        }
        println!("two-phase{how}: the account stayed {stayed} times and went {went} times");
        assert!(stayed > 0 && went > 20);
    }
}

#[test]
fn a_move_that_cannot_be_is_refused_at_its_line() {
    for (how, order, why) in [
        ("saga", "relocate 1 to n2", "two-phase only"),
        ("two-phase", "relocate 1 to n4", "n1 to n3"),
        ("two-phase", "relocate 13 to n1", "no account 13"),
        ("two-phase", "relocate 1 to n0", "To which shard"),
        ("two-phase", "relocate 1", "To which shard"),
    ] {
        let problems =
            Session::open(LABS, &format!("transfers {how}\nat 1s {order}\n")).diagnostics();
        let is_said =
            problems.iter().any(|it| it.line == 2 && !it.mild && it.message.contains(why));
        assert!(is_said, "{problems:?}");
    }
    let problems = Session::open(LABS, "transfers calvin, 1 mover\n").diagnostics();
    assert!(problems[0].message.contains("two-phase only"), "{problems:?}");
}

#[test]
fn a_shard_that_was_emptied_by_orders_can_be_turned_off() {
    let story = "at 100ms relocate 1 to n2\nat 200ms crash n1\nat 300ms pay 5 from 1 to 3\nend 2s";
    let session = held(&format!("{BANK}\n{story}"));
    assert_eq!(accounts(&session), [(1, 2, 95), (2, 2, 100), (3, 3, 105)]);
    // Migration messages do not count toward transfer cost.
    assert_eq!(metric_millionths(&session, "transfer-messages"), 8_000_000);
}

#[test]
fn a_lost_forwarding_address_is_no_lack_of_money() {
    let session = held(&format!(
        "{BANK}\nat 100ms relocate 1 to n2\nat 200ms crash c\nat 300ms wipe n1\nat 400ms restart n1\n\
         at 400ms restart c\nat 500ms pay 5 from 1 to 3\nend 2s"
    ));
    assert!(events(&session).iter().any(|it| it.text.ends_with("knows nothing of an account")));
}

/// The destination never prepared. The checker must notice the loss of an empty account, and
/// redirects must terminate.
#[test]
fn an_operator_who_forces_half_of_a_move_loses_the_account() {
    let session = run(
        LABS,
        &format!(
            "{BANK}, until 1s\nat 20ms pay 100 from 1 to 2\nat 50ms relocate 1 to n2\nat 200ms relocate 1 to n1\n\
         at 203ms crash coordinator\nat 500ms resolve n2 commit\n\
         at 600ms restart coordinator\nat 700ms pay 5 from 2 to 1\nend 9s\nexpect bank-total"
        ),
    );
    assert!(
        violations(&session)[0].contains("an account lies on no shard"),
        "{:?}",
        violations(&session)
    );
    assert!((3_000_000..30_000_000).contains(&metric_millionths(&session, "misrouted")));
}
