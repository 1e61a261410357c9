#!/usr/bin/env bash
# Installs Prometheus and promtool, which test the alert rules and the dashboard.
#
#   tests/services/prometheus.sh [--print-path]
#
# Prints the path of prometheus; promtool is in the same directory. Uses the cached pair, the pair on the PATH, or
# Debian's packages. Those are unpacked into the cache, because installing them would start a service. conda-forge's
# package has no promtool.

. "$(dirname "$0")/lib.sh"
read_options "$@"

prefix=$cache_dir/prometheus

use_pair() { # directory
  if [ -x "$1/prometheus" ] && [ -x "$1/promtool" ]; then usable "$1/prometheus"; fi
}

# shellcheck disable=SC2329 # Called through `run_logged`.
unpack() (
  packages=(prometheus)
  rm -rf "$prefix" "$prefix.partial" && mkdir -p "$prefix.partial/bin" && cd "$prefix.partial" || exit
  apt-cache show prometheus >/dev/null 2>&1 || apt-get update -qq || exit
  # Since Debian 13, promtool is a package of its own.
  if apt-cache show promtool 2>/dev/null | grep -x 'Package: promtool'; then packages+=(promtool); fi
  # The download fails if the package lists are older than the archive.
  apt-get download "${packages[@]}" || { apt-get update -qq && apt-get download "${packages[@]}"; } || exit
  for package in ./*.deb; do dpkg-deb --extract "$package" files || exit; done
  mv files/usr/bin/{prometheus,promtool} bin && rm -r files ./*.deb && mv "$prefix.partial" "$prefix"
)

take_lock
use_pair "$prefix/bin"
if have prometheus; then use_pair "$(dirname "$(command -v prometheus)")"; fi
if have apt-get && run_logged "unpacking Prometheus from its Debian package" unpack; then use_pair "$prefix/bin"; fi
unavailable "install prometheus and promtool into one directory on the PATH"
