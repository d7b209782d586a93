//! The spelling of a statement changes no result and no verdict.
//!
//! Each scenario runs twice. In one run, its SQL has comments between the tokens, dollar quotes
//! around the strings, and quotes around the names. The comments contain what would mislead a reader
//! that searches the text: apostrophes, semicolons, keywords and parameters. In the other run, the
//! same places are padded with blanks, so that messages have the same sizes and arrive equally late.

use crate::LABS;
use crate::cases::check;
use shardlab_base::text::{self, TokenKind, tokenize};
use shardlab_lab_sql::Process;
use shardlab_runtime::session::Session;
use shardlab_sql::Dialect;
use shardlab_sql::parse::ast::{ExprKind, Ident, TableRef, TableRefKind};
use shardlab_sql::parse::scanner::{Class, Syntax, Token, scan};
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::parse::{Node, parse, replace_tokens, walk};
use shardlab_testkit::{files, run_headless, scale};
use shardlab_workload::substitute;
use std::collections::BTreeSet;

/// A line break in a comment becomes the start of another string of the scenario.
const COMMENTS: [&str; 5] = [
    "/*'*/",
    "/* ; :x /* for update */ * */",
    " --it's; where $$\n",
    "/* `posts random limit */",
    "/*)*/",
];

/// Scenarios with the parts and checkers that inspect statements. The full tier runs all.
const QUICK_SCENARIOS: [&str; 3] = ["sql-global-join", "sql-hot-row-copies", "sql-index-leak"];

/// The offsets of the table and column names in a script; `None` if the text is not SQL.
fn name_offsets(sql: &str) -> Option<BTreeSet<usize>> {
    let without_parameters = substitute(sql, |name| "1".repeat(name.len() + 1));
    let statements = parse(&without_parameters, Dialect::Postgres).ok()?;
    let mut names: Vec<&Ident> = Vec::new();
    for parsed in &statements {
        walk(Node::Statement(&parsed.statement), &mut |node| match node {
            Node::Source(TableRef { kind: TableRefKind::Named(name), .. }) => names.push(name),
            Node::Statement(Statement::Insert(insert)) => {
                names.extend(insert.columns.iter().chain([&insert.table]));
            }
            Node::Statement(Statement::Update(update)) => {
                names.extend(
                    update
                        .assignments
                        .iter()
                        .map(|assignment| &assignment.column)
                        .chain([&update.table]),
                );
            }
            Node::Statement(Statement::Delete(delete)) => names.push(&delete.table),
            Node::Expr(expr) => {
                if let ExprKind::Column { name, .. } = &expr.kind {
                    names.push(name);
                }
            }
            _ => {}
        });
    }
    let is_spelled_out =
        |name: &&Ident| sql[name.span.start as usize..name.span.end as usize] == name.text;
    Some(names.into_iter().filter(is_spelled_out).map(|name| name.span.start as usize).collect())
}

/// Respells the tokens of a script, or with `is_control` only pads them to the same length.
fn respell(sql: &str, seed: usize, is_control: bool) -> Option<String> {
    let names = name_offsets(sql)?;
    let mut comments = COMMENTS.iter().cycle().skip(seed);
    Some(replace_tokens(sql, |token: Token<'_>| {
        // The colon and the name of a parameter belong together.
        if token.text == ":" || token.class == Class::Comment {
            return None;
        }
        let mut respelled = match token.class {
            Class::Word if names.contains(&token.start) => format!("`{}`", token.text),
            Class::Text if token.text.starts_with('\'') => {
                format!(" $q${}$q$", token.value(Syntax::Postgres))
            }
            _ => token.text.into(),
        };
        let ends_statement = scan(&sql[token.end()..]).next().is_none_or(|next| next.text == ";");
        if !ends_statement && token.text != ";" {
            respelled += comments.next()?;
        }
        let padding = " ".repeat(respelled.len().saturating_sub(token.text.len()));
        Some(if is_control { pad(token, ends_statement, &padding, sql) } else { respelled })
    }))
}

/// Adds blanks to a token, on a side where they count as part of its statement.
fn pad(token: Token<'_>, ends_statement: bool, padding: &str, sql: &str) -> String {
    let is_parameter = sql[..token.start].ends_with(':') && !sql[..token.start].ends_with("::");
    if ends_statement && !is_parameter {
        format!("{padding}{}", token.text)
    } else {
        format!("{}{padding}", token.text)
    }
}

/// Applies [`respell`] to each run of adjacent strings in a scenario that forms valid SQL.
fn respell_scenario(scenario: &str, seed: usize, is_control: bool) -> String {
    let (mut output, mut copied) = (String::new(), 0);
    for line in tokenize(scenario) {
        // Evidence quotes labels and fragments of statements, and none of them runs.
        if line.tokens.first().is_some_and(|keyword| keyword.raw == "evidence") {
            continue;
        }
        for run in line.tokens.chunk_by(|left, right| left.kind == right.kind) {
            let sql = run.iter().map(text::Token::unquoted).collect::<Vec<_>>().join("\n");
            if run[0].kind == TokenKind::Quoted
                && let Some(respelled) = respell(&sql, seed, is_control)
            {
                output += &scenario[copied..run[0].start as usize];
                output += &format!("\"{}\"", respelled.replace('\n', "\" \""));
                copied = run[run.len() - 1].end() as usize;
            }
        }
    }
    output + &scenario[copied..]
}

/// The verdicts with their measurements, and the results of the scripted statements.
fn observations(session: &Session) -> Vec<String> {
    let verdicts = session.verdicts().into_iter();
    let mut observations: Vec<String> = verdicts
        .map(|verdict| format!("{}: {:?} {}", verdict.text, verdict.outcome(), verdict.measured))
        .collect();
    for view in session.final_lab_views::<Process>() {
        for statement in view.lab_metrics().into_iter().flat_map(|metrics| &metrics.completed) {
            let result = statement.outcome.to_sql_result();
            let result = result.map(|reply| (reply.command_tag, reply.rows));
            observations.push(format!("{:?}", result.map_err(|error| error.state)));
        }
    }
    observations
}

#[track_caller]
fn assert_spelling_is_irrelevant(name: &str, scenario: &str, seed: usize) {
    let [respelled, control] =
        [false, true].map(|is_control| respell_scenario(scenario, seed, is_control));
    let [actual, expected] =
        [&respelled, &control].map(|text| observations(&run_headless(LABS, text)));
    let difference = actual.iter().zip(&expected).find(|(left, right)| left != right);
    assert!(actual.len() == expected.len() && difference.is_none(), "{name}: {difference:#?}");
}

#[test]
fn gallery_scenarios_do_not_depend_on_spelling() {
    let mut gallery = files::gallery("sql");
    if scale::count(0, 1) == 0 {
        gallery.retain(|file| QUICK_SCENARIOS.contains(&file.name.as_str()));
        assert_eq!(gallery.len(), QUICK_SCENARIOS.len());
    }
    // Built-in workloads bring their own SQL.
    gallery.retain(|file| respell_scenario(&file.text, 0, false) != file.text);
    assert!(gallery.len() >= QUICK_SCENARIOS.len());
    scale::par_map(&gallery, |file| {
        assert_spelling_is_irrelevant(&file.name, &file.text, file.name.len());
    });
}

#[test]
fn parts_do_not_depend_on_spelling() {
    let parts = [
        ("salt posts, key 1", "merged-reads > 0"),
        ("copy posts, key 1", "copy-reads > 0"),
        ("cache posts, ttl 1s", "cache-fetches > 0"),
        ("detect posts", "hot-keys > 0"),
        ("users fans, in eu, matching \"update posts set\"", "user-requests > 0"),
        ("users fans, in eu\nfollow-user posts, rehome-after 2", "reachable-users"),
    ];
    scale::par_map(&parts, |(part, expectation)| {
        let scenario = format!(
            r#"sql 2 shards, 2 gateways, 1 cache
region us: n1 gateway controller1
region eu: n2 gateway2
{part}
workload 150/s, from 300ms, for 500ms, k hot 80% of 9,
  setup "create table posts (id int primary key, region text, likes int)"
  "; insert into posts select i, 'us', 0 from generate_series(1, 9) i",
  50% like "update posts set likes = likes + 1 where id = :k",
  45% view "select likes from posts where id = :k",
  5% both "begin; select sum(likes) from posts; commit"
at 900ms ann: run "select count(*) from posts where likes >= 0 and region <> 'it''s'"
end 1s
expect {expectation}
expect failed = 0
expect correct-results"#
        );
        check(&respell_scenario(&scenario, 0, false).replace("\n  ", " "));
        assert_spelling_is_irrelevant(part, &scenario, 1);
    });
}

#[test]
fn parameters_are_found_only_outside_quotes_and_comments() {
    let sql = "select :a, /* it's :b */ $$ :c $$, E'\\' :d', `:e`, x::f, -- ':g\n:h_1";
    let expected = "select <a>, /* it's :b */ $$ :c $$, E'\\' :d', `:e`, x::f, -- ':g\n<h_1>";
    assert_eq!(substitute(sql, |name| format!("<{name}>")), expected);
}
