package bench

import (
	"context"
	"fmt"
	"runtime"
	"time"
)

// Point is one of a curve.
type Point struct {
	Processors int // of the server
	Conns      int
	Result     *Result
}

// Curve is how a server's throughput grows with processors and connections.
type Curve struct {
	Points []Point
	Cores  int    // of the machine; hardware threads of one core count as one
	Short  string // what the machine has too few of; "": it has enough
}

// Start starts a server on some processors; stop ends it.
type Start func(cpus []int) (s Server, stop func(), err error)

// ScaleConns are the connections of a curve.
var ScaleConns = []int{1, 8, 64, 512}

// Scale draws a curve. Server and senders have cores of their own, since they would else
// slow each other down; so at most half of the cores are the server's.
func Scale(ctx context.Context, l Load, start Start) (*Curve, error) {
	cores, err := processors()
	if err != nil {
		return nil, err
	}
	c := &Curve{Cores: len(cores)}
	switch {
	case len(cores) < 2:
		return nil, fmt.Errorf("--scale needs separate CPU cores for the server and the load generator, but only one core is available")
	case len(cores) < 4:
		c.Short = fmt.Sprintf("this machine has %d cores, but measuring CPU scaling needs at least 4. The server runs on one core, "+
			"and the other cores generate load. Measuring a server on 8 cores needs a 16-core machine.", len(cores))
	}
	for n := 1; n <= len(cores)/2; n *= 2 {
		own, rest := flatten(cores[:n]), cores[n:]
		l.CPUs, l.Threads = flatten(rest), len(rest)
		if err := c.measure(ctx, l, n, own, start); err != nil || ctx.Err() != nil {
			return c, err
		}
	}
	return c, nil
}

// measure adds the points of one number of processors.
func (c *Curve) measure(ctx context.Context, l Load, n int, cpus []int, start Start) error {
	s, stop, err := start(cpus)
	if err != nil {
		return err
	}
	defer stop()
	for _, conns := range ScaleConns {
		l.Conns = conns
		got, err := Run(ctx, l, []Server{s})
		if err != nil || ctx.Err() != nil {
			return err
		}
		c.Points = append(c.Points, Point{n, conns, got[0]})
	}
	return nil
}

func flatten(cores [][]int) (cpus []int) {
	for _, c := range cores {
		cpus = append(cpus, c...)
	}
	return cpus
}

// DefaultScaleTime is how long each point is measured.
const DefaultScaleTime = 2 * time.Second

// Pinned has start run on some processors alone. A process that it starts stays there.
func Pinned(cpus []int, start func() error) error {
	failed := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine, and so does its affinity
		err := pin(cpus)
		if err == nil {
			err = start()
		}
		failed <- err
	}()
	return <-failed
}
