name: CI

on:
  push:
    branches: [main]
  pull_request:
  # For a release.
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 75
    container:
      # Debian, whose packages the script installs.
      image: rust:1.100-bookworm
      # The SSH hosts of the tests are network and mount namespaces.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
      - uses: actions/upload-artifact@v7
        with: { name: manual, path: target/manual, if-no-files-found: error }

  advisories:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - run: .ci/advisories
