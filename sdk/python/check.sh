#!/usr/bin/env bash
# Type-checks the Python SDK and runs its tests against a real node.
#
#   sdk/python/check.sh [--long] TROUPE_BINARY [PYTEST_ARGUMENT...]
#
# --long adds pyright, tsc and the slow tests. PYTHON selects the interpreter (default: python3).
# Exit code: 0 if the checks pass, 1 if not, 2 for invalid usage, 3 if a tool is not available.

# shellcheck source=../../tests/services/lib.sh
. "$(dirname "$0")/../../tests/services/lib.sh"
service=sdk-python
pyright_version=1.1.414

long=0
if [ "${1:-}" = --long ]; then
  long=1
  shift
fi
if [ ! -f "${1:-}" ] || [ ! -x "$1" ]; then
  sed -n '2,/^$/s/^# \{0,1\}//p' "$0" >&2
  exit 2
fi
TROUPE_BINARY=$(cd "$(dirname "$1")" && pwd)/${1##*/}
export TROUPE_BINARY
shift
cd "$(dirname "$0")"

python=${PYTHON:-python3}
"$python" -c 'import sys; sys.exit(sys.version_info < (3, 15))' 2>/dev/null ||
  unavailable "install Python 3.15 or later"
venv=$cache_dir/sdk-python-$({ "$python" -VV && cat requirements-dev.txt; } | cksum | cut -d ' ' -f 1)

install_tools() {
  take_lock
  if [ ! -e "$venv/complete" ]; then
    "$python" -m venv --clear "$venv" >/dev/null 2>&1 || unavailable "install Python's venv module (python3-venv)"
    run_logged "installing requirements-dev.txt" "$venv/bin/python" -m pip install --requirement requirements-dev.txt ||
      unavailable "pip could not install requirements-dev.txt"
    touch "$venv/complete"
  fi
  if [ $long = 1 ]; then
    npm_install "$cache_dir/pyright-$pyright_version" "pyright@$pyright_version" ||
      unavailable "npm could not install pyright $pyright_version"
  fi
}

# The subshell releases the lock.
(install_tools)

# The package is not installed into the environment, because several checkouts can share the cache.
export PYTHONPATH=$PWD/src PYTEST_PLUGINS=troupe.testing.plugin MYPY_CACHE_DIR=$venv/mypy-cache
export PYRIGHT=$cache_dir/pyright-$pyright_version/node_modules/.bin/pyright
selection=(-m "not long")
if [ $long = 1 ]; then
  selection=(-m "")
  TSC=$(../../tests/services/typescript.sh --print-path)
  export TSC
fi

"$venv/bin/python" -m mypy src || exit 1
"$venv/bin/python" -m pytest -q -p no:cacheprovider "${selection[@]}" "$@" || exit 1
