//! Translates rows and filters to BSON.

use crate::verify::scans::Scan;
use bson::spec::BinarySubtype;
use bson::{Binary, Bson, DateTime, Document, Uuid, doc};
use shardlab_advisor::export::mongodb::name;
use shardlab_sql::catalog::Table;
use shardlab_sql::operator::Comparison;
use shardlab_sql::plan::{ColumnComparison, Expr, PlanExpr};
use shardlab_sql::value::Type;
use shardlab_sql::{Dialect, Value};

/// The start of 2000, from which PostgreSQL counts, in Unix time.
const EPOCH_MILLIS: i64 = 946_684_800_000;
const MILLIS_PER_DAY: i64 = 86_400_000;

pub(super) fn document(
    table: &Table,
    row: &[Value],
    columns: impl IntoIterator<Item = usize>,
) -> Document {
    let field =
        |at: usize| (name(&table.columns[at].name), to_bson(&row[at], table.columns[at].data_type));
    columns.into_iter().map(field).collect()
}

/// Uses the BSON types that `mongodb_hash` assumes.
#[must_use]
pub fn to_bson(value: &Value, data_type: Type) -> Bson {
    let text = || value.to_text(Dialect::Postgres);
    let date = |millis: i64| Bson::DateTime(DateTime::from_millis(millis + EPOCH_MILLIS));
    match value {
        Value::Null => Bson::Null,
        Value::Boolean(it) => Bson::Boolean(*it),
        Value::Integer(it) => Bson::Int64(*it),
        Value::Float4(it) => Bson::Double(f64::from(*it)),
        Value::Real(it) => Bson::Double(*it),
        Value::Numeric(_) if let Ok(number) = text().parse() => Bson::Decimal128(number),
        Value::Text(it) if let (Type::Uuid, Ok(uuid)) = (data_type, Uuid::parse_str(it)) => {
            uuid.into()
        }
        Value::Bytes(it) => Binary { subtype: BinarySubtype::Generic, bytes: it.to_vec() }.into(),
        Value::Date(day) => date(i64::from(*day) * MILLIS_PER_DAY),
        Value::Timestamp(micros) | Value::TimestampTz(micros) => date(micros.div_euclid(1_000)),
        _ => Bson::String(text()),
    }
}

/// The scan's lookups and ranges. Other conditions are removed from the scan.
pub(super) fn filter(scan: &mut Scan) -> Document {
    let translated =
        scan.conditions.iter().filter_map(|it| Some((it.clone(), translate(scan, it)?)));
    let (conditions, terms): (Vec<_>, Vec<_>) = translated.unzip();
    scan.conditions = conditions;
    if terms.is_empty() {
        Document::new()
    } else {
        doc! { "$and": terms }
    }
}

fn translate(scan: &Scan, condition: &PlanExpr) -> Option<Document> {
    let column = |expr: &PlanExpr| {
        scan.table.columns.get(scan.columns.iter().position(|id| *expr == Expr::Column(*id))?)
    };
    let convert =
        |operand: &PlanExpr, value: &Value| Some(to_bson(value, column(operand)?.data_type));
    // Unlike in SQL, a comparison with null can match.
    let constant = |operand: &PlanExpr, expr: &PlanExpr| {
        convert(operand, expr.literal().filter(|it| !it.is_null())?)
    };
    let test =
        |operand: &PlanExpr, test: Document| Some(doc! { name(&column(operand)?.name): test });
    let all =
        |terms: &[PlanExpr]| terms.iter().map(|it| translate(scan, it)).collect::<Option<Vec<_>>>();
    match condition {
        Expr::And(terms) => Some(doc! { "$and": all(terms)? }),
        Expr::Or(terms) => Some(doc! { "$or": all(terms)? }),
        Expr::In { operand, list, negated: false } => {
            let values: Option<Vec<_>> = list.iter().map(|it| constant(operand, it)).collect();
            test(operand, doc! { "$in": values? })
        }
        Expr::InKeys(operands, keys) if let [operand] = &operands[..] => {
            let values: Option<Vec<_>> = keys.keys().map(|key| convert(operand, &key[0])).collect();
            test(operand, doc! { "$in": values? })
        }
        Expr::Between { operands, negated: false } => {
            let (operand, low, high) = &**operands;
            test(
                operand,
                doc! { "$gte": constant(operand, low)?, "$lte": constant(operand, high)? },
            )
        }
        _ => {
            let ColumnComparison { column: id, op: comparison, value } = condition
                .as_column_comparison()
                .filter(|comparison| !comparison.value.is_null())?;
            let operand = &Expr::Column(*id);
            test(operand, doc! { operator(comparison): convert(operand, value)? })
        }
    }
}

fn operator(comparison: Comparison) -> &'static str {
    match comparison {
        Comparison::Equal => "$eq",
        Comparison::NotEqual => "$ne",
        Comparison::Less => "$lt",
        Comparison::LessEqual => "$lte",
        Comparison::Greater => "$gt",
        Comparison::GreaterEqual => "$gte",
    }
}
