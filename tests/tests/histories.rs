//! Runs the linearizability checker on histories with known verdicts.

use harness::check::KnownHistory;
use harness::oracle_client::OracleClient;
use shardlab_testkit::report_skipped;

fn assert_verdicts(histories: &[KnownHistory]) {
    // `OracleClient` selects where our checker runs: `Native` is this process, not a browser.
    // `check` returns `Ok(Some(message))` for a wrong verdict and `Ok(None)` for a correct one.
    let failures: Vec<String> = histories
        .iter()
        .filter_map(|history| history.check(&mut OracleClient::Native).transpose())
        .map(Result::unwrap)
        .collect();
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn bundled_histories_match_known_verdicts() {
    let histories = KnownHistory::bundled();
    assert!(histories.iter().filter(|history| history.linearizable).count() >= 5, "{histories:?}");
    assert!(histories.iter().filter(|history| !history.linearizable).count() >= 5, "{histories:?}");
    assert_verdicts(&histories);
}

#[test]
fn external_histories_match_known_verdicts() {
    match KnownHistory::external() {
        Some(histories) => assert_verdicts(&histories),
        None => report_skipped("`histories` is not in SHARDLAB_CORPORA; see CONTRIBUTING.md"),
    }
}
