#!/usr/bin/env bash
# Tests the projects of `troupe new --app` and the agent example, with the commands that their READMEs give.
#
#   tests/sdk/applications.sh [--long] TROUPE_BINARY
#
# By default, installs, type-checks and tests the TypeScript project, the Python project and the agent. With --long, also
# checks that a misspelled field is a type error, runs each application and drives an order through its backend, with
# and without tokens, and runs the agent.
# Exit code: 0 if all passes, 1 if not, 2 for invalid usage, 3 if Node.js or Python is not available.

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
node -e 'process.exit(parseInt(process.versions.node) < 20 ? 1 : 0)' || unavailable "Node.js is older than 20"
python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  unavailable "Python is older than 3.10, or cannot create virtual environments"

repository=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
mkdir "$work/bin"
ln -s "$(realpath "$1")" "$work/bin/troupe"
PATH=$work/bin:$PATH
unset "${!TROUPE_@}" "${!MODEL_@}" HOST PORT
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

# Gives the service and the backend only the permissions that docs/applications.md lists.
drive_with_tokens() { # the service's command, the backend's command
  local node
  choose_ports
  troupe secrets new secrets --admin admin >admin.token
  troupe secrets token secrets web --may 'send default/Order' --may 'read default/Order' >web.token
  troupe secrets token secrets payment --may 'serve default/Payment' >payment.token
  start troupe node --secrets secrets --data secured
  node=$!
  wait_until env TROUPE_TOKEN_FILE=admin.token troupe deploy workers/order.ts
  start env TROUPE_TOKEN_FILE=payment.token sh -c "$1"
  start env TROUPE_TOKEN_FILE=web.token sh -c "$2"
  drive_order secured
  kill -KILL "$node"
  put ' 503$' /orders/outage '{"item":"lamp"}'
  stop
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
  expect_type_error web/app.ts 'handlers\.ship' handlers.shop npm run check
  choose_ports
  start npm run dev
  wait_until is_deployed Order
  drive_order development
  stop
  drive_with_tokens 'npm run services' 'npm run web'
}

python_project() {
  troupe new --app --python shop
  cd shop
  python3 -m venv .venv
  PATH=$PWD/.venv/bin:$PATH
  pip install --quiet -r requirements.txt
  mypy
  pytest
  [ "$long" = 1 ] || return 0
  expect_type_error services/payment.py 'request\.cents' request.cent mypy
  "$("$repository/tests/services/typescript.sh" --print-path)" --project .
  choose_ports
  start troupe dev workers/order.ts
  start python services/payment.py
  start uvicorn web.app:app --port "$PORT" --reload --timeout-graceful-shutdown 1
  wait_until is_deployed Order
  drive_order development
  stop
  drive_with_tokens 'python services/payment.py' "uvicorn web.app:app --port \$PORT"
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
[ "$long" = 1 ] || echo "only with --long: running the applications and the agent"
[ "$status" = 0 ]
