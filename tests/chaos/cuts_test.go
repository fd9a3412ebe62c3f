package chaos

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/store"
)

// TestCutsKeepTransactionsWhole takes cuts during transfers while nodes and links fail. The
// accounts in every cut must sum to zero. CHAOS_SIM=n plays n seeds.
func TestCutsKeepTransactionsWhole(t *testing.T) {
	first, seeds := played(suite.Rounds(1, 6))
	checked := 0
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			const clients, parts = 8, 4
			w, d := combined(t, uint64(seed), parts, true, func(w *world, d *diary) {
				w.storm(2, clients+1, func(id int, stop chan struct{}) {
					if id <= clients {
						w.combine(d, id, stop)
					} else {
						checked += w.checkCuts(stop)
					}
				})
			})
			d.judge(w)
		})
	}
	t.Logf("checked %d cuts", checked)
	if checked == 0 {
		t.Error("no cut succeeded")
	}
}

// checkCuts takes cuts until stop is closed, and returns how many were complete.
func (w *world) checkCuts(stop chan struct{}) (checked int) {
	for id := uint64(1); ; id++ {
		select {
		case <-stop:
			return checked
		case <-time.After(10 * time.Millisecond):
		}
		taken := w.takeCut(id)
		time.Sleep(20 * time.Millisecond) // transfers continue before the cut is read
		if sum, parts := w.sumCut(id); taken && parts == w.parts {
			checked++
			if sum != 0 {
				w.t.Errorf("the accounts in cut %d sum to %d", id, sum)
			}
		}
	}
}

func (w *world) takeCut(id uint64) bool {
	for _, i := range w.running() {
		if n := w.node(i); n != nil && n.log.Leader(0) == name(i) && n.enter() {
			_, err := n.log.Cut(id)
			n.calls.Done()
			return err == nil
		}
	}
	return false
}

// sumCut returns the sum of the accounts in a cut, and the number of partitions that it could read.
func (w *world) sumCut(id uint64) (sum int64, parts int) {
	for _, i := range w.running() {
		n := w.node(i)
		if n == nil || !n.enter() {
			continue
		}
		if cut := n.log.ClaimCut(id); cut != nil {
			for _, sn := range cut.Snapshots {
				if part, err := sumAccounts(sn); err == nil {
					sum, parts = sum+part, parts+1
				}
			}
			cut.Close()
		}
		n.calls.Done()
	}
	return sum, parts
}

func sumAccounts(sn *store.Snapshot) (sum int64, err error) {
	for {
		r, err := sn.Next()
		if r == nil {
			return sum, err
		}
		if !slices.Contains(accountKeys, string(r.Key)) {
			continue
		}
		balance, ok := r.Int()
		if !ok {
			if balance, err = strconv.ParseInt(string(r.Payload()), 10, 64); err != nil {
				return 0, err
			}
		}
		sum += balance
	}
}
