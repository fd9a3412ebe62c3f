package bus

import (
	"fmt"
	"strings"

	"github.com/hashicorp/raft"
)

// ServerID joins the parts of a replica's identity: node#life.generation. Life
// is the node's incarnation (groups in memory) or its disk's id (groups on
// disk); a replica that is built anew gets a new generation.
func ServerID(node NodeID, life string, generation uint64) raft.ServerID {
	return raft.ServerID(fmt.Sprintf("%s#%s.%d", node, life, generation))
}

// NodeOf returns the node of a replica.
func NodeOf(id raft.ServerID) NodeID {
	node, _, _ := strings.CutLast(string(id), "#")
	return node
}
