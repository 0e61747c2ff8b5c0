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
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build each release
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache: false # root has caches of its own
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
      - name: Run the tests
        run: sudo env "PATH=$PATH" /srv/regent/.ci/run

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
