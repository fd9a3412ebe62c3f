package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/hbollon/go-edlib"
)

// Fault is one thing that is wrong in what was given.
type Fault struct {
	Where   string // "cached.conf:12", "--port", "CACHED_PORT"; "" between settings
	Setting string // name as written
	Value   string // "" for secrets and where there is none
	Problem string
	Allowed string // what the value may be
	Remedy  string // what to do
}

// Error puts the fault in one line.
func (f Fault) Error() string {
	var b strings.Builder
	if f.Where != "" {
		b.WriteString(f.Where + ": ")
	}
	subject := f.Setting
	if f.Where == "--"+f.Setting || f.Where == envName(f.Setting) {
		subject = "" // said already
	}
	if f.Value != "" {
		subject = strings.TrimSpace(fmt.Sprintf("%s %q", subject, f.Value))
	}
	if subject != "" {
		b.WriteString(subject + ": ")
	}
	b.WriteString(strings.TrimSuffix(f.Problem, "."))
	if !strings.Contains(f.Problem, f.Allowed) { // else said already
		b.WriteString("; allowed: " + f.Allowed)
	}
	if f.Remedy != "" {
		b.WriteString("; " + f.Remedy)
	}
	return b.String()
}

// Faults is every fault of one reading, as one error.
type Faults []Fault

// Error puts each fault on a line.
func (f Faults) Error() string {
	lines := make([]string, len(f))
	for i, fault := range f {
		lines[i] = fault.Error()
	}
	return strings.Join(lines, "\n")
}

// err avoids a nil Faults in a non-nil error.
func (f Faults) err() error {
	if len(f) == 0 {
		return nil
	}
	return f
}

// selfExplanatory marks a parse error that a list of the allowed values would repeat or seem to contradict.
type selfExplanatory struct{ error }

func (e selfExplanatory) Unwrap() error { return e.error }

// badValue describes words that s did not take.
func badValue(s *Setting, where, name string, words []string, err error) Fault {
	f := Fault{Where: where, Setting: name, Problem: err.Error()}
	if !errors.As(err, new(selfExplanatory)) {
		f.Allowed = s.Kind.Allowed()
	}
	if !s.Secret {
		f.Value = strings.Join(words, " ")
	}
	if errors.Is(err, errWords) && len(words) > 1 && !s.Secret {
		f.Remedy = extraWordsRemedy(where, words)
	}
	return f
}

var numberAndUnit = regexp.MustCompile(`(?i)^\d+ ([kmg]b?|b|%)$`)

// extraWordsRemedy guesses why a setting has more words than it takes.
func extraWordsRemedy(where string, words []string) string {
	switch {
	case numberAndUnit.MatchString(strings.Join(words, " ")):
		return "remove the space before the unit"
	case strings.HasPrefix(where, "--") && strings.HasSuffix(words[len(words)-1], ".conf"):
		return "put the configuration file before the flags"
	}
	return "quote values that contain spaces, and put comments on their own line"
}

// unknown never shows the words: a misspelt requirepass has a secret in them.
// spell writes a setting's name as it is written where the fault is.
func (c *Config) unknown(where, shown, name string, spell func(*Setting) string) Fault {
	f := Fault{Where: where, Setting: shown, Problem: "no such setting"}
	if strings.EqualFold(name, "sentinel") {
		f.Remedy = sentinelRemedy
	} else if near := c.lookup(c.nearest(name)); near != nil {
		f.Remedy = "did you mean " + spell(near.set) + "?"
	}
	return f
}

// nearest returns the declared name that is fewest edits away, "" when none is
// near.
func (c *Config) nearest(name string) string {
	name = strings.ToLower(name)
	best, least := "", max(1, len(name)/3)+1
	for _, r := range c.refs {
		for _, known := range []string{r.set.Name, r.set.Alias} {
			if known == "" || r.set.Hidden || len(name)-len(known) >= least {
				continue
			}
			if d := edlib.OSADamerauLevenshteinDistance(name, known); d < least {
				best, least = known, d
			}
		}
	}
	return best
}
