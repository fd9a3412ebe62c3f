package session

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/command"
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
	_ = [1]struct{}{}[command.Release7-meta.FeatureRelease7]
	_ = [1]struct{}{}[command.Release11-meta.FeatureRelease11]
)

// checkUpgraded refuses a command, or options of it, that nodes of an earlier release do not know,
// as long as the cluster has such nodes. Their answers would depend on who leads the key.
func (srv *Service) checkUpgraded(cmd *command.Command, args [][]byte) error {
	node := srv.member.Node()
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
