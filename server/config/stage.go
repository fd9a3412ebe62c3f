package config

import (
	"fmt"
	"slices"
	"strings"
)

// stageable lists the Fixed settings that a client may save for the next start. The others name files,
// lift protections, or define the node's identity, addresses or data layout, so they require access to the host.
var stageable = strings.Fields(`dead-after partition-loss-policy cluster-write-timeout strict-reads drain-keep-quorum zone
	http-port http-bind http-auth http-tls sentinel-port sentinel-master-name tcp-backlog rdbchecksum
	log-format syslog-enabled syslog-ident syslog-facility io-threads io-threads-do-reads disable-thp`)

// RequireRestart makes Set refuse to change a setting, and lets Stage save it instead.
func (c *Config) RequireRestart(name string, refusal error) {
	c.OnCheck(name, func(_, _ *Value) error { return refusal })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Ref(name).restartOnly = true
}

func (c *Config) canStage(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.lookup(name)
	return r != nil && (r.restartOnly || slices.Contains(stageable, r.set.Name))
}

// Stage writes values to the configuration file without applying them. They take effect at the next
// start, and Rewrite keeps them until then.
func (c *Config) Stage(pairs []string) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	next, changes, err := c.checkStaged(pairs, nil)
	if err != nil {
		return err
	}
	var refs []*Ref
	for _, ch := range changes {
		r := next.lookup(ch.name)
		r.set.Pinnable = true // write a default too, because the node may infer another value if the line is missing
		refs = append(refs, r)
	}
	if err := next.rewriteFile(refs, nil); err != nil {
		return fmt.Errorf("cannot write %s: %w", c.File(), err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ch := range changes {
		ch.ref.staged = ch.new
		c.loaded[slices.Index(c.refs, ch.ref)] = ch.new // so that Reload does not try to apply it
	}
	return nil
}

// checkStaged validates the arguments of Stage. It returns the configuration that a restart would load
// once they and the live changes are saved.
func (c *Config) checkStaged(pairs []string, live []change) (next *Config, changes []change, err error) {
	if len(pairs) == 0 || len(pairs)%2 != 0 {
		return nil, nil, ErrPairs
	}
	if c.File() == "" {
		return nil, nil, fmt.Errorf("%s requires a restart, and the node has no configuration file: set --%[1]s in its command line", pairs[0])
	}
	if c.fileIsReadOnly() {
		return nil, nil, fmt.Errorf("%s requires a restart, and %s is read-only: edit it on the host", pairs[0], c.File())
	}
	if next, err = c.restarted(); err != nil {
		return nil, nil, fmt.Errorf("a restart would fail: correct %s first", faultPlaces(err))
	}
	for _, ch := range live {
		next.lookup(ch.name).v.Store(ch.new)
	}
	var atRestart []change
	for pair := range slices.Chunk(pairs, 2) {
		name, r := strings.ToLower(pair[0]), next.lookup(pair[0])
		switch {
		case !c.canStage(name):
			return nil, nil, &SetError{Setting: name, Reason: "this setting cannot be saved for a restart"}
		case r.from > fromFile:
			return nil, nil, fmt.Errorf("%s requires a restart, and %s overrides the configuration file: change it on the host", name, r.where)
		}
		v, err := next.parse(r, pair[1:], fromSet)
		if err != nil {
			return nil, nil, &SetError{Setting: name, Reason: err.Error()}
		}
		r.v.Store(v)
		atRestart = append(atRestart, change{ref: r, name: name, new: v})
		changes = append(changes, change{ref: c.lookup(name), name: name, old: c.lookup(name).Value(), new: v})
	}
	return next, changes, next.check(atRestart)
}
