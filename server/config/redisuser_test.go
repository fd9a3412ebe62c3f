package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRelativeIncludesWorkAsInRedisAndBesideTheFile(t *testing.T) {
	for _, c := range []struct {
		name, main string
		files      []string
		warns      bool
	}{
		{"working directory", "include etc/a.conf", []string{"etc/a.conf", "timeout 7"}, false},
		{"glob in the working directory", "include conf.d/*.conf", []string{"conf.d/a.conf", "timeout 7"}, false},
		{"nested", "include etc/a.conf", []string{"etc/a.conf", "include lib/b.conf", "lib/b.conf", "timeout 7"}, false},
		{"after dir", "dir data\ninclude a.conf", []string{"data/a.conf", "timeout 7", "a.conf", "timeout 1"}, false},
		{"before dir", "include a.conf\ndir data", []string{"data/a.conf", "timeout 1", "a.conf", "timeout 7"}, false},
		{"the including file's own name", "include main.conf", []string{"main.conf", "timeout 7"}, false},
		{"beside the file", "include a.conf", []string{"etc/a.conf", "timeout 7"}, false},
		{"both are the same file", "dir etc\ninclude a.conf", []string{"etc/a.conf", "timeout 7"}, false},
		{"ambiguous", "include a.conf", []string{"etc/a.conf", "timeout 7", "a.conf", "timeout 1"}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			main := write(t, append([]string{"etc/main.conf", c.main + "\n"}, c.files...)...)
			t.Chdir(filepath.Dir(filepath.Dir(main)))
			cfg := fresh(t)
			if err := cfg.Load([]string{"etc/main.conf"}, nil, nil); err != nil {
				t.Fatal(err)
			}
			warnings := strings.Join(cfg.Warnings(), "\n")
			if cfg.Int("timeout") != 7 || strings.Contains(warnings, "Redis would include") != c.warns {
				t.Errorf("timeout %d, warnings %q", cfg.Int("timeout"), warnings)
			}
			if err := cfg.Rewrite(); err != nil {
				t.Fatal(err)
			}
			if text, _ := os.ReadFile(main); strings.Contains(string(text), "timeout") {
				t.Errorf("CONFIG REWRITE did not find the included file:\n%s", text)
			}
		})
	}
}

func TestEveryRefusedLineIsReported(t *testing.T) {
	file := write(t, "a.conf", "loadmodule a.so\nrename-command KEYS K\ninclude b.conf\nrename-command DEBUG D\n", "b.conf", "loadmodule b.so x\n")
	report := Check([]string{file}, nil, nil)
	for _, want := range []string{`a.conf:1: loadmodule "a.so"`, `b.conf:1: loadmodule "b.so x"`, "a.conf:2: rename-command", "a.conf:4: rename-command", "4 errors"} {
		if !strings.Contains(report.String(), want) {
			t.Errorf("the report lacks %q:\n%s", want, report)
		}
	}
}

func TestASentinelFileIsAnsweredWithEquivalentSettings(t *testing.T) {
	for text, want := range map[string]string{
		"sentinel monitor shop 10.0.0.1 6380 2\nsentinel down-after-milliseconds shop 5000\nacllog-max-len 128\n": "sentinel-port 26379, sentinel-master-name shop, port 6380",
		"Port 5000\r\nrequirepass hunter2\r\nSENTINEL MONITOR m h 6379 2\r\nsentinel auth-pass m hunter3\r\n": "sentinel-port 5000, sentinel-master-name m, port 6379, " +
			"sentinel-password <this file's requirepass>, requirepass <this file's auth-pass>",
		"port 0\ntls-port 26380\nsentinel monitor m h 6380 2\n": "sentinel-port 26380, sentinel-master-name m, port 0, tls-port 6380",
	} {
		faults := Check([]string{"-"}, nil, strings.NewReader(text)).Faults
		if len(faults) != 1 || !strings.HasSuffix(faults.Error(), "these settings: "+want) || strings.Contains(faults.Error(), "hunter") {
			t.Errorf("%q:\n%v\nwant one fault with %s", text, faults, want)
		}
	}
	two := Check([]string{"-"}, nil, strings.NewReader("sentinel monitor a h 1 2\nsentinel monitor b h 2 2\n")).Faults
	if len(two) != 2 || !strings.Contains(two[1].Error(), "separate cluster for b") {
		t.Errorf("two masters:\n%v", two)
	}
	if flag := Check([]string{"--sentinel"}, nil, nil).Faults; !strings.Contains(flag.Error(), "sentinel-port") {
		t.Errorf("--sentinel: %v", flag)
	}
}

func TestObsoleteDirectivesAreIgnoredWithAWarning(t *testing.T) {
	for name, value := range map[string]string{
		"list-max-ziplist-entries": "512", "LIST-MAX-ZIPLIST-VALUE": "64", "lua-replicate-commands": "no",
		"io-threads-do-reads": "yes", "dynamic-hz": "no", "events-per-io-thread": "0",
	} {
		for _, args := range [][]string{{write(t, "a.conf", name+" "+value+"\n")}, {"--" + name, value}} {
			cfg := fresh(t)
			err := cfg.Load(args, nil, nil)
			if warnings := strings.Join(cfg.Warnings(), "\n"); err != nil || !strings.Contains(warnings, name+" has no effect") {
				t.Errorf("%s in %q: error %v, warnings %q", name, args, err, warnings)
			}
		}
	}
}
