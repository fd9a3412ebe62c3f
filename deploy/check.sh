#!/usr/bin/env bash
# Checks the files of deploy/ and .github/ by the tools that others have for them. A tool that is
# missing is installed from conda-forge where micromamba is there, and otherwise the check fails.
# shellcheck disable=SC2317,SC2329 # check runs the functions that nothing seems to call
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

tools="$(mktemp -d)"
trap 'rm -rf "$tools"' EXIT
failed=0

# have PROGRAM [PACKAGE]
have() {
  command -v "$1" >/dev/null && return
  if [ -n "${2:-}" ] && command -v micromamba >/dev/null &&
    timeout 300 micromamba create -y -q -p "$tools/$1" -c conda-forge "$2" >"$tools/log" 2>&1; then
    PATH="$PATH:$tools/$1/bin"
    return
  fi
  echo "deploy: $1 is missing and cannot be installed"
  failed=1
  return 1
}

# check NAME COMMAND... prints what a check says only if it fails.
check() {
  local name="$1"
  shift
  if "$@" >"$tools/said" 2>&1; then
    echo "deploy: $name: ok"
  else
    echo "deploy: $name: FAILED"
    cat "$tools/said"
    failed=1
  fi
}

# The unit names a program that is installed with it.
unit() {
  sed "s|/usr/bin/cached|$(command -v true)|; /^Documentation/d" deploy/debian/cached.service >"$tools/cached.service"
  systemd-analyze verify "$tools/cached.service" || return
  systemd-analyze security --offline=true --threshold=20 "$tools/cached.service"
}

chart() {
  helm lint --quiet deploy/helm/cached || return
  # Optimizing the Kubernetes packages would take much longer than running them.
  go -C deploy/helm/validate build -gcflags='k8s.io/...=-N -l -dwarf=false' -o "$tools/validate" . || return
  local values
  for values in nodes=3 nodes=1,stopDelaySeconds=0,auth.existingSecret=mine,storage.className=fast,settings.maxmemory-policy=allkeys-lru \
    'tls.existingSecret=a,tls.authClients=true,tls.cluster.existingSecret=b,acl.existingSecret=c,auth.password=d,imagePullSecrets[0].name=e,podSecurityContext.runAsUser=null,service.ipFamilyPolicy=PreferDualStack,settings.http-tls=yes'; do
    helm template test deploy/helm/cached --set "$values" >"$tools/manifests" || return
    "$tools/validate" <"$tools/manifests" || return
  done
}

have shellcheck shellcheck &&
  check scripts shellcheck .ci/{run,lint,api,affected,race} deploy/*.sh deploy/debian/{build.sh,postinst,prerm,postrm} tests/platform/testdata/*.sh
have systemd-analyze && check 'systemd unit' unit
have helm kubernetes-helm && check 'helm chart' chart
have actionlint actionlint && check 'GitHub actions' actionlint .github/workflows/*.yml
have docker-compose docker-compose &&
  check 'compose file' env CACHED_PASSWORD=x docker-compose -f deploy/docker/compose.yaml config --quiet
exit "$failed"
