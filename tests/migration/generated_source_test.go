//go:build unix

package migration

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
)

// tappedSource is a Redis primary with two replicas. A migration reaches each through a tap.
type tappedSource struct {
	t       *testing.T
	servers []*tappedRedis // the running ones
	primary atomic.Pointer[tappedRedis]
}

type tappedRedis struct {
	*peer.Process
	tap      *tap
	file     string
	original map[string]string // the result of configuration before the migration
	acked    int64             // the last value of the workload's counter that this server returned
}

func startTappedSource(t *testing.T, bin string, r *rand.Rand, watch func(*tappedConn, []string)) *tappedSource {
	s := &tappedSource{t: t}
	settings := []string{"0\nmin-replicas-max-lag 10", "0\nmin-replicas-max-lag 0", "1\nmin-replicas-max-lag 100"}[r.IntN(3)]
	for i := range 3 {
		server := &tappedRedis{tap: startTap(t, watch), file: filepath.Join(t.TempDir(), "redis.conf")}
		text := fmt.Sprintf("hz 200\nrepl-diskless-sync-delay 0\nstream-node-max-entries 3\nreplica-announce-port %s\nmin-replicas-to-write %s\n", port.Of(server.tap.addr), settings)
		if i > 0 {
			text += fmt.Sprintf("replicaof 127.0.0.1 %s\n", port.Of(s.servers[0].Addr))
		}
		must(t, os.WriteFile(server.file, []byte(text), 0o600))
		server.Process = peer.Run(t, peer.Redis(bin).WithFile(server.file))
		server.tap.forwardTo(server.Addr)
		s.servers = append(s.servers, server)
	}
	s.primary.Store(s.servers[0])
	s.awaitReplicas()
	for _, server := range s.servers {
		s.do(server, "CONFIG", "REWRITE") // so that another rewrite changes nothing
		server.original = s.configuration(server)
	}
	return s
}

// try runs a command on a new connection, because a failover closes connections.
func (r *tappedRedis) try(args ...string) (any, error) {
	c, err := peer.Dial(r.Addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Do(args...)
}

func (s *tappedSource) do(server *tappedRedis, args ...string) any {
	s.t.Helper()
	reply, err := server.try(args...)
	if err != nil {
		s.t.Fatalf("%v on %s: %v", args, server.Addr, err)
	}
	return reply
}

func (s *tappedSource) replication(server *tappedRedis, field string) string {
	_, rest, _ := strings.Cut(s.do(server, "INFO", "replication").(string), "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

func (s *tappedSource) offset(server *tappedRedis) int {
	n, _ := strconv.Atoi(s.replication(server, "master_repl_offset"))
	return n
}

func (s *tappedSource) replicas() []*tappedRedis {
	return slices.DeleteFunc(slices.Clone(s.servers), func(r *tappedRedis) bool { return r == s.primary.Load() })
}

func (s *tappedSource) awaitReplicas() {
	for _, replica := range s.replicas() {
		await(s.t, "a replica to connect", func() bool {
			return s.replication(replica, "master_link_status") == "up" &&
				strings.Contains(s.do(s.primary.Load(), "INFO", "replication").(string), "port="+port.Of(replica.tap.addr)+",state=online")
		})
	}
}

// currentReplica returns a replica that has all writes of the primary, or nil if none follows it.
func (s *tappedSource) currentReplica() *tappedRedis {
	primary := s.primary.Load()
	end := s.offset(primary)
	for _, replica := range s.replicas() {
		if s.replication(replica, "master_link_status") == "up" && s.replication(replica, "master_replid") == s.replication(primary, "master_replid") {
			await(s.t, "the replica to catch up", func() bool { return s.offset(replica) >= end })
			return replica
		}
	}
	return nil
}

// failOver runs FAILOVER, which lets Redis choose the new primary.
func (s *tappedSource) failOver() {
	old := s.primary.Load()
	s.do(old, "FAILOVER")
	await(s.t, "FAILOVER to finish", func() bool { return s.replication(old, "master_failover_state") == "no-failover" })
	for _, replica := range s.replicas() {
		if s.replication(replica, "role") == "master" {
			s.switchTo(replica)
			return
		}
	}
	s.t.Fatal("FAILOVER promoted no replica")
}

// promote sends a replica the commands that Sentinel sends. If the old primary is not killed, it
// remains a primary until reconfigure.
func (s *tappedSource) promote(r *rand.Rand, killPrimary bool) {
	old, replicas := s.primary.Load(), s.replicas()
	r.Shuffle(len(replicas), func(i, j int) { replicas[i], replicas[j] = replicas[j], replicas[i] })
	// A replica that lags behind a fenced primary would lose writes that the target rightly has.
	end := s.offset(old)
	await(s.t, "the replica to catch up", func() bool { return s.offset(replicas[0]) >= end })
	if killPrimary {
		old.Kill()
		s.servers = replicas
	}
	s.replicaOf(replicas[0], "NO", "ONE")
	s.switchTo(replicas[0])
	if r.IntN(2) == 0 {
		s.replicaOf(replicas[1], "127.0.0.1", port.Of(replicas[0].Addr))
	}
}

// announce publishes the current primary on another server, as a Sentinel does.
func (s *tappedSource) announce(on *tappedRedis) {
	const channel = "__sentinel__:hello"
	dial(s.t, on.Addr).do("SUBSCRIBE", channel)
	hello := fmt.Sprintf("127.0.0.1,26379,sentinel,1,mymaster,127.0.0.1,%s,1", port.Of(s.primary.Load().tap.addr))
	go func() {
		for ; s.t.Context().Err() == nil; time.Sleep(100 * time.Millisecond) {
			on.try("PUBLISH", channel, hello) //nolint:errcheck // the test may have ended
		}
	}()
}

func (s *tappedSource) replicaOf(server *tappedRedis, host, port string) {
	c := dial(s.t, server.Addr)
	for _, line := range []string{"MULTI", "REPLICAOF " + host + " " + port, "CONFIG REWRITE", "CLIENT KILL TYPE normal", "EXEC"} {
		c.run("%s", line)
	}
}

// switchTo directs the workload to a new primary.
func (s *tappedSource) switchTo(primary *tappedRedis) {
	s.primary.Store(primary)
	primary.try("SET", "written after the failover", "1") //nolint:errcheck // it may be fenced
}

// reconfigure makes all other servers replicas of the primary, as Sentinel eventually does.
func (s *tappedSource) reconfigure() {
	for _, replica := range s.replicas() {
		s.do(replica, "REPLICAOF", "127.0.0.1", port.Of(s.primary.Load().Addr))
	}
	s.awaitReplicas()
}

// configuration returns a server's settings and the lines of its file, except for its role.
func (s *tappedSource) configuration(server *tappedRedis) map[string]string {
	all := map[string]string{}
	for pair := range slices.Chunk(s.do(server, "CONFIG", "GET", "*").([]any), 2) {
		all[fmt.Sprint(pair[0])] = fmt.Sprint(pair[1])
	}
	text, err := os.ReadFile(server.file)
	must(s.t, err)
	for line := range strings.Lines(string(text)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), " "); ok && name != "#" {
			all["file: "+name] += value
		}
	}
	maps.DeleteFunc(all, func(name, _ string) bool { return name == "slaveof" || strings.HasSuffix(name, "replicaof") })
	return all
}

// changes describes how the configurations differ from the original ones.
func (s *tappedSource) changes() (changes []string) {
	for _, server := range s.servers {
		for _, difference := range mapDifferences(s.configuration(server), server.original) {
			changes = append(changes, server.tap.addr+": "+difference)
		}
	}
	return changes
}

// expectFenced checks that no server would accept writes as a primary, even after a restart, unless
// the output has a warning about restarts.
func (s *tappedSource) expectFenced(output string) {
	if _, err := s.primary.Load().try("SET", "fenced", "no"); err == nil || !strings.Contains(err.Error(), "NOREPLICAS") {
		s.t.Errorf("SET on the primary returned %v, want NOREPLICAS", err)
	}
	for _, server := range s.servers {
		all := s.configuration(server)
		for _, prefix := range []string{"", "file: "} {
			count, _ := strconv.Atoi(all[prefix+"min-replicas-to-write"])
			warned := prefix != "" && strings.Contains(output, "CONFIG REWRITE failed on "+server.tap.addr)
			if (count < 1000 || all[prefix+"min-replicas-max-lag"] == "0") && !warned {
				s.t.Errorf("%s is not fenced: %smin-replicas-to-write %d", server.tap.addr, prefix, count)
			}
		}
	}
}

func mapDifferences[V comparable](got, want map[string]V) (differences []string) {
	for name, w := range want {
		if g, ok := got[name]; !ok {
			differences = append(differences, fmt.Sprintf("%q is missing, want %v", name, w))
		} else if g != w {
			differences = append(differences, fmt.Sprintf("%q is %v, want %v", name, g, w))
		}
	}
	for name, g := range got {
		if _, ok := want[name]; !ok {
			differences = append(differences, fmt.Sprintf("%q is %v, want none", name, g))
		}
	}
	slices.Sort(differences)
	return differences
}
