//! The port through which the compiler reads files, and its implementations in memory.

use std::cell::RefCell;
use std::collections::BTreeMap;

use super::path;

/// The values of `process.env`, by name.
pub type Variables = BTreeMap<String, String>;

/// The files that a script can import, addressed by `/`-separated paths from a root directory.
pub trait Files {
    /// Returns the contents of a file.
    ///
    /// # Errors
    /// Returns an error if the file is missing, unreadable, outside the root or not UTF-8.
    fn read(&self, path: &str) -> Result<String, FileError>;

    /// Returns the paths of the files in a directory, for spelling suggestions. The empty string is the root.
    fn list(&self, directory: &str) -> Vec<String>;

    /// Returns the directory of the package that the files in `directory` import as `name`. One installed copy of a
    /// package must always have the same path.
    ///
    /// By default this is the nearest `node_modules/NAME`, up to the root, that has a `package.json` or an `index.js`.
    fn package(&self, directory: &str, name: &str) -> Option<String> {
        let installed = |parent| path::child(parent, &format!("node_modules/{name}"));
        path::ancestors(directory).map(installed).find(|package| {
            let has = |file: &&str| self.read(&path::child(package, file)).is_ok();
            ["package.json", "index.js"].iter().any(has)
        })
    }

    /// Returns the environment of the project manifest whose variables apply.
    fn environment(&self) -> Option<&str> {
        None
    }

    /// Returns the variables that add to or replace those of the manifest, for a program with these declarations.
    fn variables(&self, _: &Declarations) -> Variables {
        Variables::new()
    }

    /// Returns the salt of the cluster's placeholders, if the program is for a cluster.
    fn salt(&self) -> Option<[u8; 16]> {
        None
    }
}

/// A variable whose value each deploy must give.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Required {
    /// An ordinary variable.
    Plain,
    /// A secret that scripts can read, and that nodes hide.
    ReadableSecret,
}

/// What decides whether a program may contain a variable from the command line.
#[derive(Clone, Debug, Default)]
pub struct Declarations {
    /// The manifest's values and placeholders.
    pub values: Variables,
    /// The variables that the manifest declares without a value.
    pub required: BTreeMap<String, Required>,
}

/// An error reading an imported file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FileError {
    /// The file does not exist.
    #[error("no such file")]
    Missing,
    /// A symbolic link points outside the root.
    #[error("the file is outside the script directory")]
    Outside,
    /// The file is not UTF-8.
    #[error("the file is not valid UTF-8")]
    NotText,
    /// The file exists but cannot be read.
    #[error("{0}")]
    Unreadable(String),
}

impl Files for BTreeMap<String, String> {
    fn read(&self, path: &str) -> Result<String, FileError> {
        self.get(path).cloned().ok_or(FileError::Missing)
    }

    fn list(&self, directory: &str) -> Vec<String> {
        let within = |path: &&String| path::directory(path) == directory;
        self.keys().filter(within).cloned().collect()
    }
}

/// Everything that resolution read, from which another machine builds the same programs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileSet {
    /// The contents of each file, by its path.
    pub texts: BTreeMap<String, String>,
    /// The directory of each package, by the importing directory and the package's name. If this is empty, packages are
    /// looked up in the `node_modules` directories among the files.
    pub packages: BTreeMap<(String, String), String>,
    /// The selected environment of the project manifest.
    pub environment: Option<String>,
    /// The variables that add to or replace those of the manifest.
    pub variables: Variables,
    /// The salt of the cluster's placeholders.
    pub salt: Option<[u8; 16]>,
}

impl Files for FileSet {
    fn read(&self, path: &str) -> Result<String, FileError> {
        self.texts.read(path)
    }

    fn list(&self, directory: &str) -> Vec<String> {
        self.texts.list(directory)
    }

    fn package(&self, directory: &str, name: &str) -> Option<String> {
        if self.packages.is_empty() {
            return self.texts.package(directory, name);
        }
        let key = (directory.to_owned(), name.to_owned());
        self.packages.get(&key).cloned()
    }

    fn environment(&self) -> Option<&str> {
        self.environment.as_deref()
    }

    fn variables(&self, _: &Declarations) -> Variables {
        self.variables.clone()
    }

    fn salt(&self) -> Option<[u8; 16]> {
        self.salt
    }
}

/// Collects the successful results of another `Files`.
pub(super) struct Recorder<'f> {
    pub(super) files: &'f dyn Files,
    pub(super) set: RefCell<FileSet>,
}

impl Files for Recorder<'_> {
    fn read(&self, path: &str) -> Result<String, FileError> {
        let text = self.files.read(path)?;
        let mut set = self.set.borrow_mut();
        set.texts.insert(path.to_owned(), text.clone());
        Ok(text)
    }

    fn list(&self, directory: &str) -> Vec<String> {
        self.files.list(directory)
    }

    fn package(&self, directory: &str, name: &str) -> Option<String> {
        let package = self.files.package(directory, name)?;
        let key = (directory.to_owned(), name.to_owned());
        self.set.borrow_mut().packages.insert(key, package.clone());
        Some(package)
    }

    fn environment(&self) -> Option<&str> {
        self.files.environment()
    }
}
