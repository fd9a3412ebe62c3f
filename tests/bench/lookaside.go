package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// batchSize is the number of GETs in a pipeline.
const batchSize = 200

// valueBytes ends with CRLF, so that each of its suffixes is a value with its RESP terminator.
var valueBytes = []byte(filler[:maxValue] + "\r\n")

// lookaside replays a workload in batches: it pipelines the GETs, then a SET for each missed key.
// Successive batches go to different nodes.
type lookaside struct {
	conns  []*peer.Client
	turn   int    // index of the current batch's connection
	db     string // "" for database 0
	next   func() request
	depth  int               // GETs in a batch; 0: batchSize
	values map[string][]byte // by key, ending with CRLF; other keys get filler

	gets, hits int
	sets       int64 // values stored
	written    int64 // bytes of values stored
	errors     int   // error replies
	firstError string

	batch, missed []request
	headers       []byte
	buffers       net.Buffers
}

// connect replaces the connections with one to each node.
func (l *lookaside) connect(nodes []*peer.Process) error {
	l.close()
	for _, node := range nodes {
		c, err := peer.Dial(node.Addr)
		if err != nil {
			return err
		}
		l.conns = append(l.conns, c)
		if l.db != "" {
			if _, err := c.Do("SELECT", l.db); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *lookaside) close() {
	for _, c := range l.conns {
		c.Close()
	}
	l.conns = nil
}

// replay runs at least n requests, in complete batches.
func (l *lookaside) replay(n int) error {
	for ; n > 0; n -= len(l.batch) {
		if err := l.beginBatch(); err != nil {
			return err
		}
		if err := l.finishBatch(); err != nil {
			return err
		}
	}
	return nil
}

// beginBatch runs the GETs of the next batch and sends its SETs.
func (l *lookaside) beginBatch() error {
	l.batch, l.missed = l.batch[:0], l.missed[:0]
	l.turn = (l.turn + 1) % len(l.conns)
	for i := range cmp.Or(l.depth, batchSize) {
		l.batch = append(l.batch, l.next())
		l.conns[l.turn].Queue("GET", l.batch[i].key)
	}
	if err := l.conns[l.turn].Flush(); err != nil {
		return err
	}
	for _, r := range l.batch {
		hit, err := l.readReply()
		if err != nil {
			return err
		}
		l.gets++
		if hit {
			l.hits++
		} else if !slices.Contains(l.missed, r) {
			l.missed = append(l.missed, r)
		}
	}
	return l.sendSets()
}

// sendSets sends the batch's SETs with writev, which avoids copying the values.
func (l *lookaside) sendSets() error {
	l.headers, l.buffers = l.headers[:0], l.buffers[:0]
	for _, r := range l.missed {
		start := len(l.headers)
		l.headers = fmt.Appendf(l.headers, "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n", len(r.key), r.key, r.size)
		value, ok := l.values[r.key]
		if !ok {
			value = valueBytes[maxValue-r.size:]
		}
		l.buffers = append(l.buffers, l.headers[start:], value)
	}
	socket, unsent := l.conns[l.turn].Conn(), l.buffers
	if err := socket.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	_, err := unsent.WriteTo(socket)
	return err
}

// finishBatch reads the replies to the SETs.
func (l *lookaside) finishBatch() error {
	for _, r := range l.missed {
		stored, err := l.readReply()
		if err != nil {
			return err
		}
		if stored {
			l.sets++
			l.written += int64(r.size)
		}
	}
	return nil
}

// readReply discards the next reply and reports whether it was neither null nor an error.
// It counts error replies and returns only connection errors.
func (l *lookaside) readReply() (bool, error) {
	ok, err := l.conns[l.turn].Skip()
	if reply, isReply := errors.AsType[peer.ErrReply](err); isReply {
		if l.errors++; l.errors == 1 {
			l.firstError = string(reply)
		}
		return false, nil
	}
	return ok, err
}

// takeHitPercent returns the hit ratio since the previous call.
func (l *lookaside) takeHitPercent() float64 {
	percent := 100 * float64(l.hits) / float64(max(1, l.gets))
	l.gets, l.hits = 0, 0
	return percent
}

// filler is what values are cut from.
var filler = strings.Repeat("v", 1<<20)
