# The checks that depend on races or on emulation. They hold no release.
name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/release downloads
      - uses: actions/upload-artifact@v7
        with: { name: packed-amd64, path: target/static, if-no-files-found: error }

  checks:
    needs: build
    uses: ./.github/workflows/steps.yml
    with: { script: .ci/nightly, minutes: 240 }
