package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// What a support bundle has of texts in which a key, a value or a secret could be. Each function keeps what is
// known to be harmless, so that what is new is left out until somebody has looked at it.

// infoSections are those of INFO that name nothing of users.
var infoSections = []string{"Server", "Clients", "Memory", "Persistence", "Stats", "Replication", "CPU", "Modules", "Commandstats", "Latencystats", "Cluster", "Keyspace", "Databases"}

func redactInfo(text []byte) []byte {
	var out bytes.Buffer
	kept := false
	for line := range strings.Lines(string(text)) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "# "); ok {
			kept = slices.Contains(infoSections, name)
		}
		if kept {
			out.WriteString(line)
		}
	}
	return out.Bytes()
}

// redactEvents removes the user names and the details, which may name keys.
func redactEvents(events timeline) timeline {
	for i := range events {
		events[i].User, events[i].Detail = "", ""
	}
	return events
}

// metricLabels are those whose values come from the server, never from clients.
var metricLabels = []string{"cmd", "db", "quantile", "le", "event_name", "role", "redis_version", "redis_build_id", "redis_mode", "os", "maxmemory_policy", "tcp_port",
	"run_id", "process_id", "master_replid", "node", "partition", "part", "version", "state", "slave_ip", "slave_port", "slave_state", "master_host", "master_port", "read_only"}

var metricLabel = regexp.MustCompile(`[{,]([a-zA-Z_]+)="`)

func redactMetrics(text []byte) []byte {
	var out bytes.Buffer
	for line := range strings.Lines(string(text)) {
		known := true
		for _, l := range metricLabel.FindAllStringSubmatch(line, -1) {
			known = known && slices.Contains(metricLabels, l[1])
		}
		if known {
			out.WriteString(line)
		}
	}
	return out.Bytes()
}

// logFields are those of log lines that are kept. Texts lose what stands in quotes: errors quote what clients sent.
var logFields = []string{"time", "level", "msg", "err", "cause", "why", "remedy", "node", "peer", "cluster", "partition", "partitions", "term", "epoch", "version", "pid", "port",
	"listen", "http", "maxmemory", "policy", "started_in", "took", "signal", "lines", "from", "to", "lag", "bytes", "entries", "replicas", "configured", "has"}

// userTexts begin messages that clients write themselves.
var userTexts = []string{"DEBUG LOG"}

func redactLog(text []byte) []byte {
	var out bytes.Buffer
	left := 0
	for line := range bytes.Lines(text) {
		fields := logLine(bytes.TrimSpace(line))
		if fields == nil || slices.ContainsFunc(userTexts, func(begin string) bool { return strings.HasPrefix(fields["msg"], begin) }) {
			left++
			continue
		}
		for _, name := range logFields {
			if v, ok := fields[name]; ok {
				fmt.Fprintf(&out, "%s=%s ", name, unquoted(v))
			}
		}
		out.WriteByte('\n')
	}
	fmt.Fprintf(&out, "%d lines omitted\n", left)
	return out.Bytes()
}

var textField = regexp.MustCompile(`([a-z_]+)=("(?:[^"\\]|\\.)*"|[^ ]*)`)

// logLine reads a line in either form; nil: it is no line of the server's log.
func logLine(line []byte) map[string]string {
	fields := map[string]string{}
	var values map[string]any
	if json.Unmarshal(line, &values) == nil {
		for name, v := range values { // order: a map comes of it
			fields[name] = fmt.Sprint(v)
		}
	} else {
		for _, f := range textField.FindAllStringSubmatch(string(line), -1) {
			value := f[2]
			if strings.HasPrefix(value, `"`) {
				_ = json.Unmarshal([]byte(value), &value) // else it stays in quotes, and is left out
			}
			fields[f[1]] = value
		}
	}
	if fields["msg"] == "" || fields["level"] == "" {
		return nil
	}
	return fields
}

var inQuotes = regexp.MustCompile("\"(?:[^\"\\\\]|\\\\.)*\"|'[^']*'|`[^`]*`")

// unquoted leaves out what stands in quotes, and rules of users.
func unquoted(text string) string {
	text = inQuotes.ReplaceAllString(text, "(...)")
	words := strings.Split(text, " ")
	for i, w := range words {
		if len(w) > 1 && strings.ContainsRune("><#!~%&", rune(w[0])) { // a password, its sum, a key's or a channel's pattern
			words[i] = "(...)"
		}
	}
	return strings.Join(words, " ")
}
