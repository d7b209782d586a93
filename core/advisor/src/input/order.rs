//! Sorts an input, so that the advice does not depend on the order in which it was written.
//!
//! The search breaks ties by position, and even its floating-point sums depend on the order of
//! their terms. A dump lists tables by name whereas migrations list them by age, so one database
//! could get two designs. Sorting everything whose order has no meaning rules that out.
//!
//! Three orders do have a meaning, and are kept. `timeline` has sorted the transactions by time, a
//! view may use an earlier one, and `INSERT INTO t VALUES (...)` relies on the order of the
//! columns. The later stages therefore break ties between columns by name, with `columns_by_name`.

use crate::model::{Input, Table, Workload};
use alloc::{vec, vec::Vec};
use core::mem::take;

/// Sorts the tables, their constraints and the templates. The input must have passed `validate`.
pub(crate) fn sort(input: &mut Input) {
    input.schema.tables.sort_by(|left, right| left.name.cmp(&right.name));
    input.schema.tables.iter_mut().for_each(sort_constraints);
    sort_templates(&mut input.workload);
}

fn sort_constraints(table: &mut Table) {
    table
        .indexes
        .sort_by_cached_key(|index| (!index.is_primary, index.columns.clone(), index.name.clone()));
    table.foreign_keys.sort_by_cached_key(|key| (key.columns.clone(), key.parent.clone()));
    table.checks.sort();
    table.exclusions.sort_by(|left, right| left.name.cmp(&right.name));
}

/// Sorts the templates by their text, and renumbers the sampled calls to match.
fn sort_templates(workload: &mut Workload) {
    let mut numbered: Vec<_> = take(&mut workload.templates).into_iter().enumerate().collect();
    numbered.sort_by(|(_, left), (_, right)| left.sql.cmp(&right.sql));
    let mut new_positions = vec![0; numbered.len()];
    for (old_position, template) in numbered {
        new_positions[old_position] = workload.templates.len();
        workload.templates.push(template);
    }
    for call in workload.sample.iter_mut().flatten() {
        call.template = new_positions[call.template];
    }
    // Without a log, the sample consists of examples, which have no order in time.
    if !workload.is_traced {
        workload.sample.sort_by_key(|calls| calls.first().map(|call| call.template));
    }
}
