#!/usr/bin/env bash
# Builds and type-checks the TypeScript SDK, and tests it against a node.
#
#   sdk/typescript/check.sh [--long] [--update] TROUPE_BINARY
#
# --long    also installs the packed archive and a vendored copy into new projects, and tests a secured node
# --update  first regenerates src/wire.ts from the binary's OpenAPI description
# Exit code: 0 if all checks pass, 1 if not, 2 for invalid usage, 3 if a tool is not available.

set -euo pipefail

usage() {
  sed -n '2,/^$/s/^# \{0,1\}//p' "$0" >&2
  exit 2
}

unavailable() {
  echo "sdk/typescript: not available: $*" >&2
  exit 3
}

long=0
update=0
while [[ ${1:-} == -* ]]; do
  case $1 in
    --long) long=1 ;;
    --update) update=1 ;;
    *) usage ;;
  esac
  shift
done
[[ $# == 1 && -x $1 ]] || usage
TROUPE_BINARY=$(realpath "$1")
export TROUPE_BINARY
cd "$(dirname "$0")"

for tool in node npm openssl; do
  command -v $tool >/dev/null || unavailable "$tool is not installed"
done
for package in . tests; do
  if ! cmp -s $package/package-lock.json $package/node_modules/.installed-lock; then
    (cd $package && npm ci --ignore-scripts --no-audit --no-fund >&2) || unavailable "npm ci failed"
    cp $package/package-lock.json $package/node_modules/.installed-lock
  fi
done
../../tests/services/typescript.sh --print-path >/dev/null
generator=${TROUPE_TEST_CACHE:-../../tests/.cache}/typescript/node_modules/openapi-typescript/bin/cli.js
[ -f "$generator" ] || unavailable "npm could not install openapi-typescript"

tsc() { node_modules/.bin/tsc --pretty false "$@"; }

check() {
  local wire tests
  if [ $update = 1 ]; then
    # The generator uses the fixture, which runs even if the stale types do not compile.
    tsc -p . --noCheck || return
    wire=$(node tools/wire.mjs "$TROUPE_BINARY" "$generator") || return
    echo "$wire" >src/wire.ts
  fi
  rm -rf tests/build
  tsc -p . && npm run --silent build:cjs && tsc -p tests || return
  wire=$(node tools/wire.mjs "$TROUPE_BINARY" "$generator") || return
  if ! diff -u src/wire.ts - <<<"$wire"; then
    echo "sdk/typescript/src/wire.ts is stale; run: sdk/typescript/check.sh --update $TROUPE_BINARY" >&2
    return 1
  fi
  tests=(tests/build/*.test.js)
  [ $long = 0 ] || tests+=(tests/build/long/*.test.js)
  node --test --test-concurrency=2 --test-timeout=600000 --test-reporter=spec "${tests[@]}"
}

check || exit 1
