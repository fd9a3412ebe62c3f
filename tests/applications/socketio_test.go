package applications

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestSocketIO runs one socket.io server per node. The servers must find each other, and
// broadcasts between the surviving nodes must arrive exactly once and in order.
func TestSocketIO(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	env := []string{nodePath(t)}
	newDeployment(t, suite.Partitions(t, "16", "auto")).run(folder(t, "deployment.cjs", "socketio_app.cjs"), env, "node", "socketio_app.cjs")
}
