package host

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// What has begun is waited for, what comes later does not begin: nothing works on a
// keyspace that is given back.
func TestCloseWaitsForTasksAndBeginsNoMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ts Tasks
		var ended atomic.Int64
		slow := func() { time.Sleep(time.Second); ended.Add(1) }
		if !ts.Go(slow) {
			t.Fatal("nothing begins before close")
		}
		time.AfterFunc(500*time.Millisecond, func() { ts.Run(func() { time.Sleep(time.Second); ended.Add(1) }) })
		time.Sleep(600 * time.Millisecond)
		ts.Close()
		if n := ended.Load(); n != 2 {
			t.Errorf("%d of 2 tasks had ended when close returned", n)
		}
		if ts.Go(slow) {
			t.Error("a task began after close")
		}
		ts.Run(func() { t.Error("a timer's work began after close") })
	})
}
