//! Tests of the advisor and its commands, linked as one binary.
mod accuracy;
mod access;
mod answer;
mod input;
mod search;
mod simulate;
mod export;
mod verify;
