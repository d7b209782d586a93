//! The description that a program gives of its own state.

use crate::system::halt::Halt;
use crate::system::protocol::{self, DisplayText, sanitize};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_runtime::lab::Field;

const MAX_BADGE_CHARS: usize = 24;
pub(crate) const MAX_LABEL_CHARS: usize = 40;
pub(crate) const MAX_FIELDS: usize = 24;

/// What a program shows of itself, through `node.show` or else as its top-level variables.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Inspection {
    pub badge: Option<String>,
    pub fields: Vec<Field>,
    /// The code that handled the latest message or command.
    pub handler: Option<Handler>,
}

/// A function that the program has registered, or the reason why a message had none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Handler {
    /// For example, `node.on("put")`.
    #[serde(deserialize_with = "protocol::display_text")]
    pub text: String,
    /// The line of the program on which the function begins.
    pub line: Option<u32>,
}

/// The result of the prelude's `inspect`.
#[derive(Deserialize)]
struct Report {
    badge: Option<String>,
    fields: Vec<(String, DisplayText)>,
    handler: Option<Handler>,
}

impl Inspection {
    /// Reads the prelude's report. An inspection that failed becomes a field that says so.
    pub(crate) fn new(report: Result<String, Halt>) -> Self {
        let report = match report.and_then(|text| protocol::parse::<Report>(&text)) {
            Ok(report) => report,
            Err(halt) => {
                let text = match halt {
                    Halt::StepTooLong => {
                        "The state takes too long to describe; see node.show.".into()
                    }
                    Halt::OutOfMemory => "The node uses too much memory to be inspected.".into(),
                    halt => halt.to_string(),
                };
                return Self {
                    fields: Vec::from([Field::new("Not shown", text)]),
                    ..Self::default()
                };
            }
        };
        let fields = report.fields.into_iter().take(MAX_FIELDS);
        let field = |(label, DisplayText(value)): (String, _)| {
            Field::new(sanitize(&label, MAX_LABEL_CHARS), value)
        };
        Self {
            badge: report.badge.map(|badge| sanitize(&badge, MAX_BADGE_CHARS)),
            fields: fields.map(field).collect(),
            handler: report.handler,
        }
    }
}
