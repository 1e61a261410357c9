#!/usr/bin/env bash
# Bundles the libraries of vm/runtime in place, so that a debug binary can use it as TROUPE_RUNTIME_DIR.
#
#   tests/services/runtime.sh [--print-path]
#
# Prints the path of that directory. Requires Node.js.

. "$(dirname "$0")/lib.sh"
read_options "$@"

runtime=$(cd "$services_dir/../../vm/runtime" && pwd)
project=$runtime/libraries
stamp=$project/node_modules/.built
inputs=$(find "$project" -maxdepth 1 -type f -exec cksum {} + | sort)

have npm || unavailable "Node.js and npm are not installed"
take_lock
if [ ! -d "$project/dist" ] || [ "$inputs" != "$(cat "$stamp" 2>/dev/null)" ]; then
  run_logged "installing the libraries with npm" npm ci --prefix "$project" --ignore-scripts --prefer-offline --no-audit --no-fund
  run_logged "bundling the libraries" npm run --prefix "$project" build
  echo "$inputs" >"$stamp"
fi
usable "$runtime"
