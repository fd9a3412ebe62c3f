package server

import (
	"path/filepath"
	"strconv"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/config"
)

// waitForFirstNode is how long a node that joins waits to be told how many partitions there are. It
// can take no other number afterwards, until it is started again.
const waitForFirstNode = 3 * time.Second

// partitions is how many the node's keyspace has: those of the cluster that it will be
// one of, whatever the configuration says.
func (srv *Server) partitions() int {
	want := int(srv.config.Int("partitions"))
	secure, err := srv.certs.ForBus()
	if err != nil {
		return want // OpenCluster tells why
	}
	o := cluster.Options{
		Logger: srv.logger, Name: srv.config.String("cluster-name"), Bind: []string{busHost(srv.config.Words("bind"))},
		Join: srv.config.Join(), Dir: srv.clusterDir(), TLS: secure, Secrets: srv.clusterSecrets(), Passwords: srv.nodePasswords(),
	}
	has, known := cluster.PartitionsOf(o)
	// The first node may be starting beside this one, which was not told the number either.
	waits := len(o.Join) > 0 && !srv.config.Given("partitions") && srv.config.Int("bootstrap-expect") == 0
	for end := time.Now().Add(waitForFirstNode); waits && !known && time.Now().Before(end); {
		time.Sleep(200 * time.Millisecond)
		has, known = cluster.PartitionsOf(o)
	}
	if !known || has == want {
		return want
	}
	srv.logger.Warn("ignoring --partitions because the partition count was fixed when the cluster was created", "partitions", has, "configured", want)
	if err := srv.config.Put("partitions", strconv.Itoa(has)); err != nil {
		srv.logger.Error("cannot update the partitions setting on this node; CONFIG GET will not show the cluster's actual partition count", "err", err)
	}
	return has
}

// clusterDir is where the node keeps who it is; "": nowhere.
func (srv *Server) clusterDir() string {
	if port := srv.config.BasePort(); port > 0 {
		return filepath.Join(srv.config.String("dir"), config.ClusterFolder+strconv.Itoa(port))
	}
	return ""
}
