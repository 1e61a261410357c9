# Pulls the images that deploy/Dockerfile and docker-compose.yml use. If no image registry is reachable, builds
# substitutes with the same names from Debian packages, the local Rust and Node.js, and the cached servers, so that those
# files run unchanged. Sourced by docker.sh.
# shellcheck shell=bash disable=SC2154 # lib.sh defines the variables.

get_images() { # images
  local image
  for image in "$@"; do
    docker image inspect "$image" >/dev/null 2>&1 && continue
    if timeout 600 docker pull --quiet "$image" >/dev/null 2>&1; then
      log "pulled $image"
      continue
    fi
    case $image in
      debian:*) make_debian "$image" ;;
      rust:*) make_rust "$image" ;;
      node:*) make_node "$image" ;;
      nats:*) make_static "$image" "$("$services_dir/nats.sh" --print-path)" nats-server ;;
      jaegertracing/*) make_static "$image" "$("$services_dir/jaeger.sh" --print-path)" jaeger ;;
    esac
    log "cannot pull $image; built a substitute"
  done
}

build_context() { mktemp -d "$cache_dir/.image.XXXXXX"; }

build_image() { # image, directory
  run_logged "building $1" env DOCKER_BUILDKIT=0 docker build --tag "$1" "$2" ||
    unavailable "cannot build the substitute for $1 (see $cache_dir/$service.log)"
  rm -rf "$2"
}

make_debian() { # image
  local directory
  have debootstrap || run_logged "installing debootstrap" \
    apt-get install -y --no-install-recommends debootstrap ||
    unavailable "cannot pull $1, and cannot install debootstrap to build a substitute"
  directory=$(build_context)
  run_logged "creating a Debian root file system for $1" debootstrap --variant=minbase \
    --include=ca-certificates,curl bookworm "$directory/tree" "$(debian_mirror)" ||
    unavailable "debootstrap failed (see $cache_dir/$service.log)"
  if [ -f /etc/ssl/certs/ca-certificates.crt ]; then
    # Containers connect to the same hosts as this machine, so they need the same CA certificates.
    cp /etc/ssl/certs/ca-certificates.crt "$directory/tree/etc/ssl/certs/ca-certificates.crt"
  fi
  rm -rf "$directory"/tree/var/cache/apt/* "$directory"/tree/var/lib/apt/lists/* "$directory"/tree/usr/share/doc/*
  tar -C "$directory/tree" -c . | docker import - "$1" >/dev/null
  rm -rf "$directory"
}

make_rust() { # image
  local directory
  directory=$(build_context)
  log "copying the local Rust toolchain"
  tar -C "$(rustc --print sysroot)" -c --exclude=./share --exclude=./lib/rustlib/src . |
    docker import - troupe-rust-toolchain:local >/dev/null
  cat >"$directory/Dockerfile" <<'DOCKERFILE'
FROM debian:bookworm-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends gcc libc6-dev \
 && rm -rf /var/lib/apt/lists/*
COPY --from=troupe-rust-toolchain:local / /usr/local/rust
ENV PATH=/usr/local/rust/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    CARGO_HOME=/usr/local/cargo
DOCKERFILE
  cp /etc/ssl/certs/ca-certificates.crt "$directory/ca-certificates.crt"
  # Installing packages regenerates the CA bundle, so restore this machine's.
  echo 'COPY ca-certificates.crt /etc/ssl/certs/ca-certificates.crt' >>"$directory/Dockerfile"
  build_image "$1" "$directory"
}

# Provides only /usr/local, which is all that deploy/Dockerfile uses of the image.
make_node() { # image
  local directory
  have npm || unavailable "cannot pull $1, and Node.js is not installed to build a substitute"
  directory=$(build_context)
  install -D "$(node --print process.execPath)" "$directory/usr/local/bin/node"
  mkdir -p "$directory/usr/local/lib/node_modules"
  cp -rL "$(dirname "$(dirname "$(realpath "$(command -v npm)")")")" "$directory/usr/local/lib/node_modules/npm"
  ln -s ../lib/node_modules/npm/bin/npm-cli.js "$directory/usr/local/bin/npm"
  tar -C "$directory" -c . | docker import - "$1" >/dev/null
  rm -rf "$directory"
}

make_static() { # image, path of a static binary, its name in the image
  local directory
  directory=$(build_context)
  cp "$2" "$directory/$3"
  printf 'FROM scratch\nCOPY %s /%s\nENV JAEGER_LISTEN_HOST=0.0.0.0\nENTRYPOINT ["/%s"]\n' "$3" "$3" "$3" \
    >"$directory/Dockerfile"
  build_image "$1" "$directory"
}
