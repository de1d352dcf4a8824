# A tag vVERSION produces a draft release, which a maintainer reviews and publishes. Publishing it
# pushes its images and chart to the registry.
name: Release

on:
  push:
    tags: ["v[0-9]*"]
  release:
    types: [published]

permissions:
  contents: read

env:
  IMAGE: ghcr.io/${{ github.repository }}

jobs:
  test:
    if: github.event_name == 'push'
    uses: ./.github/workflows/test.yml

  build:
    if: github.event_name == 'push'
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        debian: [12, 13]
        include:
          - { debian: 12, command: release, folder: dist }
          - { debian: 13, command: package, folder: package }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    container: debian:${{ matrix.debian }}
    steps:
      - name: Install git
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the Debian revision is the number of commits
          persist-credentials: false
      - run: ./dev ${{ matrix.command }}
      - name: Compare the tag with the version
        run: test "v$(build/release/shale --version | cut -d' ' -f2)" = "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.runner }}-debian-${{ matrix.debian }}
          path: build/${{ matrix.folder }}/shale*
          if-no-files-found: error

  draft:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          mkdir dist
          for file in ubuntu-*/*; do cp "$file" dist/; done # both architectures have the same chart
          (cd dist && sha256sum -- shale* >SHA256SUMS)
          notes=$GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/docs/reference/releases.md
          version=${GITHUB_REF_NAME#v}
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Shale $version" \
            --notes-file - dist/* <<TEXT
          Read the [release notes]($notes) before you upgrade.

              docker pull ${IMAGE,,}:$version
              docker pull ${IMAGE,,}-minio:$version
              helm install store oci://${IMAGE,,}/charts/shale --version $version
          TEXT

  publish:
    if: github.event_name == 'release'
    runs-on: ubuntu-24.04 # has buildah and helm
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Push the images and the chart
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          TAG: ${{ github.event.release.tag_name }}
          REGISTRY_USER: ${{ github.actor }}
          REGISTRY_PASSWORD: ${{ github.token }}
        run: |
          gh release download "$TAG" --dir dist
          # A pre-release or a patch for an older version must not move the tag "latest".
          latest=$(gh release list --json tagName,isLatest --jq '.[] | select(.isLatest).tagName')
          flags=()
          if [ "$latest" = "$TAG" ]; then flags=(--latest); fi
          packaging/publish.sh "${flags[@]}" dist "${TAG#v}" "$IMAGE"
