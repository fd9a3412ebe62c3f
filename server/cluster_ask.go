package server

import (
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// Questions to all other nodes of a cluster, for commands that concern what they run
// themselves. Nodes of the first release do not know them.
const (
	callKill  = cluster.KindUser + 43 // end your script (script_kill.go)
	callPause = cluster.KindUser + 44 // hold your clients up, or no longer (cluster_pause.go)
	callCopy  = cluster.KindUser + 45 // copy a partition for a backup (cluster_backup.go)

	callMirrors = cluster.KindUser + 46 // how do your mirrors do (cluster_mirrors.go)
	callClients = cluster.KindUser + 57 // list, kill or unblock clients (cluster_clients.go); since meta.FeatureRelease6
)

// askTimeout is how long the answers of other nodes are waited for.
const askTimeout = 2 * time.Second

// hasOtherNodes tells whether there are other nodes that all know these questions.
func (srv *Server) hasOtherNodes() bool {
	return srv.shards != nil && srv.shards.Up() && srv.Node().Feature() >= meta.FeatureRelease2
}

// askOtherNodes asks all other nodes, and shows take their answers until it has enough, or the
// time is up. A node that does not answer is passed over. A node that is considered dead is
// asked, but not waited for.
func (srv *Server) askOtherNodes(kind uint8, question []byte, take func(answer []byte) (enough bool)) {
	node := srv.Node()
	nodes := node.Topology().Nodes
	answers := make(chan []byte, len(nodes))
	asked := 0
	for i := range nodes {
		switch id := nodes[i].ID; {
		case id == node.ID():
		case nodes[i].State == "dead":
			node.CallAsync(id, kind, question, func([]byte, error) {})
		default:
			asked++
			node.CallAsync(id, kind, question, func(answer []byte, err error) {
				if err != nil {
					answers <- nil
					return
				}
				answers <- append([]byte{}, answer...)
			})
		}
	}
	late := time.After(askTimeout)
	for range asked {
		select {
		case answer := <-answers:
			if answer != nil && take(answer) {
				return
			}
		case <-late:
			return
		}
	}
}
