//! Everything that the advisor can show or write for an input.

use shardlab_advisor::export::{export, report};
use shardlab_advisor::model::{ExportFile, Input, Options, Target};
use shardlab_advisor::{Advisor, simulate};

/// An input after the round trip through a share link.
pub(super) fn through_link(input: &Input) -> Input {
    serde_json::from_str(&serde_json::to_string(input).unwrap()).unwrap()
}

pub(super) fn advisor(input: &Input, target: Target) -> Advisor {
    let options = Options { target, shards: 2, ..Options::default() };
    Advisor::new(through_link(input), options).unwrap()
}

/// The exported files, the three forms of the report, and the scenario or the reason for its lack.
pub(super) fn outputs(advisor: &Advisor) -> Vec<ExportFile> {
    let report = advisor.report();
    let design = &report.candidates[0].design;
    let mut files = export(&advisor.input.schema, design, &advisor.options).files;
    let others = [
        ("report.html", report::html(&report)),
        ("report.json", serde_json::to_string(&report).unwrap()),
        ("report.txt", report::text(&report)),
        ("design.lab", simulate::scenario(advisor, design).unwrap_or_else(|reason| reason)),
    ];
    files.extend(others.map(|(name, text)| ExportFile { name: name.into(), text }));
    files
}

pub(super) fn text_of<'a>(files: &'a [ExportFile], name: &str) -> &'a str {
    &files.iter().find(|file| file.name == name).expect(name).text
}
