package server

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/stats"
)

// redisVersion is the Redis whose commands and figures this server has; clients
// choose what they may send by it.
const redisVersion = "7.2.4"

// infoSection is one paragraph of INFO: its heading, whether a plain INFO shows
// it, and who writes it.
type infoSection struct {
	name  string
	plain bool
	write func(*infoView, *fields)
}

// infoSections in the order of the reply.
var infoSections = []infoSection{
	{"Server", true, (*infoView).server},
	{"Clients", true, (*infoView).clients},
	{"Memory", true, (*infoView).memory},
	{"Persistence", true, (*infoView).persistence},
	{"Stats", true, (*infoView).stats},
	{"Replication", true, (*infoView).replication},
	{"CPU", true, (*infoView).cpu},
	{"Modules", true, (*infoView).modules},
	{"Commandstats", false, (*infoView).commandstats},
	{"Errorstats", true, (*infoView).errorstats},
	{"Latencystats", false, (*infoView).latencystats},
	{"Cluster", true, (*infoView).cluster},
	keyspaceSection,
	{"Prefixes", false, (*infoView).prefixes},
	{"Mirrors", false, (*infoView).mirrors},
	{"Partitions", false, (*infoView).partitions},
}

// keyspaceSection has figures of all nodes where a client asks for it in a cluster.
var keyspaceSection = infoSection{"Keyspace", true, (*infoView).keyspace}

// Info returns the sections asked for by name; "default" (or none), "all" and
// "everything" are sets of sections. The metrics of the http port derive from it.
func (srv *Server) Info(names ...string) []stats.Section {
	v := srv.look()
	v.dashboard = true
	return v.sections(names)
}

func (v *infoView) sections(names []string) []stats.Section {
	var out []stats.Section
	for _, s := range infoSections {
		if !s.wanted(names) {
			continue
		}
		var f fields
		s.write(v, &f)
		out = append(out, stats.Section{Name: s.name, Fields: f})
	}
	return out
}

// infoIsUnlocked tells whether INFO is asked only for sections that have nothing of the
// keyspace. In a cluster the figures of replication come from its partitions.
func infoIsUnlocked(caller *session, args [][]byte) bool {
	names := argv.Strings(args[1:])
	return !slices.ContainsFunc(infoSections, func(s infoSection) bool {
		return s.wanted(names) && s.name != "Server" && (s.name != "Replication" || caller.srv.shards != nil)
	})
}

func (s infoSection) wanted(names []string) bool {
	for _, n := range names {
		switch strings.ToLower(n) {
		case "all", "everything", strings.ToLower(s.name):
			return true
		case "default":
			if s.plain {
				return true
			}
		}
	}
	return len(names) == 0 && s.plain
}

// infoText is INFO's reply.
func infoText(sections []stats.Section) string {
	const end = "\x0d\x0a"
	var b strings.Builder
	for i, s := range sections {
		if i > 0 {
			b.WriteString(end)
		}
		b.WriteString("# " + s.Name + end)
		for _, f := range s.Fields {
			b.WriteString(f.Name + ":" + f.Value + end)
		}
	}
	return b.String()
}

// fields collects a section's lines.
type fields []stats.Field

func (f *fields) text(name, value string) { *f = append(*f, stats.Field{Name: name, Value: value}) }

func (f *fields) format(name, format string, args ...any) {
	f.text(name, fmt.Sprintf(format, args...))
}

// ints writes pairs of a name and an integer.
func (f *fields) ints(pairs ...any) {
	for i := 0; i < len(pairs); i += 2 {
		f.format(pairs[i].(string), "%d", pairs[i+1])
	}
}

// zeros writes fields that are 0 for as long as the server lacks what they count.
func (f *fields) zeros(names ...string) {
	for _, n := range names {
		f.text(n, "0")
	}
}

// bytes writes a size and, as name_human, the same for people.
func (f *fields) bytes(name string, n int64) {
	f.ints(name, n)
	f.text(name+"_human", human(n))
}

// ratio writes a / b with two decimals.
func (f *fields) ratio(name string, a, b int64) {
	f.format(name, "%.2f", float64(a)/float64(max(b, 1)))
}

// human writes a size as Redis does: "1.50M".
func human(n int64) string {
	units := []string{"K", "M", "G", "T", "P"}
	if n < 1024 {
		return strconv.FormatInt(n, 10) + "B"
	}
	v, i := float64(n)/1024, 0
	for v >= 1024 && i < len(units)-1 {
		v, i = v/1024, i+1
	}
	return fmt.Sprintf("%.2f%s", v, units[i])
}
