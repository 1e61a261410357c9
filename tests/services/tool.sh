#!/usr/bin/env bash
# Installs a pinned linter, tool or server into the cache.
#
#   tests/services/tool.sh ruff|mypy            from PyPI
#   tests/services/tool.sh oxlint               from npm
#   tests/services/tool.sh shellcheck|mdbook    from conda-forge if micromamba is installed, otherwise from the PATH
#   tests/services/tool.sh TOOL --compile       for Rust tools: as a last resort with `cargo install`, which takes minutes
#   tests/services/tool.sh helm|kube-apiserver|etcd|weed|age    from conda-forge or the PATH, like shellcheck
#   tests/services/tool.sh nginx|valkey-server                  the same

. "$(dirname "$0")/lib.sh"

tool=${1:-}
package=$tool
case $tool in
  ruff) version=0.17.9 ;;
  mypy) version=2.5.0 ;;
  oxlint) version=1.99.0 ;;
  shellcheck) version=0.11.0 ;;
  mdbook) version=0.5.2 ;;
  helm) package=kubernetes-helm version=4.2.0 ;;
  kube-apiserver) package=kubernetes-server version=1.34.3 ;;
  etcd) version=3.4.16 ;;
  weed) package=seaweedfs version=4.18 ;;
  age) version=1.3.1 ;;
  nginx) version=1.30.0 ;;
  valkey-server) version=9.1.0 ;;
  *) read_options "${tool:---help}" && exit 2 ;;
esac
service=$tool
prefix=$cache_dir/$package-$version
binary=$prefix/bin/$tool

# Installs into a temporary directory first, so that an interrupted run leaves no partial installation.
pip_install() {
  rm -rf "$prefix.partial"
  run_logged "installing $tool $version with pip" python3 -m pip install --target "$prefix.partial" "$tool==$version" &&
    mv "$prefix.partial" "$prefix"
}

take_lock
case $tool in
  ruff | mypy) [ -x "$binary" ] || pip_install || unavailable "pip could not install $tool $version" ;;
  oxlint)
    npm_install "$prefix" "$tool@$version" || unavailable "npm could not install $tool $version"
    binary=$prefix/node_modules/.bin/$tool
    ;;
  *)
    if conda_install "$package" "$version" "$tool"; then usable "$binary"; fi
    if have "$tool"; then usable "$(command -v "$tool")"; fi
    [ "${2:-}" = --compile ] || unavailable "install $tool, or micromamba to get it from conda-forge"
    run_logged "compiling $tool $version" env -u CARGO_TARGET_DIR cargo install --locked --root "$prefix" "$tool@$version" ||
      unavailable "cargo could not install $tool $version"
    ;;
esac
usable "$binary"
