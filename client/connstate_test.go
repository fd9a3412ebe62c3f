package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

// command splits a line into the arguments of Do.
func command(line string) (args []any) {
	for w := range strings.FieldsSeq(line) {
		args = append(args, w)
	}
	return args
}

// execScript sends commands that are separated by semicolons as one pipeline.
func execScript(ctx context.Context, c *client.Client, script string) ([]client.Result, error) {
	p := c.Pipeline()
	for line := range strings.SplitSeq(script, ";") {
		p.Do(command(line)...)
	}
	return p.Exec(ctx)
}

func wantRefusal(t *testing.T, what string, err error, advice string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), "was not sent") || !strings.Contains(err.Error(), advice) {
		t.Errorf("%s: got %v, want a refusal that names %s", what, err, advice)
	}
}

func TestCommandsThatChangeConnectionStateAreRefused(t *testing.T) {
	c, ctx := cachetest.NewServer(t).Client(), timeout(t)
	for line, advice := range map[string]string{
		"select 1": "WithDatabase", "AUTH u p": "WithCredentials", "HELLO 2": "WithCredentials", "HELLO 3 SETNAME x": "WithName",
		"RESET": "Dial", "QUIT": "Client.Close", "client setname x": "WithName", "CLIENT TRACKING ON": "WithNearCache",
		"CLIENT REPLY OFF": "Pipeline", "CLIENT NO-TOUCH ON": "Pipeline", "READONLY": "WithReadFrom",
		"CLIENT CONSISTENCY LOCAL": "WithReadFrom", "MULTI": "Client.Tx", "EXEC": "Client.Tx", "DISCARD": "Client.Tx",
		"SUBSCRIBE x": "Client.Subscribe", "XSUBSCRIBE x": "Client.Subscribe", "MONITOR": "redis-cli", "SYNC": "redis-cli",
	} {
		_, err := c.Do(ctx, command(line)...)
		wantRefusal(t, "Do "+line, err, advice)
		_, err = execScript(ctx, c, "SET sent 1;"+line)
		wantRefusal(t, "Pipeline "+line, err, advice)
		wantRefusal(t, "Tx.Do "+line, c.Tx(ctx, nil, func(tx *client.Tx) error {
			_, err := tx.Do(ctx, command(line)...)
			return err
		}), advice)
		wantRefusal(t, "Tx.Queue "+line, c.Tx(ctx, nil, func(tx *client.Tx) error {
			tx.Set("sent", nil, 0)
			tx.Queue(command(line)...)
			return nil
		}), advice)
	}
	for script, advice := range map[string]string{
		"WATCH k": "Client.Tx", "WATCH k;UNWATCH k": "Client.Tx", "MULTI;DISCARD now": "Client.Tx", "MULTI;EXEC;MULTI": "Client.Tx",
		"SELECT 1;MULTI;SELECT 0;EXEC": "WithDatabase", "MULTI;SELECT 1;EXEC;SELECT 0": "WithDatabase",
	} {
		_, err := execScript(ctx, c, "SET sent 1;"+script)
		wantRefusal(t, script, err, advice)
	}
	if _, err := c.Get(ctx, "sent"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("part of a refused batch was run: %v", err)
	}
}

// A new command of these groups fails the test until it is refused or listed as stateless.
func TestEveryConnectionCommandIsClassified(t *testing.T) {
	stateless := strings.Fields(`client echo hello ping unwatch wait waitaof client|getname client|getredir client|help client|id client|info
		client|kill client|list client|pause client|trackinginfo client|unblock client|unpause`)
	c, ctx := cachetest.NewServer(t).Client(), timeout(t)
	v, err := c.Do(ctx, "COMMAND DOCS")
	must(t, err)
	seen := 0
	var check func(docs client.Value)
	check = func(docs client.Value) {
		commands, err := docs.Map()
		must(t, err)
		for name, doc := range commands {
			fields, err := doc.Map()
			must(t, err)
			check(fields["subcommands"])
			if group, _ := fields["group"].Text(); group != "connection" && group != "transactions" || slices.Contains(stateless, name) {
				continue
			}
			seen++
			_, err = c.Do(ctx, strings.ReplaceAll(name, "|", " "))
			wantRefusal(t, name, err, "")
		}
	}
	check(v)
	if seen < 15 {
		t.Errorf("found only %d commands that change connection state", seen)
	}
}

func TestBatchesThatRestoreConnectionStateAreSent(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		c, ctx := w.dial(t, client.WithDatabase(2)), timeout(t)
		for _, step := range [][2]string{
			{"MULTI;SET k 1;INCR k;EXEC", `[OK QUEUED QUEUED ["OK" 2]]`},
			{"WATCH k;GET k;MULTI;INCR k;EXEC", `[OK 2 OK QUEUED [3]]`},
			{"WATCH k;UNWATCH;MULTI;INCR k;DISCARD", `[OK OK OK QUEUED OK]`},
			{"SELECT 1;GET k;SELECT 2;GET k", `[OK (nil) OK 3]`},
			{"CLIENT SETNAME x;CLIENT GETNAME;CLIENT SETNAME cached-go", `[OK x OK]`},
			{"SELECT 2", `[OK]`},
		} {
			results, err := execScript(ctx, c, step[0])
			must(t, err)
			equal(t, step[0], fmt.Sprint(results), step[1])
		}
		must(t, c.Tx(ctx, []string{"k"}, func(tx *client.Tx) error {
			tx.Queue("SELECT", 1)
			tx.Queue("SET", "k", "other")
			tx.Queue("SELECT", 2)
			_, err := tx.Do(ctx, "WATCH", "j")
			return err
		}))
	})
}

// refuseOnce replaces the first command "SET once" with one that replies TRYAGAIN.
type refuseOnce struct {
	net.Conn
	refused *bool
}

func (c refuseOnce) Write(p []byte) (int, error) {
	const set, refusal = "*3\r\n$3\r\nSET\r\n$4\r\nonce\r\n$1\r\nv\r\n", "EVAL \"return redis.error_reply('TRYAGAIN later')\" 0\r\n"
	if !strings.Contains(string(p), set) || *c.refused {
		return c.Conn.Write(p)
	}
	*c.refused = true
	_, err := c.Conn.Write([]byte(strings.Replace(string(p), set, refusal, 1)))
	return len(p), err
}

func TestPartOfAStatefulPipelineIsNotRetried(t *testing.T) {
	refused := false
	c, ctx := cachetest.NewServer(t).Client(client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return refuseOnce{conn, &refused}, err
	})), timeout(t)
	if _, err := execScript(ctx, c, "SELECT 1;SET once v;SELECT 0"); !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("got %v, want ErrUnavailable", err)
	}
	if _, err := c.Get(ctx, "once"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("the write for database 1 was retried in database 0: %v", err)
	}
}

// pipelinesRouteKeylessCommands runs on a cluster, where commands without keys belong to no slot.
func pipelinesRouteKeylessCommands(t *testing.T, cl *cachetest.Cluster) {
	c, ctx := cl.Client(client.WithRouting(client.Cluster)), timeout(t)
	for script, want := range map[string]string{
		"MULTI;SET {p}a 1;SET {p}b 2;EXEC": `[OK QUEUED QUEUED ["OK" "OK"]]`,
		"PING;SET pa 1;SET pb 2;SELECT 0":  `[PONG OK OK OK]`,
		"MULTI;SET pa 1;SET pb 2;EXEC":     `[OK QUEUED QUEUED ["OK" "OK"]]`,
	} {
		var results []client.Result
		surely(t, func() (err error) {
			results, err = execScript(ctx, c, script)
			return err
		})
		equal(t, script, fmt.Sprint(results), want)
	}
}
