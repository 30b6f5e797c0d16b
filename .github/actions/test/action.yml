name: Test a store with Whitewater
description: Tests a store, also against a base build. It writes the job summary, and uploads JUnit XML, reports and packed records.

inputs:
  store:
    description: The store file, or the name of a built-in store. Install its server in an earlier step.
    required: true
  scenarios:
    description: Built-in scenarios, scenario files or directories of them, separated by spaces, or one on each line.
    default: power-loss-all leader-kill leader-isolated
  programs:
    description: The directory with the programs of the store. It comes first in the PATH.
    default: ''
  base-programs:
    description: The same for the base of a pull request. With it, the step is `chaos gate`, and also fails if the new build is slower.
    default: ''
  options:
    description: More arguments for `chaos run` or `chaos gate`, separated by spaces, or one on each line.
    default: ''
  archive:
    description: The path of an archive of Whitewater. By default, the release that has the version of this action is downloaded.
    default: ''
  sha256:
    description: The checksum of the archive. By default, it is read from the file SHA256SUMS beside the archive.
    default: ''
  artifact:
    description: The name of the artifact with the results. Each use of the action in a run of a workflow needs its own.
    default: whitewater

outputs:
  exit-code:
    description: The exit code of `chaos`; 2 for a wrong input, and 5 if Whitewater could not be installed.
    value: ${{ steps.test.outputs.exit-code }}
  results:
    description: The directory with junit.xml, summary.md, and a report and a packed record for each run.
    value: ${{ steps.test.outputs.results }}

runs:
  using: composite
  steps:
    - id: test
      shell: bash
      # With `exec`, the script gets the signal when the job is cancelled.
      run: exec "$GITHUB_ACTION_PATH/run"
      env:
        INPUT_STORE: ${{ inputs.store }}
        INPUT_SCENARIOS: ${{ inputs.scenarios }}
        INPUT_PROGRAMS: ${{ inputs.programs }}
        INPUT_BASE_PROGRAMS: ${{ inputs.base-programs }}
        INPUT_OPTIONS: ${{ inputs.options }}
        INPUT_ARCHIVE: ${{ inputs.archive }}
        INPUT_SHA256: ${{ inputs.sha256 }}
        ACTION_REPOSITORY: ${{ github.action_repository }}
    - if: always() && steps.test.outputs.results != ''
      uses: actions/upload-artifact@v7
      with:
        name: ${{ inputs.artifact }}
        path: ${{ steps.test.outputs.results }}
