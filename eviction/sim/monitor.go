package sim

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// monitorLog is the output of redis-cli MONITOR:
//
//	1700000000.123456 [0 127.0.0.1:50000] "GET" "user:1"
type monitorLog struct {
	traffic
	args    [][]byte
	ignored map[string]int // by command name
	damaged error          // of the previous line; an interrupted recording ends with such a line

	tagged         map[string]map[uint32]*contents // by tag and key: the value that was stored with the tag
	hasCollections bool
}

func newMonitorLog(b *builder) *monitorLog {
	return &monitorLog{traffic: newTraffic(b), ignored: map[string]int{}, tagged: map[string]map[uint32]*contents{}}
}

var monitorPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\d\.\d+ \[\d+ [^"\n]*\] \\?"`) })

// hasMonitorLine reports whether text contains a line of MONITOR, even if another tool has altered it.
func hasMonitorLine(text []byte) bool {
	return bytes.Contains(text, []byte("] ")) && monitorPattern().Match(text)
}

// failedMonitor returns an error if a file holds only the reply to MONITOR itself.
func failedMonitor(file []byte) error {
	text := strings.TrimPrefix(strings.TrimSpace(string(file)), "(error) ")
	code, _, _ := strings.Cut(text, " ")
	if !strings.ContainsAny(text, "\r\n") && (text == "OK" || code == "NOAUTH" || code == "NOPERM" || code == "ERR") {
		return fmt.Errorf("MONITOR recorded no commands; the file contains only %.100q", text)
	}
	return nil
}

func (m *monitorLog) line(_ *builder, line []byte) error {
	line = bytes.TrimPrefix(line, []byte("+")) // as nc and telnet show it
	if string(line) == "OK" || bytes.HasPrefix(line, []byte("Error: ")) || !m.clock.started && !hasMonitorLine(line) {
		return nil // a message of redis-cli, or a shell prompt
	}
	if m.damaged != nil {
		return fmt.Errorf("the previous line is %w", m.damaged)
	}
	timestamp, ok := m.split(line)
	if !ok {
		m.damaged = errors.New(`not a complete line of MONITOR output, such as 1700000000.123456 [0 127.0.0.1:50000] "GET" "key". Use the unedited output of redis-cli MONITOR`)
		if !m.clock.started {
			return m.damaged
		}
		return nil
	}
	if err := m.clock.set(string(timestamp)); err != nil {
		return err
	}
	m.command(strings.ToUpper(string(m.args[0])), m.args[1:])
	return nil
}

// split sets the database and the arguments, which keep their escapes.
func (m *monitorLog) split(line []byte) (timestamp []byte, ok bool) {
	end := bytes.Index(line, []byte(`] "`))
	if end < 0 {
		return nil, false
	}
	timestamp, source, _ := bytes.Cut(line[:end], []byte(" ["))
	db, _, _ := bytes.Cut(source, []byte(" "))
	n, err := strconv.ParseUint(string(db), 10, 31)
	if err != nil || !isNumeric(string(timestamp)) {
		return nil, false
	}
	m.scope.db, m.args = int(n), m.args[:0]
	for rest := line[end+1:]; len(rest) > 0; {
		if rest, ok = bytes.CutPrefix(rest, []byte(` "`)); !ok {
			return nil, false
		}
		i := 0
		for ; i < len(rest) && rest[i] != '"'; i++ {
			if rest[i] == '\\' {
				i++
			}
		}
		if i >= len(rest) {
			return nil, false
		}
		m.args, rest = append(m.args, rest[:i]), rest[i+1:]
	}
	return timestamp, true
}

// unescapedSize returns the number of bytes that arguments stand for, and at least 1.
func unescapedSize(args ...[]byte) (n uint32) {
	for _, arg := range args {
		for i := 0; i < len(arg); i, n = i+1, n+1 {
			if arg[i] != '\\' {
				continue
			}
			if i++; i < len(arg) && arg[i] == 'x' {
				i += 2
			}
		}
	}
	return max(n, 1)
}

func (m *monitorLog) end() {
	if m.damaged != nil {
		m.note("The last line is incomplete and was skipped.")
	}
	if unknown, mean := m.complete(); unknown > 0 {
		m.note("%d of %d keys are never written. MONITOR shows no replies, so they are assumed to exist, with %d bytes each.", unknown, len(m.history), mean)
	}
	if m.hasCollections {
		m.note("Collections are sized by the elements that the trace writes. If they also have older elements, the hit ratios are too high.")
	}
	if len(m.ignored) > 0 {
		names := slices.Sorted(maps.Keys(m.ignored))
		slices.SortStableFunc(names, func(a, b string) int { return m.ignored[b] - m.ignored[a] })
		names = names[:min(len(names), 8)]
		for i, name := range names {
			names[i] = fmt.Sprintf("%.32q (%d)", name, m.ignored[name])
		}
		m.note("The most frequent commands that are not simulated: %s.", strings.Join(names, ", "))
	}
}
