package workload

import (
	"fmt"
	"testing"
	"time"
)

func TestOnlyCostlyWorkloadsAreReported(t *testing.T) {
	var table CostTable
	now := time.Now()
	for i := range 600 {
		now = now.Add(time.Second)
		table.Add(Workload{Name: "cheap"}, 2, 5*time.Millisecond, now)
		table.Add(Workload{Name: "costly"}, 2, 50*time.Millisecond, now)
		for j := range 3 {
			table.Add(Workload{Name: fmt.Sprint(i, j)}, 2, time.Millisecond, now)
		}
	}
	if got := table.Costly(now); len(got) != 1 || got[0].Name != "costly" || got[0].Runs != 600 || len(table.entries) > maxTrackedWorkloads {
		t.Errorf("got %+v from %d entries", got, len(table.entries))
	}
	if got := table.Costly(now.Add(costlyRetention + time.Second)); got != nil {
		t.Errorf("got %+v after the retention period", got)
	}
}
