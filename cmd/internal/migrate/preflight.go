package migrate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/command"
)

// preflight checks that both sides accept the commands of a migration, before anything is copied
// or deleted. It inspects every server that will receive commands, and reports all obstacles together.
type preflight struct {
	*migration
	servers     []*inspection
	libraries   bool // the source has function libraries
	readThrough bool // the source is cached, so it can have read-through keys
}

// comparisonReads are the commands with which the comparison reads both sides.
var comparisonReads = []string{
	"PEXPIRETIME KEY", "TYPE KEY", "GETRANGE KEY 0 0", "LRANGE KEY 0 0", "ZRANGE KEY 0 0", "SSCAN KEY 0", "HSCAN KEY 0", "XRANGE KEY - +",
}

// checkAccess returns a permanent error if a server refuses a command that the migration needs.
func (m *migration) checkAccess() error {
	p := &preflight{migration: m}
	defer func() {
		for _, in := range p.servers {
			in.close()
		}
	}()
	if err := p.inspectSide("source", m.From, p.probeSource); err != nil {
		return err
	}
	if err := p.inspectSide("target", m.To, p.probeTarget); err != nil {
		return err
	}
	p.compareRetention()
	return p.report()
}

// compareRetention warns of every target node with weaker persistence settings than a source node. The warnings
// about eviction follow during the copy, when the keys are known.
func (p *preflight) compareRetention() {
	for _, from := range slices.Backward(p.servers) { // so that the given servers come last
		for _, to := range slices.Backward(p.servers) {
			if from.side != "source" || to.side != "target" || from.retention == nil || to.retention == nil {
				continue
			}
			p.retention.Source, p.retention.Target = *from.retention, *to.retention
			to.warnings = withNew(to.warnings, []string{retention.DiskWarning(*from.retention, *to.retention, p.Databases.Targets())})
		}
	}
	p.chooseHome()
}

// withCutoverObstacle completes the report of checkAccess, so that the operator can fix everything at once.
func (a *attempt) withCutoverObstacle(report error) error {
	if !isPermanent(report) {
		return report
	}
	var err error
	if a.source, err = a.openSource(); err != nil {
		return report
	}
	defer a.source.close()
	if err := a.checkCutover(); isPermanent(err) {
		return permanent("%w\nAlso, %w", report, err)
	}
	return report
}

// inspectSide inspects the given server, and then the other servers that it names.
func (p *preflight) inspectSide(side string, e Endpoint, inspect func(*inspection, fields) error) error {
	seed, info, err := p.connect(side, e.Addr, e)
	var others []string
	if err == nil {
		others, err = seed.otherServers(info)
	}
	if err == nil && mode(info) != "sentinel" { // which is refused later, with advice
		err = inspect(seed, info)
	}
	if err != nil {
		return fmt.Errorf("cannot use the %s: %w", side, err)
	}
	for _, addr := range others {
		in, info, err := p.connect(side, addr, e)
		if err == nil {
			err = inspect(in, info)
		}
		if err != nil { // the migration may not need this node; if it does, it fails when it connects
			in.warn("could not be checked: %v", err)
		}
	}
	return nil
}

// connect returns empty fields if the server refuses INFO.
func (p *preflight) connect(side, addr string, e Endpoint) (*inspection, fields, error) {
	in := &inspection{node: node{addr: addr, dial: e.Dial}, side: side}
	p.servers = append(p.servers, in)
	if err := in.run(newProbe("INFO server")); err != nil || in.refuses("INFO") {
		return in, fields{}, err
	}
	info, err := in.info()
	if err == nil && mode(info) != "sentinel" {
		in.retention = new(retention.Read(in.do))
	}
	return in, info, err
}

// otherServers returns the other nodes of a cached cluster, or the other primaries of a source Redis Cluster.
func (in *inspection) otherServers(info fields) (addrs []string, err error) {
	if info["cached_version"] != "" {
		status := newProbe("NODE STATUS")
		status.rejection = errcode.Standalone
		if err := in.run(status); err != nil || in.refuses(status.name()) {
			return nil, err
		}
		cluster, err := in.members(info)
		for _, n := range cluster.Nodes {
			if n.State == "alive" && n.ID != cluster.Asked {
				addrs = append(addrs, cluster.addr(n.Host, n.Port))
			}
		}
		return addrs, err
	}
	if mode(info) != "cluster" || in.side != "source" {
		return nil, nil
	}
	if err := in.run(newProbe("CLUSTER SLOTS")); err != nil || in.refuses("CLUSTER SLOTS") {
		return nil, err
	}
	slots, err := (&source{Endpoint: Endpoint{Addr: in.addr}, seed: &in.node}).readSlots()
	for _, r := range slots {
		if r.addr != in.addr {
			addrs = withNew(addrs, []string{r.addr})
		}
	}
	return addrs, err
}

// predates reports whether a server is known to be older than a Redis release.
func predates(info fields, major, minor int) bool {
	version := make([]int, 2)
	_, err := fmt.Sscanf(info["redis_version"], "%d.%d", &version[0], &version[1])
	return err == nil && slices.Compare(version, []int{major, minor}) < 0
}

func (p *preflight) probeSource(in *inspection, info fields) error {
	if predates(info, 7, 0) && !p.Scan { // which is refused later, with advice
		return nil
	}
	hasLibraries := info.int("number_of_libraries") > 0
	p.libraries = p.libraries || hasLibraries
	list := probes("SCAN 0 COUNT 1", "EXISTS KEY", "DUMP KEY")
	if !p.Scan || usesOtherDatabases(info) {
		list = append(list, newProbe("SELECT 0"))
	}
	if info["cached_version"] != "" {
		p.readThrough = true
		list = append(list, newProbe("LEASEINFO KEY"))
	}
	if policy := info["maxmemory_policy"]; strings.HasSuffix(policy, "-lru") || strings.HasSuffix(policy, "-lfu") {
		touches := "A comparison or --scan therefore counts as an access to every key, which affects the keys that " + policy + " evicts."
		if predates(info, 7, 2) { // an ACL rule would not help
			in.warn("is older than Redis 7.2 and lacks CLIENT NO-TOUCH. %s", touches)
		} else {
			list = append(list, newProbe("CLIENT NO-TOUCH ON").optional(false, touches))
		}
	}
	functions := newProbe("FUNCTION LIST")
	functions.mayLack = !hasLibraries
	if !p.Scan {
		return p.probeLiveSource(in, info, append(list, functions))
	}
	if info["number_of_libraries"] != "0" && !predates(info, 7, 0) {
		list = append(list, functions.optional(hasLibraries && !p.SkipUnsupported, "Function libraries are not copied."))
	}
	err := in.run(append(list, newProbe("PTTL KEY"))...)
	if in.refuses(functions.name()) {
		in.other = append(in.other, "To copy the keys without the function libraries, add --skip-unsupported.")
	}
	return err
}

func usesOtherDatabases(info fields) bool {
	for name, text := range info { // order: any match is enough
		if name != "db0" && strings.HasPrefix(name, "db") && strings.HasPrefix(text, "keys=") {
			return true
		}
	}
	return false
}

func (p *preflight) probeLiveSource(in *inspection, info fields, list []probe) error {
	list = append(list, probes(comparisonReads...)...)
	list = append(list, newProbe("MEMORY USAGE KEY").optional(false, "The comparison therefore reads large values in one piece, which can stall the source."))
	list = append(list, probe{words: []string{"COMMAND", "GETKEYS", "GET", probeKey}}.optional(false, "A write command that cached does not know therefore ends the migration."))
	list = append(list, probes("PING", "REPLCONF capa eof")...)
	sync := probe{words: []string{"PSYNC", "?", "cached-migrate-probe"}, rejection: errcode.NotInteger}
	if info["cached_version"] != "" {
		// A user who may not run NODE STATUS has already been reported.
		if cluster, err := in.members(info); err != nil && !isReply(err) {
			return err
		} else if len(cluster.Nodes) > 0 {
			sync = probe{words: []string{"FEED", "SYNC", "-1"}, rejection: errcode.NoPartition}
			list = append(list, newProbe("FEED PARTITIONS"), probe{words: []string{"FEED", "OFFSET", "-1", "0"}, rejection: errcode.NoPartition})
		}
	} else if mode(info) == "cluster" {
		list = append(list, newProbe("CLUSTER NODES"))
	}
	if err := in.run(list...); err != nil {
		return err
	}
	err := in.run(sync) // Redis rejects PSYNC in a pipeline
	if in.refuses(sync.name()) {
		in.other = append(in.other, "Managed services usually refuse replication. To make a one-time copy with SCAN and DUMP instead, stop the writers and add --scan.")
	}
	return err
}

func (p *preflight) probeTarget(in *inspection, info fields) error {
	if info["cached_version"] == "" && mode(info) == "cluster" { // which is refused later, with advice
		return nil
	}
	in.chosen = p.Databases
	reads := probes("TIME", fmt.Sprint("SELECT ", p.Databases.Target(p.home)), "GET KEY", "EXISTS KEY")
	if !p.Scan {
		reads = append(reads, probes(append([]string{"SCAN 0 COUNT 1", "DUMP KEY"}, comparisonReads...)...)...)
	}
	if p.readThrough && !p.Scan && info["cached_version"] != "" {
		reads = append(reads, newProbe("LEASEINFO KEY"))
	}
	functions := newProbe("FUNCTION LIST")
	functions.mayLack = !p.libraries
	if err := in.run(append(reads, functions)...); err != nil {
		return err
	}
	if err := in.checkWritable(); err != nil {
		return err
	}
	return in.queue(p.targetWrites(in, info)...)
}

// checkWritable detects a replica, a fenced server and a server that cannot write to its disk.
func (in *inspection) checkWritable() error {
	r, err := in.do("DEL", probeKey)
	switch reply := string(r.Str); {
	case !isReply(err) || isTransient(reply):
		return err
	case strings.HasPrefix(reply, "NOREPLICAS") || strings.HasPrefix(reply, "READONLY"):
		in.other = append(in.other, "It is read-only, so the target refuses writes: "+reply, readOnlyAdvice+".")
	case !strings.HasPrefix(reply, "MOVED"): // the port for Redis Cluster clients is refused later, with advice
		in.record(newProbe("DEL"), replyError(r).Error())
	}
	return nil
}

// targetWrites returns the probes for the commands that clear the target, store values and replay writes.
func (p *preflight) targetWrites(in *inspection, info fields) []probe {
	_, keys, err := in.databases()
	hasKeys, hasLibraries := err != nil || keys > 0, info.int("number_of_libraries") > 0
	flush := "FLUSHALL SYNC"
	if p.partial() {
		flush = "FLUSHDB SYNC"
	}
	const largeStreams = "The migration fails if the source has a large stream."
	list := append(probes("SET KEY 1", "RESTORE KEY 0 1", "PEXPIREAT KEY 1"),
		newProbe(flush).optional(hasKeys, "The migration fails if it has to start over."),
		newProbe("EVAL 1 1 KEY").optional(false, largeStreams),
		newProbe("XREVRANGE KEY + -").optional(false, largeStreams))
	if !predates(info, 7, 0) || p.libraries {
		const withFunctions = "The migration fails if a client creates a function library."
		list = append(list, newProbe("FUNCTION LOAD 1").optional(p.libraries, withFunctions))
		if !p.partial() {
			list = append(list, newProbe("FUNCTION FLUSH").optional(p.libraries || hasLibraries, withFunctions))
		}
	}
	leased := p.readThrough && info["cached_version"] != ""
	if p.Scan {
		for _, part := range probes("SETRANGE KEY 0 1", "RPUSH KEY 1", "SADD KEY 1", "ZADD KEY 1 1", "HSET KEY 1 1", "XADD KEY * 1 1") {
			list = append(list, part.optional(false, "The migration fails if the source has a very large value of this type."))
		}
		if leased {
			list = append(list, newProbe("LEASERESTORE KEY 1").optional(false, "The migration fails if the source has read-through values."))
		}
		return list
	}
	const ifUsed = "The migration fails if a client runs this command on the source."
	for _, replayed := range probes("FLUSHDB", fmt.Sprintf("SWAPDB %d %[1]d", p.Databases.Target(p.home)), "FUNCTION DELETE 1", "FUNCTION RESTORE 1") {
		list = append(list, replayed.optional(false, ifUsed))
	}
	if leased {
		list = append(list, newProbe("INVALIDATETAG 1").optional(false, ifUsed))
	}
	return append(list, p.keyWrites(info)...)
}

// redisGroups are the command groups that Redis has without modules.
var redisGroups = []string{"bitmap", "generic", "geo", "hash", "hyperloglog", "list", "set", "sorted-set", "stream", "string"}

// keyWrites returns a probe for every command that writes to keys, because the source may replicate any of them.
func (p *preflight) keyWrites(info fields) (list []probe) {
	cached := info["cached_version"] != ""
	table, err := command.NewTable(command.Data())
	if err != nil {
		panic(err) // the table is constant
	}
	for _, cmd := range table.All() {
		inRedis := slices.Contains(redisGroups, cmd.Group)
		neverReplayed := cmd.Flags&(command.Blocking|command.Admin|command.Asking|command.NoMulti) != 0
		if !cmd.Is(command.Write) || !cmd.HasKeys() || neverReplayed || !inRedis && !cached {
			continue
		}
		words := strings.Split(strings.ToUpper(cmd.FullName()), "|")
		for len(words) < max(cmd.Arity, -cmd.Arity) {
			words = append(words, "1")
		}
		inRedis7 := inRedis && cmd.Family == "" && cmd.Since != "" && cmd.Since <= "7.0.0"
		list = append(list, probe{words: words, category: "+@write", mayLack: !inRedis7 || predates(info, 7, 0) || p.SkipUnsupported})
	}
	return list
}

// report prints the warnings and returns the obstacles. It lists servers with equal results together.
func (p *preflight) report() error {
	warnings := p.grouped(func(in *inspection) []string { return in.warnings })
	for _, g := range warnings {
		p.printf("Warning: the %s %s %s", g.side, strings.Join(g.addrs, ", "), g.text)
	}
	var b strings.Builder
	for _, g := range p.grouped(func(in *inspection) []string { return []string{strings.Join(in.problems(), "\n  ")} }) {
		fmt.Fprintf(&b, "\nOn the %s %s:\n  %s", g.side, strings.Join(g.addrs, ", "), g.text)
	}
	if b.Len() == 0 {
		return nil
	}
	if slices.ContainsFunc(p.servers, func(in *inspection) bool { return in.side == "target" && in.refuses("NODE STATUS") }) {
		b.WriteString("\nOn a cluster from cached init, connect as its operator instead: use --profile and --db in place of --to.")
	}
	return permanent("cannot start the migration. Nothing was copied or deleted.%s", b.String())
}

// finding is a text that applies to several servers of one side.
type finding struct {
	side, text string
	addrs      []string
}

func (p *preflight) grouped(texts func(*inspection) []string) (list []finding) {
	for _, in := range p.servers {
		for _, text := range texts(in) {
			if i := slices.IndexFunc(list, func(f finding) bool { return f.side == in.side && f.text == text }); i >= 0 {
				list[i].addrs = append(list[i].addrs, in.addr)
			} else if text != "" {
				list = append(list, finding{in.side, text, []string{in.addr}})
			}
		}
	}
	return list
}

// isAccessError reports whether a server refused the user or one of its commands.
func isAccessError(err error) bool {
	return errcode.Is(err, "NOPERM", "NOAUTH", "WRONGPASS")
}
