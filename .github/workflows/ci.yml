name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  # Each part of .ci/run gets a machine of its own, so their clusters don't disturb one another.
  ci:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [tests, lint, upgrade, chaos, installation]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build each release
          persist-credentials: false
      - uses: actions/setup-go@v6
        id: go
        with:
          go-version: "1.26"
          check-latest: true
          cache: false # it would keep one cache for all parts, but they compile with different flags
      # The libraries take most of the compiler's time. A cache for each commit would soon exceed GitHub's quota.
      - uses: actions/cache@v4
        with:
          path: ${{ runner.temp }}/go
          key: ci-${{ matrix.part }}-${{ steps.go.outputs.go-version }}-${{ hashFiles('**/go.sum') }}
      - name: Prepare the runner
        run: |
          # The test machines see the runner's files, and each runs the runner's Docker, without its images.
          sudo systemctl stop docker.socket docker containerd
          sudo rm -rf /var/lib/docker /var/lib/containerd
          # The tests look for dockerd where Debian has it, and install compose themselves.
          sudo ln -s /usr/bin/dockerd /usr/sbin/dockerd
          sudo mkdir -p /opt/compose/bin
          sudo mv /usr/libexec/docker/cli-plugins/docker-compose /opt/compose/bin
          # sudo would give the directories of the user "runner" to all other users.
          sudo sed -i '/^XDG_/d' /etc/environment
          # Some apps run as "nobody", who can't enter the runner's home.
          sudo cp -r . /srv/regent
      - name: Run the checks
        run: sudo env "PATH=$PATH" "GOCACHE=$RUNNER_TEMP/go/build" "GOMODCACHE=$RUNNER_TEMP/go/modules" /srv/regent/.ci/run ${{ matrix.part }}
      - name: Let the runner save root's cache
        run: sudo chown -R "$(id -u)" "$RUNNER_TEMP/go"

  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
      - run: make vuln
