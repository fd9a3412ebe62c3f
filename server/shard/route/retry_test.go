package route_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/localread"
	"github.com/cachedserver/cached/server/shard/route"
	"github.com/cachedserver/cached/server/shard/txn"
	"github.com/cachedserver/cached/server/shard/wire"
)

// sender is a node whose clients send either plain writes or transactions.
type sender struct {
	*shardtest.Node
	router         *route.Router
	message, entry uint8 // the kinds that carry its writes
}

// eachSender runs a test on node B for plain writes and for transactions, which must be routed alike.
func eachSender(t *testing.T, test func(*testing.T, sender)) {
	for name, s := range map[string]sender{
		"write":       {message: host.CallBatches, entry: wire.KindBatches},
		"transaction": {message: host.CallTransact, entry: wire.KindEffects},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s.Node = shardtest.New(t, shardtest.B)
				s.router = newRouter(s.Node)
				test(t, s)
			})
		})
	}
}

func newRouter(n *shardtest.Node) (rt *route.Router) {
	rt = route.New(n.Host, route.Services{
		Leaders: n.Leaders, Demand: n.Demand, Rounds: n.Rounds, Replicas: n.Replicas, Memory: n.Machine.Memory(),
		Reads:        localread.New(n.Host, n.Leaders, n.Demand, n.Replicas),
		Transactions: txn.New(n.Host, n.Leaders, n.Demand, n.Replicas, txn.Commands{}, 0),
		Run: func(line []byte, home int, epoch, origin, seq uint64) ([]byte, error) {
			b := n.Transaction(string(line))
			b.Home, b.Epoch, b.Origin, b.Seq = home, epoch, origin, seq
			rt.Transact(b)
			return b.Out.Drain(), b.Err
		},
	})
	rt.Join()
	go rt.RunRetries()
	return rt
}

// send starts a write. The channel receives its reply.
func (s sender) send(line string) <-chan string {
	return shardtest.Go(func() string {
		if s.message == host.CallBatches {
			c := s.Call(line)
			c.Budget.Own.Claim = eagerRecipient{}
			s.router.Propose(c)
			return shardtest.Text(c.Out.Drain())
		}
		b := s.Transaction(line)
		b.Attempt.Claim = eagerRecipient{}
		b.Body = func(tx *engine.Tx) { // with a budget, so that its reply can be deferred
			c := s.Call(line)
			c.DB, c.Out, c.Now, c.Budget.Node = b.DB, b.Out, b.Now, s.Host.Keyspace
			c.Budget.BeginTransaction(tx.Attempt())
			tx.Run(c)
		}
		b.Encode = func() []byte { return []byte(line) }
		if s.router.Transact(b); b.Err != nil {
			b.Out.Error(b.Err)
		}
		return shardtest.Text(b.Out.Drain())
	})
}

func TestRetryKeepsItsSequenceNumber(t *testing.T) {
	eachSender(t, func(t *testing.T, s sender) {
		a, c := shardtest.New(t, shardtest.A), shardtest.New(t, shardtest.C)
		newRouter(a)
		newRouter(c)
		reply := s.send("INCR b")
		first := shardtest.Only(t, s.Messages(s.message))
		fail := first.Reply
		first.Reply = func([]byte, error) {} // the reply is lost
		a.Deliver(first)
		a.Commit(0, s.entry, c)

		shardtest.Elect(0, shardtest.C, s.Node, c)
		fail(nil, cluster.ErrUnknown)
		c.Deliver(shardtest.Only(t, s.Messages(s.message)))
		if s.entry == wire.KindBatches { // such a retry is detected when it is applied
			c.Commit(0, s.entry)
		}
		shardtest.Equal(t, shardtest.Ready(t, reply), ":1")
		shardtest.Equal(t, c.Stored("b"), "1")
	})
}

func TestRetryRunsLocallyAfterElection(t *testing.T) {
	eachSender(t, func(t *testing.T, s sender) {
		reply := s.send("INCR b")
		first := shardtest.Only(t, s.Messages(s.message))
		shardtest.Elect(0, shardtest.B, s.Node)
		first.Reply(nil, cluster.ErrUnsent)
		s.Commit(0, s.entry)
		shardtest.Equal(t, shardtest.Ready(t, reply), ":1")
	})
}

func TestTimeoutReportsWhetherWriteMayBeLogged(t *testing.T) {
	eachSender(t, func(t *testing.T, s sender) {
		for failure, want := range map[error]error{cluster.ErrUnsent: host.ErrDown, cluster.ErrUnknown: host.ErrUnknownOutcome} {
			shardtest.Elect(0, shardtest.A, s.Node)
			reply := s.send("INCR b")
			first := shardtest.Only(t, s.Messages(s.message))
			shardtest.Elect(0, "", s.Node)
			first.Reply(nil, failure)
			time.Sleep(shardtest.Timeout - host.TickInterval)
			shardtest.Pending(t, reply)
			time.Sleep(2 * host.TickInterval)
			shardtest.Equal(t, shardtest.Ready(t, reply), "-"+want.Error())
		}
	})
}

func TestWriteThatTimedOutWithoutNumberIsNeverSent(t *testing.T) {
	eachSender(t, func(t *testing.T, s sender) {
		// The oldest write stays in flight, so its slot in the reply cache cannot be reused.
		const success = "\x00\x04:1\r\n"
		s.send("INCR b")
		oldest := shardtest.Only(t, s.Messages(s.message))
		for range fsm.ReplyCacheSize - 1 {
			s.send("INCR b")
			shardtest.Only(t, s.Messages(s.message)).Reply([]byte(success), nil)
		}
		late := s.send("SET b late")
		shardtest.Equal(t, len(s.Messages(s.message)), 0)
		shardtest.Elect(0, "", s.Node)
		time.Sleep(shardtest.Timeout)
		s.router.Tick()
		shardtest.Equal(t, shardtest.Ready(t, late), "-"+host.ErrDown.Error())

		shardtest.Elect(0, shardtest.A, s.Node)
		s.send("SET b next")
		shardtest.Equal(t, len(s.Messages(s.message)), 0)
		oldest.Reply([]byte(success), nil)
		next := shardtest.Only(t, s.Messages(s.message))
		next.Reply([]byte(success), nil)
		shardtest.Equal(t, bytes.Contains(next.Body, []byte("next")), true)
	})
}
