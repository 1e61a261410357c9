#!/usr/bin/env bash
# Installs tsc, which tests the type declarations, and the OpenAPI client generator, which tests the HTTP API.
#
#   tests/services/typescript.sh [--print-path]
#
# Installs the pinned packages from npm into tests/.cache/typescript/node_modules. Prints the first usable tsc among
# TROUPE_TEST_TSC, the installed one, and one on the PATH. Requires Node.js.

. "$(dirname "$0")/lib.sh"
read_options "$@"

packages=(typescript@5.9.3 openapi-typescript@7.13.0 openapi-fetch@0.17.0 @types/node@26.6.13 esbuild@0.28.2)
cached="$cache_dir/bin/tsc"

# Succeeds if the program is tsc 5.5 or newer, which infers type predicates.
is_supported() {
  local version
  version=$("$1" --version 2>/dev/null) || return 1
  [[ $version =~ ([0-9]+)\.([0-9]+)\. ]] || return 1
  ((BASH_REMATCH[1] > 5 || (BASH_REMATCH[1] == 5 && BASH_REMATCH[2] >= 5)))
}

have node || unavailable "Node.js is not installed"
take_lock
if npm_install "$cache_dir/typescript" "${packages[@]}"; then
  ln -sf ../typescript/node_modules/typescript/bin/tsc "$cached"
fi
if [ -n "${TROUPE_TEST_TSC:-}" ]; then
  is_supported "$TROUPE_TEST_TSC" || unavailable "TROUPE_TEST_TSC=$TROUPE_TEST_TSC is not tsc 5.5 or newer"
  usable "$TROUPE_TEST_TSC"
fi
for candidate in "$cached" "$(command -v tsc || true)"; do
  if is_supported "$candidate"; then usable "$candidate"; fi
done
unavailable "npm could not install ${packages[*]}"
