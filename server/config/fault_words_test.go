package config

import (
	"strings"
	"testing"
)

func TestExtraWordsGetSpecificAdvice(t *testing.T) {
	for args, want := range map[string]string{
		"--maxmemory 96 MB":    "remove the space",
		"--port 1 cached.conf": "file before the flags",
		"--dbfilename a b":     "quote values",
	} {
		if err := New().Load(strings.Fields(args), nil, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", args, err)
		}
	}
}
