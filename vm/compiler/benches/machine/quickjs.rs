//! Runs benchmark functions in QuickJS for comparison.

use rquickjs::{Context, Ctx, Function, Runtime, Value};

/// Loops in JavaScript, so that the timing excludes the cost of calls from Rust.
const LOOP: &str =
    "(f, argument) => times => { let last; while (times-- > 0) last = f(argument); return last }";

pub(crate) struct QuickJs {
    context: Context,
}

impl QuickJs {
    pub(crate) fn new() -> QuickJs {
        let runtime = Runtime::new().unwrap();
        let context = Context::full(&runtime).unwrap();
        QuickJs { context }
    }

    /// Passes `callback` a closure that calls the function a given number of times, and the function's result as JSON.
    pub(crate) fn with<T>(
        &self,
        source: &str,
        argument: &str,
        callback: impl FnOnce(&mut dyn FnMut(u64), String) -> T,
    ) -> T {
        self.context.with(|ctx: Ctx<'_>| {
            let text = format!("'use strict'; ({LOOP})(({source}), ({argument}))");
            let repeated: Function<'_> = ctx.eval(text).unwrap();
            let mut repeat = |times: u64| {
                let _: Value<'_> = repeated.call((times as f64,)).unwrap();
            };
            let value: Value<'_> = repeated.call((1.0,)).unwrap();
            let json = ctx.json_stringify(value).unwrap();
            let json = json.map_or_else(String::new, |text| text.to_string().unwrap());
            callback(&mut repeat, json)
        })
    }
}
