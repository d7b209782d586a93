//! User-visible text for the storage lab.

use shardlab_lab_storage::fact::EngineFact;
use shardlab_layout::unit;

pub const COSTS: [(&str, &str); 3] = [
    ("of writes", "Bytes that went to the disk for each byte that was written"),
    ("of reads", "Blocks or pages that a read looked into"),
    ("of space", "Bytes on the disk for each byte that is still of use"),
];

#[must_use]
pub fn title(fact: &EngineFact) -> String {
    match fact.name.as_str() {
        "" => fact.kind.to_owned(),
        name => format!("{name}: {}", fact.kind),
    }
}

/// The CSS class and text of the status line.
#[must_use]
pub fn state(fact: &EngineFact) -> (&'static str, String) {
    match (fact.is_up, fact.stalled) {
        (false, _) => ("fault", "The machine is off".to_owned()),
        (true, 0) => ("good", "Takes writes".to_owned()),
        (true, 1) => ("waiting", "Writes stall: a worker waits".to_owned()),
        (true, some) => ("waiting", format!("Writes stall: {some} workers wait")),
    }
}

/// The measured and expected values for an entry of `AMPLIFICATIONS`.
#[must_use]
pub fn cost(fact: &EngineFact, at: usize) -> (String, String) {
    let times = |millionths: i64| format!("{} ×", unit::digits(millionths as f64 / 1e6));
    let measured = fact.measured[at].map_or_else(|| "–".to_owned(), |it| times(it.millionths));
    let expected = fact.expected.map(|it| [it.write, it.read, it.space][at]);
    let expected = expected.map_or_else(
        || "–".to_owned(),
        |(low, high)| match low {
            low if low == high => times(high),
            0 => format!("up to {}", times(high)),
            low => format!("{} to {}", unit::digits(low as f64 / 1e6), times(high)),
        },
    );
    (measured, expected)
}

#[must_use]
pub fn of(part: u64, all: u64, width: u32) -> u32 {
    (part.min(all) * u64::from(width) / all.max(1)) as u32
}

#[must_use]
pub fn bytes(count: u64) -> String {
    unit::bytes(count as f64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_lab_storage::{LAB, view_model};
    use shardlab_runtime::lab::Registry;
    use shardlab_ui::player::fact::Session;

    static LABS: Registry = Registry::new(&[&LAB]);

    #[test]
    fn an_engine_says_what_it_is_at_and_what_it_costs() {
        let mut session =
            Session::open(LABS, "engine a: lsm tiered, memtable 8kB, 1000 keys, reads 50%\nend 1s");
        while !session.compute(10_000) {}
        session.seek(session.end());
        let fact = view_model::engine(&session, 0).expect("it is there");
        assert_eq!(title(&fact), "a: LSM, tiered");
        assert_eq!(state(&fact).1, "Takes writes");
        let (measured, expected) = cost(&fact, 0);
        assert!(measured.ends_with('×') && expected.contains(" to "), "{measured}, {expected}");
        assert_eq!((of(1, 4, 100), of(9, 4, 100), of(0, 0, 100)), (25, 100, 0));
    }
}
