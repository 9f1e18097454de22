# The full suite with fresh seeds, and a search for known vulnerabilities. Both use the newest patch release of Go.
name: Nightly

on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  full:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: golang:1.27-bookworm
      # Tests create network namespaces and mount file systems.
      options: --privileged --init
    env:
      XDG_CACHE_HOME: /var/cache/ci
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # Seeds that have failed are carried to the next night. Passes are not, so every night tries new seeds.
      - uses: actions/cache/restore@v4
        with:
          path: /var/cache/ci/barograph/full/seeds
          key: seeds-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: seeds-
      - run: .ci/full
        timeout-minutes: 280
      - uses: actions/cache/save@v4
        if: always()
        with:
          path: /var/cache/ci/barograph/full/seeds
          key: seeds-${{ github.run_id }}-${{ github.run_attempt }}

  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          check-latest: true
      - run: go run golang.org/x/vuln/cmd/govulncheck@latest -tags enable_kubernetes_sd ./...
