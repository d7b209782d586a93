//! Reads and edits the commands that declare parts of an application, such as a cache or a saga.
//!
//! These commands share the form `keyword name, option value, flag`, as in
//! `cache posts, ttl 1s, leases`, so one editor serves all of them. The caller supplies the
//! keywords. The functions here do not validate the text that they return.

use shardlab_base::text::token::{Token, TokenKind};
use shardlab_runtime::lab::Registry;

use crate::controls::Kind;
use crate::quick::workload::cacheable_table;
use crate::statement::{
    Statement, insertion, join, replacement, single_line, span, splice, statements,
};
use crate::{live, regions, timing};

/// Scenarios are untrusted, so the form is bounded.
const MAX_PARTS: usize = 64;
/// Puts the next option on an indented continuation line.
const OPTION_SEPARATOR: &str = ",\n         ";

/// One command that declares a part, split into its name and its options.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Part {
    pub keyword: String,
    /// The timing and the cluster written before the keyword, such as `at 1s b`.
    pub detail: String,
    pub name: String,
    /// In their written order. The same word can begin several options.
    pub options: Vec<PartOption>,
}

/// One option of a part, such as `ttl 1s`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartOption {
    pub word: String,
    /// Everything after the first word, which is empty for a flag.
    pub value: String,
}

impl Part {
    /// The positions of the options with these words, in groups that each begin at a `words[0]`.
    ///
    /// For example, with the words `step` and `undo`, the options `step a, poll 1s, step b, undo y`
    /// give `[[0], [2, 3]]`. This lets the form move a saga's step together with its compensation.
    #[must_use]
    pub fn groups(&self, words: &[&str]) -> Vec<Vec<usize>> {
        let word_at = |position: &usize| self.options[*position].word.as_str();
        let positions: Vec<_> =
            (0..self.options.len()).filter(|position| words.contains(&word_at(position))).collect();
        positions.chunk_by(|_, next| word_at(next) != words[0]).map(<[usize]>::to_vec).collect()
    }

    /// The order of all options after an edit of the groups, for [`PartChange::Arrange`].
    pub fn regroup(&self, words: &[&str], edit: impl FnOnce(&mut Vec<Vec<usize>>)) -> Vec<usize> {
        let mut groups = self.groups(words);
        let grouped = groups.concat();
        edit(&mut groups);
        let ungrouped = (0..self.options.len()).filter(|position| !grouped.contains(position));
        ungrouped.chain(groups.concat()).collect()
    }
}

/// An edit of one part. Positions are indices into `Part::options`, which excludes the name.
#[derive(Clone, Copy, Debug)]
pub enum PartChange<'a> {
    Rename(&'a str),
    /// Replaces the option at this position, or appends it if there is none.
    SetOption(usize, &'a str),
    /// Inserts an option, on a line of its own, after the one at this position.
    InsertAfter(usize, &'a str),
    /// Keeps the options at these positions, in this order and one per line.
    Arrange(&'a [usize]),
    RemoveOption(usize),
    Remove,
}

pub(crate) fn find<'t>(text: &'t str, keywords: &[&str]) -> impl Iterator<Item = Statement<'t>> {
    statements(text)
        .into_iter()
        .filter(|statement| keywords.contains(&statement.keyword().raw))
        .take(MAX_PARTS)
}

/// The commands that have one of the keywords.
#[must_use]
pub fn read(text: &str, keywords: &[&str]) -> Vec<Part> {
    let option = |tokens: &[Token<'_>]| PartOption {
        word: tokens[0].raw.to_owned(),
        value: join(&tokens[1..]),
    };
    let part = |statement: Statement<'_>| Part {
        keyword: statement.keyword().raw.to_owned(),
        detail: join(statement.prefix()).replace(" :", ""),
        name: statement.options().next().map_or_default(join),
        options: statement.options().skip(1).map(option).collect(),
    };
    find(text, keywords).map(part).collect()
}

/// Changes the part at `index` in the result of [`read`].
///
/// # Errors
/// Refuses to remove a part if the remaining statements could not keep their times, and a value
/// that would turn the options after it into a comment or a string.
pub fn change(
    labs: Registry,
    text: &str,
    keywords: &[&str],
    index: usize,
    change: PartChange<'_>,
) -> Result<String, String> {
    let Some(statement) = find(text, keywords).nth(index) else { return Ok(text.to_owned()) };
    // `Statement::options` counts the name as its first item.
    let name_tokens = statement.options().next();
    let option_at = |position: usize| statement.options().nth(position + 1);
    let replace_or_append = |old: Option<&[Token<'_>]>, new: String| match old {
        Some(old) => vec![replacement(span(old), new)],
        None => vec![statement.append(&new)],
    };
    let splices = match change {
        PartChange::Rename(name) => replace_or_append(name_tokens, single_line(name)?),
        PartChange::SetOption(position, option) => {
            replace_or_append(option_at(position), single_line(option)?)
        }
        PartChange::RemoveOption(position) => {
            option_at(position).map_or_default(|option| statement.remove(text, option))
        }
        PartChange::InsertAfter(position, option) => {
            let new = format!("{OPTION_SEPARATOR}{}", single_line(option)?);
            Vec::from_iter(option_at(position).map(|previous| insertion(span(previous).end, new)))
        }
        PartChange::Arrange(order) => return Ok(arrange(text, &statement, order)),
        PartChange::Remove => live::delete_with_changes(labs, text, &statement)?,
    };
    Ok(splice(text, splices))
}

/// Rewrites everything after the part's name as the options at the positions in `order`. A
/// comment moves with the option before it.
fn arrange(text: &str, statement: &Statement<'_>, order: &[usize]) -> String {
    let spans = Vec::from_iter(statement.options().map(span));
    // The name is `spans[0]`, so the option at `position` is `spans[position + 1]`.
    let [name, _, ..] = &spans[..] else { return text.to_owned() };
    let end = text[..statement.bytes.end].trim_end().len();
    let comments_after = |index: usize| -> String {
        let gap = &text[spans[index].end..spans.get(index + 1).map_or(end, |next| next.start)];
        let comments = gap.lines().filter_map(|line| Some(&line[line.find('#')?..]));
        comments.flat_map(|comment| [" ", comment]).collect()
    };
    let mut options = String::new();
    let mut previous = 0;
    for index in order.iter().map(|position| position + 1).filter(|index| *index < spans.len()) {
        options += &OPTION_SEPARATOR.replace(',', &format!(",{}", comments_after(previous)));
        options += &text[spans[index].clone()];
        previous = index;
    }
    options += &comments_after(previous);
    splice(text, [replacement(name.end..end, options)])
}

/// Adds a command for one cluster, or for all if `cluster` is empty. The command goes before the
/// first scheduled or conditional statement, `end` or `expect`, unless that might change the time
/// of another statement.
#[must_use]
pub fn add(text: &str, cluster: &str, command: &str) -> String {
    let text = format!("{}\n", text.trim_end());
    let is_later = |statement: &Statement<'_>| {
        ["at", "after", "when", "every", "end", "expect"]
            .iter()
            .any(|word| statement.starts_with(word))
    };
    let offset =
        statements(&text).into_iter().find(is_later).map_or(text.len(), |later| later.bytes.start);
    let colon = if cluster.is_empty() { "" } else { ": " };
    timing::insert_untimed(&text, offset, &format!("{cluster}{colon}{command}\n"))
}

/// Adds an option that a part needs, such as `1 worker`, to the named SQL cluster, or to every SQL
/// cluster if `cluster` is empty. A cluster that already mentions the option's noun, as in
/// `2 workers`, is left unchanged. Generated regions take in the new node.
#[must_use]
pub fn with_requirement(labs: Registry, text: &str, cluster: &str, option: &str) -> String {
    let Some(noun) = option.split([' ', ',']).find(|word| word.starts_with(char::is_alphabetic))
    else {
        return text.to_owned();
    };
    let singular = noun.trim_end_matches('s');
    let lacks_option = |statement: &&Statement<'_>| {
        Kind::of(statement) == Some(Kind::Sql)
            && (cluster.is_empty() || statement.name().is_some_and(|name| name.raw == cluster))
            && !statement.has_any(&[singular, &format!("{singular}s")])
    };
    let equipped = splice(
        text,
        statements(text).iter().filter(lacks_option).map(|statement| statement.append(option)),
    );
    // Reassigning fails only if the option has made a cluster invalid, which the parser reports.
    regions::follow_resize(labs, text, equipped.clone()).unwrap_or(equipped)
}

/// The main table of the running workload, or else of the first one. A new part serves this table.
/// The name comes from the text, because no table exists yet at the start of a run.
#[must_use]
pub fn workload_table(past: &live::Past, text: &str) -> Option<String> {
    let all = statements(text);
    let running = past.running(&all, Kind::Workload).map(|running| running.start);
    let workload =
        running.or_else(|| all.iter().find(|start| Kind::of(start) == Some(Kind::Workload)))?;
    let built_in = workload.options().find_map(|option| match option {
        [name] => built_in_table(name.raw),
        _ => None,
    });
    built_in.map(str::to_owned).or_else(|| cacheable_table(workload))
}

fn built_in_table(workload: &str) -> Option<&'static str> {
    match workload {
        "tpcc" => Some("stock"),
        "smallbank" => Some("checking"),
        "bank" => Some("bank"),
        "append" => Some("lists"),
        _ => workload.starts_with("ycsb-").then_some("usertable"),
    }
}

/// The first table that the scenario's own SQL creates.
#[must_use]
pub fn first_created_table(text: &str) -> Option<String> {
    let all = statements(text);
    let tokens = all.iter().flat_map(Statement::body);
    let mut scripts = tokens.filter(|token| token.kind == TokenKind::Quoted);
    scripts.find_map(|script| crate::sql_tables::first_created(script.unquoted()))
}

#[cfg(test)]
mod tests {
    use shardlab::LABS;

    use super::*;

    #[test]
    fn finds_a_table_before_the_run_creates_it() {
        let table = |text: &str| workload_table(&live::Past::default(), text);
        let preset = include_str!("../presets/sql.lab");
        assert_eq!(table(preset).as_deref(), Some("accounts"));
        assert_eq!(table("sql 1 shard\nworkload ycsb-f, 5/s\n").as_deref(), Some("usertable"));
        assert_eq!(table("sql 1 shard\n"), None);
        assert_eq!(first_created_table(preset).as_deref(), Some("accounts"));
    }

    #[test]
    fn edits_only_the_chosen_option() {
        let text = "cache a\nat 1s b: cache posts, ttl 1s,\n  leases # note\n";
        let edit = |part_change| change(LABS, text, &["cache"], 1, part_change).unwrap();
        assert_eq!(edit(PartChange::SetOption(0, "ttl 2s")), text.replace("ttl 1s", "ttl 2s"));
        assert_eq!(edit(PartChange::SetOption(2, "x")), text.replace("leases", "leases, x"));
        assert_eq!(edit(PartChange::RemoveOption(0)), text.replace(" ttl 1s,", ""));
        assert_eq!(edit(PartChange::Remove), "cache a\n");
        assert_eq!(read(text, &["cache"])[1].detail, "at 1s b");
    }

    #[test]
    fn compensation_stays_with_its_step() {
        let text = "saga t, step a, poll 1s, step b, undo y\n";
        let order = read(text, &["saga"])[0].regroup(&["step", "undo"], |groups| groups.swap(0, 1));
        let edit = |part_change| {
            change(LABS, text, &["saga"], 0, part_change).unwrap().replace(OPTION_SEPARATOR, ", ")
        };
        assert_eq!(edit(PartChange::Arrange(&order)), "saga t, poll 1s, step b, undo y, step a\n");
        assert_eq!(edit(PartChange::InsertAfter(0, "undo x")), text.replace("a,", "a, undo x,"));
    }

    #[test]
    fn comments_move_with_their_options() {
        let text = "saga t,\n  step a, # debit\n  step b # credit\nend 9s\n";
        let swapped = change(LABS, text, &["saga"], 0, PartChange::Arrange(&[1, 0])).unwrap();
        assert_eq!(
            swapped,
            "saga t,\n         step b, # credit\n         step a # debit\nend 9s\n"
        );
    }

    #[test]
    fn a_new_part_does_not_split_a_chain() {
        let text = "after 1s crash n1\nend 9s\nafter 1s restart n1\n";
        assert_eq!(add(text, "", "cache a"), format!("cache a\n{text}"));
    }

    #[test]
    fn requirement_is_added_only_where_it_is_missing() {
        let text = "sql a: 2 workers\nsql b: 4 shards\n";
        assert_eq!(with_requirement(LABS, text, "a", "1 worker"), text);
        assert_eq!(
            with_requirement(LABS, text, "", "1 worker"),
            text.replace("shards", "shards, 1 worker")
        );
    }

    #[test]
    fn a_required_node_joins_the_generated_regions() {
        let spread = |text| regions::set(LABS, text, 2).unwrap();
        let equipped = with_requirement(LABS, &spread("sql 2 shards\n"), "", "1 cache");
        assert_eq!(equipped, spread("sql 2 shards, 1 cache\n"));
    }

    #[test]
    fn a_value_cannot_swallow_the_text_after_it() {
        let text = "saga t, step a, step b\n";
        let set = |option| change(LABS, text, &["saga"], 0, PartChange::SetOption(0, option));
        for option in ["step c # why", "step \"c", "step \"delete from t -- one\nwhere id = 1\""] {
            assert!(set(option).is_err(), "{option}");
        }
        assert!(set("step \"select '# --'\nfrom t\"").is_ok());
    }

    #[test]
    fn removing_options_leaves_no_blank_line() {
        let remove =
            |text: &str| change(LABS, text, &["cache"], 0, PartChange::RemoveOption(0)).unwrap();
        let text = remove(&remove("cache t,\n  ttl 1s,\n  leases,\n  coalesce\n"));
        assert_eq!(read(&text, &["cache"]), read("cache t, coalesce", &["cache"]));
    }
}
