package host

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestAClusterMayTakeTimeToForm: calls that come meanwhile wait for it, and later ones do not.
func TestAClusterMayTakeTimeToForm(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		h := &Host{Config: Config{RequestTimeout: 2 * time.Second, Forming: 10 * time.Second}}
		h.up.Store(true)
		for after, want := range map[time.Duration]time.Duration{0: 10 * time.Second, 3 * time.Second: 7 * time.Second, time.Minute: 2 * time.Second} {
			h.started = time.Now().Add(-after)
			if got := h.Timeout(); got != want {
				t.Errorf("%s after the start a call may take %s, want %s", after, got, want)
			}
		}
		h.started = time.Now()
		h.formed.Store(true)
		if got := h.Timeout(); got != 2*time.Second {
			t.Errorf("once there were leaders a call may take %s", got)
		}
	})
}

type clusterWithoutTopology struct{ Cluster }

func (clusterWithoutTopology) OnTopology(func(*cluster.Topology)) {}

// The bus delivers requests as soon as the cluster node has started, which is before Host.Start.
// The race detector checks the concurrent call.
func TestTimeoutMayBeCalledDuringStart(t *testing.T) {
	h := &Host{Config: Config{RequestTimeout: time.Second, Forming: time.Hour}, Cluster: clusterWithoutTopology{}}
	early := make(chan time.Duration)
	go func() { early <- h.Timeout() }()
	h.Start(func() {})
	if got := <-early; got < time.Second || got > time.Hour {
		t.Errorf("the timeout during Start is %s, want between 1s and 1h", got)
	}
	if got := h.Timeout(); got <= time.Second {
		t.Errorf("the timeout of a forming cluster is %s, want more than the request timeout", got)
	}
}
