//! Calls to closures, frozen functions, built-ins and host values.
//!
//! A call between script functions does not grow the native stack. A callback from a built-in does, and is limited by
//! `native_depth`.

use super::Machine;
use super::frames::Captured;
use crate::bytecode::fragment::Fragment;
use crate::bytecode::ops::Ops;
use crate::codes;
use crate::data::Data;
use crate::data::value::{HeapId, HostRef, NativeIndex, Value};
use crate::error::Trap;
use crate::image::Site;
use crate::limits::Limit;
use crate::machine::host::Misuse;

/// A copy of a call's arguments.
pub(super) type Arguments<'p> = smallvec::SmallVec<[Value<'p>; 6]>;

/// The fixed cost of calling a built-in, in instructions.
pub(super) const NATIVE_INSTRUCTIONS: u64 = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flow {
    /// Continue with the next op.
    Next,
    /// Continue with the op stored in the frame.
    Jump,
    /// Continue in another frame.
    Call,
}

/// A callback, resolved once so that a built-in can call it repeatedly.
pub(crate) struct Callback<'p> {
    function: Value<'p>,
    called: Option<(&'p Ops, Captured<'p>)>,
    /// The offset at which the script called the built-in, for instruction counting.
    counted: u32,
}

/// Returns how many of the arguments the function has parameters for.
#[inline(always)]
fn used_arguments(ops: &Ops, arguments: usize) -> usize {
    if ops.has_rest {
        arguments
    } else {
        usize::from(ops.parameters).min(arguments)
    }
}

impl<'p> Machine<'p> {
    /// Calls a closure, frozen function, built-in or host value, and returns its result.
    #[inline]
    pub fn call(
        &mut self,
        function: &Value<'p>,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        if self.is_standard() {
            self.call_standard(function, arguments)
        } else {
            self.call_with_receiver(function, &Value::Undefined, arguments)
        }
    }

    #[inline(never)]
    fn call_standard(
        &mut self,
        function: &Value<'p>,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        let is_frozen = |value: &Value<'p>| matches!(value, Value::Frozen(_));
        if (is_frozen(function) || arguments.iter().any(is_frozen))
            && !matches!(function, Value::Host(_) | Value::Frozen(Data::Address(_)))
        {
            return self.call_adopted(*function, arguments);
        }
        self.call_with_receiver(function, &Value::Undefined, arguments)
    }

    /// Calls a function with a receiver. In a restricted program, only built-ins can access it.
    pub fn call_with_receiver(
        &mut self,
        function: &Value<'p>,
        receiver: &Value<'p>,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        match *function {
            Value::Closure(_) | Value::Frozen(Data::Function(_)) => {
                self.call_script(*function, arguments)
            }
            Value::Node(id) => self.call_node(id, *receiver, arguments),
            Value::Host(host) => self.call_host(host, arguments),
            Value::Native(native) => {
                self.enter_native()?;
                let result = self.call_native(native, receiver, arguments);
                self.native_depth -= 1;
                result
            }
            _ => self.call_other(*function, arguments, Value::Undefined),
        }
    }

    /// Increments `native_depth`. The caller must decrement it when the call returns.
    #[inline(always)]
    pub(super) fn enter_native(&mut self) -> Result<(), Trap> {
        if self.native_depth >= self.limits.native_depth {
            return Err(self.limit_exceeded(codes::LIMIT_CALL_DEPTH, Limit::NativeDepth));
        }
        self.native_depth += 1;
        Ok(())
    }

    #[inline(always)]
    fn call_script(
        &mut self,
        function: Value<'p>,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        let Some(called) = self.script_function(function) else {
            return Err(self.not_a_function(&function, None));
        };
        self.enter_native()?;
        let at = self.stack.len();
        let wanted = used_arguments(called.0, arguments.len());
        self.stack.set_top(at + 1 + wanted);
        self.stack[at] = function;
        for (index, argument) in arguments[..wanted].iter().enumerate() {
            self.stack[at + 1 + index] = argument.by_words();
        }
        let counted = self.frame.counted();
        self.run_call(called, (at, wanted), counted)
    }

    /// `call_script`, for callers that need no copy of its code.
    #[inline(never)]
    pub(super) fn call_closure(
        &mut self,
        function: Value<'p>,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        self.call_script(function, arguments)
    }

    /// Evaluates a fragment of the function of `closure` on a copy of the slots of a call.
    pub fn call_fragment(
        &mut self,
        fragment: &'p Fragment,
        closure: Value<'p>,
        slots: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        let captured = closure.as_node().map_or(Captured::Nothing, Captured::Node);
        self.enter_native()?;
        let at = self.stack.len();
        self.stack.push(closure);
        self.stack.extend_from_slice(slots);
        let counted = self.frame.counted();
        self.run_call((&fragment.0, captured), (at, slots.len()), counted)
    }

    /// Resolves a function for repeated calls with `call_back`.
    #[inline]
    pub(crate) fn callback(&self, function: &Value<'p>) -> Callback<'p> {
        Callback {
            function: *function,
            called: self.script_function(*function),
            counted: self.frame.counted(),
        }
    }

    #[inline(always)]
    pub(crate) fn call_back<const COUNT: usize>(
        &mut self,
        callback: &Callback<'p>,
        arguments: [Value<'p>; COUNT],
    ) -> Result<Value<'p>, Trap> {
        let Some(called) = callback.called else {
            return self.call(&callback.function, &arguments);
        };
        self.enter_native()?;
        let at = self.stack.len();
        self.stack.set_top(at + 1 + COUNT);
        self.stack[at] = callback.function;
        for (index, argument) in arguments.into_iter().enumerate() {
            self.stack[at + 1 + index] = argument;
        }
        let wanted = used_arguments(called.0, COUNT);
        self.run_call(called, (at, wanted), callback.counted)
    }

    /// Runs the script function at stack position `at` to completion. Its arguments follow it on the stack.
    #[inline(always)]
    fn run_call(
        &mut self,
        called: (&'p Ops, Captured<'p>),
        (at, arguments): (usize, usize),
        counted: u32,
    ) -> Result<Value<'p>, Trap> {
        let (floor, handlers) = (self.frames.len(), self.handlers.len());
        let result = match self.prepare(called, at, arguments, counted) {
            Ok(call) => self.run(&call, counted, floor, handlers),
            Err(trap) => Err(trap),
        };
        self.native_depth -= 1;
        self.stack.set_known_top(at);
        result
    }

    #[inline(always)]
    pub(super) fn script_function(&self, function: Value<'p>) -> Option<(&'p Ops, Captured<'p>)> {
        match function {
            Value::Closure(id) => Some((self.heap.closure(id).ops, Captured::Closure(id))),
            Value::Node(id) => self.closure_of(id),
            Value::Frozen(Data::Function(function)) => {
                let code = self.code;
                let ops = code.ops(function.function.0);
                Some((ops, Captured::Frozen(function)))
            }
            _ => None,
        }
    }

    /// Starts a call to the function at stack position `at`, which its arguments follow. A script function gets a new
    /// frame; any other function runs immediately. The result replaces the function on the stack.
    pub(super) fn start_call(
        &mut self,
        at: usize,
        arguments: usize,
        receiver: Value<'p>,
    ) -> Result<Flow, Trap> {
        let function = self.stack[at].by_words();
        match self.script_function(function) {
            Some(called) => {
                self.pass_receiver(called.0, receiver, Value::Undefined);
                let waiting = self.suspended(self.frame.counted());
                let call = self.open(called, at, arguments, waiting)?;
                self.set_current(&call);
                Ok(Flow::Call)
            }
            None if function.as_node().is_some_and(|id| self.forwards(id)) => {
                self.start_forwarded(at, arguments, receiver)
            }
            None => self.call_non_script(function, (at, arguments), receiver),
        }
    }

    /// The shortcut of `start_call`. Calls `function arguments…` at stack position `at`.
    #[inline(always)]
    pub(super) fn call_op(
        &mut self,
        at: usize,
        arguments: usize,
        counted: u32,
    ) -> Result<(), Trap> {
        if let Value::Node(id) = self.stack[at]
            && let Some(ops) = self.ops_of(id)
        {
            return self.enter((ops, id), at, arguments, counted);
        }
        self.set_frame_top();
        self.other_call_op(at, arguments, Value::Undefined)
    }

    /// Like `call_op`, for any function but a closure.
    #[inline(always)]
    fn other_call_op(
        &mut self,
        at: usize,
        arguments: usize,
        receiver: Value<'p>,
    ) -> Result<(), Trap> {
        match self.stack[at].as_node() {
            Some(id) if self.try_call_native((id, receiver), at, (at + 1, arguments))? => Ok(()),
            _ => self.start_call(at, arguments, receiver).map(drop),
        }
    }

    /// Makes the closure at stack position `at` the current call. Its caller is at instruction offset `counted`.
    #[inline(always)]
    fn enter(
        &mut self,
        (ops, id): (&'p Ops, HeapId),
        at: usize,
        arguments: usize,
        counted: u32,
    ) -> Result<(), Trap> {
        let call = self.prepare((ops, Captured::Node(id)), at, arguments, counted)?;
        self.frames.push(self.suspended(counted));
        self.switch_to(&call);
        Ok(())
    }

    /// Calls a value that is not a script function, with arguments from the stack.
    #[inline(never)]
    pub(super) fn call_non_script(
        &mut self,
        function: Value<'p>,
        (at, arguments): (usize, usize),
        receiver: Value<'p>,
    ) -> Result<Flow, Trap> {
        let result = self.with_arguments(at + 1, arguments, |machine, arguments| {
            machine.call_other(function, arguments, receiver)
        })?;
        self.stack.set_result(at, &result);
        Ok(Flow::Next)
    }

    /// Passes `count` values from the stack to `call`, without allocating for the usual counts.
    #[inline]
    pub(super) fn with_arguments(
        &mut self,
        from: usize,
        count: usize,
        call: impl FnOnce(&mut Self, &[Value<'p>]) -> Result<Value<'p>, Trap>,
    ) -> Result<Value<'p>, Trap> {
        match count {
            0 => call(self, &[]),
            1 => {
                let arguments = [self.stack[from].by_words()];
                call(self, &arguments)
            }
            2 => {
                let arguments = [self.stack[from].by_words(), self.stack[from + 1].by_words()];
                call(self, &arguments)
            }
            _ => {
                let arguments = Arguments::from_slice(self.stack.values(from, count));
                call(self, &arguments)
            }
        }
    }

    /// Calls a value that is not a script function.
    fn call_other(
        &mut self,
        function: Value<'p>,
        arguments: &[Value<'p>],
        receiver: Value<'p>,
    ) -> Result<Value<'p>, Trap> {
        match function {
            Value::Native(native) => self.call_native(native, &receiver, arguments),
            Value::Node(id) => self.call_built_in(id, receiver, arguments),
            Value::Host(host) => self.call_host(host, arguments),
            Value::Frozen(Data::Address(address)) => {
                self.host.call_address(self, address, arguments)
            }
            other => Err(self.not_a_function(&other, None)),
        }
    }

    fn call_host(&mut self, function: HostRef, arguments: &[Value<'p>]) -> Result<Value<'p>, Trap> {
        if function == HostRef::EXPIRED {
            return Err(self.host.misuse(self, function, Misuse::Call));
        }
        let result = self.host.call(self, function, arguments)?;
        self.adopt(result)
    }

    /// Like `call_native_at`, for one of the code's built-ins.
    #[inline(never)]
    pub(super) fn native_call_op(
        &mut self,
        at: usize,
        arguments: usize,
        native: u32,
    ) -> Result<(), Trap> {
        self.set_frame_top();
        self.call_native_at(self.code.links.natives[native as usize], at, arguments)
    }

    /// Calls a built-in with the arguments at stack position `at`, and stores the result there.
    #[inline]
    pub(super) fn call_native_at(
        &mut self,
        native: NativeIndex,
        at: usize,
        arguments: usize,
    ) -> Result<(), Trap> {
        let result = self.with_arguments(at, arguments, |machine, arguments| {
            machine.call_native(native, &Value::Undefined, arguments)
        })?;
        self.stack.set_result(at, &result);
        Ok(())
    }

    #[inline]
    pub(super) fn call_native(
        &mut self,
        native: NativeIndex,
        receiver: &Value<'p>,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        self.spend(NATIVE_INSTRUCTIONS)?;
        let native = self.natives.get(native);
        if !native.takes_host && !self.is_standard() {
            for value in [receiver].into_iter().chain(arguments) {
                if let Value::Host(host) = value {
                    return Err(self.host.misuse(self, *host, Misuse::Argument(native.name)));
                }
            }
        }
        (native.run)(self, receiver, arguments)
    }

    /// Looks up a method of the receiver at stack position `at` and starts the call.
    pub(super) fn call_method(
        &mut self,
        key: u32,
        at: usize,
        arguments: usize,
    ) -> Result<Flow, Trap> {
        let receiver = self.stack[at];
        if let Some(native) = self.built_in_method(&receiver, key) {
            let result = self.with_arguments(at + 1, arguments, |machine, arguments| {
                machine.call_native(native, &receiver, arguments)
            })?;
            self.stack.set_result(at, &result);
            return Ok(Flow::Next);
        }
        let function = self.property_by_key(&receiver, key)?;
        if !function.is_function() && !matches!(function, Value::Host(_)) {
            let name = self.code.keys[key as usize].clone();
            return Err(self.not_a_function(&receiver, Some(&name)));
        }
        self.stack[at] = function;
        self.start_call(at, arguments, receiver)
    }

    /// The shortcut of `call_method`. Calls a method of `receiver arguments…` at stack position `at`.
    #[inline(never)]
    pub(super) fn method_call_op(
        &mut self,
        at: usize,
        arguments: usize,
        key: u32,
        site: &Site,
    ) -> Result<(), Trap> {
        let (receiver, meter) = (self.stack[at].by_words(), self.meter);
        self.set_frame_top();
        let id = match self.try_method(receiver, site) {
            Some(Value::Node(id)) if id.is_marked() => id,
            _ => {
                self.meter = meter;
                return self.call_method(key, at, arguments).map(drop);
            }
        };
        self.stack[at] = Value::Node(id);
        let Some(ops) = self.ops_of(id) else {
            return self.other_call_op(at, arguments, receiver);
        };
        self.pass_receiver(ops, receiver, Value::Undefined);
        self.enter((ops, id), at, arguments, self.frame.counted())
    }

    /// Starts a call with the stack layout `receiver function arguments…` at position `at`.
    pub(super) fn call_with_receiver_at(
        &mut self,
        at: usize,
        arguments: usize,
    ) -> Result<Flow, Trap> {
        let Value::Native(native) = self.stack[at + 1] else {
            self.stack.set_known_top(at + 2 + arguments);
            return self.call_with_receiver_from_stack(arguments);
        };
        let receiver = self.stack[at];
        let result = self.with_arguments(at + 2, arguments, |machine, arguments| {
            machine.call_native(native, &receiver, arguments)
        })?;
        self.stack.set_result(at, &result);
        Ok(Flow::Next)
    }

    /// The shortcut of `call_with_receiver_at`. Calls `receiver function arguments…` at stack position `at`.
    #[inline(never)]
    pub(super) fn receiver_call_op(&mut self, at: usize, arguments: usize) -> Result<(), Trap> {
        let receiver = self.stack[at].by_words();
        // The position of a callback's frame affects the memory that the stack is charged.
        self.stack.set_known_top(at + 1 + arguments);
        if let Value::Node(id) = self.stack[at + 1] {
            if let Some(ops) = self.ops_of(id) {
                self.stack.shift_down(at, 1 + arguments);
                self.pass_receiver(ops, receiver, Value::Undefined);
                return self.enter((ops, id), at, arguments, self.frame.counted());
            }
            if self.try_call_native((id, receiver), at, (at + 2, arguments))? {
                return Ok(());
            }
        }
        self.call_with_receiver_at(at, arguments).map(drop)
    }

    /// Starts a call with `receiver function arguments…` on top of the stack.
    pub(super) fn call_with_receiver_from_stack(&mut self, arguments: usize) -> Result<Flow, Trap> {
        let at = self.stack.len() - arguments - 2;
        let receiver = self.stack.remove(at);
        self.start_call(at, arguments, receiver)
    }

    /// Starts a call with `function arguments…` on top of the stack.
    pub(super) fn call_from_stack(&mut self, arguments: usize) -> Result<Flow, Trap> {
        let at = self.stack.len() - arguments - 1;
        self.start_call(at, arguments, Value::Undefined)
    }

    /// Replaces the array on top of the stack with its items, and returns their number.
    pub(super) fn spread_arguments(&mut self) -> Result<usize, Trap> {
        let array = self.stack.pop();
        if let Value::Node(id) = array {
            let arguments = self.fields(id, 0)?;
            self.stack.extend_from_slice(&arguments);
            return Ok(arguments.len());
        }
        let Value::Array(id) = array else {
            return Err(self.type_error("the arguments are not an array"));
        };
        let count = self.heap.array(id).len();
        self.charge(count * 16)?;
        self.stack.extend_from_slice(self.heap.array(id));
        Ok(count)
    }
}
