package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/expiry"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/cluster/remedy"
	"github.com/cachedserver/cached/cluster/symptom"
	"github.com/cachedserver/cached/internal/errcode"
)

const modeStandalone = "standalone"

// standaloneStatus is the status of a node outside a cluster. It is derived from INFO, so it
// works with every release. State and Problems have the same meaning as in cluster.Status.
type standaloneStatus struct {
	Mode       string            `json:"mode"`
	State      string            `json:"state"`
	Addr       string            `json:"addr"`
	Master     string            `json:"master,omitempty"`
	Uptime     int64             `json:"uptime_seconds"`
	Clients    int64             `json:"clients"`
	Keys       int64             `json:"keys"`
	MemoryUsed int64             `json:"memory_used"`
	MemoryMax  int64             `json:"memory_max"`
	Hits       int64             `json:"hits"`
	Misses     int64             `json:"misses"`
	Evicted    int64             `json:"evicted_keys"`
	Protected  float64           `json:"protected_ratio,omitempty"`
	Problems   []cluster.Problem `json:"problems"`
	Notes      []string          `json:"notes,omitempty"`
	Commands   remedy.List       `json:"commands,omitempty"`

	Certificates expiry.Set `json:"certificates,omitzero"`
}

// isStandalone reports whether err is a standalone node's reply to a cluster command.
func isStandalone(err error) bool {
	return errcode.Is(err, errcode.Standalone)
}

// nodeJSON returns the reply to a NODE subcommand. For STATUS on a standalone node, it returns
// a standaloneStatus instead of the node's error.
func (a *asked) nodeJSON(subcommand string) ([]byte, error) {
	r, err := a.ask("NODE", subcommand)
	if subcommand != "STATUS" || !isStandalone(err) {
		return r.Str, err
	}
	info, err := a.info("default", "tls")
	if err != nil {
		return nil, err
	}
	return json.Marshal(newStandaloneStatus(a.addr, info))
}

func newStandaloneStatus(addr string, info map[string]string) *standaloneStatus {
	s := &standaloneStatus{
		Mode: modeStandalone, State: "ok", Addr: addr, Problems: []cluster.Problem{},
		Uptime: number(info["uptime_in_seconds"]), Clients: number(info["connected_clients"]),
		MemoryUsed: number(info["used_memory"]), MemoryMax: number(info["maxmemory"]),
		Hits:    number(cmp.Or(info["cached_evictable_hits_total"], info["keyspace_hits"])),
		Misses:  number(cmp.Or(info["cached_evictable_misses_total"], info["keyspace_misses"])),
		Evicted: number(info["evicted_keys"]),
	}
	s.Protected, _ = strconv.ParseFloat(info["cached_memory_protected_ratio"], 64)
	for name, value := range info {
		if counts, ok := strings.CutPrefix(value, "keys="); ok && strings.HasPrefix(name, "db") {
			keys, _, _ := strings.Cut(counts, ",")
			s.Keys += number(keys)
		}
	}
	if host := info["master_host"]; host != "" {
		s.Master = net.JoinHostPort(host, info["master_port"])
	}
	const checkDisk = "check the node's log for the cause; the disk may be full or the --dir directory may not be writable"
	if info["loading"] == "1" {
		s.add(cluster.Problem{What: "the node is loading its data", Remedy: "wait for loading to finish", Down: true})
	}
	if info["aof_last_write_status"] == "err" {
		s.add(cluster.Problem{What: "the node cannot write its append-only log and refuses writes", Remedy: checkDisk, Down: true})
	}
	if info["rdb_last_bgsave_status"] == "err" {
		s.add(cluster.Problem{What: "the last snapshot failed, so the node may refuse writes (see stop-writes-on-bgsave-error)", Remedy: checkDisk})
	}
	if p, overloaded := overloadProblem(info); overloaded {
		s.add(p)
	}
	if p, down := linkProblem(info); down {
		s.add(p)
	}
	s.judgeCertificates(info)
	for _, f := range symptomsIn(info, s.Commands.Suggest) {
		if f.Advisory {
			s.Notes = append(s.Notes, f.What+". To fix this, "+f.Remedy)
		} else {
			s.add(cluster.Problem{What: f.What, Remedy: f.Remedy})
		}
	}
	return s
}

// symptomsIn returns the failures that the clients of a standalone node experience.
func symptomsIn(info map[string]string, suggest func(...string) string) []symptom.Finding {
	return symptom.Explain(map[string]symptom.Report{"": symptom.Report(info["cached_client_symptoms"])}, suggest)
}

// overloadProblem reports whether the node is short of CPU.
func overloadProblem(info map[string]string) (p cluster.Problem, overloaded bool) {
	source := overload.Source(info["cached_cpu_overload_source"])
	return cluster.Problem{What: source.Describe("the node"), Remedy: source.Remedy()}, info["cached_cpu_overloaded"] == "1"
}

// linkProblem reports whether the node is a replica that is disconnected from its master.
func linkProblem(info map[string]string) (p cluster.Problem, down bool) {
	p.What = "the replication link to " + net.JoinHostPort(info["master_host"], info["master_port"]) + " is down"
	p.Remedy = "check that the master is running, and check this node's log for the cause"
	return p, info["master_link_status"] == "down"
}

func (s *standaloneStatus) add(p cluster.Problem) {
	s.Problems = append(s.Problems, p)
	if p.Down {
		s.State = "down"
	} else if s.State == "ok" {
		s.State = "degraded"
	}
}

func (s *standaloneStatus) write(w io.Writer, look style) {
	fmt.Fprintf(w, "node        %s (standalone): %s\n", s.Addr, look.state(s.State))
	if s.Master != "" {
		fmt.Fprintf(w, "replica of  %s\n", s.Master)
	}
	fmt.Fprintf(w, "uptime      %s\n", time.Duration(s.Uptime)*time.Second)
	fmt.Fprintf(w, "clients     %d\n", s.Clients)
	if total := s.Hits + s.Misses; total > 0 {
		fmt.Fprintf(w, "hit ratio   %.1f %% of %d lookups\n", 100*float64(s.Hits)/float64(total), total)
	} else {
		fmt.Fprintln(w, "hit ratio   no lookups yet")
	}
	fmt.Fprintf(w, "data        %d keys\n", s.Keys)
	if s.MemoryMax > 0 {
		fmt.Fprintf(w, "memory      %s of %s\n", size(s.MemoryUsed), size(s.MemoryMax))
	} else {
		fmt.Fprintf(w, "memory      %s, no limit\n", size(s.MemoryUsed))
	}
	fmt.Fprintf(w, "evictions   %d keys\n", s.Evicted)
	writeProtected(w, s.Protected, "")
	writeNextExpiry(w, checkOwnCertificates(s.Certificates))
	writeProblems(w, s.Problems, look)
	writeNotes(w, s.Notes)
}
