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
	minGain       = 0.01  // of the hit ratio, for which more memory is recommended
	minSaving     = 0.1   // of the misses, likewise
	clearGain     = 0.05  // of the hit ratio, from which a cache is too small
	minPolicyGain = 0.02  // the expected error of a prediction
	harmlessLoss  = 0.005 // of the hit ratio
	smallestLimit = 32 << 20
)

// Recommend sets Advice and TooSmall from the curves. nodes must not be empty.
func (r *Report) Recommend(nodes []Node) {
	// Under other policies, some keys may be data that the application cannot reload.
	disposable := strings.HasPrefix(r.Policy, "allkeys-")
	own := r.Curve(r.Policy)
	switch {
	case r.recommendMore(own, nodes):
	case own.Points[Double].Warming || own.Points[Quadruple].Warming:
		r.add("", "More memory would have made little difference so far. New keys are still arriving, so check again later.")
	case disposable && r.recommendLess(own, nodes):
	default:
		r.add("", "More memory would make little difference to the hit ratio.")
	}
	if disposable {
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
			r.add(resize(nodes, p.Memory), "%s maxmemory to %s would %s. Check that each machine has the RAM.", verb, Size(p.MaxMemory), effect(now, p.HitRatio))
			return true
		}
	}
	return false
}

func (r *Report) recommendLess(own *Curve, nodes []Node) bool {
	now := own.Points[Current].HitRatio
	for i, part := range []string{"A quarter", "Half"} {
		p := own.Points[Quarter+i]
		// At a high hit ratio, even a small loss multiplies the load on the database.
		if now-p.HitRatio <= min(harmlessLoss, minSaving*(1-now)) && !p.Warming && p.MaxMemory >= smallestLimit {
			r.add(resize(nodes, p.Memory), "%s of the memory (%s) would serve the recent reads as well, with a hit ratio of %.1f %%. Keys that do not fit would be evicted.",
				part, Size(p.MaxMemory), 100*p.HitRatio)
			return true
		}
	}
	return false
}

func (r *Report) recommendPolicy(own *Curve) {
	best := *own
	for _, c := range r.Curves {
		if c.Points[Current].HitRatio > best.Points[Current].HitRatio {
			best = c
		}
	}
	if from, to := own.Points[Current].HitRatio, best.Points[Current].HitRatio; to-from >= minPolicyGain {
		r.add(setCommand("maxmemory-policy", best.Policy), "With the same memory, the policy %s would %s.", best.Policy, effect(from, to))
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

func effect(from, to float64) string {
	return fmt.Sprintf("raise the hit ratio from %.1f %% to %.1f %%, so %.0f %% fewer reads would reach the database", 100*from, 100*to, 100*(to-from)/(1-from))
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
