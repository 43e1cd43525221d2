# Publishes a tagged version. The repository needs these variables:
#
#   DEBFULLNAME, DEBEMAIL   the maintainer of the Debian packages
#   IMAGE_PREFIX            REGISTRY/NAMESPACE, to which both images are pushed
#   REGISTRY_USER           the account there, whose token is the secret REGISTRY_TOKEN
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  publish:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      DEBFULLNAME: ${{ vars.DEBFULLNAME }}
      DEBEMAIL: ${{ vars.DEBEMAIL }}
      IMAGE_PREFIX: ${{ vars.IMAGE_PREFIX }}
      PLATFORM: linux/amd64,linux/arm64
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # Go takes the version from the tags
          persist-credentials: false
      - name: Check that the tag names the program's version
        run: grep -qxF "var version = \"${GITHUB_REF_NAME#v}\"" cmd/katakv/version.go
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
      - uses: goreleaser/goreleaser-action@v6
        with:
          install-only: true
          version: "~> v2.11"
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - run: make release image-context
      - name: Publish the images
        env:
          REGISTRY_USER: ${{ vars.REGISTRY_USER }}
          REGISTRY_TOKEN: ${{ secrets.REGISTRY_TOKEN }}
        run: |
          docker login "${IMAGE_PREFIX%%/*}" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_TOKEN"
          for pair in katakv:Dockerfile katakv-redis:Dockerfile.redis; do
            image=$IMAGE_PREFIX/${pair%:*}
            docker buildx build --push --platform "$PLATFORM" --file "deploy/container/${pair#*:}" \
              --tag "$image:${GITHUB_REF_NAME#v}" --tag "$image:latest" bin/image
          done
      - name: Publish the binaries
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md for the upgrade notes." bin/release/*
