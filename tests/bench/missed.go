package main

import (
	"fmt"
	"strings"
)

// reasons say why a chapter's figures miss their goals.
var reasons = map[string]string{
	"throughput": "Without pipelines either server makes one recv and one send for a request, and these take nine tenths of its time. " +
		"The client needs a core as well, and limits the rate. io_uring saved 4 % of the processor time, too little for a second kind of event loop. " +
		"With 50 connections a poll finds little more than one request. `io-coalescing yes` waits for more, and meets the goals; " +
		"it is off by default, since it adds some 60 us to the median latency of clients that send at fixed times.",
	"families": "The kernel takes a third of the time with pipelines of 16, and nine tenths without, for both servers. " +
		"A large collection is a tree of pages, in half of Redis's memory; each level of it is one more wait for memory. " +
		"With LPUSH and ZRANGE in pipelines the client is the limit: see the rows of a server that answers a constant.",
	"documents": "JSON.SET parses and checks the text, which SET only copies. The longer the pipeline, the less else there is to pay for.",
	"large":     "Only strings are stored where they were received. Any other value is copied while its stripe is locked.",
	"sdk":       "A hit asks for the value's age and for a lease in the same command. The client also counts the callers of the id, so that they can share a load.",
	"cluster": "A write is acknowledged when a majority has it, and Redis's is not; three nodes and the client share two cores. " +
		"The relay meets the goals of SET with 50 connections, so the machine does not rule them out. " +
		"With 50 connections the kernel takes half of the nodes' time, most of it to send; applying the write three times takes a sixth, Raft's main loop a twentieth. " +
		"One partition has one entry and one message where 16 have several, and one leader where reads could use three. " +
		"Reads of 16 partitions keep three processes and the client busy on two cores; with one partition, and so one busy node, their p99 is much lower.",
	"distance": "On this machine the relay is at the goals of SET for ops/s or just below them; it meets those for p99 and processor time. " +
		"Writes that are spread over 16 partitions and 50 connections come alone: each has an entry and messages of its own, and the two cores are the limit. " +
		"Longer waits for others to join an entry gained nothing. A script is run on the leader first, on a goroutine of its own. With full memory, evictions are further entries. RPUSH and BLPOP are two writes, one after the other.",
	"transactions": "An EXEC with one tag is a plain write; one over two partitions is run on both leaders first, and has three entries. Each call of a script is a round trip to its key's partition. So scripts do not commit in groups, as EXECs do: one would hold up the others. " +
		"An EXEC takes three round trips, and the processors' time on top of them; with four the ratio would be below 0.27.",
	"durable": "Three nodes write each entry to one disk before it is acknowledged. Redis's primary answers after its own write.",
	"join": "`fill-rate` limits the fill, to leave the processors to clients: four nodes and their clients share two cores here. " +
		"Without it new memory is a limit: on this virtual machine the kernel takes half of the receiver's time to provide it. " +
		"Redis misses both goals on this machine, too. At the same speed its clients wait less: it sends from a process of its own, and no write waits for a replica.",
}

// missed are the figures of a chapter that fall short of what the project wants.
func (r *report) missed(chapter string) (list []string) {
	for _, w := range r.Rows {
		if w.Chapter == chapter && (w.Met == "no" || w.Met == "accepted") {
			what := w.What
			if w.PeerIs != "" && w.PeerIs != "redis" {
				what += " (peer: " + w.PeerIs + ")"
			}
			list = append(list, fmt.Sprintf("%s, %s: %s; goal %s", what, w.Unit, cell(w), w.Target))
		}
	}
	return list
}

// writeMissed lists the missed goals by chapter, each with its reason.
func (r *report) writeMissed(b *strings.Builder) {
	head := "\n## Goals missed\n"
	for _, c := range chapters() {
		items := r.missed(c.name)
		if len(items) == 0 {
			continue
		}
		fmt.Fprintf(b, "%s\n**%s.** %s\n\n- %s\n", head, title(c.name), reasons[c.name], strings.Join(items, "\n- "))
		head = ""
	}
}
