package replication

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/replicate"
)

// The first logEvery failures are logged, and after that one in every logEvery.
const logEvery = 20

// recordFailure counts and logs a failed command, after which the replica differs from its master.
func (f *Follower) recordFailure(args [][]byte, why string) {
	text := fmt.Sprintf("%.60q: %s", args[0], why)
	f.lastFailure.Store(&text)
	n := f.failures.Add(1)
	if n <= logEvery || n%logEvery == 0 {
		msg := "a command from the master failed; this replica has diverged"
		if f.replaying {
			msg = "a command in the Redis append-only file failed"
		}
		f.o.Logger.Error(msg, "command", summarize(args), "err", why, "failed_so_far", n)
	}
	if f.o.Config.String("propagation-error-behavior") != "ignore" {
		f.halted.Store(true)
	}
}

// skipUnsupported records an unsupported command as skipped if the configuration allows that.
// Otherwise it returns an error that ends the link.
func (f *Follower) skipUnsupported(args [][]byte, why error) error {
	if f.o.Config.Bool("replica-skip-unknown-commands") {
		f.skipped.Add(1)
		f.recordFailure(args, why.Error())
		return nil
	}
	advice := "To skip such commands and lose their writes, set replica-skip-unknown-commands yes"
	if !f.replaying {
		advice = "For a full resync, run REPLICAOF NO ONE and then REPLICAOF <host> <port>. " + advice
	}
	return errtext.Classify(why, fmt.Errorf("%w: %s. %s", replicate.ErrUnread, summarize(args), advice))
}

// handleErrorReply handles a command that replied with an error. A syntax error means that the
// command has an unsupported option, which ends the link. Inside a batch it also halts replication,
// because resuming would apply the earlier commands of the batch again.
func (f *Follower) handleErrorReply(args [][]byte, inBatch bool) {
	why := f.reply()
	if !strings.HasPrefix(why, string(command.ErrSyntax)) && why != string(command.ErrStreamID) { // XADD parses an unknown option as an ID
		f.recordFailure(args, why)
	} else if err := f.skipUnsupported(args, errors.New(why)); err != nil {
		f.unsupported = err
		why = summarize(args) + ": " + why
		f.lastFailure.Store(&why)
		f.halted.Store(inBatch)
	}
}

// reply returns the text of the last error reply.
func (f *Follower) reply() string {
	b, _ := f.out.Bytes()
	return strings.TrimSpace(strings.TrimPrefix(string(b), "-"))
}

// summarize formats the start of a command for a log message.
func summarize(args [][]byte) string {
	var b strings.Builder
	for i, a := range args[:min(len(args), 4)] {
		if i > 0 {
			b.WriteByte(' ')
		}
		fmt.Fprintf(&b, "%.40q", a)
	}
	return b.String()
}
