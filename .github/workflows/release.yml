# A tag vVERSION produces a draft release, which a maintainer reviews and publishes.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    container: debian:12
    steps:
      - name: Install git
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the Debian revision is the number of commits
          persist-credentials: false
      - run: ./dev release
      - name: Compare the tag with the version
        run: test "v$(build/release/shale --version | cut -d' ' -f2)" = "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: build/dist/shale*
          if-no-files-found: error

  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          mkdir dist
          for file in ubuntu-*/*; do cp "$file" dist/; done # both builds have the same chart
          (cd dist && sha256sum -- shale* >SHA256SUMS)
          notes=$GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/docs/reference/releases.md
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Shale ${GITHUB_REF_NAME#v}" \
            --notes "Read the [release notes]($notes) before you upgrade." dist/*
