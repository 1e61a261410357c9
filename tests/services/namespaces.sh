#!/usr/bin/env bash
# Checks that this machine allows network namespaces, which the partition tests need (node/namespaces).
# Exits with 0 if it does; otherwise prints the reason and exits with 3. Removes everything that it creates.

set -u

name=tnprobe$$
trap 'ip link del "$name" 2>/dev/null; ip netns del "$name" 2>/dev/null' EXIT

if ! command -v ip >/dev/null 2>&1; then
  echo "\`ip\` is not installed; on Debian, install iproute2" >&2
elif ! error=$(ip netns add "$name" 2>&1); then
  echo "network namespaces need root on Linux: $error" >&2
elif ! error=$(ip link add "$name" type veth peer name eth0 netns "$name" 2>&1); then
  echo "cannot create a veth link between namespaces: $error" >&2
elif ! error=$(ip -n "$name" link add bridge type bridge 2>&1); then
  echo "cannot create a bridge: $error" >&2
else
  exit 0
fi
exit 3
