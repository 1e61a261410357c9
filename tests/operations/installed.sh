#!/bin/sh
# Installs the packages of one platform, and runs a new project's tests and `troupe demo` from each installation.
#
#   tests/operations/installed.sh DIR archive|npm|pip…       DIR has the output of deploy/package
#
# It needs only a POSIX shell, so that it runs on macOS and in the containers of other distributions.

set -eu

: "${2:?usage: tests/operations/installed.sh DIR archive|npm|pip…}"
packages=$(cd "$1" && pwd)
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for kind in "$@"; do
  mkdir "$work/$kind"
  cd "$work/$kind"
  path=/usr/bin:/bin
  case $kind in
    archive)
      tar -xzf "$packages"/troupe-*64.tar.gz --strip-components 1
      troupe=bin/troupe
      ;;
    npm)
      echo '{ "private": true }' >package.json
      npm install --ignore-scripts --no-audit --no-fund "$packages"/*.tgz
      node --input-type=module --eval 'import "@troupe/sdk"'
      troupe=node_modules/.bin/troupe path=$PATH
      ;;
    pip)
      python3 -m venv .
      bin/pip install --quiet --disable-pip-version-check "$packages"/*.whl
      bin/python -c 'from troupe import Client'
      troupe=bin/troupe
      ;;
    *)
      echo "installed: unknown package $kind; use archive, npm or pip" >&2
      exit 2
      ;;
  esac
  env -i PATH="$path" "$troupe" new shop
  env -i PATH="$path" "$troupe" test shop
  env -i PATH="$path" "$troupe" demo --seconds 2
  echo "ok: $kind"
done
