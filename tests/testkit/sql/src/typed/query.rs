//! Generates queries with given output types.

use super::{Kind, Scope, Statements, TABLES, columns};
use crate::random::Question;

/// Window definitions whose results do not depend on the order of peer rows.
const WINDOWS: &str = "; PARTITION BY $v; PARTITION BY $v, $v ORDER BY $e DESC; ORDER BY $t, $v NULLS FIRST; \
    PARTITION BY $t ORDER BY $v RANGE BETWEEN 1 PRECEDING AND 1 FOLLOWING; \
    ORDER BY $d GROUPS BETWEEN 1 PRECEDING AND CURRENT ROW EXCLUDE TIES";

impl Statements {
    pub fn question(&mut self) -> Question {
        self.names = 0;
        let kinds: Vec<Kind> = (0..=self.rng.below(3)).map(|_| self.kind()).collect();
        self.query(&kinds, &[], 2)
    }

    fn query(&mut self, kinds: &[Kind], outer: &Scope, depth: u32) -> Question {
        let mut sql = self.select(kinds, outer, depth);
        while self.chance(15) {
            let (how, all) =
                (self.one(&["UNION", "UNION", "EXCEPT", "INTERSECT"]), self.one(&["", " ALL"]));
            sql += &format!(" {how}{all} {}", self.select(kinds, outer, depth.min(1)));
        }
        let is_ordered = self.chance(35);
        if is_ordered {
            let key = |at| format!("{at}{}", self.one(&["", " DESC", " NULLS FIRST"]));
            sql +=
                &format!(" ORDER BY {}", (1..=kinds.len()).map(key).collect::<Vec<_>>().join(", "));
            sql += self.one(&["", " LIMIT 1", " LIMIT 5", " LIMIT 3 OFFSET 2", " OFFSET 1"]);
        }
        Question { sql, is_ordered }
    }

    /// A base or derived table, and its columns.
    pub(super) fn source(&mut self, seen: &Scope, depth: u32) -> (String, Vec<(String, Kind)>) {
        let alias = self.alias();
        if depth == 0 || self.chance(75) {
            return (format!("{} AS {alias}", self.one(&TABLES)), columns(&alias));
        }
        let kinds = [Kind::Whole, Kind::Whole, self.kind()];
        let query = self.query(&kinds, seen, depth - 1).sql;
        let own = ["a", "b", "c"].iter().map(|it| format!("{alias}.{it}")).zip(kinds).collect();
        let lateral = if seen.is_empty() { "" } else { "LATERAL " };
        (format!("{lateral}({query}) AS {alias} (a, b, c)"), own)
    }

    /// An equijoin condition, sometimes with a residual predicate.
    pub(super) fn link(&mut self, left: &Scope, right: &Scope) -> String {
        let mut source =
            |scope: &Scope| self.one(scope).0.split('.').next().unwrap_or_default().to_owned();
        let (one, other) = (source(left), source(right));
        let kind = self.kind();
        let link = match self.rng.below(6) {
            0 | 1 => format!("{one}.a = {other}.a AND {other}.b = {one}.b"),
            2 => format!("{one}.a = {other}.b AND {one}.b = {other}.a"),
            3 => format!("{one}.a = {other}.a"),
            _ => format!("{} = {}", self.column(kind, left), self.column(kind, right)),
        };
        if self.chance(25) {
            format!("{link} AND {}", self.condition(&[left, right].concat(), 0))
        } else {
            link
        }
    }

    fn aggregate(&mut self, kind: Kind, scope: &Scope, is_window: bool) -> String {
        let patterns = match kind {
            Kind::Whole if is_window => "count(*); count($t); rank(); dense_rank(); max($x)",
            Kind::Whole => {
                "count(*); count($t); count(DISTINCT $e); min($x); count(*) FILTER (WHERE $c)"
            }
            Kind::Exact if is_window => "sum($x); min($x) FILTER (WHERE $c)",
            Kind::Exact => {
                "sum($x); sum(DISTINCT $x); sum($w)::numeric; round(avg($w), 4); round(var_pop($x), 4)"
            }
            _ => "min($x); max($x)",
        };
        self.fill(patterns, kind, scope, 0)
    }

    pub(super) fn select(&mut self, kinds: &[Kind], outer: &Scope, depth: u32) -> String {
        let (mut from, mut own) = self.source(&[], depth);
        for _ in 0..self.rng.below(u64::from(depth) + 1) {
            let how = self.one(&["INNER", "INNER", "INNER", "LEFT", "LEFT", "RIGHT", "FULL"]);
            let is_lateral = matches!(how, "INNER" | "LEFT") && self.chance(40);
            let (source, more) = self.source(if is_lateral { &own } else { &[] }, depth);
            from += &format!(" {how} JOIN {source} ON {}", self.link(&own, &more));
            own.extend(more);
        }
        let all = [&own, outer].concat();
        if !outer.is_empty() && self.chance(50) {
            from += &format!(" WHERE {}", self.link(outer, &own));
        } else if self.chance(65) {
            from += &format!(" WHERE {}", self.condition(&all, depth));
        }
        let is_grouped = self.chance(30);
        let keys: Vec<_> = (0..self.rng.below(4)).map(|_| self.one(&own)).collect();
        let item = |kind: &Kind| match is_grouped {
            true if !keys.is_empty() && self.chance(40) => self.column(*kind, &keys),
            true => self.aggregate(*kind, &own, false),
            false if self.chance(10) => {
                let call = self.aggregate(*kind, &own, true);
                format!("{call} OVER ({})", self.fill(WINDOWS, Kind::Whole, &own, 0))
            }
            false => self.value(*kind, &all, depth),
        };
        let items = kinds.iter().map(item).collect::<Vec<_>>().join(", ");
        if is_grouped && !keys.is_empty() {
            from += &format!(
                " GROUP BY {}",
                keys.iter().map(|it| &*it.0).collect::<Vec<_>>().join(", ")
            );
            from += self.one(&["", "", " HAVING count(*) > 1"]);
        }
        format!("SELECT {}{items} FROM {from}", if self.chance(15) { "DISTINCT " } else { "" })
    }
}
