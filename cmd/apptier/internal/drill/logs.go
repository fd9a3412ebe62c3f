package drill

import (
	"context"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/logs"
	"github.com/cachedserver/cached/cmd/apptier/internal/ops"
	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
)

// searchLogs uses the search of /ops as an operator does.
func searchLogs(r *run) error {
	var page sync.WaitGroup
	defer page.Wait()
	ctx, stop := context.WithCancel(r.ctx)
	defer stop()
	page.Go(func() { _ = ops.New(r.stack, slog.New(slog.DiscardHandler)).Run(ctx) }) // without it, the searches fail

	for _, step := range []func() error{r.followUpload, r.findNodeFailure, r.logMarkup, r.floodLogs} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// logRow matches a line in the result of a search: its level, process and text.
var logRow = regexp.MustCompile(`</td><td>(\w+)</td><td>([\w-]+)</td><td>.*?</td><td>(.*)</td></tr>`)

// logPage is the result of a search.
type logPage struct {
	answer
	levels, processes, texts []string // by line
}

// awaitLogs repeats a search until it finds a line with the given text. The query lists keys and values.
func (r *run) awaitLogs(text string, query ...string) (p logPage, err error) {
	values := url.Values{}
	for pair := range slices.Chunk(query, 2) {
		values.Set(pair[0], pair[1])
	}

	err = r.await(fmt.Sprintf("the search for %q to find %q", query, text), func() bool {
		p = logPage{}
		p.answer, _ = r.get("/ops/logs?" + values.Encode())
		for _, row := range logRow.FindAllStringSubmatch(string(p.body), -1) {
			p.levels, p.processes, p.texts = append(p.levels, row[1]), append(p.processes, row[2]), append(p.texts, html.UnescapeString(row[3]))
		}
		return slices.ContainsFunc(p.texts, func(line string) bool { return strings.Contains(line, text) })
	})
	return p, err
}

// distinct returns the sorted values without the numbers of processes, and without repetitions.
func distinct(values []string) string {
	var roles []string
	for _, v := range values {
		roles = append(roles, strings.TrimRight(v, "-0123456789"))
	}
	slices.Sort(roles)
	return strings.Join(slices.Compact(roles), " ")
}

func (r *run) followUpload() error {
	file, err := picture.JPEG("dunes", 1, 600, 400)
	if err != nil {
		return err
	}
	id, err := r.uploadPicture(file)
	if err != nil {
		return err
	}
	p, err := r.awaitLogs("upload published", "request", id)
	if err != nil {
		return err
	}

	const want = "front web worker"
	r.hold("processes that logged the upload's request", distinct(p.processes), want, distinct(p.processes) == want)

	// Only the worker notices that a file is incomplete.
	id, err = r.uploadPicture(file[:len(file)/2])
	if err != nil {
		return err
	}
	p, err = r.awaitLogs("failed to read an upload", "request", id, "level", "warn")
	r.hold("warnings about a broken upload", len(p.texts), "1", len(p.texts) == 1)
	return err
}

func (r *run) findNodeFailure() error {
	if len(r.stack.Nodes()) == 0 {
		return nil // an external cache keeps its own logs
	}
	victim := r.stack.Nodes()[2]
	victim.Kill()

	p, err := r.awaitLogs(victim.Name, "process", "cache", "text", "Cannot reach a peer")
	if err != nil {
		return err
	}
	r.hold("processes that reported a killed node", distinct(p.processes), "cache", distinct(p.processes) == "cache")
	return nil
}

// logMarkup puts HTML and a forged line into the logs, through the path of a request.
func (r *run) logMarkup() error {
	const markup = `<img src=x onerror=alert(1)>`
	if _, err := r.ask(http.MethodPost, r.stack.URL(), "/"+url.PathEscape(markup+"\n"+`{"time":0,"level":"ERROR","msg":"forged"}`), "", url.Values{}); err != nil {
		return err
	}
	p, err := r.awaitLogs(markup, "text", "forged")
	if err != nil {
		return err
	}

	tags := strings.Count(string(p.body), "<img")
	r.hold("HTML tags from a visitor in the result", tags, "0", tags == 0)
	r.hold("levels of the lines with a visitor's text", distinct(p.levels), "INFO", distinct(p.levels) == "INFO")
	return nil
}

// floodLogs makes the load balancer log more than its files hold.
func (r *run) floodLogs() error {
	const lineBytes = 1000
	path := "/" + strings.Repeat("x", lineBytes)
	for i := range 3 * logs.MaxFile / lineBytes {
		if _, err := r.ask(http.MethodPost, r.stack.URL(), fmt.Sprint(path, i), "", url.Values{}); err != nil {
			return err
		}
	}

	var files []string
	if err := r.await("the oldest log file to be removed", func() bool {
		files, _ = filepath.Glob(filepath.Join(r.stack.Dir, "front*.log"))
		return len(files) == 2
	}); err != nil {
		return err
	}
	var stored int64
	for _, name := range files {
		info, err := os.Stat(name)
		if err != nil {
			return err
		}
		stored += info.Size()
	}
	r.hold("bytes kept of a log of 3 MiB", stored, fmt.Sprint("at most ", 2*logs.MaxFile), stored <= 2*logs.MaxFile)

	p, err := r.awaitLogs("upload published", "text", "published") // this search reads every line
	r.holdTime("time to search all logs", p.took, logs.Timeout+time.Second)
	return err
}
