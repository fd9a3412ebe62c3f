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
}

// Preview is like Check, but also describes the changes and verifies that the files they name exist.
func (c *Config) Preview(pairs []string, local bool) (Preview, error) {
	var p Preview
	changes, err := c.checked(pairs, local)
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
