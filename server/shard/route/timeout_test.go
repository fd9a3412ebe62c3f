package route_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// afterLeaderLoss runs a test after a command has reached its leader, and that leader has failed without a successor.
func afterLeaderLoss(t *testing.T, line string, test func(t *testing.T, s sender, reply <-chan string)) {
	t.Run(line, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := sender{Node: shardtest.New(t, shardtest.B), message: host.CallBatches}
			s.router = newRouter(s.Node)
			reply := s.send(line)
			first := shardtest.Only(t, s.Messages(s.message))
			shardtest.Elect(0, "", s.Node)
			first.Reply(nil, cluster.ErrUnknown)
			test(t, s, reply)
		})
	})
}

// answerRetry gives the next attempt an answer, and returns its message.
func (s sender) answerRetry(t *testing.T, answer []byte) []byte {
	shardtest.Elect(0, shardtest.C, s.Node)
	time.Sleep(host.TickInterval)
	m := shardtest.Only(t, s.Messages(s.message))
	m.Reply(pack.AppendBytes([]byte{0}, answer), nil)
	return m.Body
}

func TestBlockingCommandsTimeOutWithoutLeader(t *testing.T) {
	for _, c := range []struct {
		line string
		own  time.Duration
		want error
	}{
		{"LEASE b", 0, host.ErrUnknownOutcome},
		{"BRPOP b 7", 7 * time.Second, host.ErrUnknownOutcome},
		{"XREAD STREAMS b 0", 0, host.ErrLost},
		{"XREAD BLOCK 7000 STREAMS b 0", 7 * time.Second, host.ErrLost},
	} {
		afterLeaderLoss(t, c.line, func(t *testing.T, _ sender, reply <-chan string) {
			time.Sleep(c.own + shardtest.Timeout - host.TickInterval)
			shardtest.Pending(t, reply)
			time.Sleep(2 * host.TickInterval)
			shardtest.Equal(t, shardtest.Ready(t, reply), "-"+c.want.Error())
		})
	}
}

func TestPopCollectsItsReplyFromNextLeader(t *testing.T) {
	for _, c := range []struct {
		line, remaining string
		outage          time.Duration
	}{
		{"BRPOP b 1", "0.001", time.Second + shardtest.Timeout/2},
		{"BRPOP b 60", "29.", 30500 * time.Millisecond},
		{"BRPOP b 0", "b\x010", time.Minute},
	} {
		afterLeaderLoss(t, c.line, func(t *testing.T, s sender, reply <-chan string) {
			time.Sleep(c.outage)
			sent := s.answerRetry(t, pack.AppendBytes(nil, []byte("+job\r\n")))
			shardtest.Equal(t, bytes.Contains(sent, []byte(c.remaining)), true)
			shardtest.Equal(t, shardtest.Ready(t, reply), "+job")
		})
	}
}

func TestStreamReadRunsAgainIfItsReplyWasDropped(t *testing.T) {
	afterLeaderLoss(t, "XREAD STREAMS b 0", func(t *testing.T, s sender, reply <-chan string) {
		s.answerRetry(t, wire.Refuse(1, host.ErrUnknownOutcome))
		s.answerRetry(t, pack.AppendBytes(nil, []byte("+entry\r\n")))
		shardtest.Equal(t, shardtest.Ready(t, reply), "+entry")
	})
}
