package client

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// checkRoutes checks which nodes receive each kind of call. Calls with one key must reach the nodes in
// single, reads with several keys the nodes in batch, and all other calls only the leader.
func checkRoutes(t *testing.T, s *fakeServer, c *Client, single, batch string) {
	t.Helper()
	ctx, cache := t.Context(), NewCache(c, "{k}", Text(), Policy{TTL: time.Hour, OnDown: Fail()})
	pipeline := func(commands ...string) error {
		p := c.Pipeline()
		for _, command := range commands {
			p.Do(strings.Fields(command))
		}
		_, err := p.Exec(ctx)
		return err
	}
	noLoad := func(context.Context) (Loaded[string], error) { return Loaded[string]{}, ErrNotFound }
	for name, tc := range map[string]struct {
		want string
		call func() error
	}{
		"Get":           {single, func() error { _, err := c.Get(ctx, "k"); return err }},
		"Do":            {single, func() error { _, err := c.Do(ctx, "HGET", "k", "f"); return err }},
		"GetOrLoad":     {single, func() error { _, _, err := cache.GetOrLoad(ctx, "1", noLoad); return err }},
		"MGet":          {batch, func() error { _, err := c.MGet(ctx, "k", "j"); return err }},
		"GetOrLoadMany": {batch, func() error { _, err := cache.GetOrLoadMany(ctx, []string{"1", "2"}, nil); return err }},
		"read pipeline": {batch, func() error { return pipeline("GET k", "GET j") }},
		"TTL":           {"a:1", func() error { _, err := c.Do(ctx, "TTL", "k"); return err }},
		"Set":           {"a:1", func() error { return c.Set(ctx, "k", nil, 0) }},
		"pipeline":      {"a:1", func() error { return pipeline("PING", "GET k", "SET k v") }},
		"ReadingFrom":   {"a:1", func() error { _, err := c.Get(ReadingFrom(ctx, Leader), "k"); return err }},
	} {
		for range 100 {
			if err := tc.call(); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		_, nodes := s.take()
		if got := strings.Join(slices.Sorted(maps.Keys(nodes)), " "); got != tc.want {
			t.Errorf("%s reached %s, want %s", name, got, tc.want)
		}
	}
}

func TestAllReadsShareOneRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeServer{reply: func(_ net.Conn, command string) string {
			if command == "READONLY" || strings.HasPrefix(command, "CLIENT CONSISTENCY") {
				t.Errorf("%s allows stale reads", command)
			}
			return ""
		}}
		checkRoutes(t, s, s.dial(t), "a:1 b:1 c:1", "a:1 b:1 c:1")
		checkRoutes(t, s, s.dial(t, WithReadFrom(Leader)), "a:1", "a:1")
	})
}

func TestBatchedReadsAvoidFollowersThatLackSomeKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeServer{reply: func(_ net.Conn, command string) string {
			if command != "CLUSTER SLOTS" {
				return ""
			}
			const node = "*4\r\n+%s\r\n:1\r\n+id\r\n%%1\r\n+health\r\n+online\r\n"
			const shard = "*5\r\n:%d\r\n:%d\r\n" + node + node + node
			return fmt.Sprintf("*2\r\n"+shard+shard, 0, 0, "a", "b", "d", 1, Slots-1, "a", "b", "c")
		}}
		checkRoutes(t, s, s.dial(t), "a:1 b:1 c:1", "a:1 b:1")
	})
}

func TestMSetWithTTLIsOneCommand(t *testing.T) {
	for _, tc := range []struct {
		standalone bool
		routing    Routing
	}{{false, Auto}, {false, Single}, {true, Auto}, {true, Single}} {
		synctest.Test(t, func(t *testing.T) {
			s := &fakeServer{standalone: tc.standalone}
			err := s.dial(t, WithRouting(tc.routing)).MSet(t.Context(), map[string][]byte{"{a}1": nil, "{a}2": nil, "b": nil}, time.Hour)
			if commands, _ := s.take(); err != nil || len(commands) != 1 {
				t.Errorf("%+v: sent %q, %v", tc, commands, err)
			}
		})
	}
}

func TestGetOrLoadManyLeasesWithinOneSlot(t *testing.T) {
	for name, tc := range map[string]struct {
		standalone bool
		option     Option
		beta       float64
		want       string
	}{
		"cluster":       {want: "MGET c:1 c:2 c:3,MLEASE c:2,MLEASE c:3"},
		"leader only":   {option: WithReadFrom(Leader), want: "MLEASE c:1,MLEASE c:2,MLEASE c:3"},
		"early refresh": {beta: 1, want: "MLEASE c:1,MLEASE c:2,MLEASE c:3"},
		"one address":   {option: WithRouting(Single), want: "MLEASE c:1,MLEASE c:2,MLEASE c:3"},
		"standalone":    {standalone: true, want: "MLEASE c:1 c:2 c:3"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &fakeServer{standalone: tc.standalone, reply: func(_ net.Conn, command string) string {
				if strings.HasPrefix(command, "MGET") {
					return "*3\r\n+v\r\n_\r\n_\r\n"
				}
				return ""
			}}
			cache := NewCache(s.dial(t, tc.option), "c", Text(), Policy{TTL: time.Hour, RefreshAhead: tc.beta, OnDown: Fail()})
			found, err := cache.GetOrLoadMany(t.Context(), []string{"1", "2", "3"}, nil)
			commands, _ := s.take()
			got := strings.ReplaceAll(strings.Join(commands, ","), " "+ms(cache.lease()), "")
			if err != nil || fmt.Sprint(found) != "map[1:v 2:v 3:v]" || got != tc.want {
				t.Errorf("%s: sent %s and got %v, %v; want %s", name, got, found, err, tc.want)
			}
		})
	}
}
