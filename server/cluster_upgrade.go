package server

import (
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
)

// A replica that does not know a command answers it with an error and goes on, so it would lack what
// was acknowledged. A row says which calls earlier releases do not know (Recent), and they are
// refused, with the names of the nodes to upgrade, until there are none. An older node passes on SET
// with an option that it does not know: the leader runs it ahead, and replicas get its effect. Logs
// and replicas outside of a cluster always get the effect, in words of Redis 7.0. Price: new commands
// cannot be tried on one node first.

// The versions that commands name are those of nodes: this does not compile otherwise.
var (
	_ = [1]struct{}{}[command.Redis8-meta.FeatureRedis8]
	_ = [1]struct{}{}[command.Release3-meta.FeatureRelease3]
	_ = [1]struct{}{}[command.Release4-meta.FeatureRelease4]
)

// checkUpgraded refuses a command, or options of it, that nodes of an earlier release do not know,
// as long as the cluster has such nodes. Their answers would depend on who leads the key.
func (srv *Server) checkUpgraded(cmd *command.Command, args [][]byte) error {
	node := srv.Node()
	if node == nil || node.Feature() >= command.LatestFeature {
		return nil
	}
	needs := cmd.Recent(args)
	if node.Feature() >= needs {
		return nil
	}
	var older []string
	for id, n := range node.Meta().Nodes { // order: sorted below
		if n.Version < needs && n.State != meta.Removed {
			older = append(older, string(id))
		}
	}
	slices.Sort(older)
	return errNotUpgraded(cmd, older)
}

// recentSettings lists the values of cluster-wide settings that older nodes would ignore.
var recentSettings = []struct {
	name, value string
	needs       uint32
}{
	{"port-mode", "standalone", meta.FeatureRelease6},
	{"strict-order", "yes", meta.FeatureRelease6},
}

// checkSettingsUpgraded refuses the recentSettings until all nodes support them.
func (srv *Server) checkSettingsUpgraded(settings map[string]string) error {
	node := srv.Node()
	for _, recent := range recentSettings {
		if node != nil && node.Feature() < recent.needs && strings.EqualFold(settings[recent.name], recent.value) {
			return &config.SetError{Setting: recent.name, Reason: "some cluster nodes do not support this setting: upgrade all nodes first"}
		}
	}
	return nil
}
