//! User-visible text for the storage lab.

use shardlab_lab_storage::inspect::EngineView;
use shardlab_layout::unit;

/// The name and definition of each kind of amplification.
pub const AMPLIFICATIONS: [(&str, &str); 3] = [
    ("Write", "Bytes written to disk per byte of user data written"),
    ("Read", "Blocks or pages accessed per read"),
    ("Space", "Bytes on disk per byte of live data"),
];

#[must_use]
pub fn title(engine: &EngineView) -> String {
    match engine.name.as_str() {
        "" => engine.kind.to_owned(),
        name => format!("{name}: {}", engine.kind),
    }
}

/// The CSS class and text of the status line.
/// A worker is one of the concurrent clients of the engine's workload.
#[must_use]
pub fn status(engine: &EngineView) -> (&'static str, String) {
    match (engine.is_up, engine.stalled_writes) {
        (false, _) => ("fault", "Node is down".to_owned()),
        (true, 0) => ("good", "Accepting writes".to_owned()),
        (true, 1) => ("waiting", "Write stall: 1 worker blocked".to_owned()),
        (true, count) => ("waiting", format!("Write stall: {count} workers blocked")),
    }
}

/// The measured value and the theoretical range of `AMPLIFICATIONS[index]`, as text. `engine`
/// holds both as factors in millionths.
#[must_use]
pub fn amplification(engine: &EngineView, index: usize) -> (String, String) {
    let format_factor =
        |millionths: i64| format!("{} ×", unit::significant(millionths as f64 / 1e6));
    let measured = engine.measured_amplification[index]
        .map_or_else(|| "–".to_owned(), |it| format_factor(it.millionths));
    let expected = engine.expected_amplification.map(|it| [it.write, it.read, it.space][index]);
    let expected = expected.map_or_else(
        || "–".to_owned(),
        |(low, high)| match low {
            low if low == high => format_factor(high),
            0 => format!("up to {}", format_factor(high)),
            low => format!("{} to {}", unit::significant(low as f64 / 1e6), format_factor(high)),
        },
    );
    (measured, expected)
}

/// `part / total`, at most 1.
#[must_use]
pub fn fraction(part: u64, total: u64) -> f64 {
    part.min(total) as f64 / total.max(1) as f64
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
    use shardlab_ui::player::session::Session;

    static LABS: Registry = Registry::new(&[&LAB]);

    #[test]
    fn describes_status_and_amplification() {
        let mut session =
            Session::open(LABS, "engine a: lsm tiered, memtable 8kB, 1000 keys, reads 50%\nend 1s");
        let events_per_call = 10_000;
        // `compute` returns true once the simulation has finished.
        while !session.compute(events_per_call) {}
        session.seek(session.end());
        let engine = view_model::engine(&session, 0).expect("cluster 0 is a storage engine");
        assert_eq!(title(&engine), "a: LSM, tiered");
        let (_class, status_text) = status(&engine);
        assert_eq!(status_text, "Accepting writes");
        let write_amplification_index = 0;
        let (measured, expected) = amplification(&engine, write_amplification_index);
        assert!(measured.ends_with('×') && expected.contains(" to "), "{measured}, {expected}");
        assert_eq!((fraction(1, 4), fraction(9, 4), fraction(0, 0)), (0.25, 1.0, 0.0));
    }
}
