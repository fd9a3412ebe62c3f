package datadir

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/cluster/meta"
)

// ReadPeers returns the last known addresses of the other nodes.
func ReadPeers(dir string) (peers map[meta.NodeID]string, err error) {
	b, err := os.ReadFile(filepath.Join(dir, PeersFile))
	if err == nil {
		err = json.Unmarshal(b, &peers)
	}
	return peers, err
}

// DiscardPeers moves an unusable PeersFile aside. It returns the new path, or "" if the move failed.
func (me *Identity) DiscardPeers() string {
	to, _ := MoveAside(filepath.Join(me.dir, PeersFile)) //nolint:errcheck // the file is rewritten anyway
	me.moved = append(me.moved, to)
	return to
}
