#!/usr/bin/env bash
# Builds a debug binary of a release from this repository's history, and prints its path.
#
#   tests/operations/released.sh [COMMIT]
#
# The first call takes several minutes; the binary is then kept in tests/.cache.
# Exit code: 0 on success, 3 if the checkout lacks the commit, another if the build fails.

set -euo pipefail
cd "$(dirname "$0")/../.."

commit=${1:-5399c47e}
binary=$PWD/tests/.cache/bin/troupe-$commit

if [ ! -x "$binary" ]; then
  if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "released.sh: not available: this checkout lacks commit $commit; run git fetch --unshallow" >&2
    exit 3
  fi
  directory=$(mktemp -d)
  trap 'rm -rf "$directory"' EXIT
  git archive "$commit" | tar -x -C "$directory"
  echo "released.sh: building commit $commit" >&2
  (cd "$directory" && CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false \
    cargo build --quiet --locked -p troupe --target-dir target) >&2
  # Renamed at the end, so that an interrupted copy is not taken for the binary.
  mkdir -p "$(dirname "$binary")"
  cp "$directory/target/debug/troupe" "$binary.partial"
  mv "$binary.partial" "$binary"
fi
echo "$binary"
