#!/usr/bin/env bash
# Tests the projects of `troupe new --app` and the agent example, with the commands that their READMEs give.
#
#   tests/sdk/applications.sh [--long] TROUPE_BINARY
#
# By default, installs and tests both projects and the agent, and type-checks those in TypeScript. With --long, also runs
# mypy, checks that a misspelled field is a type error, drives orders through each application (with `troupe dev`, with tokens
# and on PostgreSQL), runs the agent, and adds Vitest to each template.
# Exit code: 0 if all passes, 1 if not, 2 for invalid usage, 3 if Node.js, Python or PostgreSQL is not available.

set -euo pipefail

long=0
if [ "${1:-}" = --long ]; then
  long=1
  shift
fi
if [ $# != 1 ] || [ ! -x "$1" ]; then
  sed -n '2,/^$/s/^# \{0,1\}//p' "$0" >&2
  exit 2
fi

unavailable() {
  echo "applications: not available: $*" >&2
  exit 3
}
for program in node npm python3 curl; do
  command -v "$program" >/dev/null || unavailable "$program is not installed"
done
node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' || unavailable "Node.js is older than 26"
python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 15))' 2>/dev/null ||
  unavailable "Python is older than 3.15, or cannot create virtual environments"

repository=$(cd "$(dirname "$0")/../.." && pwd)
if [ "$long" = 1 ]; then
  postgres=$("$repository/tests/services/postgres.sh" --print-path)
  postgres=$(dirname "$(realpath "$postgres")")
fi
work=$(mktemp -d)
mkdir "$work/bin"
ln -s "$(realpath "$1")" "$work/bin/troupe"
PATH=$work/bin:$PATH
unset "${!TROUPE_@}" "${!MODEL_@}" HOST PORT DATABASE_URL
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false npm_config_prefer_offline=true
export PIP_DISABLE_PIP_VERSION_CHECK=1

# -- Processes

groups=()

# Runs a command in the background, in its own process group, so that `stop` also ends its children.
start() { # command and arguments
  set -m
  "$@" </dev/null &
  set +m
  groups+=($!)
}

stop() {
  local group deadline=$((SECONDS + 30))
  for group in "${groups[@]}"; do kill -- "-$group" 2>/dev/null || true; done
  for group in "${groups[@]}"; do
    while kill -0 "$group" 2>/dev/null && [ $SECONDS -lt $deadline ]; do sleep 0.1; done
    kill -KILL -- "-$group" 2>/dev/null || true
  done
  groups=()
}

trap 'stop; rm -rf "$work"' EXIT

fail() {
  echo "FAILED: $*" >&2
  exit 1
}

wait_until() { # command and arguments
  local deadline=$((SECONDS + 90))
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || fail "timed out waiting for: $*"
    sleep 0.2
  done
}

is_deployed() { curl --fail --noproxy '*' --max-time 10 "$TROUPE_URL/v1/programs/$1"; }

free_port() { python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'; }

choose_ports() {
  TROUPE_HTTP=127.0.0.1:$(free_port)
  PORT=$(free_port)
  export TROUPE_HTTP PORT TROUPE_URL=http://$TROUPE_HTTP
}

# -- The shop

web() { # path, options of curl
  curl --silent --show-error --no-buffer --noproxy '*' --max-time 60 "http://127.0.0.1:$PORT$1" "${@:2}"
}

expect() { # pattern for the body and the status, path, options of curl
  local response
  response=$(web "${@:2}" --write-out ' %{http_code}')
  [[ $response =~ $1 ]] || fail "$2 responded with '$response'; expected '$1'"
}

put() { # pattern, path, body
  expect "$1" "$2" --request PUT --header 'content-type: application/json' --data "$3"
}

drive_order() { # id
  local order=/orders/$1 events=$1.events reader last
  wait_until web /
  expect '<title>shop</title>.* 200$' /
  put ' 201$' "$order" '{"item":"lamp"}'
  put ' 200$' "$order" '{"item":"lamp"}'
  put '"error".* 400$' "$order" '{'

  # Updates must arrive while the order is still open.
  web "$order/events" >"$events" &
  reader=$!
  wait_until grep -q paid "$events"
  last=$(sed -n 's/^id: //p' "$events" | tail -n 1)
  put '"T1"} 200$' "$order/shipment" '{"tracking":"T1"}'
  wait "$reader"
  [[ $(<"$events") =~ placed.*paid.*shipped.*event:\ end ]] || fail "unexpected events: $(<"$events")"
  expect '^[^{]*\{"status":"shipped"}.*event: end' "$order/events" --header "last-event-id: $last"

  put ' 409$' "$order/shipment" '{"tracking":"T2"}'
  expect '"cents":2500.*"tracking":"T1".* 200$' "$order/receipt"
  expect ' 400$' "$order/events" --header 'last-event-id: nonsense'
  expect ' 404$' /orders/unknown/receipt
}

# Gives the service and the backend only the permissions that docs/start/applications.md lists.
drive_with_tokens() { # the service's command, the backend's command
  local node service
  choose_ports
  troupe secrets new secrets --admin admin >admin.token
  troupe secrets token secrets web --may 'send default/Order' --may 'read default/Order' >web.token
  troupe secrets token secrets payment --may 'serve default/Payment' >payment.token
  start troupe node --secrets secrets --data secured
  node=$!
  wait_until env TROUPE_TOKEN_FILE=admin.token troupe deploy workers/order.ts
  start env TROUPE_TOKEN_FILE=payment.token sh -c "$1"
  service=$!
  start env TROUPE_TOKEN_FILE=web.token sh -c "$2"
  drive_order secured
  kill -KILL -- "$node" "-$service"
  put ' 503$' /orders/outage '{"item":"lamp"}'
  stop
}

drive_in_development() { # id
  choose_ports
  start troupe dev
  wait_until is_deployed Order
  drive_order "$1"
}

expect_charges() { # the ids of their orders, a command that takes a query and prints its only column
  local found
  found=$("${@:2}" 'SELECT order_id FROM charges ORDER BY order_id' | xargs)
  [ "$found" = "$1" ] || fail "the database has charges for '$found'; expected '$1'"
}

query_pglite() { # query
  node --import tsx --input-type=module --eval 'import { close, database } from "./services/database.ts";
    for (const row of (await database.query(process.argv[1])).rows) console.log(...Object.values(row));
    await close();' "$1"
}

query_sqlite() { # query
  python -c 'import sqlite3, sys; print(*(row[0] for row in sqlite3.connect(".data/shop.db").execute(sys.argv[1])))' "$1"
}

# Also checks that the project's tests leave that database alone.
drive_on_postgres() { # the command of the tests
  local data port url user=()
  data=$(mktemp -d "$work/postgres.XXXXXX")
  port=$(free_port)
  url=postgres://postgres@127.0.0.1:$port/postgres
  # The server refuses to run as root.
  if [ "$(id -u)" = 0 ]; then
    chmod 711 "$work"
    chown nobody "$data"
    user=(setpriv --reuid=nobody --regid=nogroup --clear-groups)
  fi
  "${user[@]}" "$postgres/initdb" --auth=trust --username=postgres --encoding=UTF8 --no-sync "$data" >/dev/null
  start "${user[@]}" "$postgres/postgres" -D "$data" -h 127.0.0.1 -p "$port" -k ''
  wait_until "$postgres/pg_isready" --dbname "$url"
  echo "DATABASE_URL=$url" >.env
  drive_in_development server
  DATABASE_URL=$url "$@"
  expect_charges server "$postgres/psql" "$url" --no-psqlrc -At -c
  stop
}

# Vitest and `troupe test` must each run their own test, and no other.
check_vitest() {
  local report
  npm install --save-dev vitest
  echo 'import { expect, test } from "vitest"; test("in Node.js", () => expect(process.pid).toBeTruthy());' >node.test.js
  echo 'test("in Troupe", () => { expect(1 + 1).toBe(2); });' >worker.test.js
  report=$(NO_COLOR=1 npx vitest run)
  [[ $report =~ Test\ Files\ +1\ passed ]] || fail "unexpected report of Vitest: $report"
  troupe test
}

expect_type_error() { # file, text, its misspelling, the type checker's command
  local report
  cp "$1" original
  sed "s/$2/$3/" original >"$1"
  if report=$("${@:4}"); then fail "$3 in $1 is not a type error"; fi
  [[ $report == *"$1"* ]] || fail "no type error in $1: $report"
  mv original "$1"
}

typescript_project() {
  troupe new --app shop
  cd shop
  npm install
  npm run check
  npm test
  [ "$long" = 1 ] || return 0
  expect_type_error workers/order.ts 'charge\.id' charge.di npm run check
  expect_type_error web/app.ts '\.ship(' '.shop(' npm run check
  # This creates the database, which on a busy machine takes longer than an order may.
  expect_charges '' query_pglite
  drive_in_development development
  [[ $(query_pglite 'SELECT 1' 2>&1) == *'another process uses'* ]] || fail "a second process opened the database"
  stop
  drive_with_tokens 'npm run services' 'npm run web'
  expect_charges 'development secured' query_pglite
  drive_on_postgres npm test
  check_vitest
}

python_project() {
  troupe new --app --python shop
  cd shop
  python3 -m venv .venv
  PATH=$PWD/.venv/bin:$PATH
  pip install --quiet --no-compile -r requirements.txt
  python -m troupe.stubs --check services.payment services/payment.ts
  pytest
  [ "$long" = 1 ] || return 0
  mypy
  expect_type_error services/payment.py 'request\.cents' request.cent mypy
  "$("$repository/tests/services/typescript.sh" --print-path)" --project .
  drive_in_development development
  sed -i.bak 's/whether the charge exists/whether it is known/' services/payment.py
  wait_until grep -q 'whether it is known' services/payment.ts
  drive_order reloaded
  stop
  drive_with_tokens 'python -m services.payment' "uvicorn web.app:app --port \$PORT"
  expect_charges 'development reloaded secured' query_sqlite
  drive_on_postgres pytest
}

other_templates() {
  local option
  for option in '' --typescript --agent --live; do
    troupe new ${option:+"$option"} "project$option"
    (
      cd "project$option"
      if [ -f package.json ]; then npm install; else npm init --yes; fi
      check_vitest
    )
  done
}

# -- The agent

agent_example() {
  local chat
  # A copy keeps the installed packages out of the checkout.
  tar -C "$repository" -c --exclude node_modules --exclude dist --exclude .troupe \
    examples/agent sdk/typescript vm/compiler/types | tar -x
  cd examples/agent
  npm install --prefix ../../sdk/typescript
  npm install
  npm run check
  npm test
  [ "$long" = 1 ] || return 0
  choose_ports
  start troupe dev agent.ts
  start npm run mock
  start env MODEL_URL="http://127.0.0.1:$PORT/v1" MODEL_NAME=mock npm run services
  wait_until is_deployed Agent
  : >chat.log
  # shellcheck disable=SC2094 # The answer waits for the question in the log.
  { wait_until grep -q 'Allow refund_order' chat.log && echo y; } |
    timeout 120 npm run chat ticket-1 "Please refund order 1001." >chat.log
  chat=$(<chat.log)
  [[ $chat == *"I have refunded 2500 cents."* && $chat != *"One moment"* ]] || fail "unexpected conversation: $chat"
}

# -- Running the parts side by side

run_part() { # name
  groups=()
  trap stop EXIT
  mkdir "$work/$1"
  cd "$work/$1"
  "$1"
}

status=0
run_parts() { # names
  local part index=0
  for part in "$@"; do start run_part "$part" >"$work/$part.log" 2>&1; done
  for part in "$@"; do
    if wait "${groups[index++]}"; then
      echo "$part: passed"
    else
      cat "$work/$part.log"
      echo "$part: FAILED"
      status=1
    fi
  done
  groups=()
}

run_parts typescript_project python_project agent_example
if [ "$long" = 1 ]; then
  run_parts other_templates
else
  echo "only with --long: running the applications and the agent, PostgreSQL and Vitest"
fi
[ "$status" = 0 ]
