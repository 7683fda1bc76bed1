name: test

on:
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      # The system and the compiler of releases.
      image: rust:1.100-bookworm
      # Reaps the processes that tests kill.
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      # Its last lines list the tests that are skipped without the shared data: see docs/internals/test-data.md.
      - run: make test
