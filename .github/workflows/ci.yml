# NOT RUN YET: `./dev verify` checks this file with actionlint, but no runner has executed it.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The tests need Debian and root, and start Docker engines, whose data cannot lie on the container's overlay.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --cgroupns=host --volume /var/lib/docker --volume /tmp
    steps:
      - uses: actions/checkout@v4
        with:
          # The number of commits chooses the part of the tests.
          fetch-depth: 0
          persist-credentials: false
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$PWD"
          rustup component add clippy rustfmt
          # The runner's own engine would not see the container's files.
          umount /var/run/docker.sock && rm /var/run/docker.sock
          mount --make-rshared /
      - run: .ci/run
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: test-times
          path: target/test-times

  packages:
    if: startsWith(github.ref, 'refs/tags/')
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      matrix:
        architecture: [amd64, arm64]
    # Ordering the functions of the program runs it on a Docker engine.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --cgroupns=host --volume /var/lib/docker --volume /tmp
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: The tag names the version
        run: test "$GITHUB_REF_NAME" = "v$(cargo pkgid skep | sed 's/.*[#@]//')"
      - run: ./dev package ${{ matrix.architecture }}
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.architecture }}
          path: target/packages
          if-no-files-found: error
