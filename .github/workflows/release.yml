# Publishes a tag. The logic is in .ci/publish; see "Release" in CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

env:
  REGISTRY: ${{ vars.REGISTRY }}

jobs:
  build:
    strategy:
      matrix:
        include:
          - { architecture: x64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
          check-latest: true
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 17
      - run: .ci/publish check "$GITHUB_REF_NAME"
      - run: sudo apt-get update && sudo apt-get install -y buildah
      - run: npm ci && npm run release
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          buildah login --username "$GITHUB_ACTOR" --password-stdin "${REGISTRY:?set this repository variable}" <<< "$GH_TOKEN"
          .ci/publish image "$REGISTRY/$GITHUB_REPOSITORY" release
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.architecture }}
          path: release

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          path: built
      - run: .ci/publish collect "$REGISTRY/$GITHUB_REPOSITORY" release built/x64 built/arm64
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          buildah login --username "$GITHUB_ACTOR" --password-stdin "$REGISTRY" <<< "$GH_TOKEN"
          helm registry login --username "$GITHUB_ACTOR" --password-stdin "$REGISTRY" <<< "$GH_TOKEN"
          .ci/publish push "$REGISTRY/$GITHUB_REPOSITORY" release
          .ci/publish notes > notes.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file notes.md release/*
