package cli

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/server/config"
)

func TestHealthcheckAsksTheNodeOfTheSameSettings(t *testing.T) {
	for _, tt := range []struct{ args, want string }{
		{"", "http://127.0.0.1:9121/livez"},
		{"--port 7000", "http://127.0.0.1:9742/livez"},
		{"--bind 0.0.0.0 --protected-mode no", "http://127.0.0.1:9121/livez"},
		{"--bind * --protected-mode no --http-port 80", "http://127.0.0.1:80/livez"},
		{"--bind :: --protected-mode no", "http://[::1]:9121/livez"},
		{"--bind ::* --protected-mode no", "http://[::1]:9121/livez"},
		{"--http-bind 127.0.0.2 --http-port 81", "http://127.0.0.2:81/livez"},
		{"--http-port 0", ""},
	} {
		cfg := config.New()
		if err := cfg.Load(strings.Fields(tt.args), nil, nil); err != nil {
			t.Fatal(err)
		}
		if got := healthOf(cfg); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.args, got, tt.want)
		}
	}
}

func TestHealthcheckFailsWhereNobodyLives(t *testing.T) {
	free, err := port.Free()
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	args := []string{"healthcheck", "--http-port", strconv.Itoa(free)}
	if exit := run(args, streams{strings.NewReader(""), &out, &out}); exit != 1 {
		t.Errorf("exit %d: %s", exit, &out)
	}
}
