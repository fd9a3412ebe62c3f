// Package network moves bytes between clients and a [Handler]: it accepts,
// reads, writes, bounds and closes connections, and knows no command.
//
// The life of a request: bytes arrive at a connection's thread (an event loop,
// or a goroutine of its own), which calls Handler.Serve with them; the handler
// takes whole commands and writes replies to Conn.Out; when it returns, the
// thread flushes them with one write. A handler that must wait calls
// Conn.Park, and whoever has the answer calls Conn.Wake: the thread is free
// meanwhile.
//
// On Linux all connections are served by epoll loops, in which an idle
// connection owns no buffer. Every other system gets a goroutine
// per connection behind the same Conn. It is drawn below.
//
// What bytes mean is left to package protocol and the handler, and what a
// client may do to the server.
//
// # Figures
//
// Beside one loop, a GET of 64 bytes by 50 connections takes 1.12x the CPU with two loops, 1.25x with
// gnet and 1.42x with goroutines; at pipelines of 16 1.18x, 1.31x and 1.49x (TestServeForBenchmarks,
// which answers from a constant). 94 % of a loop's CPU without pipelines is inside system calls.
// docs/reference/performance.md has the whole server beside Redis.
//
// # Life of a request on a loop
//
//	      epoll_wait  (edges; one registration in a connection's life)
//	          |
//	event --> input --> read ----> Handler.Serve(c, in) ---> replies appended to
//	          |          |           uses whole commands,     the loop's shared
//	          |          |           asks c.More() between    writer: unsent replies
//	          |          |                                        |
//	          |     loop's 64 KiB scratch                         |
//	          |     (rest of a command: c.in)                     |
//	          v                                                   v
//	    all ready connections likewise               flushShared: one send per client
//	                                                  what the socket refuses
//	                                                  moves to c.out, EPOLLOUT
//
// Fairness: one connection's part of an iteration ends after 256 commands, four reads of 64 KiB or 1 MiB
// written; it is served again in the next iteration, after the others. The iteration ends, and sends its
// replies, after about 0.2 ms of work (iterationBudget).
//
// # Parking
//
// c.Park() within Serve ends the connection's iteration: it is neither served nor read, and its input stays
// in the socket. Whoever has the answer calls c.Wake() from any goroutine, by the mailbox of the
// connection's thread (one eventfd write a batch), which then goes on.
//
//   - A Wake is a message to the connection's own thread, so one that comes before Park within the same
//     Serve is handled after it: none is lost. The other half of that claim is the mailbox: asleep is set
//     only when the list is seen empty under its lock, and each put that finds it set wakes it.
//   - A Wake may be late or stray; the session looks again whether its wait is over.
//   - The peer's hang-up arrives as EPOLLRDHUP though nothing is read. The handler's HungUp says whether to
//     keep the connection until the answer is out (a write on its way: printf 'SET a b\r\n' | nc gets its
//     reply) or to close.
//   - Send and Post come between two replies, never inside one; consecutive Sends to a connection are
//     flushed together, and connections share their memory (messages.go).
//
// # Waiting for memory
//
// While buffers are short, requests, TLS records and backlogs wait in their sockets (inputturns.go). A waiting
// connection holds an admit.Ticket and has no timer. A granter wakes it when its turn comes or the shortage ends
// (granter.go). Publishers wait for subscribers at an admit.Barrier (Server.Congestion).
//
// # Shutdown
//
// Close ends each connection as soon as it has no command in flight and no unsent reply. After one second, further
// input is discarded. A socket then stays open until its client has received the replies (linger_linux.go).
//
// # Stalls
//
// If a call of the handler does not return soon, the loop continues on a new goroutine (stall_linux.go).
//
// # What a client may take
//
//   - BufferTotal and OverflowTotal, all buffers while memory is full: see pressure.go
//   - QueryBuffer, one incomplete command, or one backlog: closed, logged
//   - PartialTotal, incomplete commands and backlogs of all: the client with the largest is closed
//   - a promised 512 MB argument: at most 1 MiB (or 1/64 of PartialTotal) at once, then with what arrived
//   - Output[class] hard, soft + time: closed, logged
//   - Unread, replies that one client left unread: its commands are not executed until it reads; not closed
//   - UnreadTotal, of all clients: above it no client with unread replies is served
//   - MaxClients, Idle, Handshake, keep-alive: refused in Redis's words, closed, probed
//
// A client that writes a whole pipeline before it reads anything works with Redis, which buffers replies without
// bound. Here its commands are buffered instead, once it has stalled (backlog.go). Price: a pipeline with more
// replies than Unread and the kernel hold waits up to 1.5 s once.
//
// # Decisions and their price
//
//   - Own epoll loops rather than gnet v2, which takes 1.1-1.4x of our CPU and has no parking, no reply
//     batching and no pinned values. Price: 1,200 lines for Linux.
//   - No io_uring. A loop with multishot receive, provided buffers and one submit an iteration saved 4 % of the
//     whole server's CPU without pipelines: the work inside a send stays. Many containers forbid it, so it
//     would be a second loop to keep. Price: those 4 %.
//   - Replies are sent at the end of the iteration, as Redis does. Sending each at once woke the client for
//     every reply: 1.25-1.4x of Redis's CPU. Price: the first reply waits for the last command (or 256 KiB
//     of replies).
//   - Short sleeps are hidden from Go's scheduler. epoll_wait of up to 8 ms is a raw system call: the thread
//     keeps its P, else the runtime moves the loop to another thread every few requests (+15 to 50 % CPU).
//     The collector's preemption signal ends the call with EINTR. Price: up to 8 ms in which an idle loop's
//     P is not available; where the process's loops are more than half as many as Ps (fewProcessors), they yield before
//     they sleep, and wait by the runtime's poller.
//   - A loop does not wait for more requests, unless Limits.Coalesce says so. With 50 connections without
//     pipelines it finds 1.3 an iteration; pauses of 60 us save a seventh of the CPU. Their price: at
//     35,000 requests a second the median latency on loopback is 104 us in place of 45.
//   - Idle connections that are ready are read together, 16 at most, and then served: the memory of all their
//     keys is fetched at once (Options.Prefetch). Price: their bytes are copied once more.
//   - Beside others' work a loop waits by the runtime's poller. In a cluster other goroutines complete the
//     writes; they get the loop's P at once (runtimePolling). From 10 ms after the last write the loop waits
//     as one that is alone, which saves 10 % of the CPU of reads. Under light load it serves requests inside
//     the wait, which saves one of four polls per wakeup (runtimePolling.poll).
//   - A standalone node also waits in the runtime's poller while its iterations are more than 2 ms apart on
//     average. The runtime's monitor thread then stays asleep, which saves a tenth of the CPU at 80 large requests
//     per second. The trade-off is a second poll per wakeup.
//   - Other threads that want the processor go first (processorYield, sched_yield) in a cluster whose
//     clients only read: those on the same machine then send together, 1.13x the rate. Price: a thread that
//     keeps the processor has it for some ms while requests wait; trials of 50 ms find that out and end it
//     for up to 3.2 s.
//   - As many processors as there is work for. Where a processor is idle, Go wakes a thread for nearly every
//     goroutine made ready, and a cluster's write passes a dozen of some microseconds each. So a node of a
//     cluster starts with GOMAXPROCS and goes down, one a second, to what its work needs; up it goes within
//     20 ms, from idle within 120 (cmd/internal/node, SetProcessors). One connection's writes 1.45x at 0.56x
//     the CPU. Price: for so long a sudden long job shares a processor.
//   - Edges, not levels: no epoll_ctl in a connection's life except when its client reads slowly. A short
//     read means an empty socket, so a request costs one recv and one send.
//   - Loops = GOMAXPROCS / 2, at least one. On two cores shared with clients two loops cost 1.15-1.2x the
//     CPU per request of one, for up to 1.3x the throughput.
//   - The goroutine path blocks in Write and has a lock for a thread, held by the reader or by a short-lived
//     goroutine that delivers mail. It costs 1.2-2x of Redis and 10 KB an idle connection.
//   - TLS uses the unmodified crypto/tls. The handshake runs on a goroutine (package handshake), and the
//     connection then moves to a loop behind an in-memory socket (tlsSocket). Price: all bytes are copied
//     once more, and pooling the record buffers depends on two unexported fields (recordBuffer).
//   - The first loop accepts and deals out one after the other; SO_REUSEPORT's hashing leaves loops unequal.
package network
