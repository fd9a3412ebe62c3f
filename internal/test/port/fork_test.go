package port

import (
	"net"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
)

func TestFreePortRefusesConnectionsWhileProcessesStart(t *testing.T) {
	if _, err := exec.LookPath("true"); err != nil {
		t.Skip(err)
	}
	p, err := Free()
	if err != nil {
		t.Fatal(err)
	}
	var started atomic.Int32
	var starter sync.WaitGroup
	defer starter.Wait()
	const processes = 200
	starter.Go(func() {
		for started.Add(1) < processes {
			if err := exec.Command("true").Run(); err != nil {
				t.Error(err)
			}
		}
	})
	for started.Load() < processes {
		if !isFree(p) {
			continue
		}
		if c, err := net.Dial("tcp", address(p)); err == nil {
			c.Close()
			t.Fatalf("port %d was reported as free, but accepts connections", p)
		}
	}
}
