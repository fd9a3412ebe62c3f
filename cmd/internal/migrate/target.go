package migrate

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/bytesize"
	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
)

// markerKey exists in database 0 of the target from before the first copied key until the end of
// the cutover. It permits a later attempt to delete the copy. Its value identifies the
// process, so that the older of two concurrent migrations stops.
const markerKey = "cached:migrate:incomplete"

// target is the connection over which commands are replayed.
type target struct {
	node
	addrs    []string // the connected node first
	token    string
	id       string // of the cached cluster, or else of the process
	server   load.Server
	capacity int64         // bytes; 0: unlimited
	skew     time.Duration // the target's clock minus ours

	evictions evictionWatch

	partitions int           // 0 unless the target is a cached cluster
	colocated  *layout.Rules // when the attempt began; outdated rules only slow the replay
}

// openTarget connects to the first reachable node. The connection closes when ctx ends.
func (m *migration) openTarget(ctx context.Context) (t *target, err error) {
	dial := func(addr string) (net.Conn, error) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		conn, err := m.To.Dial(addr)
		if err == nil {
			context.AfterFunc(ctx, func() { conn.Close() })
		}
		return conn, err
	}
	for _, addr := range m.targetAddrs {
		t = &target{node: node{addr: addr, dial: dial}, token: m.token}
		if err = t.identify(); err == nil {
			m.targetAddrs = withNew(m.targetAddrs, t.addrs)
			return t, nil
		}
		t.close()
	}
	return nil, err
}

func (t *target) identify() error {
	info, err := t.info()
	if err != nil {
		return err
	}
	if info["cached_version"] == "" && mode(info) != "standalone" {
		return permanent("%s runs Redis in %s mode. The target must be a cached node or a standalone Redis primary", t.addr, mode(info))
	}
	cluster, err := t.members(info)
	if err != nil {
		return err
	}
	t.addrs, t.partitions = append([]string{t.addr}, cluster.addrs()...), cluster.Partitions
	t.colocated, _ = layout.ParseRules(cluster.Colocation.Rules...) //nolint:errcheck // the replay is correct without them
	t.id, t.server = cmp.Or(cluster.Cluster, info["run_id"]), load.Server{Cached: info["cached_version"], Valkey: info["valkey_version"]}
	t.capacity = cluster.total(info.int("maxmemory"))
	r, err := t.do("TIME")
	if len(r.Elems) == 2 {
		seconds, _ := protocol.ParseInt(r.Elems[0].Str)
		micros, _ := protocol.ParseInt(r.Elems[1].Str)
		t.skew = time.Until(time.Unix(seconds, micros*1000))
	}
	return err
}

// now returns the time on the target's clock.
func (t *target) now() time.Time { return time.Now().Add(t.skew) }

// prepareTarget checks the target, and leaves it empty except for the marker.
func (a *attempt) prepareTarget() error {
	t := a.target
	if err := a.checkDistinct(); err != nil {
		return err
	}
	if !a.SkipSizeCheck && t.capacity > 0 && a.source.bytes > t.capacity {
		return permanent("the source has about %s of data, but the target's maxmemory allows only %s: raise maxmemory, or use --skip-size-check",
			bytesize.Format(a.source.bytes), bytesize.Format(t.capacity))
	}
	if err := a.checkDatabases(); err != nil {
		return err
	}
	if a.Confirm != nil && !a.claimed {
		if err := a.Confirm(t.do); err != nil {
			return err
		}
	}
	if err := a.clearTarget(); err != nil {
		if errcode.Is(err, "NOREPLICAS", "READONLY") {
			return permanent("the target refuses writes: %w\n%s", load.Reason(err), readOnlyAdvice)
		}
		return err
	}
	return t.watchEvictions()
}

const readOnlyAdvice = "If it is a replica, set --to to its primary. If it was the source of an earlier migration, run the undo commands that the migration printed"

// checkDistinct prevents --flush-target from deleting the source.
func (a *attempt) checkDistinct() error {
	if a.source.id != "" && a.source.id == a.target.id {
		return permanent("%s and %s are the same server or cluster; check --from and --to", a.From.Addr, a.To.Addr)
	}
	return nil
}

func (a *attempt) checkDatabases() error {
	for _, n := range a.source.primaries() {
		used, _, err := n.databases()
		if err != nil {
			return err
		}
		used = append(used, 0)
		if err := a.target.use(slices.Max(used)); isReply(err) {
			return permanent("the source uses database %d, but the target cannot select it: %w. Raise the target's \"databases\" setting", slices.Max(used), load.Reason(err))
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (a *attempt) clearTarget() error {
	t := a.target
	marker, err := t.in(0, "GET", markerKey)
	if err != nil {
		return err
	}
	used, keys, err := t.databases()
	if err != nil {
		return err
	}
	libraries, err := t.libraries()
	marked := len(marker.Str) > 0
	switch {
	case err != nil:
		return err
	case marked && a.claimed && string(marker.Str) != a.token:
		return errTakenOver
	case marked && !a.claimed && !a.mayFlush && keys+int64(len(libraries)) > 1:
		return permanent("the target is not empty (keys: %d in databases %v, function libraries: %d). An earlier migration did not finish, "+
			"but other clients may have written keys too: use --flush-target to delete all of its data", keys-1, used, len(libraries))
	case !marked && !a.mayFlush && keys+int64(len(libraries)) > 0:
		return permanent("the target is not empty (keys: %d, function libraries: %d): use --flush-target to delete its data", keys, len(libraries))
	}
	if !a.FlushTarget && a.written == nil {
		a.written = newWrittenKeys(a.source.keys)
	}
	if err := a.checkFlush(allDatabases); err != nil {
		return err
	}
	// An interrupted FLUSHALL can delete the marker and leave other keys.
	a.mayFlush = true
	if marked || keys > 0 {
		if _, err := t.do("FLUSHALL", "SYNC"); err != nil {
			return err
		}
	}
	if _, err := t.in(0, "SET", markerKey, a.token); err != nil {
		return err
	}
	a.claimed, a.mayFlush = true, a.FlushTarget
	// The functions are deleted last, when the target has shown that it accepts writes.
	if len(libraries) > 0 {
		_, err = t.do("FUNCTION", "FLUSH")
	}
	return err
}

// reportUnfinished says what a migration that ended with err has left on the target.
func (m *migration) reportUnfinished(err error) {
	if errors.Is(err, errTakenOver) { // the data belongs to the other process
		return
	}
	ttls := " Its keys with a TTL will not expire, because the migration extends TTLs by about 1,400 years until the cutover."
	if m.Scan {
		ttls = ""
	}
	m.printf("The migration did not finish. Do not use the target: it holds an incomplete copy.%s\n"+
		"To start over, run this command with --flush-target. To give up, run FLUSHALL and FUNCTION FLUSH on %s. Both delete all keys there, including those of other clients.", ttls, m.To.Addr)
}

var errTakenOver = permanentError{errors.New("another cached migrate process is now writing to the target: run only one migration per target")}

// checkMarker returns an error if the target was flushed or another migration has claimed it.
func (t *target) checkMarker() error {
	marker, err := t.in(0, "GET", markerKey)
	switch {
	case err != nil:
		return err
	case len(marker.Str) == 0:
		return errors.New("the target lost data during the migration; it may have been flushed or restarted")
	case string(marker.Str) != t.token:
		return errTakenOver
	}
	return nil
}
