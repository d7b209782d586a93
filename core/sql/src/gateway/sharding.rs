//! Binds SHARD BY clauses to sharding rules.

use super::change::place;
use super::define::chosen;
use super::{Gateway, Spread};
use crate::bind::Binder;
use crate::catalog::Table;
use crate::limit;
use crate::parse::ast::Expr;
use crate::parse::statement::{ShardBy, ShardHow};
use crate::problem::{Outcome, Problem};
use crate::shard::{Product, Rule, Sharding, Sub};
use crate::value::{Type, Value, cast};
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

impl Gateway {
    /// Binds the SHARD BY clause, or falls back to the configured default.
    pub(super) fn sharding(&self, table: &Table, by: Option<&ShardBy>) -> Outcome<Sharding> {
        if let Some(by) = by {
            return self.levels(table, by);
        }
        let primary = table.indexes.iter().find(|it| it.primary);
        let first = primary.and_then(|it| it.columns.first()).copied().unwrap_or(0);
        let numbers = |numbers: &[i64]| numbers.iter().map(|it| Value::Integer(*it)).collect();
        Ok(match self.settings.spread {
            Spread::Key => Sharding::by(first, Rule::Hash),
            Spread::Last => Sharding::by(table.columns.len() - 1, Rule::Hash),
            Spread::Ring => Sharding::by(first, Rule::ring(self.settings.shards)),
            Spread::Range => {
                let bounds = [3, 10, 40, 75, 110, 150, 200, 500, 5_000, 50_000]
                    .chunks(1)
                    .map(numbers)
                    .collect();
                Sharding::by(first, Rule::Range(bounds))
            }
            Spread::List => {
                let lists = vec![
                    numbers(&[0, 3, 6, 9, 104, 107]),
                    numbers(&[1, 4, 7, 110]),
                    numbers(&[2, 5, 8]),
                ];
                Sharding::by(first, Rule::List(lists))
            }
            Spread::Reference => Sharding::by(0, Rule::Reference),
        })
    }

    fn levels(&self, table: &Table, by: &ShardBy) -> Outcome<Sharding> {
        let outer = self.level(table, by)?;
        let Some((below, said)) = by.sub.as_deref() else { return Ok(outer) };
        let inner = self.level(table, below)?;
        let is_whole = |rule: &Rule| matches!(rule, Rule::Ring(_) | Rule::Sub(_) | Rule::Reference);
        if is_whole(&outer.rule) || is_whole(&inner.rule) {
            return Err(Problem::at(below.span, "both levels are by HASH, RANGE or LIST"));
        }
        let count = Binder::new(&self.catalog, self.settings.dialect).value(said)?;
        let Value::Integer(count @ 1..=4_096) = count else {
            return Err(Problem::at(said.span, "a partition has 1 to 4096 sub-partitions"));
        };
        let (width, mut columns) = (outer.columns.len(), outer.columns);
        columns.extend(inner.columns);
        let sub = Sub { outer: outer.rule, width, inner: inner.rule, count: count as usize };
        Ok(Sharding { columns, rule: Rule::Sub(sub.into()) })
    }

    fn level(&self, table: &Table, by: &ShardBy) -> Outcome<Sharding> {
        let refuse = |why: &str| Err(Problem::at(by.span, why));
        let (mut columns, mut kinds) = (Vec::new(), Vec::new());
        for name in &by.columns {
            let at = place(table, name)?;
            columns.push(at);
            kinds.push(table.columns[at].kind);
        }
        if columns.len() > limit::KEY_COLUMNS {
            return refuse(&format!("a shard key has at most {} columns", limit::KEY_COLUMNS));
        }
        let rule = match (&by.how, &*kinds) {
            (ShardHow::Reference, _) => return Ok(Sharding::by(0, Rule::Reference)),
            (ShardHow::Hash, _) => Rule::Hash,
            (ShardHow::Ring, _) => Rule::ring(self.settings.shards),
            (ShardHow::Product(word), [kind]) => {
                let product = chosen(word, &Product::ALL)?;
                let Some(kind) = product.key_type(*kind) else {
                    let message = format!("{} hashes no {} here", word.text, kind.word());
                    return Err(Problem::at(by.columns[0].span, message));
                };
                Rule::Product(product, kind)
            }
            (ShardHow::List(lists), [_]) => Rule::List(self.typed(lists, &kinds)?),
            (ShardHow::Product(_) | ShardHow::List(_), _) => {
                return refuse("LIST and USING take one column");
            }
            (ShardHow::Range(bounds), _) => {
                if bounds.iter().any(|it| it.len() > kinds.len()) {
                    return refuse("a bound has more values than the key has columns");
                }
                let bounds = self.typed(bounds, &kinds)?;
                if bounds.windows(2).any(|pair| pair[0] >= pair[1]) {
                    return refuse("each bound must be above the one before it");
                }
                Rule::Range(bounds)
            }
            (ShardHow::With(name), _) => {
                let other = self.table(name)?;
                let Sharding { columns: key, rule } = &other.sharding;
                let fits =
                    |(at, kind): (&usize, &Type)| other.columns[*at].kind.is_held_like(*kind);
                if *rule == Rule::Reference
                    || key.len() != kinds.len()
                    || !key.iter().zip(&kinds).all(fits)
                {
                    return refuse(&format!(
                        "this key does not match {} of {}",
                        other.sharded_by(),
                        other.name
                    ));
                }
                rule.clone()
            }
        };
        Ok(Sharding { columns, rule })
    }

    /// Evaluates range bounds or list values, casting each list's items to `types` cyclically.
    fn typed(&self, lists: &[Vec<Expr>], kinds: &[Type]) -> Outcome<Vec<Vec<Value>>> {
        let dialect = self.settings.dialect;
        let mut binder = Binder::new(&self.catalog, dialect);
        let mut all = Vec::new();
        for list in lists {
            let mut values = Vec::new();
            for (expr, kind) in list.iter().zip(kinds.iter().cycle()) {
                values.push(
                    cast(&binder.value(expr)?, *kind, dialect)
                        .map_err(|it| it.placed(expr.span))?,
                );
            }
            all.push(values);
        }
        Ok(all)
    }
}
