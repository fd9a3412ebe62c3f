package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/config"
)

// A node of a cluster keeps who it is in a folder of dir that is named after its port. When it
// is started without the flags that it had, or at another port, it must not come up as
// an empty node that says it is ready.

// resume has the node go on as the member that lives in its folder, or says which flag decides
// where that is open. cluster-enabled no, if it is said, is a decision.
func (srv *Server) resume() error {
	cfg := srv.config
	port := cfg.BasePort()
	if port == 0 || cfg.Given("cluster-enabled") && !srv.clustered() {
		return nil
	}
	if err := srv.bringFolder(port); err != nil {
		return err
	}
	if m, lives := cluster.MemberIn(srv.clusterDir()); lives && !srv.clustered() {
		srv.logger.Warn("cluster-enabled is not set, but the data directory belongs to a cluster member; starting in cluster mode",
			"dir", srv.clusterDir(), "node", m.Node, "cluster", m.Name, "remedy", "to remove this warning, add cluster-enabled yes to the configuration. To run a standalone node instead, add cluster-enabled no")
		return cfg.Put("cluster-enabled", "yes")
	} else if lives {
		return nil
	}
	if cfg.String("join") != "" && cfg.Int("bootstrap-expect") == 0 {
		srv.warnOfNewcomer(port)
		return nil
	}
	for _, other := range srv.membersBeside(port) {
		switch {
		case !srv.clustered():
			return fmt.Errorf("dir %s contains the data of %s. Use --port %d or --node-id %s to resume as that node. "+
				"To add a node to that cluster, use --join. To start a standalone node, use --cluster-enabled no or another --dir",
				cfg.String("dir"), other.what, other.port, other.Node)
		case !other.Running && other.Name == cfg.String("cluster-name"):
			return fmt.Errorf("dir %s contains the data of %s. That node is not running. Use --port %d or --node-id %s to resume as that node. "+
				"To add a node to that cluster, use --join without --bootstrap-expect. To create a new cluster, use another --dir or --cluster-name",
				cfg.String("dir"), other.what, other.port, other.Node)
		}
	}
	return nil
}

// bringFolder has a node that was told who it is, and listens at another port than before, find
// its folder under the name that it looks for.
func (srv *Server) bringFolder(port int) error {
	dir, id := srv.clusterDir(), srv.config.String("node-id")
	if _, lives := cluster.MemberIn(dir); lives || id == "" {
		return nil
	}
	for _, other := range srv.membersBeside(port) {
		if string(other.Node) != id || other.Running || other.Name != srv.config.String("cluster-name") {
			continue
		}
		old := filepath.Join(srv.config.String("dir"), config.ClusterFolder+strconv.Itoa(other.port))
		_ = os.Remove(dir) // an empty one is in the way on some systems
		if err := os.Rename(old, dir); err != nil {
			return fmt.Errorf("node %s previously used port %d, and its data directory cannot be renamed for the new port: %w", id, other.port, err)
		}
		srv.logger.Info("renamed the node's data directory because its port changed", "node", id, "was", old, "dir", dir)
		return nil
	}
	return nil
}

// warnOfNewcomer tells whoever changes a node's port, and does not say who it is, that it joins as
// another one.
func (srv *Server) warnOfNewcomer(port int) {
	for _, other := range srv.membersBeside(port) {
		if !other.Running && other.Name == srv.config.String("cluster-name") {
			srv.logger.Warn("joining as a new node, although --dir contains the data of a stopped node. To use that data, restart with --node-id set to the stopped node's ID",
				"dir", srv.config.String("dir"), "holds", other.what, "node-id", other.Node)
		}
	}
}

// beside is a member of a cluster that was started at another port with the same dir.
type beside struct {
	cluster.Member
	port int
	what string
}

func (srv *Server) membersBeside(port int) (list []beside) {
	dir := srv.config.String("dir")
	folders, _ := os.ReadDir(dir) //nolint:errcheck // none, then
	for _, f := range folders {
		name, ours := strings.CutPrefix(f.Name(), config.ClusterFolder)
		other, err := strconv.Atoi(name)
		if !ours || err != nil || other == port {
			continue
		}
		if m, lives := cluster.MemberIn(filepath.Join(dir, f.Name())); lives {
			list = append(list, beside{m, other, fmt.Sprintf("node %s of cluster %q, which was started on port %d", m.Node, m.Name, other)})
		}
	}
	return list
}
