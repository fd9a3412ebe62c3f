package platform

import (
	"strconv"
	"testing"
)

// importBuilder replaces the Dockerfile's base image, which the guest cannot pull. Its go command copies the prebuilt binary.
const importBuilder = `
	mkdir -p /builder/bin /builder/out; cd /builder
	cp /usr/bin/busybox /payload/cached bin/
	for name in sh mkdir chown cp; do ln -s busybox bin/$name; done
	cp --parents /etc/ssl/certs/ca-certificates.crt .
	printf '#!/bin/sh\n[ "$1" != build ] || cp /bin/cached /out/\n' >bin/go; chmod +x bin/go
	tar -c . | docker import - "$(grep -o 'golang:[^ ]*' /payload/source/deploy/docker/Dockerfile)"`

func testCompose(t *testing.T) {
	if _, err := try("ldd cached"); err == nil {
		t.Fatal("the image needs a static binary: build it with CGO_ENABLED=0")
	}
	t.Setenv("COMPOSE_FILE", "/payload/source/deploy/docker/compose.yaml")
	t.Setenv("CACHED_PASSWORD", "secret")
	defer func() {
		if t.Failed() {
			t.Log(sh(t, "journalctl -u docker -n 15; docker compose logs --tail 20"))
		}
	}()
	connect := func(port int) client {
		awaitScript(t, "./cached status --strict")
		c := dial(t, port)
		c.do("AUTH", "secret")
		return c
	}

	t.Log("start Docker")
	sh(t, "systemctl start docker;"+importBuilder)
	t.Log("build the image and form the cluster")
	sh(t, "docker compose up --build --wait")
	c := connect(6379)
	c.awaitMaxmemory(384 << 20)
	const keys = 100
	for i := range keys {
		c.do("SET", strconv.Itoa(i), "value")
	}

	t.Log("resize as deploy/README.md describes")
	sh(t, "docker update --memory 2g --memory-swap 2g cached-node-1-1")
	c.awaitMaxmemory(1536 << 20)
	for i, node := range []string{"node-1", "node-2", "node-3"} {
		t.Log("recreate", node)
		sh(t, "NODE_MEMORY=1g docker compose up --wait $1", node)
		c = connect(6379 + i)
		c.awaitMaxmemory(768 << 20)
		if got := c.do("DBSIZE").Int; got != keys {
			t.Fatalf("%d of %d keys remain", got, keys)
		}
	}

	t.Log("stop without using up the grace period")
	sh(t, "timeout 120 docker compose down --volumes")
}
