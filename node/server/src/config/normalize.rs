//! Normalizes settings: trims whitespace and expands `~`, which a shell leaves as is in files, in quotes and after `=`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::Context;

use super::Config;

impl Config {
    /// Normalizes and validates the settings.
    ///
    /// # Errors
    /// If a value is invalid. The error names the setting and the allowed values.
    pub fn normalized(mut self) -> anyhow::Result<Config> {
        if let Some(url) = &mut self.public_url {
            *url = url.trim().trim_end_matches('/').to_owned();
        }
        let optional = [&mut self.otlp, &mut self.direct, &mut self.direct_advertise];
        let texts = [
            &mut self.cluster,
            &mut self.name,
            &mut self.bus,
            &mut self.http,
        ];
        for text in texts.into_iter().chain(optional.into_iter().flatten()) {
            *text = text.trim().to_owned();
        }
        // Templates produce empty values for settings that are not used.
        for optional in [&mut self.zone, &mut self.backup_to] {
            *optional = optional
                .take()
                .map(|text| text.trim().to_owned())
                .filter(|text| !text.is_empty());
        }
        let files = [
            &mut self.direct_certificate,
            &mut self.direct_key,
            &mut self.direct_authority,
            &mut self.secrets,
        ];
        for path in files.into_iter().flatten().chain([&mut self.data]) {
            *path = expand_home(path)?;
        }
        self.check()?;
        Ok(self)
    }
}

/// Expands a leading `~` to the home directory.
///
/// # Errors
/// If `HOME` is not set or the path has the form `~user`.
pub fn expand_home(path: &Path) -> anyhow::Result<PathBuf> {
    expand_with(path, std::env::var_os("HOME"))
}

fn expand_with(path: &Path, home: Option<OsString>) -> anyhow::Result<PathBuf> {
    let shown = path.display();
    if let Ok(rest) = path.strip_prefix("~") {
        let home = home.filter(|home| !home.is_empty());
        let home = home.with_context(|| {
            format!("cannot expand `{shown}`: HOME is not set; use an absolute path")
        })?;
        return Ok(if rest.as_os_str().is_empty() {
            PathBuf::from(home)
        } else {
            Path::new(&home).join(rest)
        });
    }
    anyhow::ensure!(
        !path.as_os_str().as_encoded_bytes().starts_with(b"~"),
        "cannot expand `{shown}`: only `~/` is supported; use an absolute path, or `./{shown}` for a directory of \
         that name"
    );
    Ok(path.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leading_tilde_is_expanded() {
        let read = |path: &str| expand_with(Path::new(path), Some("/people/ann".into())).unwrap();
        for (path, expected) in [
            ("~/data", "/people/ann/data"),
            ("~", "/people/ann"),
            ("./~", "./~"),
            ("data/~x", "data/~x"),
            ("/var/lib/troupe", "/var/lib/troupe"),
        ] {
            assert_eq!(read(path), Path::new(expected));
        }
        let refused =
            |path: &str, home| expand_with(Path::new(path), home).unwrap_err().to_string();
        assert!(refused("~bob/data", Some("/people/ann".into())).contains("use an absolute path"));
        assert!(refused("~/data", None).contains("HOME is not set"));
    }

    #[test]
    fn settings_are_trimmed() {
        let typed = Config {
            http: " 127.0.0.1:7070\n".to_owned(),
            bus: "nats://a:4222 ".to_owned(),
            direct: Some(" 127.0.0.1:7071".to_owned()),
            ..Config::default()
        };
        let normalized = typed.normalized().unwrap();
        assert_eq!(normalized.http, "127.0.0.1:7070");
        assert_eq!(normalized.bus, "nats://a:4222");
        assert_eq!(normalized.direct.as_deref(), Some("127.0.0.1:7071"));
    }
}
