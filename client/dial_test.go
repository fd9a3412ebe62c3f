package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

func TestDialAppliesURLOptions(t *testing.T) {
	dir, err := os.MkdirTemp("", "sock") // t.TempDir can exceed the length limit of a socket's path
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket := filepath.Join(dir, "a@b.sock")
	srv := cachetest.NewServer(t, cachetest.WithDirective("unixsocket", socket), cachetest.WithDirective("requirepass", "pw"))
	for url, want := range map[string]string{
		"redis://:pw@" + srv.Addr() + "?db=2&dial_timeout=30s&pool_size=10": " db=2 ",
		"redis://:pw@" + srv.Addr() + "?client_name=me@host":                " name=me@host ",
		"unix://:pw@" + socket:                  " addr=" + socket,
		"unix://default:pw@" + socket + "?db=3": " db=3 ",
	} {
		v, err := world{url: url}.dial(t).Do(timeout(t), "CLIENT INFO")
		must(t, err)
		if info, _ := v.Text(); !strings.Contains(info, want) {
			t.Errorf("%s: CLIENT INFO lacks %q: %s", url, want, info)
		}
	}
	c := world{url: "unix://:pw@" + socket + "?client_name=url"}.dial(t, client.WithName("option"))
	v, err := c.Do(timeout(t), "CLIENT GETNAME")
	must(t, err)
	equal(t, "name", fmt.Sprint(v), "option")
}

func TestIsDownForFailedDial(t *testing.T) {
	srv := cachetest.NewServer(t, cachetest.WithDirective("requirepass", "pw"))
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer silent.Close()
	for url, want := range map[string]bool{
		fmt.Sprint("redis://127.0.0.1:", freePort(t)):                                true,
		"unix://" + filepath.Join(t.TempDir(), "none"):                               true,
		"redis://" + silent.Addr().String() + "?dial_timeout=20ms&read_timeout=20ms": true,
		"redis://:wrong@" + srv.Addr():                                               false,
		srv.URL() + "?nonsense=1":                                                    false,
	} {
		if _, err := client.Dial(timeout(t), url); err == nil || client.IsDown(err) != want {
			t.Errorf("%s: got %v, want an error for which IsDown is %v", url, err, want)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := client.Dial(ctx, srv.URL()); !errors.Is(err, context.Canceled) || client.IsDown(err) {
		t.Errorf("canceled Dial: got %v, want context.Canceled and not IsDown", err)
	}
}

// fallsBackWhenPacketsAreDropped dials through a balancer. Connections to the nodes' own
// addresses fail only after Dial has returned, so no error arrives before its timeout.
func fallsBackWhenPacketsAreDropped(t *testing.T, cl *cachetest.Cluster) {
	const balancer = "balancer.invalid:1"
	ctx := timeout(t)
	dropping, stop := context.WithCancel(ctx)
	defer stop()
	c, err := client.Dial(ctx, "redis://"+balancer, client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == balancer {
			return new(net.Dialer).DialContext(ctx, network, cl.Addr(0))
		}
		select {
		case <-dropping.Done():
		case <-time.After(30 * time.Second):
		}
		return nil, os.ErrDeadlineExceeded
	}))
	stop()
	must(t, err)
	defer c.Close()
	top, err := c.Topology(ctx)
	must(t, err)
	equal(t, "routed by slots", top.Cluster, false)
	surely(t, func() error { return c.Set(ctx, "dropped", nil, 0) })
}

func TestNearPolicyWithoutNearCacheIsLogged(t *testing.T) {
	srv := cachetest.NewServer(t)
	var log bytes.Buffer
	logger := client.WithLogger(slog.New(slog.NewTextHandler(&log, nil)))
	texts(srv.Client(logger), client.Policy{})
	texts(srv.Client(logger, client.WithNearCache(1<<20, time.Second)), client.Policy{Near: true})
	equal(t, "log of correct configurations", log.String(), "")
	texts(srv.Client(logger), client.Policy{Near: true})
	if !strings.Contains(log.String(), "WithNearCache") {
		t.Errorf("the log does not name WithNearCache: %q", log.String())
	}
}
