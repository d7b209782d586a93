//! The Workload menu of a SQL cluster, and the key of a workload that is written as SQL templates.
//!
//! Another workload needs other tables, so choosing one starts a new `workload` at the playhead. It
//! keeps the pace of the old one. For example, choosing TPC-C under `workload bank, 50/s, steady`
//! yields `workload tpcc, 50/s, steady`.

use shardlab_base::text::token::{Token, TokenKind};

use super::{Setting, Widget, control, workload_cost};
use crate::controls::{Values, WORKLOADS};
use crate::live::{Past, Running};
use crate::statement::{Statement, join, statements};
use crate::{Choice, ControlView, Kind, Section, SectionId};

pub(super) const LABEL: &str = "Workload";
/// The menu's value for the scenario's own SQL templates.
pub(crate) const TEMPLATES: &str = "templates";
const DEFAULT_RATE: &str = "50/s";
const DEFAULT_CLIENTS: &str = "steady, 16 clients";

pub(crate) fn has_templates(statement: &Statement<'_>) -> bool {
    Kind::of(statement) == Some(Kind::Workload)
        && statement.body().iter().any(|token| token.kind == TokenKind::Quoted)
}

/// Unlike `Statement::options`, this keeps a parameter such as `k uniform of 100` in one piece.
pub(super) fn between_commas<'s, 't>(statement: &'s Statement<'t>) -> Vec<&'s [Token<'t>]> {
    statement.body().split(|token| token.raw == ",").filter(|option| !option.is_empty()).collect()
}

/// The options of the workload and then those of its changes, so that later ones take precedence.
fn options_so_far<'s, 't>(running: &Running<'s, 't>) -> Vec<&'s [Token<'t>]> {
    [running.start].iter().chain(&running.changes).copied().flat_map(between_commas).collect()
}

pub(super) fn menu(past: &Past, all: &[Statement<'_>], form: &[Section]) -> Setting {
    let running = past.running(all, Kind::Workload);
    // While nothing runs, the menu stands for no section of the form.
    let unused = SectionId { kind: Kind::Workload, index: all.len() };
    let id = running.as_ref().map_or(unused, |running| running.section);
    let section = form.iter().find(|section| section.id == id);
    let name = section.and_then(|section| control(section, LABEL)).map(|menu| menu.value.clone());
    let mut menu =
        ControlView::new(LABEL, Values::Named(WORKLOADS), Some("None"), name.unwrap_or_default());
    let running_templates =
        running.map(|running| running.start).filter(|start| has_templates(start));
    if running_templates.is_some() {
        TEMPLATES.clone_into(&mut menu.value);
    }
    if let Some(start) = running_templates.or_else(|| all.iter().find(|start| has_templates(start)))
    {
        menu.choices.insert(1, Choice::new(TEMPLATES, &describe_templates(start)));
    }
    let note = workload_cost::note(all, &menu.value).map(String::from);
    Setting { note, ..Setting::new(Widget::Menu, id, menu) }
}

/// For example, "90 % reads, 10 % transfers".
fn describe_templates(start: &Statement<'_>) -> String {
    let named = between_commas(start).into_iter().filter_map(|option| option.get(..2));
    let shares = named.filter(|pair| pair[0].raw.ends_with('%') && pair[1].kind == TokenKind::Word);
    let shares: Vec<_> = shares.map(join).collect();
    if shares.is_empty() {
        "The script’s SQL".to_owned()
    } else {
        shares.join(", ").replace('%', " %")
    }
}

/// The name of the setting, if the option is one of those that determine when requests arrive.
pub(super) fn pace_setting(option: &[Token<'_>]) -> Option<&'static str> {
    match option {
        [word] if word.raw.ends_with("/s") || word.raw == "closed" => Some("rate"),
        [word] if word.raw == "steady" => Some("steady"),
        [word, _] if word.raw == "backlog" => Some("backlog"),
        [_, noun] if matches!(noun.raw, "client" | "clients") => Some("clients"),
        _ => None,
    }
}

/// The rate of the running workload, such as `50/s`. A closed loop has none.
pub(super) fn rate_in_force(past: &Past, all: &[Statement<'_>]) -> Option<String> {
    let options = options_so_far(&past.running(all, Kind::Workload)?);
    let latest = options.into_iter().rfind(|option| pace_setting(option) == Some("rate"));
    latest.map(join).filter(|rate| rate != "closed")
}

/// The statement that replaces the running workload by the menu's choice `value`. A `rate` overrides
/// that of the old workload.
pub(crate) fn replacement(past: &Past, text: &str, value: &str, rate: Option<&str>) -> String {
    let all = statements(text);
    let mut options = match all.iter().find(|start| has_templates(start)) {
        _ if value.is_empty() => return "workload off".to_owned(),
        Some(start) if value == TEMPLATES => {
            let options = between_commas(start).into_iter();
            options.filter(|option| pace_setting(option).is_none()).map(join).collect()
        }
        _ => vec![value.to_owned()],
    };
    let first_workload = all.iter().find(|start| Kind::of(start) == Some(Kind::Workload));
    let running = past.running(&all, Kind::Workload);
    match running.as_ref().map(options_so_far).or_else(|| first_workload.map(between_commas)) {
        Some(previous) => {
            for setting in ["rate", "steady", "clients", "backlog"] {
                let latest = previous.iter().rfind(|option| pace_setting(option) == Some(setting));
                let overriding = rate.filter(|_| setting == "rate").map(str::to_owned);
                options.extend(overriding.or_else(|| latest.copied().map(join)));
            }
        }
        None => options.push(format!("{}, {DEFAULT_CLIENTS}", rate.unwrap_or(DEFAULT_RATE))),
    }
    format!("workload {}", options.join(", "))
}

/// The first parameter of a workload that is drawn from a range, such as `k uniform of 1000`.
pub(crate) struct KeyParameter {
    name: String,
    key_count: String,
    /// The parameter's definition at the playhead.
    pub(crate) in_force: String,
    /// Its latest definition that has no hot key.
    pub(crate) without_hot_key: String,
}

impl KeyParameter {
    /// `None` also for a workload with a limit, which cannot change at the playhead.
    pub(crate) fn of(running: &Running<'_, '_>) -> Option<Self> {
        if running.start.has_any(&["for", "transactions"]) {
            return None;
        }
        Self::among(options_so_far(running))
    }

    /// The parameter as the `workload` statement defines it.
    pub(crate) fn declared(start: &Statement<'_>) -> Option<Self> {
        Self::among(between_commas(start))
    }

    fn among(mut definitions: Vec<&[Token<'_>]>) -> Option<Self> {
        definitions.retain(|option| {
            matches!(option, [_, distribution, .., of, _]
                if of.raw == "of" && ["uniform", "zipf", "hot"].contains(&distribution.raw))
        });
        let name = definitions.first()?[0].raw.to_owned();
        definitions.retain(|definition| definition[0].raw == name);
        let latest = *definitions.last()?;
        let key_count = latest.last()?.raw.to_owned();
        let calm = definitions.into_iter().rfind(|definition| definition[1].raw != "hot");
        let without_hot_key = calm.map_or_else(|| format!("{name} uniform of {key_count}"), join);
        Some(Self { name, key_count, in_force: join(latest), without_hot_key })
    }

    pub(crate) fn with_hot_share(&self, percent: u32) -> String {
        format!("{} hot {percent}% of {}", self.name, self.key_count)
    }
}

/// The table that the workload reads by key outside of transactions, where a cache can answer.
pub(crate) fn cacheable_table(start: &Statement<'_>) -> Option<String> {
    if start.has_any(&["ycsb-a", "ycsb-b", "ycsb-c"]) {
        return Some("usertable".to_owned());
    }
    let mut templates = start.body().iter().filter(|token| token.kind == TokenKind::Quoted);
    templates.find_map(|template| crate::sql_tables::read_by_key(template.unquoted()))
}
