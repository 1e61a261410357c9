#!/bin/sh
# The hooks around an upgrade or rollback. They act on the members whose pod has an ordinal of $REPLICAS or higher.
#
#   drain     before: moves their replicas away, and stops the upgrade if it cannot
#   remove    after: removes them from the cluster once their pods have stopped, and deletes their volume claims
#
# Both steps can be repeated. If the StatefulSet does not shrink, neither needs a working cluster, so that an upgrade
# can repair a broken one.
set -eu

body=/tmp/response
: >$body

fail() {
  echo "$*" >&2
  exit 1
}

# Sends a request to the Kubernetes API. Prints the status code, and leaves the response in $body.
kubernetes() { # method, path
  case $KUBERNETES_SERVICE_HOST in
    *:*) api_host="[$KUBERNETES_SERVICE_HOST]" ;;
    *) api_host=$KUBERNETES_SERVICE_HOST ;;
  esac
  curl --silent --show-error --max-time 10 --retry 5 --retry-connrefused --noproxy '*' --request "$1" --output $body \
    --write-out '%{http_code}' --cacert /kubernetes/ca.crt --header "Authorization: Bearer $(cat /kubernetes/token)" \
    --connect-to "::$api_host:$KUBERNETES_SERVICE_PORT" "https://kubernetes.default.svc$2"
}

current_replicas() {
  case $(kubernetes GET "/apis/apps/v1/namespaces/$NAMESPACE/statefulsets/$STATEFULSET") in
    200) jq .spec.replicas $body ;;
    # Some GitOps tools also run upgrade hooks before the first installation.
    404) echo 0 ;;
    *) fail "cannot read the StatefulSet $STATEFULSET: $(cat $body)" ;;
  esac
}

# A removed node holds no replicas, and its volume would keep a later pod with the same name from joining.
delete_claim() { # pod
  case $(kubernetes DELETE "/api/v1/namespaces/$NAMESPACE/persistentvolumeclaims/data-$1") in
    200 | 202 | 404) ;;
    *) fail "cannot delete the PersistentVolumeClaim data-$1; delete it before you scale up: $(cat $body)" ;;
  esac
}

# Sends a request to the remaining pods in turn, until one succeeds. Leaves the response, or the last error, in $body.
request() { # method, path below /v1/cluster
  for ordinal in $(seq 0 $((REPLICAS - 1))); do
    rm -f $body
    code=$(curl --silent --show-error --connect-timeout 3 --max-time 15 --noproxy '*' --request "$1" --output $body \
      --stderr /tmp/error --write-out '%{http_code}' --header @/tmp/headers ${AUTHORITY:+--cacert "$AUTHORITY"} \
      --connect-to "::$STATEFULSET-$ordinal.$PEER_DOMAIN:7070" "$URL/v1/cluster$2") || cp /tmp/error $body
    case $code in
      # A node that is starting answers from its local data, which may be out of date.
      200) [ "$(jq '.waits == null' $body)" != true ] || return 0 ;;
      401 | 403) break ;;
    esac
  done
  return 1
}

# Prints a field of the surplus members in $body that satisfy a condition.
surplus() { # jq field, jq condition
  jq --raw-output ".nodes[]
    | select(.name | test(\"^$STATEFULSET-[0-9]+\$\") and (split(\"-\") | last | tonumber) >= $REPLICAS)
    | select($2) | $1" $body
}

# Repeats a step until it succeeds. Fails at once if the token is refused.
await() { # seconds, description, command
  deadline=$(($(date +%s) + $1)) description=$2
  shift 2
  until "$@"; do
    case $code in
      401 | 403) fail "cannot $description: $TOKEN_SOURCE must hold a token with the permission admin: $(cat $body)" ;;
    esac
    [ "$(date +%s)" -lt "$deadline" ] || fail "cannot $description in time: $(head -c 1000 $body)"
    sleep 1
  done
}

is_drained() {
  request GET "" || return 1
  left=$(surplus '"\(.name) still has \(.replicas) replicas"' '.replicas > 0 or .leads > 0')
  [ -n "$left" ] || return 0
  echo "$left" >$body
  return 1
}

drain() {
  members=$(surplus '"\(.id):\(.name)"' true)
  for member in $members; do await 60 "drain ${member#*:}" request POST "/nodes/${member%:*}/drain"; done
  await "$TIMEOUT_SECONDS" "move the replicas" is_drained
}

is_removed() { # id
  request GET "" || return 1
  [ -z "$(surplus .id ".id == $1")" ] || request DELETE "/nodes/$1"
}

# The pods may be restarting because of the same upgrade.
is_reachable() {
  deadline=$(($(date +%s) + 15))
  until request GET ""; do
    case $code in 401 | 403) return 1 ;; esac
    [ "$(date +%s)" -lt $deadline ] || return 1
    sleep 1
  done
}

# In a file, the token does not appear in the process list.
if [ -s /token/admin ]; then echo "Authorization: Bearer $(cat /token/admin)"; fi >/tmp/headers

if [ "$1" = drain ]; then
  # An invalid setting stops the upgrade here, before it stops a pod.
  printf '%s\n' "$SETTINGS" >/tmp/settings.toml
  troupe node --config /tmp/settings.toml --print-config >/dev/null
  current=$(current_replicas)
  [ "$current" -gt "$REPLICAS" ] || exit 0
  await 60 "read the cluster's status" request GET ""
  # With fewer live nodes than replicas per shard, draining would reduce the redundancy instead of preserving it.
  live=$(jq '[.nodes[] | select(.state == "live")] | length' $body)
  live=$((live - $(surplus .id '.state == "live"' | wc -l)))
  [ "$live" -ge "$REPLICAS" ] || fail "cannot scale down: only $live of the $REPLICAS remaining nodes are live"
  drain
  echo "drained the nodes from $STATEFULSET-$REPLICAS upwards"
elif is_reachable; then
  drain
  for member in $members; do
    await "$TIMEOUT_SECONDS" "remove ${member#*:}" is_removed "${member%:*}"
    delete_claim "${member#*:}"
    echo "removed ${member#*:}"
  done
else
  echo "cannot read the cluster's status; the next upgrade removes any surplus nodes: $(head -c 1000 $body)"
fi
