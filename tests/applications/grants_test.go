package applications

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

// startInitNode runs a one-node cluster from cached init. The result returns CACHE_URL and CACHE_CA for a user.
func startInitNode(t *testing.T) (envOf func(user string) []string) {
	dir, addr := t.TempDir(), port.Addr(t)
	run(t, dir, nil, peer.Binary(t), "init", ".", "--hosts", "127.0.0.1", "--port", port.Of(addr), "--evict", "all", "--sentinel-port", "0").wait()
	p, err := peer.Launch(peer.Spec{Name: addr, Bin: peer.Binary(t), Args: []string{"cached.conf"}, Dir: filepath.Join(dir, "nodes", "127.0.0.1")}, addr)
	check(t, err)
	t.Cleanup(p.Kill)
	for end := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		out, err := suite.EndWithParent(exec.Command(peer.Binary(t), "status", "--profile", dir)).CombinedOutput()
		if err == nil {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("the node is not healthy: %s\n%s", out, p.Log())
		}
	}
	return func(user string) []string {
		password, err := os.ReadFile(filepath.Join(dir, "passwords", user))
		check(t, err)
		return []string{"CACHE_URL=rediss://" + user + ":" + strings.TrimSpace(string(password)) + "@" + addr, "CACHE_CA=" + filepath.Join(dir, "ca.crt")}
	}
}

// TestFrameworksNeedNoGrants runs the framework calls that use @dangerous commands as the app user.
func TestFrameworksNeedNoGrants(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	const connect = "import os, sys, redis; url = os.environ['CACHE_URL'] + '?ssl_ca_certs=' + os.environ['CACHE_CA']; r = redis.from_url(url); "
	envOf := startInitNode(t)
	for framework, argv := range map[string][]string{
		"django-redis": {python(t, "python3-django-redis", "django_redis"), "-c", connect +
			"from django.conf import settings; settings.configure(); from django_redis.cache import RedisCache; c = RedisCache(url, {}); c.clear(); c.keys('*')"},
		"RQ": {python(t, "python3-rq", "rq"), "-c", connect + "import rq; rq.Worker(['jobs'], connection=r).work(burst=True)"},
		"BullMQ": {"node", "-e", `const connection = new (require("ioredis"))(process.env.CACHE_URL, {tls: {ca: fs.readFileSync(process.env.CACHE_CA)}});
			new (require("bullmq").Queue)("jobs", {connection}).getWorkers().then(() => process.exit())`},
	} {
		t.Run(framework, func(t *testing.T) {
			run(t, t.TempDir(), append(envOf("app"), nodePath(t)), argv[0], argv[1:]...).wait()
		})
	}
}
