# Shared functions of the scripts in this directory, which install the services and tools that tests need.
# Each script is idempotent and safe to run concurrently. It logs to standard error and prints the path of its binary
# as the last line of standard output. Exit code: 0 if the binary is usable, 3 (with a one-line reason) if it is not
# available on this machine, 1 on other errors.
# shellcheck shell=bash

set -euo pipefail

services_dir=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache_dir=${TROUPE_TEST_CACHE:-$(cd "$services_dir/.." && pwd)/.cache}
service=${0##*/}
service=${service%.sh}
quiet=0

# Parses the options that all scripts accept.
read_options() { # the script's arguments
  local option
  for option in "$@"; do
    case $option in
      --print-path) quiet=1 ;;
      --help | -h)
        sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
        exit 0
        ;;
      *)
        echo "$service: unknown option $option; see --help" >&2
        exit 2
        ;;
    esac
  done
}

log() { [ "$quiet" = 1 ] || printf '%s: %s\n' "$service" "$*" >&2; }

# Exits with the reason why the service is not available.
unavailable() {
  printf '%s: not available: %s\n' "$service" "$*" >&2
  exit 3
}

# Prints the path of the binary and exits.
usable() { # path
  log "using $1"
  printf '%s\n' "$1"
  exit 0
}

have() { command -v "$1" >/dev/null 2>&1; }

# Locks the service until the script exits, so that concurrent callers install it only once.
take_lock() {
  mkdir -p "$cache_dir/bin"
  have flock || return 0
  exec 9>"$cache_dir/$service.lock"
  flock -w 1200 9 || {
    echo "$service: timed out after 20 minutes waiting for $cache_dir/$service.lock" >&2
    exit 1
  }
}

# Runs a slow command with its output in a log file, and shows the end of the log if it fails.
run_logged() { # description, command and arguments
  local description=$1 file="$cache_dir/$service.log" started=$SECONDS
  shift
  log "$description (log: $file)"
  if ! "$@" >"$file" 2>&1; then
    log "failed after $((SECONDS - started)) s: $description"
    [ "$quiet" = 1 ] || tail -n 20 "$file" >&2
    return 1
  fi
  log "done in $((SECONDS - started)) s"
}

# Installs npm packages under a prefix, unless exactly these versions are already there.
npm_install() { # prefix, NAME@VERSION...
  local prefix=$1 package stale=0
  shift
  for package in "$@"; do
    grep -qsF "\"version\": \"${package##*@}\"" "$prefix/node_modules/${package%@*}/package.json" || stale=1
  done
  [ $stale = 1 ] || return 0
  have npm || return 1
  mkdir -p "$prefix"
  # One call for all packages: npm removes those that a call does not list.
  run_logged "installing $* with npm" npm install --prefix "$prefix" --no-save --no-audit --no-fund --ignore-scripts "$@"
}

# Installs a conda-forge package into $cache_dir/NAME-VERSION, unless it is already there.
conda_install() { # name, version, binary (default: the name)
  local prefix=$cache_dir/$1-$2
  [ ! -x "$prefix/bin/${3:-$1}" ] || return 0
  have micromamba || return 1
  rm -rf "$prefix"
  run_logged "installing $1 $2 from conda-forge" \
    micromamba create --yes --root-prefix "$cache_dir/conda" --prefix "$prefix" --override-channels --channel conda-forge "$1=$2"
}

# Prints the Debian mirror that this machine uses.
debian_mirror() {
  local uri
  uri=$(sed -n 's/^URIs: *\([^ ]*\).*/\1/p' /etc/apt/sources.list.d/debian.sources 2>/dev/null | head -n 1)
  [ -n "$uri" ] || uri=$(sed -n 's/^deb \(\[[^]]*\] \)\{0,1\}\([^ ]*\) .*/\2/p' /etc/apt/sources.list 2>/dev/null | head -n 1)
  [ -n "$uri" ] || unavailable "no Debian mirror is configured"
  printf '%s\n' "$uri"
}
