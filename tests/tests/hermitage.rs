//! Replays the SQL listings of Hermitage, Kleppmann's isolation test suite, if a checkout exists.

use shardlab_testkit::report_skipped;

#[test]
fn every_published_listing_of_hermitage_is_replayed() {
    let folder = harness::paths::root().join("../shared/outside/hermitage");
    // `run` returns whether every difference from the published results has a known explanation.
    match folder.is_dir() {
        true => assert!(shardlab_conformance::isolation::hermitage::run(&folder).unwrap()),
        false => report_skipped("../shared/outside/hermitage is missing"),
    }
}
