package server

import (
	"net"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestIntakeAdmitsInOrderWithinBudget(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		var in intake
		var turns []*intakeTurn
		var woken []int
		for i, size := range []int64{5, 4, 30, 1, 9} {
			turns = append(turns, in.enter(size, 10, func() { woken = append(woken, i) }))
		}
		for i, want := range [][]int{nil, {2}, {2, 3, 4}} {
			in.leave(turns[i])
			in.leave(turns[i])
			if !slices.Equal(woken, want) {
				t.Fatalf("after request %d: woken %v, want %v", i, woken, want)
			}
		}
	})
}

func TestSlowClientsDelayIntakeForLimitedTime(t *testing.T) {
	for slow, want := range map[int]time.Duration{1: intakeMaxTurn, 100: intakeMaxWait} {
		suite.Virtual(t, func(t *testing.T) {
			var in intake
			for range slow {
				in.enter(10, 10, func() {})
			}
			began, woken := time.Now(), make(chan struct{})
			in.enter(1, 10, func() { close(woken) })
			<-woken
			if got := time.Since(began); got != want {
				t.Errorf("behind %d slow clients: waited %s, want %s", slow, got, want)
			}
		})
	}
}

func TestPipelineWaitingForIntakeSurvivesHalfClose(t *testing.T) {
	srv := start(t, "--maxmemory", "4gb")
	c, value := dial(t, srv), longValue(70<<10, 1)
	srv.clientMemory.intake.enter(1<<40, 0, func() {})
	c.write(encode([]string{"PING"}, []string{"SET", "k", value}, []string{"GET", "k"}))
	if err := c.conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	c.awaitReplies("PONG", "OK", value)
}
