package migrate

import (
	"errors"
	"net"
	"os"
	"strings"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/respconn"
)

// Every two seconds, each Sentinel publishes the address of the current primary on all servers that
// it monitors. That reveals a failover which happened before the migration saw any replica. It
// needs neither the addresses nor the passwords of the Sentinels.
const (
	helloChannel      = "__sentinel__:hello"
	firstHelloTimeout = 10 * time.Second
	nextHelloTimeout  = 3 * time.Second
)

// checkSentinels returns an error if a Sentinel names another server as the primary.
func (a *attempt) checkSentinels(primary *pinnedNode) error {
	named, err := a.source.sentinelPrimaries()
	if err != nil {
		a.printf("Warning: cannot check whether Sentinels have replaced the source %s: %v", primary.addr, load.Reason(err))
	}
	for _, addr := range named {
		if addr == primary.addr || a.ignores(addr) {
			continue
		}
		other, err := a.source.pin(addr)
		if err != nil {
			return errFailover(addr, "a Sentinel names %s as the primary, and it cannot be identified as the source (%v)", addr, load.Reason(err))
		}
		if other.close(); other.id != primary.id {
			return errFailover(addr, "a Sentinel names %s as the primary, which is not the source %s", addr, primary.addr)
		}
	}
	return nil
}

// sentinelPrimaries returns the addresses that the Sentinels of a single server name as the primary.
func (s *source) sentinelPrimaries() (named []string, err error) {
	r, err := s.seed.do("PUBSUB", "NUMSUB", helloChannel)
	if err != nil || len(r.Elems) != 2 || r.Elems[1].Int == 0 {
		return nil, err
	}
	sentinels := int(r.Elems[1].Int)
	raw, err := s.Dial(s.Addr)
	if err != nil {
		return nil, err
	}
	conn := respconn.New(raw)
	defer conn.Close()
	conn.SetTimeout(firstHelloTimeout)
	if _, err := conn.Do("SUBSCRIBE", helloChannel); err != nil {
		return nil, err
	}
	for heard := map[string]bool{}; len(heard) < sentinels; {
		r, err := conn.Receive()
		if errors.Is(err, os.ErrDeadlineExceeded) && len(heard) > 0 {
			break
		} else if err != nil {
			return named, err
		}
		if len(r.Elems) != 3 {
			continue
		}
		// ip, port, run ID and epoch of the Sentinel; name, ip, port and epoch of the primary
		if hello := strings.Split(string(r.Elems[2].Str), ","); len(hello) == 8 && !heard[hello[2]] {
			heard[hello[2]], named = true, withNew(named, []string{net.JoinHostPort(hello[5], hello[6])})
			conn.SetTimeout(nextHelloTimeout)
		}
	}
	return named, nil
}
