//go:build unix

package settings

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/internal/test/peer"
)

// infoFields maps fields of INFO to the settings that they report.
var infoFields = map[string]string{
	"maxmemory": "maxmemory", "maxmemory_policy": "maxmemory-policy", "maxclients": "maxclients", "tcp_port": "port",
}

// checkEffects checks that the node still serves, and that its behaviour matches the setting
// that has changed. The name is empty after a restart.
func (r *runner) checkEffects(name string) error {
	info, err := r.client.Info("everything")
	if err != nil {
		return fmt.Errorf("INFO: %w", err)
	}
	for field, setting := range infoFields {
		if info[field] != r.want[setting] {
			return fmt.Errorf("INFO has %s:%s, want %s", field, info[field], r.want[setting])
		}
	}
	if (info["aof_enabled"] == "1") != (r.want["appendonly"] == "yes") {
		return fmt.Errorf("INFO has aof_enabled:%s with appendonly %s", info["aof_enabled"], r.want["appendonly"])
	}
	if _, err := r.write(1); err != nil {
		return err
	}
	switch group, _, _ := strings.Cut(name, "-"); group {
	case "":
		return errors.Join(r.checkPassword(), r.checkTLS(), r.checkEncodings(), r.checkSlowlog())
	case "requirepass", "port", "bind", "tcp":
		return r.checkPassword()
	case "tls":
		return r.checkTLS()
	case "hash", "set", "zset":
		return r.checkEncodings()
	case "slowlog":
		return r.checkSlowlog()
	}
	return nil
}

// mayRefuseWrite reports whether the settings explain the error of a write.
func (r *runner) mayRefuseWrite(err error) bool {
	reply, _ := errors.AsType[peer.ErrReply](err)
	return strings.HasPrefix(string(reply), "OOM") && !retention.EvictsValues(r.want["maxmemory-policy"]) ||
		strings.HasPrefix(string(reply), "NOREPLICAS") && r.want["min-replicas-to-write"] != "0"
}

var filler = strings.Repeat("v", 8<<10)

// nextFiller returns a value that takes len(filler) bytes of the node's memory.
func (r *runner) nextFiller() string {
	if r.want["value-compression"] == "no" {
		return filler
	}
	incompressible := make([]byte, len(filler))
	rand.Read(incompressible) // never fails
	return string(incompressible)
}

// write stores new keys, and reports whether the settings made the node refuse any.
func (r *runner) write(keys int) (refused bool, err error) {
	for range keys {
		r.written++
		r.client.Queue("SET", strconv.Itoa(r.written), r.nextFiller(), "EX", "86400")
	}
	if err := r.client.Flush(); err != nil {
		return false, err
	}
	for range keys {
		if _, err := r.client.Read(); r.mayRefuseWrite(err) {
			refused = true
		} else if err != nil {
			return false, fmt.Errorf("SET: %w", err)
		}
	}
	return refused, nil
}

// fill writes until keys are evicted or writes are refused.
func (r *runner) fill() error {
	const batch = 32
	var before int64
	for range 2 * r.number("maxmemory") / (batch * len(filler)) {
		if refused, err := r.write(batch); refused || err != nil {
			return err
		}
		keys, err := r.client.Int("DBSIZE")
		if err != nil || keys < before+batch {
			return err
		}
		before = keys
	}
	return errors.New("the node stored twice its maxmemory")
}

func (r *runner) checkPassword() error {
	c, err := peer.Dial(r.node.Addr())
	if err != nil {
		return err
	}
	defer c.Close()
	if password := r.want["requirepass"]; password != "" {
		if _, err := c.Do("DBSIZE"); !strings.HasPrefix(fmt.Sprint(err), "NOAUTH") {
			return fmt.Errorf("DBSIZE without a password returned %v, want NOAUTH", err)
		}
		if _, err := c.Do("AUTH", password); err != nil {
			return err
		}
	}
	_, err = c.Do("DBSIZE")
	return err
}

// checkTLS checks that tls-port accepts TLS 1.2 only if tls-protocols allows it.
func (r *runner) checkTLS() error {
	if r.want["tls-port"] == "0" {
		return nil
	}
	cert, err := tls.LoadX509KeyPair(r.want["tls-cert-file"], r.want["tls-key-file"])
	noError(r.t, err)
	roots := x509.NewCertPool()
	roots.AddCert(cert.Leaf)
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", "127.0.0.1:"+r.want["tls-port"],
		&tls.Config{ServerName: "localhost", RootCAs: roots, Certificates: []tls.Certificate{cert}, MaxVersion: tls.VersionTLS12})
	if err == nil {
		c.Close()
	}
	if (err != nil) != (r.want["tls-protocols"] == "TLSv1.3") {
		return fmt.Errorf("a TLS 1.2 handshake with tls-protocols %q returned %v", r.want["tls-protocols"], err)
	}
	return nil
}

// checkEncodings creates collections of two three-byte members.
func (r *runner) checkEncodings() error {
	for _, line := range []string{"HSET hash one 1 two 2", "SADD set one two", "ZADD zset 1 one 2 two"} {
		args := strings.Fields(line)
		kind := args[1]
		r.written++
		args[1] += strconv.Itoa(r.written)
		if _, err := r.client.Do(args...); err != nil && !r.mayRefuseWrite(err) {
			return fmt.Errorf("%s: %w", line, err)
		}
		got, err := r.client.Do("OBJECT", "ENCODING", args[1]) // nil if refused or evicted
		packed := r.number(kind+"-max-listpack-entries") >= 2 && r.number(kind+"-max-listpack-value") >= 3
		if err != nil || got != nil && (got == "listpack") != packed {
			return fmt.Errorf("%s has encoding %v (error %v); want a listpack: %v", line, got, err, packed)
		}
	}
	return nil
}

func (r *runner) checkSlowlog() error {
	_, reset := r.client.Do("SLOWLOG", "RESET")
	_, echo := r.client.Do("ECHO", "x")
	n, err := r.client.Int("SLOWLOG", "LEN")
	threshold := int64(r.number("slowlog-log-slower-than"))
	off := threshold < 0 || threshold > time.Hour.Microseconds() || r.number("slowlog-max-len") == 0
	if off && n > 0 || !off && threshold == 0 && n == 0 {
		return fmt.Errorf("the slow log has %d entries with a threshold of %d", n, threshold)
	}
	return errors.Join(reset, echo, err)
}
