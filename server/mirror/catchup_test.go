package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
)

// returningCluster is the Source of a cluster that catches up.
type returningCluster struct{ Source }

func (returningCluster) ClusterNumber() uint64 { return 5 }
func (returningCluster) Life() uint64          { return 6 }

// serveBacklog answers MIRROR HELLO. backlog returns the reply to the long form, or "" to stay silent.
func serveBacklog(conn net.Conn, backlog func() string) {
	for in := protocol.NewDecoder(conn); ; {
		r, err := in.Read()
		if err != nil {
			return
		}
		reply := fmt.Sprintf("*4\r\n+7\r\n+9\r\n:0\r\n:%d\r\n", meta.OldestProtocol)
		if len(r.Elems) == 4 {
			reply = backlog()
		}
		_, _ = io.WriteString(conn, reply) // the next read fails too
	}
}

func TestCatchUpAlwaysEnds(t *testing.T) {
	state := func(state int, sent time.Duration) string {
		return fmt.Sprintf("*3\r\n:%d\r\n:%d\r\n:0\r\n", state, sent)
	}
	lagging := func(sent, lag time.Duration) string {
		return fmt.Sprintf("*3\r\n:%d\r\n:%d\r\n:%d\r\n", sending, sent, lag.Milliseconds())
	}
	for name, c := range map[string]struct {
		backlog func(elapsed time.Duration) string // nil: unreachable
		loading time.Duration
		want    time.Duration
		fails   bool
	}{
		"unreachable":     {want: 0, fails: true},
		"older release":   {backlog: func(time.Duration) string { return "-ERR syntax error\r\n" }, fails: true},
		"one direction":   {backlog: func(time.Duration) string { return state(noMirror, 0) }, loading: time.Hour},
		"still loading":   {backlog: func(time.Duration) string { return state(caughtUp, 0) }, loading: time.Minute, want: time.Minute},
		"stalled":         {backlog: func(time.Duration) string { return state(behind, 0) }, want: catchUpStall, fails: true},
		"silent":          {backlog: func(time.Duration) string { return "" }, want: catchUpStall, fails: true},
		"always too slow": {backlog: func(d time.Duration) string { return state(behind, d) }, want: catchUpMost, fails: true},
		"without quorum":  {backlog: func(time.Duration) string { return state(unavailable, 0) }, want: catchUpElection, fails: true},
		"slow link":       {backlog: func(d time.Duration) string { return lagging(d, 2*time.Second) }, want: 2*time.Second + catchUpSettle},
		"shrinking lag": {want: time.Minute, backlog: func(d time.Duration) string {
			if d < time.Minute {
				return lagging(d, max(time.Minute-d, usualLag))
			}
			return state(caughtUp, d)
		}},
		"long backlog": {want: 2 * time.Minute, backlog: func(d time.Duration) string {
			if d < 2*time.Minute {
				return state(behind, d)
			}
			return state(caughtUp, d)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				o := Options{Target: Target{Addresses: []string{"down", "up"}}, Source: returningCluster{}}
				o.Dial = func(_ context.Context, addr string) (net.Conn, error) {
					if addr == "down" || c.backlog == nil {
						return nil, errors.New("connection refused")
					}
					near, far := net.Pipe()
					go serveBacklog(far, func() string { return c.backlog(time.Since(began)) })
					return near, nil
				}
				err := catchUp(t.Context(), o, func() bool { return time.Since(began) >= c.loading })
				if took := time.Since(began); (err != nil) != c.fails || took < c.want || took > c.want+dialFor {
					t.Errorf("got %v after %v, want %v and an error: %t", err, took, c.want, c.fails)
				}
			})
		})
	}
}

func TestBacklog(t *testing.T) {
	const life, cluster = 6, 5
	reached, other := map[uint64]int64{life: 1}, map[uint64]int64{8: 1}
	for name, c := range map[string]struct {
		f    Figures
		want int64
	}{
		"idle during the outage": {Figures{Led: "1", Delivered: reached, Lag: time.Hour, Fault: "down"}, caughtUp},
		"busy":                   {Figures{Led: "1", Delivered: reached, ToSend: 9, Lag: roundEvery}, caughtUp},
		"old changes":            {Figures{Led: "1", Delivered: reached, ToSend: 1, Lag: time.Minute}, sending},
		"not reconnected":        {Figures{Led: "1", Delivered: reached, ToSend: 1, Fault: "down"}, behind},
		"caller lost its keys":   {Figures{Led: "1", Delivered: other, Peer: cluster}, behind},
		"no leader":              {Figures{Led: "10", Delivered: reached}, behind},
		"starting":               {Figures{Led: "00"}, unavailable},
		"third cluster":          {Figures{Led: "10", Delivered: other, Peer: 4, ToSend: 1, Lag: time.Hour}, noMirror},
	} {
		if got, _, _ := Backlog([]Figures{c.f}, life, cluster); got != c.want {
			t.Errorf("%s: state %d, want %d", name, got, c.want)
		}
	}
}
