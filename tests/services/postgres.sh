#!/usr/bin/env bash
# Installs PostgreSQL, and the drivers and SDKs that tests/operations/postgres_*.py use.
#
#   tests/services/postgres.sh [--print-path]
#
# Uses Debian's server if it is installed, and otherwise installs conda-forge's. The drivers go into
# tests/.cache/postgres. Prints the path of `postgres`. Requires Node.js and Python.

. "$(dirname "$0")/lib.sh"
read_options "$@"

version=17.6
packages=(pg@8.23.1 @types/pg@8.23.1 drizzle-orm@0.45.4 kysely@0.28.21 knex@3.3.0 postgres@4.4.0
  @electric-sql/pglite@0.6.4)
modules=(asyncpg==0.32.0 "psycopg[binary]==3.3.11" psycopg-pool==3.3.4 "sqlalchemy[asyncio]==2.1.11")
root=$(cd "$(dirname "$0")/../.." && pwd)
drivers=$cache_dir/postgres

take_lock
npm_install "$drivers" "${packages[@]}" || unavailable "npm could not install ${packages[*]}"
if [ "$(cat "$drivers/modules.txt" 2>/dev/null)" != "${modules[*]}" ]; then
  python3 -m venv --clear "$drivers/venv" || unavailable "install Python's venv module (python3-venv)"
  run_logged "installing ${modules[*]}" "$drivers/venv/bin/pip" install --no-compile "${modules[@]}" "$root/sdk/python" ||
    unavailable "pip could not install ${modules[*]}"
  echo "${modules[*]}" >"$drivers/modules.txt"
fi
servers=(/usr/lib/postgresql/*/bin/postgres)
server=${servers[-1]}
if [ ! -x "$server" ]; then
  conda_install postgresql $version postgres || unavailable "install PostgreSQL"
  server=$cache_dir/postgresql-$version/bin/postgres
fi
usable "$server"
