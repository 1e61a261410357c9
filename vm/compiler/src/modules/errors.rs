//! Diagnostics for imports that cannot be resolved, with suggestions for similar files.

use vm::codes;
use vm::source::diagnostic::Diagnostic;
use vm::text::closest;

use super::files::{FileError, Files};
use super::path::{directory, join, relative};
use super::resolve::{Location, Resolver, Unresolved};
use crate::syntax::ModuleRequest;

const EXTENSIONS: &[&str] = &[".js", ".ts", ".mjs", ".mts"];

const USE_A_SERVICE: &str = "workers have no files, sockets, processes or threads; move this code into a service and `call` it, or use a package that runs in browsers";

/// Returns the error for an `import` in the file `from`.
pub(super) fn unresolved(
    request: &ModuleRequest,
    reason: Unresolved,
    from: &Location,
    resolver: &Resolver<'_>,
) -> Diagnostic {
    let specifier = &request.specifier;
    let error = |message: String| Diagnostic::error(codes::IMPORT, request.span, message);
    match reason {
        Unresolved::File(file, why) if file.package.is_none() => {
            unreadable(request, &why, &from.path, &file.path, resolver.files)
        }
        Unresolved::File(file, why) => {
            let message = format!("cannot read `{}`: {why}", resolver.name(&file));
            Diagnostic::error(codes::IMPORT_MISSING, request.span, message)
                .with_hint("check the path, or install the package again")
        }
        Unresolved::Outside if from.package.is_none() => outside(request),
        Unresolved::Outside => error(format!("`{specifier}` is outside its package")),
        Unresolved::NotScript => error(format!("`{specifier}` is not a script")).with_hint(
            "only `.js`, `.mjs`, `.cjs`, `.ts`, `.mts` and `.json` files can be imported",
        ),
        Unresolved::NativeAddon => {
            error(format!("`{specifier}` is a native addon")).with_hint(USE_A_SERVICE)
        }
        Unresolved::NodeModule => {
            error(format!("`{specifier}` is a module of Node")).with_hint(USE_A_SERVICE)
        }
        Unresolved::InvalidName => error(format!("`{specifier}` is neither a path nor a package"))
            .with_hint("write a relative path such as `./name.js`, or the name of a package"),
        Unresolved::NotInstalled(name) => {
            let local = join(&from.path, &format!("./{specifier}"));
            let local = local.filter(|_| from.package.is_none());
            let hint = match local.and_then(|path| guess(&path, resolver.files)) {
                Some(path) => format!("did you mean `{}`?", relative(&from.path, &path)),
                None if name == "troupe" => "import the API from \"troupe\" itself; the functions of tests are globals".to_owned(),
                None => format!("run `npm install {name}`"),
            };
            error(format!("cannot find the package `{name}`")).with_hint(hint)
        }
        Unresolved::NotExported(similar) => {
            let hint = similar.map_or_else(
                || "its `exports` need an entry for `worker`, `browser`, `import` or `default`; if it runs only in Node, use it in a service".to_owned(),
                |similar| format!("did you mean `{similar}`?"),
            );
            error(format!("the package does not export `{specifier}`")).with_hint(hint)
        }
        Unresolved::Alias(target) => error(format!("cannot find `{specifier}`"))
            .with_hint(format!("`paths` in `tsconfig.json` maps it to `{target}`; correct that alias, or install the package")),
        Unresolved::NotMapped => error(format!("`{specifier}` is not defined"))
            .with_hint("add it to `imports` in the nearest `package.json` in the script directory"),
        Unresolved::Manifest(name, why) => error(format!("`{name}` is invalid: {why}"))
            .with_hint("correct the file, or install the package again"),
    }
}

/// Returns the error for an import of a file outside the root directory.
fn outside(request: &ModuleRequest) -> Diagnostic {
    let message = format!("`{}` is outside the script directory", request.specifier);
    Diagnostic::error(codes::IMPORT_OUTSIDE, request.span, message)
        .with_hint("move the file into that directory, or run the command from a directory that contains both files")
}

/// Returns the error for a missing or unreadable file.
fn unreadable(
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
