//! Tests of the JavaScript built-ins, mostly as tables of expressions and expected values.

mod arrays;
mod dates;
mod frozen_data_and_host;
mod limits;
mod numbers;
mod objects;
mod regexps;
mod strings;
