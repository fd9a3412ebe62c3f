package session

import (
	"bytes"
	"fmt"
	"testing"
)

func TestCredentialsOfAuthAndHello(t *testing.T) {
	table, err := NewTable()
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"AUTH secret":                            "default secret true",
		"AUTH web secret":                        "web secret true",
		"HELLO 3 SETNAME auth AUTH web secret":   "web secret true",
		"HELLO 3 AUTH decoy x AUTH admin secret": "admin secret true",
		"HELLO 3":                                "  false",
	} {
		args := bytes.Fields([]byte(line))
		user, password, given := credentialsOf(table.Lookup(args[0]), args)
		if got := fmt.Sprintf("%s %s %v", user, password, given); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
