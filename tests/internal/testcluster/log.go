package testcluster

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

// logTailBytes is how much of a log goes into an error or the output of a failed test.
const logTailBytes = 6000

func (n *Node) logFile() string { return n.Dir() + ".log" }

// Log returns the complete output of all the node's processes.
func (n *Node) Log() string {
	text, _ := os.ReadFile(n.logFile()) // there is no file before the first start
	return string(text)
}

// Logged reports whether a line of the log contains all the given strings.
func (n *Node) Logged(parts ...string) bool {
	for line := range strings.Lines(n.Log()) {
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
			return true
		}
	}
	return false
}

// Crash returns the Go runtime's report of the node's first crash, or "" if it never crashed.
func (n *Node) Crash() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.runs {
		if report := p.Crash(); report != "" && !strings.HasPrefix(report, "SIGQUIT") { // see DumpStacks
			return report
		}
	}
	return ""
}

// DumpStacks makes every running node write its goroutine stacks to its log and exit.
func (c *Cluster) DumpStacks() {
	for _, n := range c.Running() {
		_ = n.Signal(syscall.SIGQUIT) // fails only if the process has already exited
		_ = n.Wait(5 * time.Second)   // SIGQUIT causes a nonzero exit status
	}
}

func (n *Node) logTail() string {
	log := n.Log()
	return log[max(0, len(log)-logTailBytes):]
}

// withLog adds the node's ID and the end of its log to a non-nil error.
func (n *Node) withLog(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w; its log ends with:\n%s", n.ID, err, n.logTail())
}
