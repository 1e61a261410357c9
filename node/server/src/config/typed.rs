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
    pub fn as_meant(mut self) -> anyhow::Result<Config> {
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
        let files = [
            &mut self.direct_certificate,
            &mut self.direct_key,
            &mut self.direct_authority,
            &mut self.secrets,
        ];
        for path in files.into_iter().flatten().chain([&mut self.data]) {
            *path = in_home(path)?;
        }
        self.check()?;
        Ok(self)
    }
}

/// Expands a leading `~` to the home directory.
///
/// # Errors
/// If `HOME` is not set or the path has the form `~user`.
pub fn in_home(path: &Path) -> anyhow::Result<PathBuf> {
    of_home(path, std::env::var_os("HOME"))
}

fn of_home(path: &Path, home: Option<OsString>) -> anyhow::Result<PathBuf> {
    let shown = path.display();
    if let Ok(rest) = path.strip_prefix("~") {
        let home = home.filter(|home| !home.is_empty());
        let home = home.with_context(|| {
            format!("cannot expand `{shown}`: HOME is not set; use an absolute path")
        })?;
        return Ok(match rest.as_os_str().is_empty() {
            true => PathBuf::from(home),
            false => Path::new(&home).join(rest),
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
    fn the_home_folder_is_where_it_is_meant() {
        let read = |path: &str| of_home(Path::new(path), Some("/people/ann".into())).unwrap();
        for (path, meant) in [
            ("~/data", "/people/ann/data"),
            ("~", "/people/ann"),
            ("./~", "./~"),
            ("data/~x", "data/~x"),
            ("/var/lib/troupe", "/var/lib/troupe"),
        ] {
            assert_eq!(read(path), Path::new(meant));
        }
        let refused = |path: &str, home| of_home(Path::new(path), home).unwrap_err().to_string();
        assert!(refused("~bob/data", Some("/people/ann".into())).contains("use an absolute path"));
        assert!(refused("~/data", None).contains("HOME is not set"));
    }

    #[test]
    fn blanks_around_a_setting_are_no_part_of_it() {
        let typed = Config {
            http: " 127.0.0.1:7070\n".to_owned(),
            bus: "nats://a:4222 ".to_owned(),
            direct: Some(" 127.0.0.1:7071".to_owned()),
            ..Config::default()
        };
        let meant = typed.as_meant().unwrap();
        assert_eq!(meant.http, "127.0.0.1:7070");
        assert_eq!(meant.bus, "nats://a:4222");
        assert_eq!(meant.direct.as_deref(), Some("127.0.0.1:7071"));
    }
}
