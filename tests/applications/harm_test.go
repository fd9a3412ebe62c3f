package applications

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// harm is something that an application should not end up with.
type harm string

const (
	lostUpdate   harm = "lost updates"        // a transaction overwrote a deposit
	lostWrite    harm = "lost writes"         // an acknowledged order is missing
	staleWrite   harm = "stale overwrites"    // a paid order is pending again
	failure      harm = "errors"              // exceptions that reached the application, except timeouts
	ownTimeout   harm = "timeouts"            // of the library's own timer
	silentGap    harm = "missed messages"     // acknowledged, and skipped on one connection
	wrongMessage harm = "misordered messages" // including duplicates
	disconnect   harm = "disconnects"         // of a subscriber
	exit         harm = "exits"
	lostJob      harm = "lost jobs" // enqueued, but not run
	stuck        harm = "stuck"     // the program did not work again
)

// cell is the outcome of one event for one program.
type cell struct {
	language, role string
	harms          map[harm]int
}

func (c cell) String() string {
	var parts []string
	for _, h := range slices.Sorted(maps.Keys(c.harms)) {
		if c.harms[h] > 0 {
			parts = append(parts, fmt.Sprint(h, " ", c.harms[h]))
		}
	}
	if len(parts) == 0 {
		return "ok"
	}
	return strings.Join(parts, ", ")
}

// judgeTransaction completes the withdrawal, which began before a deposit of 50, and checks the orders.
func (p *shop) judgeTransaction(s *site) cell {
	harms := map[harm]int{}
	p.touch(s.t, "commit")
	if !eventually(recoveryTime, func() bool { return p.transaction.count("committed") > 0 }) {
		harms[stuck]++
	} else if s.do("GET", p.language+":balance") != "120" {
		harms[lostUpdate]++
	}

	for _, order := range p.transaction.said("ordered") {
		switch s.do("GET", p.language+":order:"+order) {
		case "paid":
		case "pending":
			harms[staleWrite]++
		default:
			harms[lostWrite]++
		}
	}

	harms[failure], harms[ownTimeout], harms[exit] = p.transaction.count("error"), p.transaction.count("timeout"), p.transaction.count("exited")
	return cell{p.language, "transaction", harms}
}

// judgeSubscriber counts an exit as a disconnect, because three of the libraries leave reconnecting to the application.
func (p *shop) judgeSubscriber(news *publisher) cell {
	harms := map[harm]int{}
	if !p.awaitNews(news) {
		harms[stuck]++
	}

	text, acked := p.subscriber.out.String(), news.acknowledged()
	connections := strings.Split(text[:strings.LastIndexByte(text, '\n')+1], "subscribed\n")[1:]
	harms[disconnect] = len(connections) - 1
	for _, received := range connections {
		previous := 0
		for line := range strings.Lines(received) {
			n, err := strconv.Atoi(strings.TrimSpace(strings.TrimPrefix(line, "message ")))
			if err != nil {
				continue
			}

			if n <= previous {
				harms[wrongMessage]++
				continue
			}
			if previous > 0 {
				from, _ := slices.BinarySearch(acked, previous+1)
				to, _ := slices.BinarySearch(acked, n)
				harms[silentGap] += to - from
			}
			previous = n
		}
	}
	return cell{p.language, "subscriber", harms}
}

func (p *shop) judgeWorker(s *site) cell {
	harms := map[harm]int{exit: p.worker.count("exited")}
	orders := p.transaction.said("ordered")
	if !p.worked(s.t, len(orders)) {
		harms[stuck]++
	}

	// The last job has run, but another thread may still be running an earlier one.
	eventually(5*time.Second, func() bool {
		done := jobs(p.dir).runs(s.t, "done")
		harms[lostJob] = len(slices.DeleteFunc(slices.Clone(orders), func(order string) bool { return done[order] > 0 }))
		return harms[lostJob] == 0
	})
	return cell{p.language, "worker", harms}
}
