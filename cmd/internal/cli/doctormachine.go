package cli

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/server/config"
)

// isHere reports whether the node that INFO is of runs on this machine, and this process sees it.
func isHere(info map[string]string) bool {
	link, err := os.Readlink("/proc/" + info["process_id"] + "/exe")
	return err == nil && info["process_id"] != "" && strings.TrimSuffix(link, " (deleted)") == info["executable"]
}

// machine looks at what the node runs on. info is nil if none answers.
func (d *diagnosis) machine(info map[string]string) {
	const about = "machine"
	if _, err := os.Stat("/proc/meminfo"); err != nil {
		d.ok(about, "skipped: machine checks require Linux")
		return
	}
	m := machine{root: os.DirFS("/"), process: "self", info: info}
	if info != nil {
		if !isHere(info) {
			d.ok(about, "skipped: the node runs on another machine or in a container; run %s there", d.commands.Suggest("doctor"))
			return
		}
		m.process = info["process_id"]
	}
	m.judge(d)
	d.clock()
}

// machine is what Linux tells of itself and of a process.
type machine struct {
	root    fs.FS
	process string
	info    map[string]string // of the node; nil: there is none
}

func (m *machine) text(name string) string {
	b, _ := fs.ReadFile(m.root, strings.TrimPrefix(name, "/")) //nolint:errcheck // then it is unknown
	return strings.TrimSpace(string(b))
}

// field is the number behind a name, as in /proc/meminfo.
func (m *machine) field(file, name string) int64 {
	for line := range strings.Lines(m.text(file)) {
		if f := strings.Fields(strings.TrimPrefix(line, name)); strings.HasPrefix(line, name) && len(f) > 0 {
			return number(f[0])
		}
	}
	return 0
}

func (m *machine) judge(d *diagnosis) {
	m.memory(d)
	m.swap(d)
	m.files(d)
	m.processors(d)
	m.kernel(d)
}

func (m *machine) memory(d *diagnosis) {
	all := m.field("proc/meminfo", "MemTotal:") << 10
	limit := m.limit()
	if limit > 0 {
		all = min(all, limit)
	}
	// What the process needs beside maxmemory, at most.
	const beside = 24 << 20
	switch bound := number(m.info["maxmemory"]); {
	case bound > 0 && bound+beside > all:
		d.problem("machine", "lower maxmemory or add memory", "maxmemory is %s, but the node has only %s available and risks being OOM-killed", size(bound), size(all))
	case bound > 0:
		d.ok("machine", "memory: %s, with maxmemory %s", size(all), size(bound))
	default:
		d.ok("machine", "memory: %s", size(all))
	}
}

// group is the folder of the process's control group; "": it has none of version 2.
func (m *machine) group() string {
	for line := range strings.Lines(m.text("proc/" + m.process + "/cgroup")) {
		if own, ok := strings.CutPrefix(strings.TrimSpace(line), "0::"); ok {
			return path.Join("sys/fs/cgroup", own)
		}
	}
	return ""
}

func (m *machine) limit() int64 {
	if m.process == "self" {
		return config.MachineMemory()
	}
	return number(m.text(m.group() + "/memory.max"))
}

func (m *machine) swap(d *diagnosis) {
	if own := m.field("proc/"+m.process+"/status", "VmSwap:") << 10; own > 0 {
		d.warn("machine", "add memory, lower maxmemory, or disable swap for the node (MemorySwapMax=0 in its systemd unit)",
			"%s of the node's memory is in swap, so some requests wait for the disk", size(own))
		return
	}
	d.ok("machine", "swap: not used by the node")
}

// reservedFiles are those that a node has open beside its clients'.
const reservedFiles = 32

func (m *machine) files(d *diagnosis) {
	var soft int64
	for line := range strings.Lines(m.text("proc/" + m.process + "/limits")) {
		if rest, ok := strings.CutPrefix(line, "Max open files"); ok {
			if f := strings.Fields(rest); len(f) > 0 {
				soft, _ = strconv.ParseInt(f[0], 10, 64)
			}
		}
	}
	clients := int64(10000) // the default
	if n := number(m.info["maxclients"]); n > 0 {
		clients = n
	}
	if soft > 0 && soft < clients+reservedFiles {
		d.warn("machine", fmt.Sprintf("raise the limit (LimitNOFILE=%d in the systemd unit, or ulimit -n), or lower maxclients", 2*clients),
			"open files: the limit of %d is too low for %d clients", soft, clients)
		return
	}
	d.ok("machine", "open files: the limit of %d is enough for %d clients", soft, clients)
}

// throttledMuch is the share of periods in which a container was stopped that users notice.
const throttledMuch = 0.01

func (m *machine) processors(d *diagnosis) {
	group := m.group()
	stat := group + "/cpu.stat"
	periods, stopped := m.field(stat, "nr_periods"), m.field(stat, "nr_throttled")
	if periods > 0 && float64(stopped) > throttledMuch*float64(periods) {
		d.warn("machine", "raise the container's CPU limit, or remove it", "CPUs: the node was throttled in %d of %d scheduling periods because it used up its CPU quota", stopped, periods)
		return
	}
	if f := strings.Fields(m.text(group + "/cpu.max")); len(f) == 2 && number(f[0]) > 0 {
		d.ok("machine", "CPUs: %.1f (container limit)", float64(number(f[0]))/float64(max(number(f[1]), 1)))
		return
	}
	n := strings.Count(m.text("proc/cpuinfo"), "processor\t")
	d.ok("machine", "CPUs: %d", n)
}

func (m *machine) kernel(d *diagnosis) {
	if m.text("proc/sys/vm/overcommit_memory") == "2" {
		d.warn("machine", "sysctl -w vm.overcommit_memory=0", "vm.overcommit_memory is 2: allocations can fail and crash the node even when memory is free")
	} else {
		d.ok("machine", "overcommit: enabled")
	}
	// Its data is kept out of huge pages by the server itself.
	if pages := m.text("sys/kernel/mm/transparent_hugepage/enabled"); pages != "" {
		d.ok("machine", "transparent huge pages: %s; this setting does not affect the node's data", between(pages, "[", "]"))
	}
	const wanted = 511 // tcp-backlog's default
	if n := number(m.text("proc/sys/net/core/somaxconn")); n > 0 && n < wanted {
		d.warn("machine", "sysctl -w net.core.somaxconn=1024", "net.core.somaxconn is %d: some connections may be refused when many clients connect simultaneously", n)
	} else {
		d.ok("machine", "somaxconn: the accept queue holds %d connections", n)
	}
}

func between(text, begin, end string) string {
	_, text, _ = strings.Cut(text, begin)
	text, _, _ = strings.Cut(text, end)
	return text
}
