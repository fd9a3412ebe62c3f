package chaos

import (
	"testing"

	"github.com/cachedserver/cached/tests/internal/jobledger"
)

// jobFault is the outage of one node under the workload of package jobledger.
type jobFault struct {
	name     string
	graceful bool
	begin    func(node int)
	during   func()         // runs before the fault is detected; may be nil
	end      func(node int) // returns when the cluster is healthy
}

// jobRun is that workload on a real or a simulated cluster.
type jobRun struct {
	*jobledger.Workload
	t      *testing.T
	ledger *jobledger.Ledger
	nodes  int
}

// inject starts a fault under busy workers. When the fault must have been detected, it pushes jobs for the idle workers.
func (r jobRun) inject(f jobFault, node int) {
	var recovered func()
	r.Busy(func() {
		began := r.ledger.Now()
		recovered = r.ledger.Outage(node, f.graceful)
		f.begin(node)
		r.t.Logf("%v to %v: %s of node %d", began, r.ledger.Now(), f.name, node)
	})
	if f.during != nil {
		f.during()
	}
	if r.ledger.AwaitDetection(); r.nodes > 1 {
		r.WakeIdle((node + 1) % r.nodes)
	}
	f.end(node)
	recovered()
}

// check ends the run and reports its violations.
func (r jobRun) check() jobledger.Report {
	report := r.Finish()
	for i, v := range report.Violations {
		if i < 15 || i >= len(report.Violations)-15 { // failed requests come first, and lost jobs last
			r.t.Error(v)
		}
	}
	return report
}
