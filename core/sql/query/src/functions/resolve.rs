//! Overload resolution, after chapter 10 of the PostgreSQL manual.
//!
//! The overloads that can take the arguments, if necessary through implicit casts, each get a
//! `Score`, and the best one wins. Exact matches count most. Ties go to the *preferred types*,
//! which are TEXT among strings, DOUBLE PRECISION among numbers and TIMESTAMPTZ among times.
//!
//! For example, `sqrt(2)` could convert its INTEGER to NUMERIC or to DOUBLE PRECISION, and takes
//! the second because that is preferred. `sqrt(2.0)` matches the NUMERIC overload exactly.
//!
//! An argument type of `None` is unknown, as for NULL or a string literal.

use super::{Builtin, Param, is_operator, overloads};
use shardlab_sql_value::Type;

/// How well an overload fits the arguments. Earlier fields take priority.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Score {
    /// Arguments that need no conversion.
    exact: usize,
    /// Arguments converted to the preferred type of their category.
    preferred: usize,
    /// Arguments of unknown type that become TEXT.
    unknown_as_text: usize,
    /// Arguments of unknown type that become another preferred type.
    unknown_as_preferred: usize,
}

/// The best overload of `name`. Of equally good ones, the first listed wins.
pub(crate) fn resolve(name: &str, types: &[Option<Type>]) -> Option<&'static Builtin> {
    let candidates = overloads(name).filter_map(|builtin| Some((builtin, builtin.score(types)?)));
    // `max_by` would return the last of equal scores, so this takes the minimum in reverse order.
    let best = candidates.min_by(|(_, left), (_, right)| right.cmp(left));
    best.map(|(builtin, _)| builtin)
}

/// Whether a call may convert `from` to `to`, which holds between strings and where `to` is wider.
fn casts_implicitly(from: Type, to: Type) -> bool {
    if let (Some(from), Some(to)) = (from.element(), to.element()) {
        return casts_implicitly(from, to);
    }
    let (from, to) = (from.without_precision(), to.without_precision());
    (from.is_string() && to.is_string()) || from.common_type(to) == to
}

impl Param {
    /// The concrete type, given the one that `AnyElement` stands for. `None` for `Any`.
    pub(crate) fn instantiate(self, element: Option<Type>) -> Option<Type> {
        match self {
            Self::Of(data_type) => Some(data_type),
            Self::ArrayOf(element) => element.array_of(),
            Self::Any => None,
            Self::AnyElement => element,
            Self::AnyArray => element?.array_of(),
        }
    }
}

impl Builtin {
    /// The parameter that receives the argument at `pos`. The last one of a variadic function
    /// receives all the remaining arguments.
    pub(crate) fn param(&self, pos: usize) -> Param {
        self.params.get(pos).or(self.params.last()).copied().unwrap_or(Param::Any)
    }

    /// The type that `AnyElement` stands for in a call; TEXT if no argument determines it.
    pub(crate) fn element_type(&self, types: &[Option<Type>]) -> Type {
        let elements = types.iter().enumerate().filter_map(|(pos, actual)| match self.param(pos) {
            Param::AnyElement => *actual,
            Param::AnyArray => (*actual)?.element(),
            _ => None,
        });
        elements.reduce(Type::common_type).map_or(Type::Text, Type::without_precision)
    }

    /// `None` if the overload cannot take the arguments.
    fn score(&self, types: &[Option<Type>]) -> Option<Score> {
        let arity = self.params.len();
        let has_too_few = types.len() + self.optional_params < arity;
        let has_too_many = types.len() > arity && !self.is_variadic;
        if has_too_few || has_too_many {
            return None;
        }
        let element = Some(self.element_type(types));
        let mut score = Score::default();
        for (pos, actual) in types.iter().enumerate() {
            if self.param(pos) == Param::Any {
                continue;
            }
            let expected = self.param(pos).instantiate(element)?;
            let is_expected = |found: &Type| found.without_precision() == expected;
            let is_preferred = matches!(expected, Type::Text | Type::Real | Type::TimestampTz);
            match actual {
                Some(actual) if is_expected(actual) => score.exact += 1,
                Some(actual) if casts_implicitly(*actual, expected) => {
                    score.preferred += usize::from(is_preferred);
                }
                Some(_) => return None,
                // An unknown operand is first assumed to have the type of the other.
                None if is_operator(self.name) && types.iter().flatten().any(is_expected) => {
                    score.exact += 1;
                }
                None if expected == Type::Text => score.unknown_as_text += 1,
                None => score.unknown_as_preferred += usize::from(is_preferred),
            }
        }
        Some(score)
    }
}
