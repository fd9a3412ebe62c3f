package readthrough

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/suite"
)

// role says that this process is one of clients, and what it does.
const role = "READTHROUGH_ROLE"

func TestMain(m *testing.M) {
	if os.Getenv(role) != "" {
		if err := beProcess(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	suite.Waiting()
	goleak.VerifyTestMain(m, // the transport's and membership's goroutines that end by themselves
		goleak.IgnoreAnyFunction("github.com/redis/rueidis.(*clusterClient)._refresh.func2"),
		goleak.IgnoreAnyFunction("github.com/redis/rueidis.(*clusterClient).redirectOrNew.func1"),
		goleak.IgnoreAnyFunction("github.com/redis/rueidis.(*call).DelayDo.func1"),
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}

// task is what a process of clients is to do.
type task struct {
	Callers bool // GetOrLoad of ID by Count callers, else leases of Keys by Count callers each
	URL     string
	ID      string
	Keys    []string
	Count   int
	Load    time.Duration // a load takes so long
	Lease   time.Duration
}

// note is what a process tells: a line of its output.
type note struct {
	What   string // "ready", "load", "grant", "accepted", "refused", "unknown", "seen", "failed", "done"
	Key    string
	Token  string // or the value that was seen
	Sent   int64  // when the question was sent, and the answer there; ns of the machine's clock
	Recv   int64
	Number int // of callers
}

// process is a child.
type process struct {
	cmd   *exec.Cmd
	in    io.WriteCloser
	notes chan note // closed when it has ended
}

func startProcess(t *testing.T, what task) *process {
	t.Helper()
	b, err := json.Marshal(what)
	if err != nil {
		t.Fatal(err)
	}
	cmd := suite.EndWithParent(exec.Command(os.Args[0]))
	cmd.Env = append(os.Environ(), role+"="+string(b))
	cmd.Stderr = os.Stderr
	p := &process{cmd: cmd, notes: make(chan note, 1<<16)}
	if p.in, err = cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(p.notes)
		lines := json.NewDecoder(out)
		for {
			var n note
			if lines.Decode(&n) != nil {
				return
			}
			p.notes <- n
		}
	}()
	t.Cleanup(func() { p.kill(); cmd.Wait() }) //nolint:errcheck // it was killed
	p.await(t, "ready")
	return p
}

// begin has the process do its task.
func (p *process) begin() { fmt.Fprintln(p.in, "go") } //nolint:errcheck // a dead one is found by its silence

func (p *process) kill() { p.cmd.Process.Kill() } //nolint:errcheck // it has ended by itself

// await returns the next note of a kind, and drops those before.
func (p *process) await(t *testing.T, what string) note {
	t.Helper()
	late := time.After(8 * time.Minute)
	for {
		select {
		case n, more := <-p.notes:
			if !more {
				t.Fatalf("a process of clients ended without %q", what)
			}
			if n.What == what {
				return n
			}
		case <-late:
			t.Fatalf("a process of clients does not come to %q", what)
		}
	}
}

// beProcess does the task of the environment, once a line was read. It ends with its
// parent.
func beProcess() error {
	var what task
	if err := json.Unmarshal([]byte(os.Getenv(role)), &what); err != nil {
		return err
	}
	ctx := context.Background()
	c, err := client.Dial(ctx, what.URL, client.WithRouting(client.Single), client.WithTimeouts(time.Second, 2*time.Second))
	if err != nil {
		return err
	}
	say(note{What: "ready"})
	in := bufio.NewReader(os.Stdin)
	if _, err := in.ReadString('\n'); err != nil {
		return err
	}
	go func() {
		io.Copy(io.Discard, in) //nolint:errcheck // any end is the end
		os.Exit(2)
	}()
	if what.Callers {
		what.callers(ctx, c)
	} else {
		what.leases(ctx, c)
	}
	say(note{What: "done"})
	return c.Close()
}

var said sync.Mutex

func say(n note) {
	said.Lock()
	defer said.Unlock()
	json.NewEncoder(os.Stdout).Encode(n) //nolint:errcheck // the parent is gone, and so are we
}

// callers want a value at once.
func (what task) callers(ctx context.Context, c *client.Client) {
	k := client.NewCache(c, "proof", client.Text(), client.Policy{TTL: time.Hour, LockTTL: what.Lease, LoadTimeout: time.Minute, OnDown: client.Fail()})
	load := func(context.Context) (client.Loaded[string], error) {
		say(note{What: "load", Recv: time.Now().UnixNano()})
		time.Sleep(what.Load)
		return client.Loaded[string]{Value: fmt.Sprint("of ", os.Getpid())}, nil
	}
	begin := make(chan struct{})
	var wg sync.WaitGroup
	var mu sync.Mutex
	seen := map[string]int{}
	for range what.Count {
		wg.Go(func() {
			<-begin
			v, _, err := k.GetOrLoad(ctx, what.ID, load)
			for client.IsDown(err) { // it fails, as it was told to, when a busy machine does not answer
				time.Sleep(50 * time.Millisecond)
				v, _, err = k.GetOrLoad(ctx, what.ID, load)
			}
			if err != nil {
				v = "error: " + err.Error()
			}
			mu.Lock()
			defer mu.Unlock()
			seen[v]++
		})
	}
	close(begin)
	wg.Wait()
	for v, n := range seen {
		say(note{What: "seen", Token: v, Number: n})
	}
}
