//! The sections on how the target routes the calls, and on the statements that should change.
//!
//! Both show a route with the same name, definition and tone, so that the reader can get from a
//! segment of the bar to the statements that cause it.

use super::{Block, Finding, Section, Term, metrics, percent};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_advisor_model::{Candidate, Coverage, QueryAdvice, Report, ReportPart, Route};
use shardlab_base::number::pluralize;

const MAX_SQL_CHARS: usize = 400;
const NO_ROUTES: &str = "The routes are unknown without statements. Add a query log or \
    pg_stat_statements to see which calls need more than one shard.";
/// Explains why the recommended design ranks above one with more single-shard calls.
const RANKING_CAVEAT: &str = "Another design sends more of today's calls to one shard. The ranking \
    also weighs joins, transactions, skew and any pins, and counts on adding the key to statements \
    that lack it.";

/// A route, and the share of the calls that take it.
#[derive(Clone, Copy)]
pub(super) struct RouteShare {
    pub route: Route,
    pub share: f64,
}

pub(super) fn term(route: Route) -> Term {
    let definition = match route {
        Route::OneShard => "The statement identifies the one shard that has all of its rows.",
        Route::SeveralKeys => {
            "The rows have several shard keys, so their shards are known but may differ."
        }
        Route::IndexLookup => {
            "The statement reads or updates a global index, whose entries are on other shards than \
             the rows."
        }
        Route::ConstraintCheck => "A unique or foreign key must be checked on another shard.",
        Route::EveryCopy => "The statement writes a table that is copied to every shard.",
        Route::Scatter => "The statement asks every shard, because it does not give a shard key.",
        Route::Refused => {
            "Under this design, the statement fails or changes its meaning unless it is rewritten."
        }
    };
    Term { label: route.label(), definition }
}

/// The status color of a route, as named in `tokens.css`.
pub(super) fn tone(route: Route) -> &'static str {
    match route {
        Route::OneShard => "good",
        Route::SeveralKeys | Route::IndexLookup | Route::ConstraintCheck | Route::EveryCopy => {
            "waiting"
        }
        Route::Scatter | Route::Refused => "fault",
    }
}

/// The shares of the routes under the recommended design, and its main metrics.
pub(super) fn overview(report: &Report, best: &Candidate) -> Section {
    let occurring = best.estimated.routes.iter().filter(|(_, share)| **share > 0.0);
    let shares: Vec<_> = occurring.map(|(&route, &share)| RouteShare { route, share }).collect();
    let mut blocks = vec![
        if shares.is_empty() {
            Block::Paragraph(NO_ROUTES.into())
        } else {
            Block::RouteBar(shares)
        },
        Block::Headlines(metrics::headlines(best)),
    ];
    if has_more_local_rival(report, best) {
        let title = "Why not the design with the most single-shard calls?";
        blocks.push(Block::Aside { title, text: RANKING_CAVEAT.into() });
    }
    let title = format!("How {} routes the calls", report.options.target.abilities().name);
    Section::new("routes", ReportPart::Overview, title, blocks)
        .with_note(counted_calls(&report.coverage))
}

/// Says which calls the shares refer to.
fn counted_calls(Coverage { calls, understood_calls, .. }: &Coverage) -> String {
    if *calls == 0 {
        String::new()
    } else if calls == understood_calls {
        "All calls, as they are written today".into()
    } else {
        let share = percent(*understood_calls as f64 / *calls as f64);
        format!("The {share} of the calls that were understood")
    }
}

/// Whether some other design is estimated to send more calls to a single shard than `best`.
fn has_more_local_rival(report: &Report, best: &Candidate) -> bool {
    let share = |candidate: &Candidate| candidate.estimated.single_shard_share;
    report.candidates.iter().any(|candidate| share(candidate) > share(best))
}

/// The statements to change, grouped by route with the worst first; `None` if there are none.
pub(super) fn statements_to_change(queries: &[QueryAdvice]) -> Option<Section> {
    let mut blocks = Vec::new();
    for route in Route::ALL.into_iter().rev() {
        let members = || queries.iter().filter(move |query| query.route == Some(route));
        let findings: Vec<_> = members().map(statement).collect();
        if !findings.is_empty() {
            let share = members().map(|query| query.share).sum();
            blocks.push(Block::Statements(RouteShare { route, share }, findings));
        }
    }
    let title = format!("Review {}", pluralize(queries.len(), "statement"));
    let note = share_of_calls(queries.iter().map(|query| query.share).sum());
    (!blocks.is_empty())
        .then(|| Section::new("statements", ReportPart::NextSteps, title, blocks).with_note(note))
}

pub(super) fn share_of_calls(share: f64) -> String {
    format!("{} of all calls", percent(share))
}

pub(super) fn statement(query: &QueryAdvice) -> Finding {
    let mut sql = query.sql.split_whitespace().collect::<Vec<_>>().join(" ");
    if let Some((end, _)) = sql.char_indices().nth(MAX_SQL_CHARS) {
        sql.replace_range(end.., " …");
    }
    Finding {
        title: share_of_calls(query.share),
        sql,
        explanation: query.problem.clone(),
        remedy: query.change.clone(),
    }
}
