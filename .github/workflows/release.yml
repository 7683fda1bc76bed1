# Publishes the tag vVERSION: see docs/internals/releasing.md.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  HELM_VERSION: v4.3.3

jobs:
  advisories:
    uses: ./.github/workflows/advisories.yml

  prepare:
    runs-on: ubuntu-24.04
    outputs:
      registry: ${{ steps.registry.outputs.name }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with the version, and take the notes from the changelog
        run: |
          version=$(deploy/version)
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "::error::The tag is $GITHUB_REF_NAME, but Cargo.toml has $version."; exit 1; }
          awk -v version="$version" '/^## / { inside = $2 == version; next } inside' CHANGELOG.md >notes.md
          [ -s notes.md ] || { echo "::error::CHANGELOG.md has no section $version."; exit 1; }
          sed -i -E "s|\]\(([^):]+)\)|]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/\1)|g" notes.md
      - uses: actions/upload-artifact@v4
        with:
          name: notes
          path: notes.md
      - id: registry
        run: echo "name=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" >>"$GITHUB_OUTPUT"

  build:
    needs: [advisories, prepare]
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    container:
      # The first stage of deploy/Dockerfile. A binary from the runner's newer system would not start on Debian 12.
      image: rust:1.100-bookworm
      # buildah needs to create namespaces.
      options: --privileged
    env:
      RINGWOOD_REVISION: ${{ github.sha }}
      RINGWOOD_IMAGE: ${{ needs.prepare.outputs.registry }}/ringwood
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: azure/setup-helm@v4
        with:
          version: ${{ env.HELM_VERSION }}
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: make dist
      - name: Keep one copy of the chart
        if: matrix.architecture != 'amd64'
        run: rm dist/*.tgz dist/*.tgz.sha256
      - uses: actions/upload-artifact@v4
        with:
          name: dist-${{ matrix.architecture }}
          path: dist
          if-no-files-found: error

  publish:
    needs: [prepare, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: azure/setup-helm@v4
        with:
          version: ${{ env.HELM_VERSION }}
      - uses: actions/download-artifact@v5
        with:
          path: dist
          merge-multiple: true
      - name: Push the image and the chart
        env:
          TOKEN: ${{ github.token }}
          REGISTRY: ${{ needs.prepare.outputs.registry }}
        run: |
          buildah login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$TOKEN"
          helm registry login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$TOKEN"
          deploy/publish dist "$REGISTRY"
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file dist/notes.md dist/ringwood*
