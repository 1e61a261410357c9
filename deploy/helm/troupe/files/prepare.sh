#!/bin/sh
# The init container of a node. It writes the settings file, and decides what an empty volume becomes: the restored
# cluster, a founder of a new cluster, or a node that waits until there is a cluster to join.
set -eu

ordinal=${TROUPE_NAME##*-}

node_zone() {
  node=$(curl --fail-with-body --silent --show-error --max-time 10 --retry 5 --retry-connrefused --noproxy '*' \
    --cacert /kubernetes/ca.crt --header "Authorization: Bearer $(cat /kubernetes/token)" \
    --connect-to "::$api_host:$KUBERNETES_SERVICE_PORT" "https://kubernetes.default.svc/api/v1/nodes/$NODE_NAME") || {
    echo "cannot read the zone of the node $NODE_NAME; grant access, or set zone.source to pod or none: $node" >&2
    return 1
  }
  printf '%s' "$node" | jq --raw-output '.metadata.labels[env.ZONE_LABEL] // ""'
}

# Succeeds if one of the first three pods answers and its /readyz satisfies the condition. The request carries no
# credentials, so the certificate is not verified.
any_peer() { # jq condition
  for peer in 0 1 2; do
    [ "$peer" != "$ordinal" ] || continue
    answer=$(curl --silent --insecure --max-time 2 --noproxy '*' "$PEER_PREFIX$peer$PEER_SUFFIX/readyz") || continue
    [ "$(printf '%s' "$answer" | jq "$1")" != true ] || return 0
  done
  return 1
}

if [ -n "${NODE_NAME:-}" ]; then
  case $KUBERNETES_SERVICE_HOST in
    *:*) api_host="[$KUBERNETES_SERVICE_HOST]" ;;
    *) api_host=$KUBERNETES_SERVICE_HOST ;;
  esac
  ZONE=$(node_zone)
fi
echo "zone: ${ZONE:-none}"
{
  [ -z "${ZONE:-}" ] || echo "zone = \"$ZONE\""
  printf '%s\n' "$SETTINGS"
} >"$TROUPE_CONFIG"
troupe node --print-config >/dev/null

if [ -n "${RESTORE_FROM:-}" ] && [ "$ordinal" = 0 ]; then
  # During a restore the other pods start after this one. If one of them runs, the cluster already exists, and this pod
  # has merely lost its volume.
  if any_peer true; then
    echo "the cluster is running, so $RESTORE_FROM is not restored"
  else
    groups=$(troupe node --print-config | sed -n 's/^groups = //p')
    troupe restore "$RESTORE_FROM" --if-empty ${RESTORE_IDENTITY:+--identity "$RESTORE_IDENTITY"} \
      ${groups:+--groups "$groups"} ${RESTORE_RESUMED:+--resumed}
  fi
elif [ ! -e "$TROUPE_DATA/identity" ] && { [ -n "${RESTORE_FROM:-}" ] || [ "$ordinal" -ge 3 ]; }; then
  # Any three empty nodes that find no cluster would create their own.
  echo "waiting until one of the first three pods belongs to a cluster"
  until any_peer '.shards > 0'; do sleep 1; done
fi
