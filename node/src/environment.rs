//! Repairs `TROUPE_*` variables that were loaded from a file with Windows line endings.
//!
//! Such a value ends in an invisible carriage return, which would become part of a namespace or path.

use std::ffi::OsString;
use std::path::Path;

/// Returns the variables that end in a carriage return, each with its corrected value.
///
/// A value that names an existing path is left alone.
pub fn corrections(
    variables: impl Iterator<Item = (OsString, OsString)>,
) -> Vec<(OsString, String)> {
    let corrections = variables.filter_map(|(name, value)| {
        let intended = value.to_str()?.strip_suffix('\r')?;
        // Keep the value if such a path exists: a node may already use a data directory whose name ends in `\r`.
        let is_repaired = name.to_str()?.starts_with("TROUPE_") && !Path::new(&value).exists();
        is_repaired.then(|| (name, intended.to_owned()))
    });
    corrections.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_carriage_return_is_dropped_unless_the_path_exists() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data\r");
        std::fs::create_dir(&data).unwrap();
        let variables = [
            ("TROUPE_NAMESPACE", "shop\r"),
            ("TROUPE_CLUSTER", "shop"),
            ("TROUPE_DATA", data.to_str().unwrap()),
            ("OTHER", "text\r"),
        ];
        let variables = variables.map(|(name, value)| (name.into(), value.into()));
        let expected = [(OsString::from("TROUPE_NAMESPACE"), "shop".to_owned())];
        assert_eq!(corrections(variables.into_iter()), expected);
    }
}
