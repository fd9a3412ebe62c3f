package cli

import (
	"errors"
	"fmt"
	"time"

	"github.com/cachedserver/cached/internal/errcode"
)

// recoverSaved keeps or discards the saved replicas that are the last copies of their partitions.
func (c *change) recoverSaved(action string) error {
	if action != "keep" && action != "discard" {
		return usageError("--saved must be keep or discard")
	}
	a, err := c.dial()
	if err != nil {
		return err
	}
	defer a.close()
	list, err := a.partitions()
	if err != nil {
		return err
	}
	loss := &losses{Count: len(list)}
	for _, p := range list {
		if p.OnlySaved && p.Copy != nil {
			loss.From, loss.Keys, loss.Age = append(loss.From, p.ID), loss.Keys+max(p.Copy.Keys, 0), max(loss.Age, p.Copy.Age)
		}
	}
	if len(loss.From) == 0 {
		return errors.New("--saved is not needed, because no partition is waiting for a decision about its saved data. Run cached status to check the cluster")
	}
	if action == "keep" {
		loss.tell(c.std.out)
	} else {
		fmt.Fprintf(c.std.out, "%d of %d partitions will restart EMPTY. Their %d keys, saved %s ago, will be lost.\n",
			len(loss.From), loss.Count, loss.Keys, time.Duration(loss.Age)*time.Second)
		loss = &losses{Count: loss.Count, Empty: loss.From}
	}
	if err := c.confirm(action); err != nil {
		return err
	}
	if err := a.askOnceJoined("NODE", "RECOVERSAVED", action); err != nil {
		return err
	}
	if err := c.kept(a, loss); err != nil {
		return err
	}
	c.led(a)
	c.outcome = outcome{State: "recovered", Losses: loss}
	fmt.Fprintf(c.std.out, "Recovered. Follow the resync with %s.\n", c.command("status", "--watch"))
	return nil
}

// A node that has just restarted is given joinTimeout to rejoin its cluster.
const (
	joinTimeout = 10 * time.Second
	joinPoll    = 50 * time.Millisecond
)

// askOnceJoined retries a command while the node refuses it because it has not rejoined yet. Such a
// node already reports the cluster's problems, and the commands that fix them.
func (a *asked) askOnceJoined(words ...string) error {
	for deadline := time.Now().Add(joinTimeout); ; time.Sleep(joinPoll) {
		_, err := a.ask(words...)
		if !errcode.Is(err, errcode.NotJoined) || time.Now().After(deadline) {
			return err
		}
	}
}
