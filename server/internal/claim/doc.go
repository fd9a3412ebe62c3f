// Package claim decides how much temporary memory a request gets, and holds it until the request has been answered.
//
// Each session has one [Claim], and so has each batch that another node has forwarded. The session reports the facts
// of its current request. The claim lets the request continue, refuses it, or returns a [Wait] with a ticket. The
// session then parks, and calls the same method again when the ticket ends. Only the methods for workers block.
//
// # The life of a request
//
//	step     method                               acquires
//	arrive   Receive, ReceiveLong, ReceiveSpooled  buffer space, then a reservation for the copies of its arguments
//	queue    AdmitQueued, Queue                    the same for the commands after MULTI
//	guess    GuessReply                            a reply turn, if the request cannot be deferred later
//	start    Start, StartOnWorker                  a reservation for the copies and results of a transaction or script
//	run      Lend, Limit                           nothing; command.Attempt grows the reservation without waiting
//	unwind   Grow                                  the memory or the reply turn for which the attempt has stopped
//	defer    Worker.Defer, RequestReplyTurn        a reply turn for a reply that has exceeded its allowance
//	resend   ReserveReplies                        a reservation for the replies of deferred writes
//	end      Finish, Deliver                       nothing; the connection keeps a turn until the reply is sent
//
// A short request on a node with free memory acquires nothing, and takes no lock here.
//
// # Order of acquisition
//
// Outside a transaction, a request that holds a reservation does not wait for buffer space. A request acquires
// neither a reservation for its arguments nor a reply turn while earlier commands of its pipeline are in flight,
// because those own the claim. No request waits while it holds a lock of the keyspace: it unwinds first. After that it
// may need a reservation and a reply turn in either order, which cannot deadlock, because turns expire and every wait
// for memory has a deadline.
//
// # Where to change a rule
//
// The sizes and limits are pure functions in rules.go, and window.go has those of pipelined reads. The other files
// collect the facts for these functions and apply their results: receive.go while a request arrives, run.go while it
// runs, and guess.go and replies.go for its reply.
//
// Package reserve has the queues in which claims wait, and the fractions of maxmemory. Package command measures the
// memory of a running command. server/MEMORY.md describes the behaviour of the whole node.
package claim
