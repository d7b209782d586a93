//! Tests of the advisor and its commands, linked as one binary.
