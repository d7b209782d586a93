//! Generates typed expressions from templates. No expression can fail at run time.
//!
//! A template list is one string with `; ` between alternatives; repeating one makes it likelier.
//! Placeholders: `$i` integer, `$n` numeric, `$t` text, `$d` date, `$m` timestamp, `$c` condition
//! and `$o` comparison operator. `$x`, `$v` and `$l` are an expression, a column and a literal of
//! the type passed to `expand`. A `Scope` lists the visible columns, and `depth` limits nesting.

use super::query::TableSource;
use super::{ExprType, PARTIAL_INDEX_PREDICATES, Scope, StatementGenerator};

const GENERIC_TEMPLATES: &str = "coalesce($x, $x); nullif($x, $x); greatest($x, $x); least($x, $x, $x); CASE WHEN $c THEN $x ELSE $x END; \
    CASE $i WHEN $i THEN $x WHEN $i THEN $x END";

const CONDITIONS: &str = "$v = $l; $v $o $l; $l $o $v; $x $o $x; $v = $v; $i $o $n; $d $o $m; $v IS NULL; $x IS NOT NULL; \
    $v IN ($l, $l, $l); $x NOT IN ($l, $x); $v BETWEEN $l AND $l; $x NOT BETWEEN $x AND $x; $x IS DISTINCT FROM $x; \
    $v IS NOT DISTINCT FROM $v; $t LIKE 'a%'; $t NOT ILIKE '%b'; ($v, $i) $o ($l, $i); ($c OR $c); ($c OR $c); ($c AND $c); \
    NOT ($c); ($c) IS NOT TRUE";

impl ExprType {
    fn templates(self) -> &'static str {
        match self {
            Self::Integer => {
                "($i + $i); ($i - $i * 2); ($i / nullif($i, 0)); ($i % 3); abs($i); (- $i); length($t); \
                ($d - $d); CAST($n AS int); ($c)::int"
            }
            Self::Numeric => {
                "($n + $i); ($n * 1.5); round($n / 3, 2); ($n % 2); floor($n); round($n); $i::numeric; \
                extract(hour FROM $m); extract(dow FROM $d); coalesce($i, $n)"
            }
            Self::Text => {
                "($t || $t); ($t || $i); upper($t); substr($t, 2); replace($t, 'a', $t); $d::text; $m::text; \
                concat($t, $i); ($m - $m)::text"
            }
            Self::Date => "($d + 1); ($d - 30); $m::date; ($d + interval '1 year')::date",
            Self::Timestamp => {
                "($m + interval '90 minutes'); ($m - interval '1 month'); date_trunc('day', $m); \
                date_trunc('month', $d); $d::timestamptz; coalesce($d, $m); coalesce($m::timestamp, $m)"
            }
        }
    }
}

impl StatementGenerator {
    pub(super) fn literal(&mut self, ty: ExprType) -> String {
        let (type_name, values) = match ty {
            ExprType::Integer => ("int", "(-1); 0; 1; 1; 2; 2; 3"),
            ExprType::Numeric => ("numeric", "(-1.5); 0.5; 1.0; 2.0; 2.5"),
            ExprType::Text => ("text", "''; 'a'; 'a'; 'ab'; 'b'; 'B'"),
            ExprType::Date => ("date", "'2023-12-31'; '2024-02-28'; '2024-02-29'; '2024-03-01'"),
            ExprType::Timestamp => {
                ("timestamptz", "'2024-02-29'; '2024-02-29 02:00+02'; '2024-02-29T23:30:00-0330'")
            }
        };
        let value = if self.percent_chance(10) {
            "NULL".into()
        } else {
            self.expand(values, ty, /* scope */ &[], /* depth */ 0)
        };
        // NULL and quoted literals need a cast to have a type.
        if value.starts_with(['N', '\'']) { format!("{value}::{type_name}") } else { value }
    }

    pub(super) fn column(&mut self, ty: ExprType, scope: &Scope) -> String {
        let candidates: Vec<_> =
            scope.iter().filter(|column| column.ty == ty).map(|column| &column.name).collect();
        if candidates.is_empty() { self.literal(ty) } else { self.choose(&candidates).clone() }
    }

    /// Picks one of the semicolon-separated templates and fills in its placeholders.
    pub(super) fn expand(
        &mut self,
        templates: &str,
        ty: ExprType,
        scope: &Scope,
        depth: u32,
    ) -> String {
        let mut segments = self.choose(&templates.split("; ").collect::<Vec<_>>()).split('$');
        let mut text = segments.next().unwrap_or_default().to_owned();
        for segment in segments {
            text += &match &segment[..1] {
                "i" => self.expression(ExprType::Integer, scope, depth),
                "n" => self.expression(ExprType::Numeric, scope, depth),
                "t" => self.expression(ExprType::Text, scope, depth),
                "d" => self.expression(ExprType::Date, scope, depth),
                "m" => self.expression(ExprType::Timestamp, scope, depth),
                "v" => self.column(ty, scope),
                "l" => self.literal(ty),
                "c" => self.condition(scope, depth),
                "o" => self.choose(&["=", "<>", "<", "<=", ">", ">="]).into(),
                _ => self.expression(ty, scope, depth),
            };
            text += &segment[1..];
        }
        text
    }

    pub(super) fn expression(&mut self, ty: ExprType, scope: &Scope, depth: u32) -> String {
        // An arm's weight is the number of values it matches. Depth 0 excludes the nesting arms.
        match self.rng.below(if depth == 0 { 12 } else { 21 }) {
            0..10 => self.column(ty, scope),
            10..12 => self.literal(ty),
            12..14 => self.expand(GENERIC_TEMPLATES, ty, scope, depth - 1),
            14 => format!("({} ORDER BY 1 LIMIT 1)", self.select(&[ty], scope, /* depth */ 0)),
            _ => self.expand(ty.templates(), ty, scope, depth - 1),
        }
    }

    pub(super) fn condition(&mut self, scope: &Scope, depth: u32) -> String {
        let (ty, negation) = (self.random_type(), self.choose(&["", "NOT "]));
        // Every base table has the columns `k`, `a`, `b` and `s`, and no other column ends in `k`.
        // Stripping that `k` thus finds each base table's qualifier, such as `t.`, which replaces
        // `@` in the templates below.
        let qualifiers: Vec<&str> =
            scope.iter().filter_map(|column| column.name.strip_suffix('k')).collect();
        // Arms 9 to 12 generate subqueries, so depth 0 excludes them.
        match self.rng.below(if depth == 0 { 9 } else { 13 }) {
            // Repeat a partial index's predicate, so that the query can use that index.
            0 if !qualifiers.is_empty() => {
                self.choose(&PARTIAL_INDEX_PREDICATES).replace('@', self.choose(&qualifiers))
            }
            // Predicates that exercise shard pruning on composite keys.
            1 | 2 if !qualifiers.is_empty() => {
                let templates = "@a = $l AND @b $o $l; @b IN ($l, $l) AND @a $o $l; @a IN ($l, $l) AND @b = $l AND @s $o 'a'; \
                    @a IS NULL AND @b BETWEEN $l AND $l; (@a = $l OR @a = $l) AND (@b = $l OR @b IS NULL)";
                self.expand(templates, ExprType::Integer, scope, /* depth */ 0)
                    .replace('@', self.choose(&qualifiers))
            }
            9 => format!(
                "{} {negation}IN ({})",
                self.column(ty, scope),
                self.select(&[ty], scope, depth - 1)
            ),
            10 => format!("{negation}EXISTS ({})", self.select(&[ty], scope, depth - 1)),
            11 | 12 => {
                let TableSource { sql: source, columns: source_columns } =
                    self.table_source(/* lateral_scope */ &[], depth - 1);
                format!(
                    "{negation}EXISTS (SELECT 1 FROM {source} WHERE {})",
                    self.join_condition(scope, &source_columns)
                )
            }
            _ => self.expand(CONDITIONS, ty, scope, depth.saturating_sub(1)),
        }
    }
}
