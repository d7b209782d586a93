//! Tests of the runtime that need the built-in labs.

mod registry;
mod scenario;
mod session;
