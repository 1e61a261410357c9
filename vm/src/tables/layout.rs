//! [`Layout`]: the options of a table that decide how its rows are stored.

use js::data::Data;
use js::limits::Limits;
use js::text::Text;
use serde::{Deserialize, Serialize};

use super::keys::{self, ABOVE, KEY_BYTES_MAX, OWN};
use super::row::Row;

const ROW_BYTES_MAX: u64 = 512 << 10;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Index {
    pub(super) name: String,
    properties: Vec<String>,
}

/// The indexes of a table, and the version of its rows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Layout {
    /// The form in which the heap has it: `[version, migrate, [name, property, …], …]`.
    pub(super) json: String,
    pub(super) version: u32,
    /// The source of the `migrate` that has led to that version.
    pub(super) migrate: String,
    pub(super) indexes: Vec<Index>,
}

/// The reason why a key or a row cannot be stored.
pub(super) enum Refusal {
    Invalid(String),
    TooLarge(String),
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (Refusal::Invalid(reason) | Refusal::TooLarge(reason)) = self;
        formatter.write_str(reason)
    }
}

fn check_length(key: Vec<u8>) -> Result<Vec<u8>, Refusal> {
    if key.len() > KEY_BYTES_MAX {
        let message = format!("a key of a table or an index has at most {KEY_BYTES_MAX} bytes");
        return Err(Refusal::TooLarge(message));
    }
    Ok(key)
}

pub(super) fn own_key(key: &Data) -> Result<Vec<u8>, Refusal> {
    let invalid = || {
        Refusal::Invalid(
            "the key of a row must be a string, a number, or an array of them".to_owned(),
        )
    };
    check_length(keys::own(key).ok_or_else(invalid)?)
}

impl Layout {
    pub(super) fn parse(json: &Text) -> Option<Layout> {
        let json = json.to_string_lossy();
        let parts = Data::from_plain_json(&json, &Limits::default()).ok()?;
        let [Data::Number(version), Data::Text(migrate), indexes @ ..] = parts.as_array()? else {
            return None;
        };
        let indexes = indexes.iter().map(|index| {
            let names = index.as_array()?.iter().filter_map(Data::as_text);
            let mut names = names.map(Text::to_string_lossy);
            Some(Index {
                name: names.next()?,
                properties: names.collect(),
            })
        });
        Some(Layout {
            version: *version as u32,
            migrate: migrate.to_string_lossy(),
            indexes: indexes.collect::<Option<_>>()?,
            json,
        })
    }

    /// Returns the layout of a table without options.
    pub(super) fn plain() -> Layout {
        Layout::parse(&r#"[1,""]"#.into()).unwrap_or_default()
    }

    /// Returns this layout for rows that are stored under another. They keep their `migrate` while they keep their version.
    pub(super) fn replacing(&self, stored: &Layout) -> Layout {
        let [old, new] = [self, stored].map(|it| {
            format!(
                "[{},{}",
                it.version,
                Data::text(it.migrate.as_str()).to_json()
            )
        });
        let indexes = self
            .json
            .strip_prefix(&old)
            .filter(|_| self.version == stored.version);
        let replaced = indexes.and_then(|it| Layout::parse(&format!("{new}{it}").as_str().into()));
        replaced.unwrap_or_else(|| self.clone())
    }

    /// Returns the version of its rows.
    #[must_use]
    pub fn version(&self) -> u32 {
        self.version
    }

    /// Returns whether both store rows alike.
    #[must_use]
    pub fn is_like(&self, other: &Layout) -> bool {
        self.version == other.version && self.indexes == other.indexes
    }

    /// Iterates over the names of the indexes.
    pub fn index_names(&self) -> impl Iterator<Item = &str> {
        self.indexes.iter().map(|it| it.name.as_str())
    }

    /// Encodes a row with its keys in the indexes.
    pub(super) fn row(&self, key: &[u8], value: &Data) -> Result<Row, Refusal> {
        let in_index = |(number, index): (u8, &Index)| {
            let mut bytes = vec![number];
            for path in &index.properties {
                let nested = || {
                    path.split('.')
                        .try_fold(value, |it, name| it.property(name))
                };
                let part = value
                    .property(path)
                    .or_else(nested)
                    .unwrap_or(&Data::Undefined);
                keys::push_indexed(&mut bytes, part).ok_or_else(|| {
                    Refusal::Invalid(format!(
                        "the index `{}` cannot sort by this value of `{path}`; it needs a string, a number, a boolean, a date \
                         or nothing",
                        index.name
                    ))
                })?;
            }
            bytes.extend_from_slice(key.get(1..).unwrap_or_default());
            check_length(bytes)
        };
        let index_keys: Result<Vec<_>, _> = (1..).zip(&self.indexes).map(in_index).collect();
        let row = Row::new(&index_keys?, value);
        if row.size() > ROW_BYTES_MAX {
            let message = format!(
                "a row has at most 512 KiB, and this one has {} KiB",
                row.size().div_ceil(1024)
            );
            return Err(Refusal::TooLarge(message));
        }
        Ok(row)
    }

    /// Returns the bounds of the keys that begin with `prefix`, in an index or else in the table itself.
    pub(super) fn bounds(
        &self,
        index: Option<&str>,
        prefix: Option<&Data>,
    ) -> Result<[Vec<u8>; 2], String> {
        let mut indexes = (1..).zip(&self.indexes);
        let index = index.map(|name| {
            let found = indexes.find(|(_, it)| it.name == name);
            found.ok_or_else(|| format!("the table has no index `{name}`"))
        });
        let index = index.transpose()?;
        let mut first = vec![index.map_or(OWN, |(number, _)| number)];
        match (prefix, index) {
            (None, _) => {}
            (Some(prefix), None) => keys::push_prefix(&mut first, prefix)
                .ok_or("a bound must be a string, a number, or an array of them")?,
            (Some(prefix), Some((_, index))) => index.push_bound(&mut first, prefix).ok_or_else(|| {
                format!(
                    "a bound of `{}` must be [{}], its beginning, or that with the key of a row",
                    index.name,
                    index.properties.join(", ")
                )
            })?,
        }
        let above = [&first[..], &[ABOVE]].concat();
        Ok([first, above])
    }
}

impl Index {
    fn push_bound(&self, bytes: &mut Vec<u8>, prefix: &Data) -> Option<()> {
        let parts = keys::elements(prefix).unwrap_or(std::slice::from_ref(prefix));
        let (values, rest) = parts.split_at(parts.len().min(self.properties.len()));
        values
            .iter()
            .try_for_each(|it| keys::push_indexed(bytes, it))?;
        match rest {
            [] => {}
            [key] => bytes.extend_from_slice(&keys::own(key)?[1..]),
            _ => return None,
        }
        Some(())
    }
}
