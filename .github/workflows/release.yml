# Builds and tests the packages and the image, and keeps them as artifacts of the run. It publishes nothing.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  packages:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: linux-x64, target: x86_64-unknown-linux-musl, runner: ubuntu-24.04 }
          - { platform: linux-arm64, target: aarch64-unknown-linux-musl, runner: ubuntu-24.04-arm }
          - { platform: darwin-arm64, target: aarch64-apple-darwin, runner: macos-15 }
          - { platform: darwin-x64, target: x86_64-apple-darwin, runner: macos-15-intel }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-python@v5
        with:
          python-version: "3.15"
      - name: Install Rust
        run: rustup toolchain install 1.100 --profile minimal --target ${{ matrix.target }} && rustup default 1.100
      - run: deploy/package --target ${{ matrix.target }}
      - name: Run the demo from each package
        run: tests/operations/installed.sh target/packages archive npm pip
      - name: Run the demo on Alpine and on old distributions
        if: runner.os == 'Linux'
        run: |
          check() {
            docker run --rm --volume "$PWD:/source:ro" --workdir /source "$1" tests/operations/installed.sh target/packages "$2"
          }
          check node:26-alpine npm
          check python:3.15-alpine pip
          check python:3.11-slim-buster pip
          check centos:7 archive
      # Each artifact is complete, and has no package for another platform, which npm and pip would reject.
      - uses: actions/upload-artifact@v4
        with:
          name: troupe-${{ matrix.platform }}
          path: target/packages
          if-no-files-found: error

  architectures:
    needs: packages
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: troupe-linux-*
      - name: Install QEMU and the test launcher
        run: |
          sudo apt-get update
          sudo apt-get install --yes qemu-user
          rustup toolchain install 1.100 --profile minimal
          cargo +1.100 build --locked --package troupe-tests --bin local-cluster
      - name: Compare arm64 with x86-64
        run: |
          chmod +x troupe-linux-*/troupe
          tests/operations/architectures.py --troupe troupe-linux-x64/troupe --arm64 troupe-linux-arm64/troupe

  image:
    needs: packages
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: troupe-linux-*
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - name: Build the image
        run: |
          install -D troupe-linux-x64/troupe binaries/amd64/troupe
          install -D troupe-linux-arm64/troupe binaries/arm64/troupe
          docker buildx build --file deploy/Dockerfile --build-arg BINARY=released --platform linux/amd64,linux/arm64 \
            --tag troupe:local --output type=oci,dest=troupe-image.tar .
      - uses: actions/upload-artifact@v4
        with:
          name: troupe-image
          path: troupe-image.tar
          if-no-files-found: error

  image-demo:
    needs: image
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 15
    steps:
      # Only the containerd image store loads a multi-platform archive.
      - uses: docker/setup-docker-action@v4
        with:
          daemon-config: '{ "features": { "containerd-snapshotter": true } }'
      - uses: actions/download-artifact@v4
        with:
          name: troupe-image
      - run: docker load --input troupe-image.tar
      - run: docker run --rm --pull never troupe:local demo --seconds 2
