package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// The speed of a basic cloud volume.
const (
	diskBytesPerSecond = 125_000_000
	diskIOPS           = 3000
)

// disk is an ext4 file system whose writes are limited to diskBytesPerSecond and diskIOPS.
type disk struct {
	dir   string // the mount point
	stat  string // the file with the device's counters
	procs string // the cgroup.procs file of the group that the limits apply to
}

// joinGroup is the start of a shell script that moves itself into the cgroup whose procs file is $1.
const joinGroup = `echo $$ >"$1"; shift; `

// host returns a spec that runs the server in the disk's directory and under its limits.
func (d *disk) host(spec peer.Spec) peer.Spec {
	spec.Args = append([]string{"-ec", joinGroup + `exec "$@"`, "sh", d.procs, spec.Bin}, spec.Args...)
	spec.Bin, spec.Dir = "sh", d.dir
	return spec
}

// checkLimits fails if writes that should take half a second finish much sooner.
func (d *disk) checkLimits() error {
	// The kernel grants the first tenth of a second in advance.
	const shortest = 350 * time.Millisecond

	file := filepath.Join(d.dir, "probe")
	for _, writes := range []string{
		fmt.Sprintf("bs=%d count=50 conv=fsync", diskBytesPerSecond/100),
		fmt.Sprintf("bs=4096 count=%d oflag=direct conv=notrunc", diskIOPS/2),
	} {
		start := time.Now()
		if err := shell(joinGroup+`dd if=/dev/zero of="$1" `+writes, d.procs, file); err != nil {
			return err
		}
		if took := time.Since(start); took < shortest {
			return fmt.Errorf("the disk is not throttled: dd %s took %s instead of 500ms", writes, took.Round(time.Millisecond))
		}
	}
	return os.Remove(file)
}

// diskWrites counts the writes that a device has completed.
type diskWrites struct{ bytes, requests float64 }

func (d *disk) writes() (diskWrites, error) {
	const requestsField, sectorsField, sectorSize = 4, 6, 512
	fields, err := numbersIn(d.stat, sectorsField+1)
	if err != nil {
		return diskWrites{}, err
	}
	return diskWrites{fields[sectorsField] * sectorSize, fields[requestsField]}, nil
}

// numbersIn returns the first n fields of a file in /proc or /sys. A field that is not a number is 0.
func numbersIn(path string, n int) ([]float64, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	fields := strings.Fields(string(text))
	if len(fields) < n {
		return nil, fmt.Errorf("%s has %d fields, want %d", path, len(fields), n)
	}
	return each(fields[:n], func(field string) float64 {
		v, _ := strconv.ParseFloat(field, 64)
		return v
	}), nil
}
