# Publishes a tag to npm and JSR, with provenance. See docs/contributing/releasing.md for the setup.
name: Publish

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency: publish

jobs:
  check:
    uses: ./.github/workflows/test.yml
    with:
      release: true

  publish:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    environment: release
    permissions:
      contents: read
      id-token: write # signs the provenance, and authenticates to JSR
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          registry-url: https://registry.npmjs.org
          package-manager-cache: false
      - name: Check that the tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm ci --ignore-scripts
      - run: node scripts/npm/main.ts
      - name: Publish to npm, the library first
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          for package in raft flaredb; do
            cd "$GITHUB_WORKSPACE/npm/dist/$package"
            # Skip what an earlier attempt published.
            name=$(node -p 'require("./package.json").name')
            if npm view "$name@${GITHUB_REF_NAME#v}" version 2> /dev/null | grep .; then continue; fi
            # Provenance requires the manifest to name the repository that built the package.
            npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
            npm publish --access public --provenance
          done
      - name: Publish to JSR, which adds provenance by default
        run: npx --yes deno@2.9.3 publish
