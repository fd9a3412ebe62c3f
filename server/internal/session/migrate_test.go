package session_test

import (
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestMigrateMovesKeysOfEveryKind(t *testing.T) {
	from, to := start(t), start(t)
	a, b := dial(t, from), dial(t, to)
	b.Expect("CONFIG SET requirepass secret", "OK", "SELECT 3", "OK")
	host, port, _ := net.SplitHostPort(to.Addr())
	for _, write := range []string{"SET s text PX 100000", "RPUSH l a b", "SADD e x", "HSET h f v", "ZADD z 1 m", "XADD x 1-1 f v"} {
		a.Do(write)
	}
	target := "MIGRATE " + host + " " + port
	a.Expect(
		target+" nothing 3 1000", "NOKEY",
		target+" s 3 1000", "ERR Target instance replied with error: NOAUTH Authentication required.",
		target+" s 3 1000 AUTH wrong", "ERR Target instance replied with error: WRONGPASS invalid username-password pair or user is disabled.",
		target+" s 3 1000 COPY AUTH secret", "OK",
		"GET s", "text",
		target+" s 3 1000 AUTH2 default secret", "ERR Target instance replied with error: BUSYKEY Target key name already exists.",
		"SET s other", "OK",
		target+" s 3 1000 REPLACE AUTH secret", "OK",
		"EXISTS s", "(integer) 0",
		target+` "" 3 1000 AUTH secret KEYS l nothing e h z x`, "OK",
		"DBSIZE", "(integer) 0",
	)
	b.Expect("GET s", "other", "TTL s", "(integer) -1", "LRANGE l 0 -1", "1) \"a\"\n2) \"b\"", "SCARD e", "(integer) 1",
		"HGET h f", "v", "ZSCORE z m", "1", "XLEN x", "(integer) 1", "DBSIZE", "(integer) 6")
}

// What a client writes while its key is on the way is not lost: it is on exactly one side.
func TestMigrateLosesNoWriteThatComesMeanwhile(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	from, to := start(t), start(t)
	a, b := dial(t, from), dial(t, to)
	host, port, _ := net.SplitHostPort(to.Addr())
	a.Expect("SET n 0", "OK")
	var wg sync.WaitGroup
	const writes = 2000
	writer := dial(t, from)
	wg.Go(func() {
		for range writes {
			writer.Do("INCR n")
		}
	})
	moved := 0
	for range 50 {
		if r := a.Do("MIGRATE " + host + " " + port + " n 0 5000"); string(r.Str) == "OK" {
			moved++
			sum := b.Do("GETDEL n")
			a.Do("INCRBY n " + string(sum.Str))
		}
	}
	wg.Wait()
	a.Expect("GET n", "2000")
	if moved == 0 {
		t.Error("nothing was moved")
	}
}

// TestAReplicaOverTLS follows a master by tls-replication, and does not follow one whose
// certificate nobody signed that it knows.
func TestAReplicaOverTLS(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	peer.Authority(t, dir)
	peer.Authority(t, other)
	papers := []string{"--tls-cert-file", dir + "/cert.pem", "--tls-key-file", dir + "/key.pem", "--tls-ca-cert-file", dir + "/cert.pem", "--tls-replication", "yes"}
	master := start(t, append(papers, "--tls-port", "1")...)
	dial(t, master).Expect("SET k v", "OK")
	host, port, _ := net.SplitHostPort(master.AddrTLS())
	stranger := dial(t, start(t, "--tls-ca-cert-file", other+"/cert.pem", "--tls-replication", "yes"))
	replica := dial(t, start(t, papers...))
	for _, c := range []*client{stranger, replica} {
		c.Expect("REPLICAOF "+host+" "+port, "OK")
	}
	for end := time.Now().Add(time.Minute); replica.Text("GET k") != "v"; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the replica has nothing: %s", replica.Text("INFO replication"))
		}
	}
	if info := stranger.Text("INFO replication"); !strings.Contains(info, "master_link_status:down") || stranger.Text("DBSIZE") != "(integer) 0" && stranger.Text("DBSIZE") != "0" {
		t.Errorf("a stranger follows: %s", info)
	}
}

func TestMigrateOverTLS(t *testing.T) {
	dir := t.TempDir()
	peer.Authority(t, dir)
	flags := []string{"--tls-cert-file", dir + "/cert.pem", "--tls-key-file", dir + "/key.pem", "--tls-ca-cert-file", dir + "/cert.pem", "--tls-replication", "yes"}
	to := start(t, append(flags, "--tls-port", "1")...)
	a := dial(t, start(t, append(flags, "--bind-source-addr", "127.0.0.1")...))
	host, port, _ := net.SplitHostPort(to.AddrTLS())
	a.Expect("SET k v", "OK", "MIGRATE "+host+" "+port+" k 0 1000", "OK")
	dial(t, to).Expect("GET k", "v")

	other := t.TempDir()
	peer.Authority(t, other)
	stranger := dial(t, start(t, "--tls-ca-cert-file", other+"/cert.pem", "--tls-replication", "yes"))
	stranger.Expect("SET k v", "OK")
	if got := string(stranger.Do("MIGRATE " + host + " " + port + " k 0 1000").Str); !strings.HasPrefix(got, "IOERR") {
		t.Errorf("a server whose certificate nobody signed: %q", got)
	}
	stranger.Expect("GET k", "v")
}
