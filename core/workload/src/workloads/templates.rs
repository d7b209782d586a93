//! User workloads: weighted SQL texts with parameters such as `:k`. A text is one transaction.

use crate::script::{Interrupt, Script, Step};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::{format, rc::Rc, vec::Vec};
use shardlab_base::tagged;
use shardlab_sql::{Dialect, parse::parse};

const MAX_TEMPLATES: usize = 32;
const MAX_PARAMETERS: usize = 16;
const MAX_STATEMENTS: usize = 64;
/// 100 %, in millionths.
const WHOLE: u32 = 1_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Distribution {
    /// Over `1..=count`. The exponent is in thousandths, and 0 is uniform.
    Zipf {
        exponent: u32,
        count: u64,
    },
    /// A sequence with this first value.
    Unique(u64),
    Client,
}

tagged!(Distribution { 0 Zipf { exponent, count }, 1 Unique(first), 2 Client });

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Template {
    name: Rc<str>,
    /// In millionths. Templates without a share divide the remainder equally.
    share: Option<u32>,
    begin: Option<String>,
    body: Vec<String>,
    rolls_back: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Templates {
    pub(super) setup: Vec<String>,
    templates: Vec<Template>,
    parameters: BTreeMap<String, Distribution>,
}

impl Templates {
    pub(crate) fn add_setup(&mut self, sql: &str) -> Result<(), String> {
        let statements = split(sql, sql)?;
        if statements.iter().any(|sql| is_begin(sql) || is_end(sql)) {
            return Err("set-up statements are retried one by one and cannot form a block".into());
        }
        self.setup.extend(statements);
        Ok(())
    }

    pub(crate) fn add(&mut self, share: Option<u32>, sql: &str) -> Result<(), String> {
        if self.templates.len() == MAX_TEMPLATES {
            return Err(format!("a workload has at most {MAX_TEMPLATES} templates"));
        }
        let mut body = split(sql, &substitute(sql, |name| "0".repeat(name.len()) + "1"))?;
        let begin = body.first().is_some_and(|sql| is_begin(sql)).then(|| body.remove(0));
        let end = body.pop_if(|sql| is_end(sql));
        if begin.is_some() != end.is_some() || body.iter().any(|sql| is_begin(sql) || is_end(sql)) {
            return Err("a template is one transaction: BEGIN comes first and COMMIT last".into());
        }
        if !(1..=MAX_STATEMENTS).contains(&body.len()) {
            return Err(format!("a template has from 1 to {MAX_STATEMENTS} statements"));
        }
        let rolls_back = end.is_some_and(|sql| starts_with(&sql, &["rollback", "abort"]));
        let name = format!("template-{}", self.templates.len() + 1).into();
        self.templates.push(Template { name, share, begin, body, rolls_back });
        Ok(())
    }

    pub(crate) fn define(&mut self, name: &str, distribution: Distribution) -> Result<(), String> {
        if self.parameters.len() == MAX_PARAMETERS {
            return Err(format!("a workload has at most {MAX_PARAMETERS} parameters"));
        }
        match self.parameters.insert(name.into(), distribution) {
            Some(_) => Err(format!("parameter `{name}` is defined twice")),
            None => Ok(()),
        }
    }

    /// Validates the complete workload and fills in missing shares.
    pub(crate) fn finish(&mut self) -> Result<(), String> {
        if self.templates.is_empty() {
            return Err("expected a workload such as `bank` or `tpcc`, quoted SQL, or `off`".into());
        }
        let given: u32 = self.templates.iter().filter_map(|it| it.share).sum();
        let missing = self.templates.iter().filter(|it| it.share.is_none()).count() as u32;
        if given > WHOLE || (given == WHOLE) != (missing == 0) {
            return Err("the shares of the templates must add up to 100%".into());
        }
        for template in &mut self.templates {
            template.share.get_or_insert_with(|| (WHOLE - given) / missing);
        }
        self.check_parameters()
    }

    fn check_parameters(&self) -> Result<(), String> {
        let mut used = BTreeSet::new();
        for sql in self.templates.iter().flat_map(|template| &template.body) {
            substitute(sql, |name| {
                used.insert(name);
                String::new()
            });
        }
        if let Some(name) = used.iter().find(|name| !self.parameters.contains_key(**name)) {
            return Err(format!(
                "`:{name}` needs a distribution, such as `{name} uniform of 1000`"
            ));
        }
        let unused = self.parameters.keys().find(|name| !used.contains(name.as_str()));
        unused.map_or(Ok(()), |name| Err(format!("no template uses `:{name}` outside a string")))
    }

    pub(super) fn mix(&self) -> Vec<(Rc<str>, u64)> {
        self.templates.iter().map(|it| (it.name.clone(), it.share.unwrap_or(0).into())).collect()
    }

    pub(super) fn distributions(&self) -> Vec<Distribution> {
        self.parameters.values().copied().collect()
    }

    /// `values` has one sample for each of `distributions`.
    pub(super) fn run(&self, txn: &mut Script<'_>, values: &[u64]) -> Step {
        let template = self
            .templates
            .iter()
            .find(|it| it.name == txn.request.kind)
            .ok_or(Interrupt::Rollback)?;
        let value_of = |name: &str| {
            let index = self.parameters.keys().position(|it| it == name);
            index.map(|index| values[index].to_string()).unwrap_or_default()
        };
        let bind = |sql: &str| substitute(sql, value_of);
        match (&template.begin, template.body.as_slice()) {
            (None, [sql]) if starts_with(sql, &["select"]) => {
                return txn.single_read(bind(sql)).map(drop);
            }
            (None, [sql]) => return txn.single_write(bind(sql)).map(drop),
            (None, _) => txn.begin()?,
            (Some(begin), _) if has_word(begin, "isolation") => txn.query(begin).map(drop)?,
            (Some(begin), _) => {
                let level = txn.isolation.name();
                txn.query(format_args!("{begin} isolation level {level}"))?;
            }
        }
        for sql in &template.body {
            txn.query(bind(sql))?;
        }
        if template.rolls_back { Err(Interrupt::Rollback) } else { txn.commit() }
    }
}

/// Splits `sql` into statements. `parsable` is the same text, with each parameter replaced by a
/// literal of the same length.
fn split(sql: &str, parsable: &str) -> Result<Vec<String>, String> {
    let statements = parse(parsable, Dialect::Postgres)
        .map_err(|error| format!("invalid SQL: {}", error.message))?;
    Ok(statements
        .iter()
        .map(|(_, span)| sql[span.start as usize..span.end as usize].into())
        .collect())
}

fn starts_with(sql: &str, keywords: &[&str]) -> bool {
    let first = sql.split(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or_default();
    keywords.iter().any(|keyword| first.eq_ignore_ascii_case(keyword))
}

fn has_word(sql: &str, keyword: &str) -> bool {
    sql.split_whitespace().any(|word| word.eq_ignore_ascii_case(keyword))
}

fn is_begin(sql: &str) -> bool {
    starts_with(sql, &["begin", "start"])
}

fn is_end(sql: &str) -> bool {
    starts_with(sql, &["commit", "end", "rollback", "abort"]) && !has_word(sql, "to")
}

/// Replaces each `:name`. As in psql, string literals and `::` casts are left alone.
fn substitute<'s>(sql: &'s str, mut value_of: impl FnMut(&'s str) -> String) -> String {
    let (mut output, mut copied, mut in_string) = (String::new(), 0, false);
    for (index, symbol) in sql.match_indices(['\'', ':']) {
        let rest = &sql[index + 1..];
        if symbol == "'" {
            in_string = !in_string;
        } else if !in_string
            && !sql[..index].ends_with(':')
            && rest.starts_with(|c: char| c.is_ascii_alphabetic())
        {
            let length =
                rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(rest.len());
            output += &sql[copied..index];
            output += &value_of(&rest[..length]);
            copied = index + 1 + length;
        }
    }
    output + &sql[copied..]
}
