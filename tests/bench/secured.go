package main

import (
	"fmt"
	"os/exec"
	"strings"
)

// inTheClear is the peer of a cluster whose nodes prove a secret to each other.
const inTheClear = "unencrypted cached"

// secured sets a cluster with a secret, whose nodes speak TLS, beside one without.
func (b *bench) secured(plain target, leads map[string]func(slot int) bool) error {
	text, err := exec.Command(b.cached, "secret", "--new").Output()
	if err != nil {
		return fmt.Errorf("make a cluster secret: %w", err)
	}
	ours, err := b.threeNodes(0, "--cluster-secret", strings.TrimSpace(string(text)))
	if err != nil {
		return err
	}
	defer ours.close()
	own, err := leaders(ours)
	if err != nil {
		return err
	}
	for _, w := range []way{newWay("set", 50, 1, 30_000), newWay("set", 50, 16, 300_000)} {
		w = b.scaled(w)
		w.where = ", with a cluster secret"
		if err := b.pairRows(w, []*contender{
			{t: ours, run: byDrive(clusterDrive(w, own))},
			{name: inTheClear, t: plain, run: byDrive(clusterDrive(w, leads))},
		}); err != nil {
			return err
		}
	}
	return nil
}
