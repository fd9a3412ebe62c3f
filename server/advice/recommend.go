package advice

import (
	"fmt"
	"math"
	"net"
	"strings"
)

// Node is a node that a recommended command must reach.
type Node struct {
	Host      string // empty for the local machine
	Port      int
	MaxMemory int64
}

const (
	minGain       = 0.01 // of the hit ratio, for which more memory is recommended
	minSaving     = 0.1  // of the misses, likewise
	clearGain     = 0.05 // of the hit ratio, from which a cache is too small
	minPolicyGain = 0.02 // the expected error of a prediction
	maxExempt     = 0.05 // ExemptShare up to which the simulations can compare policies
)

// Recommend sets Advice and TooSmall from the curves and Shrink. nodes must not be empty.
func (r *Report) Recommend(nodes []Node) {
	// Under other policies, some keys may be data that the application cannot reload.
	disposable := strings.HasPrefix(r.Policy, "allkeys-")
	own := r.Curve(r.Policy)
	switch {
	case r.recommendMore(own, nodes):
	case disposable && r.recommendLess(own, nodes):
		r.explainMisses()
		return // the smaller size was checked only with the current policy
	case own.Points[Double].Warming || own.Points[Quadruple].Warming:
		r.add("", "More memory would have made little difference so far. New keys are still arriving, so check again later.%s", r.whyNotLess())
	default:
		r.add("", "More memory would make little difference to the hit ratio.%s", r.whyNotLess())
	}
	if disposable && r.ExemptShare <= maxExempt {
		r.recommendPolicy(own)
	}
	r.explainMisses()
}

func (r *Report) add(command, format string, args ...any) {
	r.Advice = append(r.Advice, Advice{Text: fmt.Sprintf(format, args...), Command: command})
}

func (r *Report) recommendMore(own *Curve, nodes []Node) bool {
	now := own.Points[Current].HitRatio
	for i, verb := range []string{"Doubling", "Quadrupling"} {
		p := own.Points[Double+i]
		if gain := p.HitRatio - now; gain >= minGain && gain >= minSaving*(1-now) {
			r.TooSmall = gain >= clearGain
			r.add(resize(nodes, p.Memory), "%s maxmemory to %s would %s. Check that each machine has the RAM.", verb, Size(p.MaxMemory), effect(now, p))
			return true
		}
	}
	return false
}

func (r *Report) recommendLess(own *Curve, nodes []Node) bool {
	for i, part := range []string{"A quarter", "Half"} {
		if s, p := r.Shrink, own.Points[Quarter+i]; s != nil && s.Memory == p.Memory {
			r.add(resize(nodes, p.Memory), "%s of the memory (%s) would have served the last %s as well, with a hit ratio of %.1f %% at the busiest time. %s",
				part, Size(p.MaxMemory), Period(s.ObservedSeconds), 100*s.HitRatio, s.evictions())
			return true
		}
	}
	return false
}

func (s *Shrink) evictions() string {
	if s.PeakEvictedKeys == 0 {
		return "No keys would be evicted."
	}
	return fmt.Sprintf("About %d keys would be evicted now, and %d when the cache is fullest.", s.EvictedKeys, s.PeakEvictedKeys)
}

func (r *Report) whyNotLess() string {
	if r.Shrink == nil || r.Shrink.Obstacle == "" {
		return ""
	}
	return " Less memory is not recommended, because " + r.Shrink.Obstacle + "."
}

func (r *Report) recommendPolicy(own *Curve) {
	best := *own
	for _, c := range r.Curves {
		p := c.Points[Current]
		mayLose := p.Range != Range{} && p.Range.Low < own.Points[Current].HitRatio
		// The curves may include an earlier policy such as noeviction, under which writes would fail.
		if p.HitRatio > best.Points[Current].HitRatio && !mayLose && strings.HasPrefix(c.Policy, "allkeys-") {
			best = c
		}
	}

	switch from, to := own.Points[Current].HitRatio, best.Points[Current].HitRatio; {
	case to-from < minPolicyGain:
	case r.FromRule:
		r.add("", "With the same memory, the policy %s would %s. Change the POLICY of the rules in PREFIX LIST that evict. "+
			"Keep maxmemory-policy at noeviction, because it protects all other keys.", best.Policy, effect(from, best.Points[Current]))
	default:
		r.add(setCommand("maxmemory-policy", best.Policy), "With the same memory, the policy %s would %s. It evicts queues and tag sets too.", best.Policy, effect(from, best.Points[Current]))
	}
}

func (r *Report) explainMisses() {
	switch m := r.Misses; {
	case m == nil || 1-r.HitRatio < clearGain:
	case m.Expired > 0.5:
		r.add("", "Most misses are for expired keys. Longer TTLs would reduce them, but more memory would not.")
	case m.Invalidated > 0.5:
		r.add("", "Most misses are for keys that were deleted or invalidated. Check whether the application invalidates more keys than necessary.")
	case m.NeverStored > 0.5 && !r.Curve(r.Policy).Points[Quadruple].Warming:
		r.add("", "Most misses are for keys with no known earlier write. If the database lacks them too, consider caching the negative result.")
	}
}

func effect(from float64, p Point) string {
	to, likely := p.HitRatio, ""
	if p.Range != (Range{}) {
		likely = fmt.Sprintf(" (between %.0f %% and %.0f %%)", 100*p.Range.Low, 100*p.Range.High)
	}
	return fmt.Sprintf("raise the hit ratio from %.1f %% to %.1f %%%s, so %.0f %% fewer reads would reach the database", 100*from, 100*to, likely, 100*(to-from)/(1-from))
}

// resize returns the command that multiplies each node's maxmemory by factor. Nodes of different
// sizes need one command per size.
func resize(nodes []Node, factor float64) string {
	var commands []string
	addrs := map[string][]string{}
	for _, n := range nodes {
		command := setCommand("maxmemory", Size(int64(factor*float64(n.MaxMemory))))
		if addrs[command] == nil {
			commands = append(commands, command)
		}
		addrs[command] = append(addrs[command], net.JoinHostPort(n.Host, fmt.Sprint(n.Port)))
	}
	if len(commands) > 1 {
		for i, command := range commands {
			commands[i] += " --node '" + strings.Join(addrs[command], ",") + "'"
		}
	}
	return strings.Join(commands, " && ")
}

// setCommand returns a command without connection options, which cached advise adds.
func setCommand(name, value string) string { return "cached config set " + name + " " + value }

// Size formats bytes as a value of maxmemory, rounded up to a megabyte.
func Size(bytes int64) string {
	mb := int64(math.Ceil(float64(bytes) / (1 << 20)))
	if mb > 0 && mb%1024 == 0 {
		return fmt.Sprint(mb/1024, "gb")
	}
	return fmt.Sprint(mb, "mb")
}

// Period formats a number of seconds, rounded down to a convenient unit.
func Period(seconds int64) string {
	switch {
	case seconds >= 2*86400:
		return fmt.Sprint(seconds/86400, " days")
	case seconds >= 2*3600:
		return fmt.Sprint(seconds/3600, " hours")
	case seconds >= 2*60:
		return fmt.Sprint(seconds/60, " minutes")
	}
	return fmt.Sprint(seconds, " s")
}
