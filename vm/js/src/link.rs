//! Links verified code against this binary's built-ins, so that a missing built-in is an error at load time.

use std::sync::{Arc, OnceLock};

use crate::builtins::{REMOVE_PROTOTYPE, math, standard};
use crate::bytecode::Code;
use crate::bytecode::ops::{self, Marks};
use crate::bytecode::standard::FileOrigin;
use crate::bytecode::verify;
use crate::data::{DecodeError, FunctionIndex, PositionCache};
use crate::image::{Base, Key, Names};
use crate::limits::Limits;
use crate::machine::Machine;
use crate::machine::host::Host;
use crate::machine::memory::Memory;
use crate::machine::natives::Natives;
use crate::observation::Observer;
use crate::restricted::NATIVES;
use crate::semantics;

impl Code {
    /// Returns the built-ins of the code's object model.
    #[inline]
    pub fn built_ins(&self) -> &'static Natives {
        match self.standard {
            Some(_) => &standard::NATIVES,
            None => &NATIVES,
        }
    }

    /// Returns the context in which the nodes of a standard program are encoded.
    pub fn image_context(&self) -> crate::image::Context<'_> {
        crate::image::Context {
            natives: &*standard::NATIVES,
            functions: self.functions.len(),
            names: &self.links.interned,
        }
    }

    /// Returns whether the keys are distinct and not array indices, so that an object literal preserves their order.
    fn is_plain(&self, keys: &[u32]) -> bool {
        let name = |key: &u32| self.keys.get(*key as usize);
        let differs = |at: usize| !keys[..at].iter().any(|key| name(key) == name(&keys[at]));
        let is_name = |key: &u32| name(key).is_some_and(|name| name.array_index().is_none());
        (0..keys.len()).all(differs) && keys.iter().all(is_name)
    }

    /// Resolves built-in names. Call this after verification and before running the code. Fails
    /// with the name of any built-in that this binary does not have.
    pub fn link(&mut self) -> Result<(), String> {
        let natives = self
            .natives
            .iter()
            .map(|name| self.built_ins().find(name).ok_or_else(|| name.clone()));
        self.links.natives = natives.collect::<Result<_, _>>()?;
        let mut names = self.natives.iter();
        self.links.has_bare_objects = names.any(|name| name == REMOVE_PROTOTYPE);
        let numeric = self.natives.iter();
        let numeric = numeric.map(|name| math::of_one_number(name));
        self.links.numeric = numeric.collect();
        let plain = self.templates.iter().map(|keys| self.is_plain(keys));
        self.links.plain_templates = plain.collect();
        // A standard program looks methods up in prototypes, which it can modify.
        let methods = |name| {
            if self.standard.is_some() {
                Default::default()
            } else {
                NATIVES.methods(name)
            }
        };
        self.links.methods = self.keys.iter().map(methods).collect();
        let names = self.keys.iter().cloned();
        self.links.names = names.map(|name| (name, PositionCache::default())).collect();
        if self.standard.is_some() {
            self.links.interned = Names::of(&self.keys);
        }
        let length = self.keys.iter().position(|key| *key == *"length");
        self.links.length = length.map(|at| at as u32);
        self.links.ops = vec![OnceLock::new(); self.functions.len()];
        self.links.lines.take();
        Ok(())
    }

    /// Translates the script's own functions again, so that they report each statement to the host.
    pub fn link_statements(&mut self) {
        self.link_marks(false);
    }

    /// Translates the script's own functions again, so that they report to an observer.
    pub fn link_observer(&mut self, observer: Arc<Observer>) {
        self.link_marks(true);
        self.links.observer = Some(observer);
    }

    fn link_marks(&mut self, reads: bool) {
        for at in 0..self.functions.len() {
            let index = FunctionIndex(at as u32);
            if let Some(details) = self.details(index)
                && (!details.statements.is_empty() || reads && details.origin == FileOrigin::Script)
                && let Ok(heights) = verify::heights(self, index.0)
            {
                let statements = &details.statements;
                let ops = ops::translate(self, index, &heights, Marks { statements, reads });
                self.links.ops[at] = Box::new(ops).into();
            }
        }
    }

    /// Makes the interpreter run every op with its general method, so that a test can compare the shortcuts with it.
    #[cfg(debug_assertions)]
    pub fn disable_shortcuts(&mut self) {
        self.links.has_no_shortcuts = true;
    }

    /// Decodes the base of a standard program, or creates the one on which its modules are evaluated.
    pub fn link_base(&mut self) -> Result<(), DecodeError> {
        let Some(standard) = &self.standard else {
            return Ok(());
        };
        let base = if standard.base.is_empty() {
            Base::initial(&standard::REALM, standard.variables.len())
        } else {
            Base::decode(&standard.base, self.image_context())?
        };
        self.links.base = Some(Arc::new(base));
        let keys: Vec<Key> = self.keys.iter().cloned().map(Key::from).collect();
        let filter = |template: &[u32]| {
            let masks = template
                .iter()
                .map(|key| keys[*key as usize].slot().key_mask());
            masks.fold(0, |filter, mask| filter | mask)
        };
        self.links.template_filters = self.templates.iter().map(|it| filter(it)).collect();
        self.links.property_keys = keys;
        Ok(())
    }
}

impl<'p> Machine<'p> {
    /// Creates an interpreter with all built-ins and the latest semantics.
    #[inline]
    pub fn new(
        code: &'p Code,
        host: &'p dyn Host<'p>,
        limits: &'p Limits,
        memory: &'p Memory,
    ) -> Machine<'p> {
        Machine::with(
            code.built_ins(),
            code,
            host,
            limits,
            memory,
            semantics::LATEST,
        )
    }
}
