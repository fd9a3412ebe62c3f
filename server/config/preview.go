package config

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// Preview describes what Set would do.
type Preview struct {
	Steps    []Step   `json:"settings"` // in the order of the arguments
	Warnings []string `json:"warnings,omitempty"`
}

// Step is the change of one setting. Secrets are redacted.
type Step struct {
	Name   string `json:"setting"`
	Old    string `json:"old"`
	New    string `json:"new"`
	Number int64  `json:"number,omitempty"` // New as returned by Value.Int
	Shared bool   `json:"shared"`           // see Config.Shared
	Line   string `json:"line"`             // sets New in a configuration file

	Restart bool `json:"restart,omitempty"` // the value is for Stage, not for Set
	Differs bool `json:"differs,omitempty"` // New is not in effect; always false for a Private setting
}

// Redacted replaces the value of a secret in reports.
const Redacted = redacted

// Preview is like Check, but also describes the changes and verifies that the files they name exist.
// It also accepts the settings that Stage can save.
func (c *Config) Preview(pairs []string, local bool) (Preview, error) {
	var p Preview
	changes, err := c.previewed(pairs, local)
	if err != nil {
		return p, err
	}
	after := view{c, map[*Ref]*Value{}}
	for _, ch := range changes {
		s := ch.ref.set
		if s.Volatile && strings.HasSuffix(s.Name, "-file") && ch.new.text != "" {
			if _, err := os.Stat(ch.new.text); err != nil {
				return p, &SetError{Setting: ch.name, Reason: fmt.Sprintf("%s: %v", ch.new.text, cause(err))}
			}
		}
		step := Step{Name: s.Name, Old: shownAsWritten(s, ch.old), New: shownAsWritten(s, ch.new), Shared: c.Shared(s.Name) != ""}
		step.Restart, step.Differs = c.canStage(s.Name), !s.Private && !same(ch.old, ch.new)
		step.Line = s.Name + " " + redacted
		if step.New != redacted {
			step.Number, step.Line = ch.new.num, strings.Join(render(s, ch.new), "\n")
		}
		if s.asks(ch.new) {
			p.Warnings = append(p.Warnings, s.Name+" has no effect: "+s.Why())
		}
		p.Steps = append(p.Steps, step)
		after.changes[ch.ref] = ch.new
	}
	before := cautions(c.view())
	p.Warnings = append(p.Warnings, slices.DeleteFunc(cautions(after), func(w string) bool { return slices.Contains(before, w) })...)
	return p, nil
}

// previewed validates each pair for either Set or Stage, and returns the changes in the order of the pairs.
func (c *Config) previewed(pairs []string, local bool) (changes []change, err error) {
	var live, staged []string
	var order []*Ref
	for pair := range slices.Chunk(pairs, 2) {
		r := c.lookup(pair[0])
		switch {
		case r != nil && slices.Contains(order, r):
			return nil, &SetError{Setting: pair[0], Reason: "duplicate parameter"}
		case c.canStage(pair[0]):
			staged = append(staged, pair...)
		case r != nil && r.set.Fixed:
			return nil, fmt.Errorf("%s cannot be changed remotely: edit the configuration on the host, and restart the node", r.set.Name)
		default:
			live = append(live, pair...)
		}
		order = append(order, r)
	}
	if len(live) > 0 || len(staged) == 0 {
		if changes, err = c.checked(live, local); err != nil || len(staged) == 0 {
			return changes, err
		}
	}
	_, later, err := c.checkStaged(staged, changes)
	changes = append(changes, later...)
	slices.SortFunc(changes, func(a, b change) int { return slices.Index(order, a.ref) - slices.Index(order, b.ref) })
	return changes, err
}
