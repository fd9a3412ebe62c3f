package process

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// cpuQuota is needed in addition to GOMAXPROCS, which rounds a quota up to at least two cores.
var cpuQuota = sync.OnceValue(func() float64 { return limitCores(os.DirFS("/"), float64(runtime.NumCPU())) })

// CPU returns the CPU time that the process has used, and the number of cores that it may use.
func CPU() (used time.Duration, cores float64) {
	u := Read()
	return u.User + u.System, min(cpuQuota(), float64(runtime.GOMAXPROCS(0)))
}

// Quota reads the current CPU quota in cores. It returns 0 if the process may use all of its CPUs.
func Quota() float64 {
	all := float64(runtime.NumCPU())
	if quota := limitCores(os.DirFS("/"), all); quota < all {
		return quota
	}
	return 0
}

// limitCores lowers cores to the CPU quotas of the process's cgroup and its ancestors.
func limitCores(root fs.FS, cores float64) float64 {
	read := func(name ...string) string {
		b, _ := fs.ReadFile(root, path.Join(name...)) // a missing file sets no quota
		return strings.TrimSpace(string(b))
	}
	for line := range strings.SplitSeq(read("proc/self/cgroup"), "\n") {
		f := strings.SplitN(line, ":", 3)
		if len(f) < 3 || f[1] != "" && !slices.Contains(strings.Split(f[1], ","), "cpu") {
			continue
		}
		for dir, last := path.Join("/", f[2]), ""; dir != last; dir, last = path.Dir(dir), dir {
			text := read("sys/fs/cgroup", dir, "cpu.max")
			if f[1] != "" { // cgroup v1
				text = read("sys/fs/cgroup/cpu", dir, "cpu.cfs_quota_us") + " " + read("sys/fs/cgroup/cpu", dir, "cpu.cfs_period_us")
			}
			var quota, period float64
			if _, err := fmt.Sscan(text, &quota, &period); err == nil && quota > 0 && period > 0 {
				cores = min(cores, quota/period)
			}
		}
	}
	return cores
}
