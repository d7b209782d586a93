//! A data residency rule: the personal values of a row stay in the region that the row names.
//!
//! That region is the value's home, and any other place is abroad. For example, under
//! `residency people, personal email`, the address in a row with `region = 'eu'` must not reach a
//! node in `us`, whether in a row, an index entry or the text of a statement.
//!
//! The part enforces nothing. Its observer (`checker`) learns the personal values from the table,
//! and searches for them. `contents` lists the values in messages, `texts` extracts their pieces of
//! text, `mentions` finds the values inside a longer piece, and `sightings` remembers where each
//! piece has been. `derivations` and `operands` notice the statements that turn a value into text
//! which the search would not recognize, and `schema` follows the rule's columns through schema
//! changes.
//!
//! The crate root defines *part* and *observer*.

mod checker;
mod contents;
mod derivations;
mod jobs;
mod mentions;
mod operands;
mod schema;
mod sightings;
mod texts;

use super::{Observer, Part, PartContext, PartKind, PartSpec};
use crate::kind::{BackgroundWork, option_help};
use crate::{ClusterOptions, unhandled_option};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::command_doc;
use shardlab_base::text::{InvariantDoc, MetricDoc, ParseResult, Reader};

pub(super) const KIND: PartKind = PartKind {
    command: command_doc!(
        "residency",
        "watch disks and messages for a table's personal data outside its home region",
        "residency posts, personal author"
    ),
    title: "Data residency",
    example: "residency posts, personal author",
    requires: "",
    background_work: BackgroundWork::None,
    options: &[
        option_help!(
            "personal",
            "text columns whose values must stay in their region",
            "personal author"
        ),
        option_help!("home-column", "column that names the row's region", "home-column region"),
        option_help!("report-only", "count the violations without failing the run"),
    ],
    metrics: &[
        MetricDoc::count(
            "residency-violations",
            "personal values seen outside their home region",
            "{count} personal value[s] left the home region",
        ),
        MetricDoc::count(
            "stored-abroad",
            "personal values written to a disk outside their home region",
            "disks abroad stored {count} personal value[s]",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: "resident-data",
        help: "no personal value is sent or stored outside its home region",
        held: "personal data stayed in its region",
        violated: "personal data left its region",
    }],
    events: &[],
    bugs: &[],
    parse,
};

/// The settings of a `residency` command.
#[derive(Debug, Default)]
struct Rule {
    table: Rc<str>,
    personal_columns: Vec<String>,
    /// The column whose value is the name of the row's region.
    home_column: String,
    /// Whether leaks appear only in the metrics, without a verdict.
    is_report_only: bool,
}

fn parse(table: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut rule = Rule { table, home_column: "region".into(), ..Rule::default() };
    while reader.accept(",") {
        match reader.one_of(&["personal", "home-column", "report-only"])? {
            "personal" => rule.personal_columns = reader.names("a column")?,
            "home-column" => rule.home_column = reader.word("a column")?.into(),
            "report-only" => rule.is_report_only = true,
            other => return unhandled_option(other, reader),
        }
    }
    if rule.personal_columns.is_empty() {
        return reader.fail(format!("name the personal columns, as in `{}`", KIND.example));
    }
    Ok(Rc::new(rule))
}

impl PartSpec for Rule {
    fn misconfiguration(&self, _: &ClusterOptions) -> Option<String> {
        None
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        if cx.is_client() && cx.config.geography.names.is_empty() {
            cx.report_error("`residency` needs regions, as in `region eu: n1 gateway`");
        }
        None
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(checker::Checker::new(self))
    }
}
