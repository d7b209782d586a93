//! Formats expressions as SQL-like text for EXPLAIN, such as `(t.a + 1) > (SubPlan)`.
//!
//! The text is meant for people, and cannot always be parsed again. It leaves out the bodies of
//! subqueries, the arms of CASE, the ESCAPE clause of LIKE and the members of a hashed IN list.

use super::{ColumnId, ColumnInfo, Expr, PlanExpr};
use crate::functions::is_operator;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_sql_value::Value;

/// The length beyond which an expression is cut off, so that a long IN list stays readable.
const MAX_CHARS: usize = 160;
const MAX_UTF8_BYTES_PER_CHAR: usize = 4;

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

/// The name of a column, or its ID if `columns` does not describe it.
fn column_name(id: ColumnId, columns: &[ColumnInfo]) -> String {
    match columns.get(id as usize) {
        // One character beyond the limit makes `format_expr` add its ellipsis.
        Some(info) => info.name.chars().take(MAX_CHARS + 1).collect(),
        None => format!("#{id}"),
    }
}

/// Appends `expr` to `text`. Compound operands get parentheses whatever their precedence. A list
/// is cut off after `MAX_CHARS` items, since later ones could not be shown anyway.
fn write(expr: &PlanExpr, columns: &[ColumnInfo], text: &mut String) {
    // Skip output that would be truncated anyway.
    if text.len() > MAX_UTF8_BYTES_PER_CHAR * MAX_CHARS {
        return;
    }
    let format_operand = |child: &PlanExpr| {
        let mut inner = String::new();
        write(child, columns, &mut inner);
        let is_simple =
            matches!(child, Expr::Literal(_) | Expr::Column(_) | Expr::Call(..) | Expr::Cast(..));
        if is_simple { inner } else { format!("({inner})") }
    };
    let join = |exprs: &[PlanExpr], separator: &str| {
        let exprs: Vec<String> = exprs.iter().take(MAX_CHARS).map(format_operand).collect();
        exprs.join(separator)
    };
    let not_prefix = |negated: bool| if negated { "NOT " } else { "" };
    *text += &match expr {
        Expr::Parameter(parameter) => format!("${}", parameter.slot + 1),
        Expr::Literal(Value::Null) => "NULL".to_string(),
        Expr::Literal(Value::Text(string)) => format!("'{}'", string.replace('\'', "''")),
        Expr::Literal(value) => value.to_text(shardlab_sql_value::Dialect::Postgres),
        Expr::Column(id) => column_name(*id, columns),
        Expr::Chain { first, rest } => {
            let rest = rest.iter().take(MAX_CHARS);
            let rest =
                rest.map(|step| format!(" {} {}", step.op.symbol(), format_operand(&step.operand)));
            format_operand(first) + &rest.collect::<String>()
        }
        Expr::Compare(op, operands) => {
            let (left, right) = &**operands;
            format!("{} {} {}", format_operand(left), op.symbol(), format_operand(right))
        }
        Expr::And(exprs) => join(exprs, " AND "),
        Expr::Or(exprs) => join(exprs, " OR "),
        Expr::Not(inner) => format!("NOT {}", format_operand(inner)),
        Expr::Negate(inner) => format!("-{}", format_operand(inner)),
        Expr::BitNot(inner) => format!("~{}", format_operand(inner)),
        Expr::IsNull { operand: inner, negated } => {
            format!("{} IS {}NULL", format_operand(inner), not_prefix(*negated))
        }
        Expr::IsTruth { operand: inner, truth, negated } => {
            let truth = if *truth { "TRUE" } else { "FALSE" };
            format!("{} IS {}{truth}", format_operand(inner), not_prefix(*negated))
        }
        Expr::IsDistinct { operands, negated } => {
            let (left, right) = &**operands;
            let not = not_prefix(*negated);
            format!("{} IS {not}DISTINCT FROM {}", format_operand(left), format_operand(right))
        }
        Expr::Between { operands, negated } => {
            let (tested, low, high) = &**operands;
            let [tested, low, high] = [tested, low, high].map(format_operand);
            format!("{tested} {}BETWEEN {low} AND {high}", not_prefix(*negated))
        }
        Expr::In { operand: inner, list, negated } => {
            format!("{} {}IN ({})", format_operand(inner), not_prefix(*negated), join(list, ", "))
        }
        Expr::InKeys(operands, keys) => {
            format!("({}) IN ({} keys)", join(operands, ", "), keys.len())
        }
        Expr::InSubquery { operand: inner, negated, .. } => {
            format!("{} {}IN (SubPlan)", format_operand(inner), not_prefix(*negated))
        }
        Expr::Like(operands, options) => {
            let (subject, pattern, _escape) = &**operands;
            let not = not_prefix(options.negated);
            // SQLite's LIKE ignores case, so it is shown as ILIKE too.
            let keyword = if options.case_insensitive { "ILIKE" } else { "LIKE" };
            format!("{} {not}{keyword} {}", format_operand(subject), format_operand(pattern))
        }
        Expr::Case { .. } => "CASE".to_string(),
        Expr::Cast(inner, data_type) => format!("{}::{}", format_operand(inner), data_type.name()),
        Expr::Convert(inner, target) => format!("{}::{}", format_operand(inner), target.name()),
        Expr::Coerce(inner, _) => format_operand(inner),
        Expr::Call(function, args) if args.len() == 2 && is_operator(function.name()) => {
            format!("({})", join(args, &format!(" {} ", function.name())))
        }
        Expr::Call(function, args) => format!("{}({})", function.name(), join(args, ", ")),
        Expr::ScalarSubquery(_) => "(SubPlan)".to_string(),
        Expr::Exists(_) => "EXISTS (SubPlan)".to_string(),
    };
}

#[cfg(test)]
mod tests {
    use super::{Expr, PlanExpr, Value, format_expr};
    use alloc::boxed::Box;
    use shardlab_sql_syntax::ast::LikeOptions;

    #[test]
    fn ilike_is_not_shown_as_like() {
        let literal = |text: &str| -> PlanExpr { Expr::Literal(Value::text(text)) };
        let options = LikeOptions { negated: false, case_insensitive: true };
        let ilike = Expr::Like(Box::new((literal("a"), literal("A%"), None)), options);
        assert_eq!(format_expr(&ilike, &[]), "'a' ILIKE 'A%'");
    }
}
