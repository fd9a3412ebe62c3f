package client

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLeaseOfAnAbandonedLookupIsReclaimed(t *testing.T) {
	const waiting = "*5\r\n+wait\r\n_\r\n_\r\n:%d\r\n:-1\r\n"
	for _, tc := range []struct {
		name        string
		pause       time.Duration
		after       string // the key's state after the pause
		invalidated bool
	}{
		{"lost lease", 500 * time.Millisecond, fmt.Sprintf(waiting, 4975), true},
		{"older lease", 500 * time.Millisecond, fmt.Sprintf(waiting, 4000), false},
		{"hit", 500 * time.Millisecond, "*5\r\n+hit\r\n+v\r\n_\r\n:5000\r\n:-1\r\n", false},
		{"reply in time", 100 * time.Millisecond, fmt.Sprintf(waiting, 4975), false},
	} {
		for _, call := range []string{"GetOrLoad", "GetOrLoadMany"} {
			t.Run(tc.name+"/"+call, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					resumed := make(chan struct{})
					s := &fakeServer{standalone: true, reply: func(_ net.Conn, command string) string {
						if strings.Contains(command, "n:1") {
							<-resumed
						}
						if strings.HasPrefix(command, "MLEASE 1 ") {
							return "*1\r\n" + tc.after
						}
						return ""
					}}
					k := NewCache(s.dial(t), "n", Text(), Policy{})
					time.AfterFunc(tc.pause, func() { close(resumed) })
					ctx, db := limitedTo(t, time.Second), newDatabase()
					err := map[string]func(context.Context) error{
						"GetOrLoad":     func(ctx context.Context) error { _, _, err := k.GetOrLoad(ctx, "1", db.load); return err },
						"GetOrLoadMany": func(ctx context.Context) error { return errorOf(k.GetOrLoadMany(ctx, []string{"1"}, db.loadMany)) },
					}[call](ctx)
					<-resumed
					time.Sleep(2 * minOverdue)
					if commands, _ := s.take(); err != nil || slices.Contains(commands, "INVALIDATE n:1") != tc.invalidated {
						t.Errorf("got %v and the commands %q; want an invalidation: %v", err, commands, tc.invalidated)
					}
				})
			})
		}
	}
}
