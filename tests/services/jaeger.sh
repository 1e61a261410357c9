#!/usr/bin/env bash
# Installs Jaeger, from whose query API the tests read traces.
#
#   tests/services/jaeger.sh [--print-path]
#
# Uses the first of: TROUPE_TEST_JAEGER, the cached binary, one on the PATH, or a build of the Go module in
# tests/services/jaeger (Jaeger's query service with in-memory storage; about a minute on two cores). Tests start their
# own server on free ports.

. "$(dirname "$0")/lib.sh"
read_options "$@"

cached="$cache_dir/bin/jaeger"

# Succeeds if the binary is Jaeger 2, which reads an OpenTelemetry Collector configuration.
is_supported() { [[ $("$1" --help 2>&1) == *-config* ]]; }

# Builds the Go module into the cache, without optimization to save time. The rename keeps other processes
# from seeing a partial binary.
build() {
  local output=$cache_dir/bin/.jaeger.$$
  have go || unavailable "building Jaeger requires Go, which is not installed"
  run_logged "building jaeger from its Go module" env CGO_ENABLED=0 GOTOOLCHAIN=local GOFLAGS=-mod=readonly \
    nice -n 10 go build -C "$services_dir/jaeger" -buildvcs=false -trimpath -gcflags='all=-N -l' -ldflags='-s -w' -o "$output" . ||
    unavailable "cannot build the Go module: $(tail -n 1 "$cache_dir/$service.log")"
  mv -f "$output" "$cached"
}

configured=${TROUPE_TEST_JAEGER:-}
if [ -n "$configured" ]; then
  is_supported "$configured" || unavailable "TROUPE_TEST_JAEGER=$configured is not Jaeger 2"
  usable "$configured"
fi
take_lock
if [ -x "$cached" ] && is_supported "$cached"; then usable "$cached"; fi
found=$(command -v jaeger || true)
if [ -n "$found" ] && is_supported "$found"; then usable "$found"; fi
build
is_supported "$cached" || unavailable "the built binary does not run"
usable "$cached"
