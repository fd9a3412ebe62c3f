package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// intros say how each chapter was measured.
var intros = map[string]string{
	"steady":   "A look-aside client sends the same requests to every deployment, and measures after ten turnovers. The traces are credited in [eviction.md](eviction.md).",
	"failover": "All deployments receive the same requests in lockstep. One cluster node is killed and restarted in the middle.",
	"throughput": "`redis-benchmark` against each server in turn, order changing from pair to pair, both servers running all the time. " +
		"100,000 keys, all present. CPU is the processor time of all of the server's threads, user and system (`/proc/PID/task/*/schedstat`), per operation; p99 is redis-benchmark's. " +
		"Figures are medians over the pairs, ratios medians of the pairs' ratios; under 15 % apart is noise.",
	"families":  "As above, for commands of collections, which grow from nothing during a run or are emptied by it; 10 keys in an MSET or MGET.",
	"documents": "JSON documents and Bloom filters beside the plain commands that a program would otherwise use, both on one cached, in turn. The documents of 1 KB are orders of a shop, no two the same.",
	"scripts":   "As above, for EVALSHA. Of the locks to release 7 in 10 are held. The loop of 5,000 HSET takes milliseconds: a server that runs scripts on different keys at the same time does more of them a second.",
	"idle":      "Connections each do one 1 KiB SET and GET and then nothing. Growth of the server's resident memory per connection; the kernel's socket memory is not in it.",
	"perkey": "Keys of 20 bytes loaded by one pipelined connection; resident memory less that of the empty server, per key, after a pause for the server to settle. " +
		"Both servers with a bound far away, expiry and an eviction policy on.",
	"drift": "`maxmemory 200mb`; 2 M keys are written with 64-byte values, all overwritten with 200 bytes, then with 90. RSS is the highest seen, sampled every 50 ms.",
	"stalls": "One connection sends GET every millisecond and notes how long the reply took, while another makes trouble; requests that could not be sent during a pause are counted as having waited. " +
		"On a machine this small part of what is seen is the scheduler's.",
	"trace": "Look-aside replay over the wire: one connection, GET, on a miss SET with the trace's size, which travels with the next GET. " +
		"Redis with the better of allkeys-lru and allkeys-lfu.",
	"cluster": "Three nodes of a cluster with the default settings beside a Redis primary with two replicas, all on this machine, one client of one thread, the same 100,000 keys unless another number is given. " +
		"`redis-benchmark` cannot send WAIT, or ask a node that does not lead; the client of the other rows can, and does half as much again as redis-benchmark on this machine, so that more is left to the servers. " +
		"Keys are chosen so that the node asked leads them, unless a row says otherwise. A SET and its WAIT 1 count as one. A client that makes one request at a time sends WAIT when the SET has been answered; \"sent along\" is both in one write, a pipeline of two. Pipelined rows take three times the pairs, as their p99 scatters. " +
		"The relay shows what this machine allows: one leader passes the clients' bytes to two followers, and answers when one has them. " +
		"Rows that say so have all keys in one partition, beside a cluster with 16; each key is sent to its leader.",
	"distance": "As above, but each server has a network namespace of its own, and every packet between two of them arrives late, in each direction. The client's packets do not. " +
		"A thread of the benchmark holds the packets back; it shares the processors, and is not among the servers' processor time. " +
		"Redis without WAIT, which no delay slows, stands in benchmarks.json.",
	"large": "The probe of \"Stalls\", while another connection sends one command. A string is stored where it was received; a field of a hash is copied while its stripe is locked.",
	"sdk":   "Package `client` in the benchmark's process, values of 100 bytes. A hit also brings the value's age, and the right to load it if it is missing.",
	"transactions": "Three nodes as above, 16 partitions. The second key of each request lies anywhere; beside it, both have one `{tag}`, in the same cluster. " +
		"With a delay the second key lies in a higher partition that another node leads, so that the node asked coordinates: the ratio counts round trips.",
	"durable": "`appendonly yes` on both sides: a node beside a Redis, and three nodes beside a Redis primary with two replicas, which answers before they have a write. The client is that of \"Three nodes\".",
	"mirrors": "Three nodes mirror sessions of 100 B to a cluster of one node. Every 20 ms a session is written whose way is timed: until the other cluster has it, as a client sees who asks every 20 ms. " +
		"Then the clusters are apart for ten minutes while sessions are changed again and again; all nodes have `maxmemory 512mb`.",
	"unmirrored": "Three nodes that mirror a prefix beside three that have no mirror. No key that is written has the prefix.",
	"idlenodes":  "Three nodes beside a Redis primary with two replicas, 12 s after their start, without clients. Both are measured in the same periods of 6 s.",
	"join": "Three nodes hold 1 GiB of 1 KiB values, three copies of each; 50 connections send GET and SET of 100 B at fixed times, 30 % of what the cluster can do, whether or not earlier answers have come. " +
		"Then a fourth node is started, and the time is taken until it has its share. Latencies count from the time at which a call was to be sent. At the end all keys must have the last value acknowledged, and all replicas of each partition the same content. " +
		"In turn with that, a third replica joins a Redis primary under the same load, without disk, delay or compression. Figures are medians over the pairs.",
}

func (r *report) markdown() string {
	var b strings.Builder
	b.WriteString("# Benchmarks\n\nWritten by `make bench`; not to be edited. Goals and the figures of every run: [benchmarks.json](benchmarks.json).\n\n")
	m := r.Machine
	fmt.Fprintf(&b, "%s, %d cores, %d GB, %s, %s; Redis %s, memcached %s, all from Debian, one process each on loopback, client and server on the same machine.",
		m.CPU, m.Cores, m.MemoryGB, m.Kernel, m.Go, m.Redis, m.Mem)
	if r.Quick {
		b.WriteString(" A quick run: fewer pairs and fewer keys than `make bench` takes.")
	}
	if r.Note != "" {
		b.WriteString(" " + sentence(r.Note))
	}
	b.WriteString("\n\nA cell is the ratio of cached to its peer, then both figures. The peer is Redis unless the row names another.\n")
	for _, c := range chapters() {
		r.chapter(&b, c.name)
	}
	r.writeMissed(&b)
	list(&b, "Not measured", r.Skipped)
	return b.String()
}

// charts returns the page's SVG images by relative path.
func (r *report) charts() map[string]string {
	charts := map[string]string{}
	if r.Failover != nil {
		charts[failoverChart] = r.Failover.chart()
	}
	return charts
}

func sentence(note string) string { return strings.ToUpper(note[:1]) + note[1:] + "." }

func list(b *strings.Builder, title string, items []string) {
	if len(items) == 0 {
		return
	}
	fmt.Fprintf(b, "\n## %s\n\n", title)
	for _, s := range items {
		fmt.Fprintf(b, "- %s\n", s)
	}
}

// line is one line of a chapter's table: what was measured beside one peer.
type line struct {
	what, peer string
	rows       []row // of one unit each
}

// inJSON are rows that only benchmarks.json has: they say the same as others, by another client or peer.
func inJSON(w row) bool {
	return strings.HasPrefix(w.What, "redis-benchmark, ") || w.Chapter == "distance" && w.PeerIs == "redis" ||
		strings.HasPrefix(w.What, "SET 100 B") && strings.HasSuffix(w.What, ", 1 ms between nodes") && !strings.Contains(w.What, "pipeline") && w.PeerIs == withWait
}

// lines puts the rows of a chapter that tell of one thing and one peer into one line.
// units counts the lines that have a unit.
func (r *report) lines(chapter string) (lines []line, units map[string]int) {
	units = map[string]int{}
	for _, w := range r.Rows {
		if w.Chapter != chapter || inJSON(w) {
			continue
		}
		units[w.Unit]++
		last := len(lines) - 1
		if last < 0 || lines[last].what != w.What || w.PeerIs != "" && lines[last].peer != w.PeerIs {
			lines = append(lines, line{what: w.What, peer: w.PeerIs})
			last++
		}
		lines[last].rows = append(lines[last].rows, w)
	}
	return lines, units
}

// chapter writes the figures that stand alone, then a table of those that several lines have.
func (r *report) chapter(b *strings.Builder, name string) {
	lines, units := r.lines(name)
	own := map[string]string{"steady": steadyTables(r.Steady), "failover": r.Failover.markdown()}[name]
	if len(lines) == 0 && own == "" {
		return
	}
	fmt.Fprintf(b, "\n## %s\n\n%s", title(name), intros[name])
	if m, other := r.Machines[name]; other {
		fmt.Fprintf(b, " Measured on another machine: %s, %d cores, %s.", m.CPU, m.Cores, m.Kernel)
	}
	if note := r.Notes[name]; note != "" {
		b.WriteString(" " + sentence(note))
	}
	b.WriteString("\n" + own)
	alone := len(units) > 1 && !slices.ContainsFunc(lines, func(l line) bool { return len(l.rows) > 1 })
	var columns []string
	head := "\n| what | figure |\n|---|---|\n"
	for _, l := range lines {
		for _, w := range l.rows {
			if alone || units[w.Unit] == 1 {
				fmt.Fprintf(b, "%s| %s | %s %s |\n", head, noted(w), cell(w), w.Unit)
				head = ""
			} else if !slices.Contains(columns, w.Unit) {
				columns = append(columns, w.Unit)
			}
		}
	}
	if len(columns) == 0 {
		return
	}
	fmt.Fprintf(b, "\n| what | %s |\n|---|%s\n", strings.Join(columns, " | "), strings.Repeat("--:|", len(columns)))
	for _, l := range lines {
		l.write(b, columns)
	}
}

func (l line) write(b *strings.Builder, columns []string) {
	cells := make([]string, len(columns))
	for _, w := range l.rows {
		if i := slices.Index(columns, w.Unit); i >= 0 {
			cells[i] = cell(w)
		}
	}
	if strings.Join(cells, "") == "" {
		return
	}
	what := l.what
	if l.peer != "" && l.peer != "redis" {
		what += " (peer: " + l.peer + ")"
	}
	fmt.Fprintf(b, "| %s | %s |\n", what, strings.Join(cells, " | "))
}

func noted(w row) string {
	if w.Note == "" {
		return w.What
	}
	return w.What + " (" + w.Note + ")"
}

func cell(w row) string {
	if w.Peer == 0 {
		return number(w.Ours)
	}
	return fmt.Sprintf("%.2f (%s, %s)", w.Ratio, number(w.Ours), number(w.Peer))
}

func title(name string) string {
	return map[string]string{
		"throughput": "Throughput and processor time", "families": "Collections", "documents": "JSON and Bloom filters", "scripts": "Scripts", "idle": "Idle connections", "perkey": "Memory per key",
		"drift": "Drifting sizes under a bound", "stalls": "Stalls", "trace": "Hit ratio over the wire", "cluster": "Three nodes",
		"distance": "Three nodes with a delay between them", "large": "Large values", "sdk": "The Go client", "transactions": "Transactions over two partitions", "durable": "Writes on disk", "idlenodes": "Idle nodes", "join": "A fourth node joins", "mirrors": "Copies in another cluster",
		"steady": "Hit ratio of a full cache", "failover": "Hit ratio during a failover",
		"unmirrored": "Other keys beside a mirror",
	}[name]
}

func number(v float64) string {
	switch a := math.Abs(v); {
	case v == 0:
		return "0"
	case a >= 1000:
		return grouped(strconv.FormatFloat(v, 'f', 0, 64))
	case a >= 10:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.2f", v)
	}
}

// grouped puts a comma before each three digits of a number of four or more.
func grouped(digits string) string {
	if len(digits) <= 3 {
		return digits
	}
	return grouped(digits[:len(digits)-3]) + "," + digits[len(digits)-3:]
}
