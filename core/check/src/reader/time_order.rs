//! Refuses a history whose `time` fields contradict the order of its events.
//!
//! The checkers take real-time order from the positions of the events in the file, as Jepsen does.
//! A file that joins the logs of several clients end to end therefore describes another history
//! than the one that happened, and the verdict on it would be meaningless.
//!
//! The times of a valid history need not be sorted, because a client reads the clock before it
//! appends its event, and other clients may overtake it in between. However, a client appends an
//! invocation before it runs the operation. An operation therefore cannot complete at an earlier
//! time than any event that is listed before its invocation. This rule needs no tolerance, and so
//! does not depend on the unit of time.
//!
//! For example, if a read from time 300 to 400 is listed before a write from 100 to 200, the file
//! is refused. If the write lasts from 399 to 500, it is accepted.

use super::event::{Event, EventType};
use super::form::Form;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;

/// The `time` field of the event on `line`.
#[derive(Clone, Copy, Debug)]
struct EventTime {
    /// Some tools write fractions of a second. Rounding a large integer can make two times equal,
    /// but cannot reverse their order.
    time: f64,
    line: u32,
}

/// Compares the times of a file's events with their order.
#[derive(Debug, Default)]
pub(super) struct TimeOrderValidator {
    /// The greatest time so far.
    latest: Option<EventTime>,
    /// For each process with a pending operation, the value of `latest` before its invocation.
    latest_before_invocation: BTreeMap<String, EventTime>,
}

impl TimeOrderValidator {
    /// Takes the next event with its `time` field, which is ignored unless it is a number.
    pub(super) fn validate(
        &mut self,
        event: &Event<'_>,
        time: Option<&Form<'_>>,
    ) -> Result<(), String> {
        let time = time.and_then(Form::name).and_then(|text| text.parse::<f64>().ok());
        if event.kind == EventType::Invoke {
            if let Some(latest) = self.latest {
                self.latest_before_invocation.insert(event.process.into(), latest);
            }
        } else if let Some(listed_before) = self.latest_before_invocation.remove(event.process)
            && time.is_some_and(|time| time < listed_before.time)
        {
            return Err(format!(
                "the `time` fields contradict the order of the events: this operation completed \
                 before the event on line {}, but its invocation is listed after that event; sort \
                 the events by time",
                listed_before.line
            ));
        }
        if let Some(time) = time
            && self.latest.is_none_or(|latest| time > latest.time)
        {
            self.latest = Some(EventTime { time, line: event.line });
        }
        Ok(())
    }
}
