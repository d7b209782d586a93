//! Enum types and domains, and the resolution of type names.
//!
//! The executor works with the small, copyable `Type` of the value crate. A type as the user
//! declares it can say more, so a [`DeclaredType`] pairs a `Type` with a [`Refinement`]. For
//! example, after `CREATE DOMAIN price AS integer CHECK (VALUE > 0)`, the name `price` resolves to
//! `Type::Integer`, refined by the definition of the domain.
//!
//! An expression of a domain has the domain's base type. Constraints are checked where a value is
//! converted to a `DeclaredType`: in a cast, or when it is stored in a column.

mod conversion;
mod enumeration;
pub mod padding;

pub use enumeration::EnumType;

use crate::catalog::{Catalog, Column};
use crate::executor::PhysicalExpr;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::TypeName;
use shardlab_sql_syntax::ast::{Expr, Ident};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{EnumId, SqlError, SqlResult, SqlState, Type};

/// Types of PostgreSQL and its common extensions that are refused by name.
const UNSUPPORTED_TYPES: &str = "aclitem anyarray anyelement bit box char cid cidr circle citext \
    cstring datemultirange daterange geography geometry hstore inet int2vector int4multirange \
    int4range int8multirange int8range jsonpath line lseg ltree macaddr macaddr8 money \
    nummultirange numrange oidvector path pg_lsn pg_snapshot point polygon record refcursor \
    regclass regcollation regconfig regdictionary regnamespace regoper regoperator regproc \
    regprocedure regrole regtype tid timetz tsmultirange tsquery tsrange tstzmultirange tstzrange \
    tsvector txid_snapshot unknown varbit vector void xid xid8 xml";

/// Whether `name` is a type that PostgreSQL has and this engine lacks.
pub fn is_unsupported_type(name: &str) -> bool {
    UNSUPPORTED_TYPES.split(' ').any(|known| known == name)
}

/// A type that CREATE TYPE or CREATE DOMAIN has defined.
#[derive(Clone, Debug, PartialEq)]
pub struct UserType {
    /// Greater than the IDs of the types that this one is based on.
    pub id: EnumId,
    pub name: String,
    pub kind: UserTypeKind,
}

/// The definition of a [`UserType`].
#[derive(Clone, Debug, PartialEq)]
pub enum UserTypeKind {
    Enum(EnumType),
    Domain(Domain),
}

/// A base type with constraints and a default.
#[derive(Clone, Debug, PartialEq)]
pub struct Domain {
    pub base: DeclaredType,
    pub not_null: bool,
    pub default: Option<Expr>,
    pub checks: Vec<DomainCheck>,
}

/// A CHECK constraint of a domain.
#[derive(Clone, Debug, PartialEq)]
pub struct DomainCheck {
    pub name: String,
    /// Evaluated on a row that holds only the value.
    pub condition: PhysicalExpr,
}

/// A resolved type name.
#[derive(Clone, Debug, PartialEq)]
pub struct DeclaredType {
    pub data_type: Type,
    pub refinement: Refinement,
}

/// The part of a declared type that `Type` does not express. It holds the definitions of user
/// types, because shards convert values without a catalog.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Refinement {
    #[default]
    None,
    /// Fractional digits of the seconds, fewer than six.
    Precision(u8),
    User(Rc<UserType>),
    /// An array whose elements have the user type.
    UserArray(Rc<UserType>),
}

impl Refinement {
    /// The user type of the value or of its elements.
    #[must_use]
    pub fn user_type(&self) -> Option<&UserType> {
        if let Self::User(user_type) | Self::UserArray(user_type) = self {
            Some(user_type)
        } else {
            None
        }
    }

    /// The domain of the type or its elements, followed by the domains that it is based on.
    pub fn domains(&self) -> impl Iterator<Item = &Domain> {
        core::iter::successors(self.user_type().and_then(UserType::domain), |domain| {
            domain.base.refinement.user_type()?.domain()
        })
    }

    /// The default of the domain. An array of a domain has none.
    pub fn domain_default(&self) -> Option<&Expr> {
        let Self::User(user_type) = self else { return None };
        user_type.domain()?.default.as_ref()
    }

    /// Whether this is the user type `id`, or an array of it, or a domain that is based on it.
    pub fn depends_on(&self, id: EnumId) -> bool {
        let bases = self.domains().map(|domain| &domain.base.refinement);
        bases.chain([self]).filter_map(Self::user_type).any(|user_type| user_type.id == id)
    }

    /// Replaces the embedded definition of a type that was altered.
    pub fn update(&mut self, altered: &Rc<UserType>) {
        if self.depends_on(altered.id)
            && let Self::User(user_type) | Self::UserArray(user_type) = self
        {
            UserType::update(user_type, altered);
        }
    }
}

impl UserType {
    pub fn domain(&self) -> Option<&Domain> {
        if let UserTypeKind::Domain(domain) = &self.kind { Some(domain) } else { None }
    }

    fn data_type(&self) -> Type {
        self.domain().map_or(Type::Enum(self.id), |domain| domain.base.data_type)
    }

    /// Replaces `this` with `altered` if they are the same type, and otherwise updates its base
    /// type.
    pub fn update(this: &mut Rc<Self>, altered: &Rc<Self>) {
        if this.id == altered.id {
            *this = Rc::clone(altered);
        } else if let UserTypeKind::Domain(domain) = &mut Rc::make_mut(this).kind {
            domain.base.refinement.update(altered);
        }
    }
}

impl DeclaredType {
    /// The name that `pg_typeof` reports.
    #[must_use]
    pub fn name(&self) -> String {
        let quoted = |user_type: &UserType| shardlab_sql_syntax::quote_identifier(&user_type.name);
        let element = match (&self.refinement, self.data_type.element().unwrap_or(self.data_type)) {
            (Refinement::User(user_type), _) => return quoted(user_type),
            (Refinement::UserArray(user_type), _) => quoted(user_type),
            (_, Type::TimestampTz) => "timestamp with time zone".into(),
            (_, zoneless @ (Type::Timestamp | Type::Time)) => {
                format!("{} without time zone", zoneless.name())
            }
            (_, other) => other.name().into(),
        };
        if self.data_type.is_array() { element + "[]" } else { element }
    }

    /// A name for casts and column definitions. Lengths and precisions are omitted, so the named
    /// type may be wider. Only CHARACTER keeps its length, without which it would mean CHAR(1).
    #[must_use]
    pub fn sql_name(&self) -> String {
        match (self.refinement.user_type(), self.data_type) {
            (Some(_), _) => self.name(),
            (None, Type::Char(Some(length))) => format!("character({length})"),
            (None, plain) if matches!(plain.element().unwrap_or(plain), Type::Char(_)) => {
                plain.name().replace("character", "bpchar")
            }
            (None, other) => other.name().into(),
        }
    }
}

impl Column {
    #[must_use]
    pub fn declared_type(&self) -> DeclaredType {
        DeclaredType { data_type: self.data_type, refinement: self.refinement.clone() }
    }
}

impl Catalog {
    /// Resolves a type name in a cast or a column definition.
    pub fn resolve_type(&self, type_name: &TypeName) -> SqlResult<DeclaredType> {
        let (name, is_array) = match type_name {
            TypeName::Builtin { data_type, precision } => {
                let refinement = precision.map_or(Refinement::None, Refinement::Precision);
                return Ok(DeclaredType { data_type: *data_type, refinement });
            }
            TypeName::Named { name, is_array } => (name, *is_array),
        };
        let user_type = Rc::clone(self.user_type(name)?);
        let data_type = user_type.data_type();
        if !is_array {
            return Ok(DeclaredType { data_type, refinement: Refinement::User(user_type) });
        }
        let nested = || unsupported("an array of a domain over an array").with_span(name.span);
        Ok(DeclaredType {
            data_type: data_type.array_of().ok_or_else(nested)?,
            refinement: Refinement::UserArray(user_type),
        })
    }

    pub fn user_type(&self, name: &Ident) -> SqlResult<&Rc<UserType>> {
        self.types
            .get(&name.text)
            .ok_or_else(|| self.unknown_type_error(&name.text).with_span(name.span))
    }

    fn unknown_type_error(&self, name: &str) -> SqlError {
        if is_unsupported_type(name) {
            return unsupported(format_args!("type \"{name}\""));
        }
        if self.relation_names().any(|relation| relation == name) {
            return unsupported(format_args!("the row type of relation \"{name}\""));
        }
        let hint = "supported types include INTEGER, BIGINT, NUMERIC, DOUBLE PRECISION, TEXT, \
                    BOOLEAN, DATE, TIMESTAMP and INTERVAL";
        SqlError::new(SqlState::UndefinedObject, format!("type \"{name}\" does not exist"))
            .hint(hint)
    }

    /// Attaches the definition of the enum, if `data_type` is one or an array of one. Unlike
    /// `value::cast`, the result can convert labels.
    #[must_use]
    pub fn declared_type(&self, data_type: Type) -> DeclaredType {
        let definition = match data_type.element().unwrap_or(data_type) {
            Type::Enum(id) => self.types.values().find(|user_type| user_type.id == id).cloned(),
            _ => None,
        };
        let wrap = if data_type.is_array() { Refinement::UserArray } else { Refinement::User };
        DeclaredType { data_type, refinement: definition.map_or(Refinement::None, wrap) }
    }
}
