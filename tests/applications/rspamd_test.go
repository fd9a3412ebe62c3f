package applications

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// filter is a running rspamd.
type filter struct {
	t      *testing.T
	client http.Client // of its controller
}

// TestRspamd has Bayes learn 40 messages, and classify others.
func TestRspamd(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	needs(t, "rspamd", "rspamd")
	onEach(t, func(t *testing.T, s *scenario, cut bool) {
		f := startFilter(t, s.addr)
		learned := make(chan int, 40)
		go func() {
			defer close(learned)
			for n := range 40 {
				f.learn(n)
				learned <- n
				time.Sleep(50 * time.Millisecond) // else all is learned before the leader dies
			}
		}()
		for range 10 {
			<-learned
		}
		s.killLeader()
		for range learned { // until all are
		}
		for _, kind := range []string{"learns_spam", "learns_ham"} {
			// The one that is being learned while the connection is cut may be missing, or there twice.
			if n := s.number("HGET", "RS", kind); n != 20 && !(cut && n >= 19 && n <= 21) {
				t.Errorf("%s: %d, not 20", kind, n)
			}
		}
		for n := range 10 {
			f.classify(100 + n)
		}
	})
}

func startFilter(t *testing.T, redis string) *filter {
	t.Helper()
	dir := folder(t, "rspamd.conf", "rspamd.tld")
	socket := filepath.Join(dir, "controller.sock")
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	f := &filter{t: t, client: http.Client{Timeout: patience, Transport: &http.Transport{DialContext: dial}}}
	run(t, dir, nil, "rspamd", "--no-fork", "--insecure", "--config", filepath.Join(dir, "rspamd.conf"), "--var", "DIR="+dir, "--var", "REDIS="+redis)
	var reply any
	for end := time.Now().Add(patience); f.ask("/stat", "", &reply) != nil; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("rspamd does not reply")
		}
	}
	return f
}

// The words of two kinds of messages, and of both.
var (
	spam = strings.Fields("pills cheap viagra casino bonus winner lottery prize million dollars urgent transfer replica watches discount pharmacy")
	ham  = strings.Fields("meeting agenda review patch commit kernel schedule tomorrow report budget draft lunch minutes deadline release branch")
	both = strings.Fields("the and you for with from have this that will your please today more about")
)

// message is one of many, of which those with even numbers are spam.
func message(n int) string {
	words, random := []string{}, rand.New(rand.NewPCG(uint64(n), 0))
	for range 30 {
		from := [...][]string{spam, ham, both, both}[n%2+2*random.IntN(2)]
		words = append(words, from[random.IntN(len(from))])
	}
	return fmt.Sprintf("From: a@example.com\r\nTo: b@example.com\r\nMessage-ID: <%d@example.com>\r\nSubject: %s\r\n\r\n%s\r\n", n, words[0], strings.Join(words, " "))
}

// ask sends a request to rspamd as mail servers do, and reads the reply.
func (f *filter) ask(path, body string, reply any) error {
	r, err := f.client.Post("http://rspamd"+path, "text/plain", strings.NewReader(body))
	if err != nil {
		return err
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err == nil {
		err = json.Unmarshal(text, reply)
	}
	if err != nil {
		return fmt.Errorf("%s: %s: %w", path, text, err)
	}
	return nil
}

// learn has a message learned, and again if that failed.
func (f *filter) learn(n int) {
	as := [...]string{"/learnspam", "/learnham"}[n%2]
	var reply struct {
		Success bool
		Error   string
	}
	for range 10 {
		err := f.ask(as, message(n), &reply)
		if err == nil && reply.Success {
			return
		}
		f.t.Logf("message %d is not learned: %v %s", n, err, reply.Error)
		time.Sleep(100 * time.Millisecond)
	}
	f.t.Errorf("message %d cannot be learned", n)
}

func (f *filter) classify(n int) {
	f.t.Helper()
	want := [...]string{"BAYES_SPAM", "BAYES_HAM"}[n%2]
	var reply struct{ Symbols map[string]any }
	if err := f.ask("/checkv2", message(n), &reply); err != nil || len(reply.Symbols) != 1 || reply.Symbols[want] == nil {
		f.t.Errorf("message %d is no %s: %v, %v", n, want, reply.Symbols, err)
	}
}
