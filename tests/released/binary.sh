#!/usr/bin/env bash
# Builds the binary of a release from this repository's history, and prints its path.
#
#   tests/released/binary.sh [--debug] [COMMIT]       default: the last release, optimized
#
# The first call takes as long as any cold build, and continues after an interruption. The binary is then kept in
# tests/.cache. Exit code: 0 on success, 2 for invalid usage, 3 if the checkout lacks the commit, 1 if the build fails.

# shellcheck source=../services/lib.sh
. "$(dirname "$0")/../services/lib.sh"
service=released

commit=
profile=release
output=release
for argument in "$@"; do
  case $argument in
    --debug) profile=dev output=debug ;;
    -*) read_options "$argument" ;;
    *) if [ -z "$commit" ]; then commit=$argument; else read_options "$argument"; fi ;;
  esac
done
commit=${commit:-cb662db7}

repository=$services_dir/../..
hash=$(git -C "$repository" rev-parse --quiet --verify "$commit^{commit}") ||
  unavailable "this checkout lacks commit $commit; in a shallow clone, run git fetch --unshallow"
name=troupe-${hash:0:8}-$output
binary=$cache_dir/bin/$name
[ ! -x "$binary" ] || usable "$binary"

take_lock
if [ ! -x "$binary" ]; then
  sources=$cache_dir/$name
  mkdir -p "$sources"
  git -C "$repository" archive "$hash" | tar -x -C "$sources"
  run_logged "building commit $commit" env CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false TROUPE_CONSOLE_BUILD=require \
    cargo build --locked --profile $profile --manifest-path "$sources/Cargo.toml" --target-dir "$sources/target"
  mv "$sources/target/$output/troupe" "$binary"
  rm -rf "$sources"
fi
usable "$binary"
