package clustered

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const (
	orderedKeys    = 4
	orderedClients = 5
	orderedDepth   = 4 // commands per pipeline
)

// orderedCall is one command of a history.
type orderedCall struct {
	name   string
	keys   []int
	value  string // unique; for SET and MSET
	client int
	after  int // number of earlier commands of the client that succeeded
}

func (c orderedCall) args(keys []string) []string {
	args := []string{c.name}
	for _, k := range c.keys {
		if args = append(args, keys[k]); c.value != "" {
			args = append(args, c.value)
		}
	}
	return args
}

// orderedState is a single Redis server. The commands of a pipeline overlap in time, so
// linearizability alone would allow any order among them. The state therefore counts the commands
// of each client, and accepts only the next one.
type orderedState struct {
	values [orderedKeys]any // a string or nil
	done   [orderedClients]int
}

// apply runs a command and returns its reply.
func (s *orderedState) apply(c orderedCall) any {
	var old []any
	existed := 0
	for _, k := range c.keys {
		if old = append(old, s.values[k]); s.values[k] != nil {
			existed++
		}
		switch c.name {
		case "SET", "MSET":
			s.values[k] = c.value
		case "DEL", "UNLINK":
			s.values[k] = nil
		}
	}
	switch c.name {
	case "SET", "MSET":
		return "OK"
	case "GET":
		return old[0]
	case "MGET":
		return old
	}
	return existed
}

// orderedModel takes the printed reply as the output, or nil if the outcome is unknown.
var orderedModel = porcupine.Model{
	Init: func() any { return orderedState{} },
	Step: func(state, input, output any) (bool, any) {
		s, c := state.(orderedState), input.(orderedCall)
		reply := s.apply(c)
		if output == nil {
			return s.done[c.client] >= c.after, s
		}
		s.done[c.client]++
		return s.done[c.client] == c.after+1 && fmt.Sprint(reply) == output, s
	},
}

func TestOrderedModelRejectsAReorderedPipeline(t *testing.T) {
	for seen, want := range map[string]bool{"[a <nil>]": true, "[a b]": true, "[<nil> b]": false} {
		history := []porcupine.Operation{
			{Input: orderedCall{name: "SET", keys: []int{0}, value: "a"}, Output: "OK", Return: 1},
			{Input: orderedCall{name: "SET", keys: []int{1}, value: "b", after: 1}, Output: "OK", Return: 1},
			{Input: orderedCall{name: "MGET", keys: []int{0, 1}, client: 1}, Output: seen, Return: 1},
		}
		if got := porcupine.CheckOperations(orderedModel, history); got != want {
			t.Errorf("MGET returns %s: accepted = %v, want %v", seen, got, want)
		}
	}
}

// orderedClient sends random pipelines over one connection and records them.
type orderedClient struct {
	id        int
	conn      *peer.Client
	rnd       *rand.Rand
	keys      []string
	clock     *atomic.Int64 // shared by all clients
	succeeded int
	history   []porcupine.Operation
}

func (c *orderedClient) randomCall(names []string) orderedCall {
	call := orderedCall{name: names[c.rnd.IntN(len(names))], client: c.id, keys: c.rnd.Perm(orderedKeys)[:2+c.rnd.IntN(2)]}
	if call.name == "SET" || call.name == "GET" {
		call.keys = call.keys[:1]
	}
	if call.name == "SET" || call.name == "MSET" {
		call.value = fmt.Sprint(c.clock.Add(1))
	}
	return call
}

// pipeline sends one pipeline. It returns an error if the connection broke.
func (c *orderedClient) pipeline(t *testing.T) error {
	// Pipelines of only reads, and of only writes, have paths of their own.
	names := [][]string{
		{"SET", "SET", "GET", "GET", "MSET", "MGET", "MGET", "EXISTS", "DEL", "UNLINK"},
		{"GET", "GET", "GET", "MGET", "EXISTS"},
		{"SET", "SET", "SET", "MSET", "DEL"},
	}[c.rnd.IntN(3)]

	var calls [orderedDepth]orderedCall
	for i := range calls {
		calls[i] = c.randomCall(names)
		c.conn.Queue(calls[i].args(c.keys)...)
	}
	sent := c.clock.Add(1)
	broken := c.conn.Flush()
	for _, call := range calls {
		call.after = c.succeeded
		op := porcupine.Operation{ClientId: c.id, Input: call, Call: sent, Return: math.MaxInt64}
		reply, err := c.conn.Read()
		text, replied := errors.AsType[peer.ErrReply](err)
		switch code, _, _ := strings.Cut(string(text), " "); {
		case err == nil:
			op.Output, op.Return = fmt.Sprint(reply), c.clock.Add(1)
			c.succeeded++
		case !replied:
			broken = err
		case code == "LOADING" || code == "CLUSTERDOWN" || code == "TRYAGAIN":
			continue // it must have had no effect
		case code != "UNKNOWNOUTCOME":
			t.Errorf("%v: %v", call.args(c.keys), err)
		}
		if err == nil || !slices.Contains([]string{"GET", "MGET", "EXISTS"}, call.name) {
			c.history = append(c.history, op)
		}
	}
	return broken
}

// keysOnAllLeaders returns new keys of which key i is led by node i modulo the cluster's size.
func keysOnAllLeaders(t *testing.T, nodes *testcluster.Cluster, prefix string) (keys []string) {
	t.Helper()
	leaders, err := nodes.Leaders()
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; len(keys) < orderedKeys; i++ {
		key, node := fmt.Sprint(prefix, i), nodes.Node(len(keys)%nodes.Size())
		if leaders[layout.New(len(leaders)).Of([]byte(key))] == node || !slices.Contains(leaders, node) {
			keys = append(keys, key)
		}
	}
	return keys
}

// historyAcrossKill runs clients on all nodes and kills the victim when they are half done.
func historyAcrossKill(t *testing.T, nodes *testcluster.Cluster, victim *testcluster.Node, seed uint64) (history []porcupine.Operation) {
	const pipelines = 80
	keys := keysOnAllLeaders(t, nodes, fmt.Sprint(seed, ":"))
	var clock, sent atomic.Int64
	var clients [orderedClients]orderedClient
	var running sync.WaitGroup
	for id := range clients {
		c, node := &clients[id], nodes.Node(id%nodes.Size())
		*c = orderedClient{id: id, conn: node.Client(t), rnd: rand.New(rand.NewPCG(seed, uint64(id))), keys: keys, clock: &clock}
	}
	for id := range clients {
		running.Go(func() {
			for range pipelines {
				if sent.Add(1) == orderedClients*pipelines/2 {
					victim.Kill()
				}
				if err := clients[id].pipeline(t); err != nil {
					if nodes.Node(id%nodes.Size()) != victim {
						t.Errorf("client %d lost its connection to a surviving node: %v", id, err)
					}
					return
				}
			}
		})
	}
	running.Wait()
	for _, c := range clients {
		history = append(history, c.history...)
	}
	if len(history) < orderedClients*pipelines*orderedDepth/2 {
		t.Errorf("only %d commands were accepted", len(history))
	}
	return history
}

func TestStrictOrderIsLinearizableUnderLeaderKills(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3, SpreadLeaders: true})
	seed := suite.Seed(t)
	rounds := 3
	if suite.IsSoak() {
		rounds = 30
	}
	for round := range rounds {
		if err := nodes.AwaitSettled(testcluster.Timeout); err != nil {
			t.Fatal(err)
		}
		victim := nodes.Node(round % nodes.Size())
		history := historyAcrossKill(t, nodes, victim, seed+uint64(round))
		if result := porcupine.CheckOperationsTimeout(orderedModel, history, 2*time.Minute); result != porcupine.Ok {
			t.Fatalf("round %d: the history is %s: %v", round, result, history)
		}
		t.Logf("round %d: %d commands", round, len(history))
		if err := victim.Start(); err != nil {
			t.Fatal(err)
		}
	}
}
