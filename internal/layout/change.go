package layout

import (
	"slices"
	"strings"
)

// Change is a request to change the rules. The longest of its prefixes that matches a key decides whether the key is
// colocated afterwards. Keys that match none keep their place.
type Change struct{ list []rule }

// ParseChange parses the syntax of ParseRules, in which "!cache:" also withdraws a prefix, and "!*" withdraws all.
func ParseChange(words ...string) (Change, error) {
	list, err := parseWords(words, "*", "!*")
	slices.SortFunc(list, compareRules)
	return Change{slices.Compact(list)}, err
}

// Words returns the change in the syntax of ParseChange, sorted by prefix.
func (c Change) Words() (words []string) {
	for _, x := range c.list {
		words = append(words, x.String())
	}
	return words
}

// Apply returns the rules after the change.
func (c Change) Apply(r *Rules) (*Rules, error) {
	kept := slices.DeleteFunc(slices.Clone(r.all()), func(old rule) bool {
		return slices.ContainsFunc(c.list, func(x rule) bool { return strings.HasPrefix(old.prefix, x.prefix) })
	})
	return limited(newRules(append(kept, c.list...)))
}

// Union returns the rules that colocate the keys of both r and other.
func (r *Rules) Union(other *Rules) (*Rules, error) {
	return limited(r.combine(other, func(a, b bool) bool { return a || b }))
}

// Intersection returns the rules that select the keys that both r and other select.
func (r *Rules) Intersection(other *Rules) (*Rules, error) {
	return limited(r.combine(other, func(a, b bool) bool { return a && b }))
}

// Without returns the rules that select the keys of r that other does not select.
func (r *Rules) Without(other *Rules) (*Rules, error) {
	return limited(r.combine(other, func(a, b bool) bool { return a && !b }))
}

// Covers reports whether r selects every key that other selects.
func (r *Rules) Covers(other *Rules) bool {
	return other.combine(r, func(a, b bool) bool { return a && !b }) == nil
}

// Overlaps reports whether some key is selected by both r and other.
func (r *Rules) Overlaps(other *Rules) bool {
	return r.combine(other, func(a, b bool) bool { return a && b }) != nil
}

// Everything returns the rules that select all keys.
func Everything() *Rules { return newRules([]rule{{colocated: true}}) }

func (r *Rules) combine(other *Rules, selects func(inR, inOther bool) bool) *Rules {
	list := slices.Concat(r.all(), other.all())
	for i, x := range list {
		list[i].colocated = selects(r.covers(x.prefix), other.covers(x.prefix))
	}
	return newRules(list)
}

func limited(r *Rules) (*Rules, error) {
	if len(r.all()) > MaxRules {
		return nil, errTooManyRules
	}
	return r, nil
}

// During returns the rules by which a partition stores both its keys and its copies while the layout changes to next.
func (l Layout) During(next *Rules, p int) (*Rules, error) {
	if p == l.Last() {
		return l.rules.Union(next)
	}
	return l.rules.Intersection(next)
}
