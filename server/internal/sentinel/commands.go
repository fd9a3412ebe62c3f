package sentinel

import (
	"fmt"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/pubsub"
)

// maxSubscriptionBytes limits the memory that the subscriptions of one connection take.
const maxSubscriptionBytes = 64 << 10

// request is one command, with the view that it is answered from.
type request struct {
	args [][]byte
	out  *protocol.Writer
	view *view
}

type command struct {
	minArgs, maxArgs int // including the name; a maximum of 0 means no limit
	beforeLogin      bool
	whileSubscribed  bool
	credentials      func(args [][]byte) *credentials // returns nil if the call has none
	run              func(*conn, request)
}

type credentials struct{ user, password []byte }

var commands = map[string]command{
	"sentinel":     {minArgs: 2, run: (*conn).sentinel},
	"auth":         {minArgs: 2, maxArgs: 3, beforeLogin: true, credentials: credentialsOfAuth, run: (*conn).auth},
	"hello":        {beforeLogin: true, credentials: credentialsOfHello, run: (*conn).hello},
	"quit":         {beforeLogin: true, whileSubscribed: true, run: (*conn).quit},
	"ping":         {maxArgs: 2, whileSubscribed: true, run: (*conn).ping},
	"client":       {minArgs: 2, run: (*conn).client},
	"info":         {run: (*conn).info},
	"role":         {maxArgs: 1, run: (*conn).role},
	"subscribe":    {minArgs: 2, whileSubscribed: true, run: func(c *conn, r request) { c.subscribe(r, pubsub.Channels) }},
	"psubscribe":   {minArgs: 2, whileSubscribed: true, run: func(c *conn, r request) { c.subscribe(r, pubsub.Patterns) }},
	"unsubscribe":  {whileSubscribed: true, run: func(c *conn, r request) { c.unsubscribe(r, pubsub.Channels) }},
	"punsubscribe": {whileSubscribed: true, run: func(c *conn, r request) { c.unsubscribe(r, pubsub.Patterns) }},
}

func credentialsOfAuth(args [][]byte) *credentials {
	if len(args) == 3 {
		return &credentials{args[1], args[2]}
	}
	return &credentials{[]byte("default"), args[1]}
}

func (c *conn) auth(r request) {
	switch {
	case len(r.args) == 2 && c.password() == "" && !c.o.Users.Verify("default", r.args[1]):
		r.out.Error(protocol.ErrNoPassword)
	case c.login(credentialsOfAuth(r.args)):
		r.out.OK()
	default:
		r.out.Error(protocol.ErrWrongPass)
	}
}

func (c *conn) hello(r request) {
	if err := c.negotiate(r.args[1:]); err != nil {
		r.out.Error(err)
		return
	}
	r.out.SetProto(c.Proto())
	r.out.Map(6)
	bulks(r.out, "server", "redis", "version", c.o.RedisVersion, "proto")
	r.out.Int(int64(c.Proto()))
	r.out.BulkString("id")
	r.out.Uint(c.socket.ID())
	bulks(r.out, "mode", "sentinel", "modules")
	r.out.Array(0)
}

// helloOptions are the arguments of HELLO.
type helloOptions struct {
	proto       int64 // 0 if omitted
	credentials *credentials
	name        []byte
	named       bool
}

func parseHello(args [][]byte) (h helloOptions, err error) {
	if len(args) > 0 {
		var ok bool
		if h.proto, ok = protocol.ParseInt(args[0]); !ok {
			return h, protocol.ErrProtoNotInt
		}
		if h.proto != 2 && h.proto != 3 {
			return h, protocol.ErrNoProto
		}
		args = args[1:]
	}
	for len(args) > 0 {
		switch {
		case argv.Is(args[0], "AUTH") && len(args) >= 3:
			h.credentials, args = &credentials{args[1], args[2]}, args[3:]
		case argv.Is(args[0], "SETNAME") && len(args) >= 2:
			h.name, h.named, args = args[1], true, args[2:]
		default:
			return h, protocol.ErrSyntax
		}
	}
	return h, nil
}

func credentialsOfHello(args [][]byte) *credentials {
	h, _ := parseHello(args[1:]) // negotiate reports the error
	return h.credentials
}

// negotiate applies the arguments of HELLO.
func (c *conn) negotiate(args [][]byte) error {
	h, err := parseHello(args)
	switch {
	case err != nil:
		return err
	case h.credentials != nil && !c.login(h.credentials):
		return protocol.ErrWrongPass
	case !c.loggedIn:
		return protocol.ErrNoAuthHello
	}
	if h.named {
		c.clientName = string(h.name)
	}
	if h.proto != 0 {
		c.proto.Store(int32(h.proto))
	}
	return nil
}

func (c *conn) quit(r request) {
	r.out.OK()
	c.socket.CloseAfterFlush()
}

func (c *conn) ping(r request) {
	var message []byte
	if len(r.args) == 2 {
		message = r.args[1]
	}
	switch {
	case c.inSubscriberMode():
		r.out.Array(2)
		bulks(r.out, "pong", string(message))
	case len(r.args) == 2:
		r.out.Bulk(message)
	default:
		r.out.Simple("PONG")
	}
}

func (c *conn) client(r request) {
	switch sub, n := r.args[1], len(r.args); {
	case argv.Is(sub, "SETNAME") && n == 3:
		c.clientName = string(r.args[2])
		r.out.OK()
	case argv.Is(sub, "SETINFO") && n == 4:
		r.out.OK()
	case (argv.Is(sub, "TRACKING") || argv.Is(sub, "NO-EVICT") || argv.Is(sub, "NO-TOUCH")) && n >= 3:
		r.out.OK() // they have no effect here, but rueidis sends them on every connection
	case argv.Is(sub, "GETNAME") && n == 2 && c.clientName == "":
		r.out.Null()
	case argv.Is(sub, "GETNAME") && n == 2:
		r.out.BulkString(c.clientName)
	case argv.Is(sub, "ID") && n == 2:
		r.out.Uint(c.socket.ID())
	default:
		r.out.Error(errUnsupported("CLIENT", sub, "ID, GETNAME, SETNAME, SETINFO, TRACKING, NO-EVICT and NO-TOUCH"))
	}
}

func (c *conn) info(r request) {
	wants := func(section string) bool {
		for _, arg := range r.args[1:] {
			if argv.Is(arg, section) || argv.Is(arg, "ALL") || argv.Is(arg, "DEFAULT") || argv.Is(arg, "EVERYTHING") {
				return true
			}
		}
		return len(r.args) == 1
	}
	var sections []string
	if wants("SERVER") {
		_, port := c.o.Node.Ports(false)
		sections = append(sections, fmt.Sprintf("# Server\r\nredis_version:%s\r\nredis_mode:sentinel\r\nrun_id:%s\r\ntcp_port:%d\r\n",
			c.o.RedisVersion, c.o.RunID, port))
	}
	if wants("SENTINEL") {
		sections = append(sections, fmt.Sprintf("# Sentinel\r\nsentinel_masters:1\r\nsentinel_tilt:0\r\nmaster0:name=%s,status=ok,address=%s:%d,slaves=0,sentinels=%d\r\n",
			c.name, r.view.master.host, r.view.master.port, r.view.others+1))
	}
	r.out.Verbatim("txt", strings.Join(sections, "\r\n"))
}

func (c *conn) role(r request) {
	r.out.Array(2)
	r.out.BulkString("sentinel")
	r.out.Array(1)
	r.out.BulkString(c.name)
}

func (c *conn) subscribe(r request, kind pubsub.Kind) {
	for _, name := range r.args[1:] {
		if c.subscriber.Bytes()+int64(len(name)) > maxSubscriptionBytes {
			r.out.Error(errSubscriptions)
			return
		}
		c.subscriber.Add(kind, string(name))
		c.confirm(r, name)
	}
}

func (c *conn) unsubscribe(r request, kind pubsub.Kind) {
	names := r.args[1:]
	if len(names) == 0 {
		for _, name := range c.subscriber.Names(kind) {
			names = append(names, []byte(name))
		}
	}
	if len(names) == 0 {
		c.confirm(r, nil)
	}
	for _, name := range names {
		c.subscriber.Remove(kind, string(name))
		c.confirm(r, name)
	}
}

// confirm replies to a change of one subscription. name is nil if there was nothing to unsubscribe from.
func (c *conn) confirm(r request, name []byte) {
	r.out.Push(3)
	r.out.BulkString(strings.ToLower(string(r.args[0])))
	if name == nil {
		r.out.Null()
	} else {
		r.out.Bulk(name)
	}
	r.out.Int(int64(c.subscriptions()))
}

func (c *conn) subscriptions() int {
	return c.subscriber.Count(pubsub.Channels) + c.subscriber.Count(pubsub.Patterns)
}

// inSubscriberMode reports whether RESP2 restricts the connection to pub/sub commands.
func (c *conn) inSubscriberMode() bool { return c.Proto() == 2 && c.subscriptions() > 0 }

func bulks(out *protocol.Writer, words ...string) {
	for _, word := range words {
		out.BulkString(word)
	}
}
