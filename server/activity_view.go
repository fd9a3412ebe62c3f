package server

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/store"
)

// rowsShown is how long the lists of a view are at most.
const rowsShown = 20

// Activity is what the node does at present. may reports whether the user may run a command: keys,
// arguments and clients are shown to users who may run the commands that show them.
func (srv *Server) Activity(may func(command string) bool) *activity.Now {
	v, last := srv.usage(), srv.activity.seconds.Last()
	now := &activity.Now{
		Port: portOf(cmp.Or(srv.Addr(), srv.AddrTLS())), Version: Version, Uptime: v.Uptime(), Time: v.Time.UnixMilli(),
		Figures: last.Named(), Memory: srv.memoryParts(v), Events: srv.activity.events.List(),
		HotKeys: []activity.HotKey{}, Prefixes: []activity.Prefix{}, Slow: []activity.SlowCommand{}, Clients: []activity.Client{},
		Withheld: []string{},
	}
	if srv.Node() != nil {
		now.Node = string(srv.Node().ID())
	}
	now.CommandsOver, now.Commands = srv.recentCommands()
	for _, part := range []struct {
		command string
		add     func(*activity.Now)
	}{
		{"HOTKEYS", srv.addKeys},
		{"SLOWLOG GET", srv.addSlowCommands},
		{"CLIENT LIST", srv.addClients},
	} {
		if may(part.command) {
			part.add(now)
		} else {
			now.Withheld = append(now.Withheld, part.command)
		}
	}
	return now
}

// History is what the node did in the last hour.
func (srv *Server) History() *activity.History {
	return &activity.History{Seconds: srv.activity.seconds.Columns(), Hour: srv.activity.hour.Columns()}
}

// memoryParts names what the memory in use is made of.
func (srv *Server) memoryParts(v *info.Usage) activity.Memory {
	m, heap := &v.Store, srv.heap.Charged()
	return activity.Memory{
		Used: m.Used, Max: srv.ks.MaxMemory(), Resident: v.Process.RSS, Policy: srv.config.String("maxmemory-policy"), Keys: m.Keys,
		Parts: []activity.Part{
			{Name: "keys and values", Bytes: m.Pages - m.Free + m.Large},
			{Name: "index", Bytes: m.Index + m.Handles},
			{Name: "eviction", Bytes: m.Policy},
			{Name: "clients and buffers", Bytes: m.External - heap},
			{Name: "runtime", Bytes: heap},
		},
	}
}

// recentCommands is what was called in the last ten to twenty seconds.
func (srv *Server) recentCommands() (seconds float64, list []activity.Command) {
	was, now := srv.activity.commands.since(srv.started), srv.readCommands()
	seconds = max(now.at.Sub(was.at).Seconds(), 1e-3)
	all := 0.0
	list = []activity.Command{}
	for i, r := range now.of { // order: sorted below
		if old := was.of[i]; old != nil {
			r.Sub(old)
		}
		if r.Calls+r.Rejected == 0 {
			continue
		}
		all += float64(r.Nanos)
		list = append(list, activity.Command{
			Name: srv.table.All()[i].FullName(), PerSecond: float64(r.Calls) / seconds, Failed: float64(r.Failed+r.Rejected) / seconds,
			Mean: float64(r.Times.Mean()) / 1000, P50: float64(r.Times.Percentile(50)) / 1000, P99: float64(r.Times.Percentile(99)) / 1000,
			Ran: float64(r.Nanos) / 1000 / seconds, Share: float64(r.Nanos),
		})
	}
	for i := range list {
		list[i].Share /= max(all, 1)
	}
	slices.SortFunc(list, func(a, b activity.Command) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), cmp.Compare(a.Name, b.Name))
	})
	return seconds, list[:min(len(list), rowsShown)]
}

func (srv *Server) addKeys(to *activity.Now) {
	for _, k := range srv.hotKeys.Sampled().Top(rowsShown, srv.now().UnixMilli()) {
		to.HotKeys = append(to.HotKeys, activity.HotKey{
			Key: activity.Text(k.Name), PerSecond: k.PerSec, Error: k.Error, Share: k.Share, Writes: k.Writes,
		})
	}
	to.Prefixes = append(to.Prefixes, srv.activity.prefixes.largest(srv)...)
}

func (srv *Server) addSlowCommands(to *activity.Now) {
	for _, e := range srv.stats.Slowlog.Get(rowsShown) {
		args := make([]string, len(e.Args))
		for i, a := range e.Args {
			args[i] = activity.Text(a)
		}
		to.Slow = append(to.Slow, activity.SlowCommand{
			ID: e.ID, Time: e.Time, Usec: e.Amount, Args: args, Client: e.Client, Name: activity.Text(e.Name),
		})
	}
}

func (srv *Server) addClients(to *activity.Now) {
	now := time.Now().UnixMilli()
	all := srv.sessions()
	memory := make(map[*session]int64, len(all))
	for _, s := range all {
		memory[s] = s.memory()
	}
	slices.SortStableFunc(all, func(a, b *session) int { return cmp.Compare(memory[b], memory[a]) })
	for _, s := range all[:min(len(all), rowsShown)] {
		who := s.identity.Load()
		to.Clients = append(to.Clients, activity.Client{
			ID: s.publicID(), Address: s.conn.RemoteAddr(), Name: activity.Text(who.name), User: activity.Text(who.user.Name()),
			Library: activity.Text(who.libName), Command: s.lastName(), Age: (now - s.created) / 1000,
			Idle: max(now-s.conn.LastActive(), 0) / 1000, Memory: memory[s],
		})
	}
}

// prefixSample is the largest prefixes, found again when asked for, every prefixesFor at most.
type prefixSample struct {
	mu   sync.Mutex
	at   time.Time         // guarded by mu
	last []activity.Prefix // guarded by mu
}

const (
	prefixesFor = 10 * time.Second
	// keysDrawn are drawn at keysDrawn/keysTogether random places of the keyspace.
	keysDrawn    = 1024
	keysTogether = 8
)

func (p *prefixSample) largest(srv *Server) []activity.Prefix {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.at) >= prefixesFor {
		m := srv.ks.Memory()
		p.at, p.last = time.Now(), activity.LargestPrefixes(srv.drawKeys(), m.Keys, m.Dataset)
	}
	return p.last
}

// drawKeys draws keys of all databases by their share, in the order of hashes, which is as good as
// at random.
func (srv *Server) drawKeys() (drawn []activity.Sample) {
	db := srv.ks.View()
	db.Begin(srv.now().UnixMilli(), true)
	databases, keys := srv.ks.Stats().Databases, 0
	for _, d := range databases {
		keys += d.Keys
	}
	for n, d := range databases {
		if d.Keys == 0 {
			continue
		}
		db.Select(n)
		for range max(keysDrawn/keysTogether*d.Keys/keys, 1) {
			at, had := uint64(rand.IntN(srv.ks.Stripes()))<<32|uint64(rand.Uint32()), len(drawn)
			draw := func(key []byte, v store.Value) {
				drawn = append(drawn, activity.Sample{Key: string(key[:min(len(key), prefixMost)]), Bytes: v.Size()})
			}
			if db.Scan(at, keysTogether, draw) == 0 && len(drawn) == had { // there is none from here to the end
				db.Scan(0, keysTogether, draw)
			}
		}
	}
	return drawn
}

// prefixMost is what is looked at of a key.
const prefixMost = 128

// mayRun reports whether the user's rights allow a command that names no key.
func (s *session) mayRun(words string) bool {
	cmd, args, err := s.srv.resolve(words)
	return err == nil && s.may(cmd, args)
}

// resolve finds a command by its words.
func (srv *Server) resolve(words string) (*command.Command, [][]byte, error) {
	args := bytes.Fields([]byte(words))
	cmd, err := srv.table.Resolve(args)
	return cmd, args, err
}
