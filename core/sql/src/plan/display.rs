//! Expression formatting for EXPLAIN.

use super::{ColumnInfo, Expr, PlanExpr};
use crate::value::Value;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

const MAX_CHARS: usize = 160;

/// Formats `expr` as SQL, truncated to `MAX_CHARS`.
#[must_use]
pub fn format_expr(expr: &PlanExpr, columns: &[ColumnInfo]) -> String {
    let mut text = String::new();
    write(expr, columns, &mut text);
    if text.chars().count() > MAX_CHARS {
        text = text.chars().take(MAX_CHARS).collect::<String>() + "…";
    }
    text
}

fn write(expr: &PlanExpr, columns: &[ColumnInfo], text: &mut String) {
    // Skip output that would be truncated. A character takes at most four bytes in UTF-8.
    if text.len() > 4 * MAX_CHARS {
        return;
    }
    let operand = |part: &PlanExpr| {
        let mut inner = String::new();
        write(part, columns, &mut inner);
        let is_simple =
            matches!(part, Expr::Literal(_) | Expr::Column(_) | Expr::Call(..) | Expr::Cast(..));
        if is_simple { inner } else { format!("({inner})") }
    };
    let join = |parts: &[PlanExpr], separator: &str| {
        let parts: Vec<String> = parts.iter().take(MAX_CHARS).map(operand).collect();
        parts.join(separator)
    };
    let not = |negated: bool| if negated { "NOT " } else { "" };
    *text += &match expr {
        Expr::Literal(Value::Null) => "NULL".to_string(),
        Expr::Literal(Value::Text(it)) => format!("'{}'", it.replace('\'', "''")),
        Expr::Literal(value) => value.to_text(crate::dialect::Dialect::Postgres),
        Expr::Column(id) => {
            let info = columns.get(*id as usize);
            info.map_or_else(|| format!("#{id}"), |info| info.name.clone())
        }
        Expr::Chain(first, rest) => {
            let rest = rest.iter().take(MAX_CHARS);
            let rest = rest.map(|(infix, it)| format!(" {} {}", infix.symbol(), operand(it)));
            operand(first) + &rest.collect::<String>()
        }
        Expr::Compare(op, operands) => {
            format!("{} {} {}", operand(&operands.0), op.symbol(), operand(&operands.1))
        }
        Expr::And(parts) => join(parts, " AND "),
        Expr::Or(parts) => join(parts, " OR "),
        Expr::Not(inner) => format!("NOT {}", operand(inner)),
        Expr::Negate(inner) => format!("-{}", operand(inner)),
        Expr::BitNot(inner) => format!("~{}", operand(inner)),
        Expr::IsNull(inner, negated) => format!("{} IS {}NULL", operand(inner), not(*negated)),
        Expr::IsTruth(inner, truth, negated) => {
            let truth = if *truth { "TRUE" } else { "FALSE" };
            format!("{} IS {}{truth}", operand(inner), not(*negated))
        }
        Expr::IsDistinct(operands, negated) => {
            format!(
                "{} IS {}DISTINCT FROM {}",
                operand(&operands.0),
                not(*negated),
                operand(&operands.1)
            )
        }
        Expr::Between(it, negated) => {
            format!(
                "{} {}BETWEEN {} AND {}",
                operand(&it.0),
                not(*negated),
                operand(&it.1),
                operand(&it.2)
            )
        }
        Expr::In(inner, list, negated) => {
            format!("{} {}IN ({})", operand(inner), not(*negated), join(list, ", "))
        }
        Expr::InSubquery(inner, _, negated) => format!("{} {}IN (SubPlan)", operand(inner), not(*negated)),
        Expr::Like(it, op) => {
            format!("{} {}LIKE {}", operand(&it.0), not(op.negated), operand(&it.1))
        }
        Expr::Case(..) => "CASE".to_string(),
        Expr::Cast(inner, kind) => format!("{}::{}", operand(inner), kind.name()),
        Expr::Coerce(inner, _) => operand(inner),
        Expr::Call(function, args) => format!("{}({})", function.name(), join(args, ", ")),
        Expr::ScalarSubquery(_) => "(SubPlan)".to_string(),
        Expr::Exists(_) => "EXISTS (SubPlan)".to_string(),
    };
}
