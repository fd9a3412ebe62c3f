package access

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
)

// Users of the cache, one for each role.
const (
	Web      = "web"    // web servers
	Worker   = "worker" // workers
	Edge     = "edge"   // CDN edges
	Ops      = "ops"    // the operations page
	Mirror   = "mirror" // the other region's nodes, which bring its sessions
	Admin    = "admin"  // people who look inside
	Sessions = "session:"
)

// user is one of them, with its rights in the words of ACL SETUSER.
type user struct{ name, may string }

// users are all. The default one is off: a connection may do nothing before it has logged in.
func users(space string) []user {
	const (
		// connect is what the client asks on its own behalf.
		connect = " resetchannels &cached:* +@connection +time +cluster|slots +cluster|shards +subscribe"
		// values is any use of values whose keys are known. Keys cannot be listed, nor all deleted.
		values = connect + " +@read +@write +@scripting -@keyspace +del +exists +pexpire +pttl -@dangerous"
		// checks lets queues, locks and sessions find out whether their keys can be evicted.
		checks = " +prefix|list +info"
	)
	return []user{
		{Web, "~" + space + "* ~" + Sessions + "*" + values + checks},
		{Worker, "~" + space + "*" + values + checks},
		{Edge, "~" + space + "cdn*" + values},
		{Ops, "~ops:* ~exercise:* %R~" + space + "workers:*" + values + checks + " +node|status +prefix|setdb +mirror|add +mirror|list"},
		{Mirror, "~" + Sessions + "* +mirror|apply +mirror|drop +mirror|invalidate +mirror|tag +scan +select +info +prefix|list"},
		{Admin, "~* &* +@all"},
	}
}

// configure writes what all nodes are started with.
func (d Dir) configure(space string) error {
	secret, err := os.ReadFile(d.file(nodeSecret))
	if err != nil {
		return err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "# Written at each start of the site.\n")
	fmt.Fprintf(&b, "port 0\ntls-auth-clients no\ntls-replication yes\n")
	fmt.Fprintf(&b, "tls-cert-file %q\ntls-key-file %q\ntls-ca-cert-file %[1]q\n", d.file(certificate), d.file(privateKey))
	fmt.Fprintf(&b, "cluster-secret %s\nencryption-key-file %q\n", secret, d.file(fileKeys))
	fmt.Fprintf(&b, "user default off\n")
	for _, u := range users(space) {
		password, err := os.ReadFile(d.Password(u.name))
		if err != nil {
			return err
		}
		fmt.Fprintf(&b, "user %s on #%x %s\n", u.name, sha256.Sum256(password), u.may)
	}
	return os.WriteFile(d.Config(), []byte(b.String()), 0o600)
}
