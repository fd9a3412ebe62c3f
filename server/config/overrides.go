package config

import (
	"errors"
	"fmt"
	"os"
)

// The values of Override.By that are not a line, a flag or an environment variable.
const (
	ByCluster = "the cluster metadata"
	ByMemory  = "the rules that the node has in memory"
	ByUser    = "the definition of the default user"
)

// Override is a configured setting or ACL user that is not in effect. Secrets are redacted.
type Override struct {
	Setting string `json:"setting"` // "user" or "aclfile" for a user
	User    string `json:"user,omitempty"`
	Value   string `json:"value,omitempty"`    // the ignored value of a setting
	InForce string `json:"in_force,omitempty"` // the value that replaces it
	Differs string `json:"differs,omitempty"`  // how the user in effect differs
	Where   string `json:"where"`              // as in Origin.From; "" for a user that the files lack
	By      string `json:"by"`
	Routine bool   `json:"routine,omitempty"` // probably intended, so it is no reason for a warning
}

// Problem says what is overridden, and by what.
func (o Override) Problem() string {
	switch {
	case o.User != "" && o.Where == "":
		return fmt.Sprintf("user %s is not in the node's files, but exists in %s", o.User, o.By)
	case o.User != "":
		return fmt.Sprintf("user %s (%s) is overridden by %s, where it %s", o.User, o.Where, o.By, o.Differs)
	case o.Value == redacted || o.InForce == redacted:
		return fmt.Sprintf("%s (%s) is overridden by %s", o.Setting, o.Where, o.By)
	}
	return fmt.Sprintf("%s %s (%s) is overridden by %s, which sets %s", o.Setting, quoteWord(o.Value), o.Where, o.By, quoteWord(o.InForce))
}

// Fix says how to resolve the conflict. command formats a call of cached with the given arguments.
func (o Override) Fix(command func(args ...string) string) string {
	switch {
	case o.User != "" && o.Where == "":
		return fmt.Sprintf("delete it with ACL DELUSER %s, or run %s", o.User, command("config", "save-users"))
	case o.User != "":
		load := "ACL SETUSER " + o.User + " reset RULES, with the rules of that line"
		if o.Setting == "aclfile" {
			load = "ACL LOAD to that node"
		}
		return fmt.Sprintf("to apply the file, send %s. To overwrite the file with the users in effect, run %s", load, command("config", "save-users"))
	case o.By == ByUser:
		return "set the password with ACL SETUSER default resetpass >PASSWORD, then run " + command("config", "save-users")
	case o.By == ByCluster:
		return fmt.Sprintf("to keep the cluster's value, update %s. To change it on all nodes, run %s", o.Where, command("config", "set", o.Setting, "VALUE"))
	}
	return fmt.Sprintf("remove either %s or %s", o.Where, o.By)
}

// assignment is a value from a line of a file, a variable or a flag.
type assignment struct {
	where string
	value *Value
}

// noteShadowed records the current value if it comes from a file and an assignment is about to replace it.
func (r *Ref) noteShadowed(by source) {
	_, adds := r.set.Kind.(adder)
	if r.from == fromFile && r.configured.value != nil && !isOutput(r.set.Kind) && (!adds || by != fromFile) {
		r.shadowed = append(r.shadowed, r.configured)
	}
}

// Next returns the configuration that a restart would load.
func (c *Config) Next() (*Config, error) {
	if info, err := os.Stat(c.File()); err == nil && !info.Mode().IsRegular() {
		return nil, errNotRereadable
	}
	return c.restarted()
}

var errNotRereadable = errors.New("the configuration comes from a pipe, which cannot be read twice")

// Overrides lists the loaded values that another source replaces. stored holds the settings in the cluster metadata.
func (c *Config) Overrides(stored map[string]string) (list []Override) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.refs {
		s, winner, by, lines := r.set, r.configured.value, r.configured.where, r.shadowed
		if text, ok := stored[s.Name]; ok && winner != nil {
			if v, err := c.parse(r, []string{text}, fromSet); err == nil && !same(v, winner) {
				winner, by, lines = v, ByCluster, []assignment{r.configured}
			}
		}
		for _, line := range lines {
			if !sameEffect(s, line.value, winner) {
				list = append(list, Override{
					Setting: s.Name, Value: shownAsWritten(s, line.value), InForce: shownAsWritten(s, winner),
					Where: line.where, By: by, Routine: by != ByCluster && !s.Secret,
				})
			}
		}
	}
	return list
}

// PasswordOverride returns the Override of a requirepass that the default user does not accept.
func (c *Config) PasswordOverride() Override {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Override{Setting: "requirepass", Value: redacted, Where: c.Ref("requirepass").where, By: ByUser}
}

// UserPlaces returns the location of each user directive, by user name.
func (c *Config) UserPlaces() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	places := map[string]string{}
	for i, words := range c.Lines("user") {
		places[words[0]] = c.Ref("user").lineWheres[i]
	}
	return places
}
