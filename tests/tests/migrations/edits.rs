//! The edits that turn one script into the next.

use crate::migrations::random::Random;
use crate::migrations::script::{Form, PLACES, Part, Script};

impl Script {
    /// Makes an edit that changes neither the requests nor the result.
    pub(crate) fn refactor(&mut self, random: &mut Random) {
        let at = random.below(self.parts.len() as u64) as usize;
        let part = &mut self.parts[at];
        match random.below(12) {
            0 | 1 => self.names[random.below(3) as usize] += 1,
            2 => part.name += 1,
            3 | 4 => part.place = random.pick(&PLACES),
            5 | 6 => part.is_restyled ^= true,
            7 => part.has_constant ^= true,
            8 => self.members += 1,
            9 => self.destructures ^= true,
            10 => self.returns_saga ^= true,
            _ => match self.form {
                Form::Act => self.edition = 3 - self.edition,
                Form::Actor => self.has_new_fields = true,
                Form::Workflow | Form::WorkflowClass => part.name += 1,
            },
        }
    }

    /// Makes an edit that may change them. `id` is free for a new part.
    pub(crate) fn change(&mut self, random: &mut Random, id: u64) {
        let count = self.parts.len();
        let [at, other] = [(); 2].map(|()| random.below(count as u64) as usize);
        let part = &mut self.parts[at];
        match random.below(10) {
            0..=2 => part.size = (part.size + random.below(2)) % 3 + 1,
            3 => part.has_currency ^= true,
            4 => part.has_undo ^= true,
            5 => self.parts.insert(at, Part::generate(random, id)),
            6 if count > 1 => drop(self.parts.remove(at)),
            7 | 8 => self.parts.swap(at, other),
            _ => self.result += 100,
        }
    }
}
