package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestColocateArguments(t *testing.T) {
	for _, c := range []struct {
		args         string
		remove, drop bool
		want         string
	}{
		{"b:* a:", false, false, `["a: b:"]`},
		{"* !cache:", false, true, `["* !cache:" "DROPEVICTABLE"]`},
		{"* a:", true, false, `["!* !a:"]`},
		{"", false, false, `[]`},
		{"", true, false, "needs a prefix"},
		{",", false, false, "cannot be empty"},
		{"!a:", true, false, "takes no exceptions"},
		{"a:", false, true, "applies only to"},
	} {
		request, err := colocationChange(strings.Fields(c.args), c.remove, c.drop)
		got := fmt.Sprintf("%q", changeArgs(request))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
