name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      release:
        description: Run the release check
        type: boolean
        required: true

permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 250
    # .ci/run installs its tools from Debian, as root.
    container:
      image: node:20-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The checkout belongs to the runner's user.
      - run: git config --global --add safe.directory '*'
      - run: .ci/run ${{ inputs.release && '--release' || '' }}

  docker:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build --file packaging/Dockerfile --tag flaredb .
      - run: docker run --rm flaredb --version
      - run: docker compose --file examples/jobs/compose.yaml build
