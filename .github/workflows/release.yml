# Makes a release from a tag such as v1.2.3. The logic is in the scripts, which `.ci/run` and `.ci/release` test.
name: Release

on:
  push:
    tags: ['v[0-9]*']

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

jobs:
  # Refuses a tag that Cargo.toml or the changelog does not know, before anything is built.
  tag:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - run: .ci/release-notes "$GITHUB_REF_NAME" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" >>"$GITHUB_STEP_SUMMARY"

  ci:
    needs: tag
    uses: ./.github/workflows/ci.yml

  build:
    needs: tag
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, architecture: amd64 }
          - { runner: ubuntu-24.04-arm, architecture: arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 75
    container:
      image: rust:1.100-bookworm
      # `.ci/try` starts containers.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/release downloads
      - uses: actions/upload-artifact@v7
        with: { name: "packed-${{ matrix.architecture }}", path: target/static, if-no-files-found: error }

  checks:
    needs: build
    uses: ./.github/workflows/steps.yml
    with: { script: .ci/release, minutes: 75 }

  # The action with the new archive, directly on a runner, as a store's repository uses it.
  action:
    needs: build
    strategy:
      matrix:
        include:
          # The runner of the example in the manual.
          - { runner: ubuntu-latest, architecture: amd64 }
          - { runner: ubuntu-24.04-arm, architecture: arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { name: "packed-${{ matrix.architecture }}", path: target/static }
      - run: sudo apt-get update && sudo apt-get install -y etcd-server
      - id: archive
        run: echo "path=$(echo target/static/*-linux.tar.gz)" >>"$GITHUB_OUTPUT"
      - uses: ./.github/actions/test
        env:
          # etcd 3.4 starts on aarch64 only with it.
          ETCD_UNSUPPORTED_ARCH: arm64
        with:
          store: chaos/examples/stores/etcd-http/etcd-http.yaml
          scenarios: chaos/examples/stores/etcd-http/cure.yaml
          archive: ${{ steps.archive.outputs.path }}
          artifact: action-${{ matrix.architecture }}

  publish:
    needs: [ci, checks, action]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { pattern: packed-*, path: target/packed }
      - run: .ci/publish "$GITHUB_REF_NAME" target/packed/*
        env:
          GH_TOKEN: ${{ github.token }}
