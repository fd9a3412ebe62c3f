package main

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cmd/apptier/internal/drill"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestTheDrillSecurityNoticesAnOpenCache: each of its bounds can be broken.
func TestTheDrillSecurityNoticesAnOpenCache(t *testing.T) {
	suite.Long(t)
	d, ok := drill.Find("security")
	if !ok {
		t.Fatal("there is no such drill")
	}
	var out bytes.Buffer
	err := d.Run(t.Context(), drill.Options{Open: true, Out: &out})
	if !errors.Is(err, drill.ErrBound) {
		t.Errorf("%v", err)
	}
	for _, bound := range []string{"GET without a password, port", "GET without a password, cluster port", "FLUSHALL as user web", "GET as user worker",
		"GET as user ops", "FLUSHALL as user mirror", "GET replies that expose a user's name", "DUMP replies that expose a user's name", "data files that expose a user's name"} {
		if _, line, _ := strings.Cut(out.String(), "  "+bound+" "); !strings.Contains(strings.SplitN(line, "\n", 2)[0], "[FAIL]") {
			t.Errorf("%s: not noticed", bound)
		}
	}
	if t.Failed() {
		t.Log(out.String())
	}
}
