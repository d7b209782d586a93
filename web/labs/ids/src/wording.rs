//! The texts of the picture of ID generators.
//!
//! Nobody can compare two numbers of 19 digits at a glance. An ID is therefore shown as its
//! *parts*, most significant first, and a timestamp as seconds since the start of the run. For
//! example, a Snowflake ID becomes time 9.200, machine 1 and sequence 0.

use shardlab_ids::{FieldRole, IdScheme, layout};
use shardlab_lab_ids::view::view_model::{GeneratorsView, IdOrder, START_UNIX_MILLIS, StallReason};
use shardlab_layout::picture::model::{Note, Tone};
use shardlab_layout::picture::shape::first_fitting;
use shardlab_layout::unit;

use crate::{Machine, Model};

pub(crate) const TOTAL_COUNT: usize = 5;
/// The leading random bits that are shown, as four hexadecimal digits.
const SHOWN_RANDOM_BITS: u32 = 16;

/// One component of an ID.
pub(crate) struct IdPart {
    pub(crate) name: &'static str,
    pub(crate) value: String,
    pub(crate) bits: u32,
}

/// The parts that can differ between two IDs, in the order in which a sort compares them.
pub(crate) fn id_parts(scheme: IdScheme, id: u128) -> Vec<IdPart> {
    let components = scheme.components(id);
    let part = |role: FieldRole| {
        let bits = layout::width(scheme.fields(), |other| other == role);
        match role {
            FieldRole::Time { epoch } => {
                let millis = (epoch + components.time) as i64 - START_UNIX_MILLIS as i64;
                Some(IdPart { name: "time", bits, value: seconds(millis) })
            }
            FieldRole::Node => {
                Some(IdPart { name: "machine", bits, value: components.node.to_string() })
            }
            FieldRole::Sequence => {
                Some(IdPart { name: "sequence", bits, value: components.sequence.to_string() })
            }
            FieldRole::Random => {
                let leading = components.random >> bits.saturating_sub(SHOWN_RANDOM_BITS);
                Some(IdPart { name: "random", bits, value: format!("{leading:04x}…") })
            }
            FieldRole::Fixed(_) | FieldRole::TypeTag => None,
        }
    };
    let mut parts = Vec::from_iter(scheme.fields().iter().filter_map(|field| part(field.role)));
    parts.dedup_by_key(|part| part.name);
    parts
}

/// The two lines of an ID's tile: the part that sorts first, and then the issuer with the part that
/// breaks ties, as in `n2 #7`. The usual sequence number, zero, is left out.
pub(crate) fn tile_lines(parts: &[IdPart], issuer: &str, width: f64) -> [String; 2] {
    let tie_breaker = match parts {
        [_, .., last] if last.name == "random" => last.value.clone(),
        [_, .., last] if last.name == "sequence" && last.value != "0" => format!("#{}", last.value),
        _ => String::new(),
    };
    let both = format!("{issuer} {tie_breaker}");
    [
        parts.first().map_or_default(|part| part.value.clone()),
        first_fitting(&[both.trim_end(), tie_breaker.as_str(), issuer], width),
    ]
}

/// Keeps all milliseconds, since they decide the order of IDs.
pub(crate) fn seconds(millis: i64) -> String {
    let sign = if millis < 0 { "−" } else { "" };
    format!("{sign}{}.{:03}", millis.abs() / 1_000, millis.abs() % 1_000)
}

fn duration(millis: i64) -> String {
    unit::time(millis.abs() as f64 * 1e3)
}

pub(crate) fn title(model: &Model) -> String {
    let scheme = match model.scheme {
        IdScheme::Increment => "Auto-increment",
        IdScheme::Uuid4 => "UUIDv4",
        IdScheme::Uuid7 => "UUIDv7",
        IdScheme::Ulid => "ULID",
        IdScheme::Snowflake => "Snowflake",
        IdScheme::Discord => "Discord",
        IdScheme::Instagram => "Instagram",
        IdScheme::Composite => "Composite",
    };
    if model.ids.name.is_empty() {
        scheme.to_owned()
    } else {
        format!("{}: {scheme}", model.ids.name)
    }
}

/// The totals of the run. The text of a problem is empty until it has occurred.
pub(crate) fn totals(ids: &GeneratorsView) -> [Note; TOTAL_COUNT] {
    let problem = |count: u64, label: &str, tone: Tone| {
        let text = format!("{} {label}", unit::count(count as f64));
        Note::new(tone, if count > 0 { text } else { String::new() })
    };
    [
        Note::new(Tone::Neutral, unit::format_value(ids.generated as f64, "IDs")),
        problem(
            ids.collisions,
            if ids.collisions == 1 { "duplicate" } else { "duplicates" },
            Tone::Fault,
        ),
        problem(ids.rejected, "refused", Tone::Fault),
        problem(ids.deferred, "delayed", Tone::Waiting),
        problem(ids.out_of_order, "out of order", Tone::Waiting),
    ]
}

/// The most serious thing that is happening to the latest IDs.
pub(crate) fn headline(model: &Model) -> Note {
    let has = |order: IdOrder| model.ids.recent.iter().any(|id| id.order == order);
    if has(IdOrder::Duplicate) {
        let is_cloned = model.ids.recent.iter().any(|id| {
            let embedded = model.scheme.node_id(u128::from_be_bytes(id.bytes));
            embedded.is_some_and(|number| number != u64::from(id.worker_id))
        });
        let cause = if is_cloned {
            "Machines share a number"
        } else if model.scheme.epoch().is_some() {
            "A clock is repeating the past"
        } else {
            "The counters overlap"
        };
        return Note::new(Tone::Fault, format!("{cause}, so IDs are issued twice"));
    }
    if let Some(stalled) =
        model.ids.nodes.iter().find_map(|node| Some(stall(&node.name, node.stall?)))
    {
        return stalled;
    }
    if has(IdOrder::OutOfOrder) {
        return Note::new(Tone::Waiting, disorder(model));
    }
    let shown_from = model.ids.generated.saturating_sub(model.ids.recent.len() as u64);
    if model.ids.recent_refusals.last().is_some_and(|refusal| refusal.earlier_ids >= shown_from) {
        return Note::new(Tone::Fault, "Some requests were refused, and got no ID".to_owned());
    }
    let text = if model.ids.recent.is_empty() {
        "No ID has been issued yet"
    } else {
        "Each new ID sorts after all earlier ones"
    };
    Note::new(Tone::Neutral, text.to_owned())
}

fn stall(name: &str, reason: StallReason) -> Note {
    let (tone, text) = match reason {
        StallReason::SequenceExhausted => (Tone::Waiting, "has used all IDs of this millisecond"),
        StallReason::WaitingForClock => (Tone::Waiting, "waits until its clock passes its last ID"),
        StallReason::ClockRegressed => (Tone::Fault, "refuses until its clock passes its last ID"),
        StallReason::FieldOverflow => (Tone::Fault, "refuses, because a part of its IDs overflows"),
    };
    Note::new(tone, format!("{name} {text}"))
}

fn disorder(model: &Model) -> String {
    let worst = model.machines.iter().max_by_key(|machine| machine.clock_error_millis.abs());
    match worst.filter(|machine| machine.clock_error_millis != 0) {
        _ if model.scheme.epoch().is_none() => {
            "Without a time in them, IDs sort out of order".to_owned()
        }
        Some(Machine { node, clock_error_millis }) => {
            let direction = if *clock_error_millis > 0 { "ahead" } else { "behind" };
            format!(
                "{}'s clock is {} {direction}, so IDs sort out of order",
                node.label(),
                duration(*clock_error_millis)
            )
        }
        None => "Some new IDs sort before earlier ones".to_owned(),
    }
}

/// Such as `+500 ms`; `None` if the clock is right.
pub(crate) fn clock_badge(machine: &Machine) -> Option<String> {
    let error = machine.clock_error_millis;
    (error != 0).then(|| format!("{}{}", if error > 0 { '+' } else { '−' }, duration(error)))
}

/// The line on a machine's card: its trouble, its clock if IDs depend on that, or else its output.
pub(crate) fn caption(model: &Model, machine: &Machine) -> Note {
    let Some(generator) = model.ids.nodes.iter().find(|node| node.name == machine.node.name) else {
        return Note::default();
    };
    let clock_millis = model.now_millis + machine.clock_error_millis;
    let sign = if clock_millis < 0 { "−" } else { "" };
    let clock = format!("clock {sign}{}", duration(clock_millis));
    match generator.stall {
        Some(_) if generator.deferred > 0 => Note::new(
            Tone::Waiting,
            format!("{} waiting, {clock}", unit::count(generator.deferred.into())),
        ),
        Some(_) => Note::new(Tone::Fault, format!("refusing, {clock}")),
        None if model.scheme.epoch().is_some() => Note::new(Tone::Neutral, clock),
        None => Note::new(Tone::Neutral, unit::format_value(generator.issued as f64, "IDs")),
    }
}

/// Wordings of the index's size and locality, longest first.
pub(crate) fn index_summaries(ids: &GeneratorsView) -> [String; 3] {
    let pages = unit::quantity(ids.leaf_count, "pages");
    let scope = if ids.is_partitioned { " in the latest partition" } else { "" };
    let inserts = unit::with_commas(ids.generated.min(shardlab_ids::leaf::WINDOW_INSERTS));
    let touched = unit::count((ids.leaves_per_window_millionths as f64 / 1e6).round());
    let locality = format!("{inserts} inserts write to {touched} of them");
    [
        format!("{pages} of up to {} IDs{scope}; {locality}", ids.page_capacity),
        format!("{pages}; {locality}"),
        pages,
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn an_id_splits_into_the_parts_that_decide_its_order() {
        let parts = id_parts(IdScheme::Snowflake, 2_006_515_751_942_361_088);
        let parts =
            Vec::from_iter(parts.iter().map(|part| format!("{} {}", part.name, part.value)));
        assert_eq!(parts, ["time 9.180", "machine 1", "sequence 0"]);
        assert_eq!(id_parts(IdScheme::Uuid4, 0xabcd << 112)[0].value, "abcd…");
        assert_eq!(seconds(-20), "−0.020");
    }

    #[wasm_bindgen_test]
    fn a_tile_shows_a_sequence_number_unless_it_is_zero() {
        let lines = |id: u128| tile_lines(&id_parts(IdScheme::Snowflake, id), "n1", 80.0);
        assert_eq!(lines(2_006_515_751_942_361_088), ["9.180", "n1"]);
        assert_eq!(lines(2_006_515_751_942_361_095), ["9.180", "n1 #7"]);
    }

    #[wasm_bindgen_test]
    fn totals_omit_problems_that_have_not_occurred() {
        let ids = GeneratorsView { generated: 1_500, collisions: 2, ..GeneratorsView::default() };
        assert_eq!(totals(&ids).map(|note| note.text), ["1,500 IDs", "2 duplicates", "", "", ""]);
    }
}
