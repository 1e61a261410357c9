//! Adds a token or key to the text of `access.toml`, preserving its comments and formatting.

use anyhow::ensure;

/// The header of a new file.
const HEAD: &str = "# Clients and their permissions. Keep this file identical on all nodes; changes apply within seconds.\n\
                    # Permissions: admin, status, read, send, operate or serve NAMESPACE[/WORKER], deploy NAMESPACE.\n";

const OWN_INBOX: &str = "own_inbox";

/// The kind of credential that identifies a client.
#[derive(Clone, Copy)]
pub(super) enum Credential {
    /// The hash of a token.
    Token,
    /// A client's public key for the bus.
    Key,
    /// The public key of the nodes, which have no inbox among those of clients.
    NodeKey,
}

impl Credential {
    /// Returns the name of this credential's field in `access.toml`.
    const fn field(self) -> &'static str {
        match self {
            Credential::Token => "token",
            Credential::Key | Credential::NodeKey => "nkey",
        }
    }

    /// Returns the lines that give a client its first credential of this kind.
    fn first(self, value: &str) -> String {
        let line = format!("{} = \"{value}\"", self.field());
        match self {
            Credential::Key => format!("{line}\n{OWN_INBOX} = true"),
            Credential::Token | Credential::NodeKey => line,
        }
    }
}

/// Returns `text` with a credential added to the client `name`, creating the client if necessary.
///
/// `may` lists the permissions of a new client, and must be empty for an existing one.
pub(super) fn with_credential(
    text: &str,
    name: &str,
    (credential, value): (Credential, &str),
    may: &[String],
) -> anyhow::Result<String> {
    let field = credential.field();
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    ensure!(
        !name.is_empty() && name.bytes().all(plain),
        "invalid client name `{name}`; use only letters, digits, `-` and `_`"
    );
    let heading = format!("[who.{name}]");
    if text.lines().any(|line| line.trim() == heading) {
        ensure!(
            may.is_empty(),
            "the client {name} already exists; omit --may to add another {field}, or edit `may` in the file to \
             change its permissions"
        );
        return Ok(append_credential(text, &heading, credential, value));
    }
    ensure!(
        !may.is_empty(),
        "the new client {name} needs permissions, such as --may 'send default/Order'"
    );
    let permissions: Vec<String> = may.iter().map(|right| format!("{right:?}")).collect();
    let head = if text.is_empty() { HEAD } else { text };
    Ok(format!(
        "{}\n\n{heading}\n{}\nmay = [{}]\n",
        head.trim_end(),
        credential.first(value),
        permissions.join(", ")
    ))
}

/// Adds a credential to an existing client. Its old credentials stay valid until they are removed from the file.
fn append_credential(text: &str, heading: &str, credential: Credential, value: &str) -> String {
    let field = credential.field();
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let start = lines.iter().position(|line| line.trim() == heading);
    let start = start.map_or(lines.len(), |at| at + 1);
    let of_client = lines[start..]
        .iter()
        .take_while(|line| !line.trim_start().starts_with('['));
    let has_inbox = of_client
        .clone()
        .any(|line| line.trim_start().starts_with(OWN_INBOX));
    let known = of_client.enumerate().find_map(|(at, line)| {
        let (key, values) = line.split_once('=')?;
        (key.trim() == field).then(|| (start + at, listed(values)))
    });
    match known {
        Some((at, values)) => lines[at] = format!("{field} = [{values}, \"{value}\"]"),
        None if has_inbox => lines.insert(start, format!("{field} = \"{value}\"")),
        None => lines.insert(start, credential.first(value)),
    }
    lines.join("\n") + "\n"
}

/// Strips the brackets and trailing comma from a TOML value.
fn listed(values: &str) -> &str {
    let values = values.trim().trim_start_matches('[').trim_end_matches(']');
    values.trim().trim_end_matches(',')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token(text: &str, name: &str, hash: &str, may: &[String]) -> anyhow::Result<String> {
        with_credential(text, name, (Credential::Token, hash), may)
    }

    #[test]
    fn a_client_with_a_token_gets_a_key_too() {
        let one = token("", "ann", "blake3:1", &["admin".to_owned()]).unwrap();
        let two = with_credential(&one, "ann", (Credential::Key, "UA"), &[]).unwrap();
        assert!(
            two.ends_with("[who.ann]\nnkey = \"UA\"\nown_inbox = true\ntoken = \"blake3:1\"\nmay = [\"admin\"]\n"),
            "{two}"
        );
    }

    #[test]
    fn a_new_client_is_added_and_a_known_one_gets_a_further_token() {
        let may = ["send shop/Order".to_owned()];
        let one = token("", "ann", "blake3:1", &["admin".to_owned()]).unwrap();
        let two = token(&one, "shop", "blake3:2", &may).unwrap();
        assert!(
            two.contains("# Clients and their permissions")
                && two.contains("[who.ann]\ntoken = \"blake3:1\"\n")
        );
        let three = token(&two, "shop", "blake3:3", &[]).unwrap();
        assert!(
            three.contains(
                "[who.shop]\ntoken = [\"blake3:2\", \"blake3:3\"]\nmay = [\"send shop/Order\"]"
            ),
            "{three}"
        );
        let four = token(&three, "shop", "blake3:4", &[]).unwrap();
        assert!(
            four.contains("token = [\"blake3:2\", \"blake3:3\", \"blake3:4\"]"),
            "{four}"
        );
        assert!(four.contains("token = \"blake3:1\""), "ann keeps hers");
        assert!(token(&two, "new", "blake3:5", &[]).is_err());
        assert!(token(&two, "shop", "blake3:5", &may).is_err());
        assert!(token(&two, "a b", "blake3:5", &may).is_err());
    }
}
