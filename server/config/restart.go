package config

import (
	"errors"
	"strings"
)

// Restart describes how a restart with the same flags and environment would change the settings.
type Restart struct {
	File    string  `json:"file,omitempty"`    // the configuration file
	Invalid string  `json:"invalid,omitempty"` // where the errors are that would prevent the start
	Changes []Drift `json:"changes"`

	Overrides []Override `json:"overrides,omitempty"` // not set by Config.Restart
}

// Drift is a setting that a restart would change. Secrets are redacted.
type Drift struct {
	Name  string `json:"setting"`
	Value string `json:"value"`
	Next  string `json:"after_restart"`
	From  string `json:"from"` // the source of Next, as in Origin

	Staged bool `json:"staged,omitempty"` // Stage has saved Next
}

// Restart rereads the configuration and compares it with the values in effect.
func (c *Config) Restart() Restart {
	result := Restart{File: c.File(), Changes: []Drift{}}
	next, err := c.Next()
	if errors.Is(err, errNotRereadable) {
		return result
	}
	if err != nil {
		result.Invalid = faultPlaces(err)
		return result
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, r := range c.refs {
		now, then := r.Value(), next.refs[i]
		if r.set.FileOnly && c.loaded != nil {
			now = c.loaded[i] // Rewrite updates only this copy
		}
		if r.derived() && r.staged == nil || sameEffect(r.set, now, then.Value()) {
			continue
		}
		d := Drift{Name: r.set.Name, Value: shownAsWritten(r.set, now), Next: shownAsWritten(r.set, then.Value()), From: then.where}
		d.Staged = r.staged != nil && same(r.staged, then.Value())
		if then.from == fromDefault {
			d.From = "default"
		}
		result.Changes = append(result.Changes, d)
	}
	return result
}

func sameEffect(s *Setting, a, b *Value) bool {
	noMaster := func(v *Value) bool { return v.text == "" || strings.EqualFold(v.text, "no one") }
	if s.FileOnly {
		return sameLines(a, b)
	}
	return same(a, b) || s.Name == "replicaof" && noMaster(a) && noMaster(b)
}

// derived reports whether the node chose the value itself, as it will again after a restart.
func (r *Ref) derived() bool {
	return r.from == fromSet && r.where != "CONFIG SET" && r.set.Name != "replicaof"
}

// faultPlaces omits the faults' texts, because a misspelled line may contain a password.
func faultPlaces(err error) string {
	var faults Faults
	errors.As(err, &faults)
	var places []string
	for _, f := range faults {
		if f.Where != "" {
			places = append(places, f.Where)
		}
	}
	if len(places) == 0 {
		return "the settings"
	}
	return strings.Join(places, ", ")
}

// shownAsWritten is like shown, but keeps units.
func shownAsWritten(s *Setting, v *Value) string {
	if s.Secret || s.Private {
		return shown(s, v)
	}
	return v.written
}
