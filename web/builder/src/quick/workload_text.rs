//! The `workload` command as text that the user edits.
//!
//! An edited command replaces the running workload, which would undo the sliders' changes. The
//! draft therefore includes them: `workload bank, 50/s` followed by `change-workload 80/s` is
//! offered as `workload bank, 80/s`.

use shardlab_base::text::token::Token;
use shardlab_runtime::lab::Registry;

use super::workload::{between_commas, pace_setting};
use crate::Kind;
use crate::edit::validate;
use crate::live::Past;
use crate::statement::{join, single_line, statements};

/// A starting point for a workload on the user's own tables.
pub const EXAMPLE: &str = r#"workload 20/s,
setup "create table if not exists visits (id int primary key, page int)",
80% writes "insert into visits values (:id, :page) on conflict do nothing",
20% reads "select count(*) from visits where page = :page",
id unique, page zipf of 100"#;

/// The running workload with one option on each line, or [`EXAMPLE`] if there is none.
#[must_use]
pub fn draft(past: &Past, text: &str) -> String {
    let all = statements(text);
    let Some(running) = past.running(&all, Kind::Workload) else { return EXAMPLE.to_owned() };
    let mut options = between_commas(running.start);
    for change in running.changes.iter().copied().flat_map(between_commas) {
        let Some(name) = setting_name(change) else { continue };
        match options.iter().position(|option| setting_name(option) == Some(name)) {
            Some(index) => options[index] = change,
            None => options.push(change),
        }
    }
    let lines: Vec<String> = options.into_iter().map(join).collect();
    format!("workload {}", lines.join(",\n"))
}

/// The setting that an option determines, if `change-workload` can change it.
fn setting_name<'t>(option: &[Token<'t>]) -> Option<&'t str> {
    match option {
        [name, kind, ..] if ["uniform", "zipf", "hot"].contains(&kind.raw) => Some(name.raw),
        [name] if name.raw.starts_with("ycsb-") => Some("ycsb"),
        [name, ..] if name.raw == "mix" => Some("mix"),
        _ if option.iter().any(|token| token.raw == "hot-key") => Some("hot-key"),
        _ => pace_setting(option),
    }
}

/// Turns the user's input into one line of a scenario, or returns its first error.
pub fn command(labs: Registry, input: &str) -> Result<String, String> {
    /// The parser reads whole scenarios, so the command needs a cluster to address.
    const CLUSTER: &str = "sql 1 shard\n";
    let line = single_line(input.trim())?;
    if line.split_whitespace().next() != Some("workload") {
        return Err("expected a command that starts with `workload`".to_owned());
    }
    validate(labs, CLUSTER, format!("{CLUSTER}{line}\n"))?;
    Ok(line)
}
