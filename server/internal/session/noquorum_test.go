package session_test

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

// inBothLayouts runs a test on three nodes in virtual time.
func inBothLayouts(t *testing.T, test func(*faultyCluster)) {
	for _, partitions := range []string{"1", "16"} {
		t.Run(partitions+" partitions", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startFaultyCluster(t, 3, partitions)
				defer g.close()
				defer g.kill()
				g.prepare()
				test(g)
			})
		})
	}
}

// sampleArgs returns the required arguments of a syntax, with 1 for every value. If full is set, it adds the
// options that make a command wait, and repeats lists of keys.
func sampleArgs(syntax []command.Arg, full bool, key func() string) (words []string) {
	for _, arg := range syntax {
		if arg.Optional && !(full && (arg.Token == "BLOCK" || arg.Token == "WAIT")) {
			continue
		}
		if arg.Token != "" {
			words = append(words, arg.Token)
		}
		switch {
		case arg.Type == command.TypePureToken:
		case arg.Type == command.TypeOneOf:
			words = append(words, sampleArgs(arg.Args[:1], full, key)...)
		case arg.Type == command.TypeBlock:
			words = append(words, sampleArgs(arg.Args, full, key)...)
		case arg.Type == command.TypeKey && arg.Multiple && full:
			words = append(words, key(), key())
		case arg.Type == command.TypeKey:
			words = append(words, key())
		case arg.Name == "numkeys" && full:
			words = append(words, "2")
		case arg.Name == "id" && arg.Multiple && full:
			words = append(words, "1", "1")
		default:
			words = append(words, "1")
		}
	}
	return words
}

// disruptive lists the commands that would change the node for the other calls, or that have no ordinary reply.
var disruptive = []string{"shutdown", "sync", "psync", "client|pause", "node|drain"}

// sampleCalls returns calls of every command, with keys in one partition and in several.
func sampleCalls(table *command.Table) map[string]*command.Command {
	calls := map[string]*command.Command{}
	for _, top := range table.All() {
		for _, cmd := range append([]*command.Command{top}, top.Subs()...) {
			if slices.Contains(disruptive, cmd.FullName()) {
				continue
			}
			for _, keys := range [][]string{{"$aq"}, {"$aq", "$cq"}} {
				for _, full := range []bool{false, true} {
					n := -1
					args := sampleArgs(cmd.Args(), full, func() string { n++; return keys[n%len(keys)] })
					calls[strings.Join(append(strings.Split(cmd.FullName(), "|"), args...), " ")] = cmd
				}
			}
		}
	}
	for _, line := range []string{"EVAL return(1) 1 $aq", "EVAL_RO return(1) 1 $aq", "EVAL_RO return(1) 2 $aq $cq", "XREAD BLOCK 1000 STREAMS $aq $"} {
		var args [][]byte
		for word := range strings.FieldsSeq(line) {
			args = append(args, []byte(word))
		}
		calls[line], _ = table.Resolve(args)
	}
	return calls
}

// expectTimelyReply sends a call to the former leader and to a follower, and checks the replies in the background.
func (g *faultyCluster) expectTimelyReply(replies *sync.WaitGroup, when, line string, cmd *command.Command) {
	limit := 2500 * time.Millisecond
	if cmd.Is(command.Blocking) || strings.HasSuffix(cmd.Name, "SUBSCRIBE") { // a subscription waits 3 s for the other nodes
		limit += time.Second
	}
	for node := range 2 {
		p, began := g.dial(node), time.Now()
		p.send(line)
		replies.Go(func() {
			defer p.Conn.Close()
			select {
			case r, open := <-p.in:
				mayClose := !cmd.Is(command.Read) // instead of UNKNOWNOUTCOME
				if took := time.Since(began); !open && !mayClose || took > limit || cmd.Is(command.Read) && flatten(r) == "UNKNOWNOUTCOME" {
					g.t.Errorf("%s, node %d: %s: got %.40q after %v (connected: %t)", when, node, line, flatten(r), took, open)
				}
			case <-time.After(30 * time.Second):
				g.t.Errorf("%s, node %d: %s: no reply", when, node, line)
			}
		})
	}
}

func TestEveryCommandEndsWithoutQuorum(t *testing.T) {
	suite.Long(t)
	inBothLayouts(t, func(g *faultyCluster) {
		calls := sampleCalls(g.servers[0].Table)
		lines := slices.Sorted(maps.Keys(calls))
		// Administrative commands would queue for a few workers.
		runsAlone := func(cmd *command.Command) bool {
			return cmd.Group == "scripting" || cmd.Run == nil && request.MayWait(cmd)
		}
		var replies sync.WaitGroup
		g.isolate(0)
		g.isolate(1)
		for _, when := range []string{"as the quorum is lost", "on an isolated node"} {
			for _, line := range lines {
				if !runsAlone(calls[line]) {
					g.expectTimelyReply(&replies, when, line, calls[line])
				}
			}
			time.Sleep(12 * time.Second)
			replies.Wait()
		}
		for _, line := range lines {
			if runsAlone(calls[line]) {
				g.expectTimelyReply(&replies, "on an isolated node", line, calls[line])
				replies.Wait()
			}
		}
	})
}

// closed reports whether the server has closed a connection without sending anything more.
func (p *pipedClient) closed() bool {
	select {
	case _, open := <-p.in:
		return !open
	default:
		return false
	}
}

func TestIsolatedNodeClosesApplications(t *testing.T) {
	suite.Long(t)
	inBothLayouts(t, func(g *faultyCluster) {
		connect := func(commands string) *pipedClient {
			p := g.dial(0)
			p.do(commands)
			return p
		}
		applications := []*pipedClient{connect("PING"), connect("PING"), connect("GET $a"), connect("SUBSCRIBE c; PING"), connect("READONLY; GET $a")}
		applications[0].send("BRPOP $aidle 0")
		operator, local, bounded := connect("CLUSTER INFO"), connect("CLIENT CONSISTENCY LOCAL; GET $a"), connect("CLIENT CONSISTENCY BOUNDED 60000; GET $b")
		operators := []*pipedClient{connect("CLIENT LIST"), connect("FUNCTION LIST"), connect("PREFIX LIST")}
		worker, poller := g.dial(1), g.dial(2)
		worker.send("BRPOP $aq 0")
		poller.send("BRPOP $aq 0.3")
		time.Sleep(100 * time.Millisecond)

		g.isolate(0)
		time.Sleep(2 * time.Second)
		if slices.ContainsFunc(applications, (*pipedClient).closed) {
			g.t.Error("a short outage closed a connection")
		}
		time.Sleep(4 * time.Second)
		for i, p := range applications {
			if !p.closed() {
				g.t.Errorf("application %d is still connected", i)
			}
		}
		if slices.ContainsFunc(operators, (*pipedClient).closed) {
			g.t.Error("an operator was disconnected")
		}
		operator.expect("PING; CONFIG GET appendonly", "LOADING; appendonly yes")
		local.expect("PING; GET $a", "PONG; old")
		bounded.expect("PING", "PONG")
		poller.expect("RPUSH $aq job", "-; 1")
		worker.expect("PING", "$aq job; PONG")

		reconnects, p := 0, connect("GET $a")
		for range 60 {
			if time.Sleep(time.Second); p.closed() {
				reconnects, p = reconnects+1, g.dial(0)
			}
			p.expect("GET $a", "LOADING")
		}
		if reconnects != 3 {
			g.t.Errorf("a client reconnected %d times in a minute, want 3", reconnects)
		}
		local.expect("GET $a", "old")
		g.network.HealAll()
		operator.await("PING", "PONG")

		g.prepare()
		g.dial(0).await("PREFIX SET $a LEVEL local", "OK")
		time.Sleep(time.Second)
		reader, other := connect("GET $a"), connect("GET $b")
		g.isolate(0)
		time.Sleep(500 * time.Millisecond) // the read leases expire
		other.expect("GET $b", "LOADING")
		time.Sleep(4 * time.Second)
		if reader.expect("GET $a", "old"); !other.closed() {
			g.t.Error("a client whose reads fail is still connected")
		}
	})
}
