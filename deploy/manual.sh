#!/usr/bin/env bash
# Usage: manual.sh OUT
# Copies the manual and the example configurations to the directory OUT. It keeps the repository's
# layout so that links between pages work offline. Links to source code are redirected to GitHub.
set -euo pipefail
out="$(realpath "$1")"
cd "$(dirname "$0")/.."
repository="https://github.com/cachedserver/cached/blob/${TAG:-main}"

manual_files() {
  printf '%s\n' ./*.md
  find docs deploy/{gdnsd,grafana,haproxy,nginx,prometheus} -type f ! -name '*_test.*' ! -name '*.go'
  find client cluster cmd deploy server -name '*.md' ! -path '*/testdata/*'
}

manual_files | while read -r file; do
  install -Dm644 "$file" "$out/$file"
done

manual_files | grep '\.md$' | while read -r page; do
  text="$(<"$page")"
  while read -r link; do # For example "](../server/doc.go)", or "](page.md#" before an anchor.
    target="$(realpath -ms --relative-to=. "${page%/*}/${link:2:-1}")"
    if [ -e "$target" ] && [ ! -f "$out/$target" ]; then
      text="${text//"$link"/"]($repository/$target${link: -1}"}"
    fi
  done < <(grep -oE '\]\([[:alnum:]_./-]+[)#]' "$page" | sort -u)
  printf '%s\n' "$text" >"$out/$page"
done
