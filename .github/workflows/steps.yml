# Runs each step of a script as a job, on the downloads that the calling workflow has packed.
name: Steps

on:
  workflow_call:
    inputs:
      script: { type: string, required: true }
      minutes: { type: number, required: true }

permissions:
  contents: read

env:
  SCRIPT: ${{ inputs.script }}

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - id: list
        run: echo "steps=$("$SCRIPT" --help | sed -n 's/^steps. //p' | jq --raw-input --compact-output 'split(" ")')" >>"$GITHUB_OUTPUT"

  step:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/download-artifact@v8
        with: { name: packed-amd64, path: target/static }
      # For the stores that Debian does not have.
      - uses: mamba-org/setup-micromamba@v2
        with: { init-shell: none }
      - run: WHITEWATER_PACKED=target/static "$SCRIPT" "$STEP"
        env:
          STEP: ${{ matrix.step }}
