//! The JSON that crosses the boundary of the sandbox. `sandbox/prelude.js` is the other side.
//!
//! A step passes in a [`Step`], and gets back a list of [`Effect`]s. For example, the input
//! `{"kind":"message","from":"c1","body":{"type":"echo","msg_id":1}}` may produce the effect
//! `{"send":{"to":"c1","body":{"type":"echo_ok","in_reply_to":1}}}`.
//!
//! Message bodies, commands and snapshots mean nothing to the simulator, so they stay [`Json`] text.

use crate::system::halt::{Exception, Halt};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

/// Longer texts for the user are cut off.
const MAX_DISPLAY_CHARS: usize = 700;

/// The text of a valid JSON value.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Json(Rc<Box<RawValue>>);

impl Json {
    #[must_use]
    pub fn text(&self) -> &str {
        self.0.get()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.text().len() as u64
    }
}

impl PartialEq for Json {
    fn eq(&self, other: &Self) -> bool {
        self.text() == other.text()
    }
}

impl Hash for Json {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text().hash(state);
    }
}

/// Reads the output of a sandbox.
pub(crate) fn parse<T: DeserializeOwned>(text: &str) -> Result<T, Halt> {
    serde_json::from_str(text).map_err(|_| Halt::DamagedRuntime)
}

/// Makes a program's text fit to show: short, on one line, and without the characters by which it
/// could control a terminal or reverse the text around it.
#[must_use]
pub fn sanitize(text: &str, max_chars: usize) -> String {
    let is_bidi_control = |ch| matches!(ch, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let mut chars =
        text.chars().map(|ch| if ch.is_control() || is_bidi_control(ch) { ' ' } else { ch });
    let mut shown: String = chars.by_ref().take(max_chars).collect();
    shown.extend(chars.next().map(|_| '…'));
    shown
}

pub(crate) fn display_text<'de, D: Deserializer<'de>>(source: D) -> Result<String, D::Error> {
    String::deserialize(source).map(|text| sanitize(&text, MAX_DISPLAY_CHARS))
}

/// A text that has been through [`sanitize`].
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct DisplayText(#[serde(deserialize_with = "display_text")] pub(crate) String);

/// Everything that a program learns in one call.
#[derive(Serialize)]
pub(crate) struct Step<'s> {
    /// The monotonic clock, in microseconds.
    pub(crate) now: u64,
    pub(crate) raft: Option<RaftStatus<'s>>,
    pub(crate) inputs: &'s [Input],
}

/// The result of `raft.status()`, to which the prelude adds the applied index.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RaftStatus<'s> {
    pub(crate) group: &'s str,
    pub(crate) role: &'static str,
    pub(crate) term: u32,
    pub(crate) leader: Option<&'s str>,
    pub(crate) commit_index: u64,
    pub(crate) log_length: usize,
}

/// Identifies a call of `raft.propose` or `raft.confirmLeader`.
pub(crate) type RaftRequestId = u32;

/// The result of `setTimeout` or `setInterval`.
pub(crate) type TimerId = u32;

/// An event that a program handles.
#[derive(Serialize)]
#[serde(tag = "kind", rename_all = "camelCase")]
pub(crate) enum Input {
    Boot(Box<Boot>),
    Message {
        from: Rc<str>,
        body: Json,
    },
    Timer {
        id: TimerId,
    },
    /// The latest `Effect::Sync` is durable.
    Synced,
    /// A command has committed. `proposal` is set if this node proposed it.
    Apply {
        index: u64,
        command: Json,
        proposal: Option<RaftRequestId>,
    },
    /// An entry of Raft's own has committed, such as the first entry of a term.
    Skip {
        index: u64,
    },
    Snapshot {
        index: u64,
        state: Json,
    },
    /// A majority has confirmed the node's leadership.
    Confirmed {
        id: RaftRequestId,
        index: u64,
    },
    /// The request had no effect, because the node does not lead.
    Refused {
        id: RaftRequestId,
    },
    /// The node lost its leadership with this proposal in its log, where it may still commit.
    Deposed {
        id: RaftRequestId,
    },
    /// The role, the term or the presumed leader has changed.
    StatusChange,
}

/// The first input after each start of a node.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Boot {
    pub(crate) name: Rc<str>,
    pub(crate) nodes: Vec<Rc<str>>,
    pub(crate) clients: Vec<Rc<str>>,
    pub(crate) services: Vec<Rc<str>>,
    pub(crate) groups: Vec<Vec<Rc<str>>>,
    /// Each key on the disk, with its value as JSON.
    pub(crate) disk: Vec<(Rc<str>, Rc<str>)>,
    /// Seeds `Math.random`.
    pub(crate) seed: u32,
    pub(crate) restart_count: u32,
}

/// Keys with their new values as JSON, or with `None` if they were deleted.
pub(crate) type DiskChanges = Vec<(Rc<str>, Option<Rc<str>>)>;

/// Something that a program asks the simulator to do.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Effect {
    Send {
        to: String,
        body: Json,
    },
    SetTimer {
        id: TimerId,
        micros: u64,
    },
    ClearTimer(TimerId),
    Sync(DiskChanges),
    Log(DisplayText),
    Throw(Exception),
    Propose {
        id: RaftRequestId,
        command: Json,
    },
    Confirm {
        id: RaftRequestId,
    },
    Compact {
        index: u64,
        state: Json,
    },
    /// Only a client may have this effect.
    Test(TestEffect),
}

/// A call of a test client's `test` object.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub(crate) enum TestEffect {
    Task(TaskStage),
    /// Carries the complaint of a failed check. Of the passed ones, only the first is reported.
    Check(Option<DisplayText>),
    Begin {
        id: u32,
        #[serde(default)]
        accesses: Vec<Access>,
        #[serde(default)]
        is_transaction: bool,
    },
    /// Replaces the accesses of a transaction.
    Record {
        id: u32,
        accesses: Vec<Access>,
    },
    End {
        id: u32,
        outcome: Ending,
        /// The value that each access found, if it reads.
        results: Vec<Option<Rc<str>>>,
    },
}

impl TestEffect {
    /// The size of the effect as output. Each access becomes a trace event of its own.
    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Self::Begin { accesses, .. } | Self::Record { accesses, .. } => {
                let access_bytes = |access: &Access| access.key.len() + text_bytes(&access.values);
                accesses.iter().map(|access| ACCESS_BYTES + access_bytes(access) as u64).sum()
            }
            Self::End { results, .. } => text_bytes(results) as u64,
            Self::Task(_) | Self::Check(_) => 0,
        }
    }
}

const ACCESS_BYTES: u64 = 50;

/// Counts a separator for each value, so that empty values are not free.
fn text_bytes(values: &[Option<Rc<str>>]) -> usize {
    values.iter().map(|value| 1 + value.as_deref().map_or(0, str::len)).sum()
}

/// The progress of a function that was passed to `test.run`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "camelCase")]
#[repr(u8)]
pub enum TaskStage {
    Started = 0,
    Finished = 1,
}

/// A read or a write of one key, as a test client reports it.
#[derive(Clone, Debug, Hash, Deserialize)]
pub struct Access {
    pub kind: AccessKind,
    pub key: Rc<str>,
    /// The operands that follow the key. `None` stands for a key that does not exist.
    pub values: Vec<Option<Rc<str>>>,
}

impl Access {
    /// A measure of the memory that the access occupies, in units of a short value.
    pub(crate) fn item_count(&self) -> usize {
        const SHORT_VALUE_BYTES: usize = 64;
        self.values.len().max(1) + (self.key.len() + text_bytes(&self.values)) / SHORT_VALUE_BYTES
    }
}

/// Operations and transactions have their own names for reading and writing a single value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[repr(u8)]
pub enum AccessKind {
    #[serde(alias = "r")]
    Get = 0,
    #[serde(alias = "w")]
    Put = 1,
    Delete = 2,
    Append = 3,
    Cas = 4,
    ReadList = 5,
}

/// How an operation ended, as far as its client knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "camelCase")]
#[repr(u8)]
pub enum Ending {
    Ok = 0,
    /// The operation lost a conflict, and had no effect.
    Aborted = 1,
    /// The operation was refused, and had no effect.
    Failed = 2,
    /// The operation may have taken effect, or may still do so.
    Unknown = 3,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostile_text_is_defused() {
        assert_eq!(sanitize("a\u{1b}[2J\nb\u{202e}c", 20), "a [2J b c");
        assert_eq!((sanitize("abc", 3), sanitize("abcd", 3)), ("abc".into(), "abc…".into()));
    }
}
