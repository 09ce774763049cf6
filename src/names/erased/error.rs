//! The error of the erased deserializer. It keeps enough to become the error that the parser would
//! have made without erasure.

use std::fmt::Display;

use serde::de::{self, Expected, Unexpected};

/// Boxed, because each value that is read returns a `Result` with it.
#[derive(Debug, thiserror::Error)]
#[error("{}", self.0.to_parser_error::<de::value::Error>())]
pub(super) struct Error(Box<Kind>);

/// One variant for each constructor of `serde::de::Error`, and one for the parser's own errors.
#[derive(Debug)]
enum Kind {
    /// The message of an error that `SavedError` holds.
    Parser(String),
    Custom(String),
    InvalidType {
        found: Found,
        expected: String,
    },
    InvalidValue {
        found: Found,
        expected: String,
    },
    InvalidLength {
        length: usize,
        expected: String,
    },
    UnknownVariant {
        variant: String,
        expected: &'static [&'static str],
    },
    UnknownField {
        field: String,
        expected: &'static [&'static str],
    },
    MissingField(&'static str),
    DuplicateField(&'static str),
}

impl Kind {
    fn to_parser_error<E: de::Error>(&self) -> E {
        match self {
            Self::Parser(message) | Self::Custom(message) => E::custom(message),
            Self::InvalidType { found, expected } => {
                E::invalid_type(found.as_unexpected(), &expected.as_str())
            }
            Self::InvalidValue { found, expected } => {
                E::invalid_value(found.as_unexpected(), &expected.as_str())
            }
            Self::InvalidLength { length, expected } => {
                E::invalid_length(*length, &expected.as_str())
            }
            Self::UnknownVariant { variant, expected } => E::unknown_variant(variant, expected),
            Self::UnknownField { field, expected } => E::unknown_field(field, expected),
            Self::MissingField(field) => E::missing_field(field),
            Self::DuplicateField(field) => E::duplicate_field(field),
        }
    }
}

impl From<Kind> for Error {
    fn from(kind: Kind) -> Self {
        Self(Box::new(kind))
    }
}

impl de::Error for Error {
    fn custom<T: Display>(message: T) -> Self {
        Kind::Custom(message.to_string()).into()
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Kind::InvalidType { found: found.into(), expected: expected.to_string() }.into()
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Kind::InvalidValue { found: found.into(), expected: expected.to_string() }.into()
    }

    fn invalid_length(length: usize, expected: &dyn Expected) -> Self {
        Kind::InvalidLength { length, expected: expected.to_string() }.into()
    }

    fn unknown_variant(variant: &str, expected: &'static [&'static str]) -> Self {
        Kind::UnknownVariant { variant: variant.to_owned(), expected }.into()
    }

    fn unknown_field(field: &str, expected: &'static [&'static str]) -> Self {
        Kind::UnknownField { field: field.to_owned(), expected }.into()
    }

    fn missing_field(field: &'static str) -> Self {
        Kind::MissingField(field).into()
    }

    fn duplicate_field(field: &'static str) -> Self {
        Kind::DuplicateField(field).into()
    }
}

/// An owned `Unexpected`. It keeps the variants that a parser may word in its own way.
#[derive(Debug)]
enum Found {
    Unit,
    Float(f64),
    Str(String),
    Other(String),
}

impl From<Unexpected<'_>> for Found {
    fn from(unexpected: Unexpected<'_>) -> Self {
        match unexpected {
            Unexpected::Unit => Self::Unit,
            Unexpected::Float(number) => Self::Float(number),
            Unexpected::Str(text) => Self::Str(text.to_owned()),
            other => Self::Other(other.to_string()),
        }
    }
}

impl Found {
    fn as_unexpected(&self) -> Unexpected<'_> {
        match self {
            Self::Unit => Unexpected::Unit,
            Self::Float(number) => Unexpected::Float(*number),
            Self::Str(text) => Unexpected::Str(text),
            Self::Other(description) => Unexpected::Other(description),
        }
    }
}

/// Holds a parser's error while an `Error` stands in for it in the code of the type that is read.
pub(super) struct SavedError<E>(Option<E>);

impl<E: de::Error> SavedError<E> {
    pub(super) fn new() -> Self {
        Self(None)
    }

    pub(super) fn save(&mut self, error: E) -> Error {
        let message = error.to_string();
        self.0 = Some(error);
        Kind::Parser(message).into()
    }

    /// The parser's error for `error`: the saved one, unless the type has made its own.
    pub(super) fn restore(self, error: Error) -> E {
        match (*error.0, self.0) {
            (Kind::Parser(_), Some(saved)) => saved,
            (kind, _) => kind.to_parser_error(),
        }
    }
}
