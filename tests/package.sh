#!/usr/bin/env bash
# Packages a binary with deploy/package and tests the result outside the repository: unpacks the archive and the Debian
# package, checks the man pages, the completions and the systemd unit, installs the packages for npm and pip,
# loads the console, and runs the demo.
#
#   tests/package.sh [BINARY [TARGET]]       default: target/debug/troupe, for the Rust target of this machine
#
# Exit code: 0 on success, 1 otherwise.

set -euo pipefail
cd "$(dirname "$0")/.."

case ${1:-} in
  --help | -h)
    sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
    exit 0
    ;;
esac
binary=$(realpath "${1:-${CARGO_TARGET_DIR:-target}/debug/troupe}")
work=$(mktemp -d)
node=
trap '[ -z "$node" ] || kill "$node"; rm -rf "$work"' EXIT
started=$SECONDS

ok() { printf '%3d s  ok: %s\n' $((SECONDS - started)) "$*"; }

fail() {
  printf 'package: FAILED: %s\n' "$*" >&2
  exit 1
}

# Fails unless the command succeeds without writing to standard error.
silent() { # description, command
  local description=$1 errors
  shift
  errors=$("$@" 2>&1 >/dev/null) && [ -z "$errors" ] || fail "$description: $errors"
}

check_manual() { # directory with the pages, binary
  local page command pages=0
  for page in "$1"/*.1.gz; do
    silent "$page" groff -K utf8 -man -Tutf8 -ww <(gzip -dc "$page")
    pages=$((pages + 1))
  done
  # Every command in `troupe --help` must have a page.
  while read -r command; do
    [ -f "$1/troupe-$command.1.gz" ] || fail "troupe $command has no man page"
  done < <("$2" --help | sed -n 's/^  \([a-z][a-z-]*\)  .*/\1/p')
  gzip -dc "$1/troupe-node.1.gz" | grep -q -- '\\-\\-config' || fail "the man page of troupe node lacks its options"
  [ $pages -gt 30 ] || fail "found only $pages man pages"
  ok "$pages man pages"
}

check_completions() { # `share` directory, its subdirectory for zsh
  silent "completions for bash" bash -n "$1/bash-completion/completions/troupe"
  local words
  # shellcheck disable=SC2016 # The other shell expands them.
  words=$(bash -c 'source "$1" && COMP_WORDS=(troupe clu) COMP_CWORD=1 && _troupe troupe clu troupe && echo "${COMPREPLY[@]}"' \
    bash "$1/bash-completion/completions/troupe")
  [ "$words" = cluster ] || fail "bash completes \`troupe clu\` to: $words"
  [ -s "$1/$2/_troupe" ] && [ -s "$1/fish/vendor_completions.d/troupe.fish" ] || fail "the zsh or fish completions are missing"
  ok "completions"
}

# Verifies the unit with systemd, with the system's own units on the search path.
check_unit() { # root with usr, unit
  command -v systemd-analyze >/dev/null || fail "install systemd, which verifies the unit"
  local errors
  errors=$(SYSTEMD_UNIT_PATH="$(dirname "$2"):" systemd-analyze verify --man=no --recursive-errors=no "$2" 2>&1 |
    grep -v 'Command .*troupe is not executable' || true)
  [ -z "$errors" ] || fail "systemd rejects the unit: $errors"
  ok "the unit"
}

check_archive() {
  tar -xzf "$work"/out/troupe-*-linux-"$(uname -m)".tar.gz -C "$work"
  archive=$(printf '%s\n' "$work"/troupe-*)
  local file
  for file in README.md share/troupe/troupe.toml share/doc/troupe/{LICENSE-MIT,LICENSE-APACHE,THIRD-PARTY.txt}; do
    [ -s "$archive/$file" ] || fail "the archive has no $file"
  done
  grep -q '^tokio 1' "$archive/share/doc/troupe/THIRD-PARTY.txt" || fail "the notices do not name tokio"
  grep -q '^cldr-core (npm)' "$archive/share/doc/troupe/THIRD-PARTY.txt" || fail "the notices do not name CLDR"
  [ "$("$archive/bin/troupe" --version)" = "$("$binary" --version)" ] || fail "the binary of the archive does not run"
  check_manual "$archive/share/man/man1" "$archive/bin/troupe"
  check_completions "$archive/share" zsh/site-functions
  check_unit "$archive" "$archive/lib/systemd/system/troupe.service"
}

check_debian_package() {
  local package root=$work/root script printed
  package=$(printf '%s\n' "$work"/out/*.deb)
  dpkg-deb -x "$package" "$root"
  dpkg-deb -e "$package" "$work/control"
  cmp "$root/usr/bin/troupe" "$archive/bin/troupe"
  (cd "$root" && md5sum --check --quiet "$work/control/md5sums")
  for script in postinst prerm postrm; do silent "$script" sh -n "$work/control/$script"; done
  [ "$(cat "$work/control/conffiles")" = /etc/troupe/troupe.toml ] || fail "the settings file is not a conffile"
  printed=$(cd "$work" && "$root/usr/bin/troupe" node --config "$root/etc/troupe/troupe.toml" --print-config)
  [[ $printed == *'data = "/var/lib/troupe"'* ]] || fail "the node does not read its settings: $printed"
  ok "the Debian package: $(dpkg-deb -f "$package" Package Version Architecture Depends | tr '\n' ' ')"
}

# Resolves the source location of `main` through the build id, as a debugger does.
check_debug_information() {
  tar -xzf "$work"/out/troupe-*-debug.tar.gz -C "$work"
  local id address location
  id=$(readelf --notes "$archive/bin/troupe" | sed -n 's/^ *Build ID: //p')
  address=$(nm --demangle "$archive/bin/troupe" | sed -n 's/^\([0-9a-f]*\) [tT] troupe::main\(::h[0-9a-f]*\)\{0,1\}$/\1/p')
  [ -n "$address" ] || fail "the binary has no function symbols"
  location=$(addr2line -e "$work/lib/debug/.build-id/${id:0:2}/${id:2}.debug" "$address")
  [[ $location == *src/main.rs:* ]] || fail "the debug information locates troupe::main at $location"
  ok "debug information: troupe::main is at ${location##*/}"
}

# Loads the console's page, its first script and its licence notices from the packaged binary.
check_console() {
  local url='' script fetch=(curl --fail --silent --show-error --location --compressed --noproxy '*')
  (cd "$work" && exec env -i PATH=/usr/bin:/bin "$archive/bin/troupe" dev --http 127.0.0.1:0) >"$work/dev.log" 2>&1 &
  node=$!
  for _ in $(seq 600); do
    url=$(sed -n 's/^console at //p' "$work/dev.log")
    [ -z "$url" ] || break
    sleep 0.1
  done
  [ -n "$url" ] || fail "troupe dev printed no link to the console: $(cat "$work/dev.log")"
  script=$("${fetch[@]}" "$url" | sed -n 's|.*<script[^>]* src="/console\([^"]*\)".*|\1|p')
  [ -n "$script" ] || fail "the binary has no console"
  "${fetch[@]}" --output "$work/script.js" "$url$script" || fail "cannot load $script"
  [[ $("${fetch[@]}" "$url/licenses.txt") == *react-dom* ]] || fail "the console's notices do not name react-dom"
  kill "$node" && wait "$node"
  node=
  ok "the console"
}

# Installs the archives without install scripts, and runs a project's tests and a node through them.
check_npm_packages() {
  mkdir "$work/npm" && cd "$work/npm"
  echo '{ "private": true }' >package.json
  npm install --ignore-scripts --no-audit --no-fund --silent "$work"/out/troupe-{cli,sdk}-*.tgz
  PATH=$PWD/node_modules/.bin:$PATH
  troupe new shop >/dev/null
  troupe test shop >/dev/null || fail "the tests of a new project fail with the npm packages"
  [ "$(troupe no-such-command 2>/dev/null || echo $?)" = 2 ] || fail "the launcher loses the exit status"
  # The pipe closes only when the binary has ended too.
  sh -c 'echo $$ && exec troupe dev --http 127.0.0.1:0' |
    { read -r launcher && read -r && kill -KILL "$launcher" && timeout 60 cat >/dev/null && touch ended; } || true
  [ -f ended ] || fail "the binary outlives its launcher"
  env -u TROUPE_BINARY node --input-type=module --eval '
    import { startTroupe } from "@troupe/sdk/testing";
    const troupe = await startTroupe({ scripts: ["shop/counter.js"] });
    await troupe.crash();
    await troupe.close();' || fail "the test fixture does not work with the npm packages"
  ok "the npm packages"
}

check_wheels() {
  python3 -m venv "$work/python" && cd "$work/python"
  bin/pip install --quiet --disable-pip-version-check "$work"/out/*.whl
  cmp bin/troupe "$archive/bin/troupe"
  bin/troupe new shop >/dev/null
  bin/troupe test shop >/dev/null || fail "the tests of a new project fail with the wheel"
  bin/python -c 'import troupe; troupe.Client' || fail "the wheel of the SDK does not work"
  ok "the wheels"
}

deploy/package --quick --binary "$binary" --to "$work/out" ${2:+--target "$2"}
ok "packaged"
check_archive
check_debian_package
check_debug_information
(check_npm_packages)
(check_wheels)
check_console
tests/operations/installed.sh "$work/out" archive || fail "the demo failed"
ok "the demo"
