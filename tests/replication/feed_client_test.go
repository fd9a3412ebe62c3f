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

func feedPartitionOf(t *testing.T, c *peer.Client, key string) int {
	t.Helper()
	return int(protocol.Slot([]byte(key))) * len(feedPartitions(t, c)) / protocol.Slots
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
}

// openFeed starts a feed at the partition's current leader and reads its snapshot. It waits for an election to end.
func openFeed(t *testing.T, c *peer.Client, partition int) *feedClient {
	t.Helper()
	for deadline := time.Now().Add(testcluster.Timeout); ; time.Sleep(20 * time.Millisecond) {
		f, err := syncFeed(t, feedPartitions(t, c)[partition])
		if err == nil {
			return f
		}
		if !isTryAgain(err) && !isDeposed(err) || time.Now().After(deadline) {
			t.Fatalf("FEED SYNC %d: %v", partition, err)
		}
	}
}

func isTryAgain(err error) bool { return err != nil && strings.Contains(err.Error(), "TRYAGAIN") }
func isDeposed(err error) bool  { return err != nil && strings.Contains(err.Error(), "no longer leads") }

func syncFeed(t *testing.T, p feedPartition) (*feedClient, error) {
	t.Helper()
	if strings.HasPrefix(p.leader, ":") {
		return nil, errors.New("TRYAGAIN the partition has no leader")
	}
	c := dialAddr(t, p.leader)
	c.Queue("FEED", "SYNC", strconv.Itoa(p.number))
	if err := c.Flush(); err != nil {
		return nil, err
	}
	f := &feedClient{feedPartition: p, conn: c.Conn(), control: dialAddr(t, p.leader)}
	in := bufio.NewReader(f.conn)
	var mark string
	for _, line := range []struct {
		format string
		value  *string
	}{{"+FULLRESYNC %s 0", &f.id}, {"$EOF:%s", &mark}} {
		text, err := in.ReadString('\n')
		if err == io.EOF {
			return nil, errors.New("TRYAGAIN the feed ended before it had an ID")
		}
		if _, err := fmt.Sscanf(text, line.format, line.value); err != nil {
			return nil, fmt.Errorf("got %q, want %s", text, line.format)
		}
	}
	for !bytes.HasSuffix(f.snapshot, []byte(mark)) {
		b, err := in.ReadByte()
		if err != nil {
			_, reason := f.offset()
			return nil, errors.Join(err, reason)
		}
		f.snapshot = append(f.snapshot, b)
	}
	f.commands = protocol.NewDecoder(in)
	return f, nil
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
