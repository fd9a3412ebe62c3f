#!/usr/bin/env bash
# Builds a release of the last commit in dist/: an archive per platform, Debian packages, a software
# bill of materials per binary (CycloneDX), and SHA256SUMS. The output is reproducible with the same
# Go version. Requires GNU tar, and dpkg-deb for the packages.
#
#   TARGETS   platforms (default "linux/amd64 linux/arm64 darwin/amd64 darwin/arm64")
#   TAG       the release tag, which must match server.Version
set -euo pipefail
cd "$(dirname "$0")/.."

dist="$PWD/dist"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT

# A clone has what is committed, nothing else, and go records its commit in the programs.
git clone --quiet . "$work/source"
cd "$work/source"
version="$(sed -n 's/^const Version = "\(.*\)"$/\1/p' server/server.go)"
if [ "${TAG:-v$version}" != "v$version" ]; then
  echo "release: the tag is $TAG, but server.Version is $version" >&2
  exit 1
fi

# What decides the bytes: no paths, the commit's time, one order, one mode of files.
export CGO_ENABLED=0 GOFLAGS='-trimpath -buildvcs=true' LC_ALL=C TZ=UTC
SOURCE_DATE_EPOCH="$(git log -1 --format=%ct)"
export SOURCE_DATE_EPOCH
umask 022

read -ra targets <<<"${TARGETS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64}"
rm -rf "$dist"
mkdir -p "$dist" "$work/common/completion"

# The manual page and completion come from the program itself: one for this machine writes them.
go build -o "$work/cached" ./cmd/cached
"$work/cached" man >"$work/common/cached.1"
"$work/cached" completion bash >"$work/common/completion/cached.bash"
"$work/cached" completion zsh >"$work/common/completion/_cached"
"$work/cached" completion fish >"$work/common/completion/cached.fish"
cp LICENSE "$work/common/"

# licenses writes the terms of all that is linked into the program, as they demand.
licenses() {
  printf '== Go\n\n'
  cat "$(go env GOROOT)/LICENSE"
  for target in "${targets[@]}"; do
    GOOS="${target%/*}" GOARCH="${target#*/}" go list -deps \
      -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}' ./cmd/cached
  done | sort -u | while read -r module release dir; do
    for file in "$dir"/LICEN[CS]E* "$dir"/COPYING* "$dir"/NOTICE*; do
      [ -f "$file" ] || continue
      printf '\n== %s %s: %s\n\n' "$module" "$release" "${file##*/}"
      cat "$file"
    done
  done
}
licenses >"$work/common/THIRD-PARTY-LICENSES"

sbom=github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0
GOFLAGS='' GOBIN="$work" go install "$sbom"

for target in "${targets[@]}"; do
  system="${target%/*}" arch="${target#*/}"
  name="cached-$version-$system-$arch"
  echo "release: $name"
  cp -r "$work/common" "$work/$name"
  GOOS="$system" GOARCH="$arch" go build -pgo=cmd/cached/cpu.pgo -ldflags='-s -w' -o "$work/$name/cached" ./cmd/cached
  deploy/archive.sh "$work/$name" "$dist"
  "$work/cyclonedx-gomod" bin -json -noserial -notimestamp -std -version "v$version" \
    -output "$dist/$name.cdx.json" "$work/$name/cached" 2>"$work/log" || { cat "$work/log" >&2; exit 1; }
  if [ "$system" = linux ] && command -v dpkg-deb >/dev/null; then
    deploy/debian/build.sh "$version" "$arch" "$work/$name" "$dist"
  fi
done
cd "$dist" && sha256sum -- * >SHA256SUMS
