//! Diagnostics for imports that cannot be resolved, with suggestions for similar files.

use vm::codes;
use vm::source::diagnostic::Diagnostic;
use vm::text::closest;

use super::path::{directory, join, relative};
use super::{FileError, Files};
use crate::syntax::ModuleRequest;

pub(super) const EXTENSIONS: &[&str] = &[".js", ".ts", ".mjs", ".mts"];

/// Returns the error for a bare specifier, such as a package name.
pub(super) fn bare(request: &ModuleRequest, from: &str, files: &dyn Files) -> Diagnostic {
    let name = &request.specifier;
    let diagnostic = Diagnostic::error(
        codes::IMPORT,
        request.span,
        format!("`{name}` is not a local file"),
    )
    .with_note("scripts can import only \"troupe\" and other scripts by relative path; packages are not supported");
    let written = format!("./{name}");
    match join(from, &written).and_then(|path| guess(&path, files)) {
        Some(path) => diagnostic.with_hint(format!("did you mean `{}`?", relative(from, &path))),
        None => diagnostic.with_hint("copy the code that you need into a local file"),
    }
}

/// Returns the error for an import of a file outside the root directory.
pub(super) fn outside(request: &ModuleRequest) -> Diagnostic {
    let message = format!("`{}` is outside the script directory", request.specifier);
    Diagnostic::error(codes::IMPORT_OUTSIDE, request.span, message)
        .with_hint("move the file into that directory, or run the command from a directory that contains both files")
}

/// Returns the error for a missing or unreadable file.
pub(super) fn unreadable(
    request: &ModuleRequest,
    error: &FileError,
    from: &str,
    path: &str,
    files: &dyn Files,
) -> Diagnostic {
    let specifier = &request.specifier;
    match error {
        FileError::Outside => outside(request),
        FileError::NotText => Diagnostic::error(
            codes::IMPORT_NOT_TEXT,
            request.span,
            format!("`{specifier}` is not valid UTF-8"),
        )
        .with_hint("save the file as UTF-8; only scripts can be imported"),
        FileError::Unreadable(why) => Diagnostic::error(
            codes::IMPORT_MISSING,
            request.span,
            format!("cannot read `{specifier}`: {why}"),
        ),
        FileError::Missing => {
            let message = format!("cannot find the file `{specifier}`");
            let diagnostic = Diagnostic::error(codes::IMPORT_MISSING, request.span, message);
            match guess(path, files) {
                Some(found) => {
                    diagnostic.with_hint(format!("did you mean `{}`?", relative(from, &found)))
                }
                None => {
                    diagnostic.with_hint("paths are relative to the importing file: `./name.js`")
                }
            }
        }
    }
}

pub(super) fn not_a_script(request: &ModuleRequest) -> Diagnostic {
    let message = format!("`{}` is not a script", request.specifier);
    let hint = if request.specifier.ends_with(".json") {
        "convert it to a `.js` file that contains `export default { … }`"
    } else {
        "scripts must have the extension `.js`, `.mjs`, `.ts` or `.mts`"
    };
    Diagnostic::error(codes::IMPORT, request.span, message).with_hint(hint)
}

pub(super) fn cycle(request: &ModuleRequest, paths: &[&str]) -> Diagnostic {
    let message = format!("import cycle: {}", paths.join(" → "));
    Diagnostic::error(codes::IMPORT_CYCLE, request.span, message).with_hint(
        "move the shared code into a separate file, or use `import type` if only types are needed",
    )
}

/// Returns the existing script whose name is most similar to `path`.
fn guess(path: &str, files: &dyn Files) -> Option<String> {
    let nearby = files.list(directory(path));
    let scripts: Vec<&str> = nearby
        .iter()
        .map(String::as_str)
        .filter(|file| EXTENSIONS.iter().any(|extension| file.ends_with(extension)))
        .collect();
    let stem = |path: &str| {
        let extension = EXTENSIONS
            .iter()
            .find(|extension| path.ends_with(*extension));
        extension.map_or(path.len(), |extension| path.len() - extension.len())
    };
    let named = |name: &str| scripts.iter().find(|file| &file[..stem(file)] == name);
    let wanted = &path[..stem(path)];
    let near = || closest(wanted, scripts.iter().map(|file| &file[..stem(file)]));
    let found = named(wanted).or_else(|| named(near()?))?;
    Some((*found).to_owned())
}
