package cli

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/term"
)

// topScreen is a full terminal.
type topScreen struct {
	source   *topSource
	view     *topView
	fault    error // of the last look
	order    string
	interval time.Duration
	paused   bool
}

const (
	// A screen of its own, without a cursor, and lines that end at the margin.
	enterScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	leaveScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l"
	eraseLine   = "\x1b[K"

	resizeEvery = 250 * time.Millisecond // how soon another size is noticed
)

// looked is what came of a look at the nodes.
type looked struct {
	view *topView
	err  error
}

// run shows pages until somebody ends it.
func (s *topScreen) run(out io.Writer) error {
	in := int(os.Stdin.Fd())
	if state, err := term.MakeRaw(in); err == nil { // else it is ended by a signal
		defer term.Restore(in, state) //nolint:errcheck // nothing to be done
	}
	fmt.Fprint(out, enterScreen)
	defer fmt.Fprint(out, leaveScreen)
	keys, looks := make(chan byte), make(chan looked, 1)
	go readKeys(keys)                // ends with the process: a read cannot be cut short
	ended := make(chan os.Signal, 1) // the terminal is given back as it was
	signal.Notify(ended, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(ended)
	redraw := time.NewTicker(resizeEvery)
	defer redraw.Stop()
	next := time.NewTimer(s.interval)
	defer next.Stop()
	for {
		if err := s.draw(out); err != nil {
			return err
		}
		select {
		case k := <-keys:
			if s.press(k) {
				return nil
			}
		case <-ended:
			return nil
		case <-redraw.C:
		case <-next.C:
			go func() { // a node that hangs must not keep q waiting
				v, err := s.source.look()
				looks <- looked{v, err}
			}()
		case l := <-looks:
			s.fault = l.err
			if l.err == nil && !s.paused {
				s.view = l.view
				s.view.sortCommands(s.order)
			}
			next.Reset(s.interval)
		}
	}
}

func readKeys(keys chan<- byte) {
	b := make([]byte, 1)
	for {
		if n, err := os.Stdin.Read(b); err != nil || n == 0 {
			return
		}
		keys <- b[0]
	}
}

// press takes a key. True: it ends.
func (s *topScreen) press(key byte) (end bool) {
	const controlC = 3
	switch key {
	case 'q', 'Q', controlC:
		return true
	case 's', 'S':
		s.order = topOrders[(slices.Index(topOrders, s.order)+1)%len(topOrders)]
		s.view.sortCommands(s.order)
	case 'p', 'P', ' ':
		s.paused = !s.paused
	}
	return false
}

// draw writes over what is there, which does not flicker.
func (s *topScreen) draw(out io.Writer) error {
	columns, rows := 80, 24
	if f, ok := out.(*os.File); ok {
		if w, h, err := term.GetSize(int(f.Fd())); err == nil && w > 0 && h > 0 {
			columns, rows = w, h
		}
	}
	look := style{terminal: true}
	var b bytes.Buffer
	b.WriteString("\x1b[H")
	for _, l := range s.view.lines(columns, max(rows-1, 1)) {
		b.WriteString(look.paint(l.colour, l.text) + eraseLine + "\r\n")
	}
	b.WriteString("\x1b[J")
	foot := "q quit   s sort (" + s.order + ")   p pause"
	colour := reverse
	switch {
	case s.fault != nil:
		foot, colour = s.fault.Error(), red
	case s.paused:
		foot = "paused: p resume   q quit"
	}
	fmt.Fprintf(&b, "\x1b[%d;1H%s%s", rows, look.paint(colour, cut(foot, columns)), eraseLine)
	_, err := out.Write(b.Bytes())
	return err
}
