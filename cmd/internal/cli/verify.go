package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/cachedserver/cached/server/shard/verify"
)

// verifyPatience is longer than nodes compare.
const verifyPatience = 3 * time.Minute

// verify shows whether the copies of all partitions are the same.
func (t *target) verify(output string, look style, out io.Writer) error {
	list, raw, err := t.verified()
	if err == nil && output == "json" {
		_, err = writeJSON(out, raw, look)
	}
	if err != nil {
		return err
	}
	if output != "json" {
		verifiedTable(out, list, look)
	}
	if exit := verdictOf(list); exit != 0 {
		return exitStatus(exit)
	}
	return nil
}

func (t *target) verified() (list []verify.Verification, raw []byte, err error) {
	a, err := t.dial()
	if err != nil {
		return nil, nil, err
	}
	defer a.close()
	r, err := a.askFor(verifyPatience, "NODE", "VERIFY")
	if err != nil {
		return nil, nil, err
	}
	return list, r.Str, json.Unmarshal(r.Str, &list)
}

// verdictOf is the exit code: the worst of all.
func verdictOf(list []verify.Verification) (exit int) {
	for _, v := range list {
		switch v.State {
		case verify.Differs:
			return exitDown
		case verify.Unfinished:
			exit = 1
		}
	}
	return exit
}

// verifiedTable tells of each partition that is not the same everywhere, and sums up.
func verifiedTable(w io.Writer, list []verify.Verification, look style) {
	same, keys := 0, uint64(0) // of those that are the same
	t := table(w)
	for _, v := range list {
		if v.State == verify.Same {
			same++
			keys += v.Keys
			continue
		}
		entry := "-" // no replica reported a log position
		if v.Index > 0 {
			entry = fmt.Sprint(v.Index)
		}
		colour := yellow
		if v.State == verify.Differs {
			colour = red
		}
		fmt.Fprintf(t, "%d\t%s\tentry %s\t%s\n", v.Partition, look.paint(colour, v.State), entry, verifiedDetails(v))
	}
	t.Flush()
	fmt.Fprintf(w, "%d of %d partitions (%d keys) have identical replicas\n", same, len(list), keys)
}

// verifiedDetails explains why a partition failed the verification.
func verifiedDetails(v verify.Verification) string {
	var details, same []string
	if v.Why != "" {
		details = append(details, v.Why)
	}
	for _, r := range v.Replicas {
		switch {
		case r.State == verify.Same:
			same = append(same, r.Node)
		case r.Anew:
			details = append(details, fmt.Sprintf("resyncing %s because %s", r.Node, r.What))
		case r.State == verify.Differs:
			details = append(details, fmt.Sprintf("%s is out of sync: %s", r.Node, r.What))
		case v.Why == "": // otherwise the replica may never have been asked
			why := "was " + r.State
			if r.State == "silent" {
				why = "did not reply"
			}
			details = append(details, fmt.Sprintf("%s was not compared because it %s", r.Node, why))
		}
	}
	if len(same) > 1 {
		details = append(details, strings.Join(same, " and ")+" match")
	}
	return strings.Join(details, "; ")
}
