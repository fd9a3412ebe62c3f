package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strconv"

	"github.com/cachedserver/cached/internal/test/suite"
)

const sdkChapter = "sdk"

// sdk runs tests/clientbench against a standalone node and the baseline.
func (b *bench) sdk() error {
	var servers lineup
	defer servers.close()
	if err := servers.addStandalone(b.standaloneSpecs()); err != nil {
		return err
	}
	cmd := suite.EndWithParent(exec.Command("go", "-C", "tests/clientbench", "run", ".", "-cached", servers[0].addrs[0],
		"-redis", servers[1].addrs[0], "-rounds", strconv.Itoa(b.pairs), "-rows", b.timed.rows.String()))
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("run tests/clientbench: %w", err)
	}

	for results := json.NewDecoder(bytes.NewReader(out)); results.More(); {
		var r struct {
			What, Peer, Shape string
			Rounds            [2][]float64
		}
		if err := results.Decode(&r); err != nil {
			return err
		}
		w := pairedRow(sdkChapter, r.What, r.Shape, r.Rounds)
		w.PeerIs = r.Peer
		b.report.add(w)
	}
	return nil
}
