package applications

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestClient needs no application: one client changes two keys at once, again and again.
func TestClient(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	onEach(t, func(t *testing.T, s *scenario, cut bool) {
		stop, ended := make(chan struct{}), make(chan int)
		go func() {
			done := 0
			for {
				select {
				case <-stop:
					ended <- done
					return
				case <-time.After(time.Millisecond):
					ran, err := s.count()
					if ran {
						done++
					}
					if err != nil && !cut {
						t.Errorf("after %d transactions: %v", done, err)
					}
				}
			}
		}()
		time.Sleep(100 * time.Millisecond)
		s.killLeader()
		close(stop)
		done := <-ended
		a, b := s.number("GET", "a"), s.number("GET", "b")
		if a != b || a != done && !(cut && a == done+1) { // the one under way when the connection was cut
			t.Errorf("a is %d, b is %d after %d transactions", a, b, done)
		}
	})
}

// count is a transaction on a connection of its own. It does not run if the leader crashed
// after WATCH.
func (s *scenario) count() (ran bool, err error) {
	c, err := peer.Dial(s.addr)
	if err != nil {
		return false, err
	}
	defer c.Close()
	for _, command := range []string{"WATCH a", "MULTI", "INCR a", "INCR b", "EXEC"} {
		reply, err := c.Do(strings.Fields(command)...)
		if err != nil {
			return false, fmt.Errorf("%s: %w", command, err)
		}
		ran = reply != nil
	}
	return ran, nil
}
