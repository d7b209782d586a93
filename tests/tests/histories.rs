//! Runs the linearizability checker on histories with known verdicts.

use harness::check::Known;
use harness::vector::Asked;
use shardlab_testkit::report_skipped;

fn all_right(known: &[Known]) {
    let failures: Vec<String> = known
        .iter()
        .filter_map(|it| it.check(&mut Asked::Native).transpose())
        .map(Result::unwrap)
        .collect();
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn our_own_histories_get_their_verdicts() {
    let known = Known::own();
    assert!(known.iter().filter(|it| it.linearizable).count() >= 5, "{known:?}");
    assert!(known.iter().filter(|it| !it.linearizable).count() >= 5, "{known:?}");
    all_right(&known);
}

#[test]
fn the_histories_of_others_get_their_verdicts() {
    match Known::outside() {
        Some(known) => all_right(&known),
        None => report_skipped("../shared/outside/histories is missing"),
    }
}
