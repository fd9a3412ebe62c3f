package node

import (
	"fmt"
	"log/slog"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/server/config"
)

// Descriptors that are not for clients: listeners, event loops, the http port, files of
// snapshots and logs; in a cluster also the connections of the bus and each partition's
// files.
const (
	ownFiles    = 48
	memberFiles = 160
)

// limitClients lowers maxclients to what the system's limit of open files allows, so that
// a client too many gets the usual error and the node can always write its files. Go has
// raised the soft limit to the hard one already.
func limitClients(cfg *config.Config, logger *slog.Logger) error {
	files, ok := openFiles()
	if !ok {
		return nil
	}
	most := clientsWithin(files, cfg.Bool("cluster-enabled") || cfg.String("join") != "")
	cfg.OnCheck("maxclients", func(_, now *config.Value) error {
		if now.Int() > most {
			return fmt.Errorf("the open file limit allows only %d clients: raise the limit (ulimit -n) and restart the node", most)
		}
		return nil
	})
	if cfg.Int("maxclients") <= most {
		return nil
	}
	log := logger.Info
	if slices.ContainsFunc(cfg.Changed(), func(p config.Pair) bool { return p.Name == "maxclients" }) {
		log = logger.Warn // somebody counts on it
	}
	log("lowered maxclients to fit the open file limit", "maxclients", most, "files", files,
		"remedy", "raise the open file limit with ulimit -n, or with LimitNOFILE in the systemd unit")
	return cfg.Put("maxclients", strconv.FormatInt(most, 10))
}

// clientsWithin is how many clients a node may have with so many open files.
func clientsWithin(files uint64, member bool) int64 {
	own := uint64(ownFiles)
	if member {
		own += memberFiles
	}
	own = min(own, files/2)
	return int64(max(min(files-own, 1<<31), 1))
}
