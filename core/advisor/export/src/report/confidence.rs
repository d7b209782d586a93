//! The sections that say how far the recommended design can be trusted, and what to do about a
//! large tenant.
//!
//! A large schema has hundreds of reasons, most of them alike. Tables with the same reason are
//! therefore listed together, and guesses come first because the user has to check them.

use super::sections::findings;
use super::{Block, Finding, Section};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::cmp::Reverse;
use shardlab_advisor_model::{Basis, Reason, Report, ReportPart};
use shardlab_base::number::pluralize;

/// Further tables with the same reason are only counted.
const MAX_NAMED_TABLES: usize = 8;

/// One sentence that counts the choices by their basis.
pub(super) fn tally(reasons: &[Reason]) -> String {
    let count = |basis: Basis| reasons.iter().filter(|reason| reason.basis == basis).count();
    let (guessed, pinned) = (count(Basis::Guess), count(Basis::Pinned));
    let open = pluralize(reasons.len() - pinned, "table");
    let pins = format!("You pinned {}.", pluralize(pinned, "table"));
    let tally = match count(Basis::Evidence) {
        0 if guessed == 0 => return pins,
        0 => format!("The placement of {open} is a guess, and none is supported by evidence."),
        _ if guessed == 0 => {
            format!("Evidence supports the placement of {open}, and none is a guess.")
        }
        supported => format!(
            "Evidence supports the placement of {supported} of {open}. The diagram marks the rest \
             as guesses."
        ),
    };
    if pinned > 0 { format!("{tally} {pins}") } else { tally }
}

/// The reasons for the choices that the user has not pinned; `None` if there are none.
pub(super) fn reasons(reasons: &[Reason]) -> Option<Section> {
    let mut tables: BTreeMap<(Basis, &str), Vec<&str>> = BTreeMap::new();
    for Reason { table, basis, explanation } in reasons {
        tables.entry((*basis, explanation)).or_default().push(table);
    }
    let mut groups: Vec<_> = tables.into_iter().collect();
    groups.sort_by_key(|(_, tables)| Reverse(tables.len()));
    let list = |wanted: Basis, label: &str| {
        let matching = groups.iter().filter(|((basis, _), _)| *basis == wanted);
        let findings: Vec<Finding> = matching
            .map(|((_, explanation), tables)| Finding {
                title: format!("{label}: {}", name_tables(tables)),
                explanation: (*explanation).into(),
                ..Finding::default()
            })
            .collect();
        (!findings.is_empty()).then_some(Block::Findings(findings))
    };
    let lists = [list(Basis::Guess, "Guess"), list(Basis::Evidence, "Evidence")];
    let blocks: Vec<Block> = lists.into_iter().flatten().collect();
    let title = "The reason for each choice".into();
    let guesses = reasons.iter().filter(|reason| reason.basis == Basis::Guess).count();
    let note = format!("{}, {}", pluralize(reasons.len(), "table"), pluralize(guesses, "guess"));
    (!blocks.is_empty())
        .then(|| Section::new("reasons", ReportPart::Background, title, blocks).with_note(note))
}

fn name_tables(tables: &[&str]) -> String {
    match tables.split_at_checked(MAX_NAMED_TABLES) {
        Some((named, others @ [_, ..])) => {
            format!("{} and {} more", named.join(", "), others.len())
        }
        _ => tables.join(", "),
    }
}

pub(super) fn questions(report: &Report) -> Option<Section> {
    let questions = report.questions.iter().map(|question| Finding {
        title: question.question.clone(),
        explanation: question.consequence.clone(),
        ..Finding::default()
    });
    let title = |count| format!("Answer {}", pluralize(count, "question"));
    let section = findings("questions", ReportPart::NextSteps, title, questions)?;
    Some(section.with_note("An answer could change the design".into()))
}

/// The offer to isolate a tenant, which may belong to an alternative and not to the recommendation.
pub(super) fn isolation(report: &Report) -> Option<Section> {
    let advice = report.isolation.as_ref()?;
    let steps = advice.steps.iter().zip(1..).map(|(step, number): (_, usize)| Finding {
        title: format!("{number}. {}", step.instruction),
        sql: step.command.clone(),
        ..Finding::default()
    });
    let (title, note) = if report.candidates.first()?.name == advice.design {
        ("Give the largest tenant its own server", "The export does not include this move".into())
    } else {
        ("Consider a server for the largest tenant", format!("An alternative: {}", advice.design))
    };
    let blocks = vec![Block::Paragraph(advice.explanation.clone()), Block::Steps(steps.collect())];
    Some(Section::new("isolation", ReportPart::NextSteps, title.into(), blocks).with_note(note))
}
