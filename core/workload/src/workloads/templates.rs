//! User workloads: weighted SQL texts with parameters such as `:k`.
//!
//! In `80% "select * from t where id = :k", 20% "update t set v = 0 where id = :k", k zipf of 100`,
//! there are two templates and one parameter. Each request chooses a template by its share, draws
//! one value for each parameter, and substitutes those into the text. `spec::parse` builds a
//! [`Templates`] one option at a time, and the errors returned here are shown to the user.

use super::{AuditQuery, FINAL_AUDIT, WeightedKind, transaction::Transaction};
use crate::script::{Script, Step};
use crate::sql_text::{is_begin, is_end, parameter_names, split, split_template, substitute};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::{format, rc::Rc, vec::Vec};
use shardlab_base::tagged;
use shardlab_sql::parse::scanner::{Token, scan, starts_with_keyword};

const MAX_TEMPLATES: usize = 32;
const MAX_PARAMETERS: usize = 16;
const MAX_STATEMENTS: usize = 64;
/// 100 %, in millionths.
const WHOLE: u32 = 1_000_000;

/// The source of a parameter's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Distribution {
    /// Over `1..=count`. The exponent is in thousandths, and 0 is uniform.
    Zipf { exponent: u32, count: u64 },
    /// A sequence with this first value.
    Unique(u64),
    /// The number of the client that runs the request.
    Client,
    /// Key 1 with probability `share`, in millionths, and otherwise uniform over `2..=count`.
    Hot { share: u32, count: u64 },
    /// The request's arrival time in milliseconds.
    Time,
}

tagged!(Distribution {
    0 Zipf { exponent, count }, 1 Unique(first), 2 Client, 3 Hot { share, count }, 4 Time,
});

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Template {
    name: Rc<str>,
    /// In millionths. Templates without a share divide the remainder equally.
    share: Option<u32>,
    transactions: Vec<Transaction>,
}

/// A query that must return no rows.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct UserAudit {
    sql: String,
    /// Whether the condition need only hold once the traffic has stopped.
    is_final: bool,
}

/// A user's workload: its set-up, templates, parameters and audits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Templates {
    pub(super) setup: Vec<String>,
    templates: Vec<Template>,
    audits: Vec<UserAudit>,
    parameters: BTreeMap<String, Distribution>,
}

/// Whether the statement changes rows, either itself or in its WITH clause.
fn is_write(sql: &str) -> bool {
    const WRITES: [&str; 4] = ["insert", "update", "delete", "merge"];
    if !starts_with_keyword(sql, &["with"]) {
        return starts_with_keyword(sql, &WRITES);
    }
    // A nested or main statement follows a bracket, whereas the UPDATE of FOR UPDATE does not.
    let tokens: Vec<Token<'_>> = scan(sql).collect();
    tokens.windows(2).any(|pair| pair[0].is_any(&["(", ")"]) && pair[1].is_any(&WRITES))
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

    pub(crate) fn add_audit(&mut self, sql: &str, is_final: bool) -> Result<(), String> {
        for query in split(sql, sql)? {
            if !starts_with_keyword(&query, &["select", "with"]) {
                return Err("an audit is a SELECT that returns the inconsistent rows".into());
            }
            self.audits.push(UserAudit { sql: query, is_final });
        }
        Ok(())
    }

    /// The queries of a periodic audit, or with `is_final` all of them.
    pub(super) fn audit(&self, is_final: bool) -> Vec<AuditQuery> {
        let due = self.audits.iter().filter(|audit| is_final || !audit.is_final);
        let to_query = |audit: &UserAudit| {
            let condition = if audit.is_final { FINAL_AUDIT } else { "the workload's `audit`" };
            AuditQuery::Violations(condition, audit.sql.clone())
        };
        due.map(to_query).collect()
    }

    /// Whether a request of the template `name` consists of several transactions.
    pub(super) fn commits_in_parts(&self, name: &str) -> bool {
        let mut templates = self.templates.iter();
        templates.any(|template| *template.name == *name && template.transactions.len() > 1)
    }

    /// Whether some template has a statement that is meant to change rows.
    pub(super) fn has_write(&self) -> bool {
        let transactions = self.templates.iter().flat_map(|template| &template.transactions);
        transactions.flat_map(|transaction| &transaction.body).any(|sql| is_write(sql))
    }

    pub(crate) fn names(&self) -> Vec<&str> {
        self.templates.iter().map(|template| &*template.name).collect()
    }

    /// Adds a template. `share` is in millionths, and a template without a name gets a numbered
    /// one.
    pub(crate) fn add(
        &mut self,
        name: Option<&str>,
        share: Option<u32>,
        sql: &str,
    ) -> Result<(), String> {
        if self.templates.len() == MAX_TEMPLATES {
            return Err(format!("a workload has at most {MAX_TEMPLATES} templates"));
        }
        let body = split_template(sql)?;
        if !(1..=MAX_STATEMENTS).contains(&body.len()) {
            return Err(format!("a template has from 1 to {MAX_STATEMENTS} statements"));
        }
        let name =
            name.map_or_else(|| format!("template-{}", self.templates.len() + 1), String::from);
        if self.names().contains(&name.as_str()) {
            return Err(format!("template `{name}` is defined twice"));
        }
        self.templates.push(Template {
            name: name.into(),
            share,
            transactions: Transaction::group(body)?,
        });
        Ok(())
    }

    /// Gives the parameter `name` its distribution.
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
        let given: u32 = self.templates.iter().filter_map(|template| template.share).sum();
        let missing =
            self.templates.iter().filter(|template| template.share.is_none()).count() as u32;
        // Something must be left over exactly if some template has no share.
        let adds_up = if missing == 0 { given == WHOLE } else { given < WHOLE };
        if !adds_up {
            return Err("the shares of the templates must add up to 100%".into());
        }
        for template in &mut self.templates {
            template.share.get_or_insert_with(|| (WHOLE - given) / missing);
        }
        self.check_parameters()
    }

    /// Checks that every parameter is both defined and used.
    fn check_parameters(&self) -> Result<(), String> {
        let transactions = self.templates.iter().flat_map(|template| &template.transactions);
        let used: BTreeSet<&str> = transactions
            .flat_map(|transaction| &transaction.body)
            .flat_map(|sql| parameter_names(sql))
            .collect();
        if let Some(name) = used.iter().find(|name| !self.parameters.contains_key(**name)) {
            return Err(format!(
                "`:{name}` needs a distribution, such as `{name} uniform of 1000`"
            ));
        }
        let unused = self.parameters.keys().find(|name| !used.contains(name.as_str()));
        unused.map_or(Ok(()), |name| Err(format!("no template uses `:{name}` outside a string")))
    }

    /// One kind of request for each template. `finish` has given each a share.
    pub(super) fn mix(&self) -> Vec<WeightedKind> {
        self.templates
            .iter()
            .map(|template| WeightedKind {
                kind: template.name.clone(),
                weight: template.share.unwrap_or(0).into(),
            })
            .collect()
    }

    /// Only random parameters can change, since a sequence would repeat its keys.
    pub(crate) fn check_redefinition(&self, name: &str, new: Distribution) -> Result<(), String> {
        let is_random = |distribution: Distribution| {
            matches!(distribution, Distribution::Zipf { .. } | Distribution::Hot { .. })
        };
        match self.parameters.get(name) {
            None => Err(format!("the workload has no parameter `{name}`")),
            Some(old) if is_random(*old) && is_random(new) => Ok(()),
            Some(_) => Err(format!("`{name}` can change only among `uniform`, `zipf` and `hot`")),
        }
    }

    /// The distribution of each parameter, which is its own unless it is among the `changed` ones.
    pub(super) fn distributions(
        &self,
        changed: &BTreeMap<String, Distribution>,
    ) -> Vec<Distribution> {
        self.parameters.iter().map(|(name, own)| *changed.get(name).unwrap_or(own)).collect()
    }

    /// Runs the request's template. `values` has one sample for each of `distributions`.
    pub(super) fn run(&self, txn: &mut Script<'_>, values: &[u64]) -> Step {
        let template = self
            .templates
            .iter()
            .find(|template| template.name == txn.request.kind)
            .expect("the kind of a request comes from `mix`");
        let value_of = |name: &str| {
            let index = self.parameters.keys().position(|parameter| parameter == name);
            index.map_or_default(|index| values[index].to_string())
        };
        template
            .transactions
            .iter()
            .try_for_each(|transaction| transaction.run(txn, |sql| substitute(sql, value_of)))
    }
}
