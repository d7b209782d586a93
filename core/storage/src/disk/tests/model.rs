//! Compares each engine with a `BTreeMap` model.

use super::driver::Driver;
use super::{NONE, settings};
use crate::disk::engine::{Answer, Mistakes, Op, Setting, Work};
use crate::disk::entry::{Entry, Key};
use crate::disk::files::Files;
use shardlab_base::Rng;
use std::format;
use std::string::String;
use std::vec::Vec;

pub(super) fn draw(rng: &mut Rng, keys: u64) -> Op {
    let key = rng.below(keys) as Key;
    match rng.below(10) {
        0..5 => Op::Put(key, rng.below(40) as u32),
        5..7 => Op::Delete(key),
        7..9 => Op::Get(key),
        _ => Op::Scan(key, rng.below(12) as u32),
    }
}

/// Runs sequential operations; returns the first mismatch and the background events.
fn play(setting: Setting, mistakes: Mistakes, seed: u64, keys: u64) -> (Option<String>, Vec<Work>) {
    let mut rng = Rng::derive(seed, 1);
    let mut driver = Driver::open(setting, mistakes, Files::default());
    for step in 0..2_500 {
        let op = draw(&mut rng, keys);
        let live = |entry: &&Entry| entry.len.is_some();
        let expected = match op {
            Op::Get(key) => Answer::Found(driver.known.get(&key).filter(live).copied()),
            Op::Scan(key, count) => {
                let all = driver.known.range(key..).map(|(_, entry)| entry);
                Answer::Scanned(all.filter(live).take(count as usize).copied().collect())
            }
            Op::Put(..) | Op::Delete(_) => {
                driver.now(op, &mut rng);
                continue;
            }
        };
        let answer = driver.now(op, &mut rng);
        if answer != expected {
            let wrong = format!("step {step}, {op:?}: {answer:?}, not {expected:?}");
            return (Some(wrong), driver.work);
        }
    }
    driver.settle(&mut rng);
    (None, driver.work)
}

#[test]
fn an_engine_is_a_map_one_operation_after_the_other() {
    for (name, setting) in settings() {
        for seed in 0..6 {
            let (wrong, work) = play(setting, NONE, seed, [20, 60, 300][seed as usize % 3]);
            assert_eq!(wrong, None, "{name}, seed {seed}");
            let deep = |work: &Work| match (setting, work) {
                (Setting::Lsm(_), Work::Compacted(from, _)) => *from > 0,
                (Setting::Btree(_), Work::Checkpointed(pages)) => *pages > 1,
                _ => false,
            };
            let times = work.iter().filter(|work| deep(work)).count();
            assert!(seed % 3 < 2 || times > 5, "{name}, seed {seed}: {times} times");
        }
    }
}

#[test]
fn mistakes_that_a_read_shows_are_found() {
    let [levelled, tiered, _] = settings().map(|(_, setting)| setting);
    let blind_filter = Mistakes { blind_filter: true, ..NONE };
    let early_drop = Mistakes { early_drop: true, ..NONE };
    for (setting, mistakes) in [levelled, tiered]
        .into_iter()
        .flat_map(|setting| [(setting, blind_filter), (setting, early_drop)])
    {
        let found = (0..6).any(|seed| play(setting, mistakes, seed, 300).0.is_some());
        assert!(found, "{setting:?} with {mistakes:?}");
    }
}

#[test]
fn reads_among_writes_see_what_was_acknowledged_or_later() {
    for (name, setting) in settings() {
        for seed in 0..6 {
            let mut rng = Rng::derive(seed, 2);
            let mut driver = Driver::open(setting, NONE, Files::default());
            let mut floors: Vec<(u32, Option<Entry>)> = Vec::new();
            for _ in 0..6_000 {
                match rng.below(4) {
                    0 if driver.open.len() < 12 => {
                        let op = draw(&mut rng, 80);
                        let floor = driver.known.get(&op.key()).copied();
                        let ticket = driver.ask(op);
                        if let Op::Get(_) = op {
                            floors.push((ticket, floor));
                        }
                    }
                    1 => drop(driver.land()),
                    _ => drop(driver.fetch(&mut rng)),
                }
                for (ticket, answer) in std::mem::take(&mut driver.answers) {
                    let Some(at) = floors.iter().position(|(of, _)| *of == ticket) else {
                        continue;
                    };
                    let (_, floor) = floors.swap_remove(at);
                    let Answer::Found(found) = answer else { panic!("a read finds something") };
                    if let (Some(floor), Some(found)) = (floor, found) {
                        assert!(found.seq >= floor.seq, "{name} {seed}: {found:?}, not {floor:?}");
                    }
                }
            }
            driver.settle(&mut rng);
        }
    }
}
