# Builds the files of a release. A version tag also drafts the release; a manual run only uploads
# them as artifacts. See "Releasing" in CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

# These jobs use no cache, so that a release contains nothing that another workflow has built.
jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - if: github.ref_type == 'tag'
        run: cargo xtask release check-tag "$GITHUB_REF_NAME"
      - run: cargo xtask test deny --full
      - run: cargo xtask release notes
      - uses: actions/upload-artifact@v7
        with:
          name: notes
          path: dist-release

  web:
    needs: check
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: cargo xtask release page
      - run: cargo xtask release package
      - run: cargo xtask test e2e package --dist dist
      - uses: actions/upload-artifact@v7
        with:
          name: archives-web
          path: dist-release

  cli:
    needs: check
    strategy:
      fail-fast: false
      matrix:
        include:
          # A binary needs at least the glibc that it was linked with. Debian 11 has 2.31, which is
          # older than that of any runner.
          - { runner: ubuntu-24.04, container: "rust:1-bullseye" }
          - { runner: ubuntu-24.04-arm, container: "rust:1-bullseye" }
          - { runner: macos-15-intel }
          - { runner: macos-15 }
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - run: cargo xtask release cli
      - uses: actions/upload-artifact@v7
        with:
          name: archives-${{ matrix.runner }}
          path: dist-release

  # Only this job may write to the repository, so it builds nothing.
  draft:
    needs: [web, cli]
    if: github.event_name == 'push'
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: notes
      - uses: actions/download-artifact@v8
        with:
          pattern: archives-*
          merge-multiple: true
          path: files
      - run: sha256sum shardlab-* > SHA256SUMS
        working-directory: files
      - run: >-
          gh release create "$GITHUB_REF_NAME" files/* --draft --verify-tag
          --title "Shardlab ${GITHUB_REF_NAME#v}" --notes-file notes.md
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
