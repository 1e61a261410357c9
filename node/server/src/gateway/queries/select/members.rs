//! Gives the expression of a query the getters and private fields of a class, and refuses names that the instance lacks.
//!
//! Only the members that the expression spells out are computed. Any other access fails, so none is silently `undefined`.

use std::collections::BTreeSet;

use vm::data::TooDeep;
use vm::{Data, Program, QueryContext, Worker};

/// Turns the body of a function of `s` and `w` into one that sees the `w.members` of an instance as properties of `s`.
pub fn with_members(body: &str) -> String {
    format!(
        r##"(state, w) => {{
  const {{ members }} = w;
  const s = members === undefined ? state : new Proxy({{ ...state }}, {{
    has: (own, name) => name in own || members.names.includes(name),
    get(own, name) {{
      if (typeof name !== "string" || name in own || name === "toJSON") return own[name];
      if (name in members.errors) throw new Error(members.errors[name]);
      if (name in members.values || members.fields.includes(name)) return members.values[name];
      const known = members.names.join(", ") || "none";
      throw new Error(`it has no field or getter \`${{name}}\`; the known ones are ${{known}}, and a private one is s["#name"]`);
    }},
  }});
  return {body};
}}"##
    )
}

/// The words of an expression, including the names of private fields.
pub(super) struct Words<'a>(BTreeSet<&'a str>);

impl<'a> Words<'a> {
    pub(super) fn of(expression: &'a str) -> Words<'a> {
        let is_part = |letter: char| letter.is_alphanumeric() || "_$#".contains(letter);
        Words(expression.split(|letter| !is_part(letter)).collect())
    }

    pub(super) fn contains(&self, word: &str) -> bool {
        self.0.contains(word)
    }

    /// Returns `w.members` for an instance whose public fields are `state`, or `undefined` if it has no class.
    pub(super) fn members(
        &self,
        run: &Worker,
        program: &Program,
        state: &Data,
        context: &QueryContext<'_>,
    ) -> Result<Data, TooDeep> {
        let class = program.worker(run.name()).and_then(|it| it.class());
        let (Some(class), Data::Object(fields)) = (class, state) else {
            return Ok(Data::Undefined);
        };
        let fields = Vec::from_iter(fields.properties().keys().cloned().map(Data::Text));
        let (mut values, mut errors) = (Vec::new(), Vec::new());
        for name in class.getters.iter().filter(|it| self.contains(it)) {
            match run.query(program, (name, &[]), context, &mut 0) {
                Some(Err(error)) => errors.push((name.as_str().into(), Data::text(error.message))),
                value => values.push((
                    name.as_str().into(),
                    value.and_then(Result::ok).unwrap_or_default(),
                )),
            }
        }
        for name in self.0.iter().filter(|it| it.starts_with('#')) {
            values.extend(run.private_field(name).map(|value| ((*name).into(), value)));
        }
        let getters = class.getters.iter().map(|it| Data::text(it.as_str()));
        Data::object_from([
            (
                "names",
                Data::array(fields.iter().cloned().chain(getters).collect())?,
            ),
            ("fields", Data::array(fields)?),
            ("values", Data::object(values.into_iter().collect())?),
            ("errors", Data::object(errors.into_iter().collect())?),
        ])
    }
}
