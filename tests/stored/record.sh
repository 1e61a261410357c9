#!/usr/bin/env bash
# Runs tests, and adds the stored programs that they lack to the archives in this directory.
#
#   tests/stored/record.sh ./test unit payments
#
# To drop the programs that no test uses any more, delete their archive first, and run all tests that read it.
# The first call builds the compiler of cb662db7 from this repository's history, unless TROUPE_STORED_COMPILER names it.
# Exit code: that of the tests, 2 for invalid usage, 3 if the checkout lacks the commit.

# shellcheck source=../services/lib.sh
. "$(dirname "$0")/../services/lib.sh"
service=stored

commit=cb662db7
archives=$services_dir/../stored

build_compiler() { # destination
  local repository=$services_dir/../.. sources=$cache_dir/compiler-$commit
  git -C "$repository" cat-file -e "$commit^{commit}" 2>/dev/null ||
    unavailable "this checkout lacks commit $commit; in a shallow clone, run git fetch --unshallow"
  mkdir -p "$sources/vm/compiler/examples" "$cache_dir/bin"
  git -C "$repository" archive "$commit" | tar -x -C "$sources"
  cp "$archives/compile.rs" "$sources/vm/compiler/examples/"
  run_logged "building the compiler of $commit" env CARGO_INCREMENTAL=0 cargo build --locked \
    --manifest-path "$sources/vm/compiler/Cargo.toml" --target-dir "$sources/target" --example compile
  mv "$sources/target/debug/examples/compile" "$1"
  rm -rf "$sources"
}

add_records() { # directory
  local archive
  archive=$archives/$(basename "$1").xz
  {
    [ ! -e "$archive" ] || xz --decompress --stdout "$archive"
    cat "$1"/*
  } | xz -9 --threads=1 >"$1.xz"
  mv "$1.xz" "$archive"
  log "$(basename "$archive") has $(find "$1" -type f | wc -l) more programs"
}

case ${1:---help} in -*) read_options "${1:---help}" ;; esac

export TROUPE_STORED_COMPILER=${TROUPE_STORED_COMPILER:-$cache_dir/bin/compiler-$commit}
[ -x "$TROUPE_STORED_COMPILER" ] || build_compiler "$TROUPE_STORED_COMPILER"

TROUPE_STORED_RECORDS=$(mktemp -d)
export TROUPE_STORED_RECORDS
trap 'rm -rf "$TROUPE_STORED_RECORDS"' EXIT

status=0
"$@" || status=$?
for records in "$TROUPE_STORED_RECORDS"/*/; do
  [ ! -d "$records" ] || add_records "${records%/}"
done
exit $status
