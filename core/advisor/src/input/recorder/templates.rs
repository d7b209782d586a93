//! Finds the template of each logged statement, and numbers the templates in order of appearance.
//!
//! A template is a statement with parameters in place of its values. For example, `WHERE id = 7`
//! and `WHERE id = 8` both become `WHERE id = $1`, and so get the same number.
//!
//! A log could have any number of distinct templates, so their number and total size are limited.
//! Once a limit is reached, the calls of all new templates are counted under `OVERFLOW_TEMPLATE`,
//! which keeps the total of the calls right.

use crate::input::scanner::Syntax;
use crate::input::statement::is_application_query;
use crate::input::template::{Parameterized, Slot, parameterize};
use crate::model::Template;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

const MAX_TEMPLATES: usize = 20_000;
const MAX_TEMPLATE_BYTES: usize = 32 << 20;
const MAX_CACHE_ENTRIES: usize = 2_048;
const MAX_CACHED_SQL_BYTES: usize = 8 << 10;

/// The template that counts the calls of all templates beyond the limits. It is not valid SQL, so
/// those calls are reported as not understood.
pub(in crate::input) const OVERFLOW_TEMPLATE: &str = "(further statements, too many to keep)";

/// A statement of the log, reduced to its template.
#[derive(Clone)]
pub(super) struct ResolvedQuery {
    /// Index into `Recording::templates`.
    pub(super) template: usize,
    /// The origin of each argument.
    pub(super) slots: Rc<[Slot]>,
}

/// An index from SQL text to positions in a recording's list of templates.
#[derive(Default)]
pub(super) struct TemplateIndex {
    /// Template numbers by SQL; `None` for queries on the catalog.
    numbers: BTreeMap<String, Option<usize>>,
    /// The total length of the keys of `numbers`.
    template_bytes: usize,
    /// Statements with placeholders, by their logged text. Such a text recurs with every call, so
    /// it is scanned only once.
    cache: BTreeMap<String, ResolvedQuery>,
}

impl TemplateIndex {
    /// Finds the template of a statement, and appends it to `templates` if it is new. Returns
    /// `None` if the statement is not a query of the application.
    pub(super) fn resolve(
        &mut self,
        sql: &str,
        syntax: Syntax,
        templates: &mut Vec<Template>,
    ) -> Option<ResolvedQuery> {
        if let Some(cached) = self.cache.get(sql) {
            return Some(cached.clone());
        }
        let Parameterized { template, slots } = parameterize(sql, syntax);
        let has_placeholders = slots.iter().any(|slot| matches!(slot, Slot::Placeholder(_)));
        let number = self.number(template, templates)?;
        let resolved = ResolvedQuery { template: number, slots: Rc::from(slots) };
        let fits_cache = self.cache.len() < MAX_CACHE_ENTRIES && sql.len() <= MAX_CACHED_SQL_BYTES;
        if has_placeholders && fits_cache {
            self.cache.insert(sql.into(), resolved.clone());
        }
        Some(resolved)
    }

    /// The position of a template in `templates`, or that of the overflow template if the template
    /// is new and the index is full. Returns `None` if it is not a query of the application.
    fn number(&mut self, mut sql: String, templates: &mut Vec<Template>) -> Option<usize> {
        if let Some(number) = self.numbers.get(&sql) {
            return *number;
        }
        let is_wanted = is_application_query(&sql);
        let is_full =
            self.numbers.len() >= MAX_TEMPLATES || self.template_bytes > MAX_TEMPLATE_BYTES;
        if is_full {
            if !is_wanted {
                return None;
            }
            if let Some(overflow) = self.numbers.get(OVERFLOW_TEMPLATE) {
                return *overflow;
            }
            sql = OVERFLOW_TEMPLATE.into();
        }
        // An unwanted template is indexed too, so that its later calls need no further test.
        let number = is_wanted.then_some(templates.len());
        if is_wanted {
            templates.push(Template { sql: sql.clone(), ..Template::default() });
        }
        self.template_bytes += sql.len();
        self.numbers.insert(sql, number);
        number
    }
}
