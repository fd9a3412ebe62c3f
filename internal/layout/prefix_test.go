package layout

import "testing"

func TestPrefixesEndBeforeIDs(t *testing.T) {
	for key, want := range map[string][2]string{
		"":                   {},
		"42:cart":            {},
		"fe80a1:cart":        {},
		"!a":                 {},
		"queues":             {"queues", "queues"},
		"queue:mail":         {"queue:mail", "queue:"},
		"bull:mail:17:lock":  {"bull:mail:", "bull:"},
		"session:ab12cd":     {"session:", "session:"},
		"user42:cart":        {"user", "user"},
		"job_42":             {"job_", "job_"},
		"v2:jobs:1":          {"v2:jobs:", "v2:"},
		":1:lock:9":          {":1:lock:", ":1:lock:"},
		"cart:{user:7}":      {"user:", "user:"},
		"celery\x06\x163":    {"celery", "celery"},
		"Mail::Job:waiting:": {"Mail::Job:", "Mail:"},
	} {
		narrow := string(NarrowPrefix([]byte(key)))
		if got := [2]string{narrow, WidePrefix(narrow)}; got != want {
			t.Errorf("%q: got %q, want %q", key, got, want)
		}
	}
}
