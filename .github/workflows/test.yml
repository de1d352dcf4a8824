name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  latest:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: gcc:16-trixie
      # The tests create namespaces, mount loop devices and use io_uring.
      options: --privileged --init --volume /dev:/dev
    steps:
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # Only these programs go on the PATH, and CMake has a folder of its own, so that it finds
      # Debian's libraries and not those of conda-forge's Python and Node.js.
      - name: Install CMake, Python and Node.js
        run: |
          micromamba create -y -q -p /opt/cmake -c conda-forge cmake=4.4
          micromamba create -y -q -p /opt/tools -c conda-forge "python=$(cat .python-version)" nodejs=26
          ln -s /opt/cmake/bin/{cmake,cpack,ctest} /opt/tools/bin/{python3,node,npm,npx} /usr/local/bin
        shell: bash
      - run: .ci/run

  # The oldest tools that build a package.
  debian:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged --init --volume /dev:/dev
    steps:
      - name: Install git
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: ./dev test
