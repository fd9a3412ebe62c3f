package config

import (
	"slices"
	"strings"
)

// Setting declares one directive. Flags, environment, file, CONFIG, usage and
// docs all derive from this row.
type Setting struct {
	Name    string
	Alias   string // Redis's former name, answered by CONFIG GET as well
	Valkey  string // Valkey's name, which files and CONFIG SET may use
	Kind    Kind
	Default string // as it would stand in the file
	Unit    string // what a bare number counts; "" where the kind says it
	Doc     string // derived for a setting with NoEffect

	Fixed     bool // not settable by CONFIG SET
	Protected bool // CONFIG SET only as enable-protected-configs allows
	Secret    bool // never printed in logs, reports or faults
	Private   bool // CONFIG GET has it redacted, too: clients need not know it
	Hidden    bool // CONFIG GET answers the exact name only
	Local     bool // CONFIG SET on a node of a cluster changes that node alone
	FileOnly  bool // a line of the file that CONFIG does not know (include, user)
	Common    bool // shown by --help; the rest by --help all
	Ours      bool // not a directive of Redis
	Volatile  bool // it names files that may be others by now: CONFIG SET to the same value is a change
	Pinnable  bool // setting it to its default has an effect: see Value.Given

	// At most one of these is set; each says why a value other than Harmless
	// is not honoured. A Refused one also says what to do instead.
	NoEffect string // accepted with a warning: has no meaning here
	Refused  string // a fault

	// Harmless tells values that ask for nothing. Nil: the default only.
	Harmless func(v *Value) bool

	chapter string
	initial *Value // the parsed default, set by New
}

// always is Harmless where each value asks for what is done anyway.
func always(*Value) bool { return true }

// spellings are all names that lead to s.
func (s *Setting) spellings() []string {
	if s.Valkey == "" {
		return s.names()
	}
	return append(s.names(), s.Valkey)
}

// State tells what happens to a directive that is set.
type State uint8

// The states of a directive, from best to worst.
const (
	Honoured State = iota
	NoEffect
	Refused
)

// String names the state for the usage text.
func (s State) String() string {
	return [...]string{"honoured", "no effect", "refused"}[s]
}

// State returns the setting's state.
func (s *Setting) State() State {
	switch {
	case s.NoEffect != "":
		return NoEffect
	case s.Refused != "":
		return Refused
	}
	return Honoured
}

// Why returns the reason of a state other than Honoured.
func (s *Setting) Why() string { return s.NoEffect + s.Refused }

// asks reports whether v asks for something that is not honoured.
func (s *Setting) asks(v *Value) bool {
	if s.State() == Honoured {
		return false
	}
	if s.Harmless != nil && s.Harmless(v) {
		return false
	}
	return v.written != s.initial.written && v.text != s.initial.text
}

// Chapter is a group of settings, in the order in which docs show them.
type Chapter struct {
	Title    string
	Settings []Setting
}

// Chapters returns every declared setting. The caller owns the result.
func Chapters() []Chapter {
	all := []Chapter{
		{"Network", networkSettings()},
		{"Security", securitySettings()},
		{"TLS", tlsSettings()},
		{"Clients", clientSettings()},
		{"Memory and eviction", memorySettings()},
		{"Data structures", structureSettings()},
		{"Persistence", persistenceSettings()},
		{"Cluster", clusterSettings()},
		{"Redis Cluster and replication", replicationSettings()},
		{"Valkey and Redis 8", append(valkeySettings(), absentFeatureSettings()...)},
		{"Observation", observationSettings()},
		{"Process", processSettings()},
	}
	for i := range all {
		for j := range all[i].Settings {
			s := &all[i].Settings[j]
			s.chapter = all[i].Title
			if s.NoEffect != "" {
				s.Doc = "Has no effect: " + s.NoEffect + "."
			}
			s.Local = s.Local || slices.Contains(localChapters, s.chapter)
		}
	}
	return all
}

// localChapters are about what each node has of its own.
var localChapters = []string{"TLS", "Persistence", "Redis Cluster and replication"}

// EnvName returns the environment variable that sets s.
func (s *Setting) EnvName() string { return envName(s.Name) }

func envName(name string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}
