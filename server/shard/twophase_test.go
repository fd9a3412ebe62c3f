package shard_test

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// exec runs commands as one transaction, as a session of a node would, and returns their replies.
func (f *fake) exec(node int, commands ...string) string {
	out := new(protocol.Writer)
	f.nodes[node].exec(&engine.Batch{Out: out}, commands)
	return strings.TrimSpace(strings.ReplaceAll(string(out.Drain()), "\r\n", " "))
}

// servesExec has nodes run transactions for each other.
func (f *fake) servesExec() *fake {
	f.runs = func(on *node, what []byte, home int, epoch, origin, seq uint64) ([]byte, error) {
		var guards []engine.Guard
		d := pack.Reader{Rest: what}
		for range d.Uvarint() {
			guards = append(guards, engine.ReadGuard(&d))
		}
		b := engine.Batch{Origin: origin, Seq: seq, Home: home, Guards: guards, Out: new(protocol.Writer)}
		on.exec(&b, strings.Split(string(d.Rest), "\n"))
		return b.Out.Drain(), b.Err
	}
	return f
}

// publishing is a command before which a transaction publishes its key to fake.subscriber.
const publishing = "SUBSTR"

// unnamed stands before commands whose keys a transaction does not name.
const unnamed = "unnamed"

func (n *node) exec(b *engine.Batch, commands []string) {
	guards := b.Guards
	b.DB, b.Now = n.ks.View(), time.Now().UnixMilli()
	b.Encode = func() []byte {
		var d []byte
		d = append(d, byte(len(guards)))
		for i := range guards {
			d = guards[i].Append(d)
		}
		return append(d, strings.Join(commands, "\n")...)
	}
	var calls []*engine.Call
	if n.fake.ahead.Load() {
		b.Caller = &engine.Call{Call: command.Call{DB: b.DB, Out: b.Out}}
	}
	for i, line := range commands {
		if line == unnamed {
			b.All, b.Queue = true, nil
			continue
		}
		var args [][]byte
		for _, word := range strings.Fields(line) {
			args = append(args, []byte(word))
		}
		cmd, err := table.Resolve(args)
		if err != nil {
			panic(err)
		}
		if !b.All {
			b.Add(cmd, args)
		}
		if b.Caller != nil && !b.All {
			b.Queue = append(b.Queue, args)
		}
		calls = append(calls, &engine.Call{Call: command.Call{Cmd: cmd, Args: args, DB: b.DB, Out: b.Out, Rand: command.NewRand(uint64(i)), Settings: settings}})
	}
	b.Body = func(tx *engine.Tx) {
		b.Out.Array(len(calls))
		for _, c := range calls {
			if tx.TouchesOtherKeys(c.Cmd, c.Args) {
				b.Out.Error(protocol.ErrCrossSlot)
				return
			}
			if c.Cmd.Name == publishing {
				message := string(c.Args[1])
				tx.AfterCommit(func(certain bool) {
					if certain {
						n.fake.subscriber(message)
					}
				})
			}
			c.Now = b.Now
			tx.Run(c)
		}
	}
	n.log.Transact(b)
	switch {
	case b.Err != nil:
		b.Out.Error(b.Err)
	case b.Broken:
		b.Out.NullArray()
	}
}

// keysApart are keys of different partitions, in their order.
func keysApart(n int) []string { return keysAmong(n, parts) }

func TestTransactionsSpanPartitions(t *testing.T) {
	f := newFake(t, 3, 0).servesExec()
	k := keysApart(5)
	for i := range 2 * len(f.nodes) {
		node := i / 2
		f.ahead.Store(i%2 == 0)
		if got, want := f.exec(node, "SET "+k[4]+" a", "SET "+k[1]+" b", "GET "+k[4], "INCR "+k[4], "MGET "+k[1]+" none "+k[4], "DEL "+k[1]+" "+k[4]),
			"*6 +OK +OK $1 a -ERR value is not an integer or out of range *3 $1 b $-1 $1 a :2"; got != want {
			t.Errorf("at node %d:\n%s, want\n%s", node, got, want)
		}
	}
	if got := f.exec(0, "SET "+k[2]+" 1", "GET "+k[3]); got != "*2 +OK $-1" {
		t.Errorf("one is written, one is read: %s", got)
	}
	for node := range f.nodes {
		if got := f.exec(node, "GET "+k[3], "GET "+k[2]); got != "*2 $-1 $1 1" {
			t.Errorf("both are read at node %d: %s", node, got)
		}
	}
}

// TestWatchSpansPartitions: a guard counts wherever its key is.
func TestWatchSpansPartitions(t *testing.T) {
	f := newFake(t, 3, 0).servesExec()
	k := keysApart(6)
	for _, changed := range []string{"", k[0], k[3], k[5]} {
		for node := range f.nodes {
			var guards []engine.Guard
			db := f.nodes[node].ks.View()
			for _, key := range []string{k[0], k[3], k[5]} {
				g, err := f.nodes[node].log.Watch(db, time.Now().UnixMilli(), []byte(key))
				if err != nil {
					t.Fatal(err)
				}
				guards = append(guards, g)
			}
			if changed != "" {
				f.client(2).do("INCR", changed)
			}
			b := engine.Batch{Out: new(protocol.Writer), Guards: guards}
			f.nodes[node].exec(&b, []string{"SET " + k[1] + " " + changed + "x", "SET " + k[3] + " 1"})
			f.nodes[node].log.Unwatch(guards)
			if got := string(b.Out.Drain()); (got == "*-1\r\n") != (changed != "") || changed == "" && got != "*2\r\n+OK\r\n+OK\r\n" {
				t.Errorf("at node %d, %q changed: %q", node, changed, got)
			}
		}
	}
}

// TestTransfersKeepTheirSum: money goes from partition to partition while leaders change, and
// nobody ever sees any missing.
func TestTransfersKeepTheirSum(t *testing.T) { synctest.Test(t, transferSums) }

func transferSums(t *testing.T) {
	f := newFake(t, 3, time.Millisecond).servesExec()
	f.ahead.Store(true)
	const accounts, each = 6, 1000
	keys := keysApart(accounts)
	for _, key := range keys {
		f.client(0).do("SET", key, strconv.Itoa(each))
	}
	var all sync.WaitGroup
	for c := range 6 {
		all.Go(func() {
			for i := range 40 {
				from, to := keys[(c+i)%accounts], keys[(c+3*i+1)%accounts]
				got := f.exec(c%3, "DECRBY "+from+" 7", "INCRBY "+to+" 7")
				if strings.Contains(got, "-") && !strings.Contains(got, "TRYAGAIN") && !strings.Contains(got, "UNKNOWNOUTCOME") && !strings.Contains(got, "CLUSTERDOWN") {
					t.Errorf("transfer: %s", got)
				}
				if got := f.exec(c%3, "MGET "+strings.Join(keys, " ")); sum(got) != accounts*each && !strings.Contains(got, "TRYAGAIN") {
					t.Errorf("the sum is %d: %s", sum(got), got)
				}
			}
		})
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		all.Wait()
	}()
	defer f.auditSum(t, keys, accounts*each)()
	for i := 0; ; i++ {
		select {
		case <-done:
			if got := f.exec(0, "MGET "+strings.Join(keys, " ")); sum(got) != accounts*each {
				t.Errorf("the sum is %d at last: %s", sum(got), got)
			}
			return
		case <-time.After(100 * time.Millisecond):
			f.move(i%accounts, i/accounts%3)
		}
	}
}

// TestTransactionsFindTheirKeys: they name none, or not all, and lock partitions as they come to
// them, in any order.
func TestTransactionsFindTheirKeys(t *testing.T) { synctest.Test(t, findKeys) }

func findKeys(t *testing.T) {
	f := newFake(t, 3, time.Millisecond).servesExec()
	const accounts = 6
	keys := keysApart(accounts)
	for _, key := range keys {
		f.client(0).do("SET", key, "100")
	}
	defer f.auditSum(t, keys, accounts*100)()
	var all sync.WaitGroup
	for client := range 5 {
		all.Go(func() {
			for i := range 20 {
				from, to := keys[(client+i)%accounts], keys[(client*2+i*5+3)%accounts]
				commands := []string{unnamed, "DECRBY " + from + " 1", "INCRBY " + to + " 1"}
				if i%2 == 0 { // it names one
					commands = slices.Insert(commands, 0, "GET "+keys[i%accounts])
				}
				if got := f.exec(client%3, commands...); strings.Contains(got, "-") {
					t.Errorf("client %d: %q: %s", client, commands, got)
				}
			}
		})
	}
	all.Wait()
	if got := f.exec(1, "MGET "+strings.Join(keys, " ")); sum(got) != accounts*100 {
		t.Errorf("the sum is %d: %s", sum(got), got)
	}
}

// sum adds up the bulk strings of a reply.
func sum(reply string) (n int) {
	words := strings.Fields(reply)
	for i, w := range words {
		if strings.HasPrefix(w, "$") && i+1 < len(words) {
			v, _ := strconv.Atoi(words[i+1])
			n += v
		}
	}
	return n
}
