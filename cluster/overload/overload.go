// Package overload names the sources of CPU overload. Cluster status, standalone status, the console
// and the log share its texts.
package overload

import "cmp"

// Source is the main reason why a node is short of CPU. The values appear in INFO, metrics and JSON output.
type Source string

// The sources. None means that the node is not overloaded.
const (
	None           Source = ""
	Handshakes     Source = "tls-handshakes"
	Commands       Source = "commands"
	Scripts        Source = "scripts"
	OtherProcesses Source = "other-processes"
	Quota          Source = "cpu-quota"
)

var texts = map[Source]struct{ cause, remedy string }{
	Handshakes:     {"TLS handshakes", "make clients reuse connections and reconnect with backoff, use an ECDSA certificate, or add CPU cores"},
	Commands:       {"commands", "find the most expensive commands with cached top, then reduce the load or add CPU cores"},
	Scripts:        {"scripts", "find the slow scripts with SLOWLOG GET, then shorten them or call them less often"},
	OtherProcesses: {"other processes on its machine", "find those processes with top, then limit them or move them to another machine"},
	Quota:          {"its CPU quota", "raise the CPU limit of the node's container or service, or reduce the load"},
}

// Describe returns a sentence that reports the overload of a node, such as "node a" or "this node".
func (s Source) Describe(node string) string {
	return node + " is overloaded: it is short of CPU because of " + cmp.Or(texts[s].cause, string(s))
}

// Remedy returns the advice for an operator. It also accepts the sources of later releases.
func (s Source) Remedy() string {
	return cmp.Or(texts[s].remedy, "reduce the load or add CPU cores") + ". Keep the node running, because a restart can lose keys and makes all its clients reconnect"
}
