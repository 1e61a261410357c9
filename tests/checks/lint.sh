#!/usr/bin/env bash
# Runs a linter or type checker on every file of its language that Git does not ignore and exempt.txt does not list.
#
#   tests/checks/lint.sh shellcheck|ruff|mypy|oxlint|tsc
#
# The type checkers (mypy, tsc) skip tests and their fixtures. They also skip the console, the SDKs and the applications
# that use them, which need their own dependencies; their own suites type-check those.
# All tools skip the subdirectories of tests/released, whose files are frozen data.
# Exit code: 0 if the files pass, 1 if not, 2 for invalid usage, 3 if the tool is not available.

set -euo pipefail
cd "$(dirname "$0")/../.."

linter=${1:-}
scripts='\.[cm]?[jt]s$'
tests='^tests/operations/upgrade_stored\.js$|\.test\.[a-z]+$|(^|/)test_[^/]*\.py$|./tests/|^tests/(agent|formats|generated|live|manual/pages/fixtures|model/(edges|project|retries|rules)|operations/edits|platform|released|retries|suites|sdk/programs|bench/programs)/'
packages='^(node/console|sdk|node/src/templates/app|examples/agent)/'
runtime=vm/runtime
case $linter in
  shellcheck | ruff | mypy | oxlint) tool=$(tests/services/tool.sh "$linter") ;;
  tsc) tool=$(tests/services/typescript.sh) ;;
  *)
    sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
    exit 2
    ;;
esac
if ! all=$(git ls-files --cached --others --exclude-standard); then
  echo "$linter: not available: listing the files requires a Git checkout" >&2
  exit 3
fi
all=$(grep -vE '^tests/released/[^/]+/' <<<"$all" || true)

# Sets `files` to the existing files among the given lines that are not exempt. Fails if there are none.
select_files() { # paths, one per line
  local file
  files=()
  while IFS= read -r file; do
    if [ -f "$file" ] && ! grep -qxF "$linter $file" tests/checks/exempt.txt; then files+=("$file"); fi
  done <<<"$1"
  echo "$linter: checking ${#files[@]} files"
  [ ${#files[@]} -gt 0 ]
}

matching() { grep -E "$1" <<<"$all"; }
sources() { matching "$1" | grep -vE "$tests|$packages"; }

# Shell scripts are recognized by their extension or their first line.
shell_scripts() {
  {
    matching '\.sh$'
    git grep --untracked -nE '^#!.*[/ ](ba)?sh$' | sed -n 's/:1:#!.*//p'
  } | sort -u
}

tsc() { # options
  "$tool" --pretty false --noEmit --strict --allowJs --target ES2022 --lib ES2024 --module ES2022 \
    --moduleResolution bundler --moduleDetection force --allowImportingTsExtensions "$@" \
    vm/compiler/types/*.d.ts examples/services.d.ts "${files[@]}"
}

check() {
  case $linter in
    shellcheck) ! select_files "$(shell_scripts)" || "$tool" --external-sources --source-path=SCRIPTDIR "${files[@]}" ;;
    ruff) ! select_files "$(matching '\.py$')" || "$tool" check --no-cache --output-format concise "${files[@]}" ;;
    mypy)
      ! select_files "$(sources '\.py$')" ||
        PYTHONPATH=${tool%/bin/mypy} "$tool" --strict --cache-dir /dev/null "${files[@]}"
      ;;
    oxlint) ! select_files "$(matching "$scripts")" || "$tool" --deny-warnings --format unix "${files[@]}" ;;
    tsc)
      ! select_files "$(sources '\.[cm]?ts$' | grep -v "^$runtime/")" || tsc || return
      # The runtime's files implement the globals that scripts see, and have globals of their own.
      "$tool" --pretty false --project "$runtime" || return
      # JavaScript has no syntax for parameter types, so they may be left out.
      ! select_files "$(sources '\.[cm]?js$' | grep -vE "^($runtime|deploy)/")" ||
        tsc --checkJs --noImplicitAny false node/src/testing/js/modules.d.ts || return
      # These scripts run in Node.js. The entry points beside them only re-export, and the bundler checks them.
      local modules=tests/.cache/typescript/node_modules
      ! select_files "$(sources "^$runtime/libraries/.*\.mjs$|^deploy/.*\.cjs$")" ||
        "$tool" --pretty false --noEmit --strict --allowJs --checkJs --noImplicitAny false --skipLibCheck --target ES2024 \
          --module ES2022 --moduleResolution bundler --baseUrl "$modules" --typeRoots "$modules/@types" --types node "${files[@]}"
      ;;
  esac
}

check || exit 1
