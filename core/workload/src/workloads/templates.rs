//! User workloads: weighted SQL texts with parameters such as `:k`.

use super::{AuditQuery, FINAL_AUDIT, transaction::Transaction};
use crate::script::{Interrupt, Script, Step};
use crate::sql_text::{is_begin, is_end, parameter_names, split, split_template, substitute};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::{format, rc::Rc, vec::Vec};
use shardlab_base::tagged;
use shardlab_sql::parse::scanner::starts_with_keyword;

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
    /// Key 1 with probability `share`, in millionths, and otherwise uniform over `2..=count`.
    Hot {
        share: u32,
        count: u64,
    },
    /// The request's arrival time in milliseconds.
    Time,
}

tagged!(Distribution { 0 Zipf { exponent, count }, 1 Unique(first), 2 Client, 3 Hot { share, count }, 4 Time });

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Template {
    name: Rc<str>,
    /// In millionths. Templates without a share divide the remainder equally.
    share: Option<u32>,
    transactions: Vec<Transaction>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Templates {
    pub(super) setup: Vec<String>,
    templates: Vec<Template>,
    /// Each query, and whether it must wait until the traffic has stopped.
    audits: Vec<(String, bool)>,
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

    pub(crate) fn add_audit(&mut self, sql: &str, is_final: bool) -> Result<(), String> {
        for query in split(sql, sql)? {
            if !starts_with_keyword(&query, &["select", "with"]) {
                return Err("an audit is a SELECT that returns the inconsistent rows".into());
            }
            self.audits.push((query, is_final));
        }
        Ok(())
    }

    pub(super) fn audit(&self, is_final: bool) -> Vec<AuditQuery> {
        let due = self.audits.iter().filter(|(_, only_final)| is_final || !only_final);
        due.map(|(sql, only_final)| {
            let condition = if *only_final { FINAL_AUDIT } else { "the workload's `audit`" };
            AuditQuery::Violations(condition, sql.clone())
        })
        .collect()
    }

    /// Whether a request of the template `name` consists of several transactions.
    pub(super) fn commits_in_parts(&self, name: &str) -> bool {
        let mut templates = self.templates.iter();
        templates.any(|template| *template.name == *name && template.transactions.len() > 1)
    }

    pub(crate) fn names(&self) -> Vec<&str> {
        self.templates.iter().map(|it| &*it.name).collect()
    }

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
        let transactions = self.templates.iter().flat_map(|template| &template.transactions);
        let used: BTreeSet<&str> =
            transactions.flat_map(|it| &it.body).flat_map(|sql| parameter_names(sql)).collect();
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
        template.transactions.iter().try_for_each(|it| it.run(txn, |sql| substitute(sql, value_of)))
    }
}
