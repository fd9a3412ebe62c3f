package platform

import (
	"bufio"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestGuest boots the guest, which runs the selected subtests from a copy of this test binary.
func TestGuest(t *testing.T) {
	if os.Getenv("TESTS") != "platform-guest" {
		requirePlatform(t)
		runGuest(t)
		return
	}
	t.Run("Package", testPackage)
	t.Run("Memory", testMemory)
	t.Run("Compose", testCompose)
}

// guestDisk returns the directory with the kernel and the root disk. It is rebuilt when its script changes.
func guestDisk(t *testing.T) string {
	script, err := os.ReadFile("testdata/disk.sh")
	check(t, err)
	dir := peersPath(t, fmt.Sprintf("guest-%.6x", sha256.Sum256(script)))
	sh(t, `test -d "$1" || testdata/disk.sh "$1"`, dir)
	return dir
}

func runGuest(t *testing.T) {
	disk, work := guestDisk(t), t.TempDir()
	self, err := os.Executable()
	check(t, err)
	sh(t, `testdata/payload.sh "$@"`, os.Getenv("BINARY"), self, flag.Lookup("test.run").Value.String(), work)

	// With -icount, a busy guest's clock counts instructions, so that a slow host causes no timeouts.
	// The disks use different drivers, because Linux numbers NVMe namespaces in the order in which it finds them.
	qemu := exec.Command("qemu-system-x86_64", strings.Fields(`
		-nodefaults -no-reboot -display none -nic none -m 4G
		-accel tcg -cpu Nehalem,+rdrand -icount shift=1 -rtc clock=vm
		-serial file:console -serial stdio -snapshot
		-drive id=root,if=none,format=raw,file=disk/root.img -drive if=virtio,format=raw,file=payload.tar
		-device nvme,serial=root,drive=root
		-kernel disk/vmlinuz -append`)...)
	qemu.Args = append(qemu.Args, "root=/dev/nvme0n1 rw rootwait panic=-1 console=ttyS0 quiet apparmor=0 mitigations=off systemd.unit=payload.service")
	qemu.Dir = work
	check(t, os.Symlink(disk, filepath.Join(work, "disk")))
	out, err := qemu.StdoutPipe()
	check(t, err)
	qemu.Stderr = qemu.Stdout
	check(t, suite.EndWithParent(qemu).Start())
	ran, passed := false, false
	for lines := bufio.NewScanner(out); lines.Scan(); {
		t.Log(lines.Text())
		ran = ran || strings.Contains(lines.Text(), "--- PASS: TestGuest/")
		passed = passed || lines.Text() == "PASS"
	}
	if err := qemu.Wait(); err != nil || !ran || !passed {
		t.Fatalf("the guest's tests failed or did not run (qemu: %v). Its console ends with:\n%s", err, sh(t, `tail -n 40 "$1/console"`, work))
	}
}
