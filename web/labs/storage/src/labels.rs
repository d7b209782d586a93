//! The text of an engine's panel: its title, status line and amplification table.

use shardlab_lab_storage::view::amplification::AmplificationRange;
use shardlab_lab_storage::view::inspect::EngineView;
use shardlab_layout::picture::model::{Note, Tone};
use shardlab_layout::unit;

/// The name and definition of each kind of amplification.
pub const AMPLIFICATIONS: [(&str, &str); 3] = [
    ("Write", "Bytes sent to disk per byte written"),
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

/// The line beside an engine's title.
pub struct Status {
    /// The CSS class that colors the line.
    pub class: &'static str,
    pub text: String,
}

/// The most important fact about the engine. A replay stays on display, because the writes that it
/// restored are flushed within a second.
#[must_use]
pub fn status(engine: &EngineView) -> Status {
    let writes = |count| unit::quantity(count, "writes");
    let (class, text) = if engine.lost_writes > 0 {
        let lost = unit::quantity(engine.lost_writes, "acknowledged writes");
        ("fault", format!("The engine lost {lost}."))
    } else if !engine.is_up {
        (
            "fault",
            format!("The crash wiped the memory. The log holds {}.", writes(engine.logged_writes)),
        )
    } else if engine.stalled_writes > 0 {
        ("waiting", "Writes are stalled until the disk catches up.".to_owned())
    } else if let Some(replayed) = engine.replayed_writes {
        ("good", format!("The crash lost nothing: {} replayed.", writes(replayed)))
    } else {
        ("", "Each write is logged now, and sorted on disk later.".to_owned())
    };
    Status { class, text }
}

/// Explains a crash that has lost nothing. It says nothing about when writes are acknowledged,
/// because a faulty engine can survive a crash by luck.
#[must_use]
pub fn reason(engine: &EngineView) -> Option<&'static str> {
    let has_crashed = !engine.is_up || engine.replayed_writes.is_some();
    (has_crashed && engine.lost_writes == 0 && engine.stalled_writes == 0)
        .then_some("Writes go to the log first, so a restart can redo them.")
}

/// The caption of the machine's card.
#[must_use]
pub fn activity(engine: Option<&EngineView>) -> Note {
    match engine.filter(|engine| engine.is_up).map(|engine| engine.stalled_writes) {
        None => Note::new(Tone::Neutral, String::new()),
        Some(0) if engine.is_some_and(|engine| engine.replayed_writes.is_some()) => {
            Note::new(Tone::Neutral, "restarted".to_owned())
        }
        Some(0) => Note::new(Tone::Neutral, "takes writes".to_owned()),
        Some(count) => Note::new(Tone::Waiting, format!("{count} stalled")),
    }
}

/// The cells of one row of the amplification table. An unknown value is a dash.
pub struct Amplification {
    pub measured: String,
    /// The range that theory predicts, such as `2 to 5 ×`.
    pub expected: String,
}

/// The row for `AMPLIFICATIONS[index]`.
#[must_use]
pub fn amplification(engine: &EngineView, index: usize) -> Amplification {
    let measured = match engine.measured_amplification[index] {
        Some(factor) => format!("{} ×", format_millionths(factor.millionths)),
        None => "–".to_owned(),
    };
    let expected_range = engine
        .expected_amplification
        .map(|expected| [expected.write, expected.read, expected.space][index]);
    let expected = match expected_range {
        Some(AmplificationRange { low, high }) if low == high => {
            format!("{} ×", format_millionths(high))
        }
        Some(AmplificationRange { low: 0, high }) => format!("up to {} ×", format_millionths(high)),
        Some(AmplificationRange { low, high }) => {
            format!("{} to {} ×", format_millionths(low), format_millionths(high))
        }
        None => "–".to_owned(),
    };
    Amplification { measured, expected }
}

fn format_millionths(millionths: i64) -> String {
    unit::significant(millionths as f64 / 1e6)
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
    use shardlab_lab_storage::LAB;
    use shardlab_lab_storage::view::view_model;
    use shardlab_runtime::lab::Registry;
    use shardlab_ui::player::session::Session;
    use wasm_bindgen_test::wasm_bindgen_test;

    static LABS: Registry = Registry::new(&[&LAB]);

    #[wasm_bindgen_test]
    fn describes_status_and_amplification() {
        let mut session =
            Session::open(LABS, "engine a: lsm tiered, memtable 8kB, 1000 keys, reads 50%\nend 1s");
        let events_per_call = 10_000;
        // `compute` returns true once the simulation has finished.
        while !session.compute(events_per_call) {}
        session.seek(session.end());
        let engine = view_model::engine(&session, 0).expect("cluster 0 is a storage engine");
        assert_eq!(title(&engine), "a: LSM, tiered");
        assert_eq!((status(&engine).class, &*activity(Some(&engine)).text), ("", "takes writes"));
        let write_amplification_index = 0;
        let Amplification { measured, expected } =
            amplification(&engine, write_amplification_index);
        assert!(measured.ends_with('×') && expected.contains(" to "), "{measured}, {expected}");
        assert_eq!((fraction(1, 4), fraction(9, 4), fraction(0, 0)), (0.25, 1.0, 0.0));
    }
}
