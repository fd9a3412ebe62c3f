package diagnostics

import (
	"math"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

func lolwutCommands() []admin.Command[Handler] {
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "LOLWUT", Group: "server", Since: "5.0.0", Complexity: "O(1)",
			Syntax:  "[VERSION version]",
			Summary: "Draws a picture of the cache.",
			Flags:   command.Read | command.Fast,
		}, Run: Handler.lolwut},
	}
}

// lolwut draws a harmonograph: the trace of two damped pendulums per axis, with random parameters.
func (h Handler) lolwut(c *engine.Call) {
	if len(c.Args) > 2 && argv.Is(c.Args[1], "VERSION") {
		if _, ok := protocol.ParseInt(c.Args[2]); !ok {
			c.Out.Error(protocol.ErrNotInteger)
			return
		}
	}
	p := newCanvas(64, 16)
	x, y := newPendulums(&c.Rand), newPendulums(&c.Rand)
	for i := range 6000 {
		t := float64(i) / 60
		p.dot(x.at(t), y.at(t))
	}
	c.Out.Verbatim("txt", p.String()+"\ncached ver. "+h.version+"\n")
}

// pendulums are the two pendulums of one axis.
type pendulums [2]struct{ frequency, phase, friction float64 }

func newPendulums(r *command.Rand) (p pendulums) {
	unit := func() float64 { return float64(r.Uint64()>>11) / (1 << 53) }
	for i := range p {
		p[i].frequency = float64(1+r.IntN(4)) + unit()/100
		p[i].phase = 2 * math.Pi * unit()
		p[i].friction = unit() / 50
	}
	return p
}

// at returns the deflection at time t, between -1 and 1.
func (p pendulums) at(t float64) (sum float64) {
	for _, q := range p {
		sum += math.Sin(q.frequency*t+q.phase) * math.Exp(-q.friction*t)
	}
	return sum / 2
}

// canvas is a grid of Braille characters, each of which has 2 by 4 dots.
type canvas struct {
	width, height int // characters
	cells         []rune
}

func newCanvas(width, height int) *canvas {
	return &canvas{width, height, make([]rune, width*height)}
}

// brailleDots are the bits of a character's dots, row by row.
var brailleDots = [4][2]rune{{0x01, 0x08}, {0x02, 0x10}, {0x04, 0x20}, {0x40, 0x80}}

// dot sets the dot at x and y, which are between -1 and 1.
func (p *canvas) dot(x, y float64) {
	col := int((x + 1) / 2 * float64(2*p.width-1))
	row := int((y + 1) / 2 * float64(4*p.height-1))
	p.cells[row/4*p.width+col/2] |= brailleDots[row%4][col%2]
}

// String returns the lines of the canvas.
func (p *canvas) String() string {
	var b strings.Builder
	for i, c := range p.cells {
		b.WriteRune(0x2800 + c)
		if i%p.width == p.width-1 {
			b.WriteByte('\n')
		}
	}
	return b.String()
}
