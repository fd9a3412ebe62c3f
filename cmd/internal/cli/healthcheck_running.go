package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/server/config"
)

// loadRunningNode loads the settings with which this container's node was started. Docker passes
// the container's arguments only to the main process, so they are read from /proc. The node is
// not process 1 if the container has an init process.
func loadRunningNode(cfg *config.Config) error {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return fmt.Errorf("cannot look for the running node: %w. Pass the node's settings instead of --running", err)
	}
	var pids []int
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	slices.Sort(pids) // the main process precedes any node that a tool has started
	for _, pid := range pids {
		proc := filepath.Join("/proc", strconv.Itoa(pid))
		// Relative paths in the arguments start at the node's working directory.
		if !sharesFile(proc, "exe") || !sharesFile(proc, "ns/mnt") || os.Chdir(filepath.Join(proc, "cwd")) != nil {
			continue
		}
		if args, ok := serveArguments(readProcList(proc, "cmdline")); ok {
			// The node has accepted its settings. A fault now means that a file was edited since
			// then, which does not make the node unhealthy. Load still applies all valid lines.
			_ = cfg.Load(args, readProcList(proc, "environ"), strings.NewReader(""))
			return nil
		}
	}
	return errors.New("this user runs no node in this container. To check another node, pass its settings instead of --running")
}

// sharesFile reports whether a link in a process's /proc directory has the same target as for this process.
func sharesFile(proc, link string) bool {
	theirs, err := os.Stat(filepath.Join(proc, link))
	if err != nil {
		return false
	}
	ours, err := os.Stat(filepath.Join("/proc/self", link))
	return err == nil && os.SameFile(theirs, ours)
}

// readProcList reads a file of NUL-terminated strings. It returns nil if the process has exited.
func readProcList(proc, name string) []string {
	text, err := os.ReadFile(filepath.Join(proc, name))
	if err != nil || len(text) == 0 {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}

// serveArguments returns the arguments of cached serve in a command line, and whether it runs that subcommand.
func serveArguments(argv []string) ([]string, bool) {
	if len(argv) == 0 {
		return nil, false
	}
	root := newRootCommand()
	args, err := withSubcommand(root, subcommandFirst(root, argv[1:]))
	if err != nil || args[0] != "serve" {
		return nil, false
	}
	return args[1:], true
}
