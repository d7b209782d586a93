//! Expression formatting for EXPLAIN.

use super::{Expr, Known, PlanExpr};
use crate::value::Value;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

const LONGEST: usize = 160;

/// Formats `expr` as SQL, truncated to `MAX_CHARS`.
#[must_use]
pub fn shown(expr: &PlanExpr, columns: &[Known]) -> String {
    let mut text = String::new();
    write(expr, columns, &mut text);
    if text.chars().count() > LONGEST {
        text = text.chars().take(LONGEST).collect::<String>() + "…";
    }
    text
}

fn write(expr: &PlanExpr, columns: &[Known], text: &mut String) {
    // Skip output that would be truncated.
    if text.len() > 4 * LONGEST {
        return;
    }
    let of = |part: &PlanExpr| {
        let mut inner = String::new();
        write(part, columns, &mut inner);
        let is_simple =
            matches!(part, Expr::Literal(_) | Expr::Column(_) | Expr::Call(..) | Expr::Cast(..));
        if is_simple { inner } else { format!("({inner})") }
    };
    let all = |parts: &[PlanExpr], between: &str| {
        let parts: Vec<String> = parts.iter().take(LONGEST).map(of).collect();
        parts.join(between)
    };
    let not = |negated: bool| if negated { "NOT " } else { "" };
    *text += &match expr {
        Expr::Literal(Value::Null) => "NULL".to_string(),
        Expr::Literal(Value::Text(it)) => format!("'{}'", it.replace('\'', "''")),
        Expr::Literal(value) => value.shown(crate::dialect::Dialect::Postgres),
        Expr::Column(id) => {
            let known = columns.get(*id as usize);
            known.map_or_else(|| format!("#{id}"), |known| known.name.clone())
        }
        Expr::Chain(first, rest) => {
            let rest = rest.iter().take(LONGEST);
            let rest = rest.map(|(infix, it)| format!(" {} {}", infix.sign(), of(it)));
            of(first) + &rest.collect::<String>()
        }
        Expr::Compare(how, both) => format!("{} {} {}", of(&both.0), how.sign(), of(&both.1)),
        Expr::All(parts) => all(parts, " AND "),
        Expr::Any(parts) => all(parts, " OR "),
        Expr::Not(it) => format!("NOT {}", of(it)),
        Expr::Negate(it) => format!("-{}", of(it)),
        Expr::Invert(it) => format!("~{}", of(it)),
        Expr::IsNull(it, negated) => format!("{} IS {}NULL", of(it), not(*negated)),
        Expr::IsTruth(it, truth, negated) => {
            let truth = if *truth { "TRUE" } else { "FALSE" };
            format!("{} IS {}{truth}", of(it), not(*negated))
        }
        Expr::Distinct(both, negated) => {
            format!("{} IS {}DISTINCT FROM {}", of(&both.0), not(*negated), of(&both.1))
        }
        Expr::Between(it, negated) => {
            format!("{} {}BETWEEN {} AND {}", of(&it.0), not(*negated), of(&it.1), of(&it.2))
        }
        Expr::In(it, list, negated) => {
            format!("{} {}IN ({})", of(it), not(*negated), all(list, ", "))
        }
        Expr::InQuery(it, _, negated) => format!("{} {}IN (query)", of(it), not(*negated)),
        Expr::Like(it, how) => format!("{} {}LIKE {}", of(&it.0), not(how.negated), of(&it.1)),
        Expr::Case(..) => "CASE".to_string(),
        Expr::Cast(it, kind) => format!("{}::{}", of(it), kind.word()),
        Expr::Prefer(it, _) => of(it),
        Expr::Call(function, given) => format!("{}({})", function.word(), all(given, ", ")),
        Expr::Query(_) => "(query)".to_string(),
        Expr::Exists(_) => "EXISTS (query)".to_string(),
    };
}
