package acl

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Update gives users the rules that Describe has told of them, whatever they had before,
// and removes those that are named without any: all at one instant. A user whose rules are
// faulty stays as it is, which the error tells.
func (us *Users) Update(rules map[string]string) (Loaded, error) {
	us.mu.Lock()
	defer us.mu.Unlock()
	set := maps.Clone(*us.set.Load())
	var l Loaded
	var faults []error
	for _, name := range slices.Sorted(maps.Keys(rules)) {
		u, r := set[name], us.blank()
		switch err := us.changer(r).applyAll(strings.Split(rules[name], " ")); {
		case err != nil:
			faults = append(faults, fmt.Errorf("user %s: %w", name, err))
		case rules[name] != "" && u != nil:
			l.Changed = append(l.Changed, Change{u, u.rules.Swap(r.seal())})
		case rules[name] != "":
			set[name] = us.fresh(name, r.seal())
		case u != nil && name != DefaultName:
			delete(set, name)
			l.Gone = append(l.Gone, u)
		}
	}
	us.publish(set)
	us.strip(l.Gone)
	return l, errors.Join(faults...)
}
