//! Generates typed expressions from templates. No expression can fail at run time.
//!
//! Placeholders: `$w` integer, `$e` numeric, `$t` text, `$d` date, `$m` timestamp, `$c` condition
//! and `$o` comparison operator. `$x`, `$v` and `$l` are an expression, a column and a literal of
//! the template's own type.

use super::{Kind, PARTS, Scope, Statements};

const ANY: &str = "coalesce($x, $x); nullif($x, $x); greatest($x, $x); least($x, $x, $x); CASE WHEN $c THEN $x ELSE $x END; \
    CASE $w WHEN $w THEN $x WHEN $w THEN $x END";

const CONDITIONS: &str = "$v = $l; $v $o $l; $l $o $v; $x $o $x; $v = $v; $w $o $e; $d $o $m; $v IS NULL; $x IS NOT NULL; \
    $v IN ($l, $l, $l); $x NOT IN ($l, $x); $v BETWEEN $l AND $l; $x NOT BETWEEN $x AND $x; $x IS DISTINCT FROM $x; \
    $v IS NOT DISTINCT FROM $v; $t LIKE 'a%'; $t NOT ILIKE '%b'; ($v, $w) $o ($l, $w); ($c OR $c); ($c OR $c); ($c AND $c); \
    NOT ($c); ($c) IS NOT TRUE";

impl Kind {
    fn patterns(self) -> &'static str {
        match self {
            Self::Whole => {
                "($w + $w); ($w - $w * 2); ($w / nullif($w, 0)); ($w % 3); abs($w); (- $w); length($t); \
                ($d - $d); CAST($e AS int); ($c)::int"
            }
            Self::Exact => {
                "($e + $w); ($e * 1.5); round($e / 3, 2); ($e % 2); floor($e); round($e); $w::numeric; \
                extract(hour FROM $m); extract(dow FROM $d); coalesce($w, $e)"
            }
            Self::Text => {
                "($t || $t); ($t || $w); upper($t); substr($t, 2); replace($t, 'a', $t); $d::text; $m::text; \
                concat($t, $w); ($m - $m)::text"
            }
            Self::Day => "($d + 1); ($d - 30); $m::date; ($d + interval '1 year')::date",
            Self::Moment => {
                "($m + interval '90 minutes'); ($m - interval '1 month'); date_trunc('day', $m); \
                date_trunc('month', $d); $d::timestamptz; coalesce($d, $m); coalesce($m::timestamp, $m)"
            }
        }
    }
}

impl Statements {
    pub(super) fn literal(&mut self, kind: Kind) -> String {
        let (word, values) = match kind {
            Kind::Whole => ("int", "(-1); 0; 1; 1; 2; 2; 3"),
            Kind::Exact => ("numeric", "(-1.5); 0.5; 1.0; 2.0; 2.5"),
            Kind::Text => ("text", "''; 'a'; 'a'; 'ab'; 'b'; 'B'"),
            Kind::Day => ("date", "'2023-12-31'; '2024-02-28'; '2024-02-29'; '2024-03-01'"),
            Kind::Moment => {
                ("timestamptz", "'2024-02-29'; '2024-02-29 02:00+02'; '2024-02-29T23:30:00-0330'")
            }
        };
        let value = if self.chance(10) { "NULL".into() } else { self.fill(values, kind, &[], 0) };
        if value.starts_with(['N', '\'']) { format!("{value}::{word}") } else { value }
    }

    pub(super) fn column(&mut self, kind: Kind, scope: &Scope) -> String {
        let fit: Vec<_> = scope.iter().filter(|it| it.1 == kind).collect();
        if fit.is_empty() { self.literal(kind) } else { self.one(&fit).0.clone() }
    }

    /// Picks one of the semicolon-separated templates and fills in its placeholders.
    pub(super) fn fill(&mut self, patterns: &str, kind: Kind, scope: &Scope, depth: u32) -> String {
        let mut pieces = self.one(&patterns.split("; ").collect::<Vec<_>>()).split('$');
        let mut text = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            text += &match &piece[..1] {
                "w" => self.value(Kind::Whole, scope, depth),
                "e" => self.value(Kind::Exact, scope, depth),
                "t" => self.value(Kind::Text, scope, depth),
                "d" => self.value(Kind::Day, scope, depth),
                "m" => self.value(Kind::Moment, scope, depth),
                "v" => self.column(kind, scope),
                "l" => self.literal(kind),
                "c" => self.condition(scope, depth),
                "o" => self.one(&["=", "<>", "<", "<=", ">", ">="]).into(),
                _ => self.value(kind, scope, depth),
            };
            text += &piece[1..];
        }
        text
    }

    pub(super) fn value(&mut self, kind: Kind, scope: &Scope, depth: u32) -> String {
        match self.rng.below(if depth == 0 { 12 } else { 21 }) {
            0..10 => self.column(kind, scope),
            10..12 => self.literal(kind),
            12..14 => self.fill(ANY, kind, scope, depth - 1),
            14 => format!("({} ORDER BY 1 LIMIT 1)", self.select(&[kind], scope, 0)),
            _ => self.fill(kind.patterns(), kind, scope, depth - 1),
        }
    }

    pub(super) fn condition(&mut self, scope: &Scope, depth: u32) -> String {
        let (kind, not) = (self.kind(), self.one(&["", "NOT "]));
        let tables: Vec<&str> = scope.iter().filter_map(|it| it.0.strip_suffix('k')).collect();
        match self.rng.below(if depth == 0 { 9 } else { 13 }) {
            0 if !tables.is_empty() => self.one(&PARTS).replace('@', self.one(&tables)),
            // Predicates that exercise shard pruning on composite keys.
            1 | 2 if !tables.is_empty() => {
                let both = "@a = $l AND @b $o $l; @b IN ($l, $l) AND @a $o $l; @a IN ($l, $l) AND @b = $l AND @s $o 'a'; \
                    @a IS NULL AND @b BETWEEN $l AND $l; (@a = $l OR @a = $l) AND (@b = $l OR @b IS NULL)";
                self.fill(both, Kind::Whole, scope, 0).replace('@', self.one(&tables))
            }
            9 => format!(
                "{} {not}IN ({})",
                self.column(kind, scope),
                self.select(&[kind], scope, depth - 1)
            ),
            10 => format!("{not}EXISTS ({})", self.select(&[kind], scope, depth - 1)),
            11 | 12 => {
                let (source, own) = self.source(&[], depth - 1);
                format!("{not}EXISTS (SELECT 1 FROM {source} WHERE {})", self.link(scope, &own))
            }
            _ => self.fill(CONDITIONS, kind, scope, depth.saturating_sub(1)),
        }
    }
}
