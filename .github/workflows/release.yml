name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # to make the release
    env:
      TAG: ${{ github.ref_name }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # the last step needs all tags
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache: false # nothing that another run has left goes into a release
      - name: Build the packages and their checksums
        run: make package
      - name: Check that the tag is the program's version
        run: |
          version=$(bin/amd64/regent version --json | jq -r .version)
          if [ "v$version" != "$TAG" ]; then
            echo "The tag is $TAG, but the program's version is $version. Set it in cmd/regent/version.go." >&2
            exit 1
          fi
      - name: Take the notes from the changelog
        run: |
          # On the page of a release, a relative link would lead nowhere.
          awk -v heading="## ${TAG#v}" '/^## / { inside = ($0 == heading); next } inside' CHANGELOG.md |
            sed -E "s,\]\(#,](CHANGELOG.md#,g; s,\]\(([^):]+)\),]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$TAG/\1),g" >bin/notes.md
          if [ ! -s bin/notes.md ]; then
            echo "CHANGELOG.md has no section \"## ${TAG#v}\"." >&2
            exit 1
          fi
      # gh publishes the release only when all files are attached, so the link to the latest one always works.
      - name: Make the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          flags=(--verify-tag --title "regent ${TAG#v}" --notes-file bin/notes.md)
          # Only the highest version is the latest release. Otherwise a fix for an older version would take its place.
          highest=$(git tag --list 'v[0-9]*' --sort=version:refname | sed '/-/d' | tail -n 1)
          if [[ $TAG == *-* ]]; then
            flags+=(--prerelease --latest=false)
          elif [[ $TAG == "$highest" ]]; then
            flags+=(--latest)
          else
            flags+=(--latest=false)
          fi
          gh release create "$TAG" "${flags[@]}" bin/packages/*
