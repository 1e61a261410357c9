//! Case-insensitive comparison, following ECMAScript's `Canonicalize`.
//!
//! Unicode mode uses simple case folding. Otherwise a character maps to its upper case, if that is a single unit and
//! does not turn a non-ASCII character into an ASCII one.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use icu_casemap::CaseMapper;

use crate::text::unicode::upper_case;

/// The case folding mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fold {
    /// Case-sensitive.
    None,
    /// Upper-casing of UTF-16 units.
    Upper,
    /// Simple case folding of code points.
    Simple,
}

/// Maps each character that has case variants to all of them, including itself.
type CaseVariants = BTreeMap<u32, Vec<u32>>;

static UPPER: LazyLock<CaseVariants> = LazyLock::new(|| variant_table(0x10000, Fold::Upper));
/// No character above this bound has case variants.
static SIMPLE: LazyLock<CaseVariants> = LazyLock::new(|| variant_table(0x1F000, Fold::Simple));

fn variant_table(end: u32, fold: Fold) -> CaseVariants {
    let mut by_form: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for character in 0..end {
        let form = canonical(character, fold);
        if form != character {
            by_form.entry(form).or_default().push(character);
        }
    }
    let mut all = CaseVariants::new();
    for (form, mut group) in by_form {
        // A canonical form that itself maps to another character is not part of its group.
        if canonical(form, fold) == form {
            group.push(form);
        }
        for character in &group {
            all.insert(*character, group.clone());
        }
    }
    all
}

pub(super) fn canonical(character: u32, fold: Fold) -> u32 {
    let Some(letter) = char::from_u32(character) else {
        return character;
    };
    match fold {
        Fold::None => character,
        Fold::Simple => u32::from(CaseMapper::new().simple_fold(letter)),
        Fold::Upper => {
            let mut utf8 = [0; 4];
            let text = letter.encode_utf8(&mut utf8);
            let upper = upper_case(text);
            let mut upper = upper.chars();
            match (upper.next(), upper.next()) {
                (Some(upper), None) => {
                    let upper = u32::from(upper);
                    let leaves = upper > 0xFFFF || (character >= 128 && upper < 128);
                    if leaves { character } else { upper }
                }
                _ => character,
            }
        }
    }
}

/// Returns the case variants of a character including itself, or an empty slice if it has none.
pub(super) fn case_variants(character: u32, fold: Fold) -> &'static [u32] {
    let table = match fold {
        Fold::None => return &[],
        Fold::Upper => &*UPPER,
        Fold::Simple => &*SIMPLE,
    };
    table.get(&character).map_or(&[], Vec::as_slice)
}
