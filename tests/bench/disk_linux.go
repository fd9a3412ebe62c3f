package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// firstLoop keeps our devices away from the low numbers that other programs use.
	firstLoop = 1000
	blkioRoot = "/sys/fs/cgroup/blkio"
)

// newDisk mounts an empty disk, and checks that its limits work.
//
// The disk is a stack of two loop devices. The kernel's throttle counts writes before they are merged and queues
// any number of them, so it applies to the lower device. The upper one has the request queue of a cloud volume.
func (s *scratch) newDisk() (*disk, error) {
	dir, err := os.MkdirTemp(s.dir, "disk")
	if err != nil {
		return nil, err
	}
	if err := shell(`truncate -s 4G "$1"`, dir+".img"); err != nil {
		return nil, err
	}

	lower, err := s.attachLoop(dir + ".img")
	if err != nil {
		return nil, err
	}
	upper, err := s.attachLoop("/dev/" + lower)
	if err != nil {
		return nil, err
	}

	// Without a write cache, a sync does not reach the machine's real disk, which all servers share.
	const mount = `cd "/sys/block/$1/queue"
		echo 32 >nr_requests; echo 256 >max_sectors_kb; echo write through >write_cache
		mkfs.ext4 -q -m 0 -b 4096 -E lazy_itable_init=0,lazy_journal_init=0 -N 8192 "/dev/$1"
		mount "/dev/$1" "$2"`
	// A mount namespace that was created meanwhile has a copy of the mount. Removing the directory detaches that too.
	unmount := func() error { return errors.Join(unix.Unmount(dir, unix.MNT_DETACH), os.Remove(dir)) }
	if err := s.acquire(func() error { return shell(mount, upper, dir) }, unmount); err != nil {
		return nil, err
	}

	d := &disk{dir: dir, stat: "/sys/block/" + upper + "/stat"}
	if err := s.throttle(d, lower); err != nil {
		return nil, fmt.Errorf("throttle a disk, which needs the cgroup controller io or blkio: %w", err)
	}
	return d, d.checkLimits()
}

// attachLoop creates a loop device for a file, and returns its name. Removing the device also removes its
// limits and queue settings, which would outlast a mere detach.
func (s *scratch) attachLoop(file string) (name string, err error) {
	number := firstLoop
	add := func() error {
		for ; ; number++ {
			err := controlLoop(unix.LOOP_CTL_ADD, number)
			if !errors.Is(err, unix.EEXIST) {
				return err
			}
		}
	}
	remove := func() error {
		return whileBusy(func() error { return controlLoop(unix.LOOP_CTL_REMOVE, number) })
	}
	if err := s.acquire(add, remove); err != nil {
		return "", fmt.Errorf("create a loop device, which needs root: %w", err)
	}

	// Without direct I/O, the images would add gigabytes of dirty pages, and the kernel would pause every writer.
	name = "loop" + strconv.Itoa(number)
	return name, s.acquire(
		func() error { return shell(`losetup --direct-io=on "/dev/$1" "$2"`, name, file) },
		func() error { return shell(`losetup --detach "/dev/$1"`, name) })
}

func controlLoop(request uint, number int) error {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer control.Close()
	return unix.IoctlSetInt(int(control.Fd()), request, number)
}

// whileBusy retries a removal, because a forked child of Redis can outlive its parent by a few seconds.
func whileBusy(remove func() error) error {
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		err := remove()
		if !errors.Is(err, unix.EBUSY) || time.Now().After(end) {
			return err
		}
	}
}

// throttle limits the writes to a device.
func (s *scratch) throttle(d *disk, device string) error {
	id, err := os.ReadFile("/sys/block/" + device + "/dev")
	if err != nil {
		return err
	}
	limit := func(dir, file, format string, args ...any) error {
		rule := strings.TrimSpace(string(id)) + " " + fmt.Sprintf(format, args...)
		return os.WriteFile(filepath.Join(dir, file), []byte(rule), 0)
	}

	// Version 1 charges writeback to the root group, so the limits belong there.
	if _, err := os.Stat(blkioRoot); err == nil {
		d.procs = filepath.Join(blkioRoot, "cgroup.procs")
		return errors.Join(
			limit(blkioRoot, "blkio.throttle.write_bps_device", "%d", diskBytesPerSecond),
			limit(blkioRoot, "blkio.throttle.write_iops_device", "%d", diskIOPS))
	}

	group := "/sys/fs/cgroup/cached-bench-" + device
	err = s.acquire(
		func() error { return os.MkdirAll(group, 0o755) },
		func() error { return whileBusy(func() error { return unix.Rmdir(group) }) })
	if err != nil {
		return err
	}
	d.procs = filepath.Join(group, "cgroup.procs")
	return limit(group, "io.max", "wbps=%d wiops=%d", diskBytesPerSecond, diskIOPS)
}

// used returns the allocated bytes, including those of deleted files that are still open.
func (d *disk) used() (float64, error) {
	var fs unix.Statfs_t
	err := unix.Statfs(d.dir, &fs)
	return float64(fs.Blocks-fs.Bfree) * float64(fs.Bsize), err
}
