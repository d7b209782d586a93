//! Translates the simulator's rows and conditions to BSON, so that MongoDB can be given the same
//! data and queries. For example, `id IN (1, 2)` becomes `{"id": {"$in": [1, 2]}}`.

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

/// A document with the values of `row` at the positions `columns`.
pub(super) fn document(
    table: &Table,
    row: &[Value],
    columns: impl IntoIterator<Item = usize>,
) -> Document {
    let field = |position: usize| {
        let column = &table.columns[position];
        (name(&column.name), to_bson(&row[position], column.data_type))
    };
    columns.into_iter().map(field).collect()
}

/// Converts a value to the BSON type that the simulator's imitation of MongoDB's hash assumes.
#[must_use]
pub fn to_bson(value: &Value, data_type: Type) -> Bson {
    let text = || value.to_text(Dialect::Postgres);
    let date = |millis: i64| Bson::DateTime(DateTime::from_millis(millis + EPOCH_MILLIS));
    match value {
        Value::Null => Bson::Null,
        Value::Boolean(flag) => Bson::Boolean(*flag),
        Value::Integer(number) => Bson::Int64(*number),
        Value::Float4(number) => Bson::Double(f64::from(*number)),
        Value::Real(number) => Bson::Double(*number),
        Value::Numeric(_) if let Ok(number) = text().parse() => Bson::Decimal128(number),
        Value::Text(string)
            if let (Type::Uuid, Ok(uuid)) = (data_type, Uuid::parse_str(string)) =>
        {
            uuid.into()
        }
        Value::Bytes(bytes) => {
            Binary { subtype: BinarySubtype::Generic, bytes: bytes.to_vec() }.into()
        }
        Value::Date(day) => date(i64::from(*day) * MILLIS_PER_DAY),
        Value::Timestamp(micros) | Value::TimestampTz(micros) => date(micros.div_euclid(1_000)),
        _ => Bson::String(text()),
    }
}

/// A query filter with the scan's equalities and ranges. Other conditions are removed from the
/// scan, so that the prediction uses only what MongoDB is told.
pub(super) fn filter(scan: &mut Scan) -> Document {
    let mut terms = Vec::new();
    for condition in std::mem::take(&mut scan.conditions) {
        if let Some(term) = translate(scan, &condition) {
            terms.push(term);
            scan.conditions.push(condition);
        }
    }
    if terms.is_empty() {
        Document::new()
    } else {
        doc! { "$and": terms }
    }
}

/// Returns `None` unless the condition consists of comparisons of columns with constants.
fn translate(scan: &Scan, condition: &PlanExpr) -> Option<Document> {
    // The scanned column that an operand names, if it is just a column.
    let column = |expr: &PlanExpr| {
        let position = scan.columns.iter().position(|id| *expr == Expr::Column(*id))?;
        scan.table.columns.get(position)
    };
    let convert =
        |operand: &PlanExpr, value: &Value| Some(to_bson(value, column(operand)?.data_type));
    // NULL is not translated, because in MongoDB, unlike in SQL, a comparison with it can match.
    let constant = |operand: &PlanExpr, expr: &PlanExpr| {
        convert(operand, expr.literal().filter(|literal| !literal.is_null())?)
    };
    // Applies query operators, such as `{"$in": […]}`, to the operand's field.
    let test =
        |operand: &PlanExpr, test: Document| Some(doc! { name(&column(operand)?.name): test });
    let translate_all = |terms: &[PlanExpr]| {
        terms.iter().map(|term| translate(scan, term)).collect::<Option<Vec<_>>>()
    };
    match condition {
        Expr::And(terms) => Some(doc! { "$and": translate_all(terms)? }),
        Expr::Or(terms) => Some(doc! { "$or": translate_all(terms)? }),
        Expr::In { operand, list, negated: false } => {
            let values: Option<Vec<_>> = list.iter().map(|item| constant(operand, item)).collect();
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
