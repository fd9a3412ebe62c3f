package activity

import (
	"strconv"
	"strings"
	"unicode"
)

// Now is what a node does at present: the answer of NODE ACTIVITY and /api/v1/activity.
type Now struct {
	Node    string             `json:"node"` // its id in its cluster; "" for a node that is alone
	Port    int                `json:"port"`
	Version string             `json:"version"`
	Uptime  int64              `json:"uptime_seconds"`
	Time    int64              `json:"time"`    // unix milliseconds
	Figures map[string]float32 `json:"figures"` // of the last second, named as in History
	Memory  Memory             `json:"memory"`

	Problems []Problem `json:"problems"` // of this node; in a cluster, the status has them too

	CommandsOver float64   `json:"commands_seconds"` // so long are the figures of Commands for
	Commands     []Command `json:"commands"`         // called in that time; those that took the most of it first
	Events       []Event   `json:"events"`           // of the whole cluster, newest first; empty unless the user may run NODE EVENTS

	// The following have keys, arguments and clients in them. Each is empty unless the user may
	// run the command that shows the same; Withheld lists those that the user may not run.
	HotKeys  []HotKey      `json:"hot_keys"`      // HOTKEYS; hottest first
	Prefixes []Prefix      `json:"prefixes"`      // HOTKEYS; largest first
	Slow     []SlowCommand `json:"slow_commands"` // SLOWLOG GET; newest first
	Clients  []Client      `json:"clients"`       // CLIENT LIST; those that hold the most memory, first the most
	Withheld []string      `json:"withheld"`
}

// Problem is a condition that needs an operator's attention.
type Problem struct {
	What   string `json:"what"`
	Remedy string `json:"remedy"`
}

// History is what it did: the answer of NODE HISTORY and /api/v1/history.
type History struct {
	Seconds Columns `json:"seconds"` // of the last two minutes
	Hour    Columns `json:"hour"`
}

// Memory is what maxmemory bounds, and what it is made of: the parts add up to Used.
type Memory struct {
	Used     int64  `json:"used"`
	Max      int64  `json:"max"` // 0: no bound
	Resident int64  `json:"resident"`
	Policy   string `json:"policy"`
	Keys     int64  `json:"keys"`
	Parts    []Part `json:"parts"`

	Owners []Part `json:"owners"`                      // the same total as Parts, with one part for each account
	Saved  int64  `json:"compression_saved,omitempty"` // bytes that value compression saves
}

// Part is a part of the memory in use.
type Part struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
}

// Command is what was called of one command. Latencies are until the reply is written, the
// wait for a majority included.
type Command struct {
	Name      string  `json:"name"` // "config|get" for a subcommand
	PerSecond float64 `json:"per_second"`
	Failed    float64 `json:"failed_per_second"` // or refused
	Mean      float64 `json:"mean_usec"`
	P50       float64 `json:"p50_usec"`
	P99       float64 `json:"p99_usec"`
	Ran       float64 `json:"ran_usec"` // a second, without waits
	Share     float64 `json:"share"`    // of the time that all commands ran, 0 to 1
}

// HotKey is one of the keys used most.
type HotKey struct {
	Key       string  `json:"key"`
	DB        int     `json:"db"`
	PerSecond float64 `json:"per_second"` // estimated; an upper bound
	Error     float64 `json:"error"`      // the lower bound is less by this
	Share     float64 `json:"share"`      // of all uses, 0 to 1
	Writes    float64 `json:"writes"`     // share of its uses that write, 0 to 1

	Escaped bool `json:"escaped,omitempty"` // Key differs from the name, which Unescape returns
}

// Prefix is what the keys with a prefix come to, estimated from a sample.
type Prefix struct {
	Prefix string `json:"prefix"` // "": all others
	Keys   int64  `json:"keys"`
	Bytes  int64  `json:"bytes"`
}

// SlowCommand is a command of the slow log.
type SlowCommand struct {
	ID     int64    `json:"id"`
	Time   int64    `json:"time"` // unix seconds
	Usec   int64    `json:"usec"`
	Args   []string `json:"args"`
	Client string   `json:"client"`
	Name   string   `json:"name,omitempty"` // as of CLIENT SETNAME
}

// Client is a connection.
type Client struct {
	ID      uint64 `json:"id"`
	Address string `json:"address"`
	Name    string `json:"name,omitempty"`
	User    string `json:"user"`
	Library string `json:"library,omitempty"`
	Command string `json:"command"` // the last one
	Age     int64  `json:"age_seconds"`
	Idle    int64  `json:"idle_seconds"`
	Memory  int64  `json:"memory"`
}

// Text is what users chose, such as a key, as people may read it: what no line should have is
// escaped as in Go.
func Text(s string) string {
	if strings.IndexFunc(s, func(r rune) bool { return r == unicode.ReplacementChar || !unicode.IsPrint(r) }) < 0 {
		return s
	}
	quoted := strconv.Quote(s)
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
}

// Unescape returns the original of a string that Text has changed.
func Unescape(s string) (string, error) {
	return strconv.Unquote(`"` + strings.ReplaceAll(s, `"`, `\"`) + `"`)
}
