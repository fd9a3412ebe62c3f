#!/usr/bin/env bash
# Usage: build.sh VERSION ARCHITECTURE FILES OUT
# Builds a Debian package in OUT from the manual and the release files in the directory FILES.
# SOURCE_DATE_EPOCH sets the timestamps, and COMPRESSION replaces xz.
set -euo pipefail
version="$1" arch="$2" files="$3" out="$4"
here="$(cd "$(dirname "$0")" && pwd)"
tree="$(mktemp -d)"
trap 'rm -rf "$tree"' EXIT
umask 022
chmod 755 "$tree"

install -D "$files/cached" "$tree/usr/bin/cached"
install -Dm644 "$here/cached.conf" "$tree/etc/cached/cached.conf"
install -Dm644 "$here/cached.service" "$tree/lib/systemd/system/cached.service"
install -Dm644 "$files/completion/cached.bash" "$tree/usr/share/bash-completion/completions/cached"
install -Dm644 "$files/completion/_cached" "$tree/usr/share/zsh/vendor-completions/_cached"
install -Dm644 "$files/completion/cached.fish" "$tree/usr/share/fish/vendor_completions.d/cached.fish"
install -Dm644 "$here/lintian-overrides" "$tree/usr/share/lintian/overrides/cached"
install -d "$tree/usr/share/man/man1" "$tree/usr/share/doc/cached"
gzip -9nc "$files/cached.1" >"$tree/usr/share/man/man1/cached.1.gz"
"$here/../manual.sh" "$tree/usr/share/doc/cached"
gzip -9nc "$tree/usr/share/doc/cached/CHANGELOG.md" >"$tree/usr/share/doc/cached/CHANGELOG.md.gz"
gzip -9nc "$files/THIRD-PARTY-LICENSES" >"$tree/usr/share/doc/cached/THIRD-PARTY-LICENSES.gz"
{
  printf 'cached (https://github.com/cachedserver/cached) is distributed under this license:\n\n'
  cat "$files/LICENSE"
  printf '\nThe licenses of its dependencies are in THIRD-PARTY-LICENSES.gz.\n'
} >"$tree/usr/share/doc/cached/copyright"
gzip -9nc >"$tree/usr/share/doc/cached/changelog.gz" <<END
cached ($version) stable; urgency=medium

  * See CHANGELOG.md.gz for the list of changes.

 -- $(sed -n 's/^Maintainer: //p' "$here/control")  $(date -R -u -d "@$SOURCE_DATE_EPOCH")
END

install -d "$tree/DEBIAN"
install -m755 "$here"/{postinst,prerm,postrm} "$tree/DEBIAN/"
echo /etc/cached/cached.conf >"$tree/DEBIAN/conffiles"
sed -e "s/@VERSION@/$version/" -e "s/@ARCHITECTURE@/$arch/" \
  -e "s/@SIZE@/$(du -sk --apparent-size --exclude=DEBIAN "$tree" | cut -f1)/" "$here/control" >"$tree/DEBIAN/control"
(cd "$tree" && find . -type f ! -path './DEBIAN/*' ! -path './etc/*' -printf '%P\n' | sort | xargs md5sum) >"$tree/DEBIAN/md5sums"
find "$tree" -newermt "@$SOURCE_DATE_EPOCH" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
dpkg-deb --root-owner-group -Z"${COMPRESSION:-xz}" --build "$tree" "$out/cached_${version}_$arch.deb" >/dev/null
