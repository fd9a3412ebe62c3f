#!/usr/bin/env bash
# Usage: payload.sh CACHED TESTS PATTERN OUT
# Writes OUT/payload.tar, which makes the guest run the tests that match PATTERN in the binary TESTS.
set -euo pipefail
cd "$(dirname "$0")/../../.."
payload="$4/payload" files="$4/files"
mkdir -p "$payload/source" "$files/completion"
cp "$1" "$payload/cached"
cp "$2" "$payload/tests"
cp -r --parents go.mod go.sum LICENSE .dockerignore deploy/docker "$payload/source"
printf %s "$3" >"$payload/pattern"
cat >"$payload/run" <<'END'
systemctl start dbus
HOME=/root TESTS=platform-guest ./tests -test.v -test.timeout 30m -test.run "$(cat pattern)"
END

cp "$payload/cached" LICENSE "$files"
touch "$files"/{cached.1,THIRD-PARTY-LICENSES,completion/{cached.bash,_cached,cached.fish}}
# Decompression is slow under emulation.
COMPRESSION=none SOURCE_DATE_EPOCH="$(date +%s)" deploy/debian/build.sh 1 amd64 "$files" "$payload"
tar -cf "$4/payload.tar" -C "$payload" .
