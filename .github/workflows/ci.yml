# Tests every change. For a tag, also publishes binaries and an image. tests/run has the checks that need Debian.
name: CI

on:
  pull_request:
  push:
    branches: [main]
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - run: rustup update stable --no-self-update
      # The benchmark uses system calls that only Linux has.
      - run: cargo test --locked --workspace ${{ runner.os != 'Linux' && '--exclude sizegate-bench' || '' }}
      - run: cargo run --locked --example demo

  semver:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      # The pinned cargo-semver-checks reads rustdoc's JSON, which changes with Rust.
      - run: rustup default 1.95.0
      - run: tests/run semver

  build:
    if: github.ref_type == 'tag'
    needs: [test, semver]
    strategy:
      matrix:
        include:
          - {arch: amd64, os: ubuntu-24.04}
          - {arch: arm64, os: ubuntu-24.04-arm}
    runs-on: ${{ matrix.os }}
    permissions:
      contents: read
      packages: write
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v5
      - name: Build the image and extract its static program
        run: |
          docker build --build-arg "SIZEGATE_COMMIT=${GITHUB_SHA:0:7}" --tag sizegate .
          container=$(docker create sizegate)
          docker cp "$container:/sizegate" sizegate
          docker cp "$container:/licenses" licenses
          test "$(./sizegate --version)" = "sizegate ${GITHUB_REF_NAME#v} (${GITHUB_SHA:0:7})"
          tar -czf "sizegate-$GITHUB_REF_NAME-linux-$ARCH.tar.gz" sizegate LICENSE licenses
      - name: Push the image
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}-$ARCH
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker tag sizegate "$image"
          docker push "$image"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.arch }}
          path: sizegate-*.tar.gz

  release:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - name: Publish one image for both architectures, and draft the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          sha256sum sizegate-*.tar.gz >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --notes "See CHANGELOG.md." \
            sizegate-*.tar.gz SHA256SUMS
