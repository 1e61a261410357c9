//! Lets a new application use the packages that `deploy/package` builds, instead of the SDK's source.
//!
//! The archives are copied into `vendor`, because their names are in no registry.

use std::env::consts::{ARCH, OS};
use std::path::{Path, PathBuf};

use anyhow::Context;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const SOURCE: &str = "vendor/troupe-sdk";

/// The archives of the SDK and of this platform's binary, for npm or for pip.
pub(super) struct Packages {
    directory: PathBuf,
    sdk: String,
    binary: String,
    /// The package that runs the binary, which only npm needs.
    launcher: Option<String>,
}

impl Packages {
    /// Looks in the `named` directory, or else in the one from which this binary was installed.
    pub(super) fn find(named: Option<&Path>, is_python: bool) -> anyhow::Result<Option<Packages>> {
        let find = if is_python {
            Packages::for_pip
        } else {
            Packages::for_npm
        };
        let Some(directory) = named else {
            return Ok(installed_archive().and_then(|archive| find(archive.parent()?)));
        };
        find(directory).map(Some).with_context(|| {
            format!("`{}` lacks the packages of Troupe {VERSION} for {OS} on {ARCH}; build them with deploy/package", directory.display())
        })
    }

    fn for_npm(directory: &Path) -> Option<Packages> {
        let find = |name: &str| {
            Some(format!("troupe-{name}-{VERSION}.tgz")).filter(|it| directory.join(it).is_file())
        };
        Some(Packages {
            directory: directory.to_owned(),
            sdk: find("sdk")?,
            binary: find(&npm_binary())?,
            launcher: Some(find("cli")?),
        })
    }

    fn for_pip(directory: &Path) -> Option<Packages> {
        let find = |name: &str, system: &str, machine: &str| {
            let mut files = directory
                .read_dir()
                .ok()?
                .filter_map(|it| it.ok()?.file_name().into_string().ok());
            let (start, end) = (
                format!("troupe_{name}-{VERSION}-"),
                format!("{machine}.whl"),
            );
            files.find(|it| it.starts_with(&start) && it.contains(system) && it.ends_with(&end))
        };
        Some(Packages {
            directory: directory.to_owned(),
            sdk: find("sdk", "none", "any")?,
            binary: find("cli", OS, machine())?,
            launcher: None,
        })
    }

    /// Copies the archives into a project, and makes its `files` refer to them.
    pub(super) fn add_to(
        &self,
        project: &Path,
        files: &mut Vec<(&str, String)>,
    ) -> anyhow::Result<()> {
        let Packages {
            sdk,
            binary,
            launcher,
            ..
        } = self;
        let vendor = project.join("vendor");
        for name in [sdk, binary].into_iter().chain(launcher) {
            let copied = std::fs::create_dir_all(&vendor)
                .and_then(|()| std::fs::copy(self.directory.join(name), vendor.join(name)));
            copied.with_context(|| format!("cannot copy `{name}` to `{}`", vendor.display()))?;
        }
        files.retain(|(path, _)| !path.starts_with(SOURCE));
        // The binary is optional, so that the project also installs on other platforms.
        for (path, text) in files {
            match (*path, launcher) {
                ("package.json", Some(launcher)) => {
                    let start = "\"devDependencies\": {\n";
                    let added = format!(
                        "\"optionalDependencies\": {{\n    \"@troupe/{}\": \"file:vendor/{binary}\"\n  }},\n  \
                         {start}    \"@troupe/cli\": \"file:vendor/{launcher}\",\n",
                        npm_binary()
                    );
                    *text = text
                        .replace(&format!(", \"file:{SOURCE}\": true"), "")
                        .replace(SOURCE, &format!("vendor/{sdk}"))
                        .replace(start, &added);
                }
                ("requirements.txt", None) => {
                    let marker = format!(
                        "sys_platform == '{}' and platform_machine == '{}'",
                        system(),
                        machine()
                    );
                    *text = text.replace(
                        SOURCE,
                        &format!("vendor/{sdk}\n./vendor/{binary} ; {marker}"),
                    );
                }
                ("README.md", _) => *text = text.replace(SOURCE, "vendor"),
                _ => {}
            }
        }
        Ok(())
    }
}

/// Returns the name of the operating system in Node.js and Python.
fn system() -> &'static str {
    if OS == "macos" { "darwin" } else { OS }
}

/// Returns the name of the processor in Python.
fn machine() -> &'static str {
    if (OS, ARCH) == ("macos", "aarch64") {
        "arm64"
    } else {
        ARCH
    }
}

fn npm_binary() -> String {
    format!(
        "cli-{}-{}",
        system(),
        ARCH.replace("x86_64", "x64").replace("aarch64", "arm64")
    )
}

/// Returns the file from which npm or pip has installed this binary, according to their records.
fn installed_archive() -> Option<PathBuf> {
    let binary = std::env::current_exe()
        .and_then(std::fs::canonicalize)
        .ok()?;
    let json = |path: PathBuf| {
        std::fs::read_to_string(path)
            .ok()?
            .parse::<serde_json::Value>()
            .ok()
    };
    let of_npm = || {
        let project = binary.ancestors().nth(4)?;
        let lock = json(project.join("node_modules/.package-lock.json"))?;
        let resolved =
            lock["packages"][format!("node_modules/@troupe/{}", npm_binary())]["resolved"]
                .as_str()?;
        Some(project.join(resolved.strip_prefix("file:")?))
    };
    let of_pip = || {
        let mut pythons = binary
            .ancestors()
            .nth(2)?
            .join("lib")
            .read_dir()
            .ok()?
            .flatten();
        let record = format!("site-packages/troupe_cli-{VERSION}.dist-info/direct_url.json");
        let origin = pythons.find_map(|python| json(python.path().join(&record)))?;
        url::Url::parse(origin["url"].as_str()?)
            .ok()?
            .to_file_path()
            .ok()
    };
    of_npm().or_else(of_pip)
}
