package config

import (
	"errors"
	"slices"
	"strings"
)

func processSettings() []Setting {
	const (
		pinning  = "threads are not pinned to CPUs; to restrict the whole process to certain CPUs, use taskset or a cpuset"
		stopping = "on this signal, the node always closes its ports, sends pending replies and exits"
		noTitle  = "the process title is always the command line"
	)
	return []Setting{
		{Name: "include", Kind: Lines("a path or glob", 0), FileOnly: true, Fixed: true,
			Doc: "Includes another configuration file at this point. A glob includes all matching files in name order. A relative path is looked up beside the including file. If nothing matches there, it is resolved as in Redis: against the working directory, or against a \"dir\" that is set earlier."},
		{Name: "daemonize", Kind: Bool(), Default: "no", Fixed: true, NoEffect: "the process stays in the foreground; run it under a service manager. With systemd, use Type=notify and pass --supervised systemd"},
		{Name: "supervised", Kind: Enum("no", "upstart", "systemd", "auto"), Default: "no", Fixed: true,
			Doc: "Notifies systemd of the node's readiness, status and shutdown (Type=notify). The node also sends keepalives to the systemd watchdog. The value \"auto\" enables notifications only when the node runs under systemd."},
		{Name: "pidfile", Kind: Text("a path, or empty"), Fixed: true,
			Doc: "File that holds the process id while the server runs."},
		{Name: "hz", Kind: Int(0, maxInt), Default: "10", Local: true, Unit: "runs per second",
			Doc: "How often background tasks run. The value is clamped to the range from 1 to 500."},
		{Name: "dynamic-hz", Kind: Bool(), Default: "yes", NoEffect: "background tasks run on a timer, regardless of the number of clients"},
		{Name: "shutdown-timeout", Kind: Int(0, maxInt), Default: "10", Unit: "seconds", NoEffect: "use drain-timeout instead"},
		{Name: "shutdown-on-sigint", Kind: shutdown(), Default: "default", NoEffect: stopping},
		{Name: "shutdown-on-sigterm", Kind: shutdown(), Default: "default", NoEffect: stopping},
		{Name: "oom-score-adj", Kind: Enum("no", "yes", "relative", "absolute"), Default: "no", NoEffect: "the server never changes its out-of-memory score; set OOMScoreAdjust in the service manager"},
		{Name: "oom-score-adj-values", Kind: OOMValues(), Default: "0 200 800", NoEffect: "the server never changes its out-of-memory score"},
		{Name: "always-show-logo", Kind: Bool(), Default: "no", Fixed: true, NoEffect: "there is no logo"},
		{Name: "set-proc-title", Kind: Bool(), Default: "yes", Fixed: true, NoEffect: noTitle},
		{Name: "proc-title-template", Kind: Text("a template"), Default: "{title} {listen-addr} {server-mode}", NoEffect: noTitle},
		{Name: "server_cpulist", Alias: "server-cpulist", Kind: Text("a list of CPUs"), Fixed: true, NoEffect: pinning},
		{Name: "bio_cpulist", Alias: "bio-cpulist", Kind: Text("a list of CPUs"), Fixed: true, NoEffect: pinning},
		{Name: "aof_rewrite_cpulist", Alias: "aof-rewrite-cpulist", Kind: Text("a list of CPUs"), Fixed: true, NoEffect: pinning},
		{Name: "bgsave_cpulist", Alias: "bgsave-cpulist", Kind: Text("a list of CPUs"), Fixed: true, NoEffect: pinning},
		{Name: "key-load-delay", Kind: Int(-maxInt-1, maxInt), Default: "0", Unit: "microseconds", Hidden: true, NoEffect: "used only by Redis's test suite"},
		{Name: "rdb-key-save-delay", Kind: Int(-maxInt-1, maxInt), Default: "0", Unit: "microseconds", Hidden: true, NoEffect: "used only by Redis's test suite"},
		{Name: "loading-process-events-interval-bytes", Kind: Int(1024, maxInt), Default: "2097152", Hidden: true, NoEffect: "used only by Redis's test suite"},
	}
}

type shutdownKind struct{ wordsKind }

// shutdown is how a signal ends the server.
func shutdown() Kind {
	return shutdownKind{wordsKind{hint: "default, or a combination of save, nosave, now, force"}}
}

func (k shutdownKind) parse(words []string, _ env) (*Value, error) {
	text := strings.ToLower(strings.Join(words, " "))
	words = strings.Fields(text)
	for _, w := range words {
		if !slices.Contains([]string{"default", "save", "nosave", "now", "force"}, w) {
			return nil, errors.New("argument(s) must be one of the following: default, save, nosave, now, force")
		}
	}
	if slices.Contains(words, "save") && slices.Contains(words, "nosave") {
		return nil, errors.New("shutdown options SAVE and NOSAVE can't be used simultaneously")
	}
	return &Value{text: text, written: text, parts: words}, nil
}

type fileKind struct{ textKind }

// fileName is the name of a file that lies in dir, not a path.
func fileName() Kind { return fileKind{textKind{"a file name without a path"}} }

func (k fileKind) parse(words []string, e env) (*Value, error) {
	v, err := k.textKind.parse(words, e)
	if err == nil && (v.text == "" || strings.ContainsAny(v.text, `/\`)) {
		return nil, errors.New("argument can't be a path, just a filename")
	}
	return v, err
}
