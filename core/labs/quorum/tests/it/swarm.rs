//! Drives the quorum store directly in the simulator under random faults.
//!
//! Every second seed adds disk, clock, client and message faults; half of those span several
//! regions. Membership is fixed.

mod cluster;
mod faults;

use cluster::{Day, Seen};
use shardlab_lab_quorum::bugs::Bug;
use shardlab_lab_quorum::law::Law;
use shardlab_testkit::scale;

const LAWS: [Law; 4] = [Law::SeesLast, Law::Kept, Law::Converged, Law::DeletedStays];

#[test]
fn on_bad_days_the_laws_hold_and_copies_agree_again() {
    let mut all = Seen::default();
    let mut wrong = Vec::new();
    let seeds = scale::seeds(16, 0..=299);
    for &seed in &seeds {
        let day = Day::live(seed, &[]);
        for law in LAWS {
            if !day.laws.holds(law) {
                let words = day.laws.measured(law);
                let apart: Vec<&str> = day.laws.apart().map(|(key, _)| key.text()).collect();
                wrong.push(format!("day {seed}: {law:?}: {words} {apart:?}; {:?}", day.spec));
            }
        }
        let seen = day.seen;
        for (sum, one) in [
            (&mut all.reads, seen.reads),
            (&mut all.losses, seen.losses),
            (&mut all.healed, seen.healed),
            (&mut all.deletes, seen.deletes),
            (&mut all.siblings, seen.siblings),
            (&mut all.repairs, seen.repairs),
            (&mut all.hints, seen.hints),
            (&mut all.handed, seen.handed),
            (&mut all.differing, seen.differing),
            (&mut all.collected, seen.collected),
            (&mut all.unmet, seen.unmet),
            (&mut all.wiped, seen.wiped),
            (&mut all.near, seen.near),
            (&mut all.events, seen.events),
        ] {
            *sum += one;
        }
        for (sum, one) in all.weather.iter_mut().zip(seen.weather) {
            *sum += one;
        }
    }
    println!("{all:?}");
    assert!(wrong.is_empty(), "{} of {:?}\n{}", wrong.len(), seeds.len(), wrong.join("\n"));
    if !scale::is_replay() {
        let runs = seeds.len() as u64;
        let counts = [all.reads, all.losses, all.healed, all.deletes, all.siblings, all.repairs];
        assert!(counts.iter().all(|count| *count > runs / 3), "{all:?}");
        let counts = [all.hints, all.handed, all.differing, all.collected, all.unmet, all.wiped];
        assert!(counts.iter().all(|count| *count > runs / 3), "{all:?}");
        assert!(
            all.near > runs / 3 && all.weather.iter().all(|count| *count > runs / 10),
            "{all:?}"
        );
    }
}

#[test]
#[ignore = "full tier: searches seeds for bugs that `tests/bugs` pins"]
fn each_mistake_is_found_by_some_day() {
    for bug in [Bug::NoTombstones, Bug::DropHints, Bug::BlindRepair, Bug::SloppyStrict] {
        let found = (0..400).find_map(|seed| Some((seed, Day::live(seed, &[bug]).broken()?)));
        println!("{bug:?}: {found:?}");
        assert!(found.is_some(), "{bug:?}");
    }
}
