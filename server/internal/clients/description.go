package clients

import (
	"strconv"

	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/tracking"
)

// Description is a snapshot of a connection's state. Times are in ms since the epoch.
type Description struct {
	ID                    uint64 // local
	RemoteAddr, LocalAddr string
	FD                    int
	Created, LastActive   int64

	Name, LibName, LibVersion string
	User                      *acl.User
	DB, Proto                 int
	Wait                      string // the reason for which its request waits, or ""
	LastCommand               string
	Tracker                   *tracking.Tracker // nil if client-side caching is off

	Replica, Monitor, Blocked, Closing bool
	Unix, OnClusterPort                bool
	NoEvict, NoTouch                   bool

	Channels, Patterns, ShardChannels int // subscriptions
	Queued                            int // commands queued by MULTI; -1 outside a transaction

	// Sizes in bytes.
	Input, InputFree   int
	Output, OutputHeld int
	ArgumentBytes      int64 // copied arguments of a blocking command
	QueueBytes         int64 // commands queued by MULTI
	Memory             int64 // total

	OutputMessages int // queued by other goroutines

	master bool // the link to a master, which has only addresses
}

// Client types, as the TYPE filter names them.
const (
	classNormal  = "normal"
	classMaster  = "master"
	classReplica = "replica"
	classPubSub  = "pubsub"
)

func (d *Description) class() string {
	switch {
	case d.master:
		return classMaster
	case d.Replica:
		return classReplica
	case d.subscribed():
		return classPubSub
	}
	return classNormal
}

func (d *Description) subscribed() bool { return d.Channels+d.Patterns+d.ShardChannels > 0 }

// flags returns the letters with which Redis shows a client's state.
func (d *Description) flags() string {
	t := d.Tracker
	letters := [...]struct {
		is     bool
		letter byte
	}{
		{d.Replica, 'S'}, {d.Monitor, 'O'}, {d.subscribed(), 'P'}, {d.Queued >= 0, 'x'}, {d.Blocked, 'b'},
		{t != nil, 't'}, {t.Broken(), 'R'}, {t.Bcast(), 'B'},
		{d.Closing, 'c'}, {d.Unix, 'U'}, {d.NoEvict, 'e'}, {d.NoTouch, 'T'},
	}
	var b []byte
	for _, l := range letters {
		if l.is {
			b = append(b, l.letter)
		}
	}
	if len(b) == 0 {
		return "N"
	}
	return string(b)
}

// AppendLine appends the line that CLIENT INFO shows for a client, without a line break.
func (r *Registry) AppendLine(b []byte, c Client, now int64) []byte {
	d := c.Describe()
	d.Wait = "" // its own command is running, and go-redis refuses unknown fields here
	return d.appendLine(b, r.IDBase(), now)
}

// appendLine appends the line of CLIENT LIST and CLIENT INFO, with idBase added to the ID.
func (d *Description) appendLine(b []byte, idBase uint64, now int64) []byte {
	events := "r"
	if d.Output > 0 {
		events = "rw"
	}
	b = strconv.AppendUint(append(b, "id="...), idBase+d.ID, 10)
	b = appendText(b, "addr", d.RemoteAddr)
	b = appendText(b, "laddr", d.LocalAddr)
	b = appendInt(b, "fd", d.FD)
	b = appendText(b, "name", d.Name)
	b = appendInt(b, "age", (now-d.Created)/1000)
	b = appendInt(b, "idle", max(now-d.LastActive, 0)/1000)
	b = appendText(b, "flags", d.flags())
	b = appendInt(b, "db", d.DB)
	b = appendInt(b, "sub", d.Channels)
	b = appendInt(b, "psub", d.Patterns)
	b = appendInt(b, "ssub", d.ShardChannels)
	b = appendInt(b, "multi", d.Queued)
	b = appendInt(b, "qbuf", d.Input)
	b = appendInt(b, "qbuf-free", d.InputFree)
	b = appendInt(b, "argv-mem", d.ArgumentBytes)
	b = appendInt(b, "multi-mem", d.QueueBytes)
	b = appendInt(b, "rbs", d.OutputHeld)
	b = appendInt(b, "rbp", d.OutputHeld) // the buffer is freed when it is empty, so it has no separate peak
	b = appendInt(b, "obl", d.Output)
	b = appendInt(b, "oll", d.OutputMessages)
	b = appendInt(b, "omem", d.Output)
	b = appendInt(b, "tot-mem", d.Memory)
	b = appendText(b, "events", events)
	b = appendText(b, "cmd", d.LastCommand)
	b = appendText(b, "user", d.User.Name())
	b = appendInt(b, "redir", d.Tracker.Redirect())
	b = appendInt(b, "resp", d.Proto)
	b = appendText(b, "lib-name", d.LibName)
	if b = appendText(b, "lib-ver", d.LibVersion); d.Wait != "" {
		b = appendText(b, "wait", d.Wait)
	}
	return b
}

func appendInt[N int | int64](dst []byte, name string, n N) []byte {
	return strconv.AppendInt(appendText(dst, name, ""), int64(n), 10)
}

func appendText(dst []byte, name, text string) []byte {
	dst = append(append(dst, ' '), name...)
	return append(append(dst, '='), text...)
}

// ValidName reports whether CLIENT LIST can show a name unquoted, which excludes spaces and control characters.
func ValidName(name []byte) bool {
	for _, b := range name {
		if b < '!' || b > '~' {
			return false
		}
	}
	return true
}
