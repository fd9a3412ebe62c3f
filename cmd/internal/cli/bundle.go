package cli

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/config"
)

func newSupportBundleCommand() *cobra.Command {
	var t target
	var to string
	var profiles bool
	cmd := &cobra.Command{
		Use:   "support-bundle",
		Short: "Collect diagnostics into an archive, excluding keys, values and secrets",
		Long: `Collect diagnostics into one archive. The archive contains the cluster status and events. It
also contains each node's INFO output, settings, metrics, slow command timings and statistics for
the last hour. For a node on this machine, the archive also includes the command line and the
end of the log.

The archive excludes keys, values, command arguments, secrets, and the names of clients, users
and prefixes. Quoted text is removed from log lines. Host names and addresses are included, so
review the archive before you share it. Nothing is uploaded.`,
		Example: `  cached support-bundle
  cached support-bundle --profiles --file - | tar tz`,
		Args: cobra.NoArgs,
	}
	f := cmd.Flags()
	f.StringVar(&to, "file", "", "`file` to write, - for standard output (default cached-support-TIME.tar.gz)")
	f.BoolVar(&profiles, "profiles", false, "include goroutine stacks; this pauses a busy node for a few milliseconds")
	output := addOutput(f, "text", "json")
	t.addFlags(f)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if to == "" {
			to = "cached-support-" + time.Now().UTC().Format("20060102-150405") + ".tar.gz"
		}
		b := bundle{target: &t, profiles: profiles, at: time.Now(), missing: []string{}}
		if err := b.gather(); err != nil {
			return err
		}
		std := streamsOf(cmd)
		if to == "-" {
			return b.write(std.out)
		}
		if err := b.writeFile(to); err != nil {
			return err
		}
		return output.print(std.out, bundled{to, b.names(), b.missing})
	}
	return cmd
}

// bundled tells what is in an archive.
type bundled struct {
	File    string   `json:"file"`
	Holds   []string `json:"holds"`
	Missing []string `json:"missing"`
}

func (b bundled) writeTable(w io.Writer, _ style) error {
	fmt.Fprintf(w, "%s contains %d files\n", b.File, len(b.Holds))
	for _, m := range b.Missing {
		fmt.Fprintf(w, "missing: %s\n", m)
	}
	return nil
}

// bundle is an archive in the making. Each file is redacted before it is added.
type bundle struct {
	target   *target
	profiles bool
	at       time.Time
	files    []bundleFile
	missing  []string // what could not be had, and why
}

type bundleFile struct {
	name string
	text []byte
}

func (b *bundle) add(name string, text []byte) {
	b.files = append(b.files, bundleFile{name, text})
}

func (b *bundle) addJSON(name string, v any) {
	text, err := json.MarshalIndent(v, "", "  ")
	b.lack(name, err)
	if err == nil {
		b.add(name, append(text, '\n'))
	}
}

func (b *bundle) lack(what string, err error) {
	if err != nil {
		b.missing = append(b.missing, what+": "+unquoted(err.Error()))
	}
}

func (b *bundle) names() (names []string) {
	for _, f := range b.files {
		names = append(names, f.name)
	}
	return names
}

func (b *bundle) gather() error {
	a, err := b.target.dial()
	if err != nil {
		return err
	}
	defer a.close()
	addrs := map[string]string{"node": b.target.addr}
	httpPorts := map[string]int{}
	var s cluster.Status
	var partitions []cluster.PartitionStatus
	err = a.view(&s, "NODE", "STATUS")
	switch {
	case err == nil:
		s.HideKeyNames()
		b.addJSON("status.json", &s)
		b.lack("partitions.json", a.view(&partitions, "NODE", "PARTITIONS"))
		b.addJSON("partitions.json", partitions)
		clear(addrs)
		for i := range s.Nodes {
			addrs[string(s.Nodes[i].ID)] = b.target.addressOf(&s.Nodes[i])
			httpPorts[s.Nodes[i].ID] = s.Nodes[i].HTTPPort
		}
	case !isStandalone(err):
		b.lack("status.json", err)
	}
	var events timeline
	b.lack("events.json", a.view(&events, "NODE", "EVENTS"))
	b.addJSON("events.json", redactEvents(events))
	for name, addr := range addrs { // order: each has a folder
		b.lack(name, b.node(name, addr, httpPorts[name]))
	}
	d := examine(b.target)
	for i := range d.Findings { // a warning may show a value
		d.Findings[i].What = unquoted(d.Findings[i].What)
		if d.Findings[i].About == aboutEviction { // the command names prefixes
			d.Findings[i].Remedy = ""
		}
	}
	b.addJSON("doctor.json", d)
	b.addJSON("missing.json", b.missing)
	return nil
}

// node adds what one node tells. httpPort is 0 unless the node has announced it to a cluster.
func (b *bundle) node(name, addr string, httpPort int) error {
	t := *b.target
	t.addr = addr
	a, err := t.dial()
	if err != nil {
		return err
	}
	defer a.close()
	text, err := a.ask("INFO", "everything")
	if err != nil {
		return err
	}
	b.add(name+"/info.txt", redactInfo(text.Str))
	info := fieldsOf(text.Str)
	var settings origins
	b.lack(name+"/settings.json", a.view(&settings, "NODE", "CONFIG"))
	b.addJSON(name+"/settings.json", settings)
	var now activity.Now
	b.lack(name+"/activity.json", a.view(&now, "NODE", "ACTIVITY"))
	now.HotKeys, now.Prefixes, now.Slow, now.Clients, now.Events = nil, nil, nil, nil, redactEvents(now.Events)
	b.addJSON(name+"/activity.json", &now)
	var hour activity.History
	b.lack(name+"/history.json", a.view(&hour, "NODE", "HISTORY"))
	b.addJSON(name+"/history.json", &hour)
	slow, err := a.ask("SLOWLOG", "GET", "128")
	b.lack(name+"/slowlog.json", err)
	b.addJSON(name+"/slowlog.json", slowTimes(slow))
	b.web(name, &t, &now, settings, httpPort)
	b.here(name, info, settings)
	return nil
}

// slowTime is what is told of a slow command: when, how long, and its name.
type slowTime struct {
	Time    int64  `json:"time"`
	Usec    int64  `json:"usec"`
	Command string `json:"command"`
}

func slowTimes(reply protocol.Reply) []slowTime {
	list := []slowTime{}
	for _, e := range reply.Elems {
		if len(e.Elems) > 3 && len(e.Elems[3].Elems) > 0 {
			list = append(list, slowTime{e.Elems[1].Int, e.Elems[2].Int, string(e.Elems[3].Elems[0].Str)})
		}
	}
	return list
}

const webPatience = 10 * time.Second

// web adds what the http port tells, if it is reached.
func (b *bundle) web(name string, t *target, now *activity.Now, settings origins, announced int) {
	value := func(setting string) string {
		for _, o := range settings {
			if o.Name == setting {
				return o.Value
			}
		}
		return ""
	}
	port := value("http-port")
	if announced != 0 {
		port = fmt.Sprint(announced)
	} else if port == "auto" {
		c := config.New()
		b.lack("http-port", c.Load([]string{"--port", fmt.Sprint(now.Port)}, nil, nil))
		derived, _ := c.HTTPPort()
		port = fmt.Sprint(derived)
	}
	host, _, _ := net.SplitHostPort(t.addr)
	scheme := "http"
	if value("http-tls") == "yes" {
		scheme = "https"
	}
	pages := map[string]string{"metrics.txt": "/metrics"}
	if b.profiles {
		pages["goroutines.txt"] = "/debug/pprof/goroutine?debug=1"
	}
	for file, path := range pages { // order: a file each
		text, err := t.fetch(scheme + "://" + net.JoinHostPort(host, port) + path)
		b.lack(name+"/"+file, err)
		if err == nil && file == "metrics.txt" {
			text = redactMetrics(text)
		}
		if err == nil {
			b.add(name+"/"+file, text)
		}
	}
}

// fetch reads a page of the http port, as the user that the flags name.
func (t *target) fetch(url string) ([]byte, error) {
	req, err := http.NewRequest(http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	if password, err := t.password(); err == nil && password != "" {
		user := t.username()
		if user == "" {
			user = "default"
		}
		req.SetBasicAuth(user, password)
	}
	host, _, _ := net.SplitHostPort(req.URL.Host)
	secure, err := t.tlsConfig(host)
	if err != nil {
		return nil, err
	}
	client := http.Client{Timeout: webPatience, Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}}
	res, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return nil, errors.New(res.Status)
	}
	return io.ReadAll(res.Body)
}

// logEnd is how much of a log is added.
const logEnd = 4 << 20

// here adds what only the machine of the node has.
func (b *bundle) here(name string, info map[string]string, settings origins) {
	if !isHere(info) {
		b.missing = append(b.missing, name+"/log.txt: the node runs on another machine")
		return
	}
	if line, err := os.ReadFile("/proc/" + info["process_id"] + "/cmdline"); err == nil {
		args := strings.Split(strings.TrimRight(string(line), "\x00"), "\x00")
		b.add(name+"/command-line.txt", []byte(strings.Join(config.New().Redact(args), " ")+"\n"))
	}
	for _, o := range settings {
		if o.Name != "logfile" {
			continue
		}
		if o.Value == "" {
			b.missing = append(b.missing, name+"/log.txt: the node logs to standard output; attach the recent lines manually (journalctl -u cached)")
			return
		}
		text, err := tail("/proc/"+info["process_id"]+"/cwd", o.Value, logEnd)
		b.lack(name+"/log.txt", err)
		b.add(name+"/log.txt", redactLog(text))
	}
}

// tail reads the end of a file, which may be named from a folder.
func tail(folder, path string, most int64) ([]byte, error) {
	if !strings.HasPrefix(path, "/") {
		path = folder + "/" + path
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > most {
		if _, err := f.Seek(-most, io.SeekEnd); err != nil {
			return nil, err
		}
	}
	text, err := io.ReadAll(io.LimitReader(f, most))
	if i := bytes.IndexByte(text, '\n'); int64(len(text)) == most && i >= 0 {
		text = text[i+1:] // the first line has lost its beginning
	}
	return text, err
}

func (b *bundle) writeFile(path string) (err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errtext.Join(err, f.Close()) }()
	return b.write(f)
}

func (b *bundle) write(out io.Writer) error {
	packed := gzip.NewWriter(out)
	w := tar.NewWriter(packed)
	for _, f := range b.files {
		h := &tar.Header{Name: "cached-support/" + f.name, Mode: 0o600, Size: int64(len(f.text)), ModTime: b.at}
		if err := w.WriteHeader(h); err != nil {
			return err
		}
		if _, err := w.Write(f.text); err != nil {
			return err
		}
	}
	return errtext.Join(w.Close(), packed.Close())
}
