package recorder

import (
	"slices"

	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/cluster/remedy"
	"github.com/cachedserver/cached/cluster/symptom"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/reserve"
)

// rowsShown limits the length of each list.
const rowsShown = 20

// Activity returns the current state of the node that listens on port. may reports whether the user may run
// a command. Keys, arguments and clients are included only if the user may run the command that shows them.
func (r *Recorder) Activity(port int, may func(command string) bool) *activity.Now {
	v, last := r.o.Node.Usage(), r.seconds.Last()
	now := &activity.Now{
		Port: port, Version: r.o.Version, Uptime: v.Uptime(), Time: v.Time.UnixMilli(),
		Figures: last.Named(), Memory: r.memoryParts(v), Events: r.publicEvents(),
		HotKeys: []activity.HotKey{}, Prefixes: []activity.Prefix{}, Slow: []activity.SlowCommand{}, Clients: []activity.Client{},
		Withheld: []string{}, Problems: []activity.Problem{},
	}
	if v.Overload != overload.None {
		now.Problems = append(now.Problems, activity.Problem{What: v.Overload.Describe("this node"), Remedy: v.Overload.Remedy()})
	}
	if r.o.Member.Node() != nil {
		now.Node = string(r.o.Member.Node().ID())
	} else { // the status of a cluster combines the symptoms of all nodes
		now.Problems = append(now.Problems, symptomProblems(v.Symptoms)...)
	}
	now.CommandsOver, now.Commands = r.recentCommands()
	for _, part := range []struct {
		command string
		add     func(*activity.Now)
	}{
		{"NODE EVENTS", func(to *activity.Now) { to.Events = r.Events() }},
		{"HOTKEYS", r.addKeys},
		{"SLOWLOG GET", func(to *activity.Now) { to.Slow = append(to.Slow, r.SlowCommands()...) }},
		{"CLIENT LIST", func(to *activity.Now) { to.Clients = append(to.Clients, r.o.Node.LargestClients(rowsShown)...) }},
	} {
		if may(part.command) {
			part.add(now)
		} else {
			now.Withheld = append(now.Withheld, part.command)
		}
	}
	return now
}

// symptomProblems returns the failures that the clients of a standalone node experience.
func symptomProblems(report symptom.Report) (list []activity.Problem) {
	for _, f := range symptom.Explain(map[string]symptom.Report{"": report}, new(remedy.List).Suggest) {
		if !f.Advisory {
			list = append(list, activity.Problem{What: f.What, Remedy: f.Remedy})
		}
	}
	return list
}

// Events returns the timeline of the cluster, newest first.
func (r *Recorder) Events() []activity.Event { return r.events.List() }

// publicEvents returns the events that need no permission: those of the nodes themselves, without users and clients.
func (r *Recorder) publicEvents() []activity.Event {
	list := []activity.Event{}
	for _, e := range r.Events() {
		switch e.Kind {
		case activity.KindNode, activity.KindFailover, activity.KindRefusal, activity.KindEviction:
			e.User, e.Client, e.Detail = "", "", ""
			list = append(list, e)
		}
	}
	return list
}

// History returns the series of the last hour.
func (r *Recorder) History() *activity.History {
	return &activity.History{Seconds: r.seconds.Columns(), Hour: r.hour.Columns()}
}

// memoryParts breaks down the memory in use.
func (r *Recorder) memoryParts(v *info.Usage) activity.Memory {
	m := &v.Store
	memory := activity.Memory{
		Used: m.Used, Max: r.o.Keyspace.MaxMemory(), Resident: v.Process.RSS, Policy: r.o.Config.String("maxmemory-policy"), Keys: m.Keys,
		Saved: m.Compression.Saved,
		Owners: []activity.Part{
			{Name: "keys and values", Bytes: m.Pages - m.Free + m.Large},
			{Name: "index", Bytes: m.Index + m.Handles},
			{Name: "eviction", Bytes: m.Policy},
		},
	}
	heap := r.o.Keyspace.ChargedTo(reserve.Heap)
	memory.Parts = append(slices.Clone(memory.Owners),
		activity.Part{Name: "clients and buffers", Bytes: m.External - heap - m.Compression.Overhead}, activity.Part{Name: "runtime", Bytes: heap})
	memory.Parts[0].Bytes += m.Compression.Overhead
	for class, bytes := range m.Accounts {
		memory.Owners = append(memory.Owners, activity.Part{Name: accountLabel(reserve.Class(class)), Bytes: bytes})
	}
	return memory
}

// accountLabel returns the name of a class in the console.
func accountLabel(class reserve.Class) string {
	switch class {
	case reserve.TLS:
		return "TLS"
	case reserve.RaftLogs:
		return "Raft logs"
	case reserve.Heap:
		return "Go heap"
	default:
		return class.String()
	}
}

func (r *Recorder) addKeys(to *activity.Now) {
	for _, k := range r.o.HotKeys.Top(rowsShown, r.o.Now().UnixMilli()) {
		to.HotKeys = append(to.HotKeys, activity.HotKey{
			Key: activity.Text(k.Name), Escaped: activity.Text(k.Name) != k.Name, DB: k.DB, PerSecond: k.PerSec, Error: k.Error, Share: k.Share, Writes: k.Writes,
		})
	}
	to.Prefixes = append(to.Prefixes, r.prefixes.largest(r)...)
}

// SlowCommands returns the newest entries of the slow log.
func (r *Recorder) SlowCommands() (list []activity.SlowCommand) {
	for _, e := range r.o.Stats.Slowlog.Get(rowsShown) {
		args := make([]string, len(e.Args))
		for i, a := range e.Args {
			args[i] = activity.Text(a)
		}
		list = append(list, activity.SlowCommand{
			ID: e.ID, Time: e.Time, Usec: e.Amount, Args: args, Client: e.Client, Name: activity.Text(e.Name),
		})
	}
	return list
}

// Last returns the rates of the last second.
func (r *Recorder) Last() activity.Point { return r.seconds.Last() }
