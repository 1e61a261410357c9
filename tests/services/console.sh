#!/usr/bin/env bash
# Installs the npm packages that check and test the web console, into node/console/node_modules.
#
#   tests/services/console.sh [--print-path]
#
# Prints the path of that directory. Requires Node.js.

. "$(dirname "$0")/lib.sh"
read_options "$@"

project=$(cd "$services_dir/../../node/console" && pwd)
installed=$project/node_modules/.installed

have npm || unavailable "Node.js and npm are not installed"
take_lock
if ! cmp -s "$project/package-lock.json" "$installed"; then
  run_logged "installing the console's packages with npm" \
    npm ci --prefix "$project" --ignore-scripts --prefer-offline --no-audit --no-fund ||
    unavailable "npm could not install the console's packages"
  cp "$project/package-lock.json" "$installed"
fi
usable "$project/node_modules"
