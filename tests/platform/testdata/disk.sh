#!/usr/bin/env bash
# Usage: disk.sh OUT
# Builds the guest's kernel and root disk in the new directory OUT. Requires root.
# The disk holds nothing of cached, so it can be reused. At boot, the guest unpacks the tar archive
# on its second disk, runs the script "run" from it, and powers off.
set -euo pipefail
mkdir -p "$(dirname "$1")"
work="$(mktemp -d "$1.XXXXXX")"
trap 'rm -rf --one-file-system "$work"' EXIT
chmod 755 "$work"
root="$work/root"
mkdir "$work/out"

# The kernel is unpacked instead of installed, because it boots from NVMe without an initrd.
cat >"$work/kernel.sh" <<'END'
set -e
cd /tmp
apt-get download "$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ {print $2}')"
dpkg-deb --fsys-tarfile linux-image-*.deb | tar -x --keep-directory-symlink -C /
depmod "$(ls /usr/lib/modules)"
END
mmdebstrap --variant=apt --dpkgopt=force-unsafe-io \
  --include=systemd,systemd-sysv,dbus,kmod,iproute2,procps,adduser,ca-certificates,busybox-static \
  --include=docker.io,docker-cli,docker-compose,docker-buildx \
  --customize-hook="chroot '$root' sh <'$work/kernel.sh'" trixie "$root"

echo guest >"$root/etc/hostname"
echo '127.0.0.1 localhost guest' >"$root/etc/hosts"
echo 'nameserver 127.0.0.1' >"$root/etc/resolv.conf"
mkdir -p "$root/etc/docker" "$root/payload"
echo '{"dns": ["127.0.0.1"]}' >"$root/etc/docker/daemon.json"
systemd-machine-id-setup --root="$root"
cat >"$root/etc/systemd/system/payload.service" <<'END'
[Unit]
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate

[Service]
WorkingDirectory=/payload
ExecStart=/bin/sh -c 'exec >/dev/ttyS1 2>&1; modprobe -a virtio_pci virtio_blk && tar -xf /dev/vda && sh run; sleep 1'
END

mv "$root"/boot/vmlinuz-* "$work/out/vmlinuz"
mke2fs -q -t ext4 -d "$root" "$work/out/root.img" 6G
mv "$work/out" "$1"
