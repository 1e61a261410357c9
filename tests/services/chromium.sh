#!/usr/bin/env bash
# Finds the browser that tests the web console.
#
#   tests/services/chromium.sh [--print-path]
#
# Prints the path of $CHROMIUM, or of Chromium or Chrome on the PATH. As root, installs Chromium with apt if necessary.

. "$(dirname "$0")/lib.sh"
read_options "$@"

find_browser() {
  local candidate
  for candidate in ${CHROMIUM:-chromium google-chrome chromium-browser}; do
    if have "$candidate"; then usable "$(command -v "$candidate")"; fi
  done
}

# shellcheck disable=SC2329 # Called through `run_logged`.
install() {
  apt-get update -qq &&
    DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends chromium
}

take_lock
find_browser
[ -z "${CHROMIUM:-}" ] || unavailable "CHROMIUM=$CHROMIUM is not a program"
if [ "$(id -u)" = 0 ] && have apt-get && run_logged "installing Chromium with apt" install; then find_browser; fi
unavailable "install Chromium, or set CHROMIUM to the path of a Chromium or Chrome binary"
