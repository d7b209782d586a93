use shardlab::LABS;
use shardlab::base::Time;
use shardlab::session::Session;
use shardlab::session::measure::computed;
use shardlab::session::run::Run;
use shardlab::session::timeline::{CHECKPOINTS_MAX, CLOSE_MAX};

#[test]
fn checkpoints_lie_evenly_over_a_long_run_and_closer_where_events_take_long() {
    for (text, most) in [
        ("ring 4 nodes\ntraffic c: 2000/s\nend 30s\n", CHECKPOINTS_MAX),
        ("shards 3 machines\ntraffic c: 1000/s, 20 clients\nend 22s\n", CLOSE_MAX),
    ] {
        let session = computed(LABS, text, u32::MAX);
        let all = u64::from(session.event_count());
        let places = session.timeline().checkpoints().iter().map(Run::progress).chain([all]);
        let places: Vec<u64> = places.collect();
        let longest = places.windows(2).map(|two| two[1] - two[0]).max().unwrap_or(all);
        assert!(all > 400_000 && longest * 10 < all / most as u64 * 12, "{places:?}");
    }
}

#[test]
fn a_run_that_is_run_through_has_no_checkpoints_and_is_the_same_at_any_moment() {
    let text = "shards 3 machines\ntraffic c: 500/s, 20 clients\nat 2s crash n1\nend 5s\n";
    let (mut usual, mut quick) = (computed(LABS, text, u32::MAX), Session::open(LABS, text));
    quick.run_through();
    assert!(usual.timeline().checkpoints().len() > 3 && quick.timeline().checkpoints().len() == 1);
    assert_eq!((usual.hash(), usual.final_metrics()), (quick.hash(), quick.final_metrics()));
    for moment in [4_000_000, 1_500_000] {
        usual.seek(Time(moment));
        quick.seek(Time(moment));
        assert_eq!(usual.view().world.hash(), quick.view().world.hash());
    }
}
