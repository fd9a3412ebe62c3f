package retention

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/protocol"
)

// Ask sends a command to a server. It returns an error reply as an error.
type Ask func(words ...string) (protocol.Reply, error)

// Read returns the settings of a cached or Redis server. Settings that the server does not report stay unknown.
func Read(ask Ask) Settings {
	s, cached := readInfo(ask)
	if s.AppendOnly == "yes" {
		s.Fsync = ask.config("appendfsync")["appendfsync"]
	} else if schedule, ok := ask.config("save")["save"]; ok {
		clustered := false
		if cached && schedule != "" { // with port-mode standalone, INFO hides the cluster
			_, err := ask("NODE", "STATUS")
			clustered = err == nil
		}
		s.Snapshots = Snapshots(schedule != "", clustered)
	}
	return s
}

// ReadWithoutConfig is like Read, for users who should not run CONFIG GET. Fsync and Snapshots stay unknown.
func ReadWithoutConfig(ask Ask) Settings {
	s, _ := readInfo(ask)
	return s
}

func readInfo(ask Ask) (s Settings, cached bool) {
	r, _ := ask("INFO")
	info := splitFields(string(r.Str), "\r\n", ":")
	s.Policy, s.Unlimited = ServerPolicy(info), info["maxmemory"] == "0"
	s.AppendOnly = map[string]string{"0": "no", "1": "yes"}[info["aof_enabled"]]
	for name := range strings.SplitSeq(info[CacheField], ",") {
		if db, err := strconv.Atoi(strings.TrimPrefix(name, "db")); err == nil {
			s.CacheDatabases = append(s.CacheDatabases, db)
		}
	}
	if cached = info["cached_version"] != ""; cached {
		s.Rules = ask.rules()
	}
	return s, cached
}

// rules prefers PREFIX LIST, because INFO covers only the partitions that the node stores.
func (ask Ask) rules() (rules []Rule) {
	if list, err := ask("PREFIX", "LIST"); err == nil {
		for _, row := range list.Elems {
			f := pairs(row)
			rules = append(rules, Rule{f["prefix"], f["policy"], f["quota"] != ""})
		}
		return rules
	}
	r, _ := ask("INFO", "prefixes")
	for _, line := range splitFields(string(r.Str), "\r\n", ":") { // order: rules have none
		f := splitFields(line, ",", "=")
		if name, err := url.QueryUnescape(f["name"]); err == nil && name != "" {
			rules = append(rules, Rule{name, f["policy"], f["quota"] != "0"})
		}
	}
	return rules
}

func (ask Ask) config(name string) map[string]string {
	r, _ := ask("CONFIG", "GET", name)
	return pairs(r)
}

func pairs(r protocol.Reply) map[string]string {
	m := map[string]string{}
	for i := 0; i+1 < len(r.Elems); i += 2 {
		m[string(r.Elems[i].Str)] = string(r.Elems[i+1].Str)
	}
	return m
}

func splitFields(text, separator, assign string) map[string]string {
	m := map[string]string{}
	for field := range strings.SplitSeq(text, separator) {
		name, value, _ := strings.Cut(field, assign)
		m[name] = value
	}
	return m
}
