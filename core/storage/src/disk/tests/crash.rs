//! Crash tests in which in-flight writes are applied, torn or lost.

use super::driver::Driver;
use super::model::draw;
use super::{NONE, settings};
use crate::disk::engine::{Answer, Mistakes, Op, Setting};
use crate::disk::entry::{Entry, Key};
use crate::disk::files::{Block, Change, Files, Place};
use shardlab_base::Rng;
use std::collections::BTreeMap;
use std::format;
use std::string::String;
use std::vec::Vec;

const KEYS: u32 = 40;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fate {
    Whole,
    Torn,
    Gone,
}

/// A key may hold its last acknowledged write or a pending one.
struct Allowed {
    known: BTreeMap<Key, Entry>,
    open: Vec<Op>,
}

impl Allowed {
    fn fits(&self, key: Key, found: Option<Entry>) -> bool {
        let known = self.known.get(&key).filter(|entry| entry.len.is_some()).copied();
        let later = self.open.iter().any(|op| match (op, found) {
            (Op::Put(other, len), Some(found)) => {
                *other == key
                    && found.len == Some(*len)
                    && self.known.get(&key).is_none_or(|known| known.seq < found.seq)
            }
            (Op::Delete(other), None) => *other == key,
            _ => false,
        });
        found == known || later
    }
}

fn after(driver: &Driver, fate: impl Fn(usize) -> Fate) -> Files {
    let mut files = driver.safe.clone();
    for (at, change) in driver.under_way.iter().flatten().enumerate() {
        match fate(at) {
            Fate::Whole => files.apply(change.clone()),
            Fate::Torn => files.apply(Change::torn(change.clone())),
            Fate::Gone => {}
        }
    }
    files
}

/// Recovers from `files` and validates every key.
fn check(
    setting: Setting,
    mistakes: Mistakes,
    files: Files,
    allowed: &Allowed,
) -> Result<Driver, String> {
    let mut rng = Rng::derive(9, 9);
    let mut driver = Driver::open(setting, mistakes, files);
    let mut each = BTreeMap::new();
    for key in 0..KEYS.into() {
        let Answer::Found(found) = driver.now(Op::Get(key), &mut rng) else { continue };
        if !allowed.fits(key, found) {
            let known = allowed.known.get(&key);
            return Err(format!("key {key} is {found:?}, and was acknowledged as {known:?}"));
        }
        each.extend(found.map(|entry| (key, entry)));
    }
    let all = Answer::Scanned(each.values().copied().collect());
    if driver.now(Op::Scan(0, KEYS), &mut rng) != all {
        return Err(String::from("a scan differs from reads"));
    }
    driver.known = each;
    Ok(driver)
}

/// Crashes after every step of a random workload. Returns the crash count and the first violation.
fn crashes(setting: Setting, mistakes: Mistakes, seed: u64, steps: u32) -> (u32, Option<String>) {
    let mut rng = Rng::derive(seed, 3);
    let mut driver = Driver::open(setting, mistakes, Files::default());
    let mut count = 0;
    for step in 0..steps {
        match rng.below(4) {
            0 if driver.open.len() < 5 => {
                driver.ask(draw(&mut rng, KEYS.into()));
            }
            1 | 2 => drop(driver.land()),
            _ => drop(driver.fetch(&mut rng)),
        }
        let open = driver.open.values().copied().collect();
        let allowed = Allowed { known: driver.known.clone(), open };
        let changes = driver.under_way.iter().flatten().count();
        let bits = rng.bits();
        let mut tries: Vec<Files> = Vec::from([after(&driver, |_| Fate::Gone)]);
        for this in 0..changes {
            // This write is torn after an intact prefix, the only one lost, or the only one
            // applied.
            tries.push(after(&driver, |at| match at.cmp(&this) {
                std::cmp::Ordering::Less => Fate::Whole,
                std::cmp::Ordering::Equal => Fate::Torn,
                std::cmp::Ordering::Greater => Fate::Gone,
            }));
            tries.push(after(&driver, |at| if at == this { Fate::Gone } else { Fate::Whole }));
            tries.push(after(&driver, |at| if at == this { Fate::Whole } else { Fate::Gone }));
        }
        tries.push(after(&driver, |at| {
            [Fate::Whole, Fate::Torn, Fate::Gone][(bits >> (at % 31 * 2) & 3) as usize % 3]
        }));
        for (number, files) in tries.into_iter().enumerate() {
            count += 1;
            let again = match check(setting, mistakes, files, &allowed) {
                Ok(driver) => driver,
                Err(wrong) => return (count, Some(format!("step {step}, try {number}: {wrong}"))),
            };
            // Continue after recovery and crash again.
            if number % 5 == step as usize % 5 {
                let mut driver = again;
                let mut rng = Rng::derive(seed, u64::from(count));
                for _ in 0..12 {
                    match rng.below(3) {
                        0 if driver.open.len() < 5 => {
                            driver.ask(draw(&mut rng, KEYS.into()));
                        }
                        _ => drop(driver.fetch(&mut rng) || driver.land()),
                    }
                }
                let open = driver.open.values().copied().collect();
                let allowed = Allowed { known: driver.known.clone(), open };
                let half = after(&driver, |at| if at % 2 == 0 { Fate::Whole } else { Fate::Gone });
                for files in [after(&driver, |_| Fate::Gone), half] {
                    count += 1;
                    if let Err(wrong) = check(setting, mistakes, files, &allowed) {
                        let wrong = format!("step {step}, try {number}, again: {wrong}");
                        return (count, Some(wrong));
                    }
                }
            }
        }
    }
    (count, None)
}

#[test]
fn what_was_acknowledged_is_there_whenever_the_power_goes() {
    for (name, setting) in settings() {
        for seed in 0..2 {
            let (count, wrong) = crashes(setting, NONE, seed, 600);
            assert_eq!(wrong, None, "{name}, seed {seed}, after {count} crashes");
            assert!(count > 3_000, "{name}: {count} crashes");
        }
    }
}

#[test]
fn whatever_lies_on_a_disk_an_engine_comes_to_an_end() {
    for (name, setting) in settings() {
        for seed in 0..40 {
            let mut rng = Rng::derive(seed, 4);
            let mut driver = Driver::open(setting, NONE, Files::default());
            let mut older = Files::default();
            for step in 0..900 {
                match rng.below(3) {
                    0 if driver.open.len() < 5 => {
                        driver.ask(draw(&mut rng, KEYS.into()));
                    }
                    _ => drop(driver.fetch(&mut rng) || driver.land()),
                }
                if step == 500 {
                    older = driver.safe.clone();
                }
            }
            // Mix in stale and torn blocks.
            let mut files = driver.safe.clone();
            for file in files.numbers() {
                for block in 0..60 {
                    let place = Place { file, block };
                    let old = older.block(place).cloned();
                    match (rng.below(4), old) {
                        (0, Some(old)) => files.apply(Change::Write(place, old)),
                        (1, _) if files.block(place).is_some() => {
                            files.apply(Change::Write(place, Block::Torn));
                        }
                        _ => {}
                    }
                }
            }
            let mut driver = Driver::open(setting, NONE, files);
            for _ in 0..300 {
                driver.now(draw(&mut rng, KEYS.into()), &mut rng);
                driver.known.clear();
            }
            driver.settle(&mut rng);
            assert!(driver.open.is_empty(), "{name} {seed}");
        }
    }
}

#[test]
fn mistakes_that_a_crash_shows_are_found() {
    let [levelled, tiered, btree] = settings().map(|(_, setting)| setting);
    let early_ack = Mistakes { early_ack: true, ..NONE };
    let early_cut = Mistakes { early_cut: true, ..NONE };
    let early_manifest = Mistakes { early_manifest: true, ..NONE };
    let no_journal = Mistakes { no_journal: true, ..NONE };
    for (setting, mistakes) in [
        (levelled, early_ack),
        (btree, early_ack),
        (tiered, early_cut),
        (btree, early_cut),
        (levelled, early_manifest),
        (btree, no_journal),
    ] {
        let (_, wrong) = crashes(setting, mistakes, 1, 1_200);
        assert!(wrong.is_some(), "{mistakes:?} is found");
    }
}
