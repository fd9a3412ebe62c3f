package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/server/activity"
)

const (
	scanTimeout = 5 * time.Minute
	scanPoll    = 200 * time.Millisecond
	notableAge  = 5 // seconds
)

// errNoKeyReport means that the user may not see the result of NODE KEYS.
var errNoKeyReport = errors.New("key statistics require permission to run NODE KEYS and HOTKEYS")

// keySource is the cluster or the single node whose keys a subcommand describes.
type keySource struct {
	target target
	node   string
}

func (s *keySource) addFlags(f *pflag.FlagSet) {
	f.StringVar(&s.node, "node", "", "show only the node with this `name`, name prefix or host:port")
	s.target.addFlags(f)
}

// dial connects to the node that --node names, or else to the target.
func (s *keySource) dial() (*asked, error) {
	a, err := s.target.dial()
	if err != nil || s.node == "" || s.node == s.target.addr {
		return a, err
	}
	defer a.close()
	var nodes []cluster.NodeStatus
	if err := a.view(&nodes, "NODE", "LIST"); err != nil {
		return nil, err
	}
	n, err := find(nodes, s.node)
	if err != nil {
		return nil, err
	}
	t := s.target
	t.addr = t.addressOf(n)
	return t.dial()
}

// report runs NODE KEYS, waits for its scans, and writes its warnings to stderr.
func (s *keySource) report(a *asked, stderr io.Writer, options ...string) (*activity.Keys, error) {
	if s.node != "" {
		options = append([]string{"LOCAL"}, options...)
	}
	began := time.Now()
	r, err := askKeys(a, options)
	if err == nil && r.Scanning {
		fmt.Fprintln(stderr, "Scanning keys...")
	}
	// The nodes scan independently, so one may start its next scan before another has finished.
	for err == nil && r.Scanning && (len(r.Warnings) > 0 || r.Age > time.Since(began).Seconds()) && time.Since(began) < scanTimeout {
		time.Sleep(scanPoll)
		r, err = askKeys(a, options)
	}
	if err != nil {
		return nil, err
	}
	for _, w := range r.Warnings {
		fmt.Fprintln(stderr, w)
	}
	if r.Age >= notableAge {
		fmt.Fprintf(stderr, "The keys were scanned %.0f s ago.\n", r.Age)
	}
	return r, nil
}

func askKeys(a *asked, options []string) (*activity.Keys, error) {
	r := new(activity.Keys)
	err := a.view(r, append([]string{"NODE", "KEYS"}, options...)...)
	refused := errcode.Is(err, "NOPERM", errcode.UnknownSubcommand)
	if refused || slices.Contains(r.Withheld, "HOTKEYS") {
		return nil, errNoKeyReport
	}
	return r, err
}
