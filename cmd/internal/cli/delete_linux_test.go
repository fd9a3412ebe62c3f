package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// terminalWithInput returns a pseudo-terminal on which a user has typed input.
func terminalWithInput(t *testing.T, input string) *os.File {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no pseudo-terminals: %v", err)
	}
	t.Cleanup(func() { keyboard.Close() })
	if err := unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() })
	if _, err := keyboard.WriteString(input); err != nil {
		t.Fatal(err)
	}
	return terminal
}

func TestDeleteAsksOnATerminalBeforeDeletingEveryKey(t *testing.T) {
	a := connectTo(t, startProcess(t, "--http-port", "0"))
	for _, tc := range []struct {
		args, answer, redirected string
		fails, kept              bool
	}{
		{args: "*", answer: "no", fails: true, kept: true},
		{args: "**?* --type string", fails: true, kept: true},
		{args: "* --dry-run", kept: true},
		{args: "*", answer: "delete"},
		{args: "* --yes"},
		{args: "*", redirected: "input"},
		{args: "*", redirected: "output"},
		{args: "k*"},
		{args: "?"},
	} {
		mustAsk(t, a, "SET k v")
		var out strings.Builder
		terminal := terminalWithInput(t, tc.answer+"\n")
		std := streams{terminal, terminal, &out}
		switch tc.redirected {
		case "input":
			std.in = strings.NewReader("")
		case "output":
			std.out = &out
		}
		exit := run(strings.Fields("delete --addr "+a.addr+" "+tc.args), std)
		if kept := mustAsk(t, a, "GET k") == "v"; kept != tc.kept || (exit != 0) != tc.fails {
			t.Errorf("%+v: exit status %d, key kept: %t: %s", tc, exit, kept, &out)
		}
	}
}
