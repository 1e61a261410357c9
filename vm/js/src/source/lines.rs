//! An index of line starts, which locates an offset without scanning the text. Scripts create many stack traces.

use super::{Lookup, Position, Source, Sources};

/// The line length up to which columns count characters. In longer lines, which are minified, they count bytes.
const COUNTED_MAX: usize = 512;

/// The offsets at which the lines of a program start.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lines {
    lines: Vec<u32>,
}

impl Lines {
    pub(crate) fn of(sources: &Sources) -> Lines {
        let (mut index, mut base) = (Lines::default(), 0u32);
        for source in sources.iter() {
            index.lines.push(base);
            let breaks = memchr::memchr_iter(b'\n', source.text.as_bytes());
            index
                .lines
                .extend(breaks.map(|at| base.saturating_add(at as u32 + 1)));
            base = base.saturating_add(super::extent(source));
        }
        index
    }

    /// Like [`Sources::locate`].
    pub(crate) fn locate<'s>(
        &self,
        sources: &'s Sources,
        offset: u32,
    ) -> Option<(&'s Source, Position)> {
        let (source, base) = sources.file_at(offset)?;
        let first = self.lines.partition_point(|start| *start < base);
        let line = self
            .lines
            .partition_point(|start| *start <= offset)
            .checked_sub(1)?;
        let before = (self.lines[line] - base) as usize..(offset - base) as usize;
        let counted = source
            .text
            .get(before.clone())
            .filter(|text| text.len() <= COUNTED_MAX);
        let column = counted.map_or(before.len(), |text| text.chars().count()) as u32 + 1;
        Some((
            source,
            Position {
                line: (line - first) as u32 + 1,
                column,
            },
        ))
    }
}
