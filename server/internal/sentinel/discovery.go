package sentinel

import (
	"strconv"
	"strings"

	"github.com/cachedserver/cached/protocol"
)

// subcommand is a subcommand of SENTINEL.
type subcommand struct {
	named bool // it takes the master's name
	run   func(*conn, request)
}

const subcommandNames = "GET-MASTER-ADDR-BY-NAME, MASTER, MASTERS, MYID, REPLICAS, SENTINELS and SLAVES"

var subcommands = map[string]subcommand{
	"get-master-addr-by-name": {true, (*conn).masterAddr},
	"master":                  {true, (*conn).master},
	"masters":                 {false, (*conn).masters},
	"myid":                    {false, func(c *conn, r request) { r.out.BulkString(c.id()) }},
	"replicas":                {true, (*conn).replicas},
	"slaves":                  {true, (*conn).replicas},
	"sentinels":               {true, (*conn).sentinels},
}

func (c *conn) sentinel(r request) {
	name := strings.ToLower(string(r.args[1]))
	sub, known := subcommands[name]
	switch {
	case !known:
		r.out.Error(errUnsupported("SENTINEL", r.args[1], subcommandNames))
	case sub.named && len(r.args) != 3, !sub.named && len(r.args) != 2:
		r.out.Error(protocol.WrongArity("sentinel|" + name))
	case !sub.named || string(r.args[2]) == c.name:
		sub.run(c, r)
	case name == "get-master-addr-by-name":
		r.out.NullArray()
	default:
		r.out.Error(errNoSuchMaster)
	}
}

func (c *conn) masterAddr(r request) {
	r.out.Array(2)
	bulks(r.out, r.view.master.host, strconv.Itoa(r.view.master.port))
}

func (c *conn) masters(r request) {
	r.out.Array(1)
	c.master(r)
}

func (c *conn) master(r request) {
	v := r.view
	record(r.out, c.name, v.master, "master", "role-reported", "master", "config-epoch", strconv.FormatUint(v.epoch, 10),
		"num-slaves", strconv.Itoa(len(c.listedReplicas(v))), "num-other-sentinels", strconv.Itoa(v.others), "quorum", strconv.Itoa((v.others+1)/2+1))
}

// listedReplicas returns none for most clients. They see the role of a master on every node, and reject that in a replica.
func (c *conn) listedReplicas(v *view) []instance {
	if c.stackExchange && c.Adapts() {
		return v.replicas
	}
	return nil
}

func (c *conn) replicas(r request) {
	replicas := c.listedReplicas(r.view)
	r.out.Array(len(replicas))
	for _, replica := range replicas {
		record(r.out, replica.addr(), replica, "slave")
	}
}

func (c *conn) sentinels(r request) {
	r.out.Array(len(r.view.sentinels))
	for _, peer := range r.view.sentinels {
		record(r.out, peer.id, peer, "sentinel")
	}
}

// record describes an instance. The first fields are in Redis's order, because Predis reads them by position.
func record(out *protocol.Writer, name string, i instance, flags string, more ...string) {
	if i.down {
		flags = "s_down," + flags
	}
	out.Map(5 + len(more)/2)
	bulks(out, "name", name, "ip", i.host, "port", strconv.Itoa(i.port), "runid", i.id, "flags", flags)
	bulks(out, more...)
}
