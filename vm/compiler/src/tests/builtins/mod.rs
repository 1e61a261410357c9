//! Tests of the JavaScript built-ins, mostly as tables of expressions and expected values.

mod arrays;
mod dates;
mod hosts;
mod limits;
mod numbers;
mod objects;
mod patterns;
mod texts;
