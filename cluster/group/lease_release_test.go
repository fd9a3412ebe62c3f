package group_test

import (
	"runtime"
	"testing"
	"time"
	"weak"
)

func TestAFinishedBarrierReleasesItsCallback(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, _ := l.warm()
		request, done := new([64]byte), make(chan error, 1)
		ref := weak.Make(request)
		lead.Barrier(func(err error) {
			request[0]++
			done <- err
		})
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if runtime.GC(); ref.Value() != nil {
			t.Error("the group still refers to the request")
		}
	})
}
