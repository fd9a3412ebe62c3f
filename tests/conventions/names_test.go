package conventions

import (
	"go/ast"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// known are the names that a document may use.
type known struct {
	idents   map[string]bool // declared in Go, tests included
	words    map[string]bool // of string literals in the program, split at what no name has
	flags    map[string]bool
	settings map[string]bool
	commands map[string]bool // "SET", "CLIENT PAUSE", in capitals
	tools    map[string]bool // subcommands of cached
	targets  map[string]bool // of make
}

// foreign are names of other programs that documents show.
var foreign = []string{
	"down-after-milliseconds", "failover-timeout", // Redis Sentinel
	"rdb", "replica", "functions-rdb", "pattern", "pipe", "askpass", "bigkeys", "memkeys", // flags of redis-cli
	"redis-benchmark",                             // a tool of Redis
	"set",                                         // a flag of helm
	"to",                                          // a flag of migrate
	"help",                                        // declared by cobra
	"availability-zone", "lua-replicate-commands", // settings of Valkey, of old Redis
	"list-max-ziplist-entries", "list-max-ziplist-value", // settings of old Redis
	"ASK", "ARSET", "XNACK", // of Redis alone
	"MinIdleConns", "SetNX", "SetXX", "RouteByLatency", "AddHook", "DisableIdentity", // go-redis
	"GlideClient", "GlideClusterClient", "JedisSentineled", // other clients
	"CACHE_URL", "CACHE_CA", // read by the connection examples
	"REDIS_URL", "REDIS_CA", "REDIS_PASSWORD", "max-time", // read by the frameworks' settings; a flag of Laravel
	"NODE_MEMORY", "wait", "memory", "memory-swap", "reuse-values", // Compose, Docker and Helm
	"ExecStart", "ExecReload", "ReadWritePaths", // systemd
}

const self = "tests/conventions/names_test.go" // has names that must not exist

var (
	span      = regexp.MustCompile("`([^`\n]+)`")
	fence     = regexp.MustCompile("(?s)```([^\n]*)\n(.*?)```")
	link      = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading   = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	flagName  = regexp.MustCompile(`(?:^|[\s(\[])--([a-z][a-z0-9-]*)`)
	dashed    = regexp.MustCompile(`^[a-z][a-z0-9]*(-[a-z0-9]+)+$`)
	snake     = regexp.MustCompile(`^[a-z][a-z0-9]*(_[a-z0-9]+)+$`)
	camel     = regexp.MustCompile(`^[A-Z][a-z0-9]+([A-Z]+[a-z0-9]*)+$`)
	qualified = regexp.MustCompile(`\b(client|cachetest|eviction|protocol)\.([A-Z]\w*)`)
	capitals  = regexp.MustCompile(`^[A-Z][A-Z_]+$`)
	notWord   = regexp.MustCompile(`[^A-Za-z0-9_-]+`)
	makeOf    = regexp.MustCompile(`(?:^|[\s;&])make ([a-z][a-z-]*)`)
	toolOf    = regexp.MustCompile(`(?m:^|[\s/])cached ([a-z][a-z-]*)(?:\s|$)`)
	testName  = regexp.MustCompile(`\b(Test[A-Z]\w*)`)
)

// pages are the Markdown documents, by path below the root.
func pages(t *testing.T) map[string]string {
	t.Helper()
	root := filepath.Join("..", "..")
	found := map[string]string{}
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && name != root && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "node_modules") {
			return filepath.SkipDir
		}
		if strings.HasSuffix(name, ".md") {
			text, err := os.ReadFile(name)
			if err != nil {
				return err
			}
			rel, err := filepath.Rel(root, name)
			found[filepath.ToSlash(rel)] = string(text)
			return err
		}
		return nil
	})
	if err != nil || len(found) < 10 {
		t.Fatalf("%d documents: %v", len(found), err)
	}
	return found
}

var names = sync.OnceValues(func() (*known, error) {
	k := &known{idents: map[string]bool{}, words: map[string]bool{}, flags: map[string]bool{}, settings: map[string]bool{},
		commands: map[string]bool{}, tools: map[string]bool{}, targets: map[string]bool{}}
	files, err := tree()
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		if f.name == self {
			continue
		}
		ast.Inspect(f.ast, k.add)
		if !f.test {
			ast.Inspect(f.ast, k.addWords)
			k.addTools(f)
		}
	}
	derived := map[string]func(string){"docs/reference/commands.md": k.addCommands, "docs/reference/configuration.md": k.addSettings, "Makefile": k.addTargets}
	for name, add := range derived {
		text, err := os.ReadFile(filepath.Join("..", "..", name))
		if err != nil {
			return nil, err
		}
		add(string(text))
	}
	for _, name := range foreign {
		k.flags[name], k.words[name], k.idents[name] = true, true, true
	}
	return k, nil
})

// add notes the names in a syntax tree, and the flags that it declares.
func (k *known) add(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.Ident:
		k.idents[n.Name] = true
	case *ast.CallExpr:
		k.addFlag(n)
	}
	return true
}

func (k *known) addWords(n ast.Node) bool {
	if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
		if text, err := strconv.Unquote(lit.Value); err == nil {
			for _, w := range notWord.Split(text, -1) {
				k.words[w] = true
			}
		}
	}
	return true
}

// declaring are the methods of flag.FlagSet and pflag.FlagSet that declare a flag.
var declaring = regexp.MustCompile(`^((String|StringSlice|Int|Int64|Uint|Uint16|Uint64|Bool|Duration|Float64|Text)(Var)?(P)?|VarP?|Func|BoolFunc)$`)

// addFlag notes the name in flags.String("name", ...) and f.StringVar(&x, "name", ...).
func (k *known) addFlag(call *ast.CallExpr) {
	sel, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !declaring.MatchString(sel.Sel.Name) {
		return
	}
	for _, arg := range call.Args[:min(2, len(call.Args))] {
		if lit, ok := arg.(*ast.BasicLit); ok && lit.Kind == token.STRING {
			k.flags[strings.Trim(lit.Value, `"`)] = true
			return
		}
	}
}

// addCommands reads the page of commands, which is derived from their table.
func (k *known) addCommands(page string) {
	for _, h := range heading.FindAllStringSubmatch(page, -1) {
		if h[1] == strings.ToUpper(h[1]) {
			k.commands[h[1]] = true
		}
	}
	_, unsupported, _ := strings.Cut(page, "## Unsupported commands")
	for _, name := range span.FindAllStringSubmatch(unsupported, -1) {
		if name[1] == strings.ToUpper(name[1]) {
			k.commands[name[1]] = true
		}
	}
	for _, w := range notWord.Split(page, -1) {
		k.words[w] = true
	}
}

// addSettings reads the page of settings, which is derived from their declarations.
func (k *known) addSettings(page string) {
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z0-9-]+)` \\|").FindAllStringSubmatch(page, -1) {
		k.settings[row[1]] = true
	}
	_, ignored, _ := strings.Cut(page, "## Ignored settings")
	for _, name := range regexp.MustCompile("`([a-z0-9-]+)`").FindAllStringSubmatch(ignored, -1) {
		k.settings[name[1]] = true
	}
}

// addTools reads the names of subcommands, where they are declared.
func (k *known) addTools(f file) {
	if !under(f.dir, "cmd/internal/cli") {
		return
	}
	for _, row := range regexp.MustCompile(`(?m)^\t+(?:Use:|cmd\.Use, cmd\.Short =) +"([a-z-]+)`).FindAllSubmatch(f.src, -1) {
		k.tools[string(row[1])] = true
	}
}

func (k *known) addTargets(makefile string) {
	for _, rule := range regexp.MustCompile(`(?m)^([a-z-]+):`).FindAllStringSubmatch(makefile, -1) {
		k.targets[rule[1]] = true
	}
}

// faults are the names in a document that do not exist.
func (k *known) faults(text string) (faults []string) {
	bad := func(kind, name string) { faults = append(faults, kind+" "+name) }
	for _, name := range testName.FindAllString(text, -1) {
		if !k.idents[name] {
			bad("test", name)
		}
	}
	for _, f := range fence.FindAllStringSubmatch(text, -1) {
		k.line(f[2], bad)
		if strings.HasPrefix(f[1], "go") {
			k.qualified(f[2], bad)
		}
	}
	for _, s := range span.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
		k.line(s[1], bad)
		k.qualified(s[1], bad)
		k.span(s[1], bad)
	}
	return faults
}

// line checks what may be part of a command line.
func (k *known) line(text string, bad func(kind, name string)) {
	for _, m := range flagName.FindAllStringSubmatch(text, -1) {
		if !k.flags[m[1]] && !k.settings[m[1]] {
			bad("flag", "--"+m[1])
		}
	}
	for _, m := range makeOf.FindAllStringSubmatch(text, -1) {
		if !k.targets[m[1]] {
			bad("target of make", m[1])
		}
	}
	for _, m := range toolOf.FindAllStringSubmatch(text, -1) {
		if !k.tools[m[1]] {
			bad("subcommand of cached", m[1])
		}
	}
}

func (k *known) qualified(text string, bad func(kind, name string)) {
	for _, m := range qualified.FindAllStringSubmatch(text, -1) {
		if !k.idents[m[2]] {
			bad("Go name", m[0])
		}
	}
}

// span checks words in backquotes by their form.
func (k *known) span(text string, bad func(kind, name string)) {
	fields := strings.Fields(text)
	if len(fields) == 0 {
		return
	}
	if name := strings.Trim(fields[0], "(),.;:"); capitals.MatchString(name) {
		if !k.commands[name] && !k.words[name] && !k.idents[name] {
			bad("command", name)
		}
		if len(fields) > 1 && capitals.MatchString(fields[1]) && k.container(name) && !k.commands[name+" "+fields[1]] && fields[1] != "HELP" {
			bad("subcommand", name+" "+fields[1])
		}
		if name == "CONFIG" && len(fields) > 2 && fields[1] == "SET" && !k.settings[fields[2]] {
			bad("setting", fields[2])
		}
	}
	if len(fields) > 1 {
		if dashed.MatchString(fields[0]) && !k.settings[fields[0]] && !k.words[fields[0]] {
			bad("setting", fields[0])
		}
		return
	}
	name, _, _ := strings.Cut(text, "(")
	switch {
	case dashed.MatchString(name):
		if !k.settings[name] && !k.flags[name] && !k.words[name] && !exists(name) {
			bad("setting", name)
		}
	case snake.MatchString(name):
		if !k.words[name] && !k.words[name[strings.Index(name, "_")+1:]] {
			bad("figure", name)
		}
	case strings.HasPrefix(name, "/"):
		if !strings.HasPrefix(name, "/proc/") && !k.route(name) {
			bad("route", name)
		}
	case strings.Contains(name, "/") && name[0] != '.':
		if top, _, _ := strings.Cut(name, "/"); exists(top) && !exists(strings.TrimSuffix(name, "/...")) {
			bad("file", name)
		}
	default:
		for _, part := range strings.Split(name, ".") {
			if camel.MatchString(part) && !k.idents[part] {
				bad("Go name", name)
			}
		}
	}
}

// container tells whether a command has subcommands.
func (k *known) container(name string) bool {
	for c := range k.commands {
		if strings.HasPrefix(c, name+" ") {
			return true
		}
	}
	return false
}

// route tells whether the http port serves a path, by its words.
func (k *known) route(path string) bool {
	for _, part := range strings.Split(strings.Trim(path, "/"), "/") {
		if !k.words[part] {
			return false
		}
	}
	return true
}

func exists(name string) bool {
	_, err := os.Stat(filepath.Join("..", "..", filepath.FromSlash(name)))
	return err == nil
}

func TestNamesInDocumentsExist(t *testing.T) {
	k, err := names()
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range pages(t) {
		if name == "CHANGELOG.md" { // older releases and the list of removals have names that are gone
			text, _, _ = strings.Cut(strings.Split(text, "\n## ")[1], "\n### Removed")
		}
		for _, fault := range k.faults(text) {
			t.Errorf("%s: no %s", name, fault)
		}
	}
}

func TestAWrongNameInADocumentIsFound(t *testing.T) {
	k, err := names()
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"`WithGather(20)`":                         "Go name WithGather",
		"`client.WithNothing`":                     "Go name client.WithNothing",
		"start it with `cached --maxmemoy 1gb`":    "flag --maxmemoy",
		"`max-memory`":                             "setting max-memory",
		"`CONFIG SET max-memory 5`":                "setting max-memory",
		"`GETT key`":                               "command GETT",
		"`CLIENT PAWS 5`":                          "subcommand CLIENT PAWS",
		"```sh\nmake everything\n```":              "target of make everything",
		"```sh\ncached partition --verify\n```":    "subcommand of cached partition",
		"see `docs/none.md`":                       "file docs/none.md",
		"`/sickz`":                                 "route /sickz",
		"`cached_cluster_nobody`":                  "figure cached_cluster_nobody",
		"rehearsed by TestNobodyWroteThis, always": "test TestNobodyWroteThis",
	} {
		if got := k.faults(text); !slices.Contains(got, want) {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

// anchor is the address that GitHub gives to a heading.
func anchor(title string) string {
	title = regexp.MustCompile("[^a-z0-9 _-]").ReplaceAllString(strings.ToLower(title), "")
	return strings.ReplaceAll(title, " ", "-")
}

func TestLinksInDocumentsLeadSomewhere(t *testing.T) {
	all := pages(t)
	for name, text := range all {
		for _, m := range link.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			file, part, _ := strings.Cut(m[1], "#")
			target := name
			if file != "" {
				target = path.Join(path.Dir(name), file)
			}
			if !exists(target) {
				t.Errorf("%s: %s does not exist", name, m[1])
				continue
			}
			titled := func(h []string) bool { return anchor(h[1]) == part }
			if part != "" && !slices.ContainsFunc(heading.FindAllStringSubmatch(all[target], -1), titled) {
				t.Errorf("%s: %s has no such heading", name, m[1])
			}
		}
	}
}

// TestTestsThatCommentsNameExist covers comments: a list of what is tested is of no use once
// a test has another name.
func TestTestsThatCommentsNameExist(t *testing.T) {
	k, err := names()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range sources(t, func(f file) bool { return f.name != self }) {
		for _, c := range f.ast.Comments {
			for _, name := range testName.FindAllString(c.Text(), -1) {
				if !k.idents[name] {
					t.Errorf("%s: names %s, which does not exist", f.name, name)
				}
			}
		}
	}
}

// TestPagesThatSourcesNameExist covers comments and texts for users.
func TestPagesThatSourcesNameExist(t *testing.T) {
	page := regexp.MustCompile(`\b((?:docs|client|cmd|server|cluster)/[\w/-]*\.md)\b`)
	for _, f := range sources(t, func(f file) bool { return f.name != self && strings.Contains(string(f.src), ".md") }) {
		for _, m := range page.FindAllString(string(f.src), -1) {
			if !exists(m) {
				t.Errorf("%s: names %s, which does not exist", f.name, m)
			}
		}
	}
}

// TestLogLinesInTheManualAreWritten looks for each line that the table of log lines explains.
func TestLogLinesInTheManualAreWritten(t *testing.T) {
	const title = "## Log messages"
	_, section, _ := strings.Cut(pages(t)["docs/recover/troubleshooting.md"], title)
	section, _, _ = strings.Cut(section, "\n## ")
	rows := regexp.MustCompile("(?m)^\\| `([^`]+)` \\|").FindAllStringSubmatch(section, -1)
	if len(rows) < 10 {
		t.Fatalf("%q has %d lines", title, len(rows))
	}
	for _, row := range rows {
		written := func(f file) bool { return strings.Contains(string(f.src), row[1]) }
		if !slices.ContainsFunc(sources(t, notTest), written) {
			t.Errorf("docs/recover/troubleshooting.md explains a log line that is never written: %q", row[1])
		}
	}
}
