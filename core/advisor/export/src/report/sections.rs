//! Turns a `Report` into sections, in reading order, for both the HTML and the plain text.
//!
//! The verdict, the design and its routes come first. The next steps follow, each titled with a
//! verb, and last the reasons, the alternatives and the limits of the input.

use super::{Block, Finding, Section, confidence, diagram, metrics, percent, routes};
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_advisor_model::{Candidate, Coverage, Evidence, Report, ReportPart, Verdict};
use shardlab_base::number::pluralize;

/// The sections of a report, or none if it has no design.
pub(super) fn from_report(report: &Report) -> Vec<Section> {
    let Some(best) = report.candidates.first() else { return Vec::new() };
    let sections = [
        Some(verdict(&report.verdict)),
        Some(design(report, best)),
        Some(routes::overview(report, best)),
        confidence::questions(report),
        confidence::isolation(report),
        routes::statements_to_change(&report.queries),
        constraints(report),
        warnings(report),
        confidence::reasons(&report.reasons),
        Some(metrics::comparison(report, best)),
        Some(coverage(&report.coverage)),
        not_understood(&report.coverage),
        inferred_relations(report),
    ];
    sections.into_iter().flatten().collect()
}

/// A section with one list, or `None` if there is nothing to list. `title` gets the list's length.
pub(super) fn findings(
    id: &'static str,
    part: ReportPart,
    title: fn(usize) -> String,
    findings: impl Iterator<Item = Finding>,
) -> Option<Section> {
    let findings: Vec<_> = findings.collect();
    let title = title(findings.len());
    (!findings.is_empty()).then(|| Section::new(id, part, title, vec![Block::Findings(findings)]))
}

fn remark(text: &str) -> Finding {
    Finding { explanation: text.into(), ..Finding::default() }
}

fn verdict(verdict: &Verdict) -> Section {
    let mut blocks = vec![Block::Paragraph(verdict.summary.clone())];
    blocks.extend(verdict.obstacle.clone().map(Block::Paragraph));
    blocks
        .push(Block::Aside { title: "Figures and assumptions", text: verdict.explanation.clone() });
    Section::new("verdict", ReportPart::Overview, verdict.headline.clone(), blocks)
}

fn design(report: &Report, best: &Candidate) -> Section {
    let condition = if report.verdict.obstacle.is_some() {
        "The closest design, which is not viable"
    } else if report.verdict.should_shard == Some(true) {
        "The design"
    } else {
        "If you shard"
    };
    let blocks = vec![
        Block::Diagram(diagram::groups(report, &best.design)),
        Block::Paragraph(confidence::tally(&report.reasons)),
        Block::Aside { title: "The design in words", text: report.summary.clone() },
    ];
    let options = &report.options;
    let note = format!("{} on {}", pluralize(options.shards, "shard"), options.target.name());
    // A name starts with a capital, as in "By accounts", but here it continues a phrase.
    let mut name = best.name.clone();
    if let Some(initial) = name.get_mut(..1) {
        initial.make_ascii_lowercase();
    }
    Section::new("design", ReportPart::Overview, format!("{condition}: {name}"), blocks)
        .with_note(note)
}

fn constraints(report: &Report) -> Option<Section> {
    let repairs = report.constraints.iter().map(|refused| Finding {
        title: refused.table.clone(),
        sql: refused.constraint.clone(),
        explanation: refused.reason.clone(),
        remedy: refused.repair.clone(),
    });
    let title = |count| format!("Check {} to the schema", pluralize(count, "repair"));
    let note = format!("Definitions that change on {}", report.options.target.abilities().name);
    Some(findings("constraints", ReportPart::NextSteps, title, repairs)?.with_note(note))
}

fn warnings(report: &Report) -> Option<Section> {
    let warnings = report.warnings.iter().map(|warning| Finding {
        title: format!("{}.{}: {}", warning.table, warning.column, warning.kind),
        explanation: warning.message.clone(),
        ..Finding::default()
    });
    let kinds: BTreeSet<&str> = report.warnings.iter().map(|warning| &*warning.kind).collect();
    let note = format!("Risks: {}", Vec::from_iter(kinds).join(", "));
    let title = |count| format!("Read {} about the keys", pluralize(count, "warning"));
    Some(findings("warnings", ReportPart::NextSteps, title, warnings)?.with_note(note))
}

fn not_understood(coverage: &Coverage) -> Option<Section> {
    let queries = &coverage.not_understood;
    let title = |count| format!("{} not understood", pluralize(count, "statement"));
    let note = routes::share_of_calls(queries.iter().map(|query| query.share).sum());
    let statements = queries.iter().map(routes::statement);
    Some(findings("not-understood", ReportPart::Background, title, statements)?.with_note(note))
}

fn inferred_relations(report: &Report) -> Option<Section> {
    let inferred =
        report.relations.iter().filter(|relation| relation.evidence != Evidence::Declared);
    let remarks = inferred.map(|relation| {
        let source = if relation.evidence == Evidence::Join { "a join" } else { "the names" };
        let child = format!("{} ({})", relation.table, relation.columns.join(", "));
        let parent = format!("{} ({})", relation.parent, relation.parent_columns.join(", "));
        remark(&format!("{child} refers to {parent}, judging by {source}."))
    });
    let title = |count| pluralize(count, "inferred relation");
    let section = findings("relations", ReportPart::Background, title, remarks)?;
    Some(section.with_note("References without a foreign key".into()))
}

fn coverage(coverage: &Coverage) -> Section {
    let understood = match coverage.calls {
        0 => "The input has no statements.".into(),
        calls => {
            let share = percent(coverage.understood_calls as f64 / calls as f64);
            format!("The advisor understood {share} of {}.", pluralize(calls, "call"))
        }
    };
    let sources = coverage
        .sources
        .iter()
        .map(|source| remark(&format!("{} ({}): {}", source.name, source.format, source.summary)));
    let warnings = coverage.sources.iter().flat_map(|source| {
        source.warnings.iter().map(|warning| remark(&format!("{}: {warning}", source.name)))
    });
    let blocks = vec![
        Block::Paragraph(understood),
        Block::Findings(coverage.blind_spots.iter().map(|text| remark(text)).collect()),
        Block::Findings(sources.chain(warnings).collect()),
    ];
    let title = "What the input shows, and what it cannot".into();
    let files = pluralize(coverage.sources.len(), "file");
    let note = format!("{files}, {}", pluralize(coverage.blind_spots.len(), "blind spot"));
    Section::new("input", ReportPart::Background, title, blocks).with_note(note)
}
