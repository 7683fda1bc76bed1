name: advisories

on:
  workflow_call:
  workflow_dispatch:
  schedule:
    - cron: "17 5 * * 1"

permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: cargo install --locked cargo-deny --version '^0.19'
        working-directory: ${{ runner.temp }}
      - run: cargo deny --locked check advisories licenses sources
      - run: npm audit --omit=dev
        working-directory: web
