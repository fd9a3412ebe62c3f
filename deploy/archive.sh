#!/usr/bin/env bash
# Usage: archive.sh FILES OUT
# Adds the manual to the directory FILES and packs it into a reproducible .tar.gz of the same name
# in OUT. SOURCE_DATE_EPOCH sets the timestamps.
set -euo pipefail
files="$1" out="$2"
name="$(basename "$files")"

"$(dirname "$0")/manual.sh" "$files"
tar -C "$(dirname "$files")" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" \
  --format=ustar -cf - "$name" | gzip -9n >"$out/$name.tar.gz"
