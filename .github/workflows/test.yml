# The quick tier, the system tier and the tour on each supported system and Node.js release, the dashboards in a real
# Grafana, all tiers with the real peers on Debian, and the soak once a week.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  node:
    name: Node.js ${{ matrix.node }} on ${{ matrix.os }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm, macos-latest, windows-latest]
        node: [20, 22, 24, 26]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - run: npm ci
      - run: npm start help
      - name: npm start in cmd.exe
        if: runner.os == 'Windows'
        shell: cmd
        run: npm start help
      - run: npm run test:platform native
      - run: npm test
        if: ${{ !cancelled() }}
      - run: npm run test:system
        if: ${{ !cancelled() }}

  integration:
    name: .ci/run ${{ matrix.part }} on Debian
    runs-on: ubuntu-latest
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        # test/runner/system-shards.test.ts fails once a shard exceeds 15 minutes by the recorded durations.
        part: [checks, integration 1/5, integration 2/5, integration 3/5, integration 4/5, integration 5/5]
    container:
      image: node:20-bookworm
      # Tests mount small disks and a loop device, and wait for orphaned processes to disappear. Chromium needs shared
      # memory.
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v7
        with:
          # test/docs/long-release.test.ts reads the manual of the last release.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v6
        with:
          go-version-file: scripts/peers/go.mod
          cache-dependency-path: scripts/peers/go.sum
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/run ${{ matrix.part }}

  other-runtimes:
    name: ${{ matrix.runtime }} on ubuntu-latest
    runs-on: ubuntu-latest
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        runtime: [bun, deno]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 24
          cache: npm
      - run: npm ci
      - run: npm run test:platform ${{ matrix.runtime }}

  grafana:
    name: dashboards --up with Docker
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 24
          cache: npm
      - run: npm ci
      - run: npm run build
      - name: Query every panel through Grafana's API
        run: node --test dist/test/cli/dashboards/real-engine.js

  soak:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 230
    steps:
      - uses: actions/checkout@v7
        with:
          # test/docs/release.ts reads the files of the last release.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 20
          cache: npm
      - uses: mamba-org/setup-micromamba@v3
      - run: npm ci
      # Ubuntu lacks some of Debian's packages. The soak lists the tests that it skips.
      - run: npm run peers
        continue-on-error: true
      - run: npm run soak -- --minutes 180
        env:
          # With CI set, a test whose peer is missing fails instead of being skipped.
          CI: ""
