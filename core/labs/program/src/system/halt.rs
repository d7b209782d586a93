//! The reasons why a program is stopped, in words for its author.

use crate::system::sandbox::Trap;
use alloc::string::String;
use core::fmt;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::tagged;

/// A place in a program. Both numbers begin at 1, and count from the start of the program's block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Position {
    pub line: u32,
    pub column: u32,
}

/// A JavaScript exception that the program did not catch.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize)]
pub struct Exception {
    /// For example, "TypeError: cannot read property 'key' of undefined".
    #[serde(deserialize_with = "crate::system::protocol::display_text")]
    pub text: String,
    /// The innermost call within the program; `None` if what was thrown has no stack trace.
    pub position: Option<Position>,
}

/// Why a node's program cannot continue. The node goes down as if it had crashed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Halt {
    Threw(Exception),
    /// None of the program ran. A `SyntaxError` from `JSON.parse` is `Threw` instead.
    DidNotCompile(Exception),
    /// QuickJS reports an exception in a callback of `queueMicrotask` without its details.
    ThrewInMicrotask,
    StepTooLong,
    /// The steps of one simulated second took too much fuel together.
    TooBusy,
    OutOfMemory,
    /// Some built-in function recursed beyond the module's limit.
    RecursionTooDeep,
    TooMuchOutput,
    TooManyTimers,
    DiskTooLarge,
    LogTooLarge,
    /// The program's effects are malformed, or are ones that it may not have.
    DamagedRuntime,
    EngineFailure,
    /// Unlike every other reason, this one depends on the machine.
    HostOutOfMemory,
}

tagged!(Halt {
    0 Threw(exception),
    1 ThrewInMicrotask,
    2 StepTooLong,
    3 TooBusy,
    4 OutOfMemory,
    5 RecursionTooDeep,
    6 TooMuchOutput,
    7 DiskTooLarge,
    8 LogTooLarge,
    9 DamagedRuntime,
    10 EngineFailure,
    11 HostOutOfMemory,
    12 DidNotCompile(exception),
    13 TooManyTimers,
});

impl Halt {
    /// The result of failing to compile `source`. A bracket that is never closed is noticed only in
    /// the code that the engine adds behind the program, which its author has never seen.
    pub(crate) fn syntax_error(mut exception: Exception, source: &str) -> Self {
        let line_count = source.lines().count().max(1) as u32;
        let line_index = exception.position.map(|position| position.line.saturating_sub(1));
        let line = line_index.and_then(|index| source.lines().nth(index as usize));
        if line.is_some_and(|line| line.contains("await ")) {
            exception.text.push_str(" (`await` works only inside an `async` function)");
        }
        if exception.position.is_none_or(|position| position.line <= line_count) {
            return Self::DidNotCompile(exception);
        }
        let text = "SyntaxError: the program ends too early, or has too many closing brackets";
        let position = Some(Position { line: line_count, column: 1 });
        Self::DidNotCompile(Exception { text: text.into(), position })
    }

    #[must_use]
    pub fn position(&self) -> Option<Position> {
        match self {
            Self::Threw(exception) | Self::DidNotCompile(exception) => exception.position,
            _ => None,
        }
    }
}

impl From<Trap> for Halt {
    fn from(trap: Trap) -> Self {
        match trap {
            Trap::StackOverflow => Self::RecursionTooDeep,
            Trap::OutOfMemory => Self::HostOutOfMemory,
            Trap::Other => Self::EngineFailure,
        }
    }
}

/// A clause that can follow "n1 halted:".
impl fmt::Display for Halt {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Threw(exception) | Self::DidNotCompile(exception) => match exception.position {
                Some(Position { line, .. }) => {
                    return write!(formatter, "{}, at line {line}", exception.text);
                }
                None => &exception.text,
            },
            Self::ThrewInMicrotask => "a callback of queueMicrotask threw an exception",
            Self::StepTooLong => {
                "the program computed for too long without waiting for a message or a timer; it \
                 has an endless loop, or does too much work for one event"
            }
            Self::TooBusy => "the program computed more than a node can in one simulated second",
            Self::OutOfMemory => "the program used more memory than a node has",
            Self::RecursionTooDeep => "the program recursed too deeply",
            Self::TooMuchOutput => {
                "the program produced a flood of messages, log lines, commands or other output, as \
                 in a retry loop without a pause"
            }
            Self::TooManyTimers => "the program has over 2,000 timers and unanswered requests",
            Self::DiskTooLarge => "the program stored more than 1 MB on its disk",
            Self::LogTooLarge => "the Raft log grew beyond 4 MB",
            Self::DamagedRuntime => {
                "the program passed the node API something that it cannot encode, or replaced a \
                 built-in that the API needs"
            }
            Self::EngineFailure => "the JavaScript engine failed",
            Self::HostOutOfMemory => "this device has no memory left for another node",
        })
    }
}
