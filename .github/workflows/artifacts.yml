# Checks what users install, with services that `.ci/run` does not use.
name: Artifacts

on:
  pull_request:
    paths: [package-lock.json, docs/deploy/containers/**, src/clients/java/pom.xml]
  schedule:
    - cron: "47 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    name: ${{ matrix.check }}
    strategy:
      fail-fast: false
      matrix:
        check: [vulnerabilities, compose, maven]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    env:
      COMPOSE_FILE: docs/deploy/containers/compose.yaml
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
      - run: npm ci && npm run release && cp release/*.cdx.json sbom.cdx.json
      # A user's `npm audit` cannot see the bundled packages, or the Node.js of the archive.
      - if: matrix.check == 'vulnerabilities'
        uses: anchore/scan-action@v7
        with:
          sbom: sbom.cdx.json
          severity-cutoff: low
          output-format: table
      - if: matrix.check == 'compose'
        run: |
          trap 'docker compose logs --tail 20; docker compose down --volumes' EXIT
          docker build -f docs/deploy/containers/Dockerfile -t holdfast .
          docker compose up --detach --wait
          docker compose exec -T n1 holdfast run hello --timeout 2m -- echo 'I have the lock'
      # Fails if Maven Central lacks a plugin version that the POM pins.
      - if: matrix.check == 'maven'
        run: mvn --batch-mode --file src/clients/java install
