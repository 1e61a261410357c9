#!/bin/sh
# Generates the users of the bundled NATS server from access.toml, and its routes to the other servers.
#
#   once     before the server starts
#   watch    beside the server: reloads it when the Secrets change
set -eu

generate() {
  users=$(troupe secrets nats /secrets) || return 1
  echo "$users" >/run/nats/users.conf
  # The hash is safe to use in a URL, whatever the file contains.
  password=$(sha256sum </secrets/nats.password | cut -c 1-64)
  {
    echo "authorization { user: route, password: \"$password\" }"
    echo "routes: ["
    for host in $ROUTES; do echo "  \"nats://route:$password@$host:6222\""; done
    echo "]"
  } >/run/nats/routes.conf
}

fingerprint() { cat /secrets/* | sha256sum; }

if [ "$1" = once ]; then
  fingerprint >/run/nats/loaded
  generate
  exit
fi

trap 'exit 0' TERM
while true; do
  current=$(fingerprint)
  if [ "$current" != "$(cat /run/nats/loaded)" ] && generate && kill -HUP "$(cat /run/nats/pid)"; then
    echo "$current" >/run/nats/loaded
    echo "the Secrets changed; asked NATS to reload"
  fi
  sleep 2 &
  wait $!
done
