package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster/meta"
)

// ReleaseOf returns the version of cached that a node runs. The releases before 0.4.0 all report
// themselves as 0.1.0, so they are identified by their protocol version.
func ReleaseOf(n *meta.Node) string {
	switch {
	case n.Release != "0.1.0":
		return n.Release
	case n.Version >= meta.FeatureRelease6:
		return "0.3.0"
	case n.Version >= meta.FeatureRelease5:
		return "0.2.0"
	}
	return n.Release
}

// noteReleases lists the members that run an older release than the newest one in the cluster.
// Unreachable members are included, because new features wait for them too.
func (g *View) noteReleases() {
	newest := ""
	for _, n := range g.out.Nodes {
		if n.State != meta.Removed.String() && isOlderRelease(newest, n.Release) {
			newest = n.Release
		}
	}
	var behind []string
	for _, n := range g.out.Nodes {
		if n.State != meta.Removed.String() && isOlderRelease(n.Release, newest) {
			behind = append(behind, fmt.Sprintf("%s (%s)", n.ID, n.Release))
		}
	}
	if len(behind) > 0 {
		g.note("these nodes run an older version than %s: %s", newest, strings.Join(behind, ", "))
	}
}

// isOlderRelease reports whether version a precedes version b. Parts that are not numbers count as 0.
func isOlderRelease(a, b string) bool {
	numbers := func(version string) []int {
		var major, minor, patch int
		_, _ = fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch)
		return []int{major, minor, patch}
	}
	return slices.Compare(numbers(a), numbers(b)) < 0
}
