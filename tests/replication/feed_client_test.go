package replication

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// feedPartition is an entry of FEED PARTITIONS.
type feedPartition struct {
	number, firstSlot, lastSlot int
	leader                      string
}

func feedPartitions(t *testing.T, c *peer.Client) (all []feedPartition) {
	t.Helper()
	for i, entry := range harness.Must(t, c, "FEED", "PARTITIONS").([]any) {
		e := entry.([]any)
		all = append(all, feedPartition{i, int(e[0].(int64)), int(e[1].(int64)), net.JoinHostPort(e[2].(string), fmt.Sprint(e[3]))})
	}
	return all
}

func (p feedPartition) holds(key string) bool {
	slot := int(protocol.Slot([]byte(key)))
	return p.firstSlot <= slot && slot <= p.lastSlot
}

func feedPartitionOf(t *testing.T, c *peer.Client, key string) feedPartition {
	t.Helper()
	all := feedPartitions(t, c)
	return all[int(protocol.Slot([]byte(key)))*len(all)/protocol.Slots]
}

func dialAddr(t *testing.T, addr string) *peer.Client {
	t.Helper()
	c, err := peer.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// feedClient reads the feed of one partition.
type feedClient struct {
	feedPartition
	id       string
	snapshot []byte
	conn     net.Conn
	commands *protocol.Decoder
	control  *peer.Client // a second connection to the leader

	applied atomic.Int64 // offset
	failed  chan error   // the result of replay
}

// openFeed starts a feed and reads its snapshot.
func openFeed(t *testing.T, p feedPartition) *feedClient {
	t.Helper()
	c := dialAddr(t, p.leader)
	c.Queue("FEED", "SYNC", strconv.Itoa(p.number))
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	f := &feedClient{feedPartition: p, conn: c.Conn(), control: dialAddr(t, p.leader), failed: make(chan error, 1)}
	in := bufio.NewReader(f.conn)
	var mark string
	for _, line := range []struct {
		format string
		value  *string
	}{{"+FULLRESYNC %s 0", &f.id}, {"$EOF:%s", &mark}} {
		text, _ := in.ReadString('\n')
		if _, err := fmt.Sscanf(text, line.format, line.value); err != nil {
			t.Fatalf("FEED SYNC %d: got %q, want %s", p.number, text, line.format)
		}
	}
	for !bytes.HasSuffix(f.snapshot, []byte(mark)) {
		b, err := in.ReadByte()
		if err != nil {
			t.Fatalf("the snapshot of partition %d: %v", p.number, err)
		}
		f.snapshot = append(f.snapshot, b)
	}
	f.commands = protocol.NewDecoder(in)
	return f
}

// next returns the next command and its length in bytes. The error that ends a feed is a peer.ErrReply.
func (f *feedClient) next() (args []string, size int64, err error) {
	f.conn.SetDeadline(time.Now().Add(time.Minute)) //nolint:errcheck // Read reports a closed connection
	r, err := f.commands.Read()
	if err != nil {
		return nil, 0, err
	}
	if len(r.Elems) == 0 {
		return nil, 0, peer.ErrReply(r.Str)
	}
	var w protocol.Writer
	for _, e := range r.Elems {
		args = append(args, string(e.Str))
	}
	w.Command(args...)
	return args, int64(w.Len()), nil
}

func (f *feedClient) offset() (int64, error) {
	return f.control.Int("FEED", "OFFSET", strconv.Itoa(f.number), f.id)
}

// read returns the commands up to the feed's current offset, without PING and SELECT.
func (f *feedClient) read(t *testing.T) (commands []string) {
	t.Helper()
	end, err := f.offset()
	for err == nil && f.applied.Load() < end {
		var args []string
		var size int64
		if args, size, err = f.next(); err == nil && args[0] != "PING" && args[0] != "SELECT" {
			commands = append(commands, strings.Join(args, " "))
		}
		f.applied.Add(size)
	}
	if err != nil {
		t.Fatal(err)
	}
	return commands
}

// feedCopy keeps a standalone server equal to a cluster.
type feedCopy []*feedClient

func startFeedCopy(t *testing.T, from *peer.Client, to string) (feeds feedCopy) {
	t.Helper()
	for _, p := range feedPartitions(t, from) {
		f, target := openFeed(t, p), dialAddr(t, to)
		feeds = append(feeds, f)
		go func() { f.failed <- f.replay(target) }()
	}
	return feeds
}

// resyncAfterElections copies a partition again if its leader has changed, as the protocol requires. A busy
// machine can delay heartbeats long enough for an election. Most feeds must survive, or they would not be tested.
func (feeds feedCopy) resyncAfterElections(t *testing.T, from *peer.Client, to string) {
	t.Helper()
	const deposed = "no longer leads the partition"
	ended := 0
	for i, old := range feeds {
		select {
		case err := <-old.failed:
			if ended++; !strings.Contains(err.Error(), deposed) || 2*ended > len(feeds) {
				t.Fatalf("partition %d: %v", i, err)
			}
			t.Log(err)
		default:
			continue
		}
		f, target := openFeed(t, feedPartitions(t, from)[i]), dialAddr(t, to)
		if err := errors.Join(f.apply(target, "0", []string{"FLUSHALL"}), f.restore(target)); err != nil {
			t.Fatal(err)
		}
		feeds[i] = f
		go func() { f.failed <- f.follow(target) }()
	}
}

// catchUp waits until the target has every write that the cluster has acknowledged.
func (feeds feedCopy) catchUp(t *testing.T) {
	t.Helper()
	timeout := time.After(testcluster.Timeout)
	for _, f := range feeds {
		end, err := f.offset()
		for err == nil && f.applied.Load() < end {
			select {
			case err = <-f.failed:
			case <-timeout:
				err = fmt.Errorf("applied %d of %d bytes", f.applied.Load(), end)
			case <-time.After(time.Millisecond):
			}
		}
		if err != nil {
			t.Fatalf("partition %d: %v", f.number, err)
		}
	}
}

// replay applies the snapshot and the commands to a target, until either side fails.
func (f *feedClient) replay(target *peer.Client) error {
	if err := f.restore(target); err != nil {
		return err
	}
	return f.follow(target)
}

// follow applies the commands after the snapshot.
func (f *feedClient) follow(target *peer.Client) error {
	for db := "0"; ; {
		args, size, err := f.next()
		if err != nil {
			return err
		}
		if args[0] == "SELECT" {
			db = args[1]
		}
		if err := f.apply(target, db, args); err != nil {
			return fmt.Errorf("%.200q: %w", args, err)
		}
		f.applied.Add(size)
	}
}

func (f *feedClient) restore(target *peer.Client) error {
	rd, err := rdb.NewReader(bytes.NewReader(f.snapshot), rdb.Limits{})
	for err == nil {
		var e *rdb.Entry
		if e, err = rd.Next(); err == nil {
			err = f.restoreEntry(target, rd, e)
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

func (f *feedClient) restoreEntry(target *peer.Client, rd *rdb.Reader, e *rdb.Entry) error {
	if e.Function != nil {
		if f.number != 0 {
			return nil
		}
		return doAll(target, []string{"FUNCTION", "LOAD", "REPLACE", string(e.Function)})
	}
	key := string(e.Key)
	payload, err := rd.Raw(nil)
	return errors.Join(err, doAll(target, []string{"SELECT", strconv.Itoa(e.DB)},
		[]string{"RESTORE", key, strconv.FormatInt(e.ExpireAt, 10), string(payload), "ABSTTL"}))
}

// apply runs a command on the target. It limits flushes and swaps to the partition, and assumes that the
// source uses only databases 0 and 1.
func (f *feedClient) apply(target *peer.Client, db string, args []string) (err error) {
	switch args[0] {
	case "MULTI", "EXEC":
		return nil
	case "FLUSHALL":
		err = errors.Join(f.eachKey(target, "0", "DEL"), f.eachKey(target, "1", "DEL"))
	case "FLUSHDB":
		err = f.eachKey(target, db, "DEL")
	case "SWAPDB":
		if a, b := args[1], args[2]; a != b {
			err = errors.Join(f.eachKey(target, a, "MOVE", "2"), f.eachKey(target, b, "MOVE", a), f.eachKey(target, "2", "MOVE", b))
		}
	default:
		return doAll(target, args)
	}
	return errors.Join(err, doAll(target, []string{"SELECT", db}))
}

// eachKey runs a command on the partition's keys in one database of the target.
func (f *feedClient) eachKey(target *peer.Client, db, name string, rest ...string) error {
	err := doAll(target, []string{"SELECT", db})
	keys, keysErr := target.Do("KEYS", "*")
	if err = errors.Join(err, keysErr); err != nil {
		return err
	}
	for _, key := range harness.Texts(keys) {
		if f.holds(key) {
			err = errors.Join(err, doAll(target, append([]string{name, key}, rest...)))
		}
	}
	return err
}

// doAll runs commands in order, and returns all their errors.
func doAll(c *peer.Client, calls ...[]string) (err error) {
	for _, call := range calls {
		c.Queue(call...)
	}
	if err := c.Flush(); err != nil {
		return err
	}
	for range calls {
		_, failure := c.Read()
		err = errors.Join(err, failure)
	}
	return err
}
