package cli

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/port"
)

// TestASupportBundleHasNoSecrets plants one wherever users and clients can leave something.
func TestASupportBundleHasNoSecrets(t *testing.T) {
	const planted = "plantedsecret"
	dir := t.TempDir()
	conf, log := filepath.Join(dir, "c.conf"), filepath.Join(dir, "log")
	if err := os.WriteFile(conf, []byte("user ann on >"+planted+"1 ~"+planted+"2:* +@all\nuser default on nopass ~* &* +@all\nslowlog-log-slower-than 0\nmasterauth "+planted+"3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	web, err := port.Free()
	if err != nil {
		t.Fatal(err)
	}
	p := startWith(t, []string{"CACHED_MASTERAUTH=" + planted + "4"},
		"--include", conf, "--logfile", log, "--http-port", strconv.Itoa(web), "--enable-debug-command", "yes",
		"--masterauth", planted+"5", "--audit-log", "yes")
	for _, command := range []string{
		"SET " + planted + "6 " + planted + "7", "GET " + planted + "6", "AUTH ann " + planted + "8", "CLIENT SETNAME " + planted + "9",
		"ACL SETUSER bob on >" + planted + "10 bad" + planted, "ACL SETUSER " + planted + "11 on nopass", "PREFIX SET " + planted + "12: QUOTA 1mb",
		`EVAL "return redis.error_reply('` + strings.ToUpper(planted) + `13 x')" 0`, "DEBUG LOG " + planted + "14", "CONFIG SET requirepass " + planted + "15 nope " + planted,
		planted + "16 x", "SET " + planted + "12:a " + planted, "SELECT " + planted, "FUNCTION LOAD " + planted,
		"SET " + planted + "17 v", "RM 0 COUNT 4096 MATCH " + planted + "17*", "CONFIG SET masterauth " + planted + "18",
	} {
		if got := p.say(command); got == "" {
			t.Errorf("%s: no answer", command)
		}
	}
	if text, err := os.ReadFile(log); err != nil || !strings.Contains(string(text), planted+"14") {
		t.Errorf("nothing was planted in the log: %v %s", err, text)
	}
	archive := filepath.Join(dir, "b.tar.gz")
	exit, out, said := tool("support-bundle", "--addr", "127.0.0.1:"+p.port, "--profiles", "--file", archive)
	if exit != 0 || strings.Contains(strings.ToLower(out+said), planted) {
		t.Fatalf("exit %d: %s%s", exit, out, said)
	}
	files := unpacked(t, archive)
	for name, text := range files {
		if i := strings.Index(strings.ToLower(text), planted); i >= 0 {
			t.Errorf("%s has a secret: %s", name, text[max(0, i-100):min(len(text), i+40)])
		}
	}
	for name, want := range map[string]string{
		"node/info.txt": "cached_version:", "node/settings.json": "slowlog-log-slower-than", "node/activity.json": "commands_per_second", "node/history.json": "step_seconds",
		"node/slowlog.json": `"command": "`, "node/metrics.txt": "redis_up", "node/goroutines.txt": "goroutine profile", "node/log.txt": "cached is ready",
		"node/command-line.txt": "--logfile", "doctor.json": "machine", "events.json": "RM deleted", "missing.json": "",
	} {
		if text, ok := files["cached-support/"+name]; !ok || !strings.Contains(text, want) {
			t.Errorf("%s: %v, no %q in %.300s", name, ok, want, text)
		}
	}
}

func unpacked(t *testing.T, path string) map[string]string {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		files[h.Name] = string(text)
	}
}

func TestLogLinesKeepWhatIsHarmless(t *testing.T) {
	for line, want := range map[string]string{
		`{"time":"t","level":"WARN","msg":"no","err":"bad word \"abc\" in 'user ann on >pw' >x","user":"ann","took":"3s"}`: "time=t level=WARN msg=no err=bad word (...) in (...) (...) took=3s \n",
		`time=t level=INFO msg="it \"is\" so" node=n1 client=1.2.3.4:5`:                                                    "time=t level=INFO msg=it (...) so node=n1 \n",
		"panic: abc": "",
		`{"level":"INFO","msg":"DEBUG LOG: abc"}`: "",
	} {
		got := string(redactLog([]byte(line + "\n")))
		if i := strings.LastIndex(got[:len(got)-1], "\n"); got[:i+1] != want {
			t.Errorf("%s\nbecomes %q, want %q", line, got[:i+1], want)
		}
	}
}
