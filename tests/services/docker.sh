#!/usr/bin/env bash
# Provides a running Docker engine, a client, Compose, and the images that docker-compose.yml runs.
#
#   tests/services/docker.sh [--print-path]     print the path of the client
#   tests/services/docker.sh --compose-path     print the path of docker-compose
#   tests/services/docker.sh --rust-image       provide the image that compiles Troupe
#   tests/services/docker.sh --stop             stop the engine, if this script started it
#
# Uses a running engine if there is one. Otherwise, as root on Debian, installs the engine with apt and starts dockerd
# directly, without an init system. Compose is the client's plugin or the conda-forge package. Images are pulled; if no
# image registry is reachable, images.sh builds substitutes with the same names.

. "$(dirname "$0")/lib.sh"

action=client
case ${1:-} in
  --compose-path) action=compose quiet=1 ;;
  --rust-image) action=rust ;;
  --stop) action=stop ;;
  *) read_options "$@" ;;
esac

compose_version=2.40.1
pid_file="$cache_dir/dockerd.pid"
engine_log="$cache_dir/dockerd.log"

engine_is_running() { have docker && timeout 20 docker info >/dev/null 2>&1; }

# Succeeds if the dockerd process that this script started is still alive.
own_engine_is_running() {
  local pid
  pid=$(cat "$pid_file" 2>/dev/null) && [ -n "$pid" ] || return 1
  [ "$(cat "/proc/$pid/comm" 2>/dev/null)" = dockerd ]
}

install_engine() {
  [ "$(id -u)" = 0 ] || unavailable "no Docker engine is running, and starting one requires root"
  have dockerd && have iptables && have docker && return 0
  have apt-get || unavailable "Docker is not installed, and installing it requires apt-get"
  export DEBIAN_FRONTEND=noninteractive
  run_logged "updating the Debian package lists" apt-get update || true
  run_logged "installing docker.io and iptables with apt" \
    apt-get install -y --no-install-recommends docker.io iptables ||
    unavailable "cannot install docker.io (see $cache_dir/$service.log)"
}

start_engine() {
  local _
  own_engine_is_running || {
    log "starting dockerd (log: $engine_log)"
    rm -f /var/run/docker.pid
    setsid nohup dockerd >"$engine_log" 2>&1 </dev/null 9>&- &
    echo $! >"$pid_file"
  }
  for _ in $(seq 1 120); do
    engine_is_running && return 0
    # The process has another name until setsid and nohup have executed dockerd, so only its id is checked.
    kill -0 "$(cat "$pid_file")" 2>/dev/null || break
    sleep 0.5
  done
  unavailable "dockerd failed to start: $(tail -n 1 "$engine_log")"
}

stop_engine() {
  own_engine_is_running || {
    log "this script has not started an engine"
    return 0
  }
  local pid _
  pid=$(cat "$pid_file")
  log "stopping dockerd $pid"
  kill "$pid"
  for _ in $(seq 1 120); do
    own_engine_is_running || break
    sleep 0.5
  done
  rm -f "$pid_file"
}

# Prints the path of a Compose binary from the cache or from Docker's plugin directories.
find_compose() {
  local directory
  for directory in "$cache_dir/docker-compose-$compose_version/bin" "${DOCKER_CONFIG:-$HOME/.docker}/cli-plugins" \
    /usr/local/lib/docker/cli-plugins /usr/local/libexec/docker/cli-plugins \
    /usr/lib/docker/cli-plugins /usr/libexec/docker/cli-plugins; do
    [ -x "$directory/docker-compose" ] || continue
    # Version 1, which prints its name in lowercase, lacks features that docker-compose.yml uses.
    [[ $("$directory/docker-compose" version 2>/dev/null) == "Docker Compose version"* ]] || continue
    printf '%s\n' "$directory/docker-compose"
    return 0
  done
  return 1
}

. "$services_dir/images.sh"
take_lock
case $action in
  compose)
    find_compose || unavailable "Compose is not installed; run tests/services/docker.sh"
    ;;
  rust) get_images rust:1.100-bookworm node:26-bookworm-slim ;;
  stop) stop_engine ;;
  client)
    engine_is_running || {
      install_engine
      start_engine
    }
    log "engine $(docker info --format '{{.ServerVersion}}, {{.Driver}}')"
    find_compose >/dev/null || conda_install docker-compose $compose_version ||
      unavailable "Compose is not installed, and micromamba is missing or could not install it"
    log "compose $(find_compose)"
    get_images debian:bookworm-slim nats:2.15 jaegertracing/jaeger:2.13.0
    usable "$(command -v docker)"
    ;;
esac
