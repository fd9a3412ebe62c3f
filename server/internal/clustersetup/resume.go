package clustersetup

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/config"
)

// Resume turns cluster mode on if the data directory belongs to a cluster member. A member's directory is
// named after its port, so a node that restarts with other flags or another port could otherwise come up empty
// and report that it is ready. If the intent is ambiguous, the error names the flags that resolve it.
// An explicit cluster-enabled no is always respected.
func Resume(cfg *config.Config, logger *slog.Logger) error {
	port := cfg.BasePort()
	if port == 0 || cfg.Given("cluster-enabled") && !Enabled(cfg) {
		return nil
	}
	if err := renameDir(cfg, logger, port); err != nil {
		return err
	}
	if m, found := cluster.MemberIn(Dir(cfg)); found {
		return resumeMember(cfg, logger, m)
	}
	if cfg.String("join") != "" && cfg.Int("bootstrap-expect") == 0 {
		warnOfNewIdentity(cfg, logger, port)
		return nil
	}
	for _, other := range otherMembers(cfg, port) {
		switch {
		case !Enabled(cfg):
			return fmt.Errorf("cannot start on port %d: dir %s contains the data of %s. Use --port %d or --node-id %s to resume as that node. "+
				"To join its cluster as a new node, use --join. To start a standalone node, use --cluster-enabled no or another --dir",
				port, cfg.String("dir"), other.description, other.port, other.Node)
		case !other.Running && other.Name == cfg.String("cluster-name"):
			return fmt.Errorf("cannot start on port %d: dir %s contains the data of %s. Use --port %d or --node-id %s to resume as that node. "+
				"To join its cluster as a new node, use --join without --bootstrap-expect. To create a new cluster, use another --dir or --cluster-name",
				port, cfg.String("dir"), other.description, other.port, other.Node)
		}
	}
	return nil
}

// resumeMember turns on the settings that a member's data directory needs, unless they are set.
func resumeMember(cfg *config.Config, logger *slog.Logger, m cluster.Member) error {
	if kept, err := KeepWAL(cfg, m); err != nil {
		return err
	} else if kept {
		logger.Warn(KeptWALMessage, "dir", Dir(cfg), "remedy", KeptWALRemedy)
	}
	if Enabled(cfg) {
		return nil
	}
	logger.Warn("cluster-enabled is not set, but the data directory belongs to a cluster member; starting in cluster mode",
		"dir", Dir(cfg), "node", m.Node, "cluster", m.Name, "remedy", "set cluster-enabled yes (or cluster-enabled no to run standalone)")
	return cfg.Put("cluster-enabled", "yes")
}

// renameDir gives the directory of the stopped member that node-id names the name for the new port.
func renameDir(cfg *config.Config, logger *slog.Logger, port int) error {
	dir, id := Dir(cfg), cfg.String("node-id")
	if _, found := cluster.MemberIn(dir); found || id == "" {
		return nil
	}
	for _, other := range otherMembers(cfg, port) {
		if string(other.Node) != id || other.Running || other.Name != cfg.String("cluster-name") {
			continue
		}
		old := dirOfPort(cfg, other.port)
		_ = os.Remove(dir) // some systems cannot rename onto an empty directory
		if err := os.Rename(old, dir); err != nil {
			return fmt.Errorf("cannot move the data directory to match the node's new port: %w", err)
		}
		logger.Info("renamed the data directory to match the node's new port", "node", id, "was", old, "dir", dir)
		return nil
	}
	return nil
}

// warnOfNewIdentity warns that a node whose port has changed joins as a new member unless node-id is set.
func warnOfNewIdentity(cfg *config.Config, logger *slog.Logger, port int) {
	for _, other := range otherMembers(cfg, port) {
		if !other.Running && other.Name == cfg.String("cluster-name") {
			logger.Warn(fmt.Sprintf("joining as a new node because the existing data belongs to a node with a different port. To reuse that data, start with --node-id %s", other.Node),
				"dir", cfg.String("dir"), "holds", other.description, "node-id", other.Node)
		}
	}
}

// otherMember is a cluster member that was started with the same dir and another port.
type otherMember struct {
	cluster.Member
	port        int
	description string
}

func otherMembers(cfg *config.Config, port int) (list []otherMember) {
	dir := cfg.String("dir")
	entries, _ := os.ReadDir(dir) //nolint:errcheck // an unreadable directory has no members
	for _, f := range entries {
		name, ours := strings.CutPrefix(f.Name(), config.ClusterFolder)
		other, err := strconv.Atoi(name)
		if !ours || err != nil || other == port {
			continue
		}
		if m, found := cluster.MemberIn(filepath.Join(dir, f.Name())); found {
			list = append(list, otherMember{m, other, fmt.Sprintf("node %s of cluster %q, last started on port %d", m.Node, m.Name, other)})
		}
	}
	return list
}
