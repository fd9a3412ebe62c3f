package peer

import (
	"fmt"
	"time"
)

// NamedMaster returns the address that all the given Sentinels report for "mymaster".
// It returns an error if one of them does not answer or if they disagree.
func NamedMaster(sentinels ...string) (addr string, err error) {
	for _, sentinel := range sentinels {
		named, err := askSentinel(sentinel)
		if err != nil {
			return "", fmt.Errorf("asking the Sentinel at %s: %w", sentinel, err)
		}
		if addr != "" && named != addr {
			return "", fmt.Errorf("the Sentinel at %s names %s, but another names %s", sentinel, named, addr)
		}
		addr = named
	}
	return addr, nil
}

func askSentinel(addr string) (string, error) {
	c, err := Dial(addr)
	if err != nil {
		return "", err
	}
	defer c.Close()
	if err := c.Conn().SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		return "", err
	}
	reply, err := c.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
	if err != nil {
		return "", err
	}
	if words, _ := reply.([]any); len(words) == 2 {
		return fmt.Sprintf("%s:%s", words[0], words[1]), nil
	}
	return "", fmt.Errorf("unexpected reply %v", reply)
}
