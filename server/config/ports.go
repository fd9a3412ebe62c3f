package config

import "cmp"

// Distances of derived ports from the base port. The sum of the default ones for http,
// 9121, is where exporters of Redis are scraped.
const (
	busOffset  = 10000
	httpOffset = 2742
)

func (v view) basePort() int64 {
	return cmp.Or(v.int("port"), v.c.formerPort.Load(), v.int("tls-port"))
}

// KeepBasePort sets the result of BasePort for a cluster member that has closed its unencrypted port.
func (c *Config) KeepBasePort(port int) { c.formerPort.Store(int64(port)) }

// BasePort returns the port from which the default ports and the name of the cluster directory are derived.
// It is the first of port, the argument of KeepBasePort and tls-port that is not 0.
func (c *Config) BasePort() int { return int(c.view().basePort()) }

// BusPort is where nodes of a cluster talk to each other.
func (c *Config) BusPort() int {
	v := c.view()
	return int(cmp.Or(v.int("bus-port"), v.basePort()+busOffset))
}

// HTTPBind is the address of the http port, as a word of bind.
func (c *Config) HTTPBind() string { return c.view().httpBind() }

func (v view) httpBind() string {
	for _, setting := range []string{"http-bind", "bind"} {
		if words := v.value(setting).Words(); len(words) > 0 {
			return words[0]
		}
	}
	return "127.0.0.1"
}

// HTTPPort is where figures and health are shown, 0 for nowhere. derived: nobody asked
// for this one.
func (c *Config) HTTPPort() (port int, derived bool) { return c.view().httpPort() }

func (v view) httpPort() (port int, derived bool) {
	if port := v.int("http-port"); port >= 0 {
		return int(port), false
	}
	base := v.basePort()
	if base == 0 || base+httpOffset > 65535 {
		return 0, true
	}
	return int(base) + httpOffset, true
}
