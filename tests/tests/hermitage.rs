//! Replays the SQL listings of Hermitage, Kleppmann's isolation test suite, if a checkout exists.

use shardlab_test_scale::corpora;

#[test]
fn every_published_listing_of_hermitage_is_replayed() {
    let Some(folder) = corpora::find_or_skip("hermitage") else { return };
    // `run` returns whether every difference from the published results has a known explanation.
    assert!(shardlab_conformance::isolation::hermitage::run(&folder).unwrap());
}
