// Package info implements INFO and MEMORY.
//
// A request is answered in three steps. Select turns the arguments into a set of sections, the
// caller fills a Snapshot with the values of those sections, and Snapshot.Render formats them.
// Rendering takes no lock of the node. All field names and formats are in this package; the metrics
// of the HTTP port are derived from the same fields.
package info

import (
	"strings"
	"sync"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/stats"
)

// RedisVersion is the Redis release that cached is compatible with. Clients use it to choose commands.
const RedisVersion = "7.4.7"

// Sections is a set of INFO sections.
type Sections uint32

// The sections of INFO.
const (
	SectionServer Sections = 1 << iota
	SectionClients
	SectionMemory
	SectionPersistence
	SectionStats
	SectionReplication
	SectionCPU
	SectionModules
	SectionCommandstats
	SectionErrorstats
	SectionLatencystats
	SectionCluster
	SectionKeyspace
	SectionPrefixes
	SectionMirrors
	SectionPartitions
	SectionWaitstats
	SectionDatabases
	SectionTLS

	allSections     = SectionTLS<<1 - 1
	defaultSections = allSections &^ (SectionCommandstats | SectionLatencystats | SectionPrefixes | SectionMirrors | SectionPartitions | SectionWaitstats | SectionDatabases | SectionTLS)
)

// sections is in the order of the reply.
var sections = []struct {
	id    Sections
	name  string
	write func(*Snapshot, *fields)
}{
	{SectionServer, "Server", (*Snapshot).writeServer},
	{SectionClients, "Clients", (*Snapshot).writeClients},
	{SectionMemory, "Memory", (*Snapshot).writeMemory},
	{SectionPersistence, "Persistence", (*Snapshot).writePersistence},
	{SectionStats, "Stats", (*Snapshot).writeStats},
	{SectionReplication, "Replication", (*Snapshot).writeReplication},
	{SectionCPU, "CPU", (*Snapshot).writeCPU},
	{SectionModules, "Modules", func(*Snapshot, *fields) {}},
	{SectionCommandstats, "Commandstats", (*Snapshot).writeCommandstats},
	{SectionErrorstats, "Errorstats", (*Snapshot).writeErrorstats},
	{SectionLatencystats, "Latencystats", (*Snapshot).writeLatencystats},
	{SectionCluster, "Cluster", (*Snapshot).writeCluster},
	{SectionKeyspace, "Keyspace", (*Snapshot).writeKeyspace},
	{SectionPrefixes, "Prefixes", (*Snapshot).writePrefixes},
	{SectionMirrors, "Mirrors", (*Snapshot).writeMirrors},
	{SectionPartitions, "Partitions", (*Snapshot).writePartitions},
	{SectionWaitstats, "Waitstats", (*Snapshot).writeWaitstats},
	{SectionDatabases, "Databases", (*Snapshot).writeDatabases},
	{SectionTLS, "TLS", (*Snapshot).writeTLS},
}

// Select returns the sections with the given names, ignoring case and unknown names. "all",
// "everything" and "default" name sets of sections. No names at all mean "default".
func Select(names ...string) (set Sections) {
	if len(names) == 0 {
		return defaultSections
	}
	for _, name := range names {
		name = strings.ToLower(name)
		for _, s := range sections {
			if name == "all" || name == "everything" || strings.EqualFold(name, s.name) || name == "default" && defaultSections.Has(s.id) {
				set |= s.id
			}
		}
	}
	return set
}

// Has reports whether the set contains any of the given sections.
func (set Sections) Has(s Sections) bool { return set&s != 0 }

// Render formats the given sections.
func (s *Snapshot) Render(set Sections) (out []stats.Section) {
	f := fields{record: true}
	for _, section := range sections {
		if set.Has(section.id) {
			f.buf, f.list = f.buf[:0], nil
			section.write(s, &f)
			out = append(out, stats.Section{Name: section.name, Fields: f.list})
		}
	}
	return out
}

// reply writes the given sections as the reply of INFO.
func (s *Snapshot) reply(out *protocol.Writer, set Sections) {
	f := replyBuffers.Get().(*fields)
	defer replyBuffers.Put(f)
	if text := s.replyText(f, set); out.Proto() == 2 {
		out.Bulk(text) // the same as Verbatim, without a copy
	} else {
		out.Verbatim("txt", string(text))
	}
}

// replyText formats the given sections in the buffer of f.
func (s *Snapshot) replyText(f *fields, set Sections) []byte {
	f.buf = f.buf[:0]
	for _, section := range sections {
		if !set.Has(section.id) {
			continue
		}
		if len(f.buf) > 0 {
			f.buf = append(f.buf, lineEnd...)
		}
		f.buf = append(f.buf, "# "+section.name+lineEnd...)
		section.write(s, f)
	}
	return f.buf
}

var replyBuffers = sync.Pool{New: func() any { return new(fields) }}
