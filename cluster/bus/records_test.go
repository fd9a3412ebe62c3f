package bus

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type writeCounter struct {
	net.Conn
	writes atomic.Int64
}

func (c *writeCounter) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

func encryptedPipe(t *testing.T) (client, server *tls.Conn, socket *writeCounter) {
	conf, err := anonymousTLS()
	if err != nil {
		t.Fatal(err)
	}
	near, far := net.Pipe()
	t.Cleanup(func() { far.Close() })
	socket = &writeCounter{Conn: near}
	client, server = tls.Client(underTLS(socket), conf), tls.Server(far, conf)
	go server.Handshake() //nolint:errcheck // the client reports a failure
	if err := client.Handshake(); err != nil {
		t.Fatal(err)
	}
	socket.writes.Store(0)
	return client, server, socket
}

func TestAnEncryptedBatchTakesOneWrite(t *testing.T) {
	client, server, socket := encryptedPipe(t)
	batch := bytes.Repeat([]byte("0123456"), 30_000)
	go batchWriter(client).Write(batch) //nolint:errcheck // the reader reports a failure
	got := make([]byte, len(batch))
	if _, err := io.ReadFull(server, got); err != nil || !bytes.Equal(got, batch) {
		t.Fatalf("the batch did not arrive intact: %v", err)
	}
	if n := socket.writes.Load(); n != 1 {
		t.Errorf("the batch took %d writes", n)
	}
}

func TestCloseInterruptsABlockedEncryptedBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _, _ := encryptedPipe(t)
		result, began := make(chan error), time.Now()
		go func() {
			_, err := batchWriter(client).Write(make([]byte, 100_000))
			result <- err
		}()
		synctest.Wait()
		client.Close()
		if err := <-result; err == nil || time.Since(began) > 0 {
			t.Errorf("the write ended after %s with %v", time.Since(began), err)
		}
	})
}
