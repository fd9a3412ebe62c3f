package overview

import (
	"cmp"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/expiry"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/cluster/remedy"
	"github.com/cachedserver/cached/cluster/symptom"
)

// ModeStandalone is the Mode of a Standalone.
const ModeStandalone = "standalone"

// Standalone is the status of a node outside a cluster. It is derived from INFO, so it
// works with every release. State and Problems have the same meaning as in cluster.Status.
type Standalone struct {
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

// NewStandalone derives the status of the node at addr from the fields of INFO.
func NewStandalone(addr string, info map[string]string) *Standalone {
	s := &Standalone{
		Mode: ModeStandalone, State: "ok", Addr: addr, Problems: []cluster.Problem{},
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
	if p, overloaded := OverloadProblem(info); overloaded {
		s.add(p)
	}
	if p, down := LinkProblem(info); down {
		s.add(p)
	}
	s.judgeCertificates(info)
	for _, f := range SymptomsIn(info, s.Commands.Suggest) {
		if f.Advisory {
			s.Notes = append(s.Notes, f.What+". To fix this, "+f.Remedy)
		} else {
			s.add(cluster.Problem{What: f.What, Remedy: f.Remedy})
		}
	}
	return s
}

// SymptomsIn returns the failures that the clients of a standalone node experience.
func SymptomsIn(info map[string]string, suggest func(...string) string) []symptom.Finding {
	return symptom.Explain(map[string]symptom.Report{"": symptom.Report(info["cached_client_symptoms"])}, suggest)
}

// OverloadProblem reports whether the node is short of CPU.
func OverloadProblem(info map[string]string) (p cluster.Problem, overloaded bool) {
	source := overload.Source(info["cached_cpu_overload_source"])
	return cluster.Problem{What: source.Describe("the node"), Remedy: source.Remedy()}, info["cached_cpu_overloaded"] == "1"
}

// LinkProblem reports whether the node is a replica that is disconnected from its master.
func LinkProblem(info map[string]string) (p cluster.Problem, down bool) {
	p.What = "the replication link to " + net.JoinHostPort(info["master_host"], info["master_port"]) + " is down"
	p.Remedy = "check that the master is running, and check this node's log for the cause"
	return p, info["master_link_status"] == "down"
}

func (s *Standalone) add(p cluster.Problem) {
	s.Problems = append(s.Problems, p)
	if p.Down {
		s.State = "down"
	} else if s.State == "ok" {
		s.State = "degraded"
	}
}

// CertificatesIn reads the TLS section of INFO. It dates an expired certificate to the present, because INFO reports 0 seconds.
func CertificatesIn(info map[string]string) (set expiry.Set) {
	for _, r := range set.Roles() {
		if serial := info[r.Field+"_serial"]; serial != "" && serial != "none" {
			r.Serial, r.NotAfter = serial, time.Unix(time.Now().Unix()+number(info[r.Field+"_expires_in_seconds"]), 0).UTC()
		}
	}
	return set
}

// CheckOwnCertificates reports when the certificates of a standalone node expire.
func CheckOwnCertificates(set expiry.Set) []expiry.Finding {
	return expiry.Check(map[string]expiry.Set{"this node": set}, time.Now())
}

// judgeCertificates adds the same problems and notes as a cluster does.
func (s *Standalone) judgeCertificates(info map[string]string) {
	s.Certificates = CertificatesIn(info)
	for _, f := range CheckOwnCertificates(s.Certificates) {
		if f.Failing {
			s.add(cluster.Problem{What: f.What, Remedy: f.Remedy})
		} else if f.Due {
			s.Notes = append(s.Notes, f.What+": "+f.Remedy)
		}
	}
}

func number(text string) int64 { n, _ := strconv.ParseInt(text, 10, 64); return n }
