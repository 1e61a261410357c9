//! Reads the text files that operators write: rules, tokens, keys, certificates and secrets.
//!
//! Editors and shells on Windows add a byte-order mark or save UTF-16. Neither changes the text that is read.

use std::io;
use std::path::Path;

/// Reads a text file.
///
/// # Errors
/// If the file cannot be read, or is neither UTF-8 nor UTF-16 with a byte-order mark.
pub fn read(path: &Path) -> io::Result<String> {
    let bytes = std::fs::read(path)?;
    let text = vm::data::decode_text(&bytes);
    let text = text.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    Ok(text.into_owned())
}

/// Reads a PEM file and removes byte-order marks. Comments between its sections may be in any encoding.
pub fn read_pem(path: &Path) -> io::Result<Vec<u8>> {
    let bytes = std::fs::read(path)?;
    // Concatenated files may have a byte-order mark before each section, and the PEM parser would skip that section.
    let text = vm::data::decode_text(&bytes).map(|text| text.replace('\u{feff}', ""));
    Ok(text.map_or(bytes, String::into_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_and_utf16_do_not_change_the_text() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let utf16 = "\u{feff}one\n".encode_utf16().flat_map(u16::to_le_bytes);
        for saved in ["\u{feff}one\n".as_bytes().to_vec(), utf16.collect()] {
            std::fs::write(file.path(), saved).unwrap();
            assert_eq!(read(file.path()).unwrap(), "one\n");
            assert_eq!(read_pem(file.path()).unwrap(), b"one\n");
        }
        std::fs::write(file.path(), "\u{feff}one\n\u{feff}two\n").unwrap();
        assert_eq!(read_pem(file.path()).unwrap(), b"one\ntwo\n");
        std::fs::write(file.path(), b"caf\xe9").unwrap();
        assert!(read(file.path()).unwrap_err().to_string().contains("UTF-8"));
        assert_eq!(read_pem(file.path()).unwrap(), b"caf\xe9");
    }
}
